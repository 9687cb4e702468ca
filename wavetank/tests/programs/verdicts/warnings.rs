//! Rules apply to a Raft that declares nothing, if they fit its design.

use std::{process::Command, sync::Arc};

use serde_json::Value;
use wavetank::{Amount, FaultModel, harness::Harness, implementation::Implementation};
use wavetank_sim::{
    explore::Summary,
    implementation,
    invariants::{self, Level, RULES},
    run::{self, Keep},
};

use super::program::{Edit, NO_CAMPAIGN, assert_passes, command, raft, violation};

const CONFIRMS: &str = "this.majority((id) => id === this.id || this.peer(id).round >= read.round)";

/// Any reply after a read confirms it, even a reply to an earlier message.
const OLD_REPLY_CONFIRMS: Edit =
    ("peer.round = Math.max(peer.round, reply.round ?? 0);", "peer.round = this.round;");

/// A correct design, in which requests postpone both heartbeats and commits.
const COMMITS_AT_HEARTBEATS: [Edit; 2] = [
    ("  advanceCommit() {\n", "  advanceCommit() {}\n  commitBatch() {\n"),
    (
        "      if (this.elapsed >= this.heartbeatTicks) this.broadcast();",
        "      if (this.elapsed < this.heartbeatTicks) return;\n      this.commitBatch();\n      if (this.role === 'leader') this.broadcast();",
    ),
];

/// A leader counts its ticks, and notes for each follower when it sent the last answered message.
pub(super) const CLOCK: [Edit; 3] = [
    ("    this.elapsed += ticks;\n", "    this.elapsed += ticks;\n    this.now = (this.now ?? 0) + ticks;\n"),
    ("...request, round: this.round", "...request, round: this.round, sent: this.now ?? 0"),
    (
        "peer.round = Math.max(peer.round, reply.round ?? 0);",
        "peer.round = Math.max(peer.round, reply.round ?? 0);\n    peer.heard = Math.max(peer.heard ?? -Infinity, reply.sent ?? -Infinity);",
    ),
];

/// Followers return that time, and protect their leader for an election timeout: an operator cannot
/// force an election, and a server that restarts waits.
pub(super) const LEASE_FOLLOWERS: [Edit; 6] = [
    ("round: request.round,", "round: request.round, sent: request.sent,"),
    ("ok: false, round: 0 }", "ok: false, round: 0, sent: undefined }"),
    NO_CAMPAIGN,
    ("return this.beginTransfer(line.transfer);", "return 'it would break a lease';"),
    (
        "this.leader !== null && this.elapsed < this.electionTicks;",
        "(this.role === 'leader' || (this.now ?? 0) - (this.followed ?? 0) < this.electionTicks);",
    ),
    (
        "    if (prev < this.base.index) return reply",
        "    this.followed = this.now ?? 0;\n    if (prev < this.base.index) return reply",
    ),
];

const HALF_A_TIMEOUT: Edit = (
    CONFIRMS,
    "this.majority((id) => id === this.id || this.peer(id).round >= read.round || this.now - this.peer(id).heard < this.electionTicks / 2)",
);

const FOR_EVER: Edit = (CONFIRMS, "this.majority((id) => id === this.id || this.peer(id).heard > -Infinity)");

/// A leader steps down if too few followers have answered for an election timeout.
pub(super) const CHECK_QUORUM: Edit = (
    "      if (this.elapsed >= this.heartbeatTicks) this.broadcast();",
    "      for (const p of this.peers.values()) p.since ??= this.now;
      const isHeard = (p) => this.now - Math.max(p.since, p.heard ?? 0) < this.electionTicks;
      if (!this.majority((v) => v === this.id || isHeard(this.peers.get(v)))) return this.follow(this.term, null);
      if (this.elapsed >= this.heartbeatTicks) this.broadcast();",
);

