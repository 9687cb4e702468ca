//! Finds the reasons why a history does not pass, although its events are linearizable.
//!
//! A violation that needs `--strict-cas` is no such reason. In Jepsen, `:fail` only means that an
//! operation had no effect, and many histories that Knossos accepts depend on that: the option
//! finds violations in 11 of the 28 linearizable register histories from Knossos's tests.

use std::fmt;

use linearizability::{
    Verdict,
    formats::{CUT_OFF, Order, UNCLOSED},
};

use super::recorded::Recorded;

/// Why a linearizable history is inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doubt {
    NoAnswer,
    Vacuous,
    CutOff { line: u64 },
    ViolationByTime,
    UnknownByTime,
}

impl Doubt {
    /// Returns the first doubt. `judge_by_time` gives the verdict of the events in timestamp order.
    pub(super) fn find(
        recorded: &dyn Recorded,
        judge_by_time: impl FnOnce() -> Option<Verdict>,
    ) -> Option<Self> {
        let summary = recorded.summary();
        if summary.completed == 0 {
            return Some(Self::NoAnswer);
        }
        let mut left_out = summary.contents.left_out.iter();
        if let Some(end) = left_out.find(|left_out| [CUT_OFF, UNCLOSED].contains(&left_out.what)) {
            return Some(Self::CutOff { line: end.first_line });
        }
        // The clocks of clients differ, so a contradiction only matters if it changes the verdict.
        if summary.order == Order::DoubtfulFile {
            match judge_by_time() {
                Some(Verdict::Linearizable { .. }) => (),
                Some(Verdict::Violation(_)) => return Some(Self::ViolationByTime),
                Some(Verdict::Unknown { .. }) | None => return Some(Self::UnknownByTime),
            }
        }
        recorded.is_vacuous().then_some(Self::Vacuous)
    }

    /// What to do next.
    pub(super) fn advice(self) -> &'static str {
        match self {
            Self::NoAnswer => {
                "check that the clients reach the servers, and that the test records their responses"
            }
            Self::Vacuous => {
                "read each key after a write of it has succeeded, for example once all faults are healed"
            }
            Self::CutOff { .. } => {
                "record the history to its end. To check only the complete events, repair the file's end"
            }
            Self::ViolationByTime | Self::UnknownByTime => {
                "if the timestamps are right, pass --by-time, which needs one on every request and response. If the order \
                 of the lines is right, remove the timestamps"
            }
        }
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let disorder = "the timestamps contradict the order of the lines";
        match self {
            Self::NoAnswer => write!(f, "nothing was checked, because no operation succeeded"),
            Self::Vacuous => {
                write!(f, "nothing was checked, because no response depends on an earlier write")
            }
            Self::CutOff { line } => {
                write!(f, "the file is cut off in line {line}, so responses may be missing")
            }
            Self::ViolationByTime => write!(f, "{disorder}, and show a violation"),
            Self::UnknownByTime => {
                write!(f, "{disorder}, and the budget ran out before their order was checked")
            }
        }
    }
}
