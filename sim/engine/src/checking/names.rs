//! The names of the built-in checks, as they appear in [violations](super::checks::Violation).
//!
//! Names are strings rather than an enum because user-defined checks have names too. To tell a crash from a
//! stall or a wrong answer, match on the violation's [cause](super::checks::FailureCause) instead.

#![expect(missing_docs, reason = "`invariants` says what each check demands")]

use wavetank_process::MessageKind;

pub const ELECTION_SAFETY: &str = "ElectionSafety";
pub const ELECTION_QUORUM: &str = "ElectionQuorum";
pub const PRE_VOTE_QUORUM: &str = "PreVoteQuorum";
pub const TERM_ORIGIN: &str = "TermOrigin";
pub const VOTES: &str = "Votes";
pub const PROMISES: &str = "Promises";
pub const MONOTONIC: &str = "Monotonic";
pub const RECOVERY: &str = "Recovery";
pub const LEADER_APPEND_ONLY: &str = "LeaderAppendOnly";
pub const LOG_MATCHING: &str = "LogMatching";
pub const STATE_MACHINE_SAFETY: &str = "StateMachineSafety";
pub const LEADER_COMPLETENESS: &str = "LeaderCompleteness";
pub const COMMIT_TERM: &str = "CommitTerm";
pub const COMMIT_DURABILITY: &str = "CommitDurability";
pub const CONFIGURATION_SAFETY: &str = "ConfigurationSafety";
pub const SNAPSHOT_DURABILITY: &str = "SnapshotDurability";
pub const CATCH_UP: &str = "CatchUp";
pub const STEP_DOWN: &str = "StepDown";
pub const FRESH_ANSWERS: &str = "FreshAnswers";

// The simulator itself checks these.
pub const LINEARIZABILITY: &str = "Linearizability";
pub const LIVENESS: &str = "Liveness";
pub const PROGRESS: &str = "Progress";
pub const OBSERVATION: &str = "Observation";
pub const ADAPTER: &str = "Adapter";
pub const IMPOSSIBLE_MESSAGE: &str = "ImpossibleMessage";
pub const PANIC: &str = "Panic";
pub const LIVELOCK: &str = "Livelock";
pub const FLOOD: &str = "Flood";
pub const HALT: &str = "Halt";
pub const OPERATOR_MISTAKE: &str = "OperatorMistake";

// A service's own check returns an error, or does not work itself.
pub const HISTORY: &str = "History";
pub const BROKEN_CHECK: &str = "BrokenCheck";
// The facts of a service show different members.
pub const MEMBERSHIP: &str = "Membership";
// An assertion in a service fails.
pub const ASSERTION: &str = "Assertion";
// A scenario expects something that does not hold.
pub const EXPECTATION: &str = "Expectation";
// A process uses something that wavetank cannot simulate.
pub const UNSUPPORTED: &str = "Unsupported";
/// This stops a run as a violation does, but its report is inconclusive.
pub const OVER_BUDGET: &str = "OverBudget";
// A run is not the same twice.
pub const DETERMINISM: &str = "Determinism";

/// Kinds of `Liveness` that a cluster shows while it keeps working.
pub mod stuck {
    pub const LEADERS_DEPOSED: &str = "leaders-deposed";
    pub const TRANSFER_FAILS: &str = "transfer-fails";
    pub const REQUEST_DROPPED: &str = "request-dropped";
    pub const CHANGE_UNFINISHED: &str = "change-unfinished";
}

/// Returns `true` if this check verifies the responses sent to clients. With a faulty clock, even a
/// correct lease implementation can fail such a check.
pub fn is_about_answers(check: &str) -> bool {
    matches!(check, FRESH_ANSWERS | LINEARIZABILITY)
}

/// If this check detects a missing quorum, returns the kind of reply that counts toward the quorum.
pub fn counted_reply(check: &str) -> Option<MessageKind> {
    match check {
        ELECTION_QUORUM => Some(MessageKind::RequestVoteReply),
        PRE_VOTE_QUORUM => Some(MessageKind::RequestPreVoteReply),
        COMMIT_DURABILITY | COMMIT_TERM => Some(MessageKind::AppendEntriesReply),
        _ => None,
    }
}

/// Returns `true` unless a violation of this check only costs availability.
pub fn is_about_safety(check: &str) -> bool {
    let disruptions = [STEP_DOWN, PRE_VOTE_QUORUM, TERM_ORIGIN];
    let stops = [PANIC, HALT, IMPOSSIBLE_MESSAGE, LIVELOCK, FLOOD];
    !(is_about_inaction(check) || disruptions.contains(&check) || stops.contains(&check))
}

/// Returns `true` if this check detects a lack of progress, which cannot be attributed to a single
/// event.
pub fn is_about_inaction(check: &str) -> bool {
    matches!(check, LIVENESS | PROGRESS | CATCH_UP | EXPECTATION)
}

/// Whether this check demands that a server reacts to its inputs in time.
pub(crate) fn is_about_time(check: &str) -> bool {
    matches!(check, STEP_DOWN | CATCH_UP | PRE_VOTE_QUORUM)
}

/// Returns `true` if this check compares a server with its own earlier state or its own disk. For
/// these checks, the index at which the mismatch occurs is often incidental.
pub fn is_about_one_server(check: &str) -> bool {
    [MONOTONIC, RECOVERY, SNAPSHOT_DURABILITY].contains(&check)
}
