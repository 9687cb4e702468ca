//! A program gets the requests that it must refuse, and the checks notice what follows from them.

use std::{slice, sync::Arc};

use wavetank::implementation::Implementation;
use wavetank_sim::{
    choices::{Choices, Random},
    run::{Keep, Subject, run},
    swarm::{Amount, FaultModel, RunOptions},
};

use super::{
    blame::wavetank,
    program::{Edit, NO_MEMBERS, assert_passes, command, raft, violation},
    warnings::assert_watched,
};
use crate::mutants::{ask, mutant};

const LEADS_AS_LEARNER: Edit = (
    "this.commit >= this.changeIndex && !this.members.voters.includes(this.id)",
    "this.commit >= this.changeIndex && ![...this.members.voters, ...this.members.learners].includes(this.id)",
);

/// Whether one of the first random runs makes the program throw an error with these words.
fn is_thrown(raft: &Arc<dyn Implementation>, words: &str) -> bool {
    let model = FaultModel {
        voters: Amount::exactly(3),
        changes: Amount::exactly(6),
        transfers: Amount::exactly(1),
        stray_requests: Amount::exactly(20),
        short_terms: Amount::NONE,
        ..FaultModel::default()
    };
    (0..30).any(|seed| {
        let options = RunOptions::choose_from(&model, &**raft, &mut Choices::new(Random::new(seed)));
        run(&options, Subject::new(slice::from_ref(raft)), seed, Keep::default())
            .verdict
            .to_string()
            .contains(words)
    })
}

