//! Rules that need a declaration are watched without one.

use std::{process::Command, sync::Arc};

use serde_json::Value;
use wavetank::{
    explore::Summary,
    harness::Harness,
    implementation::{self, Implementation},
    invariants::{self, RULES},
    run::{self, Keep},
    swarm::{Amount, FaultModel},
};

use super::program::{Edit, NO_CAMPAIGN, assert_passes, command, raft, violation};

const CONFIRMS: &str = "this.majority((id) => id === this.id || this.peer(id).round >= read.round)";

/// Any reply after a read confirms it, even a reply to an earlier message.
const OLD_REPLY_CONFIRMS: Edit =
    ("peer.round = Math.max(peer.round, reply.round ?? 0);", "peer.round = this.round;");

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

/// The summary of a few runs, which need not test everything.
fn explored(program: Arc<dyn Implementation>, model: FaultModel) -> Summary {
    let counted = run::run_seed("raft-core", 0, Keep::default()).expect("it is built in");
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
    let program = command("old_reply", &[OLD_REPLY_CONFIRMS], "");
    let (code, lines) = explore(&program, &["--json"]);
    assert_eq!(code, Some(0), "{lines}");
    let summary: Value = serde_json::from_str(lines.lines().last().unwrap()).unwrap();
    let warning = &summary["warnings"][0];
    assert_eq!(warning["rule"], "answer-confirmed", "{summary}");
    assert_eq!(warning["declaration"], "confirms_answers");
    assert!(warning["seed"].as_u64().is_some_and(|seed| seed < 3), "{warning}");
    assert!(warning["steps"].as_array().is_some_and(|steps| 2 < steps.len()), "{warning}");

    let (_, text) = explore(&program, &["--shrink", "0"]);
    for (field, name, exit) in [("to_fail", "old_reply_fails", 1), ("to_allow", "old_reply_allowed", 0)] {
        let line = warning[field].as_str().unwrap();
        assert!(text.contains(line), "{text}");
        let declared: Value = serde_json::from_str(&format!("{{{line}}}")).expect("it is JSON");
        let enforces = format!("...DECLARED, enforces: {} ?? [] }}", declared["enforces"]);
        let edits = [OLD_REPLY_CONFIRMS, ("...DECLARED }", &*enforces.leak())];
        let program = command(name, &edits, &format!("...{}", declared["semantics"]));
        let (code, text) = explore(&program, &["--shrink", "0"]);
        assert_eq!(code, Some(exit), "{text}");
        assert!(!text.contains("breaks the rule"), "{text}");
    }
}

/// Plays steps on a Raft with a bug, and on the same Raft without it. The bug must break this rule, and
/// only if the rule is enforced may that fail the run.
#[track_caller]
pub(super) fn assert_watched(rule: &str, design: &[Edit], bug: &[Edit], cluster: &str, steps: &str) {
    // Tests run in parallel, and a rule may have several.
    let name = std::thread::current().name().unwrap_or_default().replace("::", "-");
    let broken = raft(&name, &[design, bug].concat(), "");
    assert_passes(&broken, cluster, steps);
    let found = violation(&implementation::enforcing(broken, rule).unwrap(), cluster, steps);
    assert_eq!(found.and_then(|found| found.about.rule).as_deref(), Some(rule));

    let correct = raft(&format!("{name}-kept"), design, "");
    assert_passes(&implementation::enforcing(correct, rule).unwrap(), cluster, steps);
}

#[test]
#[ignore = "needs node"]
fn a_read_that_a_learner_confirms_gets_a_warning() {
    let learners_count = (CONFIRMS, "[...this.peers.values()].some((p) => p.round >= read.round)");
    let steps = r#"campaign(n1), settle, get(key: "x"), settle_among([n1, n4])"#;
    assert_watched("answer-confirmed", &[], &[learners_count], "learners: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_refused_write_that_is_committed_gets_a_warning() {
    let bug = ("    this.append({ command });\n", "    this.append({ command });\n    return 'too late';\n");
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), settle"#;
    assert_watched("refusal-final", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_lease_without_an_end_gets_a_warning() {
    let design = [&CLOCK[..], &LEASE_FOLLOWERS, &[HALF_A_TIMEOUT]].concat();
    let bug = (HALF_A_TIMEOUT.1, FOR_EVER.1);
    let steps = r#"run_for("300ms"), partition([[leader], [follower]]), put(client: c2, key: "y", value: "1"),
        run_for("1s"), get(key: "x"), deliver(from: c1)"#;
    assert_watched("answer-recent", &design, &[bug], "voters: 2, clients: 2", steps);
}

#[test]
#[ignore = "needs node"]
fn a_read_that_lacks_what_an_earlier_leader_applied_gets_a_warning() {
    let bug = ("    if (this.termAt(this.commit) !== this.term) return;\n    while", "    while");
    // The read is of another key, so the history of the clients is right.
    let steps = r#"campaign(n1), settle, put(key: "y", value: "1"), settle_among([n1, n2]), crash(n1),
        drop(from: n1), campaign(n2), deliver(kind: RequestVote, to: n3), deliver(kind: RequestVoteReply),
        drop(from: n2), get(key: "x"), deliver(from: c1), deliver(from: n2, to: n3), deliver(from: n3)"#;
    assert_watched("answer-current", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_follower_that_ignores_heartbeats_gets_a_warning() {
    let bug = ("    this.resetTimer();\n    if (prev <", "    if (prev <");
    let steps = r#"campaign(n1), run_for("1s")"#;
    assert_watched("heard-leader-followed", &[], &[bug], "heartbeat_ticks: 1", steps);

    let program = command("exam_warns", &[bug], "");
    let mut exam = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    // A failed question is saved in the current folder.
    exam.current_dir(env!("CARGO_TARGET_TMPDIR"));
    let told = exam.args(["exam", &program, "--only", "election-timer-never-reset"]).output().unwrap();
    let text = String::from_utf8(told.stdout).unwrap();
    assert!(text.contains("warning: question election-timer-never-reset of node"), "{text}");
    assert!(text.contains("FAILED") && text.contains("The question failed by another check."), "{text}");
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_steps_down_although_it_is_heard_gets_a_warning() {
    let design = [&CLOCK[..], &LEASE_FOLLOWERS[..2], &[CHECK_QUORUM]].concat();
    let bug = ("Math.max(p.since, p.heard ?? 0) < this.electionTicks", "p.since < 3 * this.electionTicks");
    let steps = r#"campaign(n1), run_for("1s")"#;
    assert_watched("leadership-kept", &design, &[bug], "heartbeat_ticks: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_counts_learners_for_its_quorum_gets_a_warning() {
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
fn a_reply_of_an_earlier_term_that_commits_gets_a_warning() {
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
fn a_leader_that_drops_requests_gets_a_warning() {
    let bug = ("    this.round += 1;\n", "    if (this.reads.length) return;\n    this.round += 1;\n");
    assert_watched("request-answered", &[], &[bug], "voters: 3", "campaign(n1), recover");
}

#[test]
fn every_rule_that_needs_a_declaration_has_a_test_here() {
    let source = include_str!("warnings.rs");
    for rule in RULES.iter().filter(|rule| invariants::declaration(rule.name).is_some()) {
        assert!(source.contains(&format!("assert_watched({:?}", rule.name)), "{}", rule.name);
    }
}
