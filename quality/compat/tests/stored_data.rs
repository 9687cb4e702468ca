//! Opens what released versions have written. `released/` has an archive for each of them, made by
//! `quality/compat/record`.

#[path = "stored_data/replica.rs"]
mod replica;

use std::{
    fs,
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
    assert!(3 <= count, "only {count} releases have data");
}

/// Runs the command in a folder. It has to end with one of these exit codes.
fn wavetank(folder: &Path, arguments: &[&str], codes: &[i32]) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_compat"));
    let output = command.args(arguments).current_dir(folder).stdin(Stdio::null()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(codes.contains(&output.status.code().unwrap()), "{arguments:?}: {}\n{said}", output.status);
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
            // 2: the code has changed since the search was saved, and it has to begin again.
            let search = ["exhaust", "scenarios/scopes/joint_configuration.ron", "--output", "searched"];
            wavetank(folder, &search, &[0, 2]);
        }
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

#[test]
fn replicas_are_recorded() {
    if let Some(folder) = std::env::var_os("PROMISES_RECORD") {
        replica::record(Path::new(&folder));
    }
}
