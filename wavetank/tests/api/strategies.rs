//! Configurations and fault plans from proptest: runs of them pass, and a failing one shrinks to what it needs.

use proptest::{
    prelude::*,
    test_runner::{RngAlgorithm, TestError, TestRng, TestRunner},
};
use wavetank::{
    FaultModel,
    checks::{Check, Fact, Finding, ObservedServer},
    harness::Harness,
    process::Role,
    scenario::Step,
    strategies::{run_options, scripts},
};
use wavetank_sim::swarm::RunOptions;

/// The same cases every time: nothing here is left to chance.
fn runner(cases: u32) -> TestRunner {
    let config = ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() };
    TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha))
}

#[test]
fn raft_core_passes_in_every_configuration() {
    let harness = Harness::implementation(wavetank_built_in::reference());
    let runs = (run_options(&FaultModel::default()), any::<u64>().no_shrink());
    let result = runner(12).run(&runs, |(options, seed)| match harness.run_one(&options, seed) {
        Ok(report) => {
            let least = if options.faults.short_terms == 0 { 1_000 } else { 50 };
            prop_assert!(least < report.events, "too little happened: {} events", report.events);
            Ok(())
        }
        Err(failure) => Err(TestCaseError::fail(failure.to_string())),
    });
    if let Err(error) = result {
        panic!("{error}");
    }
}

#[test]
fn a_failing_configuration_shrinks_to_what_it_needs() {
    let result = runner(256).run(&run_options(&FaultModel::default()), |options| {
        prop_assert!(options.faults.partitions < 2 || options.cluster.network.loss_permille < 7);
        Ok(())
    });
    let Err(TestError::Fail(_, options)) = result else { panic!("it must fail: {result:?}") };
    let RunOptions { programs: _, cluster, faults } = options;
    assert_eq!((faults.partitions, cluster.network.loss_permille), (2, 7));
    // Everything else is as calm and as small as the model allows.
    assert_eq!((faults.crashes, faults.power_losses, faults.pauses, faults.events), (0, 2, 0, 1_500));
    assert_eq!((cluster.voters, cluster.clients.len(), cluster.disk.tear), (3, 2, false));
    assert_eq!((cluster.network.duplicate_permille, cluster.network.capacity), (0, None));
    assert_eq!(cluster.drift_ppm, [0, 0, 0]);
}

#[test]
fn every_generated_script_can_be_played_and_most_do_something() {
    let harness = Harness::implementation(wavetank_built_in::reference());
    let written = std::cell::Cell::new(0);
    // `quality/simulation` has the scripts for three voters.
    for voters in [1, 2, 4, 5] {
        let result = runner(25).run(&scripts(voters), |script| {
            let run = harness.try_play(script)?;
            written.set(written.get() + u32::from(run.messages().contains("written")));
            Ok(())
        });
        result.unwrap_or_else(|error| panic!("{error}"));
    }
    assert!(30 < written.get(), "a write was acknowledged in {} of 100", written.get());
}

/// With leases, a server that has just started grants no pre-vote: it may have promised a lease before.
#[test]
fn scripts_elect_leaders_although_voters_refuse_after_their_start() {
    let harness = Harness::implementation(wavetank_built_in::reference());
    let written = std::cell::Cell::new(0);
    let result = runner(60).run(&scripts(3), |mut script| {
        script.0.cluster.tuning.lease_margin_ticks = Some(2);
        // Otherwise timers would do the elections' work.
        script.0.steps.retain(|step| !matches!(step, Step::RunFor(_)));
        let run = harness.try_play(script)?;
        written.set(written.get() + u32::from(run.messages().contains("written")));
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
    assert!(15 < written.get(), "a write was acknowledged in {} of 60", written.get());
}

/// No leader of this term or a later one commits an entry.
struct NoCommitFromTerm(u64);

impl Check for NoCommitFromTerm {
    fn name(&self) -> &'static str {
        "NoCommitFromTerm"
    }

    fn check(&mut self, fact: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Observed { before, now } if now.role == Role::Leader && before.commit < now.commit => {
                if self.0 <= now.term.0 {
                    Finding::violated("a leader commits")
                } else {
                    Finding::Holds
                }
            }
            _ => Finding::Unconcerned,
        }
    }
}

/// Asserts that what proptest prints is a short report, whose scenario fails.
fn assert_short(printed: &str, harness: &Harness) {
    assert!(
        printed.contains("violates NoCommitFromTerm") && printed.contains("steps to reproduce"),
        "{printed}"
    );
    assert!(printed.lines().count() <= 45, "{printed}");
    let scenario = printed.split_whitespace().find_map(|word| word.strip_prefix("WAVETANK_SCENARIO="));
    let failure = harness.try_play(scenario.expect("it names one")).expect_err("it must fail");
    assert!(failure.to_string().contains("violates NoCommitFromTerm"), "{failure}");
}

#[test]
fn a_failing_script_is_shrunk_and_reported() {
    let harness = Harness::implementation(wavetank_built_in::reference()).check(|| NoCommitFromTerm(2));
    let result = runner(256).run(&scripts(3), |script| Ok(harness.try_play(script).map(drop)?));
    let Err(error @ TestError::Fail(_, script)) = &result else { panic!("it must fail: {result:?}") };
    assert!(script.0.steps.len() <= 8, "{script:?}");
    assert_short(&error.to_string(), &harness);
}

#[test]
fn a_failing_configuration_is_reported_in_a_few_lines() {
    // One election is enough for this failure, so the steps are equally short for any seed.
    let harness = Harness::implementation(wavetank_built_in::reference()).check(|| NoCommitFromTerm(1));
    let mut runner = runner(8);
    runner = TestRunner::new_with_rng(
        ProptestConfig { max_shrink_iters: 10, ..runner.config().clone() },
        runner.new_rng(),
    );
    let result = runner.run(&harness.run_options(), |options| Ok(harness.run_one(&options, 1).map(drop)?));
    assert_short(&result.expect_err("it must fail").to_string(), &harness);
}
