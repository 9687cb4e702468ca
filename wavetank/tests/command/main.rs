//! The `wavetank` command as its users see it: what it prints, and how it exits.

#[path = "../common/needs.rs"]
mod needs;
#[path = "../common/examples.rs"]
mod examples;

mod adapter_errors;
mod exam;
mod findings;
mod histories;
mod killed;
mod installed;
mod resuming;
mod builds;
mod contracts;
mod correct_designs;
mod costs;
mod diff;
mod known;
mod limits;
mod losses;
#[cfg(feature = "raft-rs")]
mod other_rafts;
mod pages;
mod programs;
mod reports;
mod sandbox;
mod scenarios;
mod screen;
mod model_checking;
mod shells;
mod shrinking;
mod stuck;
mod surroundings;
mod messages;
mod nothing_tested;
mod verdicts;
mod warnings;
mod output_files;

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _},
    path::PathBuf,
    process::{Command, Stdio},
};

use serde_json::Value;

/// What a command printed, and how it exited.
#[derive(Debug)]
struct Told {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    command.args(arguments).stdin(Stdio::null());
    // The tests must not depend on who runs them.
    command.env_remove("NO_COLOR").env_remove("CLICOLOR_FORCE").env_remove("CLICOLOR");
    command
}

fn wavetank(arguments: &[&str]) -> Told {
    sandbox::told(&mut command(arguments))
}

impl Told {
    /// What was told, provided that the command exited so.
    #[track_caller]
    fn exited(self, code: i32) -> Self {
        assert_eq!(self.code, Some(code), "{self:?}");
        self
    }

    #[track_caller]
    fn says(&self, text: &str) -> &Self {
        assert!(self.stdout.contains(text), "{text:?} is not in {self:?}");
        self
    }

    #[track_caller]
    fn complains(&self, text: &str) -> &Self {
        assert!(self.stderr.contains(text), "{text:?} is not in {self:?}");
        self
    }

