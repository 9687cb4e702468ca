//! Runs a Raft that is known to be correct as a task of tokio. If a check reports anything, this
//! package has made it up. With a bug in the code around it, the same Raft must fail.

#[path = "correct_raft/raft.rs"]
mod raft;

use std::{env, panic, sync::RwLock};

use raft::{Design, Server};
use wavetank::{
    Amount, FaultModel,
    harness::{Failure, Harness},
    internal, scenario,
};
use wavetank_sim::{
    implementation,
    run::{Subject, Verdict},
};
use wavetank_tokio::{
    Tokio,
    process::{Persist, raft_core::NodeId},
};

/// While one test replaces the panic hook, the others must not run: their servers panic when a sync
/// fails.
static HOOK: RwLock<()> = RwLock::new(());

/// Tests share this design, because the server is compiled once for each.
struct Plain;
impl Design for Plain {}

fn correct<D: Design>() -> Harness {
    Harness::server::<Tokio<Server<D>>>()
}

/// The check that fails first in a cluster of three, and what it says.
fn violation<D: Design>() -> String {
    let model = FaultModel { voters: Amount::exactly(3), short_terms: Amount::NONE, ..FaultModel::default() };
    let failure = Harness::server::<Tokio<Server<D>>>().faults(model).seeds(0..2).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("no run has failed: {failure}") };
    let violation = run.violation().unwrap_or_else(|| panic!("no check has failed: {failure}"));
    format!("{}: {}", violation.check, violation.message)
}

/// `SEEDS` and `FIRST_SEED` choose other seeds.
#[test]
fn a_correct_raft_passes() {
    let _shared = HOOK.read();
    let number = |name, usual| env::var(name).map_or(usual, |number| number.parse().unwrap());
    let first = number("FIRST_SEED", 0);
    correct::<Plain>().seeds(first..first + number("SEEDS", 20)).run();
}

/// In this run, a leader steps down just after the answer to a call that has timed out.
#[test]
fn an_answer_that_comes_too_late_is_not_heard() {
    let _shared = HOOK.read();
    let seed = 1_798_380_321_556;
    match correct::<Plain>().enforce("leadership-kept").seeds(seed..seed + 1).try_run() {
        Ok(_) => (),
        // One seed does not inject every fault, nor reach every check.
        Err(Failure::Idle { checks, .. }) => assert!(!checks.iter().any(|idle| idle == "StepDown")),
        Err(failure) => panic!("{failure}"),
    }
}

#[test]
#[ignore = "needs many runs"]
fn a_raft_passes_that_waits_for_its_writer_and_answers_with_its_earlier_term() {
    struct Unusual;
    impl Design for Unusual {
        const HAS_WRITER: bool = true;
        const ANSWERS_WITH_EARLIER_TERM: bool = true;
    }
    let _shared = HOOK.read();
    correct::<Unusual>().strict_disks().seeds(20..40).run();
}

#[test]
fn an_answer_that_does_not_wait_for_the_writer_is_found() {
    struct AnswersFromMemory;
    impl Design for AnswersFromMemory {
        const HAS_WRITER: bool = true;

        fn waits_for(write: &Persist, _id: NodeId) -> bool {
            write.hard_state.is_some()
        }
    }
    let _shared = HOOK.read();
    let told = violation::<AnswersFromMemory>();
    assert!(told.starts_with("Promises") && told.contains("its AppendEntriesReply"), "{told}");
}

/// The calls are sent by tasks that start after the writer was woken.
#[test]
fn a_call_that_does_not_wait_for_the_writer_is_found() {
    struct CampaignsFromMemory;
    impl Design for CampaignsFromMemory {
        const HAS_WRITER: bool = true;

        fn waits_for(write: &Persist, id: NodeId) -> bool {
            write.hard_state.is_none_or(|state| state.vote() != Some(id))
        }
    }
    let _shared = HOOK.read();
    let told = violation::<CampaignsFromMemory>();
    assert!(told.starts_with("Promises") && told.contains("its RequestVote for"), "{told}");
}

