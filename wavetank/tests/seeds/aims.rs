//! Faults that are aimed at a rare state reach it, and a correct Raft tolerates them.

use std::sync::Arc;

use wavetank::{
    Amount, FaultModel,
    implementation::{Audit, Implementation},
};
use wavetank_process::{Boot, Declaration, Description, Process};
use wavetank_sim::{
    choices::{Choices, Random},
    failure::story::Stall,
    run::{self, Keep, Report, Verdict},
    swarm::RunOptions,
    time::Span,
};

fn takes_effect(fault: &str, program: &Arc<dyn Implementation>, seed: u64) -> bool {
    let report = crate::passing::seed(program, seed);
    report.faults.get(fault).is_some_and(|counters| 0 < counters.effective)
}

/// A Raft with another declaration.
struct Redeclared(Arc<dyn Implementation>, Declaration);

impl Implementation for Redeclared {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        self.0.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.0.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.0.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.0.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.1
    }
}

#[test]
fn only_a_raft_with_threads_gets_a_stalled_transfer() {
    let core = &wavetank_built_in::built_in()[0];
    let mut declaration = core.declaration().clone();
    declaration.is_preemptible = true;
    let threaded: Arc<dyn Implementation> = Arc::new(Redeclared(Arc::clone(core), declaration));
    let seed = (0..40).find(|seed| takes_effect("stalled_transfer", &threaded, *seed));
    assert!(!takes_effect("stalled_transfer", core, seed.expect("a leader returns")));
}

#[test]
fn a_follower_is_asked_to_campaign_while_it_installs_a_snapshot() {
    let core = &wavetank_built_in::built_in()[0];
    assert!((0..200).any(|seed| takes_effect("early_campaign", core, seed)));
}

#[test]
fn ordinary_moments_of_a_deployment_occur_in_a_few_seeds() {
    let core = &wavetank_built_in::built_in()[0];
    for fault in [
        "unreachable_report",
        "forwarded_request",
        "waiting_request",
        "repeated_snapshot",
        "scale_down",
        "crossed_campaign",
        "lasting_cut_links",
    ] {
        assert!((0..500).any(|seed| takes_effect(fault, core, seed)), "{fault}");
    }
}

#[test]
fn a_server_only_rejoins_with_an_empty_disk_if_that_is_declared() {
    let core = &wavetank_built_in::built_in()[0];
    let mut declaration = core.declaration().clone();
    declaration.setup.allows_empty_rejoin = true;
    let declaring: Arc<dyn Implementation> = Arc::new(Redeclared(Arc::clone(core), declaration));
    let report = |seed| run::run_seed_of(&declaring, seed, Keep::default());
    // The core believes the late replies, which is why it does not declare this.
    let is_stuck = |report: Report| {
        let is_late = matches!(report.verdict, Verdict::Fail(violation) if violation.check == "Liveness");
        is_late && report.faults.contains_key("empty_rejoin")
    };
    let seed = (0..100).find(|seed| is_stuck(report(*seed))).expect("a server stays empty");
    assert!(!takes_effect("empty_rejoin", core, seed));

    let traced = run::run_seed_of(&declaring, seed, Keep { trace: true, ..Keep::default() });
    let Verdict::Fail(violation) = &traced.verdict else { panic!("the same seed fails again") };
    let stall = Stall::of(violation, &traced.trace).expect("the report has a diagnosis");
    assert!(stall.seen.contains("was removed, wiped and added again"), "{}", stall.seen);
}

#[test]
fn a_model_without_crashes_restarts_no_server_in_its_recovery_phase() {
    let core = &wavetank_built_in::built_in()[0];
    let mut declaration = core.declaration().clone();
    declaration.setup.allows_empty_rejoin = true;
    let declaring = Redeclared(Arc::clone(core), declaration);
    let draw = |model: &FaultModel| {
        let options = |seed| RunOptions::choose_from(model, &declaring, &mut Choices::new(Random::new(seed)));
        (0..40)
            .map(options)
            .filter(|run| run.cluster.rejoins_empty || run.cluster.reports_unreachable)
            .count()
    };
    assert!(0 < draw(&FaultModel::default()));
    assert_eq!(draw(&FaultModel { crashes: Amount::NONE, ..FaultModel::default() }), 0);
}

#[test]
fn every_lasting_fault_can_be_drawn() {
    let all = 1..=wavetank_process::LastingFault::ALL.len() as u64;
    assert_eq!(FaultModel::default().lasting_fault, Amount::Sometimes(all));
}
