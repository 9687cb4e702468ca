//! Rules, conditions on messages, repetition, spellings, timings and compact traces.

use wavetank::{
    Harness,
    harness::{Failure, Inconclusive},
};

use crate::conditions::{Shows, assert_sight};

fn harness() -> Harness {
    Harness::implementation(wavetank_built_in::reference())
}

fn after_election(steps: &str) -> String {
    format!("elect(n1), settle, {steps}")
}

#[test]
fn a_rule_lasts_until_it_is_lifted() {
    for rule in ["keep_dropping", "keep_holding"] {
        let steps = format!(
            r#"wake(n1), {rule}(kind: Heartbeat), run_for("1s"), expect(not(term(n1, 1))),
            expect(not(sent(kind: HeartbeatReply))), lift(), run_until(condition: sent(kind: HeartbeatReply), within: "1s")"#
        );
        harness().play(after_election(&steps));
    }
}

#[test]
fn lifting_releases_only_what_no_other_rule_holds() {
    harness().play(after_election(
        r#"keep_holding(to: n2), put(key: "x", value: "1"), deliver(), keep_holding(from: n1), settle,
        expect(queued(to: n3)), lift(from: n1), settle, expect(applied(n3, 2)), expect(applied(n2, 1)),
        lift(), settle, expect(applied(n2, 2)), expect(not(queued()))"#,
    ));
}

#[test]
fn recovery_ends_all_rules() {
    harness().play(after_election("keep_dropping(), wake(n1), recover"));
}

#[test]
fn messages_are_counted_even_on_a_cut_link() {
    harness().play(after_election(
        "reset_counts, cut(from: n1, to: n2), repeat(2, [repeat(3, [wake(n1)]), settle]),
        expect(sent(to: n2, at_least: 6, at_most: 6)), expect(not(sent(to: n2, at_most: 5))),
        expect(not(sent(to: n2, at_least: 7))), expect(not(sent(from: n2)))",
    ));
}

#[test]
fn other_spellings_work() {
    harness().play(
        r#"campaign(server: n1), settle, transfer(n2), settle, expect(follows(n1, n2)),
        get(key: "x"), settle, expect(answer(c1, "<none>")), crash(server: leader), expect(down(n2))"#,
    );
}

