//! What one run of a workload has shown.

use wavetank_sim::environment::time::Span;

/// A measure in one run.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reading {
    /// A sum, and what it is to be divided by, which is not 0.
    Ratio(u128, u128),
    /// A follower was still behind when the wait ended.
    Behind(Lag),
    /// The reason why the run does not show this measure.
    Unseen(&'static str),
}

/// What is known about a follower that has not caught up in time. The worst comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lag {
    /// There was no load, and it may only need more time.
    Slow,
    /// The cluster has served a load meanwhile.
    UnderLoad,
    /// It keeps getting new messages with snapshots, long after the load and the faults have ended.
    InTransfer,
    /// It [makes no progress](super::laggard), even without load or faults.
    Stuck,
}

impl Reading {
    pub(super) fn count(count: u64) -> Self {
        Self::Ratio(count.into(), 1)
    }

    pub(super) fn milliseconds(total: Span, times: usize) -> Self {
        Self::Ratio(total.0.into(), u128::from(Span::from_millis(1).0) * times as u128)
    }

    pub(super) fn per(count: u64, divisor: u64, if_zero: &'static str) -> Self {
        if divisor == 0 { Self::Unseen(if_zero) } else { Self::Ratio(count.into(), divisor.into()) }
    }
}

/// All measures of a run.
pub(super) struct Readings {
    /// One for each planned figure, in their order.
    pub(super) values: Vec<Reading>,
    /// Describes the first precondition that the run has not met.
    pub(super) unmet: Option<String>,
}

/// Why a run has no readings.
pub(super) enum Unreadable {
    /// Clients have sent reads or writes, and none of these has got a response.
    Unserved(&'static str),
    /// The run shows that the implementation lacks this.
    Needs(&'static str),
}
