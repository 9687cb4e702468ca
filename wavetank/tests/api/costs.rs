//! `Harness::costs`, and the settings with which data takes time.

use planted::whole::{self, Design, Variant};
use wavetank::{Failure, Harness, harness::Costs};

fn reference() -> Harness {
    Harness::implementation(wavetank_built_in::reference()).quiet()
}

/// Measures these steps after an election. A message takes 1 ms.
#[track_caller]
fn measured(harness: &Harness, cluster: &str, steps: &str, figures: &str) -> Costs {
    let script = format!("elect(n1), settle, {steps}");
    let text = format!(
        r#"Scenario(story: "It is measured.", cluster: ({cluster}), script: [{script}], costs: (figures: [{figures}]))"#
    );
    harness.costs_of(text)
}

/// The only figure of a scenario without a file.
#[track_caller]
fn only_figure(costs: &Costs) -> f64 {
    let json = serde_json::to_value(costs).unwrap();
    json["workloads"][0]["figures"][0]["value"].as_f64().unwrap_or_else(|| panic!("{costs}"))
}

const ENDS: &str = r#"run_until(condition: load_ended, within: "5s")"#;

#[test]
fn the_reference_raft_gets_no_warning() {
    let costs = reference().costs();
    assert_eq!(costs.warnings(), [""; 0]);
    insta::assert_snapshot!(costs);
}