    /// Standard output as one line, for sentences that may be wrapped anywhere.
    fn unwrapped(&self) -> String {
        self.stdout.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// The lines of standard output, each as JSON.
    #[track_caller]
    fn json(&self) -> Vec<Value> {
        let parse = |line: &str| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        self.stdout.lines().map(parse).collect()
    }

    #[track_caller]
    fn last_json(&self) -> Value {
        self.json().pop().expect("at least one line")
    }
}

/// A file of this content; the name is used by one test only.
fn file(name: &str, content: &str) -> String {
    let path = path(name);
    fs::write(&path, content).expect("the directory for temporary files can be written");
    path
}

fn path(name: &str) -> String {
    let path = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    path.into_os_string().into_string().expect("a path in UTF-8")
}

#[track_caller]
fn assert_keys(object: &Value, keys: &[&str]) {
    for key in keys {
        assert!(object.get(key).is_some(), "{key:?} is missing in {object}");
    }
}

#[test]
fn every_help_page_names_the_exit_codes_and_gives_examples() {
    for subcommand in [None, Some("explore"), Some("replay"), Some("explain"), Some("run"), Some("check")] {
        let arguments: Vec<_> = subcommand.into_iter().chain(["--help"]).collect();
        let told = wavetank(&arguments).exited(0);
        told.says("3  inconclusive").says("  wavetank ");
    }
}

#[test]
fn wrong_usage_exits_with_2_and_says_what_would_be_right() {
    let cases: &[(&[&str], &str)] = &[
        (&[], "Usage"),
        (&["dive"], "unrecognized subcommand 'dive'"),
        (&["explore", "--implementation", "raft-cor"], "[possible values: raft-core"),
        (&["explore", "--seeds", "0"], "expected an integer from 1 to"),
        (&["explore", "--seeds", "-3"], "expected an integer from 1 to"),
        (&["replay", "-1"], "`-1` is neither a seed nor an existing file"),
        (&["explore", "--threads", "0"], "0 is not in 1.."),
        (&["explore", "--first-seed", "1e6"], "expected a seed from 0"),
        (&["explore", "--seeds", "2", "--first-seed", "0xffffffffffffffff"], "cannot run 2 seeds"),
        (&["explore", "--seeds", "0xffffffffffffffff"], "expected an integer"),
        (&["replay"], "SEED|FILE"),
        (&["replay", "17x"], "`17x` is neither a seed nor an existing file"),
        (&["replay", "18446744073709551616"], "is neither a seed nor an existing file"),
        (&["replay", "nowhere/run.ron"], "is neither a seed nor an existing file"),
        (&["replay", env!("CARGO_TARGET_TMPDIR")], "the path is a directory"),
        (&["replay", "1", "--implementation", "etcd"], "[possible values: raft-core"),
        (&["replay", "1", "--save", "nowhere/run.ron"], "cannot write nowhere/run.ron"),
        (&["replay", "1", "--history", "nowhere/run.jsonl"], "cannot write nowhere/run.jsonl"),
        (&["run"], "FILE"),
        (&["run", "nowhere.ron"], "cannot read nowhere.ron"),
        (&["check"], "HISTORY"),
        (&["check", "nowhere.jsonl"], "cannot read nowhere.jsonl: no such file"),
    ];
    for (arguments, complaint) in cases {
        wavetank(arguments).exited(2).complains(complaint);
    }
}

#[test]
fn a_file_given_to_the_wrong_subcommand_is_refused_with_what_was_expected() {
    let folder = std::path::Path::new(env!("CARGO_TARGET_TMPDIR"));
    let written = |name: &str, text: &str| {
        let path = folder.join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let scenario = written("misplaced_scenario.ron", "Scenario(\n    story: \"s\",\n    script: [],\n)\n");
    let run = written("misplaced_run.ron", "(\n    hash: None,\n    done: [],\n)\n");
    let history = written("misplaced_history.jsonl", "{\"process\": 0}\n");
    for (subcommand, file, advice) in [
        ("run", &history, "does not look like a scenario"),
        ("replay", &history, "create a saved run with"),
        ("check", &scenario, "the file begins with \"Scenario(\""),
        ("check", &run, "if it is a history, specify --format"),
    ] {
        wavetank(&[subcommand, file]).exited(2).complains(advice);
    }
}

#[test]
fn scenarios_and_saved_runs_are_runs_for_every_subcommand() {
    let scenario = file("any_run.ron", PASSES);
    let saved = path("any_run_saved.ron");
    let played = wavetank(&["run", &scenario, "--json"]).exited(0).json();
    let replayed = wavetank(&["replay", &scenario, "--json", "--save", &saved]).exited(0).last_json();
    assert_eq!(played[0]["hash"], replayed["hash"]);
    let both = wavetank(&["run", &scenario, &saved, "--json"]).exited(0).json();
    assert_eq!((&both[1]["hash"], &both[1]["verdict"]), (&replayed["hash"], &"pass".into()));
    wavetank(&["diff", &scenario, &saved]).exited(0).says("no difference");
    for subcommand in ["shrink", "explain"] {
        wavetank(&[subcommand, &scenario]).exited(0).says("does not fail");
    }
    let fails = file("expects_too_much.ron", &PASSES.replace("expect(leader(n1))", "expect(leader(n2))"));
    wavetank(&["replay", &fails]).exited(1).says("expectation failed");
    wavetank(&["shrink", &fails]).exited(2).complains("fails one of its own expectations");
    let given = "../scenarios/figure_7_a_leader_brings_every_log_into_line.ron";
    wavetank(&["replay", given, "--save", &saved]).exited(2).complains("uses `given`");
}

#[test]
fn running_a_scope_names_the_command_that_searches_it() {
    let scope = "../scenarios/scopes/elections.ron";
    // It has no script, so nothing is tested.
    wavetank(&["run", scope])
        .exited(3)
        .says(&format!("to check every run, use `wavetank model-check {scope}`"));
}

/// A saved run has no steps, only their effects.
#[test]
fn a_saved_scenario_keeps_the_order_of_disk_answers_and_busy_state_machines() {
    let script = r#"campaign(n1), settle, stall(n3, 0), put(key: "x", value: "1"), deliver(kind: Request),
                    put(key: "y", value: "2"), deliver(kind: Request), deliver(kind: AppendEntries, to: n3),
                    complete(n3, 2), crash(n3), restart(n3), expect(log(n3, [1])), busy(n2, 5), settle,
                    expect(not(converged)), run_for("60ms"), expect(converged)"#;
    let cluster = "pre_vote: false, tuning: (max_busy_ticks: 5)";
    let scenario =
        file("disk_order.ron", &format!("Scenario(story: \"s\", cluster: ({cluster}), script: [{script}])"));
    let saved = path("disk_order_saved.ron");
    wavetank(&["replay", &scenario, "--save", &saved]).exited(0);
    wavetank(&["diff", &scenario, &saved]).exited(0).says("no difference");
}

#[test]
fn a_saved_scenario_keeps_messages_that_arrive_again() {
    let script = r#"campaign(n2), deliver(kind: RequestVote, to: n3), deliver(kind: RequestVoteReply, from: n3),
                    redeliver(kind: RequestVoteReply, from: n3), drop(kind: RequestVote, to: n1),
                    redeliver(kind: RequestVote, to: n1), run_for("50ms"), expect(leader(n2))"#;
    let cluster = "pre_vote: false";
    let scenario =
        file("again.ron", &format!("Scenario(story: \"s\", cluster: ({cluster}), script: [{script}])"));
    let saved = path("again_saved.ron");
    wavetank(&["replay", &scenario, "--save", &saved]).exited(0);
    wavetank(&["run", &saved]).exited(0);
    wavetank(&["diff", &scenario, &saved]).exited(0).says("no difference");
}

#[test]
fn explore_prints_a_summary() {
    let explore = ["explore", "--seeds", "4", "--first-seed", "10"];
    let told = wavetank(&explore).exited(0);
    told.says("passed: 4 seeds of raft-core: 4 passed, 0 failed, 0 inconclusive");
    let lines = told.stdout.lines().filter(|line| !line.trim_start().is_empty() && !line.contains("warning"));
    assert!(told.stdout.starts_with("simulated 4 clusters of raft-core"), "{told:?}");
    told.says(" elections, ")
        .says(" snapshots installed")
        .says(" operations acknowledged")
        .says(" partitions");
    // Five of them say what was simulated.
    assert!(lines.count() <= 12, "nobody reads this in five seconds: {told:?}");
    let told = wavetank(&[&explore[..], &["--verbose"]].concat()).exited(0);
    told.says("ElectionSafety").says("power_loss").says("median run").says("effective: how often");
}

#[test]
fn a_few_seeds_leave_faults_or_checks_idle_and_the_summary_warns() {
    // One history cannot strike with every fault that there is and see each of them matter.
    let mut summaries =
        (0..20).map(|seed: u64| wavetank(&["explore", "--seeds", "1", "--first-seed", &seed.to_string()]));
    let warns = |told: &Told| told.stdout.contains("not tested") && told.unwrapped().contains("--seeds 10)");
    assert!(summaries.any(|told| warns(&told)), "no seed of 20 leaves anything idle");
}

#[test]
fn an_exploration_in_json_ends_with_its_summary_whatever_the_number_of_threads() {
    let explore = |threads| wavetank(&["explore", "--seeds", "6", "--json", "--threads", threads]).exited(0);
    let mut summaries = ["1", "2"].map(|threads| explore(threads).json());
    for lines in &mut summaries {
        assert_eq!(lines.len(), 1, "nothing failed, so there is only the summary: {lines:?}");
        let summary = &mut lines[0];
        let keys = [
            "seeds",
            "passed",
            "failed",
            "inconclusive",
            "events",
            "virtual_seconds",
            "wall_seconds",
            "median",
        ];
        assert_keys(summary, &keys);
        assert_keys(&summary["faults"]["power_loss"], &["armed", "fired", "effective"]);
        assert_keys(&summary["checks"]["ElectionSafety"], &["evaluations", "non_trivial"]);
        assert_eq!((&summary["seeds"], &summary["passed"]), (&6.into(), &6.into()));
        assert_eq!(summary["implementation"], "raft-core");
        summary.as_object_mut().expect("an object").remove("wall_seconds");
    }
    assert_eq!(summaries[0], summaries[1]);
}

#[test]
fn a_replay_tells_how_the_run_came_out() {
    wavetank(&["replay", "3"])
        .exited(0)
        .says("passed: seed 3 of raft-core")
        .says("hash ")
        .says("operations ");
    let told = wavetank(&["replay", "0x3", "--json"]).exited(0).json();
    assert_eq!(told.len(), 1);
    assert_keys(&told[0], &["hash", "events", "operations"]);
    assert_eq!(told[0]["verdict"], "pass");
    assert_eq!(told[0]["seed"], 3);
    assert_eq!(told[0]["implementation"], "raft-core");
    assert_eq!(told[0].get("violation"), None);
    assert_eq!(told[0], wavetank(&["replay", "3", "--json"]).last_json(), "0x3 is 3");
    assert_ne!(told[0]["hash"], wavetank(&["replay", "4", "--json"]).last_json()["hash"]);
}

#[test]
fn a_passing_run_is_not_shrunk() {
    wavetank(&["shrink", "3"]).exited(0).says("nothing to shrink: seed 3 of raft-core does not fail");
    assert_eq!(wavetank(&["shrink", "3", "--json"]).exited(0).last_json()["verdict"], "pass");
    wavetank(&["shrink", "no.ron"]).exited(2).complains("neither a seed nor an existing file");
}

#[test]
fn a_passing_run_is_not_explained() {
    wavetank(&["explain", "3"]).exited(0).says("nothing to explain: seed 3 of raft-core does not fail");
    assert_eq!(wavetank(&["explain", "3", "--json"]).exited(0).last_json()["verdict"], "pass");
}

#[test]
fn a_run_stops_for_a_debugger_before_an_event_that_it_has() {
    let breaking = |value: &str, arguments: &[&str]| {
        let mut command = command(arguments);
        command.env("WAVETANK_BREAK", value);
        command
    };
    let cases = [
        ("0x10", "WAVETANK_BREAK is \"0x10\"; expected an event number, such as WAVETANK_BREAK=812"),
        ("0", "WAVETANK_BREAK=0: the run never reaches event 0; its last event is "),
        ("1000000", "WAVETANK_BREAK=1000000: the run never reaches event 1000000; its last event is "),
    ];
    for (value, expected) in cases {
        let told = breaking(value, &["replay", "3"]).output().expect("the command starts");
        let stderr = String::from_utf8_lossy(&told.stderr);
        assert!(told.status.code() == Some(2) && stderr.contains(expected), "{stderr}");
    }
    // Of many runs none is meant.
    let told = breaking("x", &["explore", "--seeds", "2"]).output().expect("the command starts");
    assert_eq!(told.status.code(), Some(0), "{told:?}");

    let mut waiting = breaking("812", &["replay", "3"]);
    let mut waiting = waiting.stderr(Stdio::piped()).spawn().expect("the command starts");
    let mut line = String::new();
    let stderr = waiting.stderr.take().expect("a pipe");
    BufReader::new(stderr).read_line(&mut line).expect("it says something");
    let goes_on = waiting.try_wait().expect("it can be asked").is_none();
    waiting.kill().and_then(|()| waiting.wait()).expect("it can be ended");
    let expected = format!("process {} is waiting for a debugger before event 812", waiting.id());
    assert!(goes_on && line.starts_with(&expected), "{line}");
}

#[test]
fn a_trace_is_lines_of_text_or_of_json() {
    let text = wavetank(&["replay", "3", "--trace"]).exited(0);
    text.says("RequestVote");
    let lines = wavetank(&["replay", "3", "--trace", "--json"]).exited(0).json();
    let (verdict, trace) = lines.split_last().expect("lines");
    assert_eq!(verdict["verdict"], "pass");
    assert!(100 < trace.len(), "{} lines", trace.len());
    let mut rest = text.stdout.as_str();
    for line in trace {
        assert_keys(line, &["event", "time_ns", "kind", "text"]);
        match line["kind"].as_str().expect("a text") {
            "message" => assert_keys(line, &["from", "to", "message", "term"]),
            "state" => assert_keys(line, &["server", "role", "term", "vote", "commit"]),
            "done" => assert_keys(line, &["action", "effect"]),
            // The text has them in the messages that bring them.
            "entries" => {
                assert_keys(line, &["server", "durable", "base", "kept", "entries"]);
                continue;
            }
            _ => (),
        }
        let words = line["text"].as_str().expect("a text");
        let found = rest.split_once(words);
        rest = found.unwrap_or_else(|| panic!("the text does not go on with {words:?}: {rest:.300}")).1;
    }
}

#[test]
fn a_saved_run_is_the_same_run() {
    let (first, second) = (path("saved.ron"), path("saved-again.ron"));
    let seed = wavetank(&["replay", "5", "--json", "--save", &first]).exited(0).last_json();
    let saved = wavetank(&["replay", &first, "--json", "--save", &second]).exited(0).last_json();
    for key in ["verdict", "hash", "events", "operations", "implementation"] {
        assert_eq!(seed[key], saved[key], "{key}");
    }
    assert_eq!(saved.get("seed"), None);
    assert_eq!(fs::read_to_string(first).unwrap(), fs::read_to_string(second).unwrap());
}

#[test]
fn the_client_history_can_be_saved_and_checked() {
    let history = path("saved_history.jsonl");
    let run = wavetank(&["replay", "5", "--json", "--history", &history]).exited(0).last_json();
    let judged = wavetank(&["check", &history, "--json"]).exited(0).last_json();
    assert_eq!(judged["verdict"], "linearizable");
    let text = fs::read_to_string(&history).unwrap();
    let answers = text.lines().filter(|line| line.contains("\"event\":\"complete\"")).count();
    assert_eq!(run["operations"]["completed"], answers);
}

#[test]
fn runs_and_scenarios_are_drawn_as_pages() {
    let page = path("run.html");
    let drawn = || fs::read_to_string(&page).expect("it was written");
    wavetank(&["replay", "5", "--html", &page]).exited(0).says("HTML trace    ");
    assert!(drawn().contains("<title>seed 5 of raft-core</title>"));
    let fails = file("fails_on_a_page.ron", &PASSES.replace("expect(leader(n1))", "expect(leader(n2))"));
    let passes = file("passes_on_a_page.ron", PASSES);
    wavetank(&["run", &fails, &passes, "--html", &page]).exited(1);
    assert!(drawn().contains("<title>2 scenarios, run on raft-core</title>"));
    assert!(drawn().contains("\"check\":\"Expectation\""));
    wavetank(&["replay", "5", "--html", "nowhere/run.html"])
        .exited(2)
        .complains("cannot write nowhere/run.html");
}

#[test]
fn a_saved_run_that_diverges_proves_nothing() {
    let saved = file("tampered.ron", "");
    let hash = wavetank(&["replay", "5", "--json", "--save", &saved]).exited(0).last_json()["hash"].clone();
    let hash = hash.as_str().expect("a text");
    let other = "0123456789abcdef0123456789abcdef";
    fs::write(&saved, fs::read_to_string(&saved).unwrap().replace(hash, other)).unwrap();
    wavetank(&["replay", &saved])
        .exited(3)
        .says("the replay diverged from the recording")
        .says(hash)
        .says(other);
    let told = wavetank(&["replay", &saved, "--json"]).exited(3).last_json();
    assert_eq!((&told["verdict"], &told["expected_hash"]), (&"inconclusive".into(), &other.into()));
}

#[test]
fn the_largest_seed_can_be_explored() {
    let last = u64::MAX.to_string();
    wavetank(&["explore", "--seeds", "1", "--first-seed", &last]).exited(0).says("passed: 1 seed of");
}

#[cfg(unix)]
#[test]
fn an_interrupted_exploration_tells_what_it_found() {
    let folder = path("interrupted");
    // What an earlier test left behind.
    _ = fs::remove_dir_all(&folder);
    let endless = ["explore", "--seeds", "1000000000", "--json", "--threads", "1", "--output", &folder];
    let mut explore = command(&endless).stdout(Stdio::piped()).spawn().expect("the command starts");
    // Not before it has found something.
    while !fs::read_to_string(format!("{folder}/explored.jsonl")).is_ok_and(|text| text.contains('\n')) {
        assert!(explore.try_wait().expect("it can be asked").is_none(), "it has ended");
        #[expect(clippy::disallowed_methods, reason = "it waits for another process")]
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    let interrupt = Command::new("kill").args(["-INT", &explore.id().to_string()]).status();
    assert!(interrupt.expect("`kill` starts").success());
    let output = explore.wait_with_output().expect("the command ends");
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let summary: Value = serde_json::from_slice(&output.stdout).expect("one line of JSON");
    assert!(0 < summary["seeds"].as_u64().expect("a number"), "{summary}");
    assert_eq!(summary["interrupted"], true);
}

#[test]
fn a_file_that_saves_no_run_is_refused_with_the_reason() {
    let run = |programs, cluster| {
        let done = "(event: 0, action: start((1)))";
        format!(
            "(options: (programs: [{programs}], cluster: ({cluster}), faults: (events: 10)), done: [{done}])"
        )
    };
    let cases = [
        ("empty.ron", String::new(), "empty.ron:1:1"),
        ("half.ron", "(\n  hash: None,\n".to_owned(), "half.ron:1:1"),
        ("misspelt.ron", run("\"raft-core\"", "\n votrs: 3"), "misspelt.ron:2:2"),
        ("voters.ron", run("\"raft-core\"", "voters: 0"), "`cluster.voters` is 0; expected 1 to 100"),
        ("tick.ron", run("\"raft-core\"", "tick: \"0\""), "`cluster.tick` is 0"),
        ("drift.ron", run("\"raft-core\"", "drift_ppm: [-1000000]"), "`cluster.drift_ppm` is -1000000"),
        ("client.ron", run("\"raft-core\"", "clients: [(keys: 0)]"), "`cluster.clients.keys` is 0"),
        (
            "endless.ron",
            run("\"raft-core\"", "").replace("events: 10", "events: 10, crashes: 65536"),
            "`faults.crashes` is 65536; expected 0 to 1000",
        ),
        ("nothing.ron", run("", ""), "`programs` is empty; expected at least one implementation"),
        (
            "unknown.ron",
            run("\"etcd\"", ""),
            "unknown implementation \"etcd\"; available implementations: raft-core",
        ),
    ];
    for (name, content, complaint) in cases {
        wavetank(&["replay", &file(name, &content)]).exited(2).complains(complaint);
    }
    let sound = run("\"raft-core\"", "");
    let misspelt = sound.replace("done: [", "done: [\n(event: 0, action: wale((1))),\n");
    let told = wavetank(&["replay", &file("action.ron", &misspelt)]).exited(2);
    told.complains("unknown name `wale`; did you mean `wake`?").complains("action.ron:2:");
    let empty = sound.replace("(event: 0, action: start((1)))", "");
    wavetank(&["replay", &file("empty_list.ron", &empty)]).exited(2).complains("`done` is empty");
    // With nothing wrong in it, the same file is a run.
    wavetank(&["replay", &file("sound.ron", &sound)]).exited(0);
}

#[test]
fn a_run_is_the_same_in_a_process_of_its_own() {
    let told = wavetank(&["replay", "3", "--check-determinism", "--json"]).exited(0).last_json();
    assert_eq!((&told["verdict"], &told["deterministic"]), (&"pass".into(), &true.into()));
    wavetank(&["replay", "3", "--check-determinism"]).exited(0).says("deterministic: three runs");
}

const PASSES: &str = "Scenario(story: \"It leads.\", cluster: (pre_vote: false), script: [campaign(n1), \
                      deliver(kind: RequestVote, to: n2), deliver(kind: RequestVoteReply, from: n2), \
                      expect(leader(n1))])";

#[test]
fn scenarios_pass_fail_or_are_invalid() {
    let fails = PASSES.replace("expect(leader(n1))", "expect(leader(n2))");
    let passes = file("passes.ron", PASSES);
    let fails = file("fails.ron", &fails);
    let mistaken = file("mistaken.ron", &PASSES.replace("campaign", "champagne"));
    wavetank(&["run", &passes]).exited(0).says("passed  passes\n").says("1 scenario on raft-core: 1 passed");
    wavetank(&["run", &fails, &passes]).exited(1).says("FAILED  fails: ").says("passed  passes\n");
    wavetank(&["run", &mistaken, &passes]).exited(2).says("passed  passes\n").complains("mistaken.ron:1:");
    let told = wavetank(&["run", &mistaken, &fails, &passes, "--json"]).exited(1).json();
    assert_eq!(told.len(), 4, "{told:?}");
    let verdicts: Vec<_> = told[..3].iter().map(|line| &line["verdict"]).collect();
    assert_eq!(verdicts, ["mistake", "fail", "pass"]);
    assert_eq!(told[0]["file"], *mistaken);
    assert_eq!((&told[0]["mistake"]["line"], &told[0]["mistake"]["text"]), (&1.into(), &"champagne".into()));
    assert_keys(&told[1], &["file", "name", "hash", "events", "violation"]);
    let summary = serde_json::json!({"scenarios": 3, "passed": 1, "failed": 1, "inconclusive": 0, "mistaken": 1, "known": 0});
    assert_eq!(told[3], summary);
    let traced = wavetank(&["run", &passes, "--trace"]).exited(0);
    traced.says("# campaign(n1)").says("RequestVote");
}

#[test]
fn a_step_that_cannot_be_taken_is_bad_input_and_no_violation() {
    let stuck = file("stuck.ron", &PASSES.replace("expect(", "deliver(to: c1), expect("));
    let told = wavetank(&["run", &stuck, "--trace"]).exited(2);
    told.says("# deliver(to: c1)").says("1 with errors").complains("no such message");
    let told = wavetank(&["run", &stuck, "--json"]).exited(2).json();
    assert_eq!(
        (&told[0]["verdict"], &told[0]["mistake"]["text"]),
        (&"mistake".into(), &"deliver(to: c1)".into())
    );
    assert_keys(&told[0], &["hash", "events"]);
}

#[test]
fn all_scenarios_of_a_directory_are_played_in_name_order() {
    let directory = path("scenarios");
    // What a failed test left behind.
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory).unwrap();
    wavetank(&["run", &directory]).exited(2).complains("no scenarios found in");
    for name in ["scenarios/b.ron", "scenarios/a.ron"] {
        file(name, PASSES);
    }
    file("scenarios/notes.txt", "not a scenario");
    wavetank(&["run", &directory]).exited(0).says("passed  a\npassed  b\n2 scenarios");
}

const WRITE: &str = r#"{"event":"invoke","op":1,"client":1,"time_ns":1,"input":{"put":{"key":"x","value":"1"}}}
{"event":"complete","op":1,"time_ns":2,"output":"written"}
{"event":"invoke","op":2,"client":2,"time_ns":3,"input":{"get":{"key":"x"}}}
"#;

fn history(read: &str) -> String {
    format!("{WRITE}{{\"event\":\"complete\",\"op\":2,\"time_ns\":4,\"output\":{{\"value\":{read}}}}}\n")
}

#[test]
fn control_characters_from_files_are_escaped() {
    let key = "x\\u001b[31m\\n\\u009b1mlinearizable  forged";
    let evil = file("evil.jsonl", &history("null").replace("\"key\":\"x\"", &format!("\"key\":\"{key}\"")));
    let shown = "sent `get x\\u{1b}[31m\\n\\u{9b}1mlinearizable  forged`";
    wavetank(&["check", &evil]).exited(1).says(shown);
    let told = wavetank(&["check", &evil, "--json"]).exited(1);
    assert!(!told.stdout.trim_end().contains(char::is_control), "{told:?}");
    assert_eq!(told.last_json()["key"], "x\u{1b}[31m\n\u{9b}1mlinearizable  forged");
    let scenario = PASSES.replace("It leads.", "\u{1b}[31m").replace("expect(leader(n1))", "\u{1b}[31m");
    let told = wavetank(&["run", &file("evil.ron", &scenario)]).exited(2);
    assert!(!told.stderr.contains('\u{1b}'), "{told:?}");
}

#[test]
#[ignore = "needs large files"]
fn oversized_input_is_refused_immediately_and_briefly() {
    let long = "x".repeat(1_000_000);
    let name = PASSES.replace("campaign", &long);
    let check = PASSES.replace("cluster:", &format!("breaks: {long}, cluster:"));
    let other_check = PASSES.replace("cluster:", &format!("also_breaks: [Votes, {long}], cluster:"));
    let jump = PASSES.replace("expect(", "skew(server: n2, forward: \"3601s\"), expect(");
    for (arguments, complaint) in [
        (["run", &file("long.ron", &long)], "long.ron:1:1: "),
        (["replay", &file("long_run.ron", &long)], "long_run.ron:1:1: "),
        (["run", &file("long_name.ron", &name)], "unknown name `xxx"),
        (["run", &file("long_check.ron", &check)], "unknown check `xxx"),
        (["run", &file("long_other_check.ron", &other_check)], "unknown check `xxx"),
        (["run", &file("jump.ron", &jump)], "expected at most 3600s"),
        (["check", &file("long.jsonl", &format!("{{\"event\":\"{long}\"}}"))], "unknown variant `xxx"),
        (["check", &file("long.edn", &format!("{{:{long} 1}}"))], "expected a `:process`"),
        (["run", "/dev/zero"], "the file is larger than"),
    ] {
        let told = wavetank(&arguments).exited(2);
        told.complains(complaint);
        assert!(told.stderr.len() < 3_000, "{} bytes", told.stderr.len());
    }
}

#[test]
fn a_passing_scenario_says_what_it_was_to_break() {
    let scenario = file("broke_votes.ron", &PASSES.replace("cluster:", "breaks: Votes, cluster:"));
    wavetank(&["run", &scenario]).exited(0).says("passed  broke_votes: raft-core does not violate Votes\n");
}

#[test]
fn colours_are_for_terminals() {
    let scenario = file("colour.ron", PASSES);
    let plain = wavetank(&["run", &scenario]).exited(0);
    assert!(!plain.stdout.contains('\u{1b}'), "{plain:?}");
    let forced = command(&["run", &scenario]).env("CLICOLOR_FORCE", "1").output().unwrap();
    assert!(forced.stdout.contains(&0x1b), "{forced:?}");
    let refused = command(&["run", &scenario]).env("NO_COLOR", "1").output().unwrap();
    assert_eq!(refused.stdout, plain.stdout.into_bytes());
}

#[test]
fn a_closed_output_pipe_is_not_an_error() {
    let mut replay = command(&["replay", "3", "--trace"])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the command starts");
    let mut beginning = [0; 64];
    replay.stdout.take().expect("a pipe").read_exact(&mut beginning).expect("a trace is longer");
    let output = replay.wait_with_output().expect("the command ends");
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(0), ""));
}

