//! What shrinking makes of a failure: the same failure, in fewer steps, on every computer.

use std::{
    io::{BufRead as _, BufReader},
    process::Stdio,
};

use super::{
    examples, needs,
    sandbox::{Sandbox, VOTES_TWICE},
};

/// With this edit, a server crashes when a conflict cuts its log.
const CRASHES_AT_A_CONFLICT: (&str, &str) = (
    "        self.log[after + 1:] = entries",
    "        if after < self.last_index(): raise KeyError('cut')\n        self.log[after + 1:] = entries",
);

/// With this one, it crashes much sooner in a smaller cluster.
const CRASHES_WITH_ONE_PEER: (&str, &str) = (
    "    def propose(self, command):",
    "    def propose(self, command):\n        if len(self.peers) == 1: raise ValueError('one peer')",
);

#[test]
#[ignore = "needs python3"]
fn another_crash_is_reported_beside_the_first_and_not_in_its_place() {
    let sandbox = Sandbox::with_python("two-crashes");
    let program = sandbox.raft("raft.py", &[CRASHES_AT_A_CONFLICT, CRASHES_WITH_ONE_PEER]);
    let shrunk =
        sandbox.wavetank(&["shrink", "1", &program, "--runs", "200", "--json"]).exited(1).last_json();
    let message = |violation: &serde_json::Value| violation["message"].as_str().expect("text").to_owned();
    assert!(message(&shrunk["violation"]).contains("KeyError"), "{shrunk}");
    assert!(message(&shrunk["other_failures"][0]).contains("ValueError"), "{shrunk}");
    sandbox.wavetank(&["run", "found/panic-1.ron"]).exited(1).says("KeyError");
}

#[test]
#[ignore = "needs python3"]
fn explore_also_lists_the_other_crash() {
    let sandbox = Sandbox::with_python("two-crashes-explored");
    let program = sandbox.raft("raft.py", &[CRASHES_AT_A_CONFLICT, CRASHES_WITH_ONE_PEER]);
    let told =
        sandbox.wavetank(&["explore", &program, "--first-seed", "1", "--seeds", "1", "--json"]).exited(1);
    let lines = told.stdout.lines().map(|line| serde_json::from_str(line).expect("JSON"));
    let lines = lines.collect::<Vec<serde_json::Value>>();
    let group = lines.iter().find(|line| line["steps"].is_u64()).expect("a failure has a group");
    assert!(group["message"].to_string().contains("KeyError"), "{group}");
    assert!(group["other_failures"][0]["message"].to_string().contains("ValueError"), "{group}");
}

#[test]
#[ignore = "needs python3"]
fn a_result_has_no_more_steps_than_its_scenario() {
    let sandbox = Sandbox::with_python("three-steps");
    let program = sandbox.raft("raft.py", &[(" and up_to_date:", ":")]);
    let script = "script: [elect(server: n1, by: [n3]), settle_among([n1, n3])], then: [elect(server: n2)]";
    sandbox.write("bug.ron", &format!("Scenario(story: \"s\", breaks: LeaderCompleteness, {script})"));
    let shrunk = sandbox.wavetank(&["shrink", "bug.ron", &program, "--runs", "1", "--json"]).exited(1);
    assert_eq!(shrunk.last_json()["steps"], 3);
}

#[test]
#[ignore = "needs python3"]
fn the_usual_work_gives_one_result_with_any_number_of_threads() {
    let sandbox = Sandbox::with_python("usual-work");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let result = |threads| {
        let shrunk = sandbox.wavetank(&["shrink", "6", &program, "--json", "--threads", threads]).exited(1);
        (shrunk.last_json(), sandbox.read("found/monotonic-6.ron"))
    };
    let (shrunk, scenario) = result("1");
    assert!(shrunk["steps"].as_u64().is_some_and(|steps| steps <= 5), "{scenario}");
    assert_eq!(shrunk["ended_early"], false);
    assert_eq!(result("3"), (shrunk, scenario));
}

