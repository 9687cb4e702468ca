//! A search passes only if the requests that a Raft accepts, and the options that it declares, have an effect.

use std::collections::BTreeSet;

use planted::whole::{self, Bug, Design, Variant};
use wavetank::{
    Amount, Failure, FaultModel, Harness,
    harness::Inconclusive,
    process::{Boot, RaftOption},
    scenario,
};
use wavetank_sim::{
    run::{Subject, Verdict},
    trial::Feature,
};

/// One run with few faults, in which nothing has to be exercised.
fn short(harness: Harness) -> Harness {
    let campaigns = FaultModel { crossed_campaigns: Amount::exactly(1), ..FaultModel::without_faults() };
    let harness = harness.faults(campaigns).seeds(0..1).quiet();
    let checks = wavetank_sim::invariants::checks();
    checks.filter(|check| *check != "SnapshotDurability").fold(harness, Harness::allow_idle)
}

fn with(bug: Bug) -> Harness {
    Harness::implementation(whole::program(Variant { design: Design::Labelled, bug: Some(bug) })).quiet()
}

#[test]
fn an_ignored_compaction_or_campaign_makes_runs_inconclusive() {
    for (bug, words) in [
        (Bug::IgnoresCompactions, "snapshots were not tested"),
        (Bug::IgnoresCampaigns, "campaigns on request were not tested"),
    ] {
        let harness = || short(with(bug));
        let Err(Failure::NothingTested { reason, doubts }) = harness().try_run() else {
            panic!("{bug:?}: {:?}", harness().try_run().map(drop))
        };
        assert!(reason.contains(words), "{reason}");
        assert_eq!(Vec::from_iter(doubts.iter().map(|doubt| doubt.reason)), [Inconclusive::IgnoredRequests]);
        let allowed = harness().allow_inconclusive(Inconclusive::IgnoredRequests);
        allowed.allow_idle("SnapshotDurability").run();
    }
    short(with(Bug::IgnoresCompactions)).allow_idle("SnapshotDurability").run();
}

#[test]
fn a_trial_finds_exactly_the_request_that_is_ignored() {
    let ignored = |design, bug| {
        let programs = [whole::program(Variant { design, bug })];
        let profile = Subject::new(&programs).profiles(&Default::default()).remove(0);
        let is_ignored = |feature: &Feature| profile.ignores(*feature);
        Vec::from_iter(Feature::REQUESTED.into_iter().filter(is_ignored))
    };
    for (bug, feature) in [
        (Bug::IgnoresCompactions, Feature::Snapshots),
        (Bug::IgnoresChanges, Feature::MembershipChanges),
        (Bug::IgnoresTransfers, Feature::LeadershipTransfers),
        (Bug::IgnoresCampaigns, Feature::Campaigns),
    ] {
        assert_eq!(ignored(Design::Joint, Some(bug)), [feature]);
    }
    for design in [Design::Joint, Design::Labelled, Design::Late, Design::Paper, Design::OnCommit] {
        assert_eq!(ignored(design, None), [], "{design:?}");
    }
}

#[test]
fn a_question_does_not_pass_if_one_of_its_requests_had_no_effect() {
    let ask = |bug, step: &str| {
        let text = format!(
            r#"Scenario(story: "A request.", breaks: Liveness, script: [elect(server: n1), settle, put(key: "x", value: "1"), settle,
                run_for("1s"), {step}, settle], then: [expect(leader(n1))])"#
        );
        let programs = [whole::program(Variant { design: Design::Labelled, bug })];
        let question = scenario::parse("question.ron", &text).unwrap();
        let outcome = wavetank::internal::examine(&question, Subject::new(&programs));
        outcome.verdict.map_err(|mistake| mistake.to_string())
    };
    for (bug, step, words) in [
        (
            Bug::FollowerIgnoresCompactions,
            "snapshot(n2)",
            "n2 accepted the request, but did not compact its log",
        ),
        (Bug::IgnoresChanges, "change(remove: [n3])", "no server appended it"),
    ] {
        assert_eq!(ask(None, step), Ok(Verdict::Pass));
        let error = ask(Some(bug), step).unwrap_err();
        assert!(error.contains(words), "{error}");
    }
    assert_eq!(ask(Some(Bug::FollowerIgnoresCompactions), "snapshot(n1)"), Ok(Verdict::Pass));
}

