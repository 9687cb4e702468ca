//! No correct Raft is accused, whatever its design, and the same bugs are found in each.
//!
//! The witnesses are one small Raft that differs in one point each. They run with all faults, and change their members. Then the same
//! bugs are put into each of them: a check that accepts a design must not have gone blind to what is wrong.

mod noticing;

use std::{collections::BTreeMap, path::Path, slice};

use noticing::Noticing;
use planted::witness::{self, Bug, Design, Variant};
use rayon::prelude::*;
use wavetank::{
    Amount, FaultModel,
    harness::Harness,
    internal,
    scenario::{self, Scenario},
};
use wavetank_process::OperatorMistake;
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
};

/// Every fault but what a witness does not have: PreVote, transfers and snapshots.
fn faults(design: Design) -> FaultModel {
    FaultModel {
        pre_vote: Amount::NONE,
        check_quorum: if design == Design::Unprotected { Amount::NONE } else { Amount::ON },
        transfers: Amount::NONE,
        snapshot_every_entries: Amount::NONE,
        snapshot_every_bytes: Amount::NONE,
        changes: Amount::Within(4..=16),
        storm_events: Amount::Within(2_000..=4_000),
        ..FaultModel::default()
    }
}

/// Runs a correct witness. Its members have to change, and every check and fault must have had something to do.
fn is_never_accused(design: Design) {
    let harness = Harness::implementation(witness::program(Variant { design, bug: None }));
    let harness = harness.quiet().faults(faults(design)).seeds(0..45);
    let summary = harness.allow_idle("SnapshotDurability").run();
    assert!(summary.warnings.is_empty(), "{:?}", summary.warnings);
    assert!(20 < summary.changes, "the members changed only {} times", summary.changes);
}

/// An order may find the leader paused, and its target may then win an election by chance.
#[test]
#[ignore = "needs many runs"]
fn no_transfer_takes_effect_in_a_raft_that_has_none() {
    let design = Design::Unprotected;
    let faults = FaultModel { transfers: Amount::exactly(16), ..faults(design) };
    let harness = Harness::implementation(witness::program(Variant { design, bug: None }));
    let summary =
        harness.faults(faults).seeds(0..45).allow_idle("SnapshotDurability").allow_idle("transfer").run();
    let transfers = &summary.faults["transfer"];
    assert!(0 < transfers.fired && transfers.effective == 0, "{transfers:?}");
}

/// What one bug does is right on ordered links.
fn is_bug(design: Design, bug: Bug) -> bool {
    (design, bug) != (Design::NeedsOrder, Bug::ReplacesMatching)
}

/// Within so many seeds each bug is found.
const HUNT: u64 = 40;

/// Puts each bug into a witness, and runs it until one of the right checks is the first to fire.
fn bugs_are_found(design: Design) {
    Bug::ALL.into_par_iter().filter(|bug| is_bug(design, *bug)).for_each(|bug| {
        let program = witness::program(Variant { design, bug: Some(bug) });
        let mut instead = BTreeMap::<String, u64>::new();
        for seed in 0..HUNT {
            let choices = || Choices::new(Random::new(seed));
            let options = RunOptions::choose_from(&faults(design), &*program, &mut choices());
            let report = run::run(&options, Subject::new(slice::from_ref(&program)), seed, Keep::default());
            let found = match report.verdict {
                Verdict::Fail(violation) if bug.found_by().contains(&&*violation.check) => return,
                Verdict::Fail(violation) => violation.check,
                Verdict::Pass | Verdict::Inconclusive(_) => "nothing".to_owned(),
            };
            *instead.entry(found).or_default() += 1;
        }
        panic!("{} was not found by {:?}, but by {instead:?}", program.name(), bug.found_by());
    });
}

