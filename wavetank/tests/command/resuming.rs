//! Explorations that are kept in a folder: whatever ends them, the same command goes on, and shards add up.

use std::{fs, path::Path, process::Stdio};

use serde_json::Value;
use wavetank::internal::SavedRun;
use wavetank_sim::{
    choices::{Choices, Random},
    explore::Summary,
    swarm::RunOptions,
};

use super::{command, path, sandbox::Sandbox, wavetank};

/// The summary of an exploration of these seeds, without the time that it took.
fn summary(arguments: &[&str]) -> Value {
    let mut summary = wavetank(&[arguments, &["--json"]].concat()).exited(0).last_json();
    summary.as_object_mut().expect("an object").remove("wall_seconds");
    summary
}

#[test]
#[ignore = "needs many runs"]
fn a_killed_exploration_goes_on_where_it_was_and_shards_add_up() {
    let [one, two] = ["kept-one", "kept-two"].map(path);
    for folder in [&one, &two] {
        // What a failed test left behind.
        _ = fs::remove_dir_all(folder);
    }
    let seeds = ["explore", "--seeds", "75"];
    let shard = |number, folder| [&seeds[..], &["--shard", number, "--output", folder]].concat();
    let journal = Path::new(&one).join("explored.jsonl");

    let slowly = [&shard("1/2", &one)[..], &["--threads", "1"]].concat();
    let mut killed = command(&slowly).stdout(Stdio::null()).spawn().expect("it starts");
    while !fs::read_to_string(&journal).is_ok_and(|text| text.contains('\n')) {
        assert!(killed.try_wait().expect("it can be asked").is_none(), "it has written nothing");
    }
    killed.kill().and_then(|()| killed.wait()).expect("it can be killed");
    wavetank(&["merge", &one]).exited(3).says("interrupted: 32 of 37 seeds");
    let begun = fs::read_to_string(&journal).expect("a journal");
    let lines = begun.lines().count();
    // Half a line, as if it had been killed while it wrote.
    fs::write(&journal, [&begun, &begun[..100]].concat()).expect("it can be written");

    assert_eq!(summary(&shard("1/2", &one))["seeds"], 37);
    let text = fs::read_to_string(&journal).expect("a journal");
    assert!(
        text.starts_with(&begun) && lines < 2 && text.lines().count() == 3,
        "{lines} lines, and then {text}"
    );
    assert_eq!(summary(&shard("2/2", &two))["seeds"], 38);
    assert_eq!(summary(&["merge", &two, &one]), summary(&seeds));
    // Before there was a lock, two processes side by side could write down each seed twice.
    fs::write(&journal, text.repeat(2)).expect("it can be written");
    // The other shard is missing.
    assert_eq!(wavetank(&["merge", &one, "--json"]).exited(3).last_json()["seeds"], 37);
    assert_eq!(summary(&shard("1/2", &one))["seeds"], 37);

    wavetank(&["merge", &one, &one])
        .exited(2)
        .complains("the seeds in this folder overlap with another folder");
    wavetank(&shard("2/2", &one)).exited(2).complains("these results are for different seeds");
    let last: Value = serde_json::from_str(text.lines().nth(1).expect("a line")).expect("JSON");
    let changed = text.replace(last["summary"]["first_hash"].as_str().expect("a text"), "1");
    fs::write(&journal, changed).expect("it can be written");
    wavetank(&shard("1/2", &one)).exited(2).complains("the code has changed");
    fs::write(&journal, text.replace("\"build\":\"", "\"build\":\"0")).expect("it can be written");
    wavetank(&shard("1/2", &one)).exited(2).complains("its behavior may differ");
}

#[test]
#[ignore = "needs seconds of real time"]
fn an_exploration_ends_when_its_time_is_up() {
    let told = wavetank(&["explore", "--until", "1s", "--json"]).exited(0).last_json();
    assert_eq!(told["interrupted"], false, "{told}");
}

