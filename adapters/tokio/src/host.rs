//! The thread on which a server's tasks run, with a runtime of tokio.
//!
//! Each incarnation of a server has a thread of its own, because libraries keep things in variables
//! of their thread: random generators, and the keys of hash maps. At any time, only one thread of a
//! simulation runs: the simulator waits until the server's tasks wait.

#![expect(unsafe_code, reason = "the files of a simulated server are lent to its thread")]

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    panic::{self, AssertUnwindSafe},
    rc::Rc,
    sync::mpsc::{self, Receiver, Sender},
    task::{Poll, Waker},
    thread::{self, JoinHandle},
    time::Duration,
};

use tokio::{
    runtime::{Builder, Runtime},
    task::LocalSet,
};
use wavetank_process::{
    LocalTime, ProgramMistake,
    fs::simulated::{self, disk::Files},
    logging::{self, Line},
};

use crate::{order, panics, system};

/// The files of a simulated server, while its thread uses them.
struct Lent(Option<Rc<RefCell<Files>>>);

// SAFETY: the thread that lends the files waits until the other one has dropped them, in `Host::run`
// and in `Host::drop`.
unsafe impl Send for Lent {}

impl Lent {
    fn enter<R>(self, action: impl FnOnce() -> R) -> R {
        match &self.0 {
            Some(files) => simulated::enter(files, action),
            None => action(),
        }
    }
}

/// Something to do on the thread.
struct Work {
    /// The time on the server's clock.
    now: LocalTime,
    files: Lent,
    /// Whether log lines are collected.
    logs: bool,
    /// `None` ends the server.
    action: Option<Box<dyn FnOnce() + Send>>,
}

/// What has happened meanwhile: what a task has done wrong, and what was logged.
type Done = (Result<(), String>, Vec<Line>);

/// The thread of one incarnation of a server.
pub(crate) struct Host {
    work: Sender<Work>,
    done: Receiver<Done>,
    thread: Option<JoinHandle<()>>,
}

impl Host {
    pub(crate) fn start(seed: u64, now: LocalTime) -> Self {
        let (work, received) = mpsc::channel();
        let (finished, done) = mpsc::channel();
        let thread = thread::Builder::new().name("simulated server".to_owned());
        let thread = thread.spawn(move || serve(seed, now, received, &finished));
        Self { work, done, thread: Some(thread.expect("the system has room for a thread")) }
    }

    /// Sets the server's clock, does something in its runtime, and runs its tasks until all of them
    /// wait. Tasks that `action` starts with `spawn_local` run [before all others](order).
    ///
    /// # Panics
    /// When a task panics or tries to start a thread. The simulator reports this, with the place of
    /// the first panic.
    pub(crate) fn run(&self, now: LocalTime, action: impl FnOnce() + Send + 'static) {
        self.send(now, Some(Box::new(action)));
        let (ended, lines) = self.done.recv().expect("the thread catches panics");
        lines.into_iter().for_each(|line| logging::write(line.level, &line.target, line.message));
        if let Err(mistake) = ended {
            panic::panic_any(ProgramMistake(mistake));
        }
    }

    fn send(&self, now: LocalTime, action: Option<Box<dyn FnOnce() + Send>>) {
        let work = Work { now, files: Lent(simulated::current()), logs: logging::is_collecting(), action };
        self.work.send(work).expect("the thread ends with this value");
    }
}

impl Drop for Host {
    /// Drops the tasks, and ends the thread. If a task panics while it is dropped, nothing is lost.
    fn drop(&mut self) {
        self.send(LocalTime(0), None);
        _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Does what the simulator wants done, until it ends the server.
fn serve(seed: u64, mut now: LocalTime, work: Receiver<Work>, done: &Sender<Done>) {
    panics::watch(end_work);
    system::simulate(seed);
    system::set_clock(now.0);
    let (runtime, answering) = runtime(seed);
    for Work { now: time, files, logs, action } in work {
        let Some(action) = action else { return files.enter(|| shut_down(runtime, answering)) };
        let passed = Duration::from_nanos(time.0.saturating_sub(now.0));
        now = now.max(time);
        system::set_clock(now.0);
        let run = || {
            answering.block_on(&runtime, async {
                tokio::time::advance(passed).await;
                action();
                all_wait().await;
            });
        };
        let run = || {
            if let Err(payload) = panic::catch_unwind(AssertUnwindSafe(run)) {
                panics::note(&*payload, "a place that only the Raft's own panic hook has seen");
            }
        };
        let ((), lines) = files.enter(|| if logs { logging::collect(run) } else { (run(), Vec::new()) });
        _ = done.send((mistake().map_or(Ok(()), Err), lines));
    }
}

/// What a task has done wrong since the last work.
fn mistake() -> Option<String> {
    const NO_THREADS: &str = "it cannot start threads, so use neither `spawn_blocking` nor `tokio::fs`";
    match (panics::take(), system::wants_thread()) {
        (Some(panic), true) => Some(format!("{panic}; {NO_THREADS}")),
        // The task got an error, and goes on without the thread.
        (None, true) => Some(format!("a task that tried to start a thread; {NO_THREADS}")),
        (panic, false) => panic,
    }
}

/// A runtime whose clock stands still, and the set of the tasks that answer. Only [`Host::run`] lets
/// time pass.
#[cfg_attr(not(tokio_unstable), expect(unused_mut, unused_variables, reason = "they are for the flag"))]
fn runtime(seed: u64) -> (Runtime, LocalSet) {
    let mut builder = Builder::new_current_thread();
    let mut answering = LocalSet::new();
    #[cfg(tokio_unstable)]
    {
        use tokio::runtime::{RngSeed, UnhandledPanic};
        builder.rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()));
        // A Raft may take our panic hook, keep it, and never call it.
        builder.unhandled_panic(UnhandledPanic::ShutdownRuntime);
        answering.unhandled_panic(UnhandledPanic::ShutdownRuntime);
    }
    order::arrange(&mut builder);
    builder.enable_time().start_paused(true).on_thread_park(end_work);
    (builder.build().expect("a runtime without IO needs nothing from the system"), answering)
}

