//! Every condition, and which kinds of implementation show what it needs.

use std::collections::BTreeSet;

use wavetank::{Harness, harness::Failure};

/// What an implementation shows, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Shows {
    Answers,
    Status,
    Raft,
}

/// The conditions that need each. `campaigned` and `commit_at_least` need less if they are true.
const CONDITIONS: [(Shows, &str); 3] = [
    (
        Shows::Answers,
        r#"answer(c1, "written"); waiting(c1); unknown(c1); refused(c1); down(n1); halted(n1); refuses(n1, "no");
        usual_traffic; load_ended; outage_at_most("1s"); queued(to: n2); sent(to: n2, at_most: 0)"#,
    ),
    (
        Shows::Status,
        "leader(n1); no_leader; role(n1, leader); role(n1, follower); applied(n1, 9); applied_at_least(n1, 9);
        converged",
    ),
    (
        Shows::Raft,
        "role(n1, candidate); term(n1, 0); later_term(n1, n2); vote(n1, n2); no_vote(n1); voters(n1, [n1]);
        outgoing(n1, []); learners(n1, []); to_learn(n1, []); joint(n1); auto_leave(n1); commit(n1, 0);
        commit_at_least(n1, 99999); log(n1, []); durable_log(n1, []); holds_log_of(n1, n2); commits_log_of(n1, n2);
        keeps_up_with(n1, n2);
        campaigned(follower); began_campaign(n1); lost_election(n1); follows(n1, n2); queued(kind: RequestVote);
        sent(kind: RequestVote, at_most: 0)",
    ),
];

/// Tries each condition and its negation in a working cluster. Both are errors if they cannot look, and otherwise
/// exactly one holds.
pub(crate) fn assert_sight(harness: &Harness, shows: Shows) {
    let start =
        r#"run_for("3s"), start_load(), put(to: n1, key: "x", value: "1"), run_for("100ms"), reset_counts"#;
    let mut names = BTreeSet::from(["not"]);
    for (needs, conditions) in CONDITIONS {
        for condition in conditions.split(';').map(str::trim) {
            names.extend(condition.split('(').next());
            let results = [condition.to_owned(), format!("not({condition})")]
                .map(|expected| harness.try_play(format!("{start}, expect({expected})")).map(drop));
            let is_error = |result: &Result<(), Failure>| {
                result.as_ref().is_err_and(|failure| failure.to_string().contains("cannot be executed"))
            };
            if needs <= shows {
                assert!(!results.iter().any(is_error), "{condition}: {results:?}");
                assert_ne!(results[0].is_ok(), results[1].is_ok(), "{condition}: {results:?}");
            } else {
                assert!(results.iter().all(is_error), "{condition}: {results:?}");
            }
        }
    }
    // The error for an unknown condition lists them all.
    let unknown = wavetank_sim::script::language().from_str::<wavetank_sim::script::Condition>("unheard_of");
    let ron::Error::NoSuchEnumVariant { expected, .. } = unknown.unwrap_err().code else { panic!() };
    assert_eq!(names, BTreeSet::from_iter(expected.iter().copied()));
}
