//! The violations that state a question's own rule, although the question names another check in `breaks`. Which
//! of the two fires first depends on what a Raft reports and declares.

use wavetank_sim::checking::checks::Violation;

/// A rule, a kind of violation or a check, and the questions whose rule it states.
const SAME_RULES: &[(&str, &[&str])] = &[
    (
        "voter-campaigns",
        &[
            "follower-never-campaigns",
            "restarted-follower-never-campaigns",
            "former-pre-candidate-never-campaigns",
            "timer-reset-by-a-refused-request",
            "timer-reset-by-a-refused-pre-vote",
            "old-leader-waits-for-its-successor",
            "incoming-voter-never-campaigns",
            "outgoing-voter-never-campaigns",
        ],
    ),
    (
        "only-voters-campaign",
        &["learner-campaigns", "learner-campaigns-during-a-change", "learner-promoted-by-a-snapshot"],
    ),
    (
        "acknowledged-committed",
        &[
            "commit-waits-for-all",
            "commit-waits-for-later-entries",
            "commit-waits-for-learners",
            "lone-voter-never-commits",
        ],
    ),
    ("leadership-kept", &["lone-leader-steps-down", "deaf-follower-deposes-the-leader"]),
    (
        "pre-vote-log-compared",
        &["pre-vote-ignores-the-log", "pre-vote-compares-only-lengths", "pre-vote-forgets-the-snapshot"],
    ),
    ("laggard-served", &["lost-reply-never-made-up-for", "lost-message-never-repeated"]),
    ("snapshot-needed", &["needless-snapshot-not-answered", "no-entries-after-an-installed-snapshot"]),
    (
        "members-in-force-wrong",
        &[
            "members-not-rolled-back",
            "members-survive-a-snapshot",
            "restart-ignores-changes-in-log",
            "restart-ignores-the-members-of-a-snapshot",
        ],
    ),
    ("LeaderCompleteness", &["change-before-own-commit", "log-forgotten-at-restart"]),
    ("Votes", &["vote-forgotten-at-restart", "vote-for-the-last-server-forgotten"]),
    (
        "Linearizability",
        &[
            "read-misses-the-last-write",
            "read-without-quorum",
            "follower-answers-a-read",
            "read-before-the-first-commit",
        ],
    ),
];

/// Whether this violation shows that the rule of this question is broken.
pub(super) fn breaks_rule_of(question: &str, Violation { check, about, .. }: &Violation) -> bool {
    let names = [about.rule.as_deref(), about.kind.as_deref(), Some(check)];
    SAME_RULES.iter().any(|(name, questions)| names.contains(&Some(name)) && questions.contains(&question))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exam::catalogue;

    #[test]
    fn every_listed_question_exists() {
        let names = catalogue::names();
        for question in SAME_RULES.iter().flat_map(|(_, questions)| *questions) {
            assert!(names.contains(question), "{question}");
        }
    }
}
