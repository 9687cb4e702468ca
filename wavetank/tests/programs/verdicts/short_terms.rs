//! Runs of short terms, on a Raft that takes orders and on one that only has timers.

use std::sync::Arc;

use wavetank::{Amount, FaultModel, implementation::Implementation};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Report, Subject, Verdict},
    swarm::RunOptions,
};

use super::program::{NO_CAMPAIGN, raft};

const TERMS: u64 = 8;

fn short_run(raft: &Arc<dyn Implementation>, seed: u64) -> Report {
    let model = FaultModel { short_terms: Amount::Within(TERMS..=TERMS), ..FaultModel::default() };
    let options = RunOptions::choose_from(&model, &**raft, &mut Choices::new(Random::new(seed)));
    run::run(&options, Subject::new(&[Arc::clone(raft)]), seed, Keep::default())
}

#[test]
#[ignore = "needs node"]
fn most_terms_have_a_leader_even_without_campaign() {
    for (name, edits) in [("terms", &[][..]), ("terms-by-timers", &[NO_CAMPAIGN])] {
        let raft = raft(name, edits, "confirms_answers: true");
        let reports = (0..20).map(|seed| short_run(&raft, seed)).collect::<Vec<_>>();
        for report in &reports {
            assert_eq!(report.verdict, Verdict::Pass, "{name}");
        }
        let elected: u64 = reports.iter().map(|report| report.faults["short_term"].effective).sum();
        assert!(20 * TERMS / 2 < elected, "{name}: {elected} leaders");
    }
}

#[test]
#[ignore = "needs node"]
fn short_terms_find_a_configuration_that_is_not_rolled_back_with_the_log() {
    let keeps = (
        "after, after);\n    this.findMembers();",
        "after, after);\n    if (entries.some((entry) => entry.change)) this.findMembers();",
    );
    let raft = raft("terms-members", &[keeps], "");
    let is_found = |seed| matches!(short_run(&raft, seed).verdict, Verdict::Fail(_));
    assert!((0..300).any(is_found));
}
