//! A run whose program is killed from outside has no verdict.

use serde_json::Value;

use super::{
    Told,
    sandbox::{READS, Sandbox},
};

/// A correct Raft that is killed at a proposal if the file `fuse` exists, which it removes.
fn raft_with_fuse(sandbox: &Sandbox, name: &str, fuse: &str) -> String {
    let kill = format!(
        "{READS}    import os\n    if 'propose' in event and os.path.exists('{fuse}'):\n        \
         os.remove('{fuse}'); os.kill(os.getpid(), 9)\n"
    );
    sandbox.raft(name, &[(READS, &kill)])
}

fn explore(sandbox: &Sandbox, raft: &str, folder: &str) -> Told {
    sandbox.wavetank(&[
        "explore",
        raft,
        "--seeds=2",
        "--without=all",
        "--threads=1",
        "--json",
        "--output",
        folder,
    ])
}

#[test]
#[ignore = "needs python3"]
fn a_killed_seed_runs_again_when_the_search_resumes() {
    let sandbox = Sandbox::with_python("killed-seed");
    let raft = raft_with_fuse(&sandbox, "raft.py", "fuse");
    let undisturbed = explore(&sandbox, &raft, "undisturbed").exited(0).last_json();
    sandbox.write("fuse", "");
    explore(&sandbox, &raft, "night").exited(3).says("killed from outside");
    sandbox.wavetank(&["merge", "night"]).exited(3).says("killed from outside");
    let killed = sandbox.read("night/explored.jsonl");

    // The second time, the new result is read from the folder.
    for _ in 0..2 {
        let resumed = explore(&sandbox, &raft, "night").exited(0).last_json();
        assert!(resumed["hash"].is_string(), "{resumed}");
        assert_eq!((&resumed["hash"], &resumed["passed"]), (&undisturbed["hash"], &undisturbed["passed"]));
    }
    sandbox.wavetank(&["merge", "night"]).exited(0);

    sandbox.write("night/explored.jsonl", &String::from_iter(killed.lines().map(as_failure)));
    sandbox.wavetank(&["merge", "night"]).exited(3).says("killed from outside");
    explore(&sandbox, &raft, "night").exited(0);
}

/// A line of results as the first release wrote it, in which a killed run is a failure.
fn as_failure(line: &str) -> String {
    let mut block: Value = serde_json::from_str(line).unwrap();
    if block.as_object_mut().unwrap().remove("ended_by_host").is_some() {
        let mut outcome = block["summary"]["inconclusive"].as_array_mut().unwrap().remove(0);
        let message = outcome["verdict"]["inconclusive"].take();
        let violation = serde_json::json!({"check": "Unsupported", "event": 1, "message": message, "about": {"kind": "host"}});
        outcome["verdict"] = serde_json::json!({"fail": violation});
        block["summary"]["failed"] = vec![outcome].into();
    }
    format!("{block}\n")
}

#[test]
#[ignore = "needs python3"]
fn a_single_kill_of_either_build_makes_a_comparison_inconclusive() {
    let sandbox = Sandbox::with_python("killed-build");
    let [old, new] = ["old", "new"].map(|name| raft_with_fuse(&sandbox, &format!("{name}.py"), name));
    let diff = ["diff", "--implementation", &old, "--with", &new, "--no-exam", "--seeds=2", "--without=all"];
    for fuse in ["old", "new"] {
        sandbox.write(fuse, "");
        sandbox.wavetank(&diff).exited(3).says("killed from outside");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_killed_question_is_no_question_that_was_not_reached() {
    let sandbox = Sandbox::with_python("killed-question");
    let raft = raft_with_fuse(&sandbox, "raft.py", "fuse");
    sandbox.write("fuse", "");
    let exam = ["exam", &raft, "--only=no-write", "--only=lone-voter-never-commits"];
    sandbox.wavetank(&exam).exited(3).says("killed from outside");
}

#[test]
#[ignore = "needs python3"]
fn a_killed_run_is_no_sign_of_nondeterminism_and_nothing_to_shrink() {
    let sandbox = Sandbox::with_python("killed-scenario");
    let raft = raft_with_fuse(&sandbox, "raft.py", "fuse");
    let script = r#"elect(n1), settle, put(key: "x", value: "1"), settle, expect(answer(c1, "written"))"#;
    sandbox.write("write.ron", &format!("Scenario(story: \"A write.\", script: [{script}])"));
    for words in [&["replay", "--check-determinism"][..], &["shrink"], &["explain"], &["export"]] {
        sandbox.write("fuse", "");
        sandbox.wavetank(&[words, &["write.ron", "--implementation", &raft]].concat()).exited(3);
    }
}