#[test]
fn a_timed_exploration_passes_in_a_merge_only_if_it_has_used_its_time() {
    let sandbox = Sandbox::new("timed-merge");
    let explore = |until| sandbox.command(&["explore", "--until", until, "--without=all", "--output=night"]);
    let mut killed = explore("1h").stdout(Stdio::null()).spawn().expect("it starts");
    while !sandbox.read("night/explored.jsonl").contains('\n') {
        assert!(killed.try_wait().expect("it can be asked").is_none(), "it has written nothing");
    }
    killed.kill().and_then(|()| killed.wait()).expect("it can be killed");
    sandbox.wavetank(&["merge", "night"]).exited(3).says("interrupted");
    super::sandbox::told(&mut explore("1ms")).exited(0);
    sandbox.wavetank(&["merge", "night"]).exited(0);
}

#[test]
fn a_damaged_block_is_run_again_and_hides_no_failure_behind_it() {
    let sandbox = Sandbox::new("damaged-block");
    let explore = ["explore", "--seeds=70", "--without=all", "--threads=1", "--output=night", "--json"];
    let hash = || sandbox.wavetank(&explore).exited(0).last_json()["hash"].clone();
    let expected = hash();
    let intact = Vec::from_iter(sandbox.read("night/explored.jsonl").lines().map(str::to_owned));
    let damage = |mut lines: Vec<String>, line: usize| {
        lines[line].replace_range(512..1_024, &"\0".repeat(512));
        sandbox.write("night/explored.jsonl", &(lines.join("\n") + "\n"));
    };
    for (line, kept) in [(2, 64), (1, 32), (0, 0)] {
        damage(intact.clone(), line);
        let merged = sandbox.wavetank(&["merge", "night"]).exited(3);
        merged.says(&format!("{kept} of 70 seeds"));
        merged.complains(&format!("line {} of", line + 1));
        assert_eq!(hash(), expected);
        sandbox.wavetank(&["merge", "night"]).exited(0);
    }

    let mut last: Value = serde_json::from_str(&intact[2]).expect("JSON");
    let first_release: Value = serde_json::from_str(FIRST_RELEASE).expect("JSON");
    last["summary"]["failed"] = first_release["summary"]["failed"].clone();
    last["summary"]["failed"][0]["seed"] = 66.into();
    damage(vec![intact[0].clone(), intact[1].clone(), last.to_string()], 1);
    sandbox.wavetank(&["merge", "night", "--shrink=0"]).exited(1).says("seed 66");
    // That seed passes now, but what was reported stands.
    assert_eq!(
        sandbox.wavetank(&[&explore[..], &["--shrink=0"]].concat()).exited(1).last_json()["seeds"],
        70
    );
}

