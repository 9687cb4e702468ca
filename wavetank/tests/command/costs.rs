//! `wavetank costs`, and the costs in `wavetank diff`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    examples::{Edit, edited},
    file, needs,
    sandbox::Sandbox,
    wavetank,
};

/// Every write waits for the next heartbeat.
const WAITS_FOR_HEARTBEAT: Edit<'static> =
    ("\"command\": command}])\n        self.replicate_to(self.peers)\n", "\"command\": command}])\n");

/// Every request contains the whole log.
const SENDS_WHOLE_LOG: Edit<'static> = ("previous = self.next[peer] - 1", "previous = 0");

/// It has other timeouts, and sends to its peers in the opposite order.
const HARMLESS: [Edit<'static>; 2] = [
    ("random.Random(start[\"seed\"])", "random.Random(start[\"seed\"] + 1)"),
    ("for voter in self.voters if", "for voter in reversed(self.voters) if"),
];

/// The figure of the only workload in a line of JSON.
fn figure(profile: &Value, name: &str) -> f64 {
    let figures = profile["workloads"][0]["figures"].as_array().unwrap();
    figures.iter().find(|figure| figure["name"] == name).unwrap()["value"].as_f64().unwrap()
}

/// Takes no code from the meter, which reads the network's queues and never a trace.
#[test]
fn three_figures_follow_from_the_trace() {
    const WRITES: u32 = 20;
    const ONE_WAY_NS: u64 = 3_000_000;
    // The loss makes the leader send some entries again. At the end, no message is in flight.
    let scenario = file(
        "traced_costs.ron",
        r#"Scenario(story: "A follower misses some writes.", cluster: (latency: "3ms"), script: [
            elect(n1), settle, slow(n2, "2ms"), reset_counts, start_open_load(interval: "2ms", requests: 20),
            run_for("10ms"), crash(n3), run_for("15ms"), restart(n3), run_for("125ms"), expect(not(queued())),
        ])"#,
    );
    let mut trace = wavetank(&["costs", "--scenario", &scenario, "--json", "--trace"]).exited(0).json();
    let profile = trace.pop().unwrap();

    let (mut messages, mut commands, mut waited_ns) = (0, 0, 0);
    let mut arrivals = BTreeMap::new();
    for event in trace.iter().skip_while(|event| event["step"] != "reset_counts") {
        let (Some(from), Some(to)) = (event["from"].as_str(), event["to"].as_str()) else { continue };
        let time_ns = event["time_ns"].as_u64().unwrap();
        if from.starts_with('c') {
            arrivals.insert(from, time_ns);
        } else if to.starts_with('c') {
            waited_ns += u32::try_from(time_ns - ONE_WAY_NS - arrivals[to]).unwrap();
        } else {
            messages += 1;
            commands += u32::try_from(event["text"].as_str().unwrap().matches(" put ").count()).unwrap();
        }
    }
    assert!(2 * WRITES < commands, "no entry was sent again");
    for (name, expected) in [
        ("write latency (ms)", f64::from(waited_ns / WRITES) / 1e6),
        ("messages", f64::from(messages)),
        ("copies of an entry", f64::from(commands) / f64::from(2 * WRITES)),
    ] {
        // A figure has two significant digits.
        let shown = figure(&profile, name);
        assert!((shown - expected).abs() <= expected / 20.0, "{name}: {shown} instead of {expected}");
    }
}

#[test]
fn the_table_is_also_written_in_markdown() {
    let sandbox = Sandbox::new("costs-in-markdown");
    let told = sandbox.wavetank(&["costs", "--only=idle", "--markdown=costs.md"]).exited(0);
    told.says("passed: 3 figures in 1 of 1 workload, 0 warnings, on raft-core");
    let page = sandbox.read("costs.md");
    assert!(page.contains("| idle | messages per heartbeat | 4 | 4 |"), "{page}");
}

