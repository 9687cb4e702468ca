//! Lets a random run go on after a known failure, so that a frequent bug does not hide the others.
//!
//! The seed is run again with the failure's rule allowed. Up to the failure, that is the same run. The rule is then
//! part of the run's options, so a later failure is shrunk, saved and replayed like any other.
//!
//! A response that breaks the rule may make the history wrong when it reaches its client. That is the same failure.

use wavetank_sim::{
    checking::checks::Violation,
    cluster::Keep,
    random::{explore::Outcome, run::Report},
};

use super::{Gate, Source};
use crate::tested::Tested;

/// A run as far as it gets.
pub(crate) struct WholeRun {
    /// The known failures after which it went on.
    pub(crate) earlier: Vec<Outcome>,
    /// The implementation with their rules allowed.
    pub(crate) tested: Tested,
    pub(crate) report: Report,
}

impl Gate {
    /// Returns the implementation with which a seed shows its new failure, if that comes after known ones.
    pub(crate) fn to_replay(&self, tested: &Tested, seed: u64) -> Tested {
        let run = |tested: &Tested| self.has_file().then(|| tested.run(seed, Keep::default()));
        let is_new = |whole: &WholeRun| {
            whole
                .report
                .verdict
                .violation()
                .is_some_and(|violation| !self.excuses(violation, Source::Seed(seed)))
        };
        self.run_past_known(tested, seed, &run)
            .filter(is_new)
            .map_or_else(|| tested.clone(), |whole| whole.tested)
    }

    /// Calls `run` until the seed has no known failure whose rule could be allowed. `None` if a run is cut off.
    pub(crate) fn run_past_known(
        &self,
        tested: &Tested,
        seed: u64,
        run: &dyn Fn(&Tested) -> Option<Report>,
    ) -> Option<WholeRun> {
        let mut whole = WholeRun { earlier: Vec::new(), tested: tested.clone(), report: run(tested)? };
        while let Some(violation) = whole.report.verdict.violation()
            && let Some(rule) = violation.rule()
            && !whole.tested.passed_rules.iter().any(|passed| passed == rule.name)
            && self.excuses(violation, Source::Seed(seed))
        {
            let tested = tested.passing(&[&whole.tested.passed_rules[..], &[rule.name.to_owned()]].concat());
            let report = run(&tested)?;
            let later = report.verdict.violation();
            // A process may be unable to continue, whatever is allowed.
            let is_repeated = later.and_then(Violation::rule).is_some_and(|it| it.name == rule.name);
            let allowed_response = later.and_then(|later| later.cause.allowed_rule());
            if is_repeated || tested.passed_rules.iter().any(|known| Some(&**known) == allowed_response) {
                break;
            }
            whole.earlier.push(Outcome::of(seed, &whole.report, &whole.tested.passed_rules));
            (whole.tested, whole.report) = (tested, report);
        }
        Some(whole)
    }
}
