//! Measures on what the runs of a service spend their real time. No run depends on it.

#![expect(clippy::disallowed_types, reason = "this measures real time")]

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::{Duration, Instant},
};

/// A shorter exploration needs no advice.
const LEAST_TOTAL: Duration = Duration::from_secs(2);

#[derive(Clone, Copy)]
pub(crate) enum Cost {
    Timers,
    Starts,
    Client,
    Other,
}

static NANOSECONDS: [AtomicU64; 4] = [const { AtomicU64::new(0) }; 4];

thread_local! {
    /// The nanoseconds that this thread has counted.
    static COUNTED: Cell<u64> = const { Cell::new(0) };
}

impl Cost {
    /// Counts the time of this work, except for the parts that it counts itself.
    pub(crate) fn count<T>(self, work: impl FnOnce() -> T) -> T {
        let before = COUNTED.get();
        let began = Instant::now();
        let result = work();
        let after = before + began.elapsed().as_nanos() as u64;
        NANOSECONDS[self as usize].fetch_add(after.saturating_sub(COUNTED.replace(after)), Relaxed);
        result
    }
}

/// Returns a line with a remedy, if one cause has taken most of the time of all runs so far.
pub fn advice_on_cost() -> Option<String> {
    let spent = NANOSECONDS.each_ref().map(|time| time.load(Relaxed));
    let total =
        Some(spent.iter().sum::<u64>()).filter(|total| LEAST_TOTAL <= Duration::from_nanos(*total))?;
    let causes = [
        (Cost::Timers, "the servers' timers", "slow down their tickers and heartbeats"),
        (Cost::Starts, "starting servers", "turn off what they load or preallocate but do not need"),
        (Cost::Client, "the client", "set `copy_client`, keep its connections, and use a lighter library"),
    ];
    causes.into_iter().find_map(|(cost, cause, remedy)| {
        let percent = spent[cost as usize] / (total / 100);
        (50 < percent).then(|| format!("{cause} took {percent}% of the time: {remedy}"))
    })
}
