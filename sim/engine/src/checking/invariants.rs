//! The invariant that each check verifies, with a reference to its source.
//!
//! "Paper" refers to "In Search of an Understandable Consensus Algorithm (Extended Version)", and
//! "dissertation" refers to "Consensus: Bridging Theory and Practice".

pub use super::checks::{FailureCause, RuleWarning, Warnings};
use super::checks::{Violation, built_in};
pub use super::rules::{
    Level, Omission, RULES, Rule, declaration, depends_on_design, find, is_for_scenarios,
};
use crate::checking::names;

/// The invariants that the simulator itself checks, without a [`Check`](crate::checks::Check).
const OTHERS: &[(&str, &str)] = &[
    (
        names::LINEARIZABILITY,
        "all responses are consistent with a single order in which each operation takes effect between its \
         request and its response (paper, §8).",
    ),
    (
        names::LIVENESS,
        "once all faults are healed, a leader is elected, every client gets a response and all logs \
         converge. Requested membership changes and leadership transfers complete, and a crashed leader is \
         replaced (paper, §5.2; dissertation, §3.10, §4).",
    ),
    (
        names::PROGRESS,
        "throughout a run, a leader commits what a quorum has acknowledged, answers its clients and keeps \
         consistent indexes for its followers. A voter that hears from no leader campaigns, and no other server \
         does (paper, Figure 2; dissertation, §4.2.1, §6.4).",
    ),
    (
        names::OBSERVATION,
        "`observe` returns the Raft's in-memory state, and the disk is never ahead of that state. A \
         violation indicates a bug in `observe`.",
    ),
    (
        names::ADAPTER,
        "an adapter shows all that its Raft does. A violation usually indicates a bug in the adapter.",
    ),
    (names::MEMBERSHIP, "the servers of a service agree on their members (dissertation, §4)."),
    (names::IMPOSSIBLE_MESSAGE, "no server sends a message that a correct server could not send."),
    (
        names::PANIC,
        "regardless of the input, a process never panics, and an implementation in another language never \
         returns an invalid response.",
    ),
    (names::LIVELOCK, "a process never stays busy for so long that virtual time stops advancing."),
    (names::FLOOD, "a server does not send messages faster than its peers can receive them."),
    (names::HALT, "a process only halts after a disk failure or an operator error."),
    (
        names::OPERATOR_MISTAKE,
        "after an operator error, a server refuses to serve if its implementation declares that it detects \
         that error (`Semantics::notices`).",
    ),
];

/// The checks whose invariant has several parts, each with the source of these.
const SOURCES: [(&str, &str); 12] = [
    (names::LOG_MATCHING, "paper, §5.3"),
    (names::SNAPSHOT_DURABILITY, "paper, §7"),
    (names::MONOTONIC, "paper, Figure 2"),
    (names::PROMISES, "paper, Figure 2"),
    (names::COMMIT_DURABILITY, "paper, §5.3, §6"),
    (names::CONFIGURATION_SAFETY, "dissertation, §4.1"),
    (names::CATCH_UP, "paper, §5.3, §7"),
    (names::PRE_VOTE_QUORUM, "dissertation, §9.6"),
    (names::STEP_DOWN, "dissertation, §4.2.3, §6.2"),
    (names::FRESH_ANSWERS, "dissertation, §6.4"),
    (names::LIVENESS, "dissertation, §3, §4"),
    (names::PROGRESS, "paper, Figure 2; dissertation, §4.2.1, §6.4"),
];

/// The checks that still count after a mistake of an operator. Raft guarantees nothing then. But no
/// acknowledged operation may be lost, and no server may make others crash.
const LOSSES: [&str; 4] =
    [names::STATE_MACHINE_SAFETY, names::LINEARIZABILITY, names::PANIC, names::OPERATOR_MISTAKE];

/// Every built-in check with its invariant.
fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    let checks = built_in().into_iter().filter_map(|check| Some((check.name(), check.invariant()?)));
    checks.chain(OTHERS.iter().copied())
}

/// Returns the names of the built-in checks.
pub fn checks() -> impl Iterator<Item = &'static str> {
    all().map(|(check, _)| check)
}

/// Whether a violation of this check does not count after a mistake of an operator. Checks of users
/// always count.
pub(crate) fn is_excused(check: &str) -> bool {
    !LOSSES.contains(&check) && of(check).is_some()
}

/// Returns the invariant of a built-in check, or `None` for any other check.
pub fn of(check: &str) -> Option<&'static str> {
    all().find(|(name, _)| *name == check).map(|(_, invariant)| invariant)
}

/// Returns the part of the invariant that was violated, falling back to the check's whole
/// invariant. Returns `None` if the check is not built in.
pub fn broken_by(violation: &Violation) -> Option<String> {
    let Violation { check, cause, .. } = violation;
    let source = SOURCES.iter().find(|(name, _)| name == check).map(|(_, source)| source);
    let rule = cause.rule().and_then(|rule| find(rule).ok());
    let clause = rule.map(Rule::as_clause).or_else(|| cause.clause().map(str::to_owned));
    match (clause, source) {
        (Some(clause), Some(source)) => Some(format!("{clause} ({source}).")),
        (Some(clause), None) if matches!(cause, FailureCause::OwnCheck { .. }) => Some(clause),
        _ => of(check).map(str::to_owned),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::checks::BrokenInvariant;

    #[test]
    fn a_violation_names_the_part_of_the_invariant_that_it_breaks() {
        let mut violation = Violation::new(names::MONOTONIC, 1, String::new());
        assert_eq!(broken_by(&violation).as_deref(), of(names::MONOTONIC));
        let clause = Some("terms only grow".to_owned());
        violation.cause = FailureCause::Invariant(BrokenInvariant { clause, ..BrokenInvariant::default() });
        assert_eq!(broken_by(&violation).unwrap(), "terms only grow (paper, Figure 2).");
        violation.cause.set_rule(Some("vote-kept"));
        assert_eq!(
            broken_by(&violation).unwrap(),
            "a server keeps its vote until the term ends (paper, Figure 2)."
        );
        violation.check = "Own".to_owned();
        assert_eq!(broken_by(&violation), None);
    }

    #[test]
    fn every_check_has_an_invariant_and_every_rule_belongs_to_a_check() {
        for check in built_in() {
            assert!(of(check.name()).is_some(), "{}", check.name());
        }
        assert_eq!(of("of a user"), None);
        for rule in RULES {
            assert!(of(rule.check).is_some(), "{}", rule.name);
            assert_eq!(find(rule.name).map(|found| found.text), Ok(rule.text));
        }
        assert!(find("no-such-rule").is_err_and(|unknown| unknown.contains("vote-kept")));
    }
}
