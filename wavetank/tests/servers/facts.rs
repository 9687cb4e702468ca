//! Tests of reported Raft facts, which run on both `quality/services/raft` and `quality/binaries/raft`.
//!
//! The two servers take the same words. Their operation `campaign` starts an election, so no scenario depends
//! on a random timeout.

use crate::{
    report::{Report, assert_contains, text},
    subject::Subject,
};

/// Returns a cluster with these words. `allows=RULE` declares a deviation, and `resets` the operation `reset`.
pub(crate) type Raft = fn(&str) -> Subject;

pub(crate) const CLUSTER: &str = "voters: 3";

/// A heartbeat follows 200 ms after a leader's last entry, so a fault after one of these steps comes first.
pub(crate) const N1_CAMPAIGNS: &str = r#"ask(to: n1, command: "call campaign"), run_for("100ms")"#;
const N2_CAMPAIGNS: &str = r#"ask(to: n2, command: "call campaign"), run_for("100ms")"#;
const N3_CAMPAIGNS: &str = r#"ask(to: n3, command: "call campaign"), run_for("100ms")"#;
const PUT: &str = r#"put(to: n1, key: "x", value: "1"), run_for("100ms")"#;
pub(crate) const HEARTBEAT: &str = r#"run_for("500ms")"#;

/// n1 has 1@2, and is then offered 3@3, which follows 2@2.
const CONFLICT: &[&str] =
    &[N1_CAMPAIGNS, "partition([[n1]])", PUT, N2_CAMPAIGNS, N3_CAMPAIGNS, "heal", HEARTBEAT];
/// n3 lacks the committed entry 1@2.
const LAGGING: &str =
    r#"partition([[n3]]), put(to: n1, key: "x", value: "1"), run_for("100ms"), crash(n1), heal"#;

struct Bug {
    word: &'static str,
    steps: &'static [&'static str],
    check: &'static str,
    rule: Option<&'static str>,
    message: &'static str,
}

const BUGS: [Bug; 11] = [
    Bug {
        word: "minority-elects",
        steps: &["partition([[n1]])", N1_CAMPAIGNS, N2_CAMPAIGNS],
        check: "ElectionSafety",
        rule: None,
        message: "n1 and n2 both became leader of t1",
    },
    Bug {
        word: "ignores-previous-term",
        steps: CONFLICT,
        check: "LogMatching",
        rule: None,
        message: "n3 wrote entry 3@3 after an entry from t2",
    },
    Bug {
        word: "elects-any-log",
        steps: &[N1_CAMPAIGNS, LAGGING, N3_CAMPAIGNS],
        check: "LeaderCompleteness",
        rule: None,
        message: "n3 became leader of t2 without entry 1@2",
    },
    Bug {
        word: "commits-unchecked",
        steps: CONFLICT,
        check: "StateMachineSafety",
        rule: None,
        message: "at index 2, but n1 committed a different entry",
    },
    Bug {
        word: "unsynced-votes",
        steps: &[N1_CAMPAIGNS],
        check: "Promises",
        rule: Some("written-before-sent"),
        message: "vote in t1",
    },
    Bug {
        word: "unsynced-entries",
        steps: &[N1_CAMPAIGNS],
        check: "Promises",
        rule: Some("written-before-sent"),
        message: "acknowledgement of index 1 in t1",
    },
    Bug {
        word: "forgets-vote",
        steps: &[N1_CAMPAIGNS, "crash(n2), restart(n2)", HEARTBEAT],
        check: "Promises",
        rule: Some("promise-kept"),
        message: "restarts without that vote",
    },
    Bug {
        word: "follows-old-leader",
        steps: &[N1_CAMPAIGNS, "partition([[n1]])", N2_CAMPAIGNS, "heal, partition([[n2]])", HEARTBEAT],
        check: "Monotonic",
        rule: Some("term-kept"),
        message: "n3's term falls from t2 to t1",
    },
    Bug {
        word: "clears-vote",
        steps: &[N1_CAMPAIGNS],
        check: "Monotonic",
        rule: Some("vote-kept"),
        message: "withdraws that vote",
    },
    // n3 has not learned that 1@2 is committed, so the leader of the next term sends it again.
    Bug {
        word: "always-truncates",
        steps: &[N1_CAMPAIGNS, PUT, "partition([[n3]])", PUT, N1_CAMPAIGNS, "heal", HEARTBEAT],
        check: "Monotonic",
        rule: Some("committed-kept"),
        message: "n3 removes the committed entry 1@2",
    },
    Bug {
        word: "accepts-gaps",
        steps: &[N1_CAMPAIGNS, LAGGING, N2_CAMPAIGNS],
        check: "Monotonic",
        rule: Some("log-contiguous"),
        message: "n3 has entry 2@3 directly after 1@1",
    },
];

