//! Records the steps of the recovery phase that runs have completed or skipped.

use wavetank_sim::random::{explore::Summary, run::OptionalStep, trial::Feature};

use super::{Evidence, Lack, Reason, Topic, Weight};

/// `supports` returns whether the implementation has a feature.
pub(super) fn record(summary: &Summary, supports: impl Fn(Feature) -> bool, evidence: &mut Evidence) {
    for step in OptionalStep::ALL {
        let completed = summary.branches.count(step.completed);
        let skipped = summary.branches.count(step.skipped);
        evidence.saw(Topic::Feature, step.name, completed);
        if skipped == 0 {
            continue;
        }
        let attempts = completed + skipped;
        let text = format!(
            "in the recovery phase, {} (skipped in {skipped} of {attempts} attempts, because the leader did not \
             carry out the request)",
            step.description
        );
        let feature = match step {
            OptionalStep::TRANSFER => Feature::LeadershipTransfers,
            _ => Feature::MembershipChanges,
        };
        // The summary lists only a step that no run has tested, unless a missing feature explains that.
        let weight = if completed == 0 && supports(feature) { Weight::Listed } else { Weight::Explained };
        evidence.lacks(Topic::Feature, step.skipped, Reason::NotReached, Lack::new(weight, text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_step_is_recorded_and_is_listed_if_no_run_has_completed_it() {
        let step = OptionalStep::TRANSFER;
        for (completed, skipped, is_supported, expected) in [
            (3, 0, true, None),
            (3, 2, true, Some(Weight::Explained)),
            (0, 2, true, Some(Weight::Listed)),
            (0, 2, false, Some(Weight::Explained)),
        ] {
            let mut summary = Summary::default();
            summary
                .branches
                .points
                .extend([(step.completed.into(), completed), (step.skipped.into(), skipped)]);
            let mut evidence = Evidence::default();
            record(
                &summary,
                |feature| is_supported || feature != Feature::LeadershipTransfers,
                &mut evidence,
            );

            assert_eq!(evidence.missing().next().map(|missing| missing.lack.weight), expected);
            assert_eq!(evidence.seen(Topic::Feature).map(|(_, times)| times).sum::<u64>(), completed);
        }
    }
}
