//! Detects tasks and threads that busy-wait.
//!
//! Simulated time only advances between inputs, so tasks and threads get a limited number of turns
//! per input and resume on the next one. The limit starts high, because the checks should only
//! inspect a server after it has finished all its work. Once a busy loop is detected, the limit is
//! lowered, because the loop will recur.

use tokio::task::Id;

/// For all tasks together, or all threads: the most turns for one input, at first and afterwards.
const TURNS: u32 = 50_000;
const TURNS_WHEN_BUSY: u32 = 200;

/// A task that has had this many turns for one input is busy, until all tasks wait again.
const TURNS_OF_A_TASK: u32 = 1_000;

/// For how many tasks that is counted. A loop that spawns tasks reaches the limit for all of them.
const COUNTED_TASKS: usize = 64;

/// When only busy tasks can run, each gets about this many turns before the input ends.
const TURNS_OF_A_BUSY_TASK: usize = 3;

/// The turns that the tasks of a server have had, or its threads.
#[derive(Default)]
pub(crate) struct Turns {
    /// How many there were for the present input.
    count: u32,
    were_busy: bool,
}

impl Turns {
    pub(crate) fn begin_input(&mut self) {
        self.count = 0;
    }

    pub(crate) fn count(&mut self) {
        self.count += 1;
        self.were_busy |= self.count == TURNS;
    }

    /// Whether all have to wait for the next input.
    pub(crate) fn are_used_up(&self) -> bool {
        self.were_busy && TURNS_WHEN_BUSY <= self.count
    }
}

/// The turns of tasks. It also knows which tasks are busy, and so ends their loops sooner.
#[derive(Default)]
pub(crate) struct TaskTurns {
    all: Turns,
    /// For the present input: the turns of each task after the first few.
    counts: Vec<(Id, u32)>,
    busy_tasks: Vec<Id>,
    /// How many turns in a row busy tasks have had.
    in_a_row: usize,
}

impl TaskTurns {
    pub(crate) fn begin_input(&mut self) {
        if !self.are_used_up() {
            self.busy_tasks.clear();
        }
        self.all.begin_input();
        self.counts.clear();
        self.in_a_row = 0;
    }

    pub(crate) fn count(&mut self, task: Id) {
        self.all.count();
        if self.busy_tasks.contains(&task) {
            self.in_a_row += 1;
            return;
        }
        self.in_a_row = 0;
        // Most inputs never get here.
        if TURNS_WHEN_BUSY < self.all.count {
            let has_room = self.counts.len() < COUNTED_TASKS;
            match self.counts.iter_mut().find(|(counted, _)| *counted == task) {
                Some((_, TURNS_OF_A_TASK)) => self.busy_tasks.push(task),
                Some((_, count)) => *count += 1,
                None if has_room => self.counts.push((task, 1)),
                None => (),
            }
        }
    }

    /// Whether the tasks have to wait for the next input.
    pub(crate) fn are_used_up(&self) -> bool {
        let are_all_busy = TURNS_OF_A_BUSY_TASK * self.busy_tasks.len() < self.in_a_row;
        are_all_busy || self.all.are_used_up()
    }
}