const PROPERTIES: [&str; 10] = [
    "election safety",
    "log matching",
    "leader completeness",
    "equal commits",
    "syncs before promises",
    "promises across restarts",
    "terms never fall",
    "votes are kept",
    "committed entries are kept",
    "logs without gaps",
];
const MAX_SEEDS: u64 = 100;

/// Defines a test for each function below that needs only a [`Raft`].
macro_rules! shared_tests {
    ($raft:ident) => {
        $crate::facts::shared_tests! {
            $raft:
            a_correct_raft_passes_all_checks,
            reports_do_not_change_a_scenario,
            each_bug_breaks_its_rule,
            a_raft_that_declares_missing_syncs_may_lose_power,
            a_member_in_memory_may_restart,
            a_lost_disk_is_exempt,
            a_deleted_group_may_start_again,
            an_unknown_rule_is_refused
        }
    };
    ($raft:ident: $($name:ident),+) => {
        $(#[test]
        fn $name() {
            $crate::facts::$name($raft);
        })+
    };
}
pub(crate) use shared_tests;

pub(crate) fn play(subject: &Subject, steps: &[&str]) -> Report {
    subject.play(&[&[r#"run_for("100ms")"#], steps].concat())
}

pub(crate) fn a_correct_raft_passes_all_checks(raft: Raft) {
    let (subject, mut unchecked) = (raft(""), PROPERTIES.to_vec());
    for seed in 0..MAX_SEEDS {
        let report = subject.explore_with(1, &[&format!("--first-seed={seed}")]);
        let (checked, _) = text(report.passes().field("service_checks")).split_once("Not checked").unwrap();
        unchecked.retain(|property| !checked.contains(property));
        if unchecked.is_empty() {
            return;
        }
    }
    panic!("no seed has checked {unchecked:?}");
}

pub(crate) fn reports_do_not_change_a_scenario(raft: Raft) {
    // The words have the same length, so a binary's stack has the same addresses.
    let [reported, silent] = ["speaks", "silent"].map(|word| play(&raft(word), CONFLICT));
    reported.passes().shows(&["removes its entries"]);
    assert!(silent.passes().lines.len() < reported.lines.len());
    assert_eq!(reported.field("hash"), silent.field("hash"));
}

pub(crate) fn each_bug_breaks_its_rule(raft: Raft) {
    for Bug { word, steps, check, rule, message } in BUGS {
        let report = play(&raft(word), steps);
        assert_eq!(report.violates(check, &[message]).about()["rule"].as_str(), rule, "{word}");
    }
}

pub(crate) fn assert_failure_is_explained(raft: Raft) {
    let broken = raft("clears-vote");
    play(&broken, &[N1_CAMPAIGNS, PUT]).exits(1);
    let screen = broken.screen(&["shrink", "play.ron", "--save=shrunk.ron"]);
    assert_contains(&screen, &["t1 leader, vote n", "t1 follower, no vote", "log 1@1", "docs/checks.md"]);
    assert!(!broken.read("shrunk.ron").contains("put("));
    broken.run(&broken.path("shrunk.ron")).violates("Monotonic", &["withdraws that vote"]);
}

/// n2 votes, acknowledges entries, and restarts with nothing after the fault.
#[track_caller]
fn assert_may_forget(subject: &Subject, fault: &str) {
    let report = play(subject, &[N1_CAMPAIGNS, PUT, fault, HEARTBEAT]);
    report.passes().shows(&["n2's promise of t1, entries up to 2", "starts with t0", "appends 1@2"]);
}

pub(crate) fn a_raft_that_declares_missing_syncs_may_lose_power(raft: Raft) {
    let subject = raft("unsynced-votes unsynced-entries allows=written-before-sent");
    assert_may_forget(&subject, "lose_power(n2, lost), restart(n2)");
}

pub(crate) fn a_member_in_memory_may_restart(raft: Raft) {
    assert_may_forget(&raft("in-memory"), "crash(n2), restart(n2)");
}

pub(crate) fn a_lost_disk_is_exempt(raft: Raft) {
    assert_may_forget(&raft(""), "crash(n2), damage(n2, lost_disk), restart(n2)");
}

pub(crate) fn a_deleted_group_may_start_again(raft: Raft) {
    let resets = [1, 2, 3].map(|id| format!(r#"ask(to: n{id}, command: "call reset"), run_for("100ms")"#));
    let steps = [N1_CAMPAIGNS, "partition([[n1], [n2]])", &resets.join(", "), "heal", N2_CAMPAIGNS];
    play(&raft("resets"), &steps).passes().shows(&["t1 leader, vote n1", "deletes", "t1 leader, vote n2"]);
}

pub(crate) fn an_unknown_rule_is_refused(raft: Raft) {
    raft("allows=vote-keep").start().is_rejected(&[r#"unknown rule "vote-keep""#, "vote-kept"]);
}