#[test]
fn copies_are_counted_in_typed_messages() {
    let harness = Harness::implementation(whole::program(Variant { design: Design::Labelled, bug: None }));
    let steps =
        format!(r#"run_for("30ms"), reset_counts, start_open_load(interval: "30ms", requests: 10), {ENDS}"#);
    assert_eq!(only_figure(&measured(&harness, "", &steps, "(measure: copies)")).to_string(), "1");
}

#[test]
fn an_open_load_does_not_wait_for_responses() {
    let steps = format!(r#"reset_counts, start_open_load(interval: "100us", requests: 50), {ENDS}"#);
    // The last request leaves after 4.9 ms, and takes two round trips.
    assert_eq!(only_figure(&measured(&reference(), "", &steps, "(measure: time)")).to_string(), "8.9");
}

#[test]
fn an_entry_takes_as_long_as_its_size_demands() {
    let value = "v".repeat(20_000);
    let steps = format!(
        r#"reset_counts, put(key: "x", value: "{value}"), run_until(condition: answer(c1, "written"), within: "1s")"#
    );
    let latency = |cluster| only_figure(&measured(&reference(), cluster, &steps, "(measure: write_latency)"));
    assert_eq!([latency(""), latency("bandwidth: 1000000")].map(|it| it.to_string()), ["2", "22"]);
}

/// n3 needs a snapshot, and is waited for as long as `within`.
fn restarts_behind_a_snapshot(within: &str) -> String {
    format!(
        r#"crash(n3), put(key: "x", value: "1"), settle, snapshot(n1), settle, reset_counts, restart(n3),
        run_until(condition: keeps_up_with(n3, leader), within: "{within}")"#
    )
}

const SLOW_SNAPSHOT: &str = "bandwidth: 1000000, snapshots: (pretended_bytes: 500000)";

#[test]
fn a_snapshot_takes_as_long_as_its_pretended_size_demands() {
    let steps = restarts_behind_a_snapshot("2s");
    let time = |cluster| only_figure(&measured(&reference(), cluster, &steps, "(measure: catch_up(n3))"));
    let [real, pretended] = ["bandwidth: 1000000", SLOW_SNAPSHOT].map(time);
    assert!(real < 50.0 && (500.0..600.0).contains(&pretended), "{real} and {pretended}");
}

#[test]
fn a_byte_of_a_snapshot_may_stand_for_many_chunks() {
    let cluster = "bandwidth: 100000000, snapshots: (pretended_bytes: 1000000000)";
    let costs =
        measured(&reference(), cluster, &restarts_behind_a_snapshot("20s"), "(measure: catch_up(n3))");
    assert!((10_000.0..12_000.0).contains(&only_figure(&costs)), "{costs}");
}

#[test]
fn a_follower_that_only_needs_more_time_is_a_warning() {
    let cut_off = r#"partition([[n3]]), put(key: "x", value: "1"), settle, reset_counts,
        run_until(condition: keeps_up_with(n3, leader), within: "50ms")"#;
    let endless_snapshot = "bandwidth: 1000, snapshots: (pretended_bytes: 500000)";
    let behind_snapshot = &*restarts_behind_a_snapshot("300ms");
    let down = &*cut_off.replace("partition([[n3]])", "crash(n3)");
    for (cluster, steps) in
        [(SLOW_SNAPSHOT, behind_snapshot), (endless_snapshot, behind_snapshot), ("", cut_off), ("", down)]
    {
        let costs = measured(&reference(), cluster, steps, "(measure: catch_up(n3))");
        assert_eq!(costs.warnings(), ["catch-up-bounded"], "{cluster}: {steps}");
        assert!(costs.to_string().contains(" too slow "), "{costs}");
    }
}

#[test]
fn a_follower_that_stays_behind_only_under_load_is_a_warning() {
    let steps = r#"keep_dropping(to: n3), reset_counts, start_open_load(interval: "5ms"), run_for("20ms"),
        run_until(condition: keeps_up_with(n3, leader), within: "50ms")"#;
    let costs = measured(&reference(), "", steps, "(measure: catch_up(n3))");
    assert_eq!(costs.warnings(), ["catch-up-completes"]);
    assert!(costs.to_string().contains(" never "), "{costs}");
}

const BACKPRESSURE: &str = "tuning: (max_uncommitted_bytes: 200)";
const BURST: &str =
    r#"start_open_load(interval: "1us", requests: 50), run_until(condition: load_ended, within: "5s")"#;

#[test]
fn refused_requests_take_back_good_figures_and_hide_no_bad_one() {
    let figures = "(measure: write_latency, limit: 10), (measure: messages, limit: 1)";
    let costs = measured(&reference(), BACKPRESSURE, &format!("reset_counts, {BURST}"), figures);
    let workload = &serde_json::to_value(&costs).unwrap()["workloads"][0];
    let why = workload["not_reached"].as_str().unwrap();
    assert!(why.ends_with(" of 50 writes were served"), "{why}");
    assert_eq!(workload["figures"][0]["reason"], why);
    assert_eq!(costs.warnings(), ["messages-bounded"]);
}

#[test]
fn a_workload_needs_the_backlog_that_it_is_about() {
    let not_reached = |cluster: &str, setup: &str, precondition: &str| {
        let text = format!(
            r#"Scenario(story: "A backlog.", cluster: ({cluster}),
            script: [elect(n1), settle, {setup}, {BURST}, reset_counts, run_for("30ms")],
            costs: (preconditions: [{precondition}], figures: [(measure: time, limit: 1)]))"#
        );
        serde_json::to_value(reference().costs_of(text)).unwrap()["workloads"][0]["not_reached"].is_string()
    };
    for (setup, precondition) in
        [("crash(n3)", "lacks(n3, 45)"), ("partition([[n1]])", "uncommitted(n1, 45)")]
    {
        assert!(!not_reached("", setup, precondition), "{precondition}");
        assert!(not_reached(BACKPRESSURE, setup, precondition), "{precondition}");
    }
}

#[test]
fn a_latency_that_a_step_has_skipped_is_not_observed() {
    for steps in [r#"settle, run_for("5ms")"#, r#"run_for("1500us"), settle"#] {
        let steps = format!(r#"reset_counts, put(key: "x", value: "1"), {steps}"#);
        let costs = measured(&reference(), "", &steps, "(measure: write_latency), (measure: messages)");
        assert!(costs.to_string().contains("has skipped the latency"), "{costs}");
    }
}

#[test]
fn the_wait_between_runs_is_not_measured() {
    let scenario = r#"Scenario(story: "It idles.", script: [elect(n1), run_for("7ms")],
        costs: (runs: 4, figures: [(measure: time)]))"#;
    assert_eq!(only_figure(&reference().costs_of(scenario)).to_string(), "7");
}

#[test]
fn the_senders_of_an_open_load_leave_room_for_other_clients() {
    let steps =
        r#"start_open_load(interval: "1us", requests: 20), run_for("1ms"), start_load(), run_for("9ms")"#;
    assert_eq!(only_figure(&measured(&reference(), "", steps, "(measure: time)")).to_string(), "10");
}

#[test]
#[should_panic(expected = "expected an interval of at least 1us")]
fn an_impossible_step_is_an_error_in_the_scenario() {
    measured(&reference(), "", r#"start_open_load(interval: "0")"#, "(measure: time)");
}

#[test]
fn a_figure_that_was_not_observed_has_no_value() {
    let figures = "(measure: time), (measure: read_latency, limit: 1)";
    let costs = measured(&reference(), "", r#"run_for("50ms")"#, figures);
    let table = costs.to_string();
    let row = table.lines().last().unwrap();
    assert!(row.contains("not observed") && row.ends_with("no read was sent"), "{table}");
    assert_eq!(costs.warnings(), [""; 0]);
}

#[test]
fn a_limit_is_not_applied_outside_a_profile() {
    let scenario = r#"Scenario(story: "It idles.", script: [elect(n1), run_for("50ms"), expect(leader(n1))],
        costs: (figures: [(measure: messages, limit: 0)]))"#;
    let strict = reference().enforce("messages-bounded");
    strict.play(scenario);
    assert_eq!(reference().costs_of(scenario).warnings(), ["messages-bounded"]);
    let allowing = reference().allow_deviation("messages-bounded", "links are free");
    assert_eq!(allowing.costs_of(scenario).warnings(), [""; 0]);
}

#[test]
fn a_workload_that_violates_a_check_fails() {
    let bug = Some(whole::Bug::VoteNotSaved);
    let harness = Harness::implementation(whole::program(Variant { design: Design::Labelled, bug })).quiet();
    let Err(Failure::Costs { report, has_failed: true }) = harness.try_costs() else {
        panic!("it must fail")
    };
    assert!(report.contains("FAILED: idle violates Promises"), "{report}");
}

#[test]
#[should_panic(expected = "nothing was tested")]
fn a_scenario_without_measured_steps_does_not_pass() {
    measured(&reference(), "", "reset_counts", "(measure: messages, limit: 1)");
}

#[test]
#[should_panic(expected = "latency-bounded is enforced, but")]
fn an_enforced_limit_must_be_observed() {
    let figures = "(measure: write_latency, limit: 1), (measure: time)";
    measured(&reference().enforce("latency-bounded"), "", r#"reset_counts, run_for("10ms")"#, figures);
}
