//! A server's main thread, and the runtime that runs its tasks.
//!
//! Each incarnation of a server has its own [threads](crate::threads). The simulator waits until
//! all of the server's threads and tasks are idle.

use std::{
    cell::{Cell, RefCell},
    collections::VecDeque,
    future::poll_fn,
    panic::{self, AssertUnwindSafe},
    sync::{Arc, Mutex, OnceLock},
    task::{Poll, Waker},
    thread,
    time::Duration,
};

use tokio::{
    runtime::{Builder, Handle, Runtime, RuntimeFlavor},
    task::{Id, LocalSet},
};
use wavetank_process::{LocalTime, logging};

use crate::{
    busy::TaskTurns,
    order, panics,
    system::{self, lock},
    threads::{self, Member, Threads},
};

/// The resolution of tokio's timers, in nanoseconds.
const TIMER_RESOLUTION: u64 = 1_000_000;

/// Which thread runs the tasks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Flavor {
    /// The first thread itself, with a paused clock, and in [an order](order) that finds more bugs.
    CurrentThread,
    /// One worker. tokio allows `block_in_place` only there.
    Worker,
}

/// Something for the first thread to do.
enum Work {
    Act(Box<dyn FnOnce() + Send>),
    End,
}

/// The threads of one incarnation of a server.
pub(crate) struct Host {
    threads: Arc<Threads>,
    /// It has several elements only while a task blocks the first thread.
    work: Arc<Mutex<VecDeque<Work>>>,
    /// The time of the first input, from which tokio counts its milliseconds.
    started: OnceLock<u64>,
}

impl Host {
    /// `kept` is dropped after the tasks, by a thread of the server: it may wait for other threads then.
    pub(crate) fn start(seed: u64, flavor: Flavor, kept: impl Send + 'static) -> Self {
        let host = Self { threads: Threads::new(seed), work: Arc::default(), started: OnceLock::new() };
        let first = Member::of(&host.threads);
        let work = Arc::clone(&host.work);
        let thread = thread::Builder::new().name("simulated server".to_owned());
        let started = thread.spawn(move || {
            first.begin(seed);
            serve(seed, flavor, &work);
            drop(kept);
        });
        started.expect("the system has room for a thread");
        host
    }

    /// Sets the server's clock, does something in its runtime, and runs its tasks and threads until all
    /// of them wait. Returns the time that they have seen.
    ///
    /// # Panics
    /// When a task or thread panics, or uses something that is not simulated. The simulator reports
    /// this, with the place.
    pub(crate) fn run(&self, now: LocalTime, action: impl FnOnce() + Send + 'static) -> LocalTime {
        let now = self.past_deadlines(now);
        lock(&self.work).push_back(Work::Act(Box::new(action)));
        if let Err(fatal) = self.threads.run(now.0) {
            fatal.report();
        }
        now
    }

    /// Moves a time off tokio's millisecond boundaries.
    ///
    /// tokio rounds each deadline up to such a boundary. A task that wakes exactly there could find
    /// `Instant::now() > deadline` false, which does not happen with a real clock.
    fn past_deadlines(&self, now: LocalTime) -> LocalTime {
        let elapsed = now.0.saturating_sub(*self.started.get_or_init(|| now.0));
        let is_on_boundary = 0 < elapsed && elapsed.is_multiple_of(TIMER_RESOLUTION);
        if is_on_boundary { now.after(threads::LATENESS) } else { now }
    }

    /// Lets all threads of the server [find](Member::attachment) this.
    pub(crate) fn attach<T: Send + Sync + 'static>(&self, attachment: &Arc<T>) {
        _ = self.threads.attachment.set(Arc::<T>::downgrade(attachment));
    }

    /// When a thread stops waiting. The timers of tasks on the first thread are unknown.
    pub(crate) fn deadline(&self) -> Option<LocalTime> {
        self.threads.deadline().map(LocalTime)
    }
}

impl Drop for Host {
    /// Drops the tasks, and ends the threads. If one of them panics meanwhile, nothing is lost.
    fn drop(&mut self) {
        *lock(&self.work) = VecDeque::from([Work::End]);
        self.threads.end();
    }
}

/// Starts a task that runs [before all others](order), if the runtime allows that. Only the action of
/// [`Host::run`] may call this.
pub(crate) fn spawn_first(task: impl Future<Output = ()> + Send + 'static) {
    /// tokio does not tell when a task of a `LocalSet` ends.
    struct Watch;
    impl Drop for Watch {
        fn drop(&mut self) {
            if thread::panicking() {
                panics::note_unless_seen();
            }
        }
    }
    let task = async {
        let _watch = Watch;
        task.await;
    };
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::CurrentThread => drop(tokio::task::spawn_local(task)),
        _ => drop(tokio::spawn(task)),
    }
}