#[test]
fn shell_completions_are_generated() {
    for (shell, says) in
        [("bash", "complete -F _wavetank"), ("zsh", "#compdef wavetank"), ("fish", "-c wavetank")]
    {
        wavetank(&["completions", shell]).exited(0).says(says).says("check-determinism");
    }
    wavetank(&["completions", "abacus"]).exited(2).complains("[possible values: bash");
}

#[test]
fn two_runs_are_the_same_up_to_where_they_differ() {
    let scenario = "../scenarios/a_commit_index_may_be_forgotten.ron";
    wavetank(&["diff", scenario, scenario]).exited(0).says("no difference");
    wavetank(&["diff", scenario, "--with", "raft-core"])
        .exited(2)
        .complains("pass the failing implementation");

    let before = std::env::temp_dir().join(format!("wavetank-diff-{}", std::process::id()));
    fs::write(&before, wavetank(&["replay", "3", "--trace", "--json"]).stdout).expect("there is room");
    let before = before.to_str().expect("it is text");
    wavetank(&["diff", before, "3"]).exited(0);
    let lines = wavetank(&["diff", before, "4", "--json"]).exited(1).json();
    assert_eq!((lines.len(), &lines[0]["same"]), (1, &Value::Bool(false)));
    fs::write(before, "{\"text\": \"a\"}\n{").expect("it is there");
    wavetank(&["diff", before, "3"]).exited(2).complains(":2: EOF while parsing");
    fs::remove_file(before).expect("it is there");

    wavetank(&["diff", "3"]).exited(2).complains("wavetank diff 3 --with raft-core");
}