#[test]
fn an_option_without_an_effect_fails_only_if_it_is_declared() {
    type Loss = fn(&mut Boot);
    let losses: [(RaftOption, Loss, &str); 3] = [
        (RaftOption::PreVote, |boot| boot.options.pre_vote = false, "declares pre-votes"),
        (RaftOption::CheckQuorum, |boot| boot.options.check_quorum = false, "declares CheckQuorum"),
        (RaftOption::MaxMessageBytes, |boot| boot.options.max_message_bytes = 1 << 20, "declares a limit"),
    ];
    for (option, lose, words) in losses {
        let run = |options: BTreeSet<RaftOption>| {
            let reference = wavetank_built_in::reference();
            let mut declaration = reference.declaration().clone();
            declaration.options = options;
            let program = planted::implementation::with_boot(reference, declaration, lose);
            short(Harness::implementation(program)).allow_idle("SnapshotDurability").try_run().map(drop)
        };
        run(BTreeSet::new()).unwrap();
        let Err(Failure::Objection { reason }) = run([option].into()) else {
            panic!("{option:?} is not missed")
        };
        assert!(reason.contains(words), "{reason}");
    }
}

#[test]
fn a_script_or_a_scope_with_an_ignored_request_is_inconclusive() {
    let script = "elect(server: n1), settle, transfer(to: n2), settle";
    let correct =
        Harness::implementation(whole::program(Variant { design: Design::Labelled, bug: None })).quiet();
    correct.play(script);
    // The fault model is only about random runs.
    let ignoring = with(Bug::IgnoresTransfers).faults(FaultModel::without_faults());
    let failure = ignoring.try_play(script).map(drop).unwrap_err().to_string();
    assert!(failure.contains("leadership transfers were not tested"), "{failure}");

    let scope = tempfile::Builder::new().suffix(".ron").tempfile().unwrap();
    let text = r#"Scenario(story: "A transfer.", cluster: (voters: 2), script: [elect(server: n1), settle],
        may: (steps: [transfer(from: n1, to: n2)]))"#;
    std::fs::write(&scope, text).unwrap();
    let ignoring = Harness::implementation(planted::adapter::<planted::adapters::KeepsLeading>()).quiet();
    let failure = ignoring.try_exhaustive(scope.path()).map(drop).unwrap_err().to_string();
    assert!(failure.contains("leadership transfers were not tested"), "{failure}");
}

#[test]
fn a_request_that_is_ignored_with_one_value_of_a_setting_is_not_tested() {
    let correct = Harness::implementation(whole::program(Variant { design: Design::Labelled, bug: None }));
    let harness = correct.setting("bug", ["none", "IgnoresCompactions"]).quiet();
    let Err(Failure::NothingTested { reason, .. }) = short(harness.clone()).seeds(0..4).try_run() else {
        panic!("the runs are conclusive")
    };
    assert!(reason.contains("snapshots were not tested with bug=IgnoresCompactions:"), "{reason}");

    // A scenario is only about its own values.
    let play = |bug: &str| {
        let steps =
            r#"elect(n1), settle, put(key: "x", value: "1"), settle, snapshot(n1), expect(leader(n1))"#;
        let text =
            format!(r#"Scenario(story: "s", cluster: (settings: {{"bug": "{bug}"}}), script: [{steps}])"#);
        harness
            .try_play(scenario::parse("snapshot.ron", &text).unwrap())
            .map(drop)
            .map_err(|it| it.to_string())
    };
    assert_eq!(play("none"), Ok(()));
    assert!(play("IgnoresCompactions").unwrap_err().contains("snapshots were not tested"));
}
