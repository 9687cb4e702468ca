//! Correct designs, each with the steps that could be mistaken for a bug.

use wavetank::{harness::Harness, internal, scenario};
use wavetank_sim::{
    action::Action,
    checks,
    choices::{Choices, Random},
    cluster::{Cluster, ClusterOptions, Keep},
    network::NetworkOptions,
    run::Subject,
    time::Span,
};

use super::program::{Edit, NO_CAMPAIGN, assert_passes, command, raft, violation};
use crate::mutants::ask;

#[test]
#[ignore = "needs node"]
fn a_snapshot_reaches_a_server_whose_addition_is_not_committed() {
    let raft = raft("snapshot", &[], "");
    let steps = r#"campaign(n1), put(key: "x", value: "1"), settle, snapshot(n1), change(add: [n2]),
        run_until(condition: voters(n2, [n1, n2]), within: "1s"), recover"#;
    assert_passes(&raft, "voters: 1, spares: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_snapshot_has_every_list_of_members() {
    let lists = "if ('snapshot' in line) for (const list of ['learners', 'learners_next', 'voters_outgoing']) \
        line.snapshot.conf_state[list].length;\n    if ('durable' in line) {";
    let edits = [("if ('durable' in line) {", lists), ("start.learners", "[...start.learners]")];
    let raft = raft("lists", &edits, "");
    assert_passes(&raft, "voters: 1", "campaign(n1), snapshot(n1)");
}

#[test]
#[ignore = "needs node"]
fn a_lone_leader_may_show_late_what_it_learnt_as_a_follower() {
    let repeats_entries = ("    this.sent.set(to, prev + entries.length);\n", "");
    let raft = raft("inherited", &[repeats_entries], "");
    let steps = r#"campaign(n1), settle, change(remove: [n1]), deliver(to: n2),
        put(to: n1, key: "a", value: "b"), deliver(to: n1, from: c1), deliver(to: n1, from: n2),
        slow(n2, "3ms"), deliver(to: n2, nth_last: 1), campaign(n2), expect(commit(n2, 1)),
        run_until(condition: commit_at_least(n2, 4), within: "40ms")"#;
    assert_passes(&raft, "voters: 2", steps);
}

#[test]
#[ignore = "needs node"]
fn a_majority_of_appended_members_confirms_an_answer() {
    let raft = raft("appended", &[], "confirms_answers: true");
    let steps = r#"campaign(n1), settle, get(key: "x"), settle_among([n1, n3]), expect(waiting(c1)),
        change(remove: [n2]), settle_among([n1, n3]), expect(not(waiting(c1)))"#;
    assert_passes(&raft, "voters: 4", steps);
}

#[test]
#[ignore = "needs node"]
fn a_candidate_may_write_its_term_before_its_vote() {
    let edits = [
        ("    this.vote = this.id;\n", "    this.vote = null;\n"),
        ("    this.votes = new Set([this.id]);\n", "    this.votes = new Set();\n  }\n  vote2(forced) {\n"),
        (
            "    for (const to of this.members.voters) {\n",
            "    this.vote = this.id;\n    this.votes.add(this.id);\n    for (const to of this.members.voters) {\n",
        ),
        (
            "      this.durable = line.durable;\n",
            "      this.durable = line.durable;\n      if (this.role === 'candidate' && this.vote === null) this.vote2(true);\n",
        ),
    ];
    let raft = raft("term_first", &edits, "");
    assert_passes(&raft, "voters: 3", "campaign(n2), settle, expect(leader(n2)), recover");
}

#[test]
#[ignore = "needs node"]
fn only_a_lone_voter_may_lead_without_its_own_vote() {
    let no_vote = "    this.vote = this.members.voters.length < 3 ? null : this.id;\n";
    let raft = raft("no_own_vote", &[("    this.vote = this.id;\n", no_vote)], "");
    assert_passes(&raft, "voters: 1", "campaign(n1), expect(leader(n1)), expect(no_vote(n1))");
    assert!(violation(&raft, "voters: 2", "campaign(n1), settle").is_some());
}

/// A leader counts by the old members until a change is committed.
const OLD_MEMBERS_COMMIT: Edit = (
    "this.majority((id) => (id === this.id ? this.durable : this.peer(id).match) >= index)",
    "((old) => old.filter((id) => (id === this.id ? this.durable : this.peer(id)?.match) >= index).length > old.length / 2)(
        this.membersAt(this.commit).voters)",
);

#[test]
#[ignore = "needs node"]
fn a_change_that_the_old_members_commit_has_a_rule_of_its_own() {
    let cluster = "voters: 3, spares: 1";
    let adds = "campaign(n1), settle, change(add: [n4]), settle_among([n1, n2])";
    let undeclared = raft("old_members", &[OLD_MEMBERS_COMMIT], "");
    let found = violation(&undeclared, cluster, adds).expect("two of four are no majority");
    assert_eq!(found.cause.rule(), Some("committed-by-new-members"));

    let narrow = "deviations: { 'committed-by-new-members': 'the majorities overlap' }";
    let wide = "deviations: { 'committed-on-majority': 'the majorities overlap' }";
    for (name, semantics) in [("old_members_narrow", narrow), ("old_members_wide", wide)] {
        assert_passes(&raft(name, &[OLD_MEMBERS_COMMIT], semantics), cluster, adds);
    }

    // The narrower rule leaves the rest of the check on.
    let too_few = [OLD_MEMBERS_COMMIT, ("old.length / 2", "0")];
    let found = violation(&raft("too_few", &too_few, narrow), cluster, "campaign(n1), settle");
    assert_eq!(found.expect("one is no majority").cause.rule(), Some("committed-on-majority"));
}

