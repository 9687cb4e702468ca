//! A Raft behind the trait `Raft`: no correct design is accused, with or without labels, and its bugs are found.

use planted::whole::{self, Bug, Design, Variant};
use wavetank::{Failure, Harness};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject},
    swarm::RunOptions,
};

fn harness(design: Design, bug: Option<Bug>) -> Harness {
    Harness::implementation(whole::program(Variant { design, bug })).quiet()
}

fn passes_seeds(count: u64) {
    for design in Design::ALL {
        let summary = harness(design, None).seeds(0..count).run();
        assert!(summary.warnings.is_empty(), "{design:?}: {:?}", summary.warnings);
        assert!(count / 2 < summary.changes, "{design:?}: the members changed {} times", summary.changes);
    }
}

#[test]
fn no_design_is_accused() {
    passes_seeds(30);
}

#[test]
#[ignore = "needs many runs"]
fn no_design_is_accused_in_many_runs() {
    passes_seeds(1_000);
}

/// The check and the message of each violation in the first seeds, without shrinking.
fn violations(design: Design, bug: Bug) -> impl Iterator<Item = (String, String)> {
    let programs = [whole::program(Variant { design, bug: Some(bug) })];
    (0..200).filter_map(move |seed| {
        let options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
        let report = run::run(&options, Subject::new(&programs), seed, Keep::default());
        report.verdict.violation().map(|violation| (violation.check.to_string(), violation.message.clone()))
    })
}

#[test]
fn bugs_in_saving_snapshots_and_changes_are_found_without_labels() {
    for (design, bug, check, words) in [
        (Design::Joint, Bug::VoteNotSaved, "Promises", "is not on disk"),
        (Design::Joint, Bug::ReplacedEntryNotSaved, "Promises", "has a different entry"),
        (Design::Joint, Bug::KeepsEntriesAfterConflict, "LogMatching", "invalid term"),
        (Design::Joint, Bug::SnapshotNotSaved, "SnapshotDurability", "its stored one ends at"),
        (Design::Joint, Bug::SnapshotKeepsOldData, "SnapshotDurability", "its data is that of"),
        (Design::Joint, Bug::SnapshotLosesJoint, "ConfigurationSafety", "results in (old voters"),
        (Design::Joint, Bug::InstallsStaleSnapshot, "Monotonic", "had already applied"),
        (Design::Joint, Bug::OverlappingChanges, "ConfigurationSafety", "directly after (old voters"),
        (Design::Joint, Bug::SkipsJoint, "ConfigurationSafety", "directly after (n"),
        (Design::Paper, Bug::OverlappingChanges, "ConfigurationSafety", "may still be in effect"),
        (Design::OnCommit, Bug::OverlappingChanges, "ConfigurationSafety", "directly after (n"),
        (Design::Paper, Bug::ReadsUnconfirmed, "FreshAnswers", "responded to"),
    ] {
        let is_found = violations(design, bug).any(|found| found.0 == check && found.1.contains(words));
        assert!(is_found, "{bug:?} in {design:?}");
    }
}

#[test]
fn with_asynchronous_writes_each_early_use_of_a_write_is_found() {
    for (bug, check, words) in [
        (Bug::AcknowledgesEarly, "Promises", "the log on disk ends at"),
        (Bug::VotesEarly, "Promises", "RequestVoteReply"),
        (Bug::CountsUnsyncedEntries, "CommitDurability", ""),
    ] {
        let found = violations(Design::Asynchronous, bug).next().unwrap_or_else(|| panic!("{bug:?} passes"));
        assert!(found.0 == check && found.1.contains(words), "{bug:?}: {found:?}");
    }
}