#[test]
fn the_caret_of_a_mistake_is_not_in_the_story_or_a_comment() {
    for (story, rest, wrong) in [
        ("Twelve voters.", "cluster: (voters: 12), script: [recover]", "voters"),
        ("The script is short.", "script: [campaign(n1)]", "script"),
        ("What n7 does.", "script: [put(key: \"n7\", value: \"1\",\n to: n7), recover]", "n7"),
        ("A tick: none.", "cluster: (tick: \"0s\"), script: [recover]", "tick:"),
        ("Found in tides.", "implementation: \"tides\", script: [recover]", "tides"),
    ] {
        let text = format!("// {story}\nScenario(story: {story:?},\n{rest})");
        let lines = wavetank(&["run", &file("caret.ron", &text), "--json"]).exited(2).json();
        let mistake = &lines[0]["mistake"];
        assert_eq!(
            (&mistake["text"], &mistake["line"]),
            (&wrong.into(), &text.lines().count().into()),
            "{text}"
        );
    }
}

#[test]
fn help_lists_the_everyday_commands_first() {
    let help = wavetank(&["--help"]).exited(0).stdout;
    let (everyday, others) = help.split_once("Specialised commands:").expect("there are two groups");
    let names = everyday.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    assert_eq!(names.collect::<Vec<_>>(), ["exam", "explore", "replay", "shrink", "run"]);
    assert!(others.contains("\n  model-check  "), "{help}");
}
