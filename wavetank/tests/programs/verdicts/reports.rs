//! What a violation says of the servers, and of the settings that a program gets.

use wavetank::scenario::ScenarioCluster;

use super::program::{Edit, NO_MEMBERS, command, raft, violation};

#[test]
#[ignore = "needs node"]
fn an_expectation_that_fails_shows_logs_disks_and_members() {
    let raft = raft("state", &[], "");
    let steps = r#"campaign(n1), settle, crash(n3), change(remove: [n3]), settle, stall(n1, 0),
        put(to: n1, key: "x", value: "1"), deliver(to: n1), expect(commit(n1, 3))"#;
    let about = violation(&raft, "", steps).expect("the disk of n1 hangs").about;
    let state = [
        "n1: t1 leader, log 1@1..3, commit 2; durable to 1@2; members n1 n2",
        "n2: t1 follower of n1, log 1@1..2, commit 1; members n1 n2; membership change at 2 already in effect",
        "n3: not running; durable: t1, vote n1, log 1@1",
    ];
    assert_eq!(about.state, state);
}

#[test]
#[ignore = "needs node"]
fn a_report_lists_only_settings_that_reach_the_program() {
    let with_limits = command("with-limits", &[], "");
    let without = command("without-limits", &[("['read', 'limits']", "['read']")], "");
    let cluster = ScenarioCluster { voters: 5, pre_vote: false, ..ScenarioCluster::default() };
    let settings =
        |command| cluster.settings_without(&wavetank_built_in::piped(command).declaration().untold_settings);
    assert_eq!(settings(&with_limits).as_deref(), Some("(pre_vote: false, voters: 5)"));
    assert_eq!(settings(&without).as_deref(), Some("(voters: 5)"));
}

/// The recovery phase adds a server. Another change would leave only its own consequences to be seen.
#[test]
#[ignore = "needs node"]
fn a_member_that_is_stuck_after_a_change_is_named() {
    let never_arrives = ("this.peers.get(line.sent ?? line.lost)", "this.peers.get(line.lost)");
    let raft = raft("one_snapshot", &[never_arrives], "");
    let found = violation(&raft, "snapshots: (snapshot_every_bytes: 1)", "crash(n1), recover");
    let servers = found.expect("n2 gets no second snapshot").about.servers;
    assert_eq!(servers.iter().map(|server| server.number()).collect::<Vec<_>>(), [1, 2]);
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_clears_its_vote_is_reported_as_withdrawing_it() {
    let wins = ("    this.role = 'leader';\n", "    this.role = 'leader';\n    this.vote = null;\n");
    let found = violation(&raft("winner_forgets", &[wins], ""), "voters: 3", "campaign(n1), settle").unwrap();
    assert!(found.to_string().contains("n1: it withdrew its vote"), "{found}");
}

#[test]
#[ignore = "needs node"]
fn no_hint_advises_to_take_back_a_declaration() {
    let counts_late =
        ("this.members = this.membersAt(this.last());", "this.members = this.membersAt(this.commit);");
    let steps = "campaign(n1), settle, change(add: [n4]), deliver(from: n1, to: n2), crash(n1), drop(),
        elect(server: n2, by: [n3])";
    let found =
        violation(&raft("counts_late", &[counts_late, NO_MEMBERS], ""), "voters: 3, spares: 1", steps)
            .unwrap();
    assert!(found.message.ends_with("only 2 of the 4 voters n1 n2 n3 n4"), "{found}");
}

#[test]
#[ignore = "needs node"]
fn only_a_raft_that_has_not_chosen_is_advised_to_count_by_its_log() {
    let steps = "campaign(n1), settle, change(remove: [n4]), deliver(from: n1, to: n2), crash(n1), drop(),
        elect(server: n2, by: [n3])";
    let hints = |name: &str, declared: &'static str| {
        let raft = raft(name, &[("configuration: 'when_appended',", declared), NO_MEMBERS], "");
        violation(&raft, "voters: 4", steps).expect("n2 has two votes of four").message.contains("hint: ")
    };
    assert!(hints("has_not_chosen", ""));
    assert!(!hints("has_chosen", "configuration: 'when_applied',"));
}

#[test]
#[ignore = "needs node"]
fn wrong_members_show_at_once_if_a_program_reports_them() {
    let forgets = ("    this.findMembers();\n    this.resetTimer();", "    this.resetTimer();");
    let cluster = "voters: 3, spares: 1";
    let steps = "campaign(n1), settle, change(add: [n4]), settle, crash(n2), restart(n2)";
    let found = violation(&raft("forgets_members", &[forgets], ""), cluster, steps).expect("n2 lacks n4");
    assert_eq!(
        found.message,
        "n2 uses the configuration (n1 n2 n3), but its log up to last index 2 results in (n1 n2 n3 n4)"
    );
    assert!(violation(&raft("forgets_silently", &[forgets, NO_MEMBERS], ""), cluster, steps).is_none());
    assert!(violation(&raft("keeps_members", &[], ""), cluster, steps).is_none());
}

#[test]
#[ignore = "needs node"]
fn reported_members_are_compared_by_the_declared_design() {
    let when_applied = ("configuration: 'when_appended',", "configuration: 'when_applied',");
    let committed = (NO_MEMBERS.0, "commit, members: this.membersAt(commit), log,");
    let cluster = "voters: 3, spares: 1";
    let steps = "campaign(n1), settle, change(add: [n4]), settle";
    let check = |name: &str, edits: &[Edit]| {
        violation(&raft(name, edits, ""), cluster, steps).map(|found| found.check)
    };
    assert_eq!(check("reports_committed", &[when_applied, committed]), None);
    assert_eq!(check("reports_early", &[when_applied]).as_deref(), Some("ConfigurationSafety"));
    assert_eq!(check("reports_late", &[committed]).as_deref(), Some("ConfigurationSafety"));
}

#[test]
#[ignore = "needs node"]
fn a_comparison_shows_another_read_index_even_if_the_answer_is_the_same() {
    let old = command("old-read-index", &[], "");
    let new = command("new-read-index", &[("index: this.commit }", "index: this.commit - 1 }")], "");
    let only = ["--only", "read-misses-the-last-write"];
    let report =
        super::blame::wavetank(&[&["diff", "--implementation", &old, "--with", &new][..], &only].concat());
    assert!(report.contains("confirms a read at another index"), "{report}");
}
