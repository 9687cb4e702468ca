//! Programs in other languages: how they are named, which ones a file may start, and what is said of
//! those that misbehave.

use std::{os::unix::fs::symlink, process::Command};

use super::{
    PASSES, file,
    sandbox::{READS, Sandbox, TWO_CANDIDATES, VOTES_TWICE, told},
    wavetank,
};

fn naming(program: &str) -> String {
    PASSES.replace("cluster:", &format!("implementation: {program:?}, cluster:"))
}

#[test]
fn a_file_starts_nothing_but_a_program_below_the_current_folder() {
    let (sandbox, outside) = (Sandbox::new("untrusted"), Sandbox::new("outside"));
    let marks = "#!/bin/sh\ntouch marked\n";
    sandbox.write_executable("own", "#!/bin/sh\n");
    outside.write_executable("other.sh", marks);
    symlink(outside.0.join("other.sh"), sandbox.0.join("link")).unwrap();
    sandbox.write_executable("sh", marks);
    sandbox.write_executable("tool", "#!/bin/sh\nexec \"$@\"\n");
    sandbox.write(".history", "touch marked\n");
    for (program, reason) in [
        ("touch ./marked", "inside the current folder"),
        ("rm ./own", "inside the current folder"),
        ("./own; touch marked", "need a shell"),
        ("./own $(touch marked)", "need a shell"),
        ("./own > marked", "need a shell"),
        ("LOG=1 ./own", "need a shell"),
        ("cd . && ./own", "need a shell"),
        ("sh -c 'touch marked' ./own", "may not pass flags to an interpreter"),
        ("./sh -c 'touch marked'", "may not pass flags to an interpreter"),
        ("python3 -u ./own", "may not pass flags to an interpreter"),
        ("deno run --allow-all ./own", "may not pass flags to an interpreter"),
        ("java -jar ./.history", "only run scripts"),
        ("sh ./bug.ron", "only run scripts"),
        ("./bug.ron", "may not execute itself"),
        ("../sandbox-outside/other.sh", "inside the current folder"),
        ("sh ../sandbox-outside/other.sh", "inside the current folder"),
        ("./link", "inside the current folder"),
        ("./tool touch marked", "only pass flags"),
        ("sh ./.history", "only run scripts"),
    ] {
        sandbox.write("bug.ron", &naming(program));
        let told = sandbox.wavetank(&["run", "bug.ron"]).exited(2);
        told.complains(reason).complains("wavetank run bug.ron --implementation ");
        assert!(!sandbox.0.join("marked").exists() && sandbox.0.join("own").exists(), "{program}");
    }
}

#[test]
fn a_file_that_a_pattern_has_named_is_not_started() {
    let sandbox = Sandbox::new("pattern");
    std::fs::create_dir(sandbox.0.join("report")).unwrap();
    sandbox.write("report/bug.ron", PASSES);
    for name in ["report/repeat.sh", "report/second.ron"] {
        sandbox.write_executable(name, "touch marked\n");
    }
    sandbox.wavetank(&["run", "report/bug.ron", "report/repeat.sh"]).exited(2);
    sandbox
        .wavetank(&["replay", "report/bug.ron", "report/second.ron"])
        .exited(2)
        .complains("is not an executable");
    sandbox.write("report/service.ron", "Service()");
    sandbox
        .wavetank(&["replay", "report/bug.ron", "report/service.ron"])
        .exited(2)
        .complains("refusing to start");
    assert!(!sandbox.0.join("marked").exists());
}

#[test]
fn no_subcommand_or_kind_of_file_starts_a_forbidden_program() {
    let sandbox = Sandbox::new("every-file");
    sandbox.write("bug.ron", &naming("touch ./marked"));
    sandbox.wavetank(&["replay", "3", "--save", "run.ron"]).exited(0);
    sandbox.wavetank(&["explore", "--seeds", "1", "--output", "night"]).exited(0);
    for name in ["run.ron", "night/explored.jsonl"] {
        sandbox.write(name, &sandbox.read(name).replace("raft-core", "touch ./marked"));
    }
    let subcommands =
        ["run", "replay", "shrink", "explain", "export", "model-check", "diff --with raft-core"];
    let lines = subcommands.map(|subcommand| format!("{subcommand} bug.ron"));
    for line in lines.iter().map(String::as_str).chain(["replay run.ron", "run run.ron", "merge night"]) {
        let told = sandbox.wavetank(&line.split(' ').collect::<Vec<_>>()).exited(2);
        told.complains(&format!("wavetank {line} --implementation 'touch ./marked'"));
        assert!(!sandbox.0.join("marked").exists(), "{line}");
    }
    sandbox.wavetank(&["merge", "night", "--implementation", "raft-core"]).exited(0);
    // The user may start anything.
    sandbox.wavetank(&["run", "bug.ron", "--implementation", "touch ./marked"]).exited(2);
    assert!(sandbox.0.join("marked").exists());
}