/// Drops all tasks. Their destructors may use the runtime.
fn shut_down(runtime: Runtime, answering: LocalSet) {
    let _entered = runtime.enter();
    drop(answering);
}

/// Waits until all tasks wait, or one of them has panicked: the others may then never wait.
///
/// When all tasks wait, tokio is about to park the thread, and would move its clock to the next timer.
/// It does not if the future in `block_on` is woken at that moment.
async fn all_wait() {
    ALL_WAIT.set(panics::is_noted());
    poll_fn(|context| {
        if ALL_WAIT.get() {
            return Poll::Ready(());
        }
        WAKER.set(Some(context.waker().clone()));
        Poll::Pending
    })
    .await;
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
    /// Wakes [`all_wait`].
    static WAKER: Cell<Option<Waker>> = const { Cell::new(None) };
}

// Elsewhere, a server has the real clock, real random numbers and real threads.
#[cfg(all(test, target_os = "linux", target_env = "gnu"))]
#[expect(clippy::disallowed_types, reason = "servers on tokio may use them")]
mod tests {
    use std::{
        collections::HashSet,
        sync::{Arc, Mutex},
        time::Instant,
    };

    use tokio::time::sleep;

    use super::*;

    const MILLISECOND: u64 = 1_000_000;

    /// What a task says.
    type Said<T> = Arc<Mutex<Vec<T>>>;

    #[test]
    fn tasks_run_until_all_wait_and_time_passes_only_from_outside() {
        let host = Host::start(1, LocalTime(0));
        let said = Said::default();
        let says = Arc::clone(&said);
        host.run(LocalTime(0), move || {
            tokio::spawn(async move {
                let start = Instant::now();
                for _ in 0..3 {
                    sleep(Duration::from_millis(10)).await;
                    tokio::spawn(async {}).await.unwrap();
                    says.lock().unwrap().push(start.elapsed().as_millis());
                }
            });
        });
        for (now, expected) in [(9, vec![]), (10, vec![10]), (15, vec![10]), (33, vec![10, 33])] {
            host.run(LocalTime(now * MILLISECOND), || ());
            assert_eq!(*said.lock().unwrap(), expected, "after {now} ms");
        }
    }

    #[test]
    fn a_seed_decides_the_order_of_hash_sets() {
        let order = |seed| {
            let host = Host::start(seed, LocalTime(0));
            let said = Said::default();
            let says = Arc::clone(&said);
            host.run(LocalTime(0), move || says.lock().unwrap().extend((0..100).collect::<HashSet<u64>>()));
            said.lock().unwrap().clone()
        };
        assert_eq!(order(1), order(1));
        assert_ne!(order(1), order(2));
    }

    /// What is reported of a task that does this.
    fn reported(action: fn()) -> String {
        let host = Host::start(1, LocalTime(0));
        let run = || host.run(LocalTime(0), move || drop(tokio::spawn(async move { action() })));
        let panic = panic::catch_unwind(AssertUnwindSafe(run)).unwrap_err();
        panic.downcast::<ProgramMistake>().unwrap().0
    }

    #[test]
    fn a_thread_that_cannot_start_is_reported() {
        let told = reported(|| drop(thread::Builder::new().spawn(|| ())));
        assert!(told.starts_with("a task that tried to start a thread"), "{told}");
    }

    /// One test for all panics, because all threads share the hook.
    #[test]
    fn panics_of_tasks_are_reported_with_their_place() {
        let told = reported(|| panic!("no room"));
        assert!(told.contains("host.rs:") && told.ends_with("no room"), "{told}");
        // The other task notices nothing, and never waits.
        let told = reported(|| {
            tokio::spawn(async {
                loop {
                    tokio::task::yield_now().await;
                }
            });
            panic!("while another task runs")
        });
        assert!(told.ends_with("while another task runs"), "{told}");
        let told = reported(|| drop(tokio::task::spawn_blocking(|| ())));
        assert!(told.contains("panicked") && told.contains("it cannot start threads"), "{told}");
        let told = reported(|| {
            panic::set_hook(Box::new(|_| ()));
            panic!("with its own hook")
        });
        assert!(told.contains("host.rs:") && told.ends_with("with its own hook"), "{told}");
        let told = reported(|| {
            drop(panic::take_hook());
            panic::set_hook(Box::new(|_| ()));
            panic!("after it took ours")
        });
        assert!(told.contains("host.rs:") && told.ends_with("after it took ours"), "{told}");
        if cfg!(tokio_unstable) {
            static KEPT: Mutex<Option<panics::AnyHook>> = Mutex::new(None);
            let told = reported(|| {
                *KEPT.lock().unwrap() = Some(panic::take_hook());
                panic!("while it keeps ours")
            });
            panic::set_hook(KEPT.lock().unwrap().take().unwrap());
            assert!(told.contains("only the Raft's own panic hook has seen"), "{told}");
        }
    }
}
