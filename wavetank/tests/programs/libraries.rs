//! The programs in `quality/found` still show the bugs of published libraries, without wavetank.

use std::{path::Path, process::Command};

use crate::{
    any_language::{go, runs, workspace},
    needs,
};

/// The same faults show with the library alone.
#[test]
#[ignore = "needs go, and etcd's library"]
fn the_bugs_of_etcds_raft_reproduce_without_the_simulator() {
    let mut go = go("quality/found/etcd-raft");
    let output = go.args(["run", "main.go"]).output().expect("there is Go");
    let shown = String::from_utf8_lossy(&output.stdout);
    let lines = shown.lines().collect::<Vec<_>>();
    let [left_twice, refuses_snapshot, panics, stale_read, unwritten, old_reply] = lines[..] else {
        panic!("{output:?}")
    };
    assert!(left_twice.ends_with("panic: can't leave a non-joint config"), "{left_twice}");
    assert!(refuses_snapshot.ends_with("refuses the snapshot: yes"), "{refuses_snapshot}");
    assert!(panics.contains("panic: unexpected error getting unapplied entries"), "{panics}");
    assert!(stale_read.ends_with("a stale read: yes"), "{stale_read}");
    assert!(unwritten.ends_with("an unwritten entry: yes"), "{unwritten}");
    assert!(old_reply.ends_with("confirms a read: yes"), "{old_reply}");
}

/// Servers that should agree have applied different commands.
#[test]
#[ignore = "needs gcc and libraft"]
fn the_bugs_of_canonicals_raft_reproduce_without_the_simulator() {
    needs::program("gcc");
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("c-raft");
    let mut gcc = Command::new("gcc");
    gcc.args(["-std=c11", "-Wall", "-Wextra", "-Werror"]).arg(workspace("quality/found/c-raft/main.c"));
    assert!(gcc.args(["-lraft", "-o"]).arg(&program).status().expect("there is gcc").success());
    assert_shows(
        &mut Command::new(program),
        &[
            "server 3 has applied B, and server 1 AC",
            "server 1 has applied A, and server 3 BC",
            "server 1 has applied ACD, and server 2 ABD",
            "no leader in 100 rounds",
            "server 3 leads term 4, and server 2 term 4",
        ],
    );
}

#[test]
#[ignore = "needs python3"]
fn the_bugs_of_pysyncobj_reproduce_without_the_simulator() {
    let version = "from pysyncobj.version import VERSION; assert VERSION == '0.3.17'";
    assert!(runs("python3", &["-c", version]), "this test needs PySyncObj 0.3.17");
    assert_shows(
        Command::new("python3").arg("-B").arg(workspace("quality/found/pysyncobj/main.py")),
        &[
            "350 have succeeded, 345 are left after a crash",
            "0 of 200 commands after a minute, 200 after a log compaction",
            "6 have succeeded, 5 are committed",
            "5 have succeeded, 0 are left after two crashes",
        ],
    );
}

#[test]
#[ignore = "needs go, etcd's source, python3 and strace"]
fn the_bugs_of_raftexample_reproduce_without_the_simulator() {
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("raftexample");
    let mut go = go("quality/found/raftexample");
    go.args(["build", "-o"]).arg(&program).arg("go.etcd.io/etcd/contrib/raftexample");
    assert!(go.status().expect("there is Go").success(), "is golang-etcd-server-dev installed?");
    let mut python = Command::new("python3");
    python.arg("-B").arg(workspace("quality/found/raftexample/bugs.py")).arg(program);
    let output = python.output().expect("there is Python");
    let shown = String::from_utf8_lossy(&output.stdout);
    for proof in ["cannot create dir for wal", "failed to read WAL", "never listens", "is out of range"] {
        assert!(shown.contains(proof), "{proof}: {output:?}");
    }
}

/// Runs a program that prints a line for each bug: its name, a colon and this proof.
fn assert_shows(program: &mut Command, proofs: &[&str]) {
    let output = program.output().expect("it can be started");
    let shown = String::from_utf8_lossy(&output.stdout);
    let shown = shown.lines().filter_map(|line| line.split_once(": ")).map(|(_, proof)| proof);
    assert_eq!(shown.collect::<Vec<_>>(), proofs, "{output:?}");
}