#[test]
#[ignore = "needs python3"]
fn a_file_starts_its_program_and_says_so() {
    let sandbox = Sandbox::with_python("trusted");
    sandbox.raft("a raft.py", &[]);
    // Without `#!`, a script is one for the shell.
    sandbox.write_executable("wrapper", "exec python3 './a raft.py'\n");
    for program in ["python3 './a raft.py' --fixed", "./wrapper"] {
        sandbox.write("bug.ron", &naming(program));
        let told = sandbox.wavetank(&["run", "bug.ron"]).exited(0);
        told.complains(&format!("bug.ron starts {program}\n"))
            .says(&format!("1 scenario on {program}: 1 passed"));
    }
    sandbox.write("old.ron", &format!("// Found in ./wrapper, which it breaks.\n{PASSES}"));
    sandbox.wavetank(&["run", "old.ron"]).exited(0).says("1 scenario on ./wrapper");
}

/// The next day, nobody remembers in which program a scenario was found.
#[test]
fn a_scenario_is_played_on_the_implementation_that_it_names() {
    let missing = file("of_a_file.ron", &naming("./not-there"));
    wavetank(&["run", &missing]).exited(2).complains("cannot start ./not-there");
    wavetank(&["run", &missing, "--implementation", "raft-core"]).exited(0);
    wavetank(&["replay", &file("of_another.ron", &naming("tides"))])
        .exited(2)
        .complains("tides")
        .complains("select a different implementation with --implementation")
        .complains("WAVETANK_SCENARIO");
}

#[test]
fn a_scenario_of_an_earlier_version_is_played_whatever_its_comment_names() {
    for name in ["tides", "./not-there", "touch ./marked", "raft-core, ./not-there"] {
        let old =
            file("of_an_earlier_version.ron", &format!("// Found in {name}, which it breaks.\n{PASSES}"));
        wavetank(&["run", &old]).exited(0).says("1 scenario on raft-core: 1 passed");
    }
}

#[test]
#[ignore = "needs python3"]
fn the_command_that_plays_a_found_scenario_names_a_program_that_the_file_may_not_start() {
    let sandbox = Sandbox::with_python("play-again");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]).replace("python3", "python3 -B");
    sandbox.write("long.ron", TWO_CANDIDATES);
    let told = sandbox.wavetank(&["shrink", "long.ron", &program, "--runs", "1"]).exited(1);
    told.says("wavetank run found/monotonic-long.ron --implementation 'python3 -B ./raft.py' --trace");
}

