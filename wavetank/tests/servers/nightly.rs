//! Long searches, and services on large libraries.

use crate::{
    binary::{single_store, store},
    go::service,
    report::text,
    subject::{GET, KILL, POWER_LOSS, PUT, WAIT},
};

#[test]
fn memberlist_notices_a_lost_peer() {
    let gossip = service("gossip", "").on("voters: 3");
    let report = gossip.play(&[r#"run_for("5s"), lose_power(n3, lost), run_for("30s")"#]);
    report.passes().shows(&["n3 has joined", "Udp", "n3 has left"]);
    assert!(report.log_of(1).contains("n3 has left"));
    assert!(Some(0) < gossip.explore(20).passes().summary()["branches"]["sends_a_datagram_twice"].as_u64());
    gossip.assert_repeats(8);
}

#[test]
fn badger_needs_its_syncs_only_for_a_power_loss() {
    let is_read = r#"expect(answer(c2, "1"))"#;
    let [syncing, hasty] = ["", "no-sync"].map(|words| service("badger", words));
    syncing.play(&[WAIT, PUT, POWER_LOSS, GET, is_read]).passes();
    hasty.play(&[WAIT, PUT, KILL, GET, is_read]).passes();
    let overwrite = r#"put(to: n1, key: "x", value: "2")"#;
    hasty.play(&[WAIT, PUT, KILL, overwrite, WAIT, POWER_LOSS, GET]).violates("Linearizability", &[]);
    syncing.assert_repeats(8);
}

#[test]
fn random_runs_find_a_race_only_by_holding_a_thread() {
    let racy = single_store("races");
    let found = racy.search_for(&["--without=crash,power_loss,stop"], |report| report.code != Some(0));
    assert!(["Linearizability", "History"].contains(&text(&found.field("violation")["check"])), "{found}");
    racy.explore_with(100, &["--without=crash,power_loss,stop,preemption"]).passes();
}

#[test]
fn random_runs_of_a_binary_pass_if_they_repeat() {
    store("").explore(30).passes();
    single_store("differs").explore(1).violates("Determinism", &[]);
}
