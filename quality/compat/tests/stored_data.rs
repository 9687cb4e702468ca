//! Opens what released versions have written. `released/` has an archive for each of them, made by
//! `quality/compat/record`.

#[path = "stored_data/replica.rs"]
mod replica;
#[path = "stored_data/json.rs"]
mod json;
#[path = "stored_data/services.rs"]
mod services;

use std::{
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use tempfile::TempDir;

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/released");

fn succeed(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
}

fn unpack(release: &str) -> TempDir {
    let folder = TempDir::new().unwrap();
    succeed(Command::new("tar").args(["-xzf", &format!("{RELEASED}/{release}.tar.gz")]).current_dir(&folder));
    folder
}

/// Calls `open` with the unpacked archive of each release that has this file.
fn for_each_release_with(file: &str, open: impl Fn(&Path)) {
    let mut is_found = false;
    let mut count = 0;
    for archive in fs::read_dir(RELEASED).unwrap() {
        let name = archive.unwrap().file_name().into_string().unwrap();
        let Some(release) = name.strip_suffix(".tar.gz") else { continue };
        let folder = unpack(release);
        count += 1;
        if folder.path().join(file).exists() {
            println!("opening {release}");
            open(folder.path());
            is_found = true;
        }
    }
    assert!(11 <= count, "only {count} releases have data");
    assert!(is_found, "no release has {file}");
}

/// Runs the command in a folder. It has to end with one of these exit codes. Returns all
/// that it prints.
fn wavetank(folder: &Path, arguments: &[&str], codes: &[i32]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_compat"));
    let output = command.args(arguments).current_dir(folder).stdin(Stdio::null()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(codes.contains(&output.status.code().unwrap()), "{arguments:?}: {}\n{said}", output.status);
    String::from_utf8_lossy(&output.stdout).into_owned() + &said
}

#[test]
fn files_of_the_command_are_read() {
    for_each_release_with("run.ron", |folder| {
        // 3: the run differs now, because the core or the simulator has changed since.
        wavetank(folder, &["replay", "run.ron"], &[0, 3]);
        wavetank(folder, &["run", "scenarios"], &[0]);
        wavetank(folder, &["check", "history.jsonl"], &[0]);
        wavetank(folder, &["diff", "trace.jsonl", "scenarios/leadership_is_handed_over.ron"], &[0, 1]);
        wavetank(folder, &["merge", "explored"], &[0]);
        if folder.join("searched").exists() {
            let search = ["model-check", "scenarios/scopes/joint_configuration.ron", "--output", "searched"];
            let said = wavetank(folder, &search, &[0, 2]);
            // If the code has changed since the search was saved, it has to begin again.
            let is_outdated =
                said.contains("its behavior may differ") || said.contains("the code has changed");
            assert!(is_outdated || said.contains("every run in this scope passed"), "{said}");
        }
    });
}

#[test]
fn short_terms_steered_scenarios_and_drains_are_read() {
    for_each_release_with("short_terms.ron", |folder| {
        wavetank(folder, &["replay", "short_terms.ron"], &[0, 3]);
        wavetank(folder, &["run", "steered.ron"], &[0]);
        wavetank(folder, &["check", "drained.txt"], &[0]);
        wavetank(folder, &["check", "quoted.txt"], &[1]);
        wavetank(folder, &["check", "quoted.txt", "--ignore-quotes"], &[0]);
    });
}

#[test]
fn workloads_are_measured() {
    for_each_release_with("workloads", |folder| {
        for workload in fs::read_dir(folder.join("workloads")).unwrap() {
            let workload = workload.unwrap().path();
            let said = wavetank(folder, &["costs", "--scenario", workload.to_str().unwrap()], &[0]);
            assert!(said.contains(workload.file_stem().unwrap().to_str().unwrap()), "{said}");
        }
    });
}

/// The examples of a release stand for the programs that its users have written.
#[test]
#[ignore = "needs python3 and node"]
fn programs_of_releases_pass_and_their_bugs_are_still_found() {
    for_each_release_with("votes_twice.py", |folder| {
        for program in ["python3 ./raft.py", "node ./raft.js"] {
            wavetank(folder, &["explore", program, "--seeds", "2"], &[0]);
        }
        let said = wavetank(folder, &["run", "votes_twice.ron"], &[1]);
        assert!(said.contains("Monotonic violated"), "{said}");
        let said = wavetank(folder, &["merge", "failed", "--shrink", "0"], &[1]);
        assert!(said.contains("violates Monotonic"), "{said}");
    });
}

#[test]
#[ignore = "needs python3"]
fn known_failures_of_versions_3_to_6_excuse_their_failures_and_no_others() {
    for_each_release_with("crash.ron", |folder| {
        let explore =
            |program, known| ["explore", program, "--seeds", "12", "--shrink", "0", "--known", known];
        wavetank(folder, &explore("python3 ./crashes.py", "crash.ron"), &[0]);
        wavetank(folder, &explore("python3 ./crashes.py", "question.ron"), &[1]);
        let ask =
            |known| ["exam", "python3 ./votes_twice.py", "--only", "second-vote-in-a-term", "--known", known];
        wavetank(folder, &ask("question.ron"), &[0]);
        wavetank(folder, &ask("crash.ron"), &[1]);
    });
}

#[test]
#[ignore = "needs python3"]
fn known_failures_of_a_whole_exam_still_excuse_its_questions() {
    for_each_release_with("exam.ron", |folder| {
        let exam = ["exam", "python3 ./votes_twice.py", "--until", "0", "--known", "exam.ron"];
        let said = wavetank(folder, &exam, &[0, 3]);
        // A later version may have more questions that this bug fails.
        assert!(said.contains("passed: ") || said.contains("another version of the exam"), "{said}");
        assert!(said.contains("Monotonic/vote-kept: "), "{said}");
    });
}

#[test]
fn all_shards_of_an_exploration_pass_together() {
    for_each_release_with("shard-1", |folder| {
        let said = wavetank(folder, &["merge", "shard-1", "shard-2", "--json"], &[0]);
        let summary: serde_json::Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
        assert_eq!(summary["seeds"], 6, "{said}");
    });
}

#[test]
fn scenarios_with_rules_for_messages_and_with_variants_pass() {
    for file in ["rules.ron", "variants.ron"] {
        for_each_release_with(file, |folder| _ = wavetank(folder, &["run", file], &[0]));
    }
}

#[test]
fn a_scenario_with_exact_steps_passes() {
    for_each_release_with("by_hand.ron", |folder| {
        wavetank(folder, &["run", "by_hand.ron"], &[0]);
    });
}

#[test]
#[ignore = "needs python3"]
fn programs_of_releases_keep_their_stores_and_traces() {
    for_each_release_with("store.ron", |folder| {
        wavetank(folder, &["run", "store.ron", "python3 ./declares.py"], &[0]);
    });
    for_each_release_with("trace", |release| {
        let folder = release.join("trace");
        let said = wavetank(&folder, &["run", "failover.ron", "python3 ./raft.py", "--trace"], &[0]);
        assert!(said.starts_with(&fs::read_to_string(folder.join("failover.trace")).unwrap()), "{said}");
    });
}

#[test]
fn logs_and_snapshots_are_recovered() {
    for_each_release_with("log", replica::recover);
}

#[test]
fn messages_and_snapshots_are_received() {
    for_each_release_with("messages.txt", replica::receive);
}

/// `quality/compat/record` names a folder, and keeps what is written there.
#[test]
fn new_files_of_a_replica_are_read() {
    if let Some(kept) = env::var_os("PROMISES_RECORD") {
        replica::record(Path::new(&kept));
    }
    // A replica writes to the log that it opens, so it gets other files than those that are kept.
    let folder = TempDir::new().unwrap();
    replica::record(folder.path());
    replica::recover(folder.path());
    replica::receive(folder.path());
}