/// Does what the simulator wants done, until it ends the server.
fn serve(seed: u64, flavor: Flavor, work: &Arc<Mutex<VecDeque<Work>>>) {
    panics::watch(end_work);
    let mut tasks = Tasks::new(seed, flavor);
    loop {
        let next = lock(work).pop_front();
        let action = match next {
            Some(Work::End) => return tasks.shut_down(),
            Some(Work::Act(action)) => Some(action),
            None => None,
        };
        let run = || {
            if panic::catch_unwind(AssertUnwindSafe(|| tasks.run(action))).is_err() {
                panics::note_unless_seen();
            }
        };
        if threads::with_current(Member::logs) == Some(true) {
            let ((), lines) = logging::collect(run);
            threads::with_current(|thread| thread.log(lines));
        } else {
            run();
        }
        let work = Arc::clone(work);
        let has_work = move || !lock(&work).is_empty();
        threads::with_current(|thread| match flavor {
            // Another thread may wake a task.
            Flavor::CurrentThread => thread.wait_for_others(has_work),
            Flavor::Worker => thread.wait(None, has_work),
        });
    }
}

/// The tasks of a server.
struct Tasks {
    runtime: Runtime,
    /// The tasks that answer servers and clients. `None` if a worker runs them.
    answering: Option<LocalSet>,
    /// What the server's clock showed when the paused clock of tokio last followed it.
    followed: u64,
}

impl Tasks {
    #[cfg_attr(not(tokio_unstable), expect(unused_variables, reason = "the seed is for the flag"))]
    fn new(seed: u64, flavor: Flavor) -> Self {
        let mut builder = match flavor {
            Flavor::CurrentThread => Builder::new_current_thread(),
            Flavor::Worker => Builder::new_multi_thread(),
        };
        #[cfg(tokio_unstable)]
        builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
        let answering = (flavor == Flavor::CurrentThread).then(LocalSet::new);
        if answering.is_some() {
            order::arrange(&mut builder, count_turn);
            builder.start_paused(true).on_thread_park(end_work);
        } else {
            #[cfg(tokio_unstable)]
            builder
                .on_before_task_poll(|_| panics::set_unwound(false))
                .on_task_terminate(|_| panics::task_or_thread_ends());
        }
        let runtime = builder.worker_threads(1).enable_time().build();
        let runtime = runtime.expect("a runtime without IO needs nothing from the system");
        Self { runtime, answering, followed: system::now().unwrap_or_default() }
    }

    /// Does something in the runtime, and runs the tasks of this thread until all of them wait.
    fn run(&mut self, action: Option<Box<dyn FnOnce() + Send>>) {
        let Some(answering) = &self.answering else {
            let _entered = self.runtime.enter();
            if let Some(action) = action {
                action();
            }
            return;
        };
        let now = system::now().unwrap_or_default();
        let passed = Duration::from_nanos(now - std::mem::replace(&mut self.followed, now));
        answering.block_on(&self.runtime, async {
            tokio::time::advance(passed).await;
            if let Some(action) = action {
                action();
            }
            all_wait().await;
        });
    }

    /// Drops all tasks. Their destructors may use the runtime.
    fn shut_down(self) {
        let entered = self.runtime.enter();
        drop(self.answering);
        drop(entered);
        // Blocking code may wait for something that is dropped later.
        self.runtime.shutdown_background();
    }
}

/// Waits until all tasks wait, have used up their turns, or one of them has panicked.
///
/// When all tasks wait, tokio is about to park the thread, and would move its clock to the next timer.
/// It does not if the future in `block_on` is woken at that moment.
async fn all_wait() {
    TURNS.with_borrow_mut(TaskTurns::begin_input);
    ALL_WAIT.set(threads::with_current(Member::has_trouble) == Some(true));
    poll_fn(|context| {
        if ALL_WAIT.get() {
            return Poll::Ready(());
        }
        WAKER.set(Some(context.waker().clone()));
        Poll::Pending
    })
    .await;
}

fn count_turn(task: Id) {
    TURNS.with_borrow_mut(|turns| turns.count(task));
    if TURNS.with_borrow(TaskTurns::are_used_up) {
        end_work();
    }
}

fn end_work() {
    ALL_WAIT.set(true);
    if let Some(waker) = WAKER.take() {
        waker.wake();
    }
}

thread_local! {
    /// Whether the present work is done.
    static ALL_WAIT: Cell<bool> = const { Cell::new(false) };
    static TURNS: RefCell<TaskTurns> = RefCell::default();
    /// Wakes [`all_wait`].
    static WAKER: Cell<Option<Waker>> = const { Cell::new(None) };
}

// Elsewhere, a server has the real clock, real random numbers and real threads.
#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
mod tests;