#[test]
#[ignore = "needs python3"]
fn the_memory_of_a_merge_does_not_grow_with_the_passing_seeds() {
    const RUNS: u64 = 1_000;
    const CHECKS: &str = r#""checks":{"Votes":{"evaluations":1,"non_trivial":1}}"#;
    const PEAK: &str = "import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)";
    let sandbox = Sandbox::with_python("merge-memory");
    let peak = |blocks: u64| {
        let richness = Vec::from_iter((0..RUNS).map(|events| format!(r#"{{"events":{events}}}"#))).join(",");
        let block = |number| {
            let summary = format!(
                r#"{{"first_seed":{},"passed":{RUNS},{CHECKS},"richness":[{richness}]}}"#,
                number * RUNS
            );
            let task =
                format!(r#""implementation":"raft-core","seeds":[0,{}],"is_timed":false"#, blocks * RUNS - 1);
            format!(r#"{{{task},"wall":{{"secs":1,"nanos":0}},"summary":{summary}}}"#) + "\n"
        };
        sandbox.write("explored.jsonl", &String::from_iter((0..blocks).map(block)));
        let mut python = std::process::Command::new("python3");
        python.args(["-c", PEAK, env!("CARGO_BIN_EXE_wavetank"), "merge"]).arg(&sandbox.0);
        super::sandbox::told(&mut python).exited(0).stdout.trim().parse::<u64>().expect("a number")
    };
    let (few, many) = (peak(50), peak(500));
    assert!(2 * many <= 3 * few, "{few} and {many}");
}

#[test]
fn results_hold_only_for_the_rules_that_they_were_judged_by() {
    const ALLOW: &str = "--allow-deviation=answer-confirmed";
    let sandbox = Sandbox::new("stored-rules");
    let lenient = ["explore", "--seeds=2", "--shard=1/2", "--output=lenient", ALLOW];
    for _ in 0..2 {
        sandbox.wavetank(&lenient).exited(0);
    }
    sandbox.wavetank(&["merge", "lenient"]).exited(3).says("answer-confirmed");
    sandbox.wavetank(&["explore", "--seeds=2", "--shard=2/2", "--output=strict"]).exited(0);
    for arguments in [&lenient[..4], &["merge", "lenient", "strict"], &["merge", "strict", ALLOW]] {
        sandbox.wavetank(arguments).exited(2).complains("these results are for other rules");
    }
}

#[test]
fn a_merge_has_the_doubts_of_the_search_with_and_without_the_implementation() {
    let sandbox = Sandbox::new("stored-doubts");
    sandbox.wavetank(&["explore", "--seeds=1", "--output=night"]).exited(0);
    let original = sandbox.read("night/explored.jsonl");
    for journal in [original.replace("raft-core", "elsewhere"), original] {
        sandbox.write("night/explored.jsonl", &journal);
        sandbox.wavetank(&["merge", "night"]).exited(0);
        sandbox
            .write("night/explored.jsonl", &journal.replace(r#""doubts":[]"#, r#""doubts":["too little"]"#));
        sandbox.wavetank(&["merge", "night"]).exited(3).says("too little");
    }
}

#[test]
fn a_folder_without_its_concluding_line_is_inconclusive_until_it_is_resumed() {
    let sandbox = Sandbox::new("unconcluded");
    let explore = ["explore", "--seeds=2", "--without=all", "--output=night"];
    sandbox.wavetank(&explore).exited(0);
    let journal = sandbox.read("night/explored.jsonl");
    let (results, _conclusion) = journal.trim_end().rsplit_once('\n').expect("two lines");
    sandbox.write("night/explored.jsonl", &format!("{results}\n"));
    sandbox.wavetank(&["merge", "night"]).exited(3).says("night has run its seeds, but has no verdict yet");
    sandbox.wavetank(&explore).exited(0).complains("took over 2 results from night, and repeated 2");
    sandbox.wavetank(&["merge", "night"]).exited(0);
}

#[test]
fn a_resumed_search_repeats_a_bounded_sample_of_all_its_runs() {
    let sandbox = Sandbox::new("sample");
    let explore = ["explore", "--seeds=20", "--without=all", "--output=night"];
    assert!(!sandbox.wavetank(&explore).exited(0).stderr.contains("took over"));
    let journal = sandbox.read("night/explored.jsonl");
    let block: Value = serde_json::from_str(journal.lines().next().expect("a line")).expect("JSON");
    let sample = block["sample"].as_object().expect("hashes with their seeds");
    let later = Vec::from_iter(sample.iter().filter(|(_, seed)| **seed != 0));
    assert_eq!(sample.len(), 7);
    let announced = format!("took over 20 results from night, and repeated {}", later.len() + 1);
    sandbox.wavetank(&explore).exited(0).complains(&announced).says(&announced);
    for report in ["night/summary.md", "night/index.html"] {
        assert!(sandbox.read(report).contains(&announced), "{report}");
    }
    let summary = sandbox.wavetank(&[&explore[..], &["--json"]].concat()).last_json();
    assert_eq!(summary["taken_over"]["results"], 20);

    let (hash, seed) = later.last().expect("a seed");
    sandbox.write("night/explored.jsonl", &journal.replace(*hash, "1"));
    sandbox.wavetank(&explore).exited(2).complains(&format!("seed {seed} now produces a different run"));
}

#[test]
fn a_shard_without_results_is_inconclusive_and_hides_no_failure() {
    let sandbox = Sandbox::new("empty-shard");
    sandbox
        .wavetank(&["explore", "--seeds=1", "--without=all", "--output=passed"])
        .exited(0)
        .says("all faults are turned off");
    for folder in ["failed", "created", "opened"] {
        fs::create_dir(sandbox.0.join(folder)).expect("it can be made");
    }
    sandbox.write("failed/explored.jsonl", &(FIRST_RELEASE.replace('\n', "") + "\n"));
    sandbox.write("opened/explored.jsonl", "");
    for empty in ["created", "opened"] {
        let reason = format!("{empty} has no results yet");
        sandbox.wavetank(&["merge", empty, "passed"]).exited(3).says(&reason);
        sandbox.wavetank(&["merge", empty, "failed", "--shrink=0"]).exited(1).says(&reason);
        sandbox.wavetank(&["merge", empty]).exited(2).complains("no exploration results");
    }
}

/// A stretch as the first release wrote it, with every kind of thing that it may hold.
const FIRST_RELEASE: &str = r#"{"implementation":"raft-core","seeds":[0,2],"is_timed":false,"wall":{"secs":1,"nanos":0},
    "summary":{"first_seed":0,"first_hash":"c5074fb1cedec9be057d8dfe29b71dfa","passed":1,
        "failed":[{"seed":1,"verdict":{"fail":{"check":"LogMatching","event":7,"message":"they differ",
            "about":{"servers":[1],"terms":[2],"indexes":[3]}}},"hash":"0000000000000000000000000000001f","events":7}],
        "inconclusive":[{"seed":2,"verdict":{"inconclusive":"no time"},"hash":"0000000000000000000000000000002f","events":9}],
        "events":30,"virtual_nanoseconds":415899141653,"faults":{"crash":{"armed":3,"fired":2,"effective":1}},
        "checks":{"CatchUp":{"evaluations":5,"non_trivial":4}},"branches":{"snapshot_taken":6},
        "richness":[{"events":30,"elections":2,"acknowledged":3,"lossy_crashes":0}]}}"#;

/// Every object inside a value, and the value itself, by its path.
fn objects(value: &Value, path: &str) -> Vec<String> {
    let inner = |key: &str, value: &Value| objects(value, &format!("{path}/{key}"));
    match value {
        Value::Object(fields) => {
            let inner = fields.iter().flat_map(|(key, value)| inner(key, value));
            std::iter::once(path.to_owned()).chain(inner).collect()
        }
        Value::Array(values) => {
            values.iter().enumerate().flat_map(|(place, value)| inner(&place.to_string(), value)).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn explorations_of_earlier_and_later_versions_are_read() {
    let stretch: Value = serde_json::from_str(FIRST_RELEASE).expect("JSON");
    let read = |summary: &Value| serde_json::from_value::<Summary>(summary.clone());
    let whole = &stretch["summary"];
    // Writing it again loses nothing, and adds the counters and the reason as data.
    let mut rewritten = whole.clone();
    rewritten["counters"] = Value::Array(Vec::new());
    rewritten["inconclusive"][0]["doubt"] = "stored".into();
    assert_eq!(serde_json::to_value(read(whole).expect("a summary")).expect("JSON"), rewritten);

    // Each counter was new once: a version before it wrote none, and one after it may write another beside it.
    let counters = ["", "/faults/crash", "/checks/CatchUp", "/richness/0", "/failed/0/verdict/fail/about"];
    for path in counters {
        for field in whole.pointer(path).and_then(Value::as_object).expect("an object").keys() {
            let mut older = whole.clone();
            older.pointer_mut(path).and_then(Value::as_object_mut).expect("an object").remove(field);
            read(&older).unwrap_or_else(|error| panic!("without {field}: {error}"));
        }
    }
    // A duration and a verdict never grow, and these maps hold nothing but what their names say.
    let closed = ["/wall", "/verdict", "/faults", "/checks", "/branches"];
    let mut newer = stretch.clone();
    for path in objects(&stretch, "") {
        let is_open = !closed.iter().any(|name| path.ends_with(name));
        if let Some(object) = newer.pointer_mut(&path).and_then(Value::as_object_mut).filter(|_| is_open) {
            object.insert("from_a_later_version".to_owned(), Value::from(1));
        }
    }
    newer["summary"]["failed"] = Value::Array(Vec::new());
    let folder = path("kept-by-a-later-version");
    fs::create_dir_all(&folder).expect("it can be made");
    fs::write(Path::new(&folder).join("explored.jsonl"), format!("{newer}\n")).expect("it can be written");
    let merged = wavetank(&["merge", &folder, "--json"]).exited(3);
    assert_eq!(merged.last_json()["inconclusive"], 1);
    assert_eq!(merged.stdout.lines().count(), 1, "a single run has no line");
}

/// A setting that an earlier version did not know has the value by which that version behaved.
#[test]
fn saved_runs_of_earlier_versions_are_read() {
    let program = wavetank_built_in::reference();
    let options = RunOptions::choose(&*program, &mut Choices::new(Random::new(7)));
    let saved = serde_json::to_value(SavedRun { hash: None, options, done: Vec::new() }).expect("JSON");
    let settings = objects(&saved, "").into_iter().filter(|path| path.starts_with("/options/"));
    for path in settings {
        for field in saved.pointer(&path).and_then(Value::as_object).expect("an object").keys() {
            let mut older = saved.clone();
            older.pointer_mut(&path).and_then(Value::as_object_mut).expect("an object").remove(field);
            let read = serde_json::from_value::<SavedRun>(older);
            read.unwrap_or_else(|error| panic!("without {path}/{field}: {error}"));
        }
    }
}

/// That its program is gone is no violation. In a folder, the other files are played all the same.
#[test]
fn a_saved_run_whose_program_is_gone_is_an_error() {
    let folder = path("kept-without-its-program");
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("it can be made");
    let run = Path::new(&folder).join("a.ron").display().to_string();
    // An earlier test run has edited it.
    _ = fs::remove_file(&run);
    wavetank(&["replay", "3", "--save", &run]).exited(0);
    let text = fs::read_to_string(&run).expect("it is there");
    fs::write(&run, text.replace("\"raft-core\"", "\"./gone\"")).expect("it can be written");
    fs::copy("../scenarios/a_timeout_leaves_the_outcome_open.ron", Path::new(&folder).join("b.ron"))
        .expect("there is one");
    wavetank(&["replay", &run])
        .exited(2)
        .complains("cannot start ./gone")
        .complains("select a different implementation");
    let played = wavetank(&["run", &folder]).exited(2);
    played.says("2 scenarios on raft-core: 1 passed, 0 failed, 0 inconclusive, 1 with errors");
}

#[test]
fn a_shard_of_another_exploration_does_not_complete_one() {
    let sandbox = Sandbox::new("foreign-shard");
    for (seeds, shard, folder) in
        [("0..2", "1/2", "first"), ("0..2", "2/2", "second"), ("7..9", "2/2", "foreign")]
    {
        sandbox.wavetank(&["explore", "--seeds", seeds, "--shard", shard, "--output", folder]).exited(0);
    }
    sandbox.wavetank(&["merge", "first", "second"]).exited(0);
    sandbox.wavetank(&["merge", "first", "foreign"]).exited(3).says("shard 2/2 of an exploration is missing");
    sandbox.wavetank(&["merge", "first", "second", "foreign"]).exited(3).says("shard 1/2 of an exploration");
}

#[test]
fn a_shard_that_has_run_no_seed_makes_a_merge_inconclusive() {
    let sandbox = Sandbox::new("idle-shard");
    sandbox.wavetank(&["explore", "--seeds=2", "--shard=1/2", "--output=busy"]).exited(0);
    sandbox.wavetank(&["explore", "--seeds=2", "--shard=2/2", "--output=idle", "--until=1ns"]).exited(3);
    sandbox.wavetank(&["merge", "busy", "idle"]).exited(3).says("idle has no results");
}
