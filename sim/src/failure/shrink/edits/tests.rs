//! Each edit, with a script before and after it. Edits are random, so a test looks at the results of
//! many draws.

use std::ops::Range;

use super::*;

const DRAWS: usize = 2_000;

/// A script of three voters.
fn script(steps: &[&str]) -> Script {
    let steps = steps.iter().map(|step| step.parse().unwrap_or_else(|error| panic!("{step}: {error}")));
    Script { cluster: ScenarioCluster::default(), steps: steps.collect() }
}

/// The same script with other settings.
fn with(mut script: Script, change: fn(&mut ScenarioCluster)) -> Script {
    change(&mut script.cluster);
    script
}

/// The different scripts that an edit makes of this part.
fn results(edit: Edit, before: &Script, range: Range<usize>) -> Vec<Script> {
    let mut rng = Rng::new();
    let mut results = Vec::new();
    for _ in 0..DRAWS {
        let result = edit(&mut Part { script: before, range: range.clone(), rng: &mut rng });
        if let Some(result) = result.filter(|result| !results.contains(result)) {
            results.push(result);
        }
    }
    results
}

#[track_caller]
fn assert_among(results: &[Script], after: &Script) {
    assert!(results.contains(after), "{after:?} is not among {} results", results.len());
}

#[track_caller]
fn assert_exactly(results: &[Script], after: &[Script]) {
    after.iter().for_each(|after| assert_among(results, after));
    assert_eq!(results.len(), after.len(), "{results:#?}");
}

