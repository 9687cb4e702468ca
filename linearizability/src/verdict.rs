//! The results of a check. There are three distinct verdicts, which cannot be converted into each
//! other or into a boolean.

use std::fmt;

use crate::{
    history::{EventNumber, OperationId},
    printable::list,
};

/// Resource limits for a check. The limits are not time-based, so the verdict is the same on every
/// machine and with any number of threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// The maximum number of search nodes, summed over all keys.
    pub nodes: u64,
    /// The maximum amount of memory, in bytes, that the searches may use at any one time.
    pub bytes: u64,
}

impl Default for Budget {
    /// Returns a budget of four million nodes and 512 MiB.
    fn default() -> Self {
        Self { nodes: 4_000_000, bytes: 512 << 20 }
    }
}

/// The verdict of a check, together with the resources it used.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The verdict of the check.
    pub verdict: Verdict,
    /// The resources that the check used.
    pub cost: Cost,
    /// Groups of keys that were checked together because an operation accessed several of them. A
    /// group is as hard to check as if all of its operations were on a single key.
    pub merged_keys: Vec<Vec<String>>,
}

/// The resources used by a check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The total number of nodes searched, across all keys and rounds.
    pub nodes: u64,
    /// The peak memory usage of the search for any single key, in bytes.
    pub peak_bytes: u64,
    /// The number of keys that were checked without a search.
    pub fast_keys: u64,
    /// The number of keys that required a search.
    pub searched_keys: u64,
}

/// The result of checking whether a history is linearizable.
#[must_use]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable.
    Linearizable {
        /// An order of the operations that explains every response. It has been replayed by a
        /// verifier that shares no code with the search. The order contains every completed
        /// operation, plus any operation without a response that must have taken effect.
        witness: Vec<OperationId>,
    },
    /// The history is not linearizable.
    Violation(Box<Violation>),
    /// The check could not decide whether the history is linearizable.
    Unknown {
        /// The reason why the check was inconclusive.
        reason: UnknownReason,
        /// The keys that could not be decided, formatted as strings. The operations on all other
        /// keys are linearizable.
        undecided_keys: Vec<String>,
    },
}

/// Describes why a history is not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The affected key, formatted as a string. Contains several keys if they were checked
    /// together.
    pub keys: Vec<String>,
    /// The first event at which the history stops being linearizable. This is either a response or
    /// a recorded failure.
    pub first_bad: EventNumber,
    /// Whether `first_bad` is exact or only an upper bound.
    pub precision: Precision,
    /// The operations that prove the violation, in invocation order. These operations have no valid
    /// order, even if every other operation is allowed to take effect at any time after its
    /// invocation, with any response, or not at all.
    pub core: Vec<OperationId>,
    /// The extent to which a second search confirmed the violation.
    pub confirmation: Confirmation,
    /// The explanation. Its text has several lines, of which the first is the [reason](Self::reason).
    pub story: Story,
}

impl Violation {
    /// Returns a one-sentence explanation of the violation, such as "client 2 read `1` from x, but
    /// no client had written `1`." If no single response reveals the violation, the sentence just
    /// states that no order explains the history.
    pub fn reason(&self) -> &str {
        &self.story.reason
    }
}

/// Explains a [`Violation`] in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    pub(crate) reason: String,
    /// The sentences between the reason and the proof.
    pub(crate) remarks: Vec<String>,
    /// The lines that list the operations of the proof. A line without an operation counts the omitted ones.
    pub(crate) proof: Vec<(Option<OperationId>, String)>,
    /// The operations that the reason names.
    pub(crate) named: Vec<OperationId>,
}

impl Story {
    pub(crate) fn of_reason(reason: String) -> Self {
        Self { reason, remarks: Vec::new(), proof: Vec::new(), named: Vec::new() }
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)?;
        self.remarks.iter().try_for_each(|remark| write!(f, "\n{remark}"))?;
        self.proof.iter().try_for_each(|(_, line)| write!(f, "\n  {line}"))
    }
}

/// The extent to which a second search confirmed a violation.
///
/// The second search tries every order and shares no code with the first. It has low resource
/// limits and confirms nothing if it reaches them. If it contradicts the first search, the check
/// reports a [`Contradiction`](UnknownReason::Contradiction) instead of a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Confirmation {
    /// The second search confirmed that the core proves the violation.
    Core,
    /// The second search confirmed that no valid order exists up to the first bad event.
    Violation,
    /// The second search did not confirm the violation.
    Nothing,
}

/// Indicates whether the first bad event of a violation is known exactly. In either case, the
/// history up to that event is definitely not linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Precision {
    /// The event is the first bad one: the history is linearizable up to the previous event.
    Exact,
    /// The event is an upper bound. The budget ran out before an earlier bad event could be ruled
    /// out for some keys.
    AtMost {
        /// The keys that may have an earlier bad event.
        undecided_keys: Vec<String>,
    },
}

/// The reason why a check was inconclusive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnknownReason {
    /// The node budget was exhausted.
    Nodes {
        /// The budget, in nodes.
        budget: u64,
    },
    /// The memory budget was exhausted.
    Bytes {
        /// The budget, in bytes.
        budget: u64,
    },
    /// One search ruled out every order up to an event, but a second search found a valid one. This
    /// indicates a bug in the specification's hints or in the checker, and implies nothing about
    /// the history. Later events were not checked.
    Contradiction {
        /// The event that the two searches disagree about.
        event: EventNumber,
    },
}

impl fmt::Display for UnknownReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Nodes { budget } => write!(f, "the budget of {budget} states ran out"),
            Self::Bytes { budget } => write!(f, "the budget of {budget} bytes ran out"),
            Self::Contradiction { event } => write!(
                f,
                "the checker's two searches disagreed about {event} (this is a bug in the checker or in the \
                 specification's hints, not in the history)"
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
            Self::Violation(violation) => write!(f, "{}", violation.story),
            Self::Unknown { reason, undecided_keys } => {
                write!(f, "unknown: {reason} before these keys were decided: {}", list(undecided_keys))
            }
        }
    }
}

impl Report {
    /// Asserts that the history is linearizable. Intended for use in tests.
    ///
    /// # Panics
    /// Panics if a violation was found or if the verdict is unknown. An inconclusive check does not
    /// count as a pass.
    #[track_caller]
    pub fn assert_linearizable(&self) {
        assert!(matches!(self.verdict, Verdict::Linearizable { .. }), "{}", self.verdict);
    }

    /// Asserts that no violation was found. Use this in tests whose histories may be too hard to
    /// decide.
    ///
    /// # Panics
    /// Panics if a violation was found.
    #[track_caller]
    pub fn assert_no_violation_found(&self) {
        assert!(!matches!(self.verdict, Verdict::Violation(_)), "{}", self.verdict);
    }
}