/// A server asks for pre-votes when its timer fires. Replies name the voter's own term.
const PRE_VOTES: [Edit; 3] = [
    ("      this.campaign(false);", "      this.askFirst();"),
    (
        "  countVotes() {",
        "  askFirst() {
    this.resetTimer();
    this.leader = null;
    this.preVotes = new Set([this.id]);
    const message = { type: 'RequestPreVote', term: this.term + 1, lastIndex: this.last(), lastTerm: this.termAt(this.last()) };
    for (const to of this.members.voters) if (to !== this.id) this.emit('send', { to, message });
  }
  onPreVote(from, m, hearsLeader) {
    if (m.type === 'RequestPreVote') {
      const isBehind = (m.lastTerm - this.termAt(this.last()) || m.lastIndex - this.last()) < 0;
      this.send(from, { type: hearsLeader || isBehind ? 'PreVoteRefusedReply' : 'RequestPreVoteReply' });
    } else if (m.type === 'RequestPreVoteReply' && this.leader === null && this.preVotes) {
      this.preVotes.add(from);
      if (this.majority((id) => this.preVotes.has(id))) this.preVotes = void this.campaign(false);
    }
  }
  countVotes() {",
    ),
    (
        "    if (message.term > this.term) this.follow",
        "    if (message.type.includes('PreVote')) return this.onPreVote(from, message, hearsLeader);
    if (message.term > this.term) this.follow",
    ),
];

/// A server obeys every request for its vote, as in the paper.
const NO_STICKINESS: Edit = ("!message.forced && hearsLeader", "false");

/// n3 no longer hears its leader, and times out. The others still hear n3.
const FOLLOWER_CUT_OFF: &str = r#"campaign(n1), settle, cut(from: n1, to: n3), run_for("1s")"#;

/// A leader that has been cut off for long gets a read.
const STALE_LEASE: &str = r#"run_for("300ms"), partition([[leader], [follower]]), put(client: c2, key: "y", value: "1"),
    run_for("1s"), get(key: "x"), deliver(from: c1)"#;

/// The summary of a few runs, which need not test everything.
fn explored(program: Arc<dyn Implementation>, model: FaultModel) -> Summary {
    let counted = run::run_seed_of(&wavetank_built_in::reference(), 0, Keep::default());
    let names = counted.checks.keys().chain(counted.faults.keys());
    let harness = Harness::implementation(program).faults(model).seeds(0..6);
    names.fold(harness, |harness, name| harness.allow_idle(name)).run()
}

#[test]
#[ignore = "needs node"]
fn a_correct_raft_gets_no_warning() {
    let raft = raft("correct", &[], "");
    let summary = explored(raft, FaultModel::default());
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
    assert!(!summary.idle_checks().contains(&"FreshAnswers"));
}

#[test]
#[ignore = "needs node"]
fn a_raft_with_a_lease_and_check_quorum_gets_no_warning() {
    let edits = [&CLOCK[..], &LEASE_FOLLOWERS, &[HALF_A_TIMEOUT, CHECK_QUORUM]].concat();
    let raft = raft("lease", &edits, "");
    let model = FaultModel {
        // Its leases do not allow for new members.
        changes: Amount::NONE,
        snapshot_every_entries: Amount::NONE,
        snapshot_every_bytes: Amount::NONE,
        ..FaultModel::default()
    };
    let summary = explored(Arc::clone(&raft), model);
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
    // Its heartbeats look like entries, so without snapshots no rule of this check can be applied.
    assert!(summary.idle_checks().contains(&"CatchUp"));
    let reads_alone = r#"run_for("300ms"), get(key: "x"), deliver(from: c1), deliver(to: c1)"#;
    let strict = implementation::enforcing(raft, "answer-confirmed").unwrap();
    assert!(violation(&strict, "", reads_alone).is_some(), "it does use its lease");
}

