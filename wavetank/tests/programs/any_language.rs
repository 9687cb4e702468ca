//! A Raft in another language runs in the simulator, its bugs are found, and a program that
//! misbehaves is told so.

use std::{
    env, fs,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use rayon::prelude::*;

use wavetank::{harness::Harness, process::branches};
use wavetank_sim::{
    implementation,
    run::{Keep, Verdict, run_seed_of},
};

use crate::{
    examples, found, needs,
    operations::{
        self,
        Proof::{self, Branch, Trace},
    },
};

pub(crate) fn runs(program: &str, arguments: &[&str]) -> bool {
    Command::new(program).args(arguments).output().is_ok_and(|output| output.status.success())
}

/// A file or folder of the workspace.
pub(crate) fn workspace(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

/// The `go` command in this folder, with etcd's library where Debian has put it.
pub(crate) fn go(folder: &str) -> Command {
    needs::program("go");
    let mut go = Command::new("go");
    go.current_dir(workspace(folder)).envs([("GO111MODULE", "off"), ("GOPATH", "/usr/share/gocode")]);
    go
}

/// Builds the program on etcd's library.
pub(crate) fn etcd_raft() -> String {
    needs::program("go");
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("etcd-raft");
    let folder = workspace("examples/etcd-raft");
    let built = Command::new("go").current_dir(folder).args(["build", "-o"]).arg(&program).status();
    assert!(built.expect("there is Go").success(), "is Go as new as the example's go.mod requires?");
    program.display().to_string()
}

/// Builds the same program on version 3.4, which has the bugs in `quality/found/etcd-raft`.
fn old_etcd_raft() -> String {
    needs::program("go");
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("etcd-raft-3.4");
    let built = Command::new(workspace("quality/found/etcd-raft/adapter/build")).arg(&program).status();
    assert!(built.expect("there is Bash").success(), "is golang-etcd-server-dev installed?");
    program.display().to_string()
}

fn with_etcds_known_failures(program: &str) -> Harness {
    let harness = Harness::implementation(wavetank_built_in::piped(program));
    harness.known_failures(workspace("examples/etcd-raft/known.ron"))
}

/// Puts this Python into a file, and says how it is run.
fn python(name: &str, source: &str) -> String {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("any_language");
    fs::create_dir_all(&folder).expect("there is room");
    let file = folder.join(name);
    fs::write(&file, source).expect("there is room");
    format!("python3 {}", file.display())
}

/// How the run of a seed came out.
fn verdict(program: &str, seed: u64) -> String {
    run_seed_of(
        &wavetank_built_in::find(&[program.to_owned()]).expect("it is a program")[0],
        seed,
        Keep::default(),
    )
    .verdict
    .to_string()
}

#[test]
#[ignore = "needs python3"]
fn a_program_shows_what_conditions_need_unless_it_omits_its_leader() {
    let harness = |name, edits| {
        Harness::implementation(wavetank_built_in::piped(&python(name, &examples::python(edits))))
    };
    crate::conditions::assert_sight(&harness("sight.py", &[]), crate::conditions::Shows::Raft);

    let steps = "elect(n1), settle, expect(not(follows(n2, n1)))";
    let failure =
        harness("no_leader.py", &[("leader=self.leader,", "")]).try_play(steps).unwrap_err().to_string();
    assert!(failure.contains("does not report whom a server follows"), "{failure}");
}

#[test]
#[ignore = "needs python3"]
fn a_raft_in_python_passes() {
    let harness =
        Harness::implementation(wavetank_built_in::piped(&python("raft.py", &examples::python(&[]))));
    // It has neither, and a dozen runs do not show everything.
    let idle = ["ConfigurationSafety", "SnapshotDurability", "PreVoteQuorum", "transfer", "CatchUp"];
    idle.into_iter().fold(harness, Harness::allow_idle).seeds(0..12).run();
}

#[test]
#[ignore = "needs python3"]
fn a_program_may_begin_with_commit_index_0_and_a_new_term() {
    let forgets = examples::python(&[
        ("self.commit = start[\"commit\"]", "self.commit = 0"),
        ("self.term = start[\"term\"]", "self.term = start[\"term\"] + 1"),
        ("self.vote = start[\"vote\"]", "self.vote = None"),
    ]);
    let program = python("forgets", &forgets);
    for seed in 0..6 {
        assert_eq!(verdict(&program, seed), "pass");
    }
}

/// Gives the Raft in Python a database, which survives a crash. `saved` is what it writes after it has applied entries.
fn with_database(saved: &str) -> String {
    let answers = "    print(json.dumps(servers[event[\"server\"]].handle(event)), flush=True)";
    let answers_with_database = r#"    server = servers[event["server"]]
    answer = server.handle(event)
    if "start" in event:
        answer["supports"] = ["apply"]
        if server.term == 0:
            disks.pop(server.id, None)  # A new run has begun.
        server.database = disks.get(server.id, {"index": 0, "state": 0})
    if "apply" in event:
        before, index = server.database, event["apply"]
        state = before["state"]
        for entry in server.log[before["index"] + 1:index + 1]:
            state = zlib.crc32(json.dumps(entry).encode(), state)
        server.database = {"index": index, "state": state}
        disks[server.id] = SAVED
    answer["applied"] = server.database
    print(json.dumps(answer), flush=True)"#;
    examples::python(&[
        ("import sys", "import sys, zlib"),
        ("servers = {}", "servers, disks = {}, {}"),
        (answers, &answers_with_database.replace("SAVED", saved)),
    ])
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_names_a_wrong_index_for_its_database_is_found() {
    let correct = python("database.py", &with_database("server.database"));
    (0..5).for_each(|seed| assert_eq!(verdict(&correct, seed), "pass", "seed {seed}"));
    // The index reaches the disk before the state.
    let early = python("early_index.py", &with_database("{**before, \"index\": index}"));
    let found = (0..20).map(|seed| verdict(&early, seed)).find(|verdict| verdict != "pass");
    assert!(found.as_ref().is_some_and(|found| found.contains("StateMachineSafety")), "{found:?}");
}

#[test]
#[ignore = "needs python3 and node"]
fn the_examples_pass_the_exam() {
    needs::program("node");
    for program in [&python("right.py", &examples::python(&[])), "node ../examples/js-raft/raft.js"] {
        let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        let output = wavetank.args(["exam", program, "--until", "0"]).output().expect("the command is there");
        let page = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && page.contains(" passed, 0 failed, "), "{page}");
        assert!(page.lines().count() <= 20, "{page}");
        // Neither example has pre-votes, so it must not pass a question about them.
        let pre_votes = page.lines().find(|line| line.contains(" pre-votes: ")).expect("there is a row");
        assert!(!pre_votes.contains("passed"), "{page}");
    }
}

/// The questions about pre-votes and joint consensus have their mutants in this Raft. If it did not pass
/// one of them, the failure of the mutant would prove nothing.
#[test]
#[ignore = "needs node"]
fn the_raft_with_joint_consensus_passes_the_exam() {
    needs::program("node");
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    wavetank.args(["exam", "node ../quality/rafts/joint-raft.js", "--until", "0"]);
    let output = wavetank.output().expect("the command is there");
    let page = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{page}");
    // Four questions need a leader that sends a snapshot without first probing the follower's log, and one
    // needs a read that is forwarded twice.
    assert!(page.contains(" passed, 0 failed, 5 not reached, 0 not supported"), "{page}");
}

#[test]
#[ignore = "needs python3"]
fn shrinking_shows_what_it_has_and_says_if_it_ends_early() {
    let votes_twice = examples::python(&[("self.vote in (None, candidate) and ", "")]);
    let sleeps = ("for line in sys.stdin:\n", "import time\nfor line in sys.stdin:\n    time.sleep(0.01)\n");
    let slow = examples::edited(&votes_twice, &[sleeps]);
    let [long, short] =
        ["long", "short"].map(|name| format!("{}/votes_twice_{name}.ron", env!("CARGO_TARGET_TMPDIR")));
    let script = "campaign(n1), campaign(n2), deliver(to: n3)";
    let text =
        format!("Scenario(story: \"s\", cluster: (pre_vote: false), breaks: Votes, script: [{script}])");
    fs::write(&long, text).expect("there is room");
    let shrink = |program: &str, more: &[&str]| {
        let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        wavetank.args(["shrink", &long, "--save", &short, "--implementation", program]).args(more);
        let output = wavetank.output().expect("the command is there");
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    let fast = python("votes_twice", &votes_twice);
    for (runs, said) in [("1", r#""ended_early":true"#), ("100000", r#""ended_early":false"#)] {
        let json = shrink(&fast, &["--json", "--runs", runs]);
        assert!(json.contains(said) && json.contains("votes_twice_short.ron"), "{json}");
    }
    let mut slowly = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    slowly.args(["shrink", &long, "--save", &short, &python("votes_twice_slowly", &slow)]);
    let mut slowly =
        slowly.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command is there");
    let mut progress = BufReader::new(slowly.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    let is_shown = progress.any(|line| line.ends_with("Ctrl-C or --shrink TIME"))
        && progress.any(|line| line.starts_with("best result so far"))
        && progress.any(|line| line.starts_with("  campaign(n"));
    assert!(runs("sh", &["-c", &format!("kill -s INT {}", slowly.id())]));
    let report = slowly.wait_with_output().expect("it ends");
    assert!(
        is_shown && String::from_utf8_lossy(&report.stdout).contains("shrinking stopped early"),
        "{report:?}"
    );
}

#[test]
#[ignore = "needs python3"]
fn a_program_is_upgraded_to_another() {
    let [old, new] =
        ["old.py", "new.py"].map(|name| wavetank_built_in::piped(&python(name, &examples::python(&[]))));
    let upgrade = implementation::upgrade(old, new, implementation::Upgrade::ThereAndBack);
    let run = |seed| run_seed_of(&upgrade, seed, Keep::default());
    let reports = (0..6_u64).into_par_iter().map(run).collect::<Vec<_>>();
    for report in &reports {
        assert_eq!(report.verdict, Verdict::Pass);
    }
    assert!(reports.iter().any(|report| 0 < report.faults["upgrade"].effective));
}

/// The adapter does not work around this bug. About one run in ten shows it.
#[test]
#[ignore = "needs go, and etcd's library"]
fn a_leader_of_etcds_raft_leaves_a_joint_configuration_twice() {
    let program = old_etcd_raft();
    assert!((0..100).any(|seed| verdict(&program, seed).contains("can't leave a non-joint config")));
}

#[test]
#[ignore = "needs go, and etcd's library"]
fn etcds_own_raft_passes_with_members_that_change_and_snapshots() {
    let program = etcd_raft();
    // A couple of dozen runs do not show everything.
    let harness = with_etcds_known_failures(&program).seeds(10..34);
    let summary = harness.allow_idle("transfer").run();
    let reached = [
        "joint_entered",
        "joint_left_on_request",
        "snapshot_installed",
        "learner_promoted",
        "member_updated",
    ];
    for branch in reached {
        assert!(summary.branches.points.contains_key(branch), "{branch} is not in {:?}", summary.branches);
    }
    operations::assert_used(OPTIONAL_INPUTS, &summary, &wavetank_built_in::piped(&program));
}

/// A program may support snapshots alone.
#[test]
#[ignore = "needs go, and etcd's library"]
fn snapshots_need_no_changes_of_members() {
    let program = etcd_raft();
    let script = Path::new(env!("CARGO_TARGET_TMPDIR")).join("only_snapshots.sh");
    let answers = r#"s/"members_change":true/"members_change":false/; s/"supports":\[/&"snapshots",/"#;
    fs::write(&script, format!("{program} | sed -u '{answers}'")).expect("there is room");
    let program = format!("sh {}", script.display());
    let harness = with_etcds_known_failures(&program).seeds(0..12);
    let idle = ["ConfigurationSafety", "transfer", "torn_sector"];
    let summary = idle.into_iter().fold(harness, Harness::allow_idle).run();
    assert_eq!(summary.changes, 0);
    assert!(summary.branches.points.contains_key("snapshot_installed"), "{:?}", summary.branches);
}

/// The inputs that a program need not support.
const OPTIONAL_INPUTS: &[(&str, Proof)] = &[
    ("Campaign", Branch("campaign_accepted")),
    ("Transfer", Branch("transfer_accepted")),
    ("Change", Branch("change_accepted")),
    ("Read", Trace("reads at index")),
    ("Applied", Branch(branches::APPLIED_LATER)),
    ("ForgetLeader", Branch("leader_forgotten")),
    ("Unreachable", Branch("peer_taken_for_unreachable")),
    ("Snapshot", Branch(branches::TAKEN)),
    ("Compact", Branch(branches::COMPACTED)),
    ("Sent", Branch(branches::SENT)),
    // Whoever waits for a newer snapshot is told so when there is one.
    ("Lost", Branch(branches::TAKEN_FOR_A_NEWCOMER)),
];

/// What was found in it is still there, and the core survives it.
#[test]
#[ignore = "needs go, and etcd's library"]
fn the_core_lacks_the_bugs_found_in_etcds_raft() {
    let program = old_etcd_raft();
    found::assert_only_in(wavetank_built_in::piped(&program), "etcd-raft");
}

#[test]
#[ignore = "needs python3"]
fn protocol_violations_of_a_program_are_reported() {
    let raft = examples::python(&[]);
    for (name, source, reason) in [
        ("ends.py", "import sys; sys.exit('I have had enough')", "I have had enough"),
        ("greets.py", "while input(): print('Hello', flush=True)", "answer: Hello"),
        ("greets_once.py", &format!("print('Hello', flush=True)\n{raft}"), "answer: Hello"),
        (
            "says_more.py",
            &examples::python(&[("flush=True)", "flush=True); print('debug', flush=True)")]),
            "standard output is reserved for answers",
        ),
        (
            "answers_stop.py",
            &examples::python(&[(
                "continue",
                "print('{\"role\":\"follower\",\"term\":0,\"commit\":0}', flush=True); continue",
            )]),
            "the program must not answer `stop`",
        ),
        (
            "commits.py",
            "while line := input():\n  if 'stop' not in line: print('{\"role\":\"follower\",\"term\":0,\"commit\":7}', flush=True)",
            "the commit index is 7, but the log ends at index 0",
        ),
    ] {
        let verdict = verdict(&python(name, source), 0);
        assert!(verdict.contains(reason), "{verdict}");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_removes_a_committed_entry_has_a_bug_and_no_panic() {
    let commits = r#"self.commit = max(self.commit, min(request["commit"], same_up_to))"#;
    let source = examples::python(&[(commits, &format!("self.commit and self.write(0, []); {commits}"))]);
    let program = wavetank_built_in::piped(&python("forgets.py", &source));
    let Verdict::Fail(violation) = run_seed_of(&program, 0, Keep::default()).verdict else {
        panic!("the bug is not found");
    };
    assert_eq!(violation.check, "Monotonic", "{violation}");
    assert!(violation.ends_process(), "its state would be shown as the one after the removal");
    assert_eq!(violation.about.indexes.first().map(|index| index.0), Some(1), "{violation}");
}

#[test]
fn a_program_that_is_not_there_is_a_wrong_argument_and_no_failed_run() {
    for (program, reason) in [
        ("./nothing-here --fast", "cannot be started: no such file"),
        ("sh ./nothing-here.sh", "cannot be started. It reported:\n"),
        ("./Cargo.toml", "cannot be started: permission denied"),
        (
            r#"sh -c 'read -r _; echo "{\"fail\":{\"check\":\"Start\",\"message\":\"no key\"}}"; cat' ./raft"#,
            "cannot be started. It reported:\nno key",
        ),
        // It is there, and finds that something else is missing.
        ("sh -c 'echo no module named tides >&2; exit 3' ./raft", "It reported:\nno module named tides"),
    ] {
        let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        let output = wavetank.args(["explore", "--implementation", program]).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(2), "{error}");
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_program_may_be_in_a_folder_with_a_space() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("a folder");
    fs::create_dir_all(&folder).expect("there is room");
    let file = folder.join("raft.py").display().to_string();
    fs::write(&file, examples::python(&[])).expect("there is room");
    for path in [format!("'{file}'"), file.replace(' ', "\\ ")] {
        let program = format!("python3 {path}");
        let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
        let output = wavetank.args(["replay", "3", "--implementation", &program]).output().unwrap();
        assert!(output.status.success(), "{program}: {output:?}");
    }
}
