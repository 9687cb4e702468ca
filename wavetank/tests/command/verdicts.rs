//! A search passes only if it has seen nothing wrong, and has tested the essentials.

use super::{examples, needs, sandbox::Sandbox};

const COMMITS: &str = "                self.commit = held_by_majority\n";
const DECLARES: &str =
    r#"self.answer["semantics"] = {"confirms_answers": True, "answers_every_request": True}"#;

#[test]
#[ignore = "needs python3"]
fn a_leader_that_starves_fails_and_one_that_commits_at_its_heartbeats_passes() {
    let sandbox = Sandbox::with_python("starves");
    let ask = |program: &str, more: &[&str]| {
        sandbox.wavetank(&[&["exam", program, "--only", "commit-waits-for-later-entries"], more].concat())
    };
    let starves =
        sandbox.raft("starves.py", &[("majority > self.commit and", "majority == self.last_index() and")]);
    ask(&starves, &[]).exited(1).says("acknowledged-committed");
    ask(&starves, &["--allow-deviation", "acknowledged-committed"]).exited(0);
    ask(&starves, &["--allow-deviation", "commit-prompt"]).exited(1).says("--allow-deviation commit-prompt");

    let heartbeat = "            self.timer = self.heartbeat_ticks\n        elif";
    let edits = [
        (
            "    def advance_commit(self):\n",
            "    def advance_commit(self):\n        pass\n\n    def commit_batch(self):\n",
        ),
        (heartbeat, &*format!("            self.commit_batch()\n{heartbeat}")),
    ];
    let batches = sandbox.raft("batches.py", &edits);
    ask(&batches, &[]).exited(0);
    let explore = ["explore", &batches, "--seeds", "10", "--shrink", "0"];
    sandbox.wavetank(&explore).exited(0).says("breaks the rule commit-prompt at event ");
    sandbox.wavetank(&[&explore[..], &["--enforce", "commit-prompt"]].concat()).exited(1);
}

#[test]
fn an_unknown_rule_and_contrary_flags_are_refused() {
    let told = Sandbox::new("unknown-rule").wavetank(&["explore", "--enforce", "commit-promt"]);
    told.exited(2).complains("commit-prompt");
    let both = ["explore", "--enforce", "commit-prompt", "--allow-deviation", "commit-prompt"];
    Sandbox::new("contrary-flags").wavetank(&both).exited(2).complains("also allowed");
}

#[test]
#[ignore = "needs python3"]
fn a_declared_feature_must_not_be_refused_always() {
    let sandbox = Sandbox::with_python("refused-feature");
    let refuses = (
        "        elif \"transfer\" in event:",
        "        elif {\"transfer\", \"change\", \"take_snapshot\"} & set(event):",
    );
    for (declaration, feature) in [
        ("members_change=True, own_snapshots=True", "membership changes"),
        ("own_snapshots=True, supports=['take_snapshot']", "snapshots"),
    ] {
        let program =
            sandbox.raft("raft.py", &[(DECLARES, &format!("self.answer.update({declaration})")), refuses]);
        for search in [&["explore", &program, "--seeds", "1"], &["exam", &program, "--until", "0"]] {
            sandbox.wavetank(search).exited(1).says(&format!("declares {feature}, but"));
        }
        sandbox.wavetank(&["explore", &program, "--seeds=1", "--output", feature]).exited(1);
        sandbox.raft("raft.py", &[]);
        sandbox.wavetank(&["merge", feature]).exited(1).says(&format!("declares {feature}, but"));
    }
}

#[test]
#[ignore = "needs python3"]
fn a_search_whose_runs_all_end_in_known_failures_is_inconclusive() {
    let sandbox = Sandbox::with_python("nothing-verified");
    let program =
        sandbox.raft("raft.py", &[(COMMITS, &format!("{COMMITS}                assert self.commit < 3\n"))]);
    let explore = ["explore", &program, "--seeds", "2", "--shrink", "0", "--known", "known.ron"];
    sandbox.wavetank(&[&explore[..], &["--accept"]].concat()).exited(3).says("1 added");
    sandbox.wavetank(&explore).exited(3).says("no run passed");
    let summary = sandbox.wavetank(&[&explore[..], &["--json"]].concat()).exited(3).last_json();
    assert!(summary["objection"].is_string(), "{summary}");
}

#[test]
#[ignore = "needs python3"]
fn nondeterminism_is_noticed_after_the_first_seeds_and_keeps_its_violation() {
    let sandbox = Sandbox::with_python("late-nondeterminism");
    // Each repetition starts a process. Only those that follow the first three draw from the system.
    let imports = ("import sys\n", "import os, sys\nopen('processes', 'a').write('x')\n");
    let drifts = ("Random(start[", "Random(None if os.path.getsize('processes') > 5 else start[");
    let program = sandbox.raft("drifts.py", &[imports, drifts]);
    let explore =
        |program| sandbox.wavetank(&["explore", program, "--seeds", "20", "--shrink", "0", "--threads", "1"]);
    explore(&program).exited(1).says("is not deterministic");

    let once = "                if self.commit > 9 and not os.path.exists('once'): open('once', 'w'); self.term -= 1\n";
    let forgets = sandbox.raft("forgets.py", &[imports, (COMMITS, &format!("{COMMITS}{once}"))]);
    explore(&forgets).exited(1).says("is not deterministic").says("also violates ElectionQuorum");
}