#[test]
fn errors_say_what_to_write() {
    for (steps, advice) in [
        ("kill(n1)", "did you mean `crash`?"),
        ("isolate(n1)", "did you mean `partition`?"),
        ("tick", "did you mean `run_for`?"),
        ("drop(kind: Snapshot)", "`InstallSnapshot`"),
        ("snapshot(n1), compact(n1)", "already compacted"),
        ("keep_dropping(kind: TimeoutNow), wake(n1)", "no message matched this rule"),
        ("keep_holding(), lift(), wake(n1)", "no message matched this rule"),
        ("keep_holding(nth: 1)", "expected only `kind`"),
        ("keep_holding(from: n1), lift(to: n2)", "no such filter"),
        ("expect(sent(at_mots: 1))", "did you mean `at_most`?"),
        ("expect(sent(to: n7))", "n7 does not exist"),
        (r#"expect(outage_at_most("1s"))"#, "`start_load()`"),
        ("start_load(clients: 9)", "at most 9 clients"),
        (r#"start_load(pause: "0s")"#, "at least 1ms"),
        ("stop_load", "no background client"),
        ("snapshot(n1), compact(n1)", "n1 refuses: no snapshot covers an entry of its log;"),
        (r#"reset_counts, expect(sent(kind: "Vote", at_most: 0))"#, r#""RequestVote""#),
        (r#"expect(not(queued(kind: "Vote")))"#, "may have another name"),
        ("expect(not(sent(kind: AppendEntries, to: c1)))", "no message can match"),
        ("expect(sent(kind: Request, from: n2, at_most: 0))", "no message can match"),
        ("expect(not(queued(from: c1, to: c1)))", "no message can match"),
        ("expect(sent(kind: Heartbeat, from: n1, to: n1, at_most: 0))", "are both n1"),
        ("expect(not(sent(from: leader, to: n1)))", "are both n1"),
        ("expect(not(queued(from: n2, to: n2)))", "are both n2"),
        ("expect(sent(at_least: 0))", "use `at_most`"),
        ("expect(not(waiting(c1)))", "c1 has not sent a request"),
        ("expect(not(queued(nth: 1, nth_last: 1)))", "but not both"),
        ("cut(from: n1, to: n2), keep_dropping(to: n2), wake(n1)", "lost anyway"),
        ("keep_dropping(to: c2), start_load()", "c2 does not exist"),
        (r#"get(key: "x"), settle, expect(answer(c1, ""))"#, "as <none>"),
        (r#"get(to: n2, key: "x"), settle, expect(answer(c1, ""))"#, "sent to n2, and the refusal at "),
        (r#"start_load(), run_for("50ms"), expect(outage_at_most("1ms"))"#, "c2 has waited for "),
        ("repaet(2, [settle])", "did you mean `repeat`?"),
        ("together([repeat(2, [wake(n1)])])", "not allowed inside `together`"),
        ("together([campaign(server: n1)])", "`campaign(n1)`"),
        ("repeat(5000, [together([wake(n1), wake(n2)])])", "has 15000 steps"),
        ("repeat(0, [settle])", "has 0 steps"),
        ("repeat(9999, [repeat(9999, [settle])])", "at most 10000"),
        ("repeat([settle])", "example: `repeat(3,"),
    ] {
        let error = harness().try_play(after_election(steps)).expect_err(steps).to_string();
        let unwrapped = error.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(unwrapped.contains(advice), "{error}");
    }
}

#[test]
fn model_checking_refuses_rules_and_load() {
    for step in ["keep_dropping()", "start_load()"] {
        let scope = format!(r#"Scenario(story: "s", script: [{step}], may: (campaign: 1))"#);
        let error = wavetank::scenario::parse("scope.ron", &scope).unwrap_err();
        assert!(error.problem().starts_with("model checking does not support"), "{error}");
    }
}

#[test]
fn a_seed_that_fails_is_named_and_saved() {
    let write = |within| {
        after_election(&format!(
            r#"put(key: "x", value: "1"), run_until(condition: answer(c1, "written"), within: "{within}")"#
        ))
    };
    harness().play_seeds(write("50ms"), 0..10);
    let failure = harness().try_play_seeds(write("4100us"), 0..10).unwrap_err();
    assert!(failure.to_string().contains("this happens with seed 1"), "{failure}");
    let Failure::Scenario(broken) = failure else { panic!("{failure}") };
    assert_eq!(broken.case.seed, Some(1));
    assert!(matches!(harness().try_play(&broken.path), Err(Failure::Scenario(_))));
}

#[test]
fn a_compact_trace_accounts_for_every_line() {
    let run = harness().play("../scenarios/a_rolling_restart_causes_no_further_elections.ron");
    for (whole, compact) in [(run.trace(), run.compact_trace()), (run.messages(), run.compact_messages())] {
        assert!(compact.lines().count() < 245, "{compact}");
        let mut lines = whole.lines();
        for line in compact.lines() {
            if !line.contains("idle") {
                assert_eq!(lines.next(), Some(line));
                continue;
            }
            let folded = line.split(' ').filter_map(|word| word.parse::<usize>().ok()).sum();
            assert!((0..folded).all(|_| lines.next().unwrap().contains("Heartbeat")), "{line}");
        }
        assert_eq!(lines.next(), None);
    }
}

#[test]
fn ticks_are_folded_too() {
    let trace = harness().play(after_election("run_among()")).compact_trace();
    assert!(trace.contains("× tick of n1"), "{trace}");
}

#[test]
fn repeated_appends_are_not_taken_for_heartbeats() {
    let run = harness().play("../scenarios/appends_may_come_twice_and_in_any_order.ron");
    assert_eq!(
        run.compact_trace().matches("AppendEntries").count(),
        run.trace().matches("AppendEntries").count()
    );
}

#[test]
fn repeat_limits_the_bytes_of_values_and_remarks() {
    let long = "x".repeat(1000);
    for body in [format!("get(key: {long:?})"), format!("settle, // {long}\nsettle")] {
        let error = harness().try_play(format!("repeat(4500, [{body}])")).unwrap_err().to_string();
        assert!(error.contains("at most 4000000 bytes"), "{error}");
    }
}

#[test]
fn unknown_fields_get_advice_that_fits() {
    for (field, ending) in [
        ("cluster: (forward_requests: true)", "`tuning: (forward_requests: ..)`"),
        ("script: [expect(sent(granted: true))]", "or `at_most`"),
    ] {
        let error =
            wavetank::scenario::parse("s.ron", &format!(r#"Scenario(story: "s", {field})"#)).unwrap_err();
        assert!(error.expected().ends_with(ending), "{error}");
    }
}

#[test]
fn an_outage_ends_when_a_stopped_client_gives_up() {
    harness().play(
        r#"Scenario(story: "s", cluster: (client_timeout: "100ms"), script: [
        start_load(), keep_dropping(from: c2), run_for("50ms"), stop_load, run_for("1s"), expect(sent(from: c2)),
        expect(outage_at_most("101ms")), expect(not(outage_at_most("99ms")))])"#,
    );
}

#[test]
fn the_remark_on_a_broken_rule_omits_the_details_of_a_failure() {
    let steps = r#"get(key: "x"), settle,
        expect_rule("operator-answered", learners(n1, [n2])), expect_rule("operator-answered", answer(c1, "1"))"#;
    let trace = harness().quiet().play(after_election(steps)).trace();
    assert!(trace.contains("for n1 the members are n1 n2 n3, not n2."), "{trace}");
    assert!(trace.contains(r#"c1 got the answer "∅"."#), "{trace}");
}

#[test]
fn a_failure_with_a_seed_names_the_file() {
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/seeded.ron");
    std::fs::write(path, r#"Scenario(story: "s", script: [expect(leader(n1))])"#).unwrap();
    let failure = harness().try_play_seeds(path, 1..2).unwrap_err();
    assert!(failure.to_string().contains("seeded.ron:1:"), "{failure}");
    let Failure::Scenario(broken) = failure else { panic!("{failure}") };
    assert!(std::fs::read_to_string(&broken.path).unwrap().contains("seed: 1"));
}

#[test]
fn a_library_shows_all_that_conditions_need() {
    assert_sight(&harness(), Shows::Raft);
}

#[test]
fn a_log_cannot_be_expected_without_an_auditor() {
    let harness = Harness::implementation(planted::without_auditor());
    let failure = harness.try_play(after_election("expect(not(log(n1, [7])))")).unwrap_err().to_string();
    assert!(failure.contains("does not report the entries on its disk"), "{failure}");
}

#[test]
fn a_step_does_not_wait_for_what_time_can_only_make_false() {
    for condition in [
        r#"outage_at_most("50ms")"#,
        "sent(kind: RequestVote, at_most: 0)",
        "not(sent(kind: TimeoutNow))",
        "not(campaigned(n2))",
        "not(applied_at_least(n2, 9))",
    ] {
        for step in [
            format!(r#"run_until(condition: {condition}, within: "1s")"#),
            format!("run_among(until: {condition})"),
        ] {
            let steps = after_election(&format!(r#"reset_counts, start_load(), run_for("10ms"), {step}"#));
            let failure = harness().try_play(steps).unwrap_err().to_string();
            assert!(failure.contains("time cannot make this condition true"), "{step}: {failure}");
        }
    }
    let bounded =
        r#"reset_counts, run_until(condition: sent(to: n2, at_least: 2, at_most: 3), within: "1s")"#;
    harness().play(after_election(bounded));
}

/// Expects that no such message is sent while nothing happens.
fn absence_of(kind: &str) -> [String; 2] {
    [format!("expect(sent(kind: {kind:?}, at_most: 0))"), format!("expect(not(queued(kind: {kind:?})))")]
}

#[test]
fn every_message_of_the_core_can_be_expected_to_be_absent() {
    let kinds =
        "RequestPreVote RequestPreVoteReply RequestVote RequestVoteReply AppendEntries AppendEntriesReply
        Heartbeat HeartbeatReply TimeoutNow InstallSnapshot SnapshotChunk SnapshotChunkReply Propose ReadIndex
        ReadIndexReply TransferLeader Request Reply";
    let steps = kinds.split_whitespace().flat_map(absence_of).collect::<Vec<_>>().join(", ");
    harness()
        .allow_inconclusive(Inconclusive::IdleRaft)
        .play(format!(r#"Scenario(story: "s", cluster: (voters: 2, pre_vote: false), script: [{steps}])"#));
}

#[test]
fn a_message_that_is_never_sent_cannot_be_expected_to_be_absent() {
    use planted::witness::{Design, Variant, program};
    let other = Harness::implementation(program(Variant { design: Design::Plain, bug: None }));
    for steps in ["Heartbeat", "HeartbeatReply", "RequestPreVote", "Tcp"].into_iter().flat_map(absence_of) {
        let error = other.try_play(after_election(&steps)).expect_err(&steps).to_string();
        assert!(error.contains("no message can match") && error.contains("AppendEntries"), "{error}");
    }
    other.allow_inconclusive(Inconclusive::IdleRaft).play(absence_of("RequestVote").join(", "));
}

#[test]
fn steps_after_a_fix_are_skipped_but_undecidable_conditions_are_not() {
    let then = |steps: &str| {
        harness().try_play(format!(r#"Scenario(story: "s", breaks: Liveness, then: [elect(n1), {steps}])"#))
    };
    then(r#"deliver(kind: "Gossip"), keep_dropping(kind: "Gossip"), restart(n1)"#).unwrap();
    for (steps, advice) in [
        (r#"expect(not(sent(kind: "Gossip")))"#, "may have another name"),
        (r#"expect(not(sent(kind: "InstallSnapshotReply")))"#, "no message can match"),
        (r#"run_until(condition: not(campaigned(n1)), within: "1s")"#, "time cannot make"),
    ] {
        let error = then(steps).expect_err(steps).to_string();
        assert!(error.contains(advice), "{error}");
    }
}

#[test]
fn a_test_plays_every_variant() {
    let with = |leader: &str| {
        format!(
            r#"Scenario(story: "s", script: [elect(n1), settle], variants: [
            (about: "at once", more: [expect(leader(n1))]),
            (about: "after a transfer", more: [transfer(to: n2), settle, expect(leader({leader}))])])"#
        )
    };
    harness().play_seeds(with("n2"), 0..3);
    let failure = harness().try_play(with("n1")).unwrap_err();
    assert!(failure.to_string().contains(r#"in the variant "after a transfer""#), "{failure}");
    let Failure::Scenario(broken) = failure else { panic!("{failure}") };
    assert_eq!(broken.case.variant.as_deref(), Some("after a transfer"));
    assert!(matches!(harness().try_play(&broken.path), Err(Failure::Scenario(_))));
}
