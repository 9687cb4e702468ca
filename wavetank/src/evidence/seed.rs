//! Records a job that is the run of one seed.

use wavetank_sim::random::run::{Report, Verdict};

use super::{Evidence, Topic, features, state};
use crate::tested::Tested;

impl Evidence {
    /// The record of a seed's run. `verdict` is that of its report, unless a repetition has changed it.
    pub(crate) fn of_seed(name: &str, report: &Report, verdict: &Verdict, tested: &Tested) -> Self {
        let mut evidence = Self::of_run(name, verdict, report.events);
        if *verdict == Verdict::Pass {
            evidence.claim(Topic::Check);
            for (check, counters) in &report.checks {
                evidence.saw(Topic::Check, check, counters.non_trivial);
            }
            features::claim_operations(report.operations.completed, tested, &mut evidence);
            if !report.tally.has_state_changed {
                state::doubt_by_trial(tested, &mut evidence);
            }
        }
        evidence
    }
}
