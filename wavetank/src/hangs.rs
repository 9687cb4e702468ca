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
use wavetank_process::waiting::earlier_hangs;
use wavetank_sim::{
    checking::checks::{CrashKind, FailureCause, Violation},
    limits::cutoff::Cutoff,
    random::run::{Inconclusive, Report, Verdict},
};

/// After this many hangs, the work ends.
pub(crate) const MAX_HANGS: u64 = 3;

/// Does a run on this thread. Also returns whether a subprocess has hung in it.
pub(crate) fn noticed<T>(run: impl FnOnce() -> T) -> (T, bool) {
    let before = wavetank_process::waiting::hangs();
    let result = run();
    (result, before < wavetank_process::waiting::hangs())
}

/// Does a run that [may end early](earlier_hangs) where its service has hung before. It is then inconclusive.
///
/// A known hang stays as it is. It fails nothing, and otherwise no search could pass until it is fixed.
pub(crate) fn with_shortcut(
    run: impl FnOnce() -> Option<Report>,
    is_known: impl Fn(&Violation) -> bool,
) -> Option<Report> {
    let report = earlier_hangs::with_shortcut(run);
    let has_ended_early = earlier_hangs::take_early_end();
    let mut report = report?;
    let is_new_hang = report.verdict.violation().is_some_and(|it| may_be_hang(it) && !is_known(it));
    if has_ended_early && is_new_hang {
        report.verdict = Verdict::Inconclusive(Inconclusive::SuspectedHang.because(
            "a server was busy where it has hung before, so wavetank stopped it early. It may only be slow: \
             replay this seed to give it the whole time limit",
        ));
    }
    Some(report)
}

/// A loop in a binary is reported as unsupported if it keeps another thread from running.
fn may_be_hang(violation: &Violation) -> bool {
    violation.cause.crash_kind() == Some(&CrashKind::Hung) || violation.cause == FailureCause::Unsupported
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