#[test]
#[ignore = "needs python3"]
fn a_command_that_is_killed_while_it_shrinks_has_printed_the_violation() {
    let sandbox = Sandbox::with_python("violation-first");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let subcommands: [&[&str]; 3] =
        [&["shrink", "6"], &["replay", "6"], &["explore", "--first-seed", "6", "--seeds", "1"]];
    for subcommand in subcommands {
        let mut command = sandbox.command(&[subcommand, &[&program, "--threads", "1"]].concat());
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
        let lines = BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
        let told = Vec::from_iter(lines.skip_while(|line| !line.starts_with("shrinking ")).take(2));
        child.kill().and_then(|()| child.wait()).expect("it is ours");
        assert_eq!(told.first().map(String::as_str), Some("shrinking seed 6, which violates Monotonic:"));
        assert!(told[1].contains("vote"), "{told:?}");
        assert_eq!(sandbox.read("found/monotonic-6.ron"), "", "{subcommand:?} had not finished");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_long_report_says_so_first() {
    let sandbox = Sandbox::with_python("still-long");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let told = sandbox.wavetank(&["shrink", "6", &program, "--runs", "1"]).exited(1);
    let lines = told.stdout.lines().collect::<Vec<_>>();
    assert!(lines[1].starts_with("the run still has "), "{told:?}");
    assert!(lines[2].starts_with("  wavetank shrink found/monotonic-6.ron "), "{told:?}");
    told.says("shrinking stopped early");
}

#[test]
#[ignore = "needs node"]
fn a_scenario_shrinks_in_a_cluster_size_that_is_not_declared() {
    needs::program("node");
    let sandbox = Sandbox::new("undeclared-size");
    let edits = [
        ("  members_change: true,\n", "  members_change: true, cluster_sizes: [5],\n"),
        ("in line) return this.campaign(true);", "in line) throw new Error('no campaigns');"),
    ];
    sandbox.write("raft.js", &examples::edited(include_str!("../../../examples/js-raft/raft.js"), &edits));
    // A crash before the first election would not be shrunk.
    let script = r#"run_for("1s"), crash(n2), restart(n2), pause(n3), campaign(n2), recover"#;
    sandbox.write("bug.ron", &format!("Scenario(story: \"s\", cluster: (voters: 3), script: [{script}])"));
    let shrunk =
        sandbox.wavetank(&["shrink", "bug.ron", "node ./raft.js", "--runs", "20", "--json"]).exited(1);
    assert_eq!(shrunk.last_json()["steps"], 1);
    assert!(!sandbox.read("found/panic-bug.ron").contains("voters"), "the size is still the default");
}

#[test]
fn the_failure_in_the_guide_shrinks_as_shown() {
    let sandbox = Sandbox::new("stale-read-of-the-guide");
    let guide = include_str!("../../../docs/failures.md");
    let (_, session) =
        guide.split_once("$ cargo run -p wavetank -- shrink ").expect("the guide has this command");
    let mut lines = session.lines().take_while(|line| *line != "```");
    let (path, options) = lines.next().and_then(|line| line.split_once(' ')).expect("it has options");
    let path = format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"));
    // As with `cargo run`, the command has Cargo's variable, and the shell that is its parent does not.
    let mut shell = std::process::Command::new("sh");
    shell.env_remove("CARGO_PKG_NAME").current_dir(&sandbox.0);
    shell.env("CARGO_MANIFEST_DIR", sandbox.0.canonicalize().unwrap().join("wavetank"));
    shell.args(["-c", r#"CARGO_PKG_NAME=wavetank "$0" "$@"; exit $?"#, env!("CARGO_BIN_EXE_wavetank")]);
    let told = crate::sandbox::told(shell.args(["shrink", &path]).args(options.split(' '))).exited(1);
    // A printed command has the features of the build that prints it.
    let features = if cfg!(feature = "raft-rs") { " --features raft-rs" } else { "" };
    for line in lines.filter(|line| line.trim() != "...") {
        told.says(&line.replace("-p wavetank", &format!("-p wavetank{features}")));
    }
    assert!(!told.stdout.contains("RequestVote t1"), "the first election is folded: {told:?}");
    assert!(sandbox.read("found/trace.html").contains("Linearizability"));
    let file = "found/linearizability-stale_read.ron";
    let stale_read = "received `old`";
    sandbox.wavetank(&["run", file]).exited(1).says(stale_read);
    let shrunk = sandbox.read(file);
    let steps = Vec::from_iter(shrunk.match_indices("\n        ").map(|(place, _)| place + 1));
    for start in steps.into_iter().filter(|start| shrunk[..*start].contains("script: [")) {
        sandbox.write("fewer.ron", &format!("{}//{}", &shrunk[..start], &shrunk[start..]));
        let fewer = sandbox.wavetank(&["run", "fewer.ron"]);
        assert!(!fewer.stdout.contains(stale_read), "a step is needless: {}", &shrunk[start..]);
    }

    // The reference Raft has no bug here: the failure needs both the lease and the slow clock.
    let scenario = std::fs::read_to_string(path).expect("it has just been shrunk");
    for cause in [", tuning: (lease_margin_ticks: 2)", "skew(server: n1, ppm: -900000),"] {
        sandbox.write("safe.ron", &scenario.replace(cause, ""));
        sandbox.wavetank(&["run", "safe.ron"]).exited(0);
    }
}
