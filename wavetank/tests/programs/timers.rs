//! No question of the exam depends on lucky timers.

use std::{collections::BTreeMap, env, fs, process::Command};

use serde_json::Value;

use crate::{any_language::etcd_raft, needs};

fn wavetank(arguments: &[&str]) -> String {
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    let output = wavetank.current_dir(env!("CARGO_TARGET_TMPDIR")).args(arguments).output();
    String::from_utf8(output.expect("the command is there").stdout).expect("it is text")
}

/// The line of each question.
pub(crate) fn answers(program: &str, seed: u64) -> BTreeMap<String, Value> {
    let lines = wavetank(&["exam", program, "--json", "--until", "0", "--timer-seed", &seed.to_string()]);
    let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("it is JSON"));
    lines.filter_map(|line| Some((line["question"].as_str()?.to_owned(), line))).collect()
}

/// The result of a question, and the rules that it warns about. Other timers may move a warning to another event.
fn outcome(line: &Value) -> (&Value, Vec<&Value>) {
    let warnings = line["warnings"].as_array().into_iter().flatten();
    (&line["result"], warnings.map(|warning| &warning["rule"]).collect())
}

/// Compares the results and warnings for some timer seeds with those for the default.
/// `WAVETANK_TIMER_SEEDS` says for how many. A line that `is_excused` may differ.
fn assert_same_results(program: &str, is_excused: fn(&Value) -> bool) {
    let seeds = env::var("WAVETANK_TIMER_SEEDS").map_or(1, |seeds| seeds.parse().expect("a number"));
    let usual = answers(program, 0);
    assert!(200 < usual.len(), "{program} was not asked");
    let mut differences = Vec::new();
    for seed in 1..=seeds {
        for (question, line) in answers(program, seed) {
            if outcome(&line) != outcome(&usual[&question]) && !is_excused(&line) {
                differences.push(format!("--timer-seed {seed}: {line}"));
            }
        }
    }
    assert!(differences.is_empty(), "{program}:\n{}", differences.join("\n"));
}

#[test]
fn the_core_gets_the_same_results_with_other_timers() {
    assert_same_results("raft-core", |_| false);
}

#[test]
#[ignore = "needs node"]
fn the_rafts_in_javascript_get_the_same_results_with_other_timers() {
    needs::program("node");
    for file in ["examples/js-raft/raft.js", "quality/rafts/joint-raft.js"] {
        assert_same_results(&format!("node {}/../{file}", env!("CARGO_MANIFEST_DIR")), |_| false);
    }
}

#[test]
#[ignore = "needs go, and etcd's library"]
fn etcds_raft_gets_the_same_results_with_other_timers() {
    // Its adapter also takes options from the seed. With a small quota for uncommitted entries, a leader
    // that is cut off cannot build a long log. With synchronous writes, a server cannot commit a second
    // membership change before it has applied the first. Only some seeds let followers forward reads.
    assert_same_results(&etcd_raft(), |line| {
        let needs_asynchronous_writes = line["question"] == "successor-counts-old-members";
        let needs_forwarding = line["question"].as_str().is_some_and(|name| name.contains("forwarded"));
        line.to_string().contains("does not have a longer log")
            || ((needs_forwarding || needs_asynchronous_writes) && line["result"] == "not reached")
    });
}

/// Otherwise the tests above would compare equal runs.
#[test]
fn a_timer_seed_in_a_file_or_a_flag_changes_the_timers() {
    let trace = |cluster: &str, flags: &[&str]| {
        let text = format!(
            r#"Scenario(story: "s", cluster: ({cluster}), script: [run_until(condition: not(no_leader), within: "5s")])"#
        );
        fs::write(concat!(env!("CARGO_TARGET_TMPDIR"), "/timers.ron"), text).expect("there is room");
        wavetank(&[&["run", "timers.ron", "--trace"], flags].concat())
    };
    let usual = trace("timer_seed: 0", &[]);
    let seeded = trace("timer_seed: 1", &[]);
    assert!(usual.contains("→ leader") && seeded.contains("→ leader"), "{usual}{seeded}");
    assert_ne!(seeded, usual);
    assert_eq!(trace("voters: 3", &["--timer-seed", "1"]), seeded);
    assert_eq!(trace("timer_seed: 1", &["--timer-seed", "0"]), usual);

    let asked =
        |seed| wavetank(&["exam", "--only", "leader-replaced-slowly", "--trace", "--timer-seed", seed]);
    assert_ne!(asked("0"), asked("1"));
}