#[test]
fn a_part_is_left_out_and_its_time_may_pass_later() {
    let before = script(&["campaign(n1)", r#"run_for("10ms")"#, "crash(n2)", r#"run_for("20ms")"#]);
    let after =
        [script(&["campaign(n1)", r#"run_for("20ms")"#]), script(&["campaign(n1)", r#"run_for("30ms")"#])];
    assert_exactly(&results(left_out, &before, 1..3), &after);
}

#[test]
fn a_part_is_thinned_by_time_by_server_or_by_kind() {
    let before = script(&["choose([3])", "wake(n1)", "crash(n1)", "crash(n2)"]);
    let results = results(thinned, &before, 0..4);
    assert_among(&results, &script(&["crash(n1)", "crash(n2)"]));
    assert_among(&results, &script(&["crash(n2)"]));
    assert_among(&results, &script(&["choose([3])", "wake(n1)"]));
}

#[test]
fn single_inputs_become_settle() {
    let before = script(&["wake(n1)", "deliver(from: n1, to: n2)", "complete(n2, 1)", r#"get(key: "x")"#]);
    let results = results(settled, &before, 0..4);
    assert_among(&results, &script(&["wake(n1)", "settle", r#"get(key: "x")"#, "settle"]));
    assert_among(&results, &script(&["wake(n1)", "settle_among([n1, n2])"]));
    assert_among(&results, &script(&["settle", "campaign(n1)", "settle"]));
}

#[test]
fn the_timers_of_a_server_become_one_election() {
    let before = script(&["wake(n1)", "wake(n1)", "crash(n2)", "wake(n1)", "settle", "wake(n1)"]);
    let after = [
        script(&["wake(n1)", "crash(n2)", "campaign(n1)", "settle", "wake(n1)"]),
        script(&["crash(n2)", "campaign(n1)", "settle", "wake(n1)"]),
    ];
    assert_exactly(&results(with_one_election, &before, 1..5), &after);
}

#[test]
fn a_step_is_replaced_by_a_simpler_one() {
    for (before, after) in [
        ("deliver(to: n2, nth_last: 2)", &["deliver(to: n2)", "settle"][..]),
        ("redeliver(to: n2, nth_last: 2)", &["redeliver(to: n2)", "deliver(to: n2, nth_last: 2)"]),
        ("complete(n1, 3)", &["complete(n1, 1)", "complete(n1, 2)"]),
        (r#"run_for("13ms")"#, &[r#"run_for("20ms")"#]),
        ("wake(n2)", &["campaign(n2)"]),
        ("lose_power(n2, lost)", &["crash(n2)"]),
        (r#"cas(key: "x", expected: "1", value: "2")"#, &[r#"put(key: "x", value: "2")"#]),
        (r#"put(key: "x", value: "abcd")"#, &[r#"put(key: "x", value: "xx")"#]),
        ("change(add: [n3], transition: explicit)", &["change(add: [n3])"]),
        ("elect(server: n2, by: [n3])", &["elect(server: n2)", "campaign(n2)"]),
        ("heal", &[]),
    ] {
        let after = after.iter().map(|step| script(&[step])).collect::<Vec<_>>();
        assert_exactly(&results(with_a_simpler_step, &script(&[before]), 0..1), &after);
    }
}

#[test]
fn one_long_value_replaces_many_writes() {
    let before = script(&[r#"put(key: "x", value: "1")"#, "settle", r#"put(key: "y", value: "2")"#, "heal"]);
    let long = |bytes| script(&[&format!(r#"put(key: "x", value: "{}")"#, "x".repeat(bytes)), "heal"]);
    let after = [32, 64, 128, 256, 512, 1_024, 2_048].map(long);
    assert_exactly(&results(with_a_long_value, &before, 0..3), &after);
}

#[test]
fn a_client_asks_the_right_server_first() {
    let before = script(&[r#"get(to: n1, key: "x")"#, "settle", "retry(to: n2)", "heal"]);
    let after = script(&["settle", r#"get(to: n2, key: "x")"#, "heal"]);
    assert_exactly(&results(asked_once, &before, 1..2), &[after]);
}

#[test]
fn manual_disks_and_timers_become_automatic() {
    let skew = r#"skew(server: n1, forward: "1s")"#;
    let before = with(script(&["choose([2])", skew, "settle"]), |cluster| cluster.by_hand = Some(vec![1]));
    let results = results(with_automatic_scheduling, &before, 2..3);
    assert_among(&results, &script(&["settle"]));
    assert_among(&results, &script(&[skew, "settle"]));
    assert_among(&results, &script(&["stall(n2, 0)", "settle"]));
    assert!(results.iter().all(|after| after.cluster.by_hand.is_none()));
}

#[test]
fn a_server_is_left_out_and_those_after_it_move_up() {
    let before = script(&["crash(n2)", "settle_among([n2, n3])", "change(remove: [n2])", "campaign(n3)"]);
    let after = with(script(&["settle_among([n2])", "campaign(n2)"]), |cluster| cluster.voters = 2);
    assert_among(&results(without_a_server, &before, 0..1), &after);
}

#[test]
fn servers_move_up_in_conditions_too() {
    let before = script(&["run_among(servers: [n1, n2], until: not(leader(n3)))", "expect(vote(n1, n3))"]);
    let after = script(&["run_among(servers: [n1], until: not(leader(n2)))", "expect(vote(n1, n2))"]);
    assert_among(&results(without_a_server, &before, 0..1), &with(after, |cluster| cluster.voters = 2));
}

#[test]
fn settings_go_back_to_their_defaults() {
    let before = with(script(&["settle"]), |cluster| {
        cluster.heartbeat_ticks = 4;
        cluster.max_inflight_messages = 2;
    });
    let results = results(in_a_plainer_cluster, &before, 0..1);
    assert_among(&results, &script(&["settle"]));
    assert_among(&results, &with(script(&["settle"]), |cluster| cluster.heartbeat_ticks = 4));
    assert_among(&results, &with(before, |cluster| cluster.pre_vote = false));
}

#[test]
fn election_timeouts_replace_campaign_steps() {
    let before = script(&["campaign(n2)", "settle"]);
    assert_eq!(without_campaigns(before.clone()), script(&["elect(server: n2)", "settle"]));
    let by_hand = |script| with(script, |cluster| cluster.by_hand = Some(Vec::new()));
    let after = script(&[r#"skew(server: n2, forward: "200ms")"#, "wake(n2)", "settle"]);
    assert_eq!(without_campaigns(by_hand(before)), by_hand(after));
}