#[test]
fn a_call_that_does_not_wait_for_a_spawned_writer_is_found() {
    struct Spawns<const WAITS: bool>;
    impl<const WAITS: bool> Design for Spawns<WAITS> {
        const HAS_WRITER: bool = true;
        const SPAWNS_WRITERS: bool = true;

        fn waits_for(write: &Persist, id: NodeId) -> bool {
            WAITS || write.hard_state.is_none_or(|state| state.vote() != Some(id))
        }
    }
    let _shared = HOOK.read();
    let told = violation::<Spawns<false>>();
    assert!(told.starts_with("Promises") && told.contains("its RequestVote for"), "{told}");
    correct::<Spawns<true>>().seeds(0..20).run();
}

#[test]
fn a_panic_is_reported_although_the_raft_sets_a_hook() {
    struct SetsHook;
    impl Design for SetsHook {
        fn on_proposal() {
            panic::set_hook(Box::new(|_| ()));
            panic!("no proposals today");
        }
    }
    let _alone = HOOK.write();
    let told = violation::<SetsHook>();
    assert!(told.contains("correct_raft.rs:") && told.contains("no proposals today"), "{told}");
}

#[test]
fn a_report_shows_the_reason_for_a_refusal() {
    struct Refuses;
    impl Design for Refuses {
        const REFUSAL: Option<&str> = Some("over-the-quota");
    }
    let _shared = HOOK.read();
    let told = correct::<Refuses>().try_play("run_for(\"2s\"), recover").unwrap_err().to_string();
    assert!(told.contains("over-the-quota"), "{told}");
}

#[test]
fn a_request_that_hangs_on_a_candidate_breaks_a_rule() {
    struct Hangs;
    impl Design for Hangs {
        const TRANSFER_HANGS: bool = true;
    }
    fn broken_rule<D: Design>(question: &str) -> Option<String> {
        let raft = implementation::server::<Tokio<Server<D>>>();
        let raft = implementation::enforcing(raft, "operator-answered").unwrap();
        let question = scenario::parse("question.ron", question).unwrap();
        match internal::examine(&question, Subject::new(&[raft])).verdict.unwrap() {
            Verdict::Pass => None,
            Verdict::Fail(violation) => {
                Some(violation.cause.rule().expect("only a rule is broken").to_owned())
            }
            inconclusive => panic!("{inconclusive}"),
        }
    }

    let _shared = HOOK.read();
    let question = include_str!("../../../wavetank/exam/request-to-a-candidate-hangs.ron");
    assert_eq!(broken_rule::<Hangs>(question).as_deref(), Some("operator-answered"));
    assert_eq!(broken_rule::<Plain>(question), None);
    let to_the_leader = question.replace("transfer(from: n3,", "transfer(from: n1,");
    assert_eq!(broken_rule::<Hangs>(&to_the_leader), None);
}

/// A candidate's requests are lost on a cut link before the trace shows its new term.
#[test]
fn a_lost_vote_request_is_not_taken_for_a_pre_vote() {
    let _shared = HOOK.read();
    let question = include_str!("../../../wavetank/exam/pre-vote-never-repeated.ron");
    let question = question.replace("script:", "cluster: (pre_vote: false), script:");
    let question = scenario::parse("question.ron", &question).unwrap();
    let raft = implementation::server::<Tokio<Server<Plain>>>();
    let reason = internal::examine(&question, Subject::new(&[raft])).verdict.unwrap_err().to_string();
    assert!(reason.contains("no pre-vote request was lost"), "{reason}");
}

/// A server that waits for its disk refuses only later, and the target may win the next election by chance.
#[test]
fn a_transfer_that_is_refused_late_has_no_effect() {
    let _shared = HOOK.read();
    let model =
        FaultModel { transfers: Amount::exactly(20), short_terms: Amount::NONE, ..FaultModel::default() };
    let summary = correct::<Plain>().faults(model).seeds(0..20).run();
    let transfers = summary.faults["transfer"];
    assert!(0 < transfers.fired && transfers.effective == 0, "{transfers:?}");
}

#[test]
fn a_test_takes_steps_and_replays_a_seed() {
    let _shared = HOOK.read();
    let harness = correct::<Plain>();
    let mut cluster = harness.cluster(3);
    cluster.campaign(2).settle();
    assert_eq!(cluster.leader(), Some(2));
    assert!(harness.play("campaign(n1), settle").messages().contains("n1 → n2  RequestVote"));
    assert!(harness.replay(1).messages().contains("AppendEntries"));
}
