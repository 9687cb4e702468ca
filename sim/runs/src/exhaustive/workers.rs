//! Distributes a search across threads. Where possible, a state is visited by the thread that
//! discovered it, because that thread still has its cluster cached.

use std::{
    ops::Range,
    sync::{
        Arc, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, Sender, channel},
    },
    thread::Scope as Threads,
};

use super::{
    cache::MakeCluster,
    scope::Scope,
    tree::Tree,
    worker::{Discoveries, Worker},
};
use wavetank_engine::{environment::order::sorted_by_key, limits::cutoff::Cutoff};

/// How many states are visited in one go. They were found one after the other.
const TASK: usize = 1 << 6;

/// States to visit, in tasks.
struct Work {
    tasks: Vec<Task>,
    /// Kept states that were found from earlier states are of no use any more.
    first: u32,
    cutoff: Cutoff,
}

struct Task {
    states: Range<u32>,
    /// The thread that has found the first of them.
    finder: usize,
    is_taken: AtomicBool,
}

/// What a thread has found, by the place of each task.
type Parts = Vec<(usize, Option<Discoveries>)>;

/// The threads of a search.
pub(super) struct Workers {
    /// For each thread, where it gets its work, and where it returns the results.
    threads: Vec<(Sender<Arc<Work>>, Receiver<Parts>)>,
    /// Which thread has visited which states: the first state of each stretch.
    visitors: Vec<(u32, usize)>,
}

impl Workers {
    pub(super) fn new<'s>(
        threads: &'s Threads<'s, '_>,
        tree: &'s RwLock<Tree>,
        make: MakeCluster<'s>,
        scope: &'s Scope,
    ) -> Self {
        let start = |number: usize| {
            let (work, orders) = channel::<Arc<Work>>();
            let (results, parts) = channel();
            threads.spawn(move || {
                let mut worker = Worker::new(make, scope);
                for work in orders {
                    let tree = tree.read().unwrap_or_else(PoisonError::into_inner);
                    worker.positions.forget_before(work.first);
                    if results.send(work.visit(&mut worker, &tree, number)).is_err() {
                        return;
                    }
                }
            });
            (work, parts)
        };
        Self { threads: (0..rayon::current_num_threads()).map(start).collect(), visitors: Vec::new() }
    }

    /// Visits these states. The parts come in the order of the states, whatever the number of
    /// threads. Also returns the state after the last part, which is not the end if the current cutoff
    /// is due. `None` if a thread has panicked.
    pub(super) fn visit(
        &mut self,
        tree: &RwLock<Tree>,
        states: Range<u32>,
    ) -> Option<(Vec<Discoveries>, u32)> {
        let work = {
            let tree = tree.read().unwrap_or_else(PoisonError::into_inner);
            let parent = |state| tree.way_to(state).next().map_or(0, |(parent, _)| parent);
            let task = |start: u32| Task {
                states: start..states.end.min(start + TASK as u32),
                finder: self.visitor_of(parent(start)),
                is_taken: AtomicBool::new(false),
            };
            let tasks = states.clone().step_by(TASK).map(task).collect();
            Arc::new(Work { tasks, first: parent(states.start), cutoff: Cutoff::current() })
        };
        self.threads.iter().for_each(|(orders, _)| _ = orders.send(Arc::clone(&work)));
        let mut all = Vec::new();
        for (number, (_, parts)) in self.threads.iter().enumerate() {
            all.extend(parts.recv().ok()?.into_iter().map(|(task, part)| (task, number, part)));
        }
        let all = sorted_by_key(all, |(task, ..)| *task as u128);
        let first = |task: usize| work.tasks[task].states.start;
        self.visitors.extend(all.iter().map(|(task, number, _)| (first(*task), *number)));
        let whole = all.into_iter().map_while(|(.., part)| part).collect::<Vec<_>>();
        let next = work.tasks.get(whole.len()).map_or(states.end, |task| task.states.start);
        Some((whole, next))
    }

    fn visitor_of(&self, state: u32) -> usize {
        let later = self.visitors.partition_point(|(first, _)| *first <= state);
        later.checked_sub(1).map_or(0, |place| self.visitors[place].1)
    }
}

impl Work {
    /// Visits states until none are left: first those that this thread has found.
    fn visit(&self, worker: &mut Worker<'_>, tree: &Tree, thread: usize) -> Parts {
        let tasks = || self.tasks.iter().enumerate();
        let own = tasks().filter(|(_, task)| task.finder == thread);
        let others = tasks().rev().filter(|(_, task)| task.finder != thread);
        let free = own.chain(others).filter(|(_, task)| !task.is_taken.swap(true, Ordering::Relaxed));
        free.map(|(place, task)| (place, worker.visit(tree, task.states.clone(), &self.cutoff))).collect()
    }
}