#[test]
fn a_mistake_in_the_costs_section_is_explained() {
    for (costs, complaint) in [
        ("runs: 0", "expected 1 to 1000 runs"),
        ("figures: []", "expected at least one figure"),
        ("figures: [(measure: time), (measure: time)]", "each measure at most once"),
        ("figures: [(measure: time, limit: -1)]", "no negative"),
        ("served_percent: 101", "at most 100"),
        ("preconditions: [lacks(n7, 1)]", "n7"),
        ("figures: [(measure: catch_up(n3))]", "keeps_up_with(n3, leader)"),
        ("figures: [(measure: copies_to(leader))]", "by its number"),
        ("figures: [(measure: copies_to(n7))]", "n7"),
        ("figures: [(measure: mesages)]", "did you mean `messages`"),
    ] {
        let text = format!(r#"Scenario(story: "It idles.", script: [run_for("1s")], costs: ({costs}))"#);
        wavetank(&["costs", "--scenario", &file("mistaken_costs.ron", &text)]).exited(2).complains(complaint);
    }
}

#[test]
fn invalid_input_is_an_error_but_a_slow_raft_is_not() {
    for (fields, code) in [
        (r#"cluster: (settings: {"unknown": "1"}), script: [run_for("1ms")]"#, 2),
        (r#"script: [start_open_load(interval: "1ms", requests: 0)]"#, 2),
        (r#"script: [run_until(condition: leader(n1), within: "1ms")]"#, 3),
    ] {
        let scenario = file("invalid_costs.ron", &format!(r#"Scenario(story: "It ends early.", {fields})"#));
        wavetank(&["costs", "--scenario", &scenario]).exited(code);
    }
}

#[test]
fn a_trace_lists_the_messages_that_have_not_arrived() {
    let text = r#"Scenario(story: "It campaigns.", script: [campaign(n2), run_for("500us")])"#;
    let told = wavetank(&["costs", "--trace", "--scenario", &file("undelivered_costs.ron", text)]).exited(0);
    told.says("Still in flight when the measurement ends: 1 RequestPreVote from n2 to n3.");
}

#[test]
#[ignore = "needs python3"]
fn a_scenario_is_measured_on_the_implementation_that_it_names() {
    let sandbox = Sandbox::with_python("costs-of-the-named");
    sandbox.raft("raft.py", &[]);
    for (name, field) in [("named.ron", r#"implementation: "python3 ./raft.py","#), ("plain.ron", "")] {
        sandbox.write(name, &format!(r#"Scenario(story: "It idles.", {field} script: [run_for("5ms")])"#));
    }
    sandbox.wavetank(&["costs", "--scenario=named.ron"]).exited(0).says("on python3 ./raft.py");
    sandbox.wavetank(&["costs", "--scenario=named.ron", "raft-core"]).exited(0).says("on raft-core");
    let told = sandbox.wavetank(&["costs", "--scenario=named.ron", "--scenario=plain.ron"]);
    told.exited(2).complains("different implementations");
}

#[test]
#[ignore = "needs python3"]
fn a_follower_that_never_catches_up_without_load_fails() {
    let sandbox = Sandbox::with_python("costs-of-a-stuck-follower");
    let ignores_backlog = (
        "        if request[\"term\"] < self.term:",
        "        if 20 < len(request[\"entries\"]):\n            return\n        if request[\"term\"] < self.term:",
    );
    let raft = sandbox.raft("raft.py", &[ignores_backlog]);
    sandbox.write(
        "behind.ron",
        r#"Scenario(story: "A follower restarts.", script: [
            elect(n1), settle, crash(n3), start_open_load(interval: "1ms", requests: 30), run_for("50ms"),
            reset_counts, restart(n3), run_until(condition: keeps_up_with(n3, leader), within: "100ms"),
        ], costs: (figures: [(measure: catch_up(n3))]))"#,
    );
    let measure =
        |more: &[&str]| sandbox.wavetank(&[&["costs", &raft, "--scenario=behind.ron"], more].concat());
    measure(&[]).exited(1).says("idle-catch-up");
    measure(&["--allow-deviation=idle-catch-up"]).exited(0).says(" never ");

    // Later steps must not hide that.
    let with_then =
        sandbox.read("behind.ron").replace("], costs:", "], breaks: Liveness, then: [crash(n3)], costs:");
    sandbox.write("behind.ron", &with_then);
    measure(&[]).exited(1).says("idle-catch-up");
}

#[test]
#[ignore = "needs node"]
fn a_follower_that_ignores_each_snapshot_on_a_slow_link_fails() {
    needs::program("node");
    let sandbox = Sandbox::new("costs-of-ignored-snapshots");
    let measure = |edits: &[Edit<'_>]| {
        sandbox.write("raft.js", &edited(include_str!("../../../examples/js-raft/raft.js"), edits));
        sandbox.wavetank(&["costs", "node ./raft.js", "--scenario=behind.ron"])
    };
    // A transfer takes longer than the wait, and than the patience with a follower that gets nothing.
    sandbox.write(
        "behind.ron",
        r#"Scenario(story: "A follower needs a snapshot.", cluster: (
            snapshots: (snapshot_every_entries: 1000000, pretended_bytes: 3000000), bandwidth: 1000000,
        ), script: [
            elect(n1), settle, crash(n3), start_open_load(interval: "1ms", requests: 30), run_for("100ms"),
            snapshot(n1), run_for("2ms"), reset_counts, restart(n3),
            run_until(condition: keeps_up_with(n3, leader), within: "100ms"),
        ], costs: (figures: [(measure: catch_up(n3))]))"#,
    );
    measure(&[]).exited(0).says("too slow");
    measure(&[(
        "    const snapshot = request.meta;\n",
        "    const snapshot = request.meta;\n    if (snapshot) return;\n",
    )])
    .exited(1)
    .says("idle-catch-up");
}

#[test]
#[ignore = "needs python3"]
fn copies_are_not_observed_if_only_the_repetitions_are_compressed() {
    let sandbox = Sandbox::with_python("costs-of-hidden-copies");
    const SENT: &str = "            self.next[peer] = len(self.log)  # If";
    let repeats = format!(
        "            tail = base64.b64encode(zlib.compress(json.dumps(self.log[-3:]).encode())).decode()
            self.send(peer, 'AppendEntries', early=True, previous=0, previous_term=0, entries=[], commit=0, tail=tail)
{SENT}"
    );
    let raft = sandbox.raft("raft.py", &[("import json\n", "import base64, json, zlib\n"), (SENT, &repeats)]);
    let told = sandbox.wavetank(&["costs", &raft, "--only=steady-writes"]).exited(0);
    assert!(told.says("not observed").unwrapped().contains("too long for the commands"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn skipped_terms_are_no_elections() {
    let sandbox = Sandbox::with_python("costs-with-ballots");
    let ballots = ("self.enter_term(self.term + 1)", "self.enter_term(self.term + 100 + self.id)");
    let raft = sandbox.raft("raft.py", &[ballots]);
    let profile = sandbox.wavetank(&["costs", &raft, "--only=failover", "--json"]).exited(0).last_json();
    assert!((1.0..1.5).contains(&figure(&profile, "new terms")), "{profile}");
}

#[test]
#[ignore = "needs python3"]
fn copies_are_not_observed_if_only_some_commands_are_recognised() {
    let sandbox = Sandbox::with_python("costs-with-hidden-commands");
    // All entries but the first of a message travel backwards.
    let edits = [
        (
            "entries=self.log[previous + 1:],",
            "entries=self.log[previous + 1:][:1], rest=json.dumps(self.log[previous + 2:])[::-1],",
        ),
        (
            "request[\"previous\"], request[\"entries\"]",
            "request[\"previous\"], request[\"entries\"] + json.loads(request[\"rest\"][::-1])",
        ),
    ];
    let raft = sandbox.raft("raft.py", &edits);
    let told = sandbox.wavetank(&["costs", &raft, "--only=far-behind", "--enforce=copies-bounded"]);
    told.exited(3).says("fewer commands were recognised");
}

#[test]
#[ignore = "needs python3"]
fn a_slow_raft_gets_a_warning_that_can_be_enforced_or_allowed() {
    let sandbox = Sandbox::with_python("slow-rafts");
    for (edit, workload, rule) in [
        (WAITS_FOR_HEARTBEAT, "one-write", "latency-bounded"),
        (SENDS_WHOLE_LOG, "steady-writes", "copies-bounded"),
    ] {
        let raft = sandbox.raft("raft.py", &[edit]);
        let measure =
            |more: &[&str]| sandbox.wavetank(&[&["costs", &raft, "--only", workload], more].concat());
        measure(&[]).exited(0).says(&format!("breaks the rule {rule}")).says("1 warning");
        measure(&["--enforce", rule]).exited(1).says(&format!("FAILED: {workload}: "));
        measure(&["--allow-deviation", rule]).exited(0).says("above the limit").says("0 warnings");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_workload_that_needs_a_missing_feature_says_so() {
    let sandbox = Sandbox::with_python("costs-without-members");
    let raft = sandbox.raft("raft.py", &[]);
    sandbox.wavetank(&["costs", &raft, "--only=idle,new-member"]).exited(0).says("not supported");
    sandbox.wavetank(&["costs", &raft, "--only=idle,small-batches"]).exited(0).says("size of messages");
    sandbox.wavetank(&["costs", &raft, "--only=new-member"]).exited(3);
}

#[test]
#[ignore = "needs python3, and takes half a minute"]
fn a_comparison_ends_with_the_costs_that_have_changed() {
    let sandbox = Sandbox::with_python("compared-costs");
    let old = sandbox.raft("old.py", &[]);
    let changes = |edits: &[Edit<'_>]| {
        let new = sandbox.raft("new.py", edits);
        let flags = ["--no-exam", "--seeds=1", "--costs", "--json"];
        let told =
            sandbox.wavetank(&[&["diff", "--implementation", &old, "--with", &new], &flags[..]].concat());
        told.last_json()["costs"].as_array().unwrap().clone()
    };
    assert_eq!(changes(&HARMLESS), [Value::Null; 0]);
    let slower = changes(&[WAITS_FOR_HEARTBEAT]);
    let first = ["workload", "figure", "old"].map(|field| &slower[0][field]);
    assert_eq!(first, ["one-write", "write latency (ms)", "6"], "{slower:?}");
}
