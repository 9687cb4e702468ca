//! The results of a check. There are three verdicts, none of them is a boolean, and none converts
//! into another.

use std::fmt;

use crate::{
    history::{EventNumber, OperationId},
    printable::list,
};

/// The limits of a check. They do not depend on time, so a verdict is the same on every machine and
/// with any number of threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The most nodes of the search, over all keys.
    pub nodes: u64,
    /// The most bytes that searches may use at any time.
    pub bytes: u64,
}

impl Default for Budget {
    /// Four million nodes, and 512 MiB.
    fn default() -> Self {
        Self { nodes: 4_000_000, bytes: 512 << 20 }
    }
}

/// The verdict of a check, and its cost.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The verdict.
    pub verdict: Verdict,
    /// The cost.
    pub cost: Cost,
    /// Groups of keys that were checked together because some operation concerned several of them.
    /// Such a group is as hard to check as a single key with all their operations.
    pub merged_keys: Vec<Vec<String>>,
}

/// The cost of a check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// Nodes searched, over all keys and rounds.
    pub nodes: u64,
    /// The most bytes that the search for one key used.
    pub peak_bytes: u64,
    /// Keys decided without a search.
    pub fast_keys: u64,
    /// Keys decided by search.
    pub searched_keys: u64,
}

/// Whether a history is linearizable.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable.
    Linearizable {
        /// An order that explains every answer, replayed by a verifier that shares no code with the
        /// search. It contains every answered operation, and those unanswered ones that must have
        /// taken effect.
        witness: Vec<OperationId>,
    },
    /// The history is not linearizable.
    Violation(Box<Violation>),
    /// The check could not decide whether the history is linearizable.
    Unknown {
        /// The reason.
        reason: UnknownReason,
        /// The undecided keys, as text. All others can be explained.
        undecided_keys: Vec<String>,
    },
}

/// Why a history is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The key, as text; several if they were checked together.
    pub keys: Vec<String>,
    /// The first event up to which no order explains everything: an answer, or the record that an
    /// operation failed.
    pub first_bad: EventNumber,
    /// Whether this event is certainly the first.
    pub precision: Precision,
    /// Operations that prove the violation, in the order of invocation. Even if every other
    /// operation could take effect at any time after its invocation, with any answer, or never, no
    /// order would explain these.
    pub core: Vec<OperationId>,
    /// What a second search confirmed.
    pub confirmation: Confirmation,
    /// An explanation in several lines. The first is the [reason](Self::reason).
    pub story: String,
}

impl Violation {
    /// Why there is no order, in one sentence: "client 2 read `1` from x, but nobody had written
    /// `1`." If no single answer shows the violation, the sentence says that no order explains
    /// everything.
    pub fn reason(&self) -> &str {
        self.story.lines().next().unwrap_or_default()
    }
}

/// What a second search has confirmed of a violation. The second search tries every order, and
/// shares no code with the first one. Its limits are low; if they are reached, nothing is
/// confirmed. If it contradicts the first search, the verdict is not a violation but a
/// [`Contradiction`](UnknownReason::Contradiction).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// The core proves the violation.
    Core,
    /// There is no order up to the first bad event.
    Violation,
    /// The second search confirmed nothing.
    Nothing,
}

/// Whether the first bad event of a violation is known exactly. It *is* certain that no order
/// explains everything up to this event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Precision {
    /// The event is the first one: everything up to the event before can be explained.
    Exact,
    /// The event is an upper bound. The budget ended before an earlier bad event was ruled out for
    /// these keys.
    AtMost {
        /// The keys in question.
        undecided_keys: Vec<String>,
    },
}

/// Why a check could not decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownReason {
    /// The node budget ended.
    Nodes {
        /// The budget.
        budget: u64,
    },
    /// The memory budget ended.
    Bytes {
        /// The budget.
        budget: u64,
    },
    /// One search ruled out every order up to an event, and a second search found one. This says
    /// nothing about the history, but something is wrong in the specification's hints or in the
    /// checker. Later events were not checked.
    Contradiction {
        /// The event.
        event: EventNumber,
    },
}

impl fmt::Display for UnknownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nodes { budget } => write!(f, "the budget of {budget} states was spent"),
            Self::Bytes { budget } => write!(f, "the budget of {budget} bytes was spent"),
            Self::Contradiction { event } => write!(
                f,
                "the checker contradicted itself about {event} (a bug in it or in the specification's hints, not in \
                 the history)"
            ),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Linearizable { witness } => {
                write!(f, "linearizable, with a witness of {} operations", witness.len())
            }
            Self::Violation(violation) => write!(f, "{}", violation.story.trim_end()),
            Self::Unknown { reason, undecided_keys } => {
                write!(f, "unknown: {reason} before these keys were decided: {}", list(undecided_keys))
            }
        }
    }
}

impl Report {
    /// For tests: panics unless the history is linearizable.
    ///
    /// # Panics
    /// When there is a violation, and when the verdict is unknown: an undecided history has not
    /// passed.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        assert!(matches!(self.verdict, Verdict::Linearizable { .. }), "{}", self.verdict);
    }

    /// For tests of histories that may be too hard: panics only if there is a violation.
    ///
    /// # Panics
    /// When there is a violation.
    #[track_caller]
    pub fn assert_no_violation_found(&self) {
        assert!(!matches!(self.verdict, Verdict::Violation(_)), "{}", self.verdict);
    }
}
