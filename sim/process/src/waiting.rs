//! What the simulator and an adapter tell each other about waiting for a subprocess: whether a run waits,
//! how long it may, and whether it has waited in vain.

pub mod earlier_hangs;

use std::{
    cell::Cell,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

static IS_ABANDONED: OnceLock<fn() -> bool> = OnceLock::new();

thread_local! {
    static OF_THIS_THREAD: Waiting = Waiting::default();
    static HANGS: Cell<u64> = const { Cell::new(0) };
    static IS_DEBUGGED: Cell<bool> = const { Cell::new(false) };
}

/// A flag that is set while a thread is in [`unwatched`]. The watchdog reads it from its own thread, to
/// distinguish a run that waits from one that hangs.
#[derive(Clone, Debug, Default)]
pub struct Waiting(Arc<AtomicBool>);

impl Waiting {
    pub fn of_this_thread() -> Self {
        OF_THIS_THREAD.with(Clone::clone)
    }

    pub fn is_waiting(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Waits for something that has its own time limit, such as another run or a subprocess.
pub fn unwatched<T>(wait: impl FnOnce() -> T) -> T {
    // A thread that is ending has no run any more.
    let set = |is_waiting| _ = OF_THIS_THREAD.try_with(|flag| flag.0.store(is_waiting, Ordering::Relaxed));
    set(true);
    let result = wait();
    set(false);
    result
}

/// While this is set, the runs on this thread wait for an answer for as long as a person may debug.
pub fn set_debugged(is_debugged: bool) {
    IS_DEBUGGED.set(is_debugged);
}

pub fn is_debugged() -> bool {
    IS_DEBUGGED.get()
}

/// Registers a cancellation check. A run stops waiting for an answer as soon as `is_abandoned`
/// returns `true` on the run's thread. Only the first call has an effect.
pub fn stop_waiting_when(is_abandoned: fn() -> bool) {
    IS_ABANDONED.get_or_init(|| is_abandoned);
}

/// Returns whether the run on this thread has been cancelled.
pub fn is_abandoned() -> bool {
    IS_ABANDONED.get().is_some_and(|is_abandoned| is_abandoned())
}

/// Returns the number of subprocesses that were killed on this thread because they did not answer.
pub fn hangs() -> u64 {
    HANGS.get()
}

pub fn count_hang() {
    HANGS.set(HANGS.get() + 1);
}
