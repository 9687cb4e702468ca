//! Tests of a single run: a script, a seed, or steps that the test takes itself.

use std::{
    fs,
    panic::{self, AssertUnwindSafe},
    path::Path,
    time::Duration,
};

use wavetank::{
    Amount, FaultModel,
    checks::{Check, Fact, Finding, ObservedServer},
    harness::{Failure, Harness},
    process::{ClientId, Role},
    scenario::{ScenarioCluster, Script, Server, Step},
};

use super::{assert_says, this_test_again};

fn core() -> Harness {
    Harness::implementation(wavetank_built_in::reference())
}

/// No server leads the second term.
struct OneTerm;

impl Check for OneTerm {
    fn name(&self) -> &'static str {
        "OneTerm"
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Observed { now, .. } if now.role == Role::Leader && 1 < now.term.0 => {
                Finding::violated(format!("{} leads {}", cluster[position].id, now.term))
            }
            _ => Finding::Holds,
        }
    }
}

/// No client gets a second response.
struct OneAnswer;

impl Check for OneAnswer {
    fn name(&self) -> &'static str {
        "OneAnswer"
    }

    fn check(&mut self, fact: &Fact<'_>, _position: usize, _cluster: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Answered(answer) if 1 < answer.id.sequence => Finding::violated("a second response"),
            Fact::Answered(_) => Finding::Holds,
            _ => Finding::Unconcerned,
        }
    }
}