#[test]
fn every_subcommand_takes_each_spelling() {
    let sandbox = Sandbox::new("spellings");
    sandbox.write("leads.ron", PASSES);
    sandbox.write("scope.ron", "Scenario(story: \"s\", cluster: (voters: 1), may: (campaign: 1))");
    sandbox.write("history.txt", "0 :invoke :write 1\n0 :ok :write 1\n0 :invoke :read nil\n0 :ok :read 1\n");
    let passes = |line: String| sandbox.wavetank(&line.split(' ').collect::<Vec<_>>()).exited(0);
    let (exam, explore) = ("exam --only quorum-off-by-one", "explore --seeds 1 --output night");
    let timed =
        [exam, explore, "replay leads.ron", "shrink leads.ron", "explain leads.ron", "model-check scope.ron"];
    for line in timed {
        passes(format!("{line} raft-core --until 1h --threads 1"));
        passes(format!("{line} --implementation raft-core --until 1h"));
    }
    for line in ["run leads.ron", "export leads.ron"] {
        passes(format!("{line} raft-core --threads 1"));
    }
    for line in ["check history.txt", "merge night"] {
        passes(format!("{line} --until 1h --threads 1"));
        passes(format!("{line} --until 1h"));
    }
    // The last argument is not ignored.
    for line in timed.into_iter().chain(["run leads.ron", "export leads.ron"]) {
        let words = line.split(' ').chain(["./tides --high"]).collect::<Vec<_>>();
        sandbox.wavetank(&words).exited(2).complains("./tides --high cannot be started");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_is_named_wrongly_gets_a_hint_that_works() {
    let sandbox = Sandbox::with_python("hints");
    sandbox.raft("raft.py", &[]);
    sandbox.write("wrapper", "#!/bin/sh\nexec python3 raft.py\n");
    sandbox.write_executable("ready", "#!/bin/sh\n");
    sandbox.write("README.md", "# My Raft\n");
    sandbox.write("package", "!<arch>\n__.PKGDEF");
    sandbox.write("main.go", "package main\n");
    for (words, hint) in [
        (&["exam", "python3", "./raft.py"][..], "wavetank exam 'python3 ./raft.py'\n"),
        (
            &["exam", "python3", "raft.py", "--fast", "--json"],
            "wavetank exam 'python3 ./raft.py --fast' --json\n",
        ),
        (
            &["replay", "3", "--implementation", "python3", "raft.py"],
            "3 --implementation 'python3 ./raft.py'\n",
        ),
        (&["exam", "./ready", "--fast"], "wavetank exam './ready --fast'\n"),
        (&["exam", "python3 raft.py"], "an executable must contain a `/`: 'python3 ./raft.py'\n"),
        (&["explore", "--implementation", "python3 raft.py"], "a `/`: 'python3 ./raft.py'\n"),
        (&["exam", "LOG=1 python3 raft.py"], "a `/`: 'LOG=1 python3 ./raft.py'\n"),
        (&["exam", "cd . && python3 raft.py"], "a `/`: 'cd ./. && python3 raft.py'\n"),
        (&["exam", "go run ."], "a `/`: 'go run ./'\n"),
        (&["exam", "python3 -m tides"], "/python3 -m tides'\n"),
        (&["exam", "raft.py"], "a `/`: 'python3 ./raft.py'\n"),
        (&["exam", "./raft.py"], "interpreter in the command: 'python3 ./raft.py'\n"),
        (&["exam", "./wrapper"], "chmod +x ./wrapper\n"),
        (&["exam", "./README.md"], "a text file without a `#!` line. Pass an executable"),
        (&["exam", "./main.go"], "Build its package with `wavetank go build`"),
        (&["exam", "./package"], "this is a compiled library"),
        (&["replay", "./ready", "--seed", "48"], "Try: wavetank replay 48 ./ready\n"),
        (&["replay", "--seed=48", "./ready", "--trace"], "Try: wavetank replay 48 ./ready --trace\n"),
        (&["replay", "./README.md", "--seed", "48"], "unexpected argument '--seed'"),
        (&["explore", "./ready", "--seed-count", "5"], "a similar argument exists: '--seeds'"),
    ] {
        sandbox.wavetank(words).exited(2).complains(hint);
    }
    // These mistakes are other ones.
    for words in [["--until", "soon"], ["--only", "tides"], ["--untill", "5s"]] {
        let told = sandbox.wavetank(&[&["exam", "./ready"], &words[..]].concat()).exited(2);
        assert!(!told.stderr.contains("as a single argument"), "{told:?}");
    }
}

#[test]
#[ignore = "needs python3"]
fn ending_a_subprocess_needs_no_external_tool() {
    let sandbox = Sandbox::with_python("without-kill");
    let python = Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output().unwrap();
    symlink(String::from_utf8(python.stdout).unwrap().trim(), sandbox.0.join("python3")).unwrap();
    let program = sandbox.raft("raft.py", &[]);
    let mut exam = sandbox.command(&["exam", &program, "--only", "quorum-off-by-one"]);
    told(exam.env("PATH", &sandbox.0)).exited(0);
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_does_not_flush_is_asked_to() {
    let sandbox = Sandbox::with_python("flush");
    let program = sandbox.raft("raft.py", &[(", flush=True", "")]);
    let mut exam = sandbox.command(&["exam", &program]);
    told(exam.env("WAVETANK_ANSWER_SECONDS", "1")).exited(2).complains("make sure to flush standard output");
}

#[test]
fn an_answer_without_end_is_refused() {
    let sandbox = Sandbox::new("endless-line");
    let told = sandbox.wavetank(&["replay", "3", "cat /dev/zero", "--json"]).exited(1);
    told.says("the answer is longer than 64 MiB");
}

#[test]
#[ignore = "needs python3"]
fn a_crash_is_shown_with_its_callers_or_else_with_both_ends_of_its_last_words() {
    let sandbox = Sandbox::with_python("last-words");
    sandbox.write("leads.ron", PASSES);
    let crash_with = |line: &str| {
        let crashes = format!(
            "{READS}    print('a log ' * 900, file=sys.stderr)\n    if 'campaign' in event: \
             sys.exit('TypeError: no tide\\n' + '    {line}\\n' * 900 + 'the last line')\n"
        );
        let program = sandbox.raft("raft.py", &[(READS, &crashes)]);
        sandbox.wavetank(&["run", "leads.ron", &program]).exited(1)
    };
    let told = crash_with("at wave (sea.js:4:2)");
    told.says("(exit status: 1): TypeError: no tide\n  crashed at: wave (sea.js:4:2)\n  called from: wave");
    assert!(!told.stdout.contains("a log"), "{told:?}");
    crash_with("no frame").says("bytes omitted").says("the last line");
}

#[test]
#[ignore = "needs python3"]
fn diff_goes_past_what_correct_rafts_do_differently() {
    let sandbox = Sandbox::with_python("diff");
    let diff = |program: &str| {
        sandbox.wavetank(&["diff", "bug.ron", "--implementation", program, "--with", "raft-core"])
    };
    sandbox.write(
        "bug.ron",
        "Scenario(story: \"s\", script: [campaign(n2), settle, crash(n1), restart(n1), expect(leader(n2))])",
    );
    diff(&sandbox.raft("right.py", &[]))
        .exited(0)
        .says("both runs use `pre_vote: false`")
        .says("no difference");
    sandbox.write("bug.ron", TWO_CANDIDATES);
    let told = diff(&sandbox.raft("wrong.py", &[VOTES_TWICE])).exited(1);
    told.says("\n\nraft-core\n  deliver(to: n3)").says("\nMonotonic\n");
}

#[test]
#[ignore = "needs python3"]
fn diff_shows_another_verdict_and_the_lines_that_differ() {
    let sandbox = Sandbox::with_python("diff-verdicts");
    let right = sandbox.raft("right.py", &[]);
    let diff =
        |wrong: &str| sandbox.wavetank(&["diff", "bug.ron", "--implementation", wrong, "--with", &right]);

    let never_commits = ("self.commit = max(self.commit, min(request[\"commit\"], same_up_to))", "pass");
    let wrong = sandbox.raft("never_commits.py", &[never_commits]);
    for rest in ["", "settle"] {
        let script = format!("elect(server: n1), run_for(\"100ms\"), expect(converged), {rest}");
        sandbox.write("bug.ron", &format!("Scenario(story: \"s\", script: [{script}])"));
        let told = diff(&wrong).exited(1);
        told.says("right.py\n  expect(converged)\n\nverdict\n  FAILED: Expectation violated  (");
    }
    for (trace, program) in [("wrong.jsonl", &wrong), ("right.jsonl", &right)] {
        sandbox.write(trace, &sandbox.wavetank(&["run", "bug.ron", program, "--trace", "--json"]).stdout);
    }
    let said =
        &sandbox.wavetank(&["diff", "wrong.jsonl", "right.jsonl", "--json"]).exited(1).last_json()["said"];
    assert_eq!(said.as_array().unwrap().last().unwrap()["about"], "verdict");

    sandbox.write(
        "bug.ron",
        "Scenario(story: \"s\", breaks: LeaderCompleteness, \
         script: [elect(server: n1, by: [n3]), settle_among([n1, n3])], then: [elect(server: n2)])",
    );
    let told = diff(&sandbox.raft("ignores_logs.py", &[(" and up_to_date:", ":")])).exited(1);
    told.says("identical lines omitted)").says("RequestVoteReply t2 granted true");
}
