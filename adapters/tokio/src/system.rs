//! The simulated operating system state of a server's thread: the server's clock, and random
//! numbers derived from the run's seed.

use std::{
    cell::Cell,
    sync::{Mutex, MutexGuard, PoisonError},
};

use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};

/// The directory under which `std::fs` and `tokio::fs` access the server's simulated disk, on Linux
/// with glibc. All other paths refer to the real disk.
pub const DISK: &str = "/simulated";

#[derive(Clone, Copy)]
struct Simulated {
    /// The time on the server's clock, in nanoseconds.
    now: u64,
    seed: u64,
}

thread_local! {
    /// `None` on all threads but those of simulated servers.
    static SIMULATED: Cell<Option<Simulated>> = const { Cell::new(None) };
    static RANDOM: Cell<Option<SplitMix64>> = const { Cell::new(None) };
    /// The clock of the server that the simulator's thread looks at.
    static WATCHED_CLOCK: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Turns this thread into one of a simulated server. Its random numbers follow from `seed`.
pub(crate) fn simulate(seed: u64) {
    SIMULATED.set(Some(Simulated { now: 0, seed }));
    RANDOM.set(Some(SplitMix64::seed_from_u64(seed)));
}

/// Sets the clock of this thread.
pub(crate) fn set_clock(now: u64) {
    SIMULATED.set(SIMULATED.get().map(|simulated| Simulated { now, ..simulated }));
}

/// The time on the server's clock, in nanoseconds. `None` on other threads.
pub(crate) fn now() -> Option<u64> {
    SIMULATED.get().map(|simulated| simulated.now)
}

/// Lets the simulator's thread call a server's code, which then sees the server's clock.
pub(crate) fn with_clock<R>(now: u64, look: impl FnOnce() -> R) -> R {
    /// Brings the earlier clock back, also after a panic.
    struct EarlierClock(Option<u64>);
    impl Drop for EarlierClock {
        fn drop(&mut self) {
            WATCHED_CLOCK.set(self.0);
        }
    }
    let _earlier = EarlierClock(WATCHED_CLOCK.replace(Some(now)));
    look()
}

/// The time that the running code sees, in nanoseconds. `None` for real time.
pub(crate) fn clock() -> Option<u64> {
    now().or(WATCHED_CLOCK.get())
}

/// What the random numbers of this thread follow from. `None` on other threads than those of servers.
pub(crate) fn seed() -> Option<u64> {
    SIMULATED.get().map(|simulated| simulated.seed)
}

/// Whether this is a thread of a simulated server.
pub(crate) fn is_simulated() -> bool {
    now().is_some()
}

/// The next random number of this thread. `None` on other threads than those of servers.
pub(crate) fn random() -> Option<u64> {
    let mut generator = RANDOM.take()?;
    let number = generator.next_u64();
    RANDOM.set(Some(generator));
    Some(number)
}

/// Locks a mutex, even if its last holder has panicked.
pub(crate) fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
