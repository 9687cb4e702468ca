//! Lists what the runs of an exploration have not tested, for its JSON and its tables.

use serde::Serialize;
use wavetank_sim::random::explore::Summary;

use super::Exploration;
use crate::{
    command::render,
    evidence::{
        Evidence, Missing, Reason, Topic, Weight,
        untested::{self, Alike},
    },
    search::overview::Overview,
    tested::Tested,
};

const POWER_LOSS: &str = "power_loss";

/// The configurations of this many seeds show the sizes that a cluster can have.
const SAMPLED_SEEDS: u64 = 64;

/// An item of `not_tested` in JSON.
#[derive(Serialize)]
pub(super) struct NotTested<'e> {
    name: &'e str,
    is_check: bool,
    reason: Reason,
}

/// The record of an exploration, as its JSON shows it.
pub(super) struct Untested<'e> {
    evidence: &'e Evidence,
    overview: &'e Overview,
    is_cut_short: bool,
}

impl<'e> Untested<'e> {
    pub(super) fn of(found: &Exploration<'e>, overview: &'e Overview) -> Self {
        Self { evidence: &found.found.evidence, overview, is_cut_short: found.runs.are_cut_short() }
    }

    /// The checks, faults and features that have tested nothing.
    pub(super) fn parts(&self) -> Vec<NotTested<'e>> {
        let parts = self.evidence.missing().filter(Missing::is_untested_part);
        parts
            .map(|it| NotTested { name: it.name, is_check: it.topic == Topic::Check, reason: it.reason })
            .collect()
    }

    /// Those of them that no other lack explains, unless failures have ended the runs before them.
    fn telling_parts(&self) -> impl Iterator<Item = Missing<'e>> {
        let parts = self.evidence.missing().filter(Missing::is_untested_part);
        parts.filter(|missing| missing.lack.weight == Weight::Listed && !self.is_cut_short)
    }

    /// The warnings in JSON.
    pub(super) fn all_warnings(&self) -> Vec<String> {
        let warned =
            self.telling_parts().filter(|missing| matches!(missing.reason, Reason::Idle | Reason::Blind));
        let warning = |Alike { first, names, .. }: Alike<'_>| {
            let never = if first.topic == Topic::Check {
                "exercised, and therefore not verified"
            } else {
                "took effect, and therefore not tested"
            };
            format!("{}: never {never} ({})", names.join(", "), self.overview.advice)
        };
        untested::grouped(warned).into_iter().map(warning).chain(self.overview.warnings.clone()).collect()
    }

    /// The faults and checks for features or designs that the implementation does not have.
    pub(super) fn unsupported(&self) -> Vec<&str> {
        let is_unsupported = |it: &Missing<'_>| it.is_of_implementation() || it.reason == Reason::NotOffered;
        self.telling_parts().filter(is_unsupported).map(|missing| missing.name).collect()
    }
}

/// Describes the clusters of the first runs.
pub(super) fn cluster_sizes(summary: &Summary, tested: &Tested) -> Option<String> {
    let seeds = (summary.first_seed..=u64::MAX).take(summary.runs().min(SAMPLED_SEEDS) as usize);
    let sizes = Vec::from_iter(seeds.map(|seed| tested.options(seed).cluster.voters));
    let least = *sizes.iter().min()?;
    let most = *sizes.iter().max()?;
    let from = if least < most { format!("{least} to ") } else { String::new() };
    Some(format!("clusters begin with {from}{}", render::count(most, "voting server")))
}

/// Returns a remark if servers lost power, but never any data.
pub(super) fn nothing_lost(summary: &Summary) -> Option<&'static str> {
    let counters = summary.faults.get(POWER_LOSS)?;
    (0 < counters.fired && counters.effective == 0)
        .then_some("no power loss destroyed any data, as is expected if every write is synced immediately")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_injected_power_losses_without_effect_are_explained() {
        for (fired, effective, is_explained) in [(0, 0, false), (3, 0, true), (3, 1, false)] {
            let mut summary = Summary::default();
            let counters = summary.faults.entry(POWER_LOSS.to_owned()).or_default();
            (counters.armed, counters.fired, counters.effective) = (3, fired, effective);
            assert_eq!(nothing_lost(&summary).is_some(), is_explained, "{effective} of {fired}");
            assert_eq!(summary.idle_faults().is_empty(), 0 < fired);
        }
    }
}
