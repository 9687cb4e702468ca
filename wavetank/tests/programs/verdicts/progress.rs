//! Each rule about progress finds a bug that cures itself, and accepts the same steps without the bug.

use std::{fs, path::Path, process::Command};

use wavetank::{internal, scenario};
use wavetank_sim::{
    implementation,
    run::{Subject, Verdict},
};

use super::{
    program::{Edit, assert_passes, command, raft, violation},
    warnings::{CHECK_QUORUM, CLOCK, LEASE_FOLLOWERS, assert_watched},
};

const COMMITS_AT_NEXT_REPLY: [Edit; 2] = [
    ("    if (reply.ok) {\n", "    this.advanceCommit();\n    if (reply.ok) {\n"),
    ("    this.advanceCommit();\n  }\n\n  advanceCommit", "  }\n\n  advanceCommit"),
];

const DROPS_FIRST_READ: Edit = (
    "    this.round += 1;\n",
    "    this.seen = (this.seen ?? 0) + 1;\n    if (this.seen === 1) return;\n    this.round += 1;\n",
);

const REPORTS_PROGRESS: Edit = (
    "    this.out = {};\n    this.writtenAfter = null;\n    return answer;",
    "    this.out = {};\n    this.writtenAfter = null;
    if (role !== 'leader') return answer;
    return { ...answer, progress: [...this.peers].map(([to, { match, next }]) => ({ to, match, next })) };",
);

const WRITE: &str = r#"campaign(n1), settle, put(key: "x", value: "1"), settle, run_for("100ms")"#;
const READ: &str = r#"campaign(n1), settle, get(key: "x"), deliver(from: c1)"#;

#[test]
#[ignore = "needs node"]
fn a_commit_that_waits_for_the_next_reply_gets_a_warning() {
    assert_watched("commit-prompt", &[], &COMMITS_AT_NEXT_REPLY, "voters: 2", WRITE);
}