#[test]
#[ignore = "needs node"]
fn a_warning_has_a_seed_its_steps_and_the_line_that_makes_it_a_failure() {
    let explore = |program: &str, more: &[&str]| {
        let mut explore = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        explore.current_dir(env!("CARGO_TARGET_TMPDIR"));
        let output =
            explore.args(["explore", "--seeds", "3", "--implementation", program]).args(more).output();
        let output = output.expect("it can be run");
        (output.status.code(), String::from_utf8(output.stdout).expect("it is text"))
    };
    let program = command("late", &COMMITS_AT_HEARTBEATS, "");
    let (code, lines) = explore(&program, &["--json"]);
    assert_eq!(code, Some(0), "{lines}");
    let summary: Value = serde_json::from_str(lines.lines().last().unwrap()).unwrap();
    let warning = &summary["warnings"][0];
    assert_eq!(warning["rule"], "commit-prompt", "{summary}");
    assert!(warning["event"].is_u64(), "{warning}");
    assert!(warning["seed"].as_u64().is_some_and(|seed| seed < 3), "{warning}");
    assert!(warning["steps"].as_array().is_some_and(|steps| 2 < steps.len()), "{warning}");

    let (_, text) = explore(&program, &["--shrink", "0"]);
    for (field, name, exit) in [("to_fail", "late_fails", 1), ("to_allow", "late_allowed", 0)] {
        let line = warning[field].as_str().unwrap();
        assert!(text.contains(line), "{text}");
        let declared: Value = serde_json::from_str(&format!("{{{line}}}")).expect("it is JSON");
        let enforces = format!("...DECLARED, enforces: {} ?? [] }}", declared["enforces"]);
        let edits = [&COMMITS_AT_HEARTBEATS[..], &[("...DECLARED }", &*enforces.leak())]].concat();
        let program = command(name, &edits, &format!("...{}", declared["semantics"]));
        let (code, text) = explore(&program, &["--shrink", "0"]);
        assert_eq!(code, Some(exit), "{text}");
        assert!(!text.contains("breaks the rule"), "{text}");
    }
}

/// Plays steps on a Raft with a bug, and on the same Raft without it. The bug must break this rule, with the
/// consequence that its level has.
#[track_caller]
pub(super) fn assert_watched(rule: &str, design: &[Edit], bug: &[Edit], cluster: &str, steps: &str) {
    // Tests run in parallel, and a rule may have several.
    let name = std::thread::current().name().unwrap_or_default().replace("::", "-");
    let mut broken = raft(&name, &[design, bug].concat(), "");
    if invariants::find(rule).unwrap().level == Level::Warns {
        assert_passes(&broken, cluster, steps);
        broken = implementation::enforcing(broken, rule).unwrap();
    }
    // The signature of a wrong refusal has its rule as a detail.
    let cause = violation(&broken, cluster, steps).expect("the rule is broken").cause;
    assert_eq!(cause.rule().or(cause.detail()), Some(rule));

    let correct = raft(&format!("{name}-kept"), design, "");
    assert_passes(&implementation::enforcing(correct, rule).unwrap(), cluster, steps);
}

#[test]
#[ignore = "needs node"]
fn a_lease_that_only_a_settled_leader_uses_is_recognised() {
    let settled = (
        "|| this.now - this.peer(id).heard",
        "|| this.now > 4 * this.electionTicks && this.now - this.peer(id).heard",
    );
    let raft = raft("late-lease", &[&CLOCK[..], &LEASE_FOLLOWERS, &[HALF_A_TIMEOUT, settled]].concat(), "");
    let reads_alone =
        r#"run_for("600ms"), get(key: "x"), deliver(from: c1), deliver(to: c1), expect(not(waiting(c1)))"#;
    assert_passes(&raft, "", reads_alone);
}

#[test]
#[ignore = "needs node"]
fn a_deviation_for_a_lease_does_not_allow_one_without_an_end() {
    let edits = [&CLOCK[..], &LEASE_FOLLOWERS, &[FOR_EVER]].concat();
    let raft = raft(
        "endless-lease",
        &edits,
        "confirms_answers: true, deviations: { 'answer-confirmed': 'a lease' }",
    );
    let found = violation(&raft, "voters: 2, clients: 2", STALE_LEASE);
    assert_eq!(found.as_ref().and_then(|found| found.cause.rule()), Some("answer-recent"));
}

