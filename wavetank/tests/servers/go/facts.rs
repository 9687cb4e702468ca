//! A Raft that reports its facts with the package `wavetank/facts`, in two groups.

use crate::{
    facts::{CLUSTER, HEARTBEAT, N1_CAMPAIGNS, assert_failure_is_explained, play, shared_tests},
    subject::Subject,
};

fn raft(words: &str) -> Subject {
    super::service("raft", words).on(CLUSTER)
}

shared_tests!(raft);

#[test]
fn a_failure_shrinks_and_is_explained() {
    assert_failure_is_explained(raft);
}

#[test]
fn a_sync_of_something_else_does_not_cover_a_promise() {
    let report = play(&raft("syncs-only-folder"), &[N1_CAMPAIGNS]);
    assert_eq!(report.violates("Promises", &["no write durable"]).about()["kind"], "vote-other-file-synced");
}

#[test]
fn what_a_killed_process_has_not_synced_needs_a_sync_after_the_restart() {
    // The key is in the group b. n2 is killed between the write and the sync of its entry, and then finds it in its log.
    let steps = [
        N1_CAMPAIGNS,
        r#"put(to: n1, key: "x", value: "1"), run_until_disk(server: n2, begins: "sync b", within: "1s")"#,
        "crash(n2), restart(n2)",
        HEARTBEAT,
    ];
    let report = play(&raft("reopens-unsynced"), &steps);
    assert_eq!(report.violates("Promises", &["page cache"]).about()["kind"], "entries-recovered-not-synced");
    play(&raft("keeps-text-log"), &steps).passes();

    // Here the log is synced already, and only the text is not.
    let steps = [N1_CAMPAIGNS, HEARTBEAT, "crash(n2), restart(n2)", HEARTBEAT];
    play(&raft("reopens-unsynced keeps-text-log"), &steps).passes();
}

#[test]
fn a_stop_makes_only_what_its_process_syncs_durable() {
    let until_sync =
        r#"put(to: n1, key: "x", value: "1"), run_until_disk(server: n2, begins: "sync b", within: "1s")"#;
    let after = |steps| play(&raft("reopens-unsynced"), &[N1_CAMPAIGNS, until_sync, steps, HEARTBEAT]);
    // A stop completes the sync that a kill abandons.
    after("stop(n2), restart(n2)").passes();
    after("crash(n2), restart(n2), stop(n2), restart(n2)").violates("Promises", &["page cache"]);
}

#[test]
fn founders_need_the_same_members_in_any_order() {
    let steps = [N1_CAMPAIGNS, r#"run_for("5s")"#];
    play(&raft(""), &steps).passes();
    let report = play(&raft("lists-a-stranger"), &steps);
    let parts = [r#"voters ("stranger" n1 n2 n3)"#, "applied index 1"];
    assert_eq!(report.violates("Membership", &parts).about()["rule"], "members-agree");
    play(&raft("lists-a-stranger allows=members-agree"), &steps).passes();
}

#[test]
fn an_invalid_report_ends_the_run() {
    raft("reports-index-0").start().violates("Unsupported", &["invalid Raft fact", "1 to every index"]);
    raft("reports-early").start().violates("Unsupported", &[r#"group "a""#, "before the fact `started`"]);
}

#[test]
fn an_allowed_rule_is_counted() {
    let report = raft("unsynced-votes allows=written-before-sent").explore_with(1, &["--without=all"]);
    report.passes().lists(&["terms never fall"], &["syncs before promises"]);
    assert!(Some(0) < report.summary()["allowed"]["written-before-sent"].as_u64(), "{report}");
}

/// Unlike a scenario, a random run preempts goroutines.
#[test]
fn reports_do_not_change_a_random_run() {
    let [reported, silent] = ["", "silent"].map(|words| raft(words).explore(1));
    silent.passes().lists(&[], &["no server reports its facts"]);
    assert_eq!(reported.summary()["hash"], silent.summary()["hash"]);
}