#[test]
#[ignore = "needs node"]
fn random_runs_send_every_request_that_a_correct_raft_refuses() {
    let refusals: [(&str, Edit); 5] = [
        ("campaign", ("return 'already the leader';", "throw new Error('refused');")),
        ("overlap", ("return 'a change is under way';", "throw new Error('refused');")),
        (
            "change",
            (
                "  change(change) {\n",
                "  change(change) {\n    if (this.role !== 'leader') throw new Error('refused');\n",
            ),
        ),
        (
            "transfer",
            (
                "  beginTransfer(to) {\n",
                "  beginTransfer(to) {\n    if (this.role !== 'leader') throw new Error('refused');\n",
            ),
        ),
        (
            "own-transfer",
            (
                "    if (to === this.id || ",
                "    if (to === this.id) throw new Error('refused');\n    if (to === this.id || ",
            ),
        ),
    ];
    for (name, edit) in refusals {
        assert!(is_thrown(&raft(&format!("refuses-{name}"), &[edit], ""), "Error: refused"), "{name}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_program_that_accepts_overlapping_changes_fails() {
    let accepts = ("if (this.changeIndex > this.commit) return 'a change is under way';", "");
    let (code, line) = ask(&command("overlaps", &[accepts], ""), "changes-of-members-overlap");
    assert!(code == Some(1) && line["violation"]["about"]["rule"] == "one-change-at-a-time", "{line}");
}

#[test]
#[ignore = "needs node"]
fn each_of_these_bugs_fails_its_question() {
    for (bug, question) in [
        ("campaigning-leader-beats-on", "campaigning-leader-beats-on"),
        ("former-leader-commits", "former-leader-commits"),
        ("demoted-leader-leads-on", "demoted-leader-leads-on"),
        ("heartbeat-ends-a-transfer", "heartbeat-ends-a-transfer"),
        ("kept-change-rolled-back", "members-not-rolled-back"),
    ] {
        let (code, line) = ask(&mutant(bug, None), question);
        assert!(code == Some(1) && line["result"] == "FAILED", "{line}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_learner_may_only_lead_if_that_is_declared() {
    let steps = r#"elect(n1), settle, change(to: n1, learn: [n1]), run_for("1s")"#;
    assert_passes(&raft("steps-down", &[], ""), "", steps);
    let found = violation(&raft("learner-leads", &[LEADS_AS_LEARNER], ""), "", steps).expect("it fails");
    assert_eq!(found.cause.rule(), Some("learner-steps-down"));
    assert_passes(&raft("learner-may-lead", &[LEADS_AS_LEARNER], "removed_leader_stays: true"), "", steps);
}

#[test]
#[ignore = "needs node"]
fn a_former_leader_fails_if_it_commits_by_itself() {
    // The entry is on a majority, so only this rule can object.
    let commits = (
        "      if (this.role === 'leader') this.advanceCommit();\n",
        "      if (this.role === 'leader') this.advanceCommit();\n      \
         else if (this.peers.size > 0) this.commit = this.durable;\n",
    );
    let steps = r#"elect(n1), settle, partition([[n1]]), elect(n2), settle, keep_dropping(from: n1), heal,
        run_for("50ms"), keep_holding(kind: AppendEntriesReply), partition([[n1]]),
        put(to: n2, key: "x", value: "1"), settle, heal, run_for("50ms")"#;
    assert_watched("committed-by-leader", &[], &[commits], "voters: 5", steps);
    // Of three voters, a follower and its leader are a majority.
    let steps = format!("{steps}, expect(commit(n1, 3)), expect(commit(n2, 2))");
    assert_passes(&raft("follower-commits", &[commits], ""), "voters: 3", &steps);
}

#[test]
#[ignore = "needs node"]
fn a_leader_may_commit_an_old_entry_that_all_voters_store() {
    let no_own_entry = ("    this.append({ command: null });", "    this.broadcast();");
    let counts_all = (
        "  advanceCommit() {\n",
        "  advanceCommit() {\n    const matches = [...this.peers.values()].map((peer) => peer.match);\n    \
         if (matches.length > 0) this.commit = Math.max(this.commit, Math.min(this.durable, ...matches));\n",
    );
    let steps = r#"elect(n1), settle, put(key: "x", value: "1"), settle, expect(commit(n2, 0)), elect(n2),
        run_until(condition: commit(n2, 1), within: "100ms")"#;
    assert_passes(&raft("commits-what-all-store", &[no_own_entry, counts_all], ""), "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_former_leader_may_learn_of_a_commit_that_its_leader_does_not_show_yet() {
    let shows_late = [
        // A leader tells its followers immediately, but shows its commit index only at the next tick.
        (
            "  advanceCommit() {\n",
            "  advanceCommit() {\n    const before = this.commit;\n    this.count();\n    \
             if (before < this.commit && this.role === 'leader') this.broadcast();\n  }\n  count() {\n",
        ),
        ("  step(line) {\n", "  step(line) {\n    if ('ticks' in line) this.shown = this.commit;\n"),
        (
            "    const answer = { role, term, vote, leader, commit,",
            "    if (role !== 'leader') this.shown = commit;\n    \
             const answer = { role, term, vote, leader, commit: this.shown,",
        ),
    ];
    let hides_acknowledgements = [
        ("reply({ ok: true, holds });", "reply({ ok: true, upTo: holds });"),
        ("      const isProgress =", "      reply.holds ??= reply.upTo;\n      const isProgress ="),
    ];
    let steps = r#"elect(n1), run_for("50ms"), elect(server: n2, by: [n3]), settle,
        put(to: n2, key: "x", value: "1"), settle"#;
    assert_passes(&raft("shows-commits-late", &shows_late, ""), "voters: 3", steps);
    let both = [&shows_late[..], &hides_acknowledgements].concat();
    assert_passes(&raft("hides-acknowledgements", &both, ""), "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_read_that_is_dropped_for_lack_of_a_leader_gets_a_warning() {
    let drops = ("  read(id) {\n", "  read(id) {\n    if (this.leader === null) return;\n");
    let steps = r#"get(to: n3, key: "x"), deliver(from: c1), elect(n1), run_for("1s")"#;
    assert_watched("leaderless-answers", &[], &[drops], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_transfer_that_is_abandoned_without_a_fault_gets_a_warning() {
    let ignores = ("else if (message.term === this.term) this.campaign(true);", "");
    let steps = r#"elect(n1), settle, transfer(to: n2), run_for("500ms")"#;
    assert_watched("successor-campaigns", &[], &[ignores], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn members_that_are_not_reported_are_listed_as_not_tested() {
    let gap = "the members, which the implementation changes but does not report";
    let explored =
        |name, edits| wavetank(&["explore", &command(name, edits, ""), "--seeds", "12", "--verbose"]);
    assert!(explored("hides-members", &[NO_MEMBERS]).contains(gap));
    assert!(!explored("shows-members", &[]).contains(gap));
}

#[test]
#[ignore = "needs node"]
fn a_field_named_snapshot_gets_no_meaning_in_silence() {
    let field = ("entries, commit: this.commit };", "entries, commit: this.commit, snapshot: 0 };");
    let steps = r#"elect(n1), put(key: "x", value: "1"), run_until(condition: converged, within: "1s")"#;
    let takes_none = ("members_change: true,", "");
    assert_passes(&raft("own-field", &[field, takes_none], ""), "", steps);
    let report = wavetank(&["exam", &command("clashing-field", &[field], ""), "--only", "no-write"]);
    assert!(report.contains("AppendEntries has the field `snapshot` with the value 0"), "{report}");
}