#[test]
fn runs_choose_among_settings_and_a_shrunk_failure_keeps_only_the_one_that_it_needs() {
    let harness = harness(Design::Joint, None)
        .setting("bug", ["none", "VoteNotSaved"])
        .setting("learners_first", [true, false]);
    let Err(Failure::Run(failed)) = harness.clone().seeds(0..30).try_run() else {
        panic!("the bug is not found")
    };
    assert_eq!(failed.options.cluster.settings.len(), 2);
    let scenario = failed.short.and_then(|short| short.found.scenario).expect("a shrunk scenario");
    let settings = scenario.settings().expect("it needs a setting");
    assert!(settings.contains("VoteNotSaved") && !settings.contains("learners_first"), "{settings}");
    let again = harness.try_play(scenario).expect_err("the steps show the bug").to_string();
    assert!(again.contains("VoteNotSaved"), "{again}");
}

#[test]
fn trials_use_the_first_value_of_a_setting() {
    let mostly_broken = ["none"].into_iter().chain(["NeverCommits"; 20]);
    let costs = harness(Design::Labelled, None).setting("bug", mostly_broken).costs().to_string();
    assert_eq!(costs, harness(Design::Labelled, None).costs().to_string());
}

#[test]
#[should_panic(expected = r#"whole-raft has no setting "learner_first""#)]
fn a_misspelt_setting_is_refused() {
    _ = harness(Design::Joint, None).setting("learner_first", [true]);
}

#[test]
fn a_refusal_shows_the_reason_of_the_library() {
    for design in [Design::Joint, Design::Paper] {
        let steps = "Scenario(story: \"A voter is added.\", cluster: (spares: 1), script: [elect(server: n1), settle, run_for(\"1s\"), change(add: [n4])])";
        let failure = harness(design, None)
            .setting("learners_first", [true])
            .try_play(steps)
            .expect_err("it is refused")
            .to_string();
        assert!(failure.contains("refuses the change: only a learner"), "{failure}");
    }
}

#[test]
fn a_failure_shrinks_to_steps_that_show_it_again() {
    let harness = harness(Design::Joint, Some(Bug::VoteNotSaved));
    let Err(Failure::Run(failed)) = harness.try_replay(1) else { panic!("the bug is not found") };
    let scenario = failed.short.and_then(|short| short.found.scenario).expect("a shrunk scenario");
    assert!(scenario.source().lines().count() < 30, "{}", scenario.source());
    let again = harness.try_play(scenario).expect_err("the steps show the bug").to_string();
    assert!(again.contains("Promises"), "{again}");
}

/// No trial can tell whether this Raft has membership changes. One without them would count a spare as a voter.
#[test]
fn a_raft_that_never_commits_fails_in_clusters_of_voters_only() {
    let harness = harness(Design::Joint, Some(Bug::NeverCommits));
    let programs = [whole::program(Variant { design: Design::Joint, bug: None })];
    let has_spares = |seed: &u64| {
        0 < RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(*seed))).cluster.spares
    };
    let Err(Failure::Run(failed)) = harness.try_replay((0..).find(has_spares).unwrap()) else {
        panic!("the bug is not found")
    };
    assert_eq!((failed.options.cluster.spares, failed.options.cluster.learners), (0, 0));
}

#[test]
fn a_raft_that_fails_the_trial_at_its_change_still_gets_changes() {
    let failure = harness(Design::Joint, Some(Bug::PanicsAtChange)).seeds(0..30).try_run().unwrap_err();
    assert!(failure.to_string().contains("no change was expected"), "{failure}");
}

#[test]
fn a_trace_shows_commands_in_words_and_names_that_steps_accept() {
    let harness = harness(Design::Joint, None);
    let trace = harness.play(r#"elect(server: n1), settle, put(key: "x", value: "1"), settle"#).messages();
    assert!(trace.contains("n1 → n2  AppendEntries t1 "), "{trace}");
    assert!(trace.contains(r#"Command("c1 #1 put x=1")"#), "{trace}");
}

#[test]
fn the_absence_of_a_kind_that_is_never_inferred_proves_nothing() {
    let steps = "elect(server: n1), settle, expect(sent(kind: TimeoutNow, at_most: 0))";
    harness(Design::Labelled, None).play(steps);
    let failure = harness(Design::Joint, None).try_play(steps).expect_err("it cannot be judged").to_string();
    assert!(failure.contains("Raft::label"), "{failure}");
}
