//! Known failures: only a failure that is not in the file fails a command.

use super::sandbox::{Sandbox, TWO_CANDIDATES, VOTES_TWICE};

/// With this edit, the Raft in Python votes for a candidate whose log is behind its own.
const IGNORES_LOG: (&str, &str) = (" and up_to_date:", ":");

/// With this one, it crashes when a conflict cuts its log.
const CRASHES: (&str, &str) = (
    "        self.log[after + 1:] = entries",
    "        if after < self.last_index(): raise KeyError(after)\n        self.log[after + 1:] = entries",
);

/// A question that each of the first two bugs fails.
const QUESTIONS: [&str; 4] = ["--only", "second-vote-in-a-term", "--only", "up-to-date-check-dropped"];

/// The reference Raft fails this scenario.
const STALE_READ: &str = include_str!("../../../scenarios/violations/stale_read.ron");

const KNOWN: [&str; 2] = ["--known", "known.ron"];

fn with_known(sandbox: &Sandbox, arguments: &[&[&str]]) -> super::Told {
    sandbox.wavetank(&[&arguments.concat()[..], &KNOWN].concat())
}

#[test]
#[ignore = "needs python3"]
fn an_accepted_bug_passes_until_another_one_appears_and_its_fix_is_noticed() {
    let sandbox = Sandbox::with_python("known-exam");
    let exam = |edits: &[(&str, &str)], more: &[&str]| {
        with_known(&sandbox, &[&["exam", &sandbox.raft("raft.py", edits)], &QUESTIONS, more])
    };
    exam(&[VOTES_TWICE], &[]).exited(2).complains("known.ron does not exist");
    exam(&[VOTES_TWICE], &["--accept"]).exited(0).says("1 added, 0 removed");
    // A variant of the second question shows this bug too.
    exam(&[VOTES_TWICE], &[]).exited(0).says("Monotonic/vote-kept: 2 questions");

    let reason = r#"reason: "see \"bug 7\"","#;
    let edited = sandbox.read("known.ron").replace(r#"reason: "","#, &format!("{reason} // ask Monday"));
    sandbox.write("known.ron", &edited);
    let both = exam(&[VOTES_TWICE, IGNORES_LOG], &[]).exited(1);
    both.says("FAILED  up-to-date-check-dropped")
        .says("saved as a scenario: found/up-to-date-check-dropped.ron");
    assert_eq!(sandbox.read("known.ron"), edited);
    sandbox.wavetank(&["run", "found/up-to-date-check-dropped.ron"]).exited(1);

    exam(&[VOTES_TWICE, IGNORES_LOG], &["--accept"]).exited(0).says("1 added, 0 removed");
    let file = sandbox.read("known.ron");
    assert!(file.contains(reason) && file.contains("// ask Monday"), "{file}");

    // The second question still fails, so it cannot show that the first bug is fixed.
    exam(&[IGNORES_LOG], &[]).exited(0).says("Monotonic/vote-kept: did not occur this time");
    exam(&[], &[]).exited(0).says("Monotonic/vote-kept: no longer needed");
    exam(&[], &["--accept"]).exited(0).says("0 added, 2 removed");
    let file = sandbox.read("known.ron");
    assert!(!file.contains("vote-kept"), "{file}");
    assert!(file.ends_with("// ask Monday\n// No longer needed (Monotonic): see \"bug 7\"\n"), "{file}");
    exam(&[VOTES_TWICE, IGNORES_LOG], &[]).exited(1);
}

#[test]
#[ignore = "needs python3"]
fn a_question_that_used_to_pass_is_explained_before_one_that_fails_in_another_way() {
    let sandbox = Sandbox::with_python("known-cause");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE, IGNORES_LOG]);
    let [first, second] = [QUESTIONS[1], QUESTIONS[3]];
    for (listed, explained) in [(first, second), (second, first)] {
        let entry = format!(r#"(signature: (check: "Panic"), questions: ["{listed}"])"#);
        sandbox.write("known.ron", &format!("KnownFailures(version: 1, failures: [{entry}])"));
        let exam = with_known(&sandbox, &[&["exam", &program], &QUESTIONS]).exited(1);
        exam.says(&format!("saved as a scenario: found/{explained}.ron"));
    }
}

