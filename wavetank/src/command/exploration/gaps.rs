//! Lists what the runs of an exploration have not tested. The findings and the JSON have the same list.

use std::time::Duration;

use wavetank_sim::{
    checking::invariants,
    cluster::implementation::Evidence,
    random::{explore::Summary, swarm::FaultModel},
};

use super::Exploration;
use crate::{
    command::{findings::Item, implementations, invocation, render},
    search::{
        gaps::{self, AlikeGaps, Gap, Reason},
        overview,
    },
    tested::Tested,
};

const POWER_LOSS: &str = "power_loss";

/// The configurations of this many seeds show the sizes that a cluster can have.
const SAMPLED_SEEDS: u64 = 64;

pub(super) struct Gaps {
    /// Without the checks that the evidence or a blind spot accounts for.
    listed: Vec<Gap>,
    /// What to do about idle faults and checks.
    advice: String,
    /// Whether most runs have failed. Such runs end before most faults and checks, so these get no warnings.
    is_cut_short: bool,
    pub(super) warnings: Vec<String>,
    /// What was checked, if the implementation brings its own checks.
    pub(super) evidence: Option<Evidence>,
}

impl Gaps {
    pub(super) fn of(found: &Exploration<'_>) -> Self {
        let summary = found.summary;
        let evidence = found.program().and_then(|program| summary.evidence(program));
        let is_cut_short =
            !summary.failed.is_empty() && summary.runs() < 2 * (summary.failed.len() as u64 + summary.known);
        let advice = match found.wanted {
            _ if is_cut_short => "fix the failures first".to_owned(),
            _ if found.runs.is_interrupted => "this exploration was interrupted".to_owned(),
            _ if summary.passed == 0 => "no run has passed".to_owned(),
            None => "try a longer --until".to_owned(),
            Some(_) => overview::more_seeds(summary.runs().saturating_mul(found.seeds_per_run)),
        };
        let mut listed = found.found.gaps.clone();
        let mut warnings = Vec::new();
        if let Some(evidence) = &evidence {
            listed.retain(|gap| !evidence.explained_checks.contains(&gap.name));
            warnings.extend_from_slice(if is_cut_short { &evidence.noticed } else { &evidence.warnings });
            warnings.extend(evidence.own_warning.clone());
        }
        warnings.extend(about_runs(found));
        Self { listed, advice, is_cut_short, warnings, evidence }
    }

    /// The warnings in JSON.
    pub(super) fn all_warnings(&self) -> Vec<String> {
        let is_warned = |alike: &AlikeGaps<'_>| {
            matches!(alike.first.reason, Reason::Idle | Reason::Blind) && !self.is_cut_short
        };
        let warning = |AlikeGaps { first, names }: AlikeGaps<'_>| {
            let never = if first.is_check {
                "exercised, and therefore not verified"
            } else {
                "took effect, and therefore not tested"
            };
            format!("{}: never {never} ({})", names.join(", "), self.advice)
        };
        gaps::by_reason(&self.listed)
            .into_iter()
            .filter(is_warned)
            .map(warning)
            .chain(self.warnings.clone())
            .collect()
    }

    /// The faults and checks for features or designs that the implementation does not have.
    pub(super) fn unsupported(&self) -> Vec<&str> {
        let is_unsupported = |gap: &&Gap| gap.is_of_implementation() || gap.reason == Reason::NotOffered;
        let unsupported = self.listed.iter().filter(is_unsupported).filter(|_| !self.is_cut_short);
        unsupported.map(|gap| &*gap.name).collect()
    }

    pub(super) fn untested(&self, summary: &Summary) -> Vec<Item> {
        if summary.runs() == 0 {
            return vec![Item::from("everything: no run has finished".to_owned())];
        }
        let meaning = |name: &&str| {
            Some(format!("{name}: {}", FaultModel::describe(name).or_else(|| invariants::of(name))?))
        };
        let item = |alike: &AlikeGaps<'_>| Item {
            text: alike.text(&self.advice),
            details: alike.names.iter().filter_map(meaning).collect(),
            ..Item::default()
        };
        let [others, unplanned] = overview::by_importance(&self.listed);
        let mut items = Vec::new();
        if self.is_cut_short {
            items.push(Item::from("whatever the failures hide: they ended most runs early".to_owned()));
        }
        items.extend(others.iter().map(item));
        items.extend(self.evidence.iter().flat_map(|evidence| evidence.unchecked.clone()).map(Item::from));
        items.extend(unplanned.iter().map(item));
        items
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

/// Returns the warnings that the short search of an exam has too.
pub(in crate::command) fn about_runs(found: &Exploration<'_>) -> Vec<String> {
    let mut warnings = Vec::from_iter(no_preemption(found.summary, found.is_of_binary()));
    let without = implementations::turned_off();
    if implementations::are_all_faults_off() {
        warnings.push("all faults are turned off, and therefore not tested".to_owned());
    } else if !without.is_empty() {
        warnings.push(format!("{}: turned off, and therefore not tested", without.join(", ")));
    }
    warnings.extend_from_slice(&found.caveats);
    warnings
}

pub(super) fn cut_off(seed: u64, time: Duration, implementation: &str) -> String {
    let replay = format!("{} replay {seed} {}", invocation::command(), implementations::flag(implementation));
    let time = render::duration(time);
    format!(
        "seed {seed} was cut off after {time}, far longer than other seeds take, and may be stuck: {replay}"
    )
}

/// Returns a remark if servers lost power, but never any data.
pub(super) fn nothing_lost(summary: &Summary) -> Option<&'static str> {
    let counters = summary.faults.get(POWER_LOSS)?;
    (0 < counters.fired && counters.effective == 0)
        .then_some("no power loss destroyed any data, as is expected if every write is synced immediately")
}

/// Returns a warning if preemptions were planned, but the implementation has no preemption points.
fn no_preemption(summary: &Summary, is_binary: bool) -> Option<String> {
    const FOR_GO: &str = "no goroutine was preempted, so races between critical sections were not tested. \
        Only packages other than `main` that lock or send in their own goroutines have preemption points";
    const FOR_BINARY: &str = "no thread was preempted, so races between threads were not tested";
    // Failing runs may end before any thread is held.
    let is_idle = summary.faults.get("preemption").is_some_and(|counters| counters.fired == 0);
    let warning = if is_binary { FOR_BINARY } else { FOR_GO };
    (is_idle && summary.failed.is_empty()).then(|| warning.to_owned())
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

    fn idle(fault: &str, armed: u64, fired: u64) -> Summary {
        let mut summary = Summary::default();
        let counters = summary.faults.entry(fault.to_owned()).or_default();
        (counters.armed, counters.fired) = (armed, fired);
        summary
    }

    #[test]
    fn a_binary_has_threads() {
        assert!(no_preemption(&idle("preemption", 1, 0), true).unwrap().starts_with("no thread"));
    }
}
