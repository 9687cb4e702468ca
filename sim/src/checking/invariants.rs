//! The invariant of each check, with its source.
//!
//! "Paper" is "In Search of an Understandable Consensus Algorithm (Extended Version)",
//! "dissertation" is "Consensus: Bridging Theory and Practice".

use super::checks::built_in;
pub use super::rules::{RULES, Rule, Warnings, declaration, depends_on_design, find};
use crate::checking::names;

/// The invariants that the simulator itself checks, without a [`Check`](crate::checks::Check).
const OTHERS: &[(&str, &str)] = &[
    (
        names::LINEARIZABILITY,
        "all answers fit one order, in which each operation takes effect between its request and its answer (paper, §8).",
    ),
    (
        names::LIVENESS,
        "once all faults are healed, a leader is elected, every client is answered and all logs agree. Members change on request. A leader hands over on request, and is replaced when it crashes (paper, §5.2; dissertation, §3.10, §4).",
    ),
    (
        names::OBSERVATION,
        "`observe` shows what the Raft has in memory, and the disk is never ahead of that. If this fails, `observe` is wrong.",
    ),
    (names::IMPOSSIBLE_MESSAGE, "no server sends a message that a correct server could not send."),
    (
        names::PANIC,
        "a process does not panic, and a program in another language gives valid answers, whatever they receive.",
    ),
    (names::LIVELOCK, "a process does not stay busy so long that virtual time stands still."),
    (names::FLOOD, "a server sends no faster than the others can receive."),
    (names::HALT, "a process halts only if its disk fails, or if its operator has made a mistake."),
    (
        names::OPERATOR_MISTAKE,
        "a server refuses to serve after a mistake of its operator, if its implementation declares that it notices this mistake (`Semantics::notices`).",
    ),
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

/// The built-in checks.
pub fn checks() -> impl Iterator<Item = &'static str> {
    all().map(|(check, _)| check)
}

/// Whether a violation of this check does not count after a mistake of an operator. Checks of users
/// always count.
pub(crate) fn is_excused(check: &str) -> bool {
    !LOSSES.contains(&check) && of(check).is_some()
}

/// The invariant of a built-in check; `None` for other checks.
pub fn of(check: &str) -> Option<&'static str> {
    all().find(|(name, _)| *name == check).map(|(_, invariant)| invariant)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_check_has_an_invariant_and_every_rule_belongs_to_a_check() {
        for check in built_in() {
            assert!(of(check.name()).is_some(), "{}", check.name());
        }
        assert_eq!(of("of a user"), None);
        for rule in RULES {
            assert!(of(rule.check).is_some(), "{}", rule.name);
            assert_eq!(find(rule.name), Ok(&rule));
        }
        assert!(find("no-such-rule").is_err_and(|unknown| unknown.contains("vote-kept")));
    }
}