/// Two tests for each design.
macro_rules! designs {
    ($($(#[$attribute:meta])* $name:ident: $design:ident;)+) => {
        $(
            mod $name {
                use super::*;

                #[test]
                $(#[$attribute])*
                fn is_never_accused() {
                    super::is_never_accused(Design::$design);
                }

                #[test]
                $(#[$attribute])*
                fn bugs_are_found() {
                    super::bugs_are_found(Design::$design);
                }
            }
        )+

        #[test]
        fn every_design_is_tested() {
            assert_eq!([$(Design::$design),+], Design::ALL);
        }
    };
}

designs! {
    members_count_when_appended: Plain;
    #[ignore = "needs many runs"]
    writes_come_first: WritesFirst;
    #[ignore = "needs many runs"]
    the_commit_index_is_volatile: ForgetsCommit;
    #[ignore = "needs many runs"]
    the_leader_is_recorded_as_the_vote: VotesForLeader;
    #[ignore = "needs many runs"]
    neither_pre_vote_nor_check_quorum: Unprotected;
    #[ignore = "needs many runs"]
    acknowledgements_name_the_last_entry: ShowsOwnLog;
    #[ignore = "needs many runs"]
    entries_leave_before_they_are_written: SendsFirst;
    #[ignore = "needs many runs"]
    leaders_append_nothing_by_themselves: WaitsForCommand;
    #[ignore = "needs many runs"]
    messages_keep_their_order: NeedsOrder;
    #[ignore = "needs many runs"]
    the_first_term_is_1: BeginsInTermOne;
}

/// The questions of the exam, but for those with snapshots, which no witness has.
fn questions() -> Vec<Scenario> {
    let paths = internal::files_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("exam"));
    let paths = paths.expect("the folder can be read");
    let questions =
        paths.iter().map(|path| scenario::load(path).unwrap_or_else(|mistake| panic!("{mistake}")));
    let cases = questions.flat_map(|question| question.cases().to_vec());
    cases.filter(|case| !case.source().contains(" snapshot(")).collect()
}

/// Asks a question. `None` if the witness takes another course, or cannot do what the question needs.
fn ask(question: &Scenario, variant: Variant) -> Option<Verdict> {
    internal::examine(question, Subject::new(&[witness::program(variant)])).verdict.ok()
}

/// Each design passes at least this many questions. One that it does not reach accuses nobody, but
/// proves nothing either.
const PASSED: usize = 100;

#[test]
#[ignore = "needs many runs"]
fn the_exam_accuses_no_correct_design() {
    let questions = questions();
    for design in Design::ALL {
        let mut passed = 0;
        for question in &questions {
            let Some(verdict) = ask(question, Variant { design, bug: None }) else { continue };
            assert!(verdict == Verdict::Pass, "{} in {design:?}: {verdict}", question.name());
            passed += 1;
        }
        assert!(PASSED <= passed, "{design:?} reaches only {passed} of {} questions", questions.len());
    }
}

#[test]
fn the_exam_finds_the_bugs_that_it_names() {
    let questions = questions();
    let (mut found, mut missed) = (0, Vec::new());
    for bug in Bug::ALL {
        let question = questions.iter().find(|question| question.name() == bug.question());
        for design in Design::ALL.into_iter().filter(|design| is_bug(*design, bug)) {
            match ask(question.expect("it exists"), Variant { design, bug: Some(bug) }) {
                Some(Verdict::Fail(_)) => found += 1,
                _ => missed.push((design, bug)),
            }
        }
    }
    assert!(4 * missed.len() <= found, "{found} found, missed: {missed:?}");
}

/// Short runs with mistakes of operators.
fn mistaken() -> FaultModel {
    FaultModel {
        mistakes: Amount::Within(2..=4),
        rotten_disks: Amount::NONE,
        storm_events: Amount::Within(2_000..=4_000),
        ..FaultModel::default()
    }
}

#[test]
#[ignore = "needs many runs"]
fn a_server_that_notices_mistakes_of_its_operator_is_never_accused() {
    let summary = Harness::implementation(Noticing::honest()).faults(mistaken()).seeds(0..60).run();
    let mistakes = summary.faults["mistake"];
    assert!(30 < mistakes.effective, "{mistakes:?}");
}

/// A server that declares that it notices a mistake, and serves all the same, is found with each of them.
#[test]
fn a_server_that_only_says_that_it_notices_mistakes_is_found() {
    use OperatorMistake::{EmptyDisk, OldDisk, OtherDisk, OtherFounders};
    for mistake in [EmptyDisk, OldDisk, OtherDisk, OtherFounders] {
        let program = Noticing::boasting(mistake);
        let is_found = |seed| {
            let options =
                RunOptions::choose_from(&mistaken(), &*program, &mut Choices::new(Random::new(seed)));
            let report = run::run(&options, Subject::new(slice::from_ref(&program)), seed, Keep::default());
            matches!(report.verdict, Verdict::Fail(violation) if violation.check == "OperatorMistake")
        };
        assert!((0..10).any(is_found), "{mistake:?}");
    }
}