#[test]
fn a_check_gets_each_response_as_a_fact() {
    let harness = core().check(|| OneAnswer);
    let write = r#"campaign(n1), settle, put(to: n1, key: "x", value: "1"), settle"#;
    harness.play(write);
    let failure = harness.try_play(format!(r#"{write}, get(to: n1, key: "x"), settle"#)).unwrap_err();
    let Failure::Scenario(broken) = failure else { panic!("{failure}") };
    let violation = &broken.account.violation;
    assert_eq!((&*violation.check, violation.about.client), ("OneAnswer", Some(ClientId(1))));
}

/// The message with which a function panics.
fn panic_of<T>(act: impl FnOnce() -> T) -> String {
    let Err(panic) = panic::catch_unwind(AssertUnwindSafe(act)) else { panic!("it must panic") };
    *panic.downcast::<String>().expect("it has a message")
}

#[test]
fn a_script_is_the_same_run_in_every_form() {
    let text = r#"Scenario(story: "It expects nothing.", script: [campaign(n1), settle])"#;
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("election.ron");
    fs::write(&file, text).expect("there is room");
    let steps = [Step::Campaign(Server::Number(1)), Step::Settle];
    let runs = [
        core().play(text),
        core().play(&file),
        core().play(file.to_str().expect("a plain name")),
        core().play("campaign(n1), settle"),
        core().play(steps.clone()),
        core().play(Script { steps: steps.into(), cluster: ScenarioCluster::default() }),
    ];
    let mut cluster = core().cluster(3);
    cluster.campaign(1).settle();
    assert_says(&cluster.messages(), &["# settle\nn1 → n2  RequestPreVote", "n3 → n1  AppendEntriesReply"]);
    assert_says(&cluster.trace(), &["n1 t1 candidate → leader", "n2 durable: t1, vote n1"]);
    for run in &runs {
        assert_eq!((run.messages(), run.trace()), (cluster.messages(), cluster.trace()));
    }
    assert_eq!((runs[1].name(), runs[1].story()), ("election", "It expects nothing."));
}

#[test]
fn a_trace_has_nothing_that_only_the_simulator_decides() {
    let reads = r#"campaign(n1), settle, change(remove: [n3]), settle, get(key: "x"), settle"#;
    let joins = "../scenarios/a_leader_is_replaced_by_a_newcomer.ron";
    for (script, noise) in [(reads, "member removed"), (reads, "reads at index"), (joins, ".000002ms")] {
        let run = core().play(script);
        let whole = run.events().iter().map(|event| format!("{event}\n")).collect::<String>();
        assert!(whole.contains(noise), "{noise}: {whole}");
        assert!(!run.trace().contains(noise), "{noise}: {}", run.trace());
    }
}

#[test]
fn a_script_has_the_checks_and_the_settings_of_its_test() {
    let two_terms = "campaign(n1), settle, transfer(to: n2), settle";
    core().play(two_terms);
    let failure = core().check(|| OneTerm).try_play(two_terms).expect_err("it must fail");
    assert_says(
        &format!("{failure:?}"),
        &["violates OneTerm in ", "\n  n2 leads t2\n", "\n  transfer(to: n2)"],
    );
    let Failure::Scenario(broken) = failure else { panic!("{failure}") };
    assert!(core().check(|| OneTerm).try_play(&broken.path).is_err(), "its file fails as well");

    let recovery = "campaign(n1), settle, recover";
    assert_says(
        &core().play(recovery).trace(),
        &["RequestPreVote", "TimeoutNow", "members according to its log"],
    );
    let model = FaultModel {
        pre_vote: Amount::NONE,
        transfers: Amount::NONE,
        changes: Amount::NONE,
        ..FaultModel::default()
    };
    let trace = core().faults(model).play(recovery).trace();
    for excluded in ["RequestPreVote", "TimeoutNow", "members according to its log"] {
        assert!(!trace.contains(excluded), "{excluded}");
    }
}

#[test]
fn a_script_that_cannot_be_played_says_why() {
    let told = |script: &str| panic_of(|| core().play(script));
    assert_says(
        &told("campaign(n1), settle, expect(leader(n2))"),
        &["expectation failed", "the leader is n1"],
    );
    assert_says(&told("campain(n1)"), &["did you mean `campaign`?"]);
    assert_says(&told("heal"), &["this step cannot be executed"]);
    assert_says(&told("nowhere.ron"), &["cannot read nowhere.ron"]);
    assert_says(&panic_of(|| core().play([Step::Crash(Server::Number(0))])), &["expected 1 to 9"]);
    assert_says(&panic_of(|| core().play_folder("src")), &["contains no .ron files"]);
    assert_says(&panic_of(|| core().cluster(10)), &["expected 1 to 9 voters"]);
    assert_says(&panic_of(|| core().cluster(3).crash(4).leader()), &["n4 does not exist"]);
}

#[test]
fn a_test_looks_at_the_cluster_between_its_steps() {
    let mut cluster = core().cluster(3);
    assert_eq!((cluster.leader(), cluster.answer()), (None, None));
    cluster.campaign(2).deliver(2, 1).deliver(1, 2);
    assert_eq!(cluster.server(2).map(|server| server.role), Some(Role::Candidate));
    cluster.settle().put("x", "1").settle().partition(&[2]).run_for(Duration::from_secs(1));
    assert!(cluster.leader().is_some_and(|leader| leader != 2));
    cluster.heal().lose_power(2).get("x").settle();
    assert_eq!((cluster.server(2), cluster.answer().as_deref()), (None, Some("1")));
    assert_says(&cluster.recover().trace(), &["# recover", "n2 restarts"]);
}

/// Also the test that is run again below.
#[test]
#[should_panic(expected = "violates OneTerm")]
fn a_step_that_violates_a_check_panics() {
    core().check(|| OneTerm).cluster(3).campaign(1).settle().steps("transfer(to: n3)").settle();
}

#[test]
fn the_command_in_the_report_of_a_step_shows_its_trace() {
    let test = "single::a_step_that_violates_a_check_panics";
    let (_, told) = this_test_again(test, "WAVETANK_SHRINK", "1");
    assert_says(&told, &["panicked at wavetank/tests/api/harness/single.rs", "steps to reproduce"]);
    let named = told.split_whitespace().find_map(|word| word.strip_prefix("WAVETANK_SCENARIO="));
    let (_, told) = this_test_again(test, "WAVETANK_SCENARIO", named.expect("it names a scenario"));
    assert_says(&told, &["\n# transfer(from: leader, to: n3)\n", "n1 → n3  TimeoutNow"]);
}

#[test]
fn one_seed_is_replayed_although_most_faults_are_idle() {
    let harness = core().faults(FaultModel { voters: Amount::exactly(2), ..FaultModel::without_faults() });
    assert!(matches!(harness.clone().seeds(7..8).try_run(), Err(Failure::Idle { .. })));
    let messages = harness.replay(7).messages();
    assert!(messages.contains("n1 → n2") && !messages.contains("n3"), "it has the test's fault model");
    assert_eq!(harness.replay(7).messages(), messages);
    assert_says(
        &panic_of(|| harness.check(|| OneTerm).faults(FaultModel::default()).replay(7)),
        &["seed 7 of"],
    );
}
