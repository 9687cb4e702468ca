//! Why a run or a search proves nothing. Code decides by the [reason](Inconclusive), and users read the message.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A reason why a run or a search is inconclusive. Explorations store these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Inconclusive {
    /// A run has exceeded its limit of events, or its messages never stop.
    EventLimit,
    /// A service has exceeded its budget of log lines, file operations or facts.
    WorkBudget,
    /// A service was stopped early in a loop in which it has hung before, and may only have been slow.
    SuspectedHang,
    /// The linearizability checker has used up its budget.
    CheckerBudget,
    /// The linearizability checker has no verdict for another reason.
    UndecidedHistory,
    /// Some messages could not be described, so their promises were not checked.
    UndescribedMessages,
    /// A scenario is about promises, but no message reports one.
    NoPromises,
    /// The servers that are permanently lost, or halted by disk failures, leave no quorum.
    NoQuorum,
    /// The cluster did not recover after a server was started with the wrong disk or initial members.
    OperatorMistake,
    /// The leader commits more slowly than its clients retry.
    Overloaded,
    /// A request or a check of a service has not worked, so a violation may have been missed.
    UncheckedService,
    /// A recording no longer gives the same run.
    ReplayDiverged,
    /// A precondition of a scenario was not met.
    UnmetPrecondition,
    /// A scenario or a question has a step or a setting that is not possible with this implementation.
    ImpossibleScenario,
    /// Something that the scope of a model check allows was never possible.
    ImpossibleEvent,
    /// The scope of a model check allows campaigns, but none has won an election.
    NoElection,
    /// A time limit, a memory limit or a signal has ended the work early.
    Interrupted,
    /// A problem of this computer has ended the run: for example, its subprocess was killed from outside.
    EndedByHost,
    /// Known failures have ended every run of a search.
    NoRunPassed,
    /// None of the membership changes that a search has requested took effect.
    IneffectiveChanges,
    /// The implementation accepts the requests for a feature, such as snapshots, and none has an effect.
    IgnoredRequests,
    /// The state that the implementation reports never changed in a search.
    ConstantState,
    /// In too many runs of a search, the check of an application's replies has used up its budget.
    UncheckedReplies,
    /// Stored explorations are incomplete, or come from different builds.
    IncompleteResults,
    /// In a scenario, no server has campaigned, led or sent a message to another.
    IdleRaft,
    /// The result was read from a file, which has no reason that this version knows.
    #[serde(other)]
    Stored,
}

impl Inconclusive {
    /// Adds the message for the user.
    pub fn because(self, message: impl Into<String>) -> Doubt {
        Doubt { reason: self, message: message.into() }
    }
}

/// Why a run or a search is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Doubt {
    /// The kind of reason.
    pub reason: Inconclusive,
    /// What happened, and what to do next.
    pub message: String,
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl Serialize for Doubt {
    /// In JSON, a doubt is its message. An exploration stores the reason beside it.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.message)
    }
}

impl<'de> Deserialize<'de> for Doubt {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Inconclusive::Stored.because(String::deserialize(deserializer)?))
    }
}