#[test]
#[ignore = "needs node"]
fn a_read_that_an_earlier_reply_confirms_fails_a_search() {
    let harness = Harness::implementation(raft("old-reply", &[OLD_REPLY_CONFIRMS], "")).seeds(0..10);
    let failure = harness.quiet().try_run().expect_err("the rule applies").to_string();
    assert!(failure.contains("answer-confirmed"), "{failure}");
}

#[test]
#[ignore = "needs node"]
fn a_read_that_a_learner_confirms_fails() {
    let learners_count = (CONFIRMS, "[...this.peers.values()].some((p) => p.round >= read.round)");
    let steps = r#"campaign(n1), settle, get(key: "x"), settle_among([n1, n4])"#;
    assert_watched("answer-confirmed", &[], &[learners_count], "learners: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_refused_write_that_is_committed_fails() {
    let bug = ("    this.append({ command });\n", "    this.append({ command });\n    return 'too late';\n");
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), settle"#;
    assert_watched("refusal-final", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_lease_without_an_end_fails() {
    let design = [&CLOCK[..], &LEASE_FOLLOWERS, &[HALF_A_TIMEOUT]].concat();
    let bug = (HALF_A_TIMEOUT.1, FOR_EVER.1);
    assert_watched("answer-recent", &design, &[bug], "voters: 2, clients: 2", STALE_LEASE);
}

#[test]
#[ignore = "needs node"]
fn a_read_that_lacks_what_an_earlier_leader_applied_fails() {
    let bug = ("    if (this.termAt(this.commit) !== this.term) return;\n    while", "    while");
    // The read is of another key, so the history of the clients is right.
    let steps = r#"campaign(n1), settle, put(key: "y", value: "1"), settle_among([n1, n2]), crash(n1),
        drop(from: n1), campaign(n2), deliver(kind: RequestVote, to: n3), deliver(kind: RequestVoteReply),
        drop(from: n2), get(key: "x"), deliver(from: c1), deliver(from: n2, to: n3), deliver(from: n3)"#;
    assert_watched("answer-current", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_follower_that_ignores_heartbeats_fails() {
    let bug = ("    this.resetTimer();\n    if (prev <", "    if (prev <");
    let steps = r#"campaign(n1), run_for("1s")"#;
    assert_watched("heard-leader-followed", &[], &[bug], "heartbeat_ticks: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_steps_down_although_it_is_heard_fails() {
    let design = [&CLOCK[..], &LEASE_FOLLOWERS[..2], &[CHECK_QUORUM]].concat();
    let bug = ("Math.max(p.since, p.heard ?? 0) < this.electionTicks", "p.since < 3 * this.electionTicks");
    let steps = r#"campaign(n1), run_for("1s")"#;
    assert_watched("leadership-kept", &design, &[bug], "heartbeat_ticks: 1", steps);

    // After a lost message, a leader with remote calls may have discarded the later replies.
    let lossy = r#"campaign(n1), run_for("150ms"), partition([[n1]]), run_for("20ms"), heal, run_for("150ms"),
        expect(not(leader(n1)))"#;
    assert_passes(&raft("after-a-loss", &[&design[..], &[bug]].concat(), ""), "heartbeat_ticks: 1", lossy);
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_counts_learners_for_its_quorum_fails() {
    let design = [&CLOCK[..], &LEASE_FOLLOWERS[..2], &[CHECK_QUORUM]].concat();
    let bug = (
        "this.majority((v) => v === this.id || isHeard(this.peers.get(v)))",
        "[...this.peers.values()].some(isHeard)",
    );
    let steps = r#"campaign(n1), settle, partition([[n1, n4], [n2, n3]]), run_for("1s")"#;
    assert_watched("deaf-leader-steps-down", &design, &[bug], "learners: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_pre_vote_for_a_shorter_log_gets_a_warning() {
    let bug = ("hearsLeader || isBehind", "hearsLeader");
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), settle_among([n1, n2]), crash(n1), drop(),
        crash(n2), run_for("100ms"), restart(n2), cut(from: n2, to: n3), run_for("1s")"#;
    assert_watched("pre-vote-log-compared", &PRE_VOTES, &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_pre_vote_against_a_working_leader_gets_a_warning() {
    let bug = ("hearsLeader || isBehind", "isBehind");
    assert_watched("pre-vote-withheld", &PRE_VOTES, &[bug], "heartbeat_ticks: 1", FOLLOWER_CUT_OFF);
}

#[test]
#[ignore = "needs node"]
fn a_vote_request_against_a_working_leader_gets_a_warning() {
    assert_watched("vote-request-ignored", &[], &[NO_STICKINESS], "heartbeat_ticks: 1", FOLLOWER_CUT_OFF);
}

#[test]
#[ignore = "needs node"]
fn a_transfer_and_an_operator_may_depose_a_working_leader() {
    let strict = implementation::enforcing(raft("deposed", &[], ""), "vote-request-ignored").unwrap();
    let transfers = "campaign(n1), settle, transfer(from: n1, to: n2), settle, expect(leader(n2))";
    assert_passes(&strict, "voters: 3", transfers);
    assert_passes(&strict, "voters: 3", "campaign(n1), settle, campaign(n2), settle, expect(leader(n2))");
}

#[test]
#[ignore = "needs node"]
fn only_a_raft_with_leader_stickiness_is_warned_of_a_vote_request() {
    let warnings = |name: &str, edit: Edit| {
        let model = FaultModel {
            check_quorum: Amount::ON,
            // Without stickiness, a removed server would depose leaders for ever.
            changes: Amount::NONE,
            // A follower that is cut off campaigns, while the others have just heard their leader.
            one_way_cuts: Amount::Within(6..=6),
            heartbeat_ticks: Amount::Within(1..=1),
            ..FaultModel::default()
        };
        explored(raft(name, &[edit], ""), model).warnings.into_keys().collect::<Vec<_>>()
    };
    assert_eq!(warnings("never_sticky", NO_STICKINESS), [""; 0]);
    let only_at_first = (NO_STICKINESS.0, "!message.forced && hearsLeader && this.last() < 4");
    assert_eq!(warnings("sticky_at_first", only_at_first), ["vote-request-ignored"]);
}

#[test]
#[ignore = "needs node"]
fn a_reply_of_an_earlier_term_that_commits_fails() {
    let bug = ("reply.term !== this.term || !peer) return;", "!peer) return;");
    // n2 acknowledges index 3 in the first term. Three others hold the entry of the last term there, so
    // the wrong count commits nothing that is not on a majority.
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), deliver(from: c1), deliver(to: n2),
        put(client: c2, key: "x", value: "2"), deliver(from: c2), deliver(to: n2), hold(from: n2), drop(to: n3),
        partition([[n2], [n1, n3, n4, n5]]), drop(to: n4), drop(to: n5), campaign(n3), settle,
        campaign(n1), deliver(kind: RequestVote), deliver(kind: RequestVoteReply), heal,
        deliver(kind: AppendEntries, from: n1), drop(from: n3), drop(from: n5), deliver(from: n4),
        release(from: n2), deliver(from: n2)"#;
    assert_watched("old-reply-ignored", &[], &[bug], "voters: 5, clients: 2", steps);
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_drops_requests_fails() {
    let bug = ("    this.round += 1;\n", "    if (this.reads.length) return;\n    this.round += 1;\n");
    // Otherwise that rule finds the dropped request first.
    let allows = (
        "semantics: { configuration",
        "semantics: { deviations: { 'stable-leader-answers': 'no' }, configuration",
    );
    assert_watched("request-answered", &[allows], &[bug], "voters: 3", "campaign(n1), recover");
}

#[test]
fn every_rule_that_needs_a_declaration_has_a_test_here() {
    let source = include_str!("warnings.rs");
    for rule in RULES.iter().filter(|rule| invariants::declaration(rule.name).is_some()) {
        assert!(source.contains(&format!("assert_watched({:?}", rule.name)), "{}", rule.name);
    }
}
