//! Every check fires, by name, on an implementation that is broken in the way the check is there for.
//!
//! A check that has never been seen to fail proves nothing. So each variant below is the correct replica with one
//! part wrapped and one thing done wrong, as small as it could be made, and randomized histories of it are run until
//! the expected check is the first to object.
//!
//! The lines of the table read: what the variant does wrong, and which check says so. The
//! first check to fire ends a run. `alone` says that this one fires when no other watches the inner state, because
//! another sees the same mistake earlier.

mod hunt;
mod searched;
mod specification;

use std::{collections::BTreeSet, env, ops::ControlFlow, process::Command, sync::Arc};

use planted::{adapter, adapters, messages, state_machines, store, stores};
use rayon::prelude::*;
use wavetank::{
    Amount, FaultModel, Harness,
    implementation::Implementation,
    kv::{self, KeyValue, Reply},
    linearizability::{self, Budget, Ending, History, Precision, check, formats::json_lines},
};
use wavetank_sim::{
    checks,
    explore::explore_implementation,
    implementation::enforcing,
    run::{Keep, Verdict, run_seed_of},
};

/// Most variants fail within ten seeds, and a search ends there. This many make the tests independent of luck.
const SEEDS: u64 = 300;

/// Turns each line into a test of its name, and collects the checks that were seen to fire.
macro_rules! broken_variants {
    ($($(#[$attribute:meta])* $test:ident: $program:expr => $hunt:ident $check:literal;)+) => {
        $(
            #[test]
            $(#[$attribute])*
            fn $test() {
                _ = hunt::$hunt(&$program, $check, 0..SEEDS);
            }
        )+

        const SEEN_TO_FIRE: &[&str] = &[$($check),+];
    };
}

broken_variants! {
    acknowledging_other_entries_than_were_sent_violates_promises:
        adapter::<messages::ChangesCommands>() => alone "Promises";
    a_store_that_never_syncs_violates_promises:
        store::<stores::NeverSyncs>() => first "Promises";
    a_store_that_never_syncs_violates_commit_durability:
        store::<stores::NeverSyncs>() => alone "CommitDurability";
    voting_for_everybody_violates_votes:
        adapter::<messages::VotesForEverybody>() => first "Votes";
    forgetting_the_vote_at_a_restart_violates_recovery:
        adapter::<adapters::ForgetsVoteAtRestart>() => first "Recovery";
    recovering_other_commands_violates_recovery:
        adapter::<adapters::RecoversOtherCommands>() => first "Recovery";
    counting_refusals_as_votes_violates_election_quorum:
        adapter::<messages::CountsRefusals>() => first "ElectionQuorum";
    counting_refusals_as_votes_violates_election_safety:
        adapter::<messages::CountsRefusals>() => alone "ElectionSafety";
    campaigning_after_a_pre_vote_that_failed_violates_pre_vote_quorum:
        adapter::<messages::TakesRefusedPreVotesForWon>() => first "PreVoteQuorum";
    answering_in_a_term_of_ones_own_making_violates_term_origin:
        adapter::<messages::RaisesTerms>() => first "TermOrigin";
    rewriting_entries_as_a_leader_violates_leader_append_only:
        store::<stores::RewritesTheLast>() => alone "LeaderAppendOnly";
    counting_copies_of_entries_of_any_term_violates_commit_term:
        adapter::<adapters::CommitsAnyTerm>() => alone "CommitTerm";
    replacing_what_is_committed_violates_monotonic:
        store::<stores::RewritesTheCommitted>() => first "Monotonic";
    applying_what_is_only_appended_violates_monotonic:
        adapter::<adapters::AppliesOnAppend>() => first "Monotonic";
    changing_entries_on_their_way_violates_log_matching:
        adapter::<messages::ChangesCommands>() => first "LogMatching";
    overstating_the_log_in_elections_violates_leader_completeness:
        adapter::<messages::OverstatesLog>() => first "LeaderCompleteness";
    passing_over_changes_of_members_violates_configuration_safety:
        adapter::<adapters::PassesOverChanges>() => first "ConfigurationSafety";
    counting_copies_by_former_members_violates_commit_durability:
        adapter::<adapters::PassesOverChanges>() => alone "CommitDurability";
    counting_votes_by_former_members_violates_election_quorum:
        adapter::<adapters::PassesOverChanges>() => alone "ElectionQuorum";
    never_leaving_a_joint_configuration_violates_liveness:
        adapter::<adapters::StaysJoint>() => first "Liveness";
    serving_no_reads_in_a_joint_configuration_violates_liveness:
        adapter::<adapters::RefusesReadsWhileJoint>() => first_unlisted "Liveness";
    never_asking_for_snapshots_violates_catch_up:
        adapter::<adapters::NeverWantsSnapshots>() => first "CatchUp";
    a_machine_with_local_state_violates_state_machine_safety:
        state_machines::counting_queries() => first "StateMachineSafety";
    naming_snapshots_before_they_are_durable_violates_snapshot_durability:
        store::<stores::NeverSyncsSnapshots>() => first "SnapshotDurability";
    applying_a_retry_twice_violates_linearizability:
        state_machines::forgetting_sessions() => first "Linearizability";
    refusing_a_write_that_is_committed_violates_linearizability:
        adapter::<adapters::RefusesAfterAppending>() => first "Linearizability";
    reading_without_a_quorum_is_seen_at_once:
        adapter::<adapters::ReadsLocally>() => first "FreshAnswers";
    losing_forwarded_reads_violates_progress:
        enforcing(adapter::<adapters::LosesForwardedReads>(), "stable-leader-answers").unwrap()
            => first "Progress";
    never_campaigning_violates_liveness:
        adapter::<adapters::NeverCampaigns>() => first "Liveness";
    showing_less_than_is_written_is_a_mistake_of_the_adapter:
        adapter::<adapters::ShowsTheDisk>() => first "Observation";
    a_panic_is_reported:
        adapter::<messages::PanicsOnRejection>() => first "Panic";
    outputs_without_end_are_a_panic:
        adapter::<adapters::NeverFinishes>() => first "Panic";
    timers_without_end_are_a_livelock:
        adapter::<adapters::NeverRests>() => first "Livelock";
    #[ignore = "needs many runs"]
    answering_answers_is_a_flood:
        adapter::<messages::AnswersTwice>() => first_unlisted "Flood";
    giving_up_although_a_quorum_answers_violates_step_down:
        adapter::<messages::Deaf>() => first "StepDown";
    acknowledging_what_was_never_sent_is_refused:
        adapter::<messages::AcknowledgesMore>() => alone "ImpossibleMessage";
    giving_up_on_a_sound_disk_is_reported:
        store::<stores::GivesUp>() => first "Halt";
}

/// `Promises` sees this bug at once. Without that check, only the loss of the snapshot shows it.
#[test]
fn a_power_loss_is_aimed_at_a_snapshot_that_was_acknowledged_too_early() {
    let program = adapter::<adapters::AcknowledgesSnapshotsEarly>();
    hunt::first(&program, "Promises", 0..8);
    let is_found = |seed| {
        let report = hunt::run_without("Promises", &program, seed);
        let was_aimed_at = report.faults.get("lost_snapshot").is_some_and(|counters| counters.armed == 1);
        was_aimed_at && matches!(report.verdict, Verdict::Fail(_))
    };
    assert!((0..80).any(is_found));
}

/// The answer that no order explains is the last thing that happens: the run ends there.
#[test]
fn a_stale_read_ends_the_run_at_the_event_at_which_it_returned() {
    let program = adapter::<adapters::ReadsLocally>();
    let stale_reads = (0..15).into_par_iter().filter(|seed| ends_with_a_stale_read(&program, *seed)).count();
    assert!(3 < stale_reads, "{stale_reads} stale reads are too few");
}

/// Runs a history, which ends with the wrong answer if there is one. Whether that is a read.
fn ends_with_a_stale_read(program: &Arc<dyn Implementation>, seed: u64) -> bool {
    let mut cluster =
        hunt::run_with_faults(program, Vec::new(), Keep { trace: true, ..Keep::default() }, seed);
    let Some(violation) = cluster.violation().cloned() else { return false };
    assert_eq!(violation.check, "Linearizability", "seed {seed}");
    let written = cluster.recorder().write().expect("these are operations that `check` knows");
    let history: History<kv::Command, Reply> =
        json_lines::read(&written).expect("it reads what it has written");
    let last = history.events().last().expect("an answer was wrong");
    let read = history.operation(last.operation).expect("an event is about an operation");
    let Ending::Completed { event, at_ns, output } = &read.ending else {
        panic!("seed {seed}: {read:?} is no answer");
    };
    // What sees the whole history at once finds nothing wrong before this answer.
    let report = check(&KeyValue::default(), &history, Budget::default());
    let linearizability::Verdict::Violation(found) = report.verdict else {
        panic!("seed {seed}: {}", report.verdict)
    };
    assert_eq!((found.first_bad, found.precision), (*event, Precision::Exact), "seed {seed}");
    // The event of the simulator is the one in which this client got it.
    assert_eq!((violation.event, *at_ns), (cluster.events(), cluster.now().0), "seed {seed}");
    let line = cluster.trace().iter().find(|line| line.event == violation.event);
    let heard = line.expect("the answer is in the trace").what.to_string();
    assert!(heard.contains(&format!("→ c{}  #", read.client.0)), "seed {seed}: {heard}");
    assert!(heard.ends_with(&output.to_string()), "seed {seed}: {heard} is not {output}");
    let is_read = matches!(read.input, kv::Command::Get { .. });
    assert!(!cluster.step(), "seed {seed}: it goes on");
    is_read
}

/// Whether two servers keep missing each other is decided by chance after the faults. The repeated run makes other choices.
#[test]
#[ignore = "needs many runs"]
fn a_failure_by_chance_in_the_recovery_phase_shrinks() {
    let model = FaultModel {
        pre_vote: Amount::exactly(1),
        transfers: Amount::exactly(1),
        storm_events: Amount::Within(5_000..=10_000),
        snapshot_every_entries: Amount::Sometimes(1..=30),
        ..FaultModel::without_faults()
    };
    hunt::shrinks_by_chance(&model, &adapter::<messages::HearsNoPreVotesWhileAsking>(), 158..160);
}

/// Nothing happens to these clusters before the end of the run, when their leader has to hand over, and is lost.
#[test]
fn a_leader_that_is_never_replaced_violates_liveness() {
    let model = FaultModel {
        voters: Amount::exactly(3),
        transfers: Amount::exactly(1),
        ..FaultModel::without_faults()
    };
    let end = |program| hunt::run_from(&model, &program, 1).verdict;
    Harness::implementation(adapter::<adapters::Untwisted>()).faults(model.clone()).replay(1);
    let violation = |program| match end(program) {
        Verdict::Fail(violation) => violation.to_string(),
        verdict => panic!("{verdict}"),
    };
    let stays = violation(adapter::<adapters::KeepsLeading>());
    assert!(stays.contains("the leadership transfer to n2 has not completed"), "{stays}");
    let sleeps = violation(adapter::<adapters::FallsAsleep>());
    assert!(sleeps.contains("there is no leader, although only"), "{sleeps}");
}

#[test]
fn every_check_was_seen_to_fire() {
    let mut all = checks::built_in().iter().map(|check| check.name()).collect::<BTreeSet<_>>();
    // What the run and the simulator judge by themselves.
    all.extend([
        "Linearizability",
        "Liveness",
        "Progress",
        "Observation",
        "ImpossibleMessage",
        "Flood",
        "Panic",
        "Halt",
        "Livelock",
    ]);
    assert_eq!(SEEN_TO_FIRE.iter().copied().collect::<BTreeSet<_>>(), all);
    let page = std::fs::read_to_string("../docs/checks.md").expect("the page that explains them");
    assert!(all.iter().all(|check| page.contains(&format!("`{check}`"))), "one is missing in docs/checks.md");
}

/// Names the program that the next test is to run without end, in a process of its own.
const ENDLESS: &str = "WAVETANK_TEST_ENDLESS";

/// A run that never ends cannot tell what is wrong with it. The whole program ends then, and says of which seed.
#[test]
#[ignore = "needs seconds of real time"]
fn a_run_that_never_ends_or_takes_all_memory_is_named() {
    if let Ok(endless) = env::var(ENDLESS) {
        let program = match endless.as_str() {
            "loop" => adapter::<adapters::NeverReturns>(),
            _ => adapter::<adapters::Hoards>(),
        };
        panic!("it has ended: {:?}", hunt::run(&program, 7));
    }
    for (endless, variable, limit, words, code) in [
        ("loop", "WAVETANK_EVENT_SECONDS", "1", "the run hangs", 1),
        ("hoard", "WAVETANK_MEMORY_MIB", "200", "MiB, over the limit of 200 MiB", 3),
    ] {
        let mut program = Command::new(env::current_exe().expect("this is a program"));
        let itself = [
            "--exact",
            "broken::a_run_that_never_ends_or_takes_all_memory_is_named",
            "--ignored",
            "--nocapture",
        ];
        let ended = program.args(itself).env(ENDLESS, endless).env(variable, limit).output();
        let ended = ended.expect("it can be started");
        let said = String::from_utf8_lossy(&ended.stderr).into_owned();
        assert_eq!(ended.status.code(), Some(code), "{said}");
        assert!(said.contains("seed 7: ") && said.contains(words), "{said}");
    }
}

/// It asks only the first voters, and does not know when it asks for votes on behalf of a leader that hands over. So the
/// members stay, and nobody is told to hand over.
#[test]
fn a_promise_is_sent_once_its_write_is_durable() {
    let model = FaultModel { transfers: Amount::NONE, changes: Amount::NONE, ..FaultModel::default() };
    let harness = Harness::implementation(adapter::<adapters::AsksWithItsVote>()).faults(model);
    for seed in 0..8 {
        harness.replay(seed);
    }
}

#[test]
fn an_unreached_coverage_point_is_reported() {
    let program = adapter::<adapters::NamesMoments>();
    let mut summary = wavetank_sim::explore::Summary::default();
    (0..4).for_each(|seed| summary.add(seed, crate::passing::seed(&program, seed)));
    assert!(0 < summary.branches.count("a server leads"));
    assert!(summary.idle_checks().contains(&"pigs fly"));
    assert!(!summary.idle_checks().contains(&"a server leads"));
}

/// Otherwise it might be the wrapping that is caught, and not the mistake inside.
#[test]
fn the_wrapper_alone_changes_nothing() {
    for seed in 0..3 {
        let wrapped = crate::passing::seed(&adapter::<adapters::Untwisted>(), seed);
        let plain = run_seed_of(&wavetank_built_in::reference(), seed, Keep::default());
        assert_eq!(wrapped.hash, plain.hash, "seed {seed}");
    }
}

#[test]
fn a_program_whose_messages_cannot_be_described_never_passes() {
    let summary =
        explore_implementation(&adapter::<adapters::Mumbling>(), 0..4, |_| ControlFlow::Continue(()));
    assert_eq!((summary.passed, summary.inconclusive.len()), (0, 4));
    let problem = summary.verify().expect_err("nothing was judged");
    assert!(problem.contains("could not be described"), "{problem}");
}

#[test]
fn a_checker_of_histories_that_contradicts_itself_reports_no_violation() {
    let verdicts = (0..12).map(|seed| hunt::run_judged_by::<specification::Misjudged>(seed).verdict);
    let mut contradictions = 0;
    for verdict in verdicts {
        match verdict {
            Verdict::Pass => (),
            Verdict::Fail(violation) => panic!("{violation}"),
            Verdict::Inconclusive(reason) => {
                assert!(reason.message.contains("the checker's two searches disagreed"), "{reason}");
                contradictions += 1;
            }
        }
    }
    assert!(0 < contradictions, "no answer misled the checker");
}

#[test]
fn a_program_without_an_auditor_is_told_which_checks_are_idle() {
    let program = planted::without_auditor();
    let problem = explore_implementation(&program, 0..4, |_| ControlFlow::Continue(())).verify();
    let problem = problem.expect_err("the checks of durability had nothing to go by");
    for check in
        ["CommitDurability", "CommitTerm", "LeaderCompleteness", "LogMatching", "Promises", "Recovery"]
    {
        assert!(problem.contains(check), "{problem}");
    }
    let sound = explore_implementation(&adapter::<adapters::Untwisted>(), 0..300, |so_far| {
        if so_far.verify().is_ok() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    assert_eq!(sound.verify(), Ok(()));
}

/// What people read when a run has failed: a few steps that show what is wrong, and pass when it is
/// mended. They are the same on one thread.
#[test]
fn failing_runs_shrink_to_scenarios() {
    hunt::comes_down(&adapter::<adapters::ForgetsVoteAtRestart>(), "Recovery", 3, true);
    hunt::comes_down(&adapter::<messages::VotesForEverybody>(), "Votes", 3, false);
}

#[test]
#[ignore = "needs many runs"]
fn failures_of_every_part_shrink_to_scenarios() {
    let programs = [
        (adapter::<messages::ChangesCommands>(), "LogMatching", 4),
        (adapter::<adapters::ReadsLocally>(), "FreshAnswers", 2),
        // This bug can also keep the leader from applying entries. Shrinking preserves that kind, which needs a write.
        (adapter::<adapters::StaysJoint>(), "Liveness/joint-configuration-stays", 3),
        (store::<stores::NeverSyncs>(), "Promises", 1),
        (state_machines::counting_queries(), "StateMachineSafety", 9),
    ];
    programs
        .into_par_iter()
        .for_each(|(program, check, most)| hunt::comes_down(&program, check, most, false));
}

/// The length depends on the run: seed 2, which has a compare-and-swap of an appended value, keeps 13 steps.
#[test]
#[ignore = "needs many runs"]
fn a_forgotten_session_shrinks_to_a_scenario() {
    hunt::comes_down_in(3..20, &state_machines::forgetting_sessions(), "Linearizability", 11, false);
}
