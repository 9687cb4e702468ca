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
fn a_follower_that_does_not_catch_up_is_a_warning() {
    let costs = measured(
        &reference(),
        SLOW_SNAPSHOT,
        &restarts_behind_a_snapshot("300ms"),
        "(measure: catch_up(n3))",
    );
    assert_eq!(costs.warnings(), ["catch-up-completes"]);
    assert!(costs.to_string().contains(" never "), "{costs}");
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
