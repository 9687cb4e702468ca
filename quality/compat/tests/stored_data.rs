//! Opens what released versions have written. `released/` has an archive for each of them, made by
//! `quality/compat/record`.

#[path = "stored_data/replica.rs"]
mod replica;

use std::{
    cell::Cell,
    env, fs,
    path::Path,
    process::{Command, Stdio},
};

use tempfile::TempDir;

/// Calls `open` with the unpacked archive of each release.
fn for_each_release(open: impl Fn(&Path)) {
    let archives = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/released")).unwrap();
    let archives = archives.map(|file| file.unwrap().path());
    let mut count = 0;
    for archive in archives.filter(|archive| archive.to_str().unwrap().ends_with(".tar.gz")) {
        println!("opening {}", archive.display());
        let folder = TempDir::new().unwrap();
        let unpacks = Command::new("tar").arg("-xzf").arg(&archive).arg("-C").arg(folder.path()).status();
        assert!(unpacks.unwrap().success());
        open(folder.path());
        count += 1;
    }
    assert!(4 <= count, "only {count} releases have data");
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
    for_each_release(|folder| {
        // 3: the run differs now, because the core or the simulator has changed since.
        wavetank(folder, &["replay", "run.ron"], &[0, 3]);
        wavetank(folder, &["run", "scenarios"], &[0]);
        wavetank(folder, &["check", "history.jsonl"], &[0]);
        wavetank(folder, &["diff", "trace.jsonl", "scenarios/leadership_is_handed_over.ron"], &[0, 1]);
        wavetank(folder, &["merge", "explored"], &[0]);
        if folder.join("searched").exists() {
            let search = ["exhaust", "scenarios/scopes/joint_configuration.ron", "--output", "searched"];
            let said = wavetank(folder, &search, &[0, 2]);
            // If the code has changed since the search was saved, it has to begin again.
            let is_outdated =
                said.contains("its behavior may differ") || said.contains("the code has changed");
            assert!(is_outdated || said.contains("every run in this scope passed"), "{said}");
        }
    });
}

/// Calls `open` with each release that has this file. The first releases have fewer kinds of files.
fn for_each_release_with(file: &str, open: impl Fn(&Path)) {
    let is_found = Cell::new(false);
    for_each_release(|folder| {
        if folder.join(file).exists() {
            open(folder);
            is_found.set(true);
        }
    });
    assert!(is_found.get(), "no release has {file}");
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
fn logs_and_snapshots_are_recovered() {
    for_each_release(replica::recover);
}

#[test]
fn messages_and_snapshots_are_received() {
    for_each_release(replica::receive);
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
