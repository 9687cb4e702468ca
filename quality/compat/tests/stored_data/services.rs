//! Services and their files, as users of each release have them. These tests compile servers, so the
//! per-commit CI skips them.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

use std::{fs, path::Path, process::Command};

use crate::{for_each_release_with, json::assert_fields_remain, succeed, unpack, wavetank};

/// Builds the service in `folder` with today's Go module.
fn build(folder: &Path, flags: &[&str]) {
    wavetank(folder, &[&["go", "build"], flags, &["."]].concat(), &[0]);
}

#[test]
#[ignore = "needs go"]
fn an_executable_of_an_earlier_release_has_to_be_built_again() {
    let (first, last) = (unpack("8a12f1d9"), unpack("e1fa8d0a"));
    let notes = &first.path().join("notes");
    for release in [&first, &last] {
        let mut old_build = Command::new(release.path().join("go-module/wavetank-go"));
        succeed(old_build.args(["build", "-o", "notes", "."]).current_dir(notes));
        let said = wavetank(notes, &["explore", "./notes", "--seeds", "1"], &[2]);
        assert!(said.contains("another version of wavetank. Build it again"), "{said}");
    }
}

#[test]
#[ignore = "needs go"]
fn saved_runs_and_scenarios_of_a_service_are_played() {
    for_each_release_with("notes", |release| {
        let notes = &release.join("notes");
        build(notes, &["-o", "notes"]);
        wavetank(notes, &["replay", "run.ron"], &[0, 3]);
        let said = wavetank(notes, &["run", "lost_write.ron", "./notes no-sync"], &[1]);
        assert!(said.contains("Linearizability violated"), "{said}");
        wavetank(notes, &["run", "lost_write.ron", "./notes"], &[0]);
    });
}

#[test]
#[ignore = "needs go"]
fn known_failures_of_version_1_excuse_a_crash() {
    for_each_release_with("notes", |release| {
        let notes = &release.join("notes");
        build(notes, &["-o", "notes"]);
        let explore = ["explore", "./notes panics", "--seeds", "6", "--shrink", "0"];
        wavetank(notes, &explore, &[1]);
        // 3: every run ends in the known failure.
        wavetank(notes, &[&explore[..], &["--known", "known.ron"]].concat(), &[0, 3]);
    });
}

#[test]
#[ignore = "needs go"]
fn a_stored_preemption_holds_its_goroutine() {
    for_each_release_with("preempt.ron", |release| {
        // Outside the release's Go module, the source is built with today's.
        let source = &release.join("source");
        fs::rename(release.join("go-module/service/testdata/store"), source).unwrap();
        fs::write(source.join("go.mod"), "module store\ngo 1.25\n").unwrap();
        build(source, &["-o", release.join("store").to_str().unwrap()]);
        let said = wavetank(release, &["run", "preempt.ron", "./store", "--trace"], &[0]);
        assert!(said.contains("preempted before the rename"), "{said}");
    });
}

#[test]
#[ignore = "needs go"]
fn settings_coverage_and_known_failures_of_version_2_are_read() {
    for_each_release_with("setting", |release| {
        let folder = &release.join("setting");
        build(folder, &["-cover", "-o", "setting"]);
        wavetank(folder, &["run", "sound.ron", "./setting"], &[0]);
        wavetank(folder, &["run", "broken.ron", "./setting"], &[1]);
        wavetank(folder, &["merge", "explored", "--shrink", "0"], &[1]);
        wavetank(folder, &["merge", "explored", "--known", "known.ron", "--coverage", "new.out"], &[0]);
        // Zeros before the first line number mark a profile as wavetank's. Earlier releases wrote none.
        let read = |name| fs::read_to_string(folder.join(name)).unwrap().replacen(".go:0000", ".go:", 1);
        assert_eq!(read("new.out"), read("cover.out"));
        let said = wavetank(folder, &["merge", "explored", "--known", "known.ron", "--json"], &[0]);
        assert_fields_remain(&folder.join("merge.json"), &said);
    });
}

#[test]
#[ignore = "needs rustc and python3"]
fn binaries_run_with_their_service_files_and_clients() {
    for_each_release_with("binary", |release| {
        let folder = &release.join("binary");
        succeed(Command::new("rustc").args(["--edition=2024", "-o", "store", "main.rs"]).current_dir(folder));
        // This store has a fixed primary.
        wavetank(folder, &["explore", "./service.ron", "--seeds", "1", "--without", "lost_server"], &[0]);
        wavetank(folder, &["replay", "run.ron"], &[0, 3]);
        if folder.join("lost_write.ron").exists() {
            wavetank(folder, &["run", "lost_write.ron", "--implementation", "./no_sync.ron"], &[1]);
            wavetank(folder, &["run", "lost_write.ron", "--implementation", "./service.ron"], &[0]);
        }
        if folder.join("dump").exists() {
            wavetank(folder, &["check", "dump/history.jsonl"], &[0]);
            wavetank(folder, &["replay", "1", "./service.ron", "--without", "all", "--dump", "new"], &[0]);
            assert_files_remain(&folder.join("dump"), &folder.join("new"));
        }
    });
}

fn assert_files_remain(old: &Path, new: &Path) {
    assert!(new.exists(), "{} is no longer written", new.display());
    // The content of a disk depends on the run.
    if old.is_dir() && !old.ends_with("disk") {
        for entry in fs::read_dir(old).unwrap() {
            let name = entry.unwrap().file_name();
            assert_files_remain(&old.join(&name), &new.join(&name));
        }
    }
}