#[test]
#[ignore = "needs node"]
fn a_dropped_read_fails_and_the_report_says_since_when_it_is_open() {
    let steps = format!(r#"{READ}, run_for("500ms")"#);
    assert_watched("stable-leader-answers", &[], &[DROPS_FIRST_READ], "voters: 3", &steps);

    let strict =
        implementation::enforcing(raft("drops", &[DROPS_FIRST_READ], ""), "stable-leader-answers").unwrap();
    let message = violation(&strict, "voters: 3", &steps).unwrap().message;
    for part in ["n1 neither answered nor refused c1 #1 `get x`", "began at event ", "has been open for "] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_new_leader_must_not_drop_a_read() {
    let bug = (
        "    this.round += 1;\n",
        "    if (this.termAt(this.commit) !== this.term) return;\n    this.round += 1;\n",
    );
    let steps = r#"elect(n1), get(to: n1, key: "x"), deliver(from: c1), run_for("500ms")"#;
    assert_watched("stable-leader-answers", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_lost_message_excuses_an_answer_only_if_the_quorum_needs_it() {
    let strict =
        implementation::enforcing(raft("excused", &[DROPS_FIRST_READ], ""), "stable-leader-answers").unwrap();
    let after = |cut: &str| format!(r#"{READ}, partition({cut}), run_for("60ms"), heal, run_for("500ms")"#);
    assert_passes(&strict, "heartbeat_ticks: 1", &after("[[n1], [n2, n3]]"));
    assert!(violation(&strict, "heartbeat_ticks: 1", &after("[[n1, n2], [n3]]")).is_some());
}

#[test]
#[ignore = "needs node"]
fn a_candidate_that_never_tries_again_gets_a_warning() {
    let bug = (
        "      this.campaign(false);",
        "      if (this.role === 'follower') this.campaign(false);\n      else this.resetTimer();",
    );
    let steps = r#"campaign(n1), settle, partition([[n3]]), run_for("1500ms")"#;
    assert_watched("voter-campaigns", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_learner_that_campaigns_gets_a_warning() {
    let bug = (
        "!this.members.voters.includes(this.id)) return 'not a voter';",
        "this.last() === 0 && this.id === 4) return;",
    );
    let steps = r#"campaign(n1), settle, partition([[n4]]), run_for("300ms")"#;
    assert_watched("only-voters-campaign", &[], &[bug], "learners: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_deaf_leader_with_slow_heartbeats_breaks_only_the_wider_rule() {
    let slow = (
        "this.heartbeatTicks = start.heartbeat_ticks",
        "this.heartbeatTicks = Math.ceil(start.election_ticks / 2)",
    );
    let design = [&CLOCK[..], &LEASE_FOLLOWERS[..2], &[CHECK_QUORUM, slow]].concat();
    let bug = (
        "this.majority((v) => v === this.id || isHeard(this.peers.get(v)))",
        "[...this.peers.values()].some(isHeard)",
    );
    let steps = r#"campaign(n1), settle, partition([[n1, n4], [n2, n3]]), run_for("1s")"#;
    assert_watched("isolated-leader-steps-down", &design, &[bug], "learners: 1", steps);

    // Without CheckQuorum, the rule does not apply.
    let never = ("this.majority((v) => v === this.id || isHeard(this.peers.get(v)))", "true");
    assert_passes(&raft("slow-without", &[&design[..], &[never]].concat(), ""), "learners: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_match_index_that_a_late_reply_lowers_gets_a_warning() {
    let bug = ("Math.max(peer.match, reply.holds)", "reply.holds");
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), deliver(from: c1), deliver(to: n2), hold(from: n2),
        put(client: c2, key: "y", value: "1"), settle, release(from: n2), settle"#;
    assert_watched("match-kept", &[REPORTS_PROGRESS], &[bug], "clients: 2", steps);
}

#[test]
#[ignore = "needs node"]
fn a_next_index_that_repeats_the_match_index_gets_a_warning() {
    let bug = (
        "Math.max(peer.next, peer.match + 1);\n      if (isProgress",
        "peer.match;\n      if (false && isProgress",
    );
    assert_watched("next-above-match", &[REPORTS_PROGRESS], &[bug], "voters: 3", WRITE);
}

#[test]
#[ignore = "needs node"]
fn a_deviation_from_an_older_rule_excuses_the_wider_one() {
    let allowing =
        raft("allowing", &[DROPS_FIRST_READ], "deviations: { 'request-answered': 'clients retry' }");
    let strict = implementation::enforcing(allowing, "stable-leader-answers").unwrap();
    assert_passes(&strict, "voters: 3", &format!(r#"{READ}, run_for("500ms")"#));
}

#[test]
#[ignore = "needs node"]
fn a_change_that_is_in_effect_and_needs_a_lost_server_is_no_stall() {
    let text = r#"Scenario(story: "A voter is demoted while another is down for good.",
        script: [elect(n1), settle, crash(n3), change(learn: [n2]), abandon(n3), run_for("150ms"), recover])"#;
    let scenario = scenario::parse("test.ron", text).unwrap();
    let verdict = internal::play(&scenario, Subject::new(&[raft("no-quorum", &[], "")])).verdict.unwrap();
    assert!(
        matches!(&verdict, Verdict::Inconclusive(why) if why.message.contains("no quorum without n3")),
        "{verdict}"
    );
}

#[test]
#[ignore = "needs node"]
fn a_stall_names_a_candidate_whose_term_is_behind() {
    let only_n1 =
        ("      this.campaign(false);", "      this.id === 1 ? this.campaign(false) : this.resetTimer();");
    let silent = (
        "  onRequestVote(from, request) {\n",
        "  onRequestVote(from, request) {\n    if (request.term < this.term) return;\n",
    );
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let scenario = r#"Scenario(story: "n1 needs the vote of n2, whose term is far ahead.", cluster: (voters: 2),
        breaks: Liveness, script: [repeat(300, [campaign(n2), drop()]), crash(n2), restart(n2), recover])"#;
    fs::write(folder.join("term_behind.ron"), scenario).unwrap();
    let program = command("term-behind", &[only_n1, silent], "");
    let mut shrink = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    shrink.current_dir(folder).args([
        "shrink",
        "term_behind.ron",
        "--runs",
        "1",
        "--implementation",
        &program,
    ]);
    let output = shrink.output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("the term of n1 is behind") && words.contains("but n2 is in t300"), "{text}");
}

#[test]
#[ignore = "needs node"]
fn a_deaf_leader_fails_under_either_rule_even_after_a_pause() {
    let steps = r#"campaign(n1), settle, partition([[n1]]), run_for("150ms"), pause(n1), run_for("80ms"), resume(n1),
        run_for("1s")"#;
    let heartbeats =
        ("{ type: 'AppendEntries', prev,", "{ type: entries.length ? 'AppendEntries' : 'Heartbeat', prev,");
    let understood = (
        "  receive(from, message) {\n",
        "  receive(from, message) {\n    if (message.type === 'Heartbeat') message.type = 'AppendEntries';\n",
    );
    let declared = raft("deaf-as-etcd", &[heartbeats, understood], "steps_down_as_etcd: true");
    let wide = implementation::enforcing(raft("deaf", &[], ""), "isolated-leader-steps-down").unwrap();
    for (program, rule) in [(declared, "deaf-leader-steps-down"), (wide, "isolated-leader-steps-down")] {
        let found = violation(&program, "heartbeat_ticks: 1", steps);
        assert_eq!(found.as_ref().and_then(|found| found.cause.rule()), Some(rule));
    }
}

#[test]
#[ignore = "needs node"]
fn a_voter_whose_timer_is_far_too_long_gets_a_warning() {
    let bug = (
        "  resetTimer() {\n",
        "  resetTimer() {\n    if (this.id === 3) return void ([this.elapsed, this.timeout] = [0, 6 * this.electionTicks]);\n",
    );
    let steps = r#"campaign(n1), settle, partition([[n3]]), run_for("1s")"#;
    assert_watched("voter-campaigns", &[], &[bug], "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn a_match_index_must_survive_the_addition_of_another_member() {
    let bug = ("if (!this.peers.has(id)) this.peers.set", "this.peers.set");
    let steps = "campaign(n1), settle, change(learn: [n4]), settle_among([n1, n2]), settle_among([n1, n2])";
    assert_watched("match-kept", &[REPORTS_PROGRESS], &[bug], "voters: 3, spares: 1", steps);
}