#[test]
#[ignore = "needs node"]
fn a_slow_message_does_not_block_an_ordered_link_that_is_healed() {
    let raft = raft("ordered", &[], "links: 'ordered'");
    let minute = Span::from_secs(60);
    let network = NetworkOptions { latency_min: minute, latency_mean: minute, ..NetworkOptions::default() };
    let options = ClusterOptions { network, ..ClusterOptions::default() };
    let choices = Choices::new(Random::new(1));
    let mut cluster = Cluster::new(options, &[raft], checks::built_in(), choices, Keep::default());
    let second = Span::from_secs(1);
    assert!(!cluster.run_until(cluster.now() + second, |cluster| cluster.leader().is_some()));
    cluster.apply(Action::SetNetwork(NetworkOptions::default())).expect("options can be set");
    assert!(cluster.run_until(cluster.now() + second, |cluster| cluster.leader().is_some()));
}

#[test]
#[ignore = "needs node"]
fn a_program_that_cannot_be_told_to_campaign_takes_the_steps_of_a_test() {
    let raft = raft("no_campaign", &[NO_CAMPAIGN], "");
    let harness = Harness::implementation(raft);
    assert_eq!(harness.cluster(3).campaign(2).settle().leader(), Some(2));
    harness.play("campaign(n3), settle, expect(leader(n3))");
}

#[test]
#[ignore = "needs node"]
fn a_question_does_not_fail_a_leader_that_waits_for_a_command() {
    let raft = raft("no-op", &[("    this.append({ command: null });\n", "")], "");
    let question = r#"Scenario(story: "A test.", breaks: Liveness,
        script: [elect(server: n1), put(to: n1, key: "x", value: "1"), deliver(to: n1),
            run_among(servers: [n1, n2], until: holds_log_of(n2, n1)), drop(), elect(server: n2, by: [n3])],
        then: [run_until(condition: converged, within: "1s")])"#;
    let question = scenario::parse("test.ron", question).unwrap_or_else(|mistake| panic!("{mistake}"));
    let mistake = internal::examine(&question, Subject::new(&[raft])).verdict.expect_err("it is not reached");
    assert!(mistake.expected().ends_with("until it receives a command"), "{mistake}");
}

#[test]
#[ignore = "needs node"]
fn a_program_is_told_its_incarnation_if_it_asks() {
    let edits = [
        ("['read', 'limits']", "['read', 'limits', 'incarnation']"),
        (
            "this.id = start.id;",
            "this.id = start.id;\n    if (start.incarnation === 2) throw new Error('a third start');",
        ),
    ];
    let raft = raft("incarnation", &edits, "");
    assert_passes(&raft, "", "crash(n1), restart(n1), crash(n2), restart(n2)");
    let third = violation(&raft, "", "crash(n1), restart(n1), crash(n1), restart(n1)").expect("it throws");
    assert!(third.message.contains("a third start"), "{third}");
}

fn assert_passes_question(program: &str, question: &str) {
    let (code, line) = ask(program, question);
    assert!(code == Some(0) && line["result"] == "passed", "{line}");
}

/// Figure 2 of the paper does not reset the election timer when a leader steps down.
#[test]
#[ignore = "needs node"]
fn a_deposed_leader_may_campaign_immediately() {
    let expired_timer = ("'leader') this.resetTimer();", "'leader') this.timeout = 0;");
    let raft = command("deposed", &[expired_timer], "");
    assert_passes_question(&raft, "leader-adopts-term-of-reply");
}

#[test]
#[ignore = "needs node"]
fn a_candidate_may_become_a_follower_between_its_attempts() {
    // Only n2 does so, because the question needs to find n3 as a candidate.
    let gives_up = (
        "this.elapsed += ticks;",
        "this.elapsed += ticks; if (this.id === 2 && this.role === 'candidate') this.role = 'follower';",
    );
    let raft = command("gives-up", &[gives_up], "");
    assert_passes_question(&raft, "timer-reset-by-a-refused-request");
}

#[test]
#[ignore = "needs node"]
fn a_campaign_at_startup_does_not_count_as_an_election_timeout() {
    let campaigns_at_startup = (
        "this.findMembers();\n    this.resetTimer();",
        "this.findMembers(); this.resetTimer(); if (this.id === 2 && this.term > 0) this.campaign(true);",
    );
    // Only a request with a later term than its own makes n2 a follower again.
    let skips_terms = ("this.term += 1;", "this.term += this.id;");
    let raft = command("campaigns-at-startup", &[campaigns_at_startup, skips_terms], "");
    let (_, line) = ask(&raft, "timer-reset-by-a-refused-request");
    assert_eq!(line["result"], "not reached", "{line}");
    assert!(line.to_string().contains("n2 has campaigned"), "{line}");
}
