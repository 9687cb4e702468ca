//! Handles subprocesses that stop responding. Each hang takes ten seconds to detect, so the first
//! one is reported immediately, and testing stops after a few of them.

use std::{
    io::{self, Write as _},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use linearizability::printable::printable;
use wavetank_sim::limits::cutoff::Cutoff;

/// After this many hangs, the work ends.
pub(crate) const MAX_HANGS: u64 = 3;

/// Does a run on this thread. Also returns whether a subprocess has hung in it.
pub(crate) fn noticed<T>(run: impl FnOnce() -> T) -> (T, bool) {
    let before = wavetank_process::waiting::hangs();
    let result = run();
    (result, before < wavetank_process::waiting::hangs())
}

/// Counts the runs in which a program has hung.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hangs(Arc<AtomicU64>);

impl Hangs {
    /// Like [`noticed`], and counts the hang.
    pub(crate) fn watch<T>(&self, title: impl FnOnce() -> String, run: impl FnOnce() -> T) -> (T, bool) {
        let (result, has_hung) = noticed(run);
        if has_hung && self.0.fetch_add(1, Ordering::Relaxed) == 0 {
            let notice =
                format!("{}: the implementation hung; testing will stop after {MAX_HANGS} hangs", title());
            // If standard error is closed, the results still say it.
            _ = writeln!(io::stderr(), "{}", printable(&notice));
        }
        (result, has_hung)
    }

    pub(crate) fn are_too_many(&self) -> bool {
        MAX_HANGS <= self.0.load(Ordering::Relaxed)
    }

    /// Due once there are too many.
    pub(crate) fn cutoff(&self) -> Cutoff {
        let hangs = self.clone();
        Cutoff::when(move || hangs.are_too_many())
    }
}