#[test]
#[ignore = "needs python3"]
fn an_unlisted_question_fails_or_is_inconclusive_if_the_questions_have_changed() {
    let sandbox = Sandbox::with_python("known-questions");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let exam = |more: &[&str]| with_known(&sandbox, &[&["exam", &program], &QUESTIONS, more]);
    exam(&["--accept"]).exited(0);
    let file = sandbox.read("known.ron");

    let of_another_question = file.replace("second-vote-in-a-term", "no-write");
    sandbox.write("known.ron", &of_another_question);
    exam(&[]).exited(1);
    sandbox.write("known.ron", &file.replace("vote-kept", "committed-kept"));
    exam(&[]).exited(1);

    sandbox.write("known.ron", &of_another_question.replace("exam: \"", "exam: \"older"));
    exam(&[]).exited(3).says("lacks 1 failing question");
    sandbox.write("known.ron", &file.replace("exam: \"", "exam: \"older"));
    // The remark does not depend on whether the failures are known, new or absent.
    exam(&[]).exited(0).says("accepted for other questions");
    exam(&["--only", "no-election"]).exited(0).says("accepted for other questions");
    sandbox.write("known.ron", r#"KnownFailures(version: 1, exam: "older", failures: [])"#);
    exam(&[]).exited(1).says("accepted for other questions");
}

#[test]
#[ignore = "needs python3"]
fn a_known_crash_ends_its_run_but_not_the_search_and_survives_moved_lines() {
    let sandbox = Sandbox::with_python("known-crash");
    let program = sandbox.raft("raft.py", &[CRASHES]);
    let explore = |more: &[&str]| with_known(&sandbox, &[&["explore", &program, "--seeds", "4"], more]);
    explore(&["--accept", "--output", "night"])
        .exited(0)
        .says("Panic in raft.py write from answer_append \"KeyError: *\"");

    sandbox.raft("raft.py", &[CRASHES, ("import json\n", "\n\n\nimport json\n")]);
    let summary = explore(&["--json"]).exited(0).last_json();
    assert_eq!((&summary["seeds"], &summary["failed"]), (&4.into(), &0.into()), "{summary}");
    assert!(summary["known"].as_u64().is_some_and(|known| 0 < known), "{summary}");
    assert_eq!(summary["known_failures"][0]["seeds"], summary["known"]);
    assert!(!sandbox.0.join("found").exists(), "a known failure is not shrunk");

    with_known(&sandbox, &[&["merge", "night"]]).exited(0).says("random runs early");
    sandbox.wavetank(&["merge", "night", "--shrink", "0"]).exited(1);
    sandbox.raft("raft.py", &[(CRASHES.0, &CRASHES.1.replace("KeyError", "ValueError"))]);
    explore(&["--shrink", "0"]).exited(1).says("ValueError");
}

#[test]
#[ignore = "needs python3"]
fn a_scenario_may_end_with_a_known_failure() {
    let sandbox = Sandbox::with_python("known-scenario");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let unmet = r#"Scenario(story: "s", script: [expect(leader(n1))])"#;
    for (name, text) in [("votes.ron", TWO_CANDIDATES), ("one.ron", unmet), ("other.ron", unmet)] {
        sandbox.write(name, text);
    }
    let run = |more: &[&str]| with_known(&sandbox, &[&["run", "--implementation", &program], more]);
    run(&["votes.ron", "one.ron", "--accept"]).exited(0);
    run(&["votes.ron", "one.ron"]).exited(0).says("0 failed").says("2 known");
    run(&["other.ron"]).exited(1);
}

#[test]
#[ignore = "needs python3"]
fn the_failures_of_another_test_are_neither_pruned_nor_excused() {
    let sandbox = Sandbox::with_python("known-shared");
    let exam = |edits: &[(&str, &str)], more: &[&str]| {
        with_known(&sandbox, &[&["exam", &sandbox.raft("raft.py", edits)], &QUESTIONS[..2], more])
    };
    let entry =
        r#"(signature: (check: "Monotonic", rule: "vote-kept"), questions: ["second-vote-in-a-term"])"#;
    let write = |failing_there: &str| {
        let other = format!(r#""another test": (grading: 1, failing: [{failing_there}])"#);
        let lists = format!(r#"{other}, "wavetank exam": (grading: 1, failing: [])"#);
        sandbox.write(
            "known.ron",
            &format!("KnownFailures(version: 7, failures: [{entry}], tested: {{{lists}}})"),
        );
    };
    write("");
    exam(&[VOTES_TWICE], &[]).exited(0);
    exam(&[], &["--accept"]).exited(0).says("0 added, 1 removed");

    write(r#""second-vote-in-a-term""#);
    exam(&[], &["--accept"]).exited(0).says("0 added, 0 removed").says("did not occur this time");
    exam(&[VOTES_TWICE], &[]).exited(1);
    exam(&[VOTES_TWICE], &["--accept"]).exited(0);
    exam(&[VOTES_TWICE], &[]).exited(0);
}

#[test]
fn an_entry_only_excuses_the_scenarios_that_it_lists() {
    let sandbox = Sandbox::new("known-other-scenario");
    for name in ["one.ron", "other.ron"] {
        sandbox.write(name, STALE_READ);
    }
    let run = |more: &[&str]| with_known(&sandbox, &[&["run"], more]);
    run(&["one.ron", "--accept"]).exited(0);
    run(&["one.ron"]).exited(0);
    run(&["one.ron", "other.ron"]).exited(1);
    let of_one = sandbox.read("known.ron");
    run(&["other.ron", "--accept=known"]).exited(0);
    run(&["one.ron", "other.ron"]).exited(0);

    // An entry from random runs may or may not be for the bug of a scenario.
    sandbox.write("known.ron", &of_one.replace("\"./one\",", ""));
    let said = run(&["one.ron"]).exited(3).unwrapped();
    assert!(said.contains("lacks 1 failing scenario with known signatures, such as ./one"), "{said}");
}

#[test]
fn an_entry_tells_apart_scenarios_with_the_same_file_name() {
    let sandbox = Sandbox::new("known-same-name");
    for project in ["project", "moved"] {
        for folder in ["ci", "old", "new"] {
            std::fs::create_dir_all(sandbox.0.join(project).join(folder)).unwrap();
        }
        sandbox.write(&format!("{project}/old/stale.ron"), STALE_READ);
        sandbox.write(&format!("{project}/new/stale.ron"), STALE_READ);
    }
    let accept = ["run", "project/old", "--known=project/ci/known.ron", "--accept"];
    sandbox.wavetank(&accept).exited(0);
    let with_folder = sandbox.read("project/ci/known.ron");

    let run = |more: &[&str]| sandbox.wavetank(&[&["run", "--known=moved/ci/known.ron"], more].concat());
    sandbox.write("moved/ci/known.ron", &with_folder);
    run(&["moved/new/../old/stale.ron"]).exited(0);
    run(&["moved/new"]).exited(1);

    sandbox.write("moved/ci/known.ron", &with_folder.replace("../old/stale", "stale"));
    assert!(run(&["moved/old"]).exited(0).unwrapped().contains("the scenario stale without its folder"));
    assert!(run(&["moved/old", "moved/new"]).exited(3).unwrapped().contains("may mean ../old/stale"));
    run(&["moved/old", "--accept=known"]).exited(0);
    assert_eq!(sandbox.read("moved/ci/known.ron"), with_folder);
}

#[test]
fn the_rules_that_a_scenario_allows_are_not_called_known_failures() {
    let sandbox = Sandbox::new("known-allowed");
    sandbox.write("stale.ron", STALE_READ);
    let told = sandbox.wavetank(&["shrink", "stale.ron", "--shrink=50ms"]).exited(1);
    assert!(!told.complains("while it may break answer-").stderr.contains("known"));
}

/// With these edits, the Raft in Python only commits at a heartbeat, which breaks a rule that warns.
const COMMITS_LATE: [(&str, &str); 2] = [
    (
        "    def advance_commit(self):\n",
        "    def advance_commit(self):\n        pass\n\n    def commit_late(self):\n",
    ),
    (
        "            self.timer = self.heartbeat_ticks\n        elif",
        "            self.commit_late()\n            self.timer = self.heartbeat_ticks\n        elif",
    ),
];

#[test]
#[ignore = "needs python3"]
fn a_warning_stands_out_until_it_is_accepted_for_its_place() {
    let sandbox = Sandbox::with_python("known-warnings");
    let program = sandbox.raft("raft.py", &COMMITS_LATE);
    for name in ["one.ron", "other.ron"] {
        sandbox.write(name, r#"Scenario(story: "Clients write.", script: [recover])"#);
    }
    let run = ["run", "--implementation", &program];
    let exam = ["exam", &program];
    let explore = ["explore", &program, "--seeds=2", "--shrink=0"];
    let says = |command: &[&str], more: &[&str]| with_known(&sandbox, &[command, more]).exited(0).unwrapped();
    says(&run, &["one.ron", "--accept"]);
    assert!(!says(&run, &["one.ron"]).contains("may be new"));

    for (command, more, place) in [
        (&run[..], &["one.ron", "other.ron"][..], "scenario ./other."),
        (&exam, &["--only", "leader-begins-without-an-entry"], "question leader-begins-without-an-entry"),
        (&explore, &[], "random runs"),
    ] {
        let said = says(command, more);
        assert!(
            said.contains(&format!("does not list it: the rule commit-prompt is broken in {place}")),
            "{said}"
        );
        says(command, &[more, &["--accept"]].concat());
        assert!(!says(command, more).contains("may be new"), "{place}");
    }

    sandbox.raft("raft.py", &[]);
    says(&run, &["one.ron", "--accept"]);
    let file = sandbox.read("known.ron");
    assert!(!file.contains(r#"scenario: "./one""#) && file.contains(r#"scenario: "./other""#), "{file}");
}

#[test]
fn accepting_keeps_the_comments_on_warnings_and_lists() {
    let sandbox = Sandbox::new("known-list-comments");
    let lists = "tested: {\n\"b test\": (grading: 1), // slow\n\"a test\": (\n// no leases\ngrading: 1),\n},";
    let warnings = "warnings: [\n// by design\n(rule: \"commit-prompt\"),\n],";
    sandbox.write("known.ron", &format!("KnownFailures(version: 7,\n{lists}\nfailures: [],\n{warnings}\n)"));
    with_known(&sandbox, &[&["exam", "raft-core", "--only=no-write", "--accept"]]).exited(0);
    let file = Vec::from_iter(sandbox.read("known.ron").split_whitespace()).join(" ");
    for part in ["// by design (rule:", "// no leases \"a test\"", "// slow \"b test\"", "no-write"] {
        assert!(file.contains(part), "{file}");
    }
}

#[test]
fn a_broken_outdated_or_empty_file_is_refused_and_kept() {
    let sandbox = Sandbox::new("known-broken");
    let with_entries = |entries: &str| format!("KnownFailures(version: 1, failures: [{entries}])");
    let with_lists = |lists: &str| format!("KnownFailures(version: 6, failures: [], tested: {{{lists}}})");
    let entry = r#"(signature: (check: "Panic")),"#;
    let rates = r#"(hits: 1, runs: 9, search: "a"),"#.repeat(2);
    for (text, complaint) in [
        ("KnownFailures(version: 1, failures: [".to_owned(), "is never closed"),
        (
            "KnownFailures(version: 8, entries: [])".to_owned(),
            "reads versions 1 to 7, not 8: update wavetank",
        ),
        ("KnownFailures(version: 0, failures: [])".to_owned(), "reads versions 1 to 7, not 0"),
        ("# My notes".to_owned(), "invalid file of known failures"),
        (with_entries(r#"(signature: (check: "Panic"), reasn: "x")"#), "reasn"),
        (with_entries(r#"(signature: (check: "Votes", rule: "gone"))"#), "there is no such rule"),
        (with_entries(r#"(signature: (check: "Votes"), questions: ["gone"])"#), "no such question"),
        (
            with_entries(r#"(signature: (check: "Votes"), rates: [(hits: 2, runs: 1, search: "")])"#),
            "no more hits than runs",
        ),
        (with_entries(&entry.repeat(2)), "an earlier entry has this signature"),
        (with_entries(&format!(r#"(signature: (check: "Votes"), rates: [{rates}])"#)), "the same `search`"),
        (with_entries(r#"(signature: (check: "Votes"), scenarios: [], scenarios: [])"#), "specified twice"),
        (with_lists(&r#""a test": (grading: 1),"#.repeat(2)), r#""a test" appears twice"#),
        (with_lists(r#""a test": (grading: 1, questions: {"q": "1", "q": "2"})"#), r#""q" appears twice"#),
    ] {
        sandbox.write("known.ron", &text);
        for more in [&[][..], &["--accept"]] {
            with_known(&sandbox, &[&["explore", "--seeds", "1"], more]).exited(2).complains(complaint);
            assert_eq!(sandbox.read("known.ron"), text);
        }
    }
    sandbox.write("known.ron", "\n");
    with_known(&sandbox, &[&["explore", "--seeds", "1"]]).exited(2).complains("known.ron is empty");
    sandbox.wavetank(&["explore", "--accept"]).exited(2).complains("--known");
    with_known(&sandbox, &[&["explore", "--seeds", "1", "--accept"]]).exited(0);
    with_known(&sandbox, &[&["explore", "--seeds", "1"]]).exited(0);
}

#[test]
#[ignore = "needs python3"]
fn an_exit_without_a_stack_is_known_by_the_programs_own_words() {
    let sandbox = Sandbox::with_python("known-exit");
    let explore = |words: &str, python: &str, more: &[&str]| {
        let exit = format!(r#"exit("raft: fatal error: an invariant is violated: {words}")"#);
        sandbox.raft("raft.py", &[(CRASHES.0, &CRASHES.1.replace("raise KeyError(after)", &exit))]);
        let program = format!("{python} ./raft.py");
        with_known(&sandbox, &[&["explore", &program, "--seeds", "4", "--shrink", "0"], more])
    };
    explore("cannot truncate", "python3", &["--accept"]).exited(0).says("Panic/exited");
    explore("cannot truncate", "python3 -u", &[]).exited(0);
    explore("two leaders", "python3", &[]).exited(1);
}

#[test]
#[ignore = "needs python3"]
fn accepting_removes_a_question_that_is_not_reached_and_keeps_an_entry_that_seeds_need() {
    let sandbox = Sandbox::with_python("known-unreached");
    let entry = |check: &str, hits: u64| {
        let rates = format!(r#"rates: [(hits: {hits}, runs: 9, search: "1")]"#);
        let questions = r#"questions: ["pre-vote-never-repeated"]"#;
        format!(r#"(signature: (check: "{check}"), reason: "bug in {check}", {rates}, {questions}),"#)
    };
    let entries = entry("Votes", 0) + &entry("Promises", 1);
    sandbox.write("known.ron", &format!("KnownFailures(version: 5, failures: [{entries}])"));
    let exam = ["exam", &sandbox.raft("raft.py", &[]), "--only", "pre-vote-never-repeated", "--accept"];
    let said = with_known(&sandbox, &[&exam]).says("0 added, 1 removed").unwrapped();
    assert!(said.contains("are no longer reached. Its reason was: bug in Votes"), "{said}");
    let file = sandbox.read("known.ron");
    assert!(!file.contains("pre-vote-never-repeated") && !file.contains(r#"check: "Votes""#), "{file}");
    assert!(file.contains(r#"check: "Promises""#), "{file}");
}

#[test]
#[ignore = "needs python3"]
fn accepting_only_known_failures_lists_their_questions_and_leaves_out_new_signatures() {
    let sandbox = Sandbox::with_python("known-only-known");
    let entry = r#"(signature: (check: "Monotonic", rule: "vote-kept"))"#;
    sandbox.write("known.ron", &format!("KnownFailures(version: 5, failures: [{entry}])"));
    let exam = |edits: &[(&str, &str)], more: &[&str]| {
        with_known(&sandbox, &[&["exam", &sandbox.raft("raft.py", edits)], &QUESTIONS, more])
    };
    exam(&[VOTES_TWICE], &[]).exited(1);
    exam(&[VOTES_TWICE, IGNORES_LOG], &["--accept=known"]).exited(1).says("new, and not accepted: ");
    assert_eq!(sandbox.read("known.ron").matches("signature:").count(), 1);
    exam(&[VOTES_TWICE], &[]).exited(0);
    exam(&[VOTES_TWICE, IGNORES_LOG], &[]).exited(1);
}

#[test]
#[ignore = "needs python3"]
fn a_failure_that_ends_the_exam_cannot_be_accepted() {
    let sandbox = Sandbox::with_python("known-basic");
    let program = sandbox.raft("raft.py", &[(CRASHES.0, "        raise KeyError(after)")]);
    with_known(&sandbox, &[&["exam", &program, "--accept"]]).exited(1).says("0 added");
}

#[test]
#[ignore = "needs python3"]
fn a_gate_that_prints_json_saves_its_failed_question_and_keeps_its_remarks() {
    let sandbox = Sandbox::with_python("known-json");
    sandbox.write("known.ron", r#"KnownFailures(version: 1, exam: "older", failures: [])"#);
    let exam = ["exam", &sandbox.raft("raft.py", &[VOTES_TWICE]), "--json", "--until", "0"];
    let summary = with_known(&sandbox, &[&exam]).exited(1).last_json();
    assert!(summary["known_remarks"][0].as_str().unwrap().contains("accept again"), "{summary}");
    sandbox.wavetank(&["run", "found"]).exited(1);
}

#[test]
#[ignore = "needs python3"]
fn a_question_that_never_settles_can_be_accepted() {
    let sandbox = Sandbox::with_python("known-endless");
    let program = sandbox.raft("raft.py", &[("if not answer[\"success\"]:", "if True:")]);
    let exam = ["exam", &program, "--only", "conflicting-entries-kept"];
    sandbox.wavetank(&exam).exited(3);
    with_known(&sandbox, &[&exam, &["--accept"]]).exited(0);
    with_known(&sandbox, &[&exam]).exited(0).says("Livelock: 1 question");
}

#[test]
fn accepting_keeps_a_comment_with_its_entry_and_ignores_a_stale_lock() {
    let sandbox = Sandbox::new("known-comment");
    let entries = "(signature: (check: \"Votes\")), // harmless\n(signature: (check: \"Halt\")),\n";
    sandbox.write("known.ron", &format!("KnownFailures(version: 1, failures: [\n{entries}])"));
    sandbox.write("known.ron.lock", "");
    with_known(&sandbox, &[&["explore", "--seeds", "2", "--accept"]]).exited(0);
    let file = sandbox.read("known.ron");
    assert!(file.contains("hits: 0, runs: 2"), "{file}");
    assert!(file.find("// harmless").unwrap() < file.find("Votes").unwrap(), "{file}");
}

#[test]
fn faults_stay_off_when_an_exploration_is_resumed_or_merged() {
    let sandbox = Sandbox::new("known-without");
    let explore = ["explore", "--seeds", "6", "--shard", "1/2", "--json", "--output", "night"];
    let summary =
        sandbox.wavetank(&[&explore[..], &["--without", "power-losses,loss"]].concat()).exited(0).last_json();
    assert_eq!(summary["faults"]["power_loss"]["fired"], 0, "{summary}");
    assert_eq!(summary["faults"]["loss"]["fired"], 0, "{summary}");
    assert!(summary["coverage_warnings"].to_string().contains("never took effect"), "{summary}");
    sandbox.wavetank(&explore).exited(2).complains("use the same --without");
    sandbox
        .wavetank(&["merge", "night"])
        .exited(3)
        .says("loss, power_loss: turned off")
        .says("shard 2/2 of an exploration is missing");
    sandbox.wavetank(&["replay", "0", "--without", "power_loss", "--check-determinism"]).exited(0);
    sandbox.wavetank(&["explore", "--without", "power"]).exited(2).complains("power_loss");
}

#[test]
fn every_reported_fault_can_be_turned_off() {
    let sandbox = Sandbox::new("known-names");
    let faults = |more: &[&str]| {
        let told = sandbox.wavetank(&[&["explore", "--seeds", "30", "--json"], more].concat());
        told.exited(0).last_json()["faults"].as_object().unwrap().clone()
    };
    let all = Vec::from_iter(faults(&[]).keys().cloned()).join(",");
    for names in [&all, "reorder", "lost_snapshot,early_campaign,reverted_write,lasting_load"] {
        let left = faults(&["--without", names]);
        for name in names.split(',') {
            assert!(left.get(name).is_none_or(|counters| counters["fired"] == 0), "{name}: {}", left[name]);
        }
    }
}

#[test]
fn the_recovery_phase_leaves_out_faults_that_are_turned_off() {
    let sandbox = Sandbox::new("known-recovery");
    let trace = |without: &str| {
        let text = format!(r#"Scenario(story: "s", cluster: (without: [{without}]), script: [recover])"#);
        sandbox.write("recover.ron", &text);
        sandbox.wavetank(&["run", "recover.ron", "--trace"])
    };
    trace("").says("loses power");
    assert!(!trace(r#""power_loss""#).exited(0).stdout.contains("loses power"));
    trace(r#""change""#).says("crashes");
    assert!(!trace(r#""change", "crash""#).exited(0).stdout.contains("crashes"));
    trace(r#""crush""#).exited(2).complains("expected one of these faults");
    sandbox.wavetank(&["replay", "0", "--without", "reorder", "--save", "run.ron"]).exited(0);
    assert!(sandbox.read("run.ron").contains(r#""reorder""#));
    sandbox.wavetank(&["replay", "run.ron"]).exited(0);
}

#[test]
#[ignore = "needs python3"]
fn accepting_names_the_fault_that_a_frequent_failure_needs() {
    let accept = |name: &str, edit: (&str, &str)| {
        let sandbox = Sandbox::with_python(name);
        let program = sandbox.raft("raft.py", &[edit]);
        // These faults restart servers too.
        let without = "--without=failing_disk,full_disk,rotten_disk";
        let explore = ["explore", &program, "--seeds=32", without, "--accept"];
        let told = with_known(&sandbox, &[&explore]).exited(0);
        (told, sandbox.read("known.ron"))
    };

    let (told, file) = accept("known-needs", (r#"start["vote"]"#, r#"start["vote"] and 1 // 0"#));
    assert!(file.contains(r#"needs: ["crash", "power_loss"]"#), "{file}");
    assert!(told.unwrapped().contains("also run with `--without crash,power_loss`"), "{told:?}");

    // The log grows with and without faults.
    let long_log = ("return len(self.log) - 1", "return len(self.log) - 1 if len(self.log) < 30 else 1 // 0");
    let (told, file) = accept("known-no-needs", long_log);
    assert!(!file.contains("needs:"), "{file}");
    told.complains("still occurs when any one kind of fault is disabled");
}

/// Writes a Raft that runs these lines of Python in its first campaign, and a file with one entry of version 2.
fn with_old_entry(name: &str, crash: &str, signature: &str) -> Sandbox {
    let sandbox = Sandbox::with_python(name);
    let campaign = "    def campaign(self):\n";
    sandbox.raft("raft.py", &[(campaign, &format!("{campaign}{crash}\n"))]);
    let entry = format!(r#"(signature: (check: "Panic", {signature}), reason: "bug 7")"#);
    sandbox.write("known.ron", &format!("KnownFailures(version: 2, failures: [{entry}])"));
    sandbox
}

/// The exit status if the only run ends with a known failure.
const NOTHING_PASSED: i32 = 3;
const ONE_SEED: [&str; 6] = ["explore", "python3 ./raft.py", "--seeds", "1", "--shrink", "0"];

#[test]
#[ignore = "needs python3"]
fn an_old_entry_for_an_exit_does_not_excuse_an_error_long_before_the_last_line() {
    let signature = r#"kind: "exited", message: "shutting down""#;
    for (first_line, code) in [("starting", NOTHING_PASSED), ("ValueError: log is corrupt", 1)] {
        let crash = format!(r#"        exit("{first_line}\n" + "closing\n" * 70 + "shutting down")"#);
        with_known(&with_old_entry("known-long-exit", &crash, signature), &[&ONE_SEED]).exited(code);
    }
}

#[test]
#[ignore = "needs python3"]
fn an_old_entry_does_not_take_a_word_of_the_source_for_its_caller() {
    let crash = "        def must(load): raise ValueError(load)\n        must('torn')";
    for (caller, code) in [("campaign", NOTHING_PASSED), ("load", 1)] {
        let signature = format!(r#"at: "raft.py must", caller: "{caller}", message: "ValueError: torn""#);
        with_known(&with_old_entry("known-caller", crash, &signature), &[&ONE_SEED]).exited(code);
    }
}

#[test]
#[ignore = "needs python3"]
fn only_a_search_replaces_an_old_entry_from_random_runs() {
    let signature = r#"kind: "exited", message: "shutting down""#;
    let sandbox = with_old_entry("known-old-seeds", r#"        exit("shutting down")"#, signature);
    sandbox.write("s.ron", r#"Scenario(story: "s", script: [run_for("5s"), expect(converged)])"#);
    with_known(&sandbox, &[&["run", "s.ron", "--implementation", "python3 ./raft.py", "--accept"]]).exited(0);
    let old_entry = format!(r#"(check: "Panic", {signature})"#);
    assert!(sandbox.read("known.ron").contains(&old_entry));
    with_known(&sandbox, &[&ONE_SEED, &["--accept"]]);
    let known = sandbox.read("known.ron");
    assert!(!known.contains(&old_entry) && known.contains("bug 7"), "{known}");
}

#[cfg(feature = "raft-rs")]
#[test]
fn the_file_for_raft_rs_lists_the_scenarios_of_its_bugs() {
    let repository = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let scenarios = format!("{repository}/quality/found/raft-rs");
    let known = format!("{repository}/adapters/raft-rs/known.ron");
    let run = ["run", &scenarios, "--implementation=raft-rs", "--known", &known];
    Sandbox::new("known-raft-rs").wavetank(&run).exited(0).says(" 0 passed");
}