#[test]
#[ignore = "needs python3"]
fn a_known_case_does_not_hide_another_case_of_its_question() {
    let sandbox = Sandbox::with_python("known-cases");
    let program = sandbox.raft("raft.py", &[(" and up_to_date:", ":")]);
    let exam = ["exam", &program, "--only", "up-to-date-check-dropped", "--known", "known.ron"];
    let accept = [&exam[..], &["--accept"]].concat();
    sandbox.wavetank(&accept).exited(0);
    let whole = sandbox.read("known.ron");
    let is_case = |line: &&str| line.trim_start().starts_with("(\"up-to-date-check-dropped\", ");
    let cases = Vec::from_iter(whole.lines().filter(is_case));
    assert!(1 < cases.len(), "{whole}");
    sandbox.wavetank(&exam).exited(0);

    sandbox.write("known.ron", &whole.replace(cases[0], &cases[0].replace("\", \"", "\", \"not ")));
    sandbox.wavetank(&exam).exited(1);
    // Files of earlier versions list no cases.
    sandbox.write("known.ron", &whole.lines().filter(|line| !is_case(line)).collect::<Vec<_>>().join("\n"));
    sandbox.wavetank(&exam).exited(0);
}

#[test]
#[ignore = "needs python3"]
fn a_leader_that_never_splits_its_entries_is_told_what_that_hides() {
    let sandbox = Sandbox::with_python("unsplit");
    let gaps = |program: &str| {
        sandbox.wavetank(&["explore", program, "--seeds", "1", "--json"]).exited(0).last_json()["not_tested"]
            .to_string()
    };
    assert!(gaps(&sandbox.raft("raft.py", &[])).contains("partial_batch"));
    assert!(!gaps("raft-core").contains("partial_batch"));
}

#[test]
#[ignore = "needs python3"]
fn a_run_without_any_operation_passes_only_if_the_raft_can_serve_one() {
    let sandbox = Sandbox::with_python("never-serves");
    let program = sandbox
        .raft("raft.py", &[("self.propose(event[\"propose\"])", "self.answer[\"refuse\"] = \"never\"")]);
    // A run of short terms has no recovery phase, so no check notices that every request is refused.
    let replay = |seed: &u64| {
        sandbox.wavetank(&["replay", &seed.to_string(), "--implementation", &program, "--shrink=0"])
    };
    let (seed, told) =
        (0..40).map(|seed| (seed, replay(&seed))).find(|(_, told)| told.code != Some(1)).unwrap();
    told.exited(3).says("has acknowledged no operation");
    let seeds = format!("--seeds={seed}..{}", seed + 1);
    sandbox.wavetank(&["explore", &program, &seeds]).exited(3).says("has acknowledged no operation");
}

#[test]
#[ignore = "needs python3"]
fn an_exam_without_its_first_questions_is_inconclusive() {
    let sandbox = Sandbox::with_python("two-voters");
    let program = sandbox.raft("raft.py", &[(DECLARES, "self.answer.update(cluster_sizes=[2])")]);
    let told = sandbox.wavetank(&["exam", &program, "--until=0"]);
    told.exited(3).says("a first election").says("its `cluster_sizes` do").says("lacks: snapshots, changes");
}

/// Runs a search that passes, and checks that each form of its findings has these words.
#[track_caller]
fn assert_pass_says(sandbox: &Sandbox, search: &[&str], words: &str) {
    let told = sandbox.wavetank(&[search, &["--markdown=pass.md", "--html=pass.html"]].concat()).exited(0);
    let json = sandbox.wavetank(&[search, &["--json"]].concat()).exited(0).stdout;
    let markdown = sandbox.read("pass.md");
    for form in [told.unwrapped(), markdown, sandbox.read("pass.html"), json] {
        assert!(form.contains(words), "{search:?} does not say {words:?}: {form}");
    }
}

#[test]
fn a_time_limit_names_the_seeds_that_it_leaves_out() {
    const LEFT_OUT: &str = "not run before the time limit";
    let sandbox = Sandbox::new("seeds-left");
    let explore = ["explore", "--seeds=1000000", "--until=2s", "--output=night"];
    // Only the first of these commands runs seeds. The others find the time spent.
    for search in [&explore[..], &["merge", "night"]] {
        assert_pass_says(&sandbox, search, LEFT_OUT);
        sandbox.wavetank(search).says("of 1,000,000 seeds");
    }

    // Without a number of seeds, none is left out.
    for shard in ["1", "2", "3"] {
        let options = [format!("--shard={shard}/3"), format!("--output={shard}")];
        sandbox.wavetank(&["explore", "--until=300ms", &options[0], &options[1]]);
    }
    let merged = sandbox.wavetank(&["merge", "1", "2", "3"]);
    assert!(!merged.says("of raft-core").stdout.contains(LEFT_OUT), "{merged:?}");
}

#[test]
#[ignore = "needs node"]
fn a_pass_without_removals_says_so() {
    needs::program("node");
    let sandbox = Sandbox::new("no-removals");
    let pending = "    if (this.changeIndex > this.commit) return 'a change is under way';";
    let refuses =
        format!("    if (change.changes.some((step) => step.type === 1)) return 'never';\n{pending}");
    let source = include_str!("../../../examples/js-raft/raft.js");
    sandbox.write("raft.js", &examples::edited(source, &[(pending, &refuses)]));
    for search in [&["explore", "node ./raft.js", "--seeds=6", "--output=night"][..], &["merge", "night"]] {
        assert_pass_says(&sandbox, search, "removals");
    }
    let correct = sandbox.wavetank(&["explore", "--seeds=12", "--verbose"]).exited(0);
    assert!(!correct.stdout.contains("removals of members"), "{correct:?}");
}
