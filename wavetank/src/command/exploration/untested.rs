//! Lists what the runs of an exploration have not tested. The findings and the JSON have the same list.

use std::time::Duration;

use serde::Serialize;
use wavetank_sim::{
    checking::invariants,
    random::{explore::Summary, swarm::FaultModel},
};

use super::Exploration;
use crate::{
    command::{findings::Item, implementations, invocation, render},
    evidence::{
        Evidence, Missing, Reason, Topic, Weight,
        untested::{self, Alike},
    },
    search::overview,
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

/// The record of an exploration, as its summary shows it.
pub(super) struct Untested<'e> {
    evidence: &'e Evidence,
    /// What to do about idle faults and checks.
    advice: String,
    /// Whether most runs have failed. Such runs end before most faults and checks, so these get no warnings.
    is_cut_short: bool,
    pub(super) warnings: Vec<String>,
}

impl<'e> Untested<'e> {
    pub(super) fn of(found: &Exploration<'e>) -> Self {
        let summary = found.summary;
        let evidence = &found.found.evidence;
        let is_cut_short =
            !summary.failed.is_empty() && summary.runs() < 2 * (summary.failed.len() as u64 + summary.known);
        let advice = match found.wanted {
            _ if is_cut_short => "fix the failures first".to_owned(),
            _ if found.runs.is_interrupted => "this exploration was interrupted".to_owned(),
            _ if summary.passed == 0 => "no run has passed".to_owned(),
            None => "try a longer --until".to_owned(),
            Some(_) => overview::more_seeds(summary.runs().saturating_mul(found.seeds_per_run)),
        };
        let is_warning = |missing: &Missing<'_>| match missing.topic {
            Topic::Description if is_cut_short => false,
            // A doubt of a single run may explain a failure. Otherwise it is the objection.
            Topic::Notice if is_cut_short => true,
            _ => missing.lack.weight == Weight::Warning,
        };
        let mut warnings =
            Vec::from_iter(evidence.missing().filter(is_warning).map(|it| it.lack.to_string()));
        warnings.extend(about_runs(found));
        Self { evidence, advice, is_cut_short, warnings }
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
            format!("{}: never {never} ({})", names.join(", "), self.advice)
        };
        untested::grouped(warned).into_iter().map(warning).chain(self.warnings.clone()).collect()
    }

    /// The faults and checks for features or designs that the implementation does not have.
    pub(super) fn unsupported(&self) -> Vec<&str> {
        let is_unsupported = |it: &Missing<'_>| it.is_of_implementation() || it.reason == Reason::NotOffered;
        self.telling_parts().filter(is_unsupported).map(|missing| missing.name).collect()
    }

    pub(super) fn items(&self, summary: &Summary) -> Vec<Item> {
        if summary.runs() == 0 {
            return vec![Item::from("everything: no run has finished".to_owned())];
        }
        let hidden = "whatever the failures hide: they ended most runs early";
        let hidden = self.is_cut_short.then(|| Item::from(hidden.to_owned()));
        hidden.into_iter().chain(items(self.evidence, &self.advice)).collect()
    }
}

/// All that a record lists as not tested. `advice` follows the checks and faults that are only idle.
pub(in crate::command) fn items(evidence: &Evidence, advice: &str) -> Vec<Item> {
    let item = |alike: &Alike<'_>| {
        let meaning = |name: &&str| {
            let remark = if alike.ineffective.contains(name) { " (injected without effect)" } else { "" };
            Some(format!("{name}{remark}: {}", FaultModel::describe(name).or_else(|| invariants::of(name))?))
        };
        Item {
            text: alike.text(advice),
            details: alike.names.iter().filter_map(meaning).chain(alike.first.lack.detail.clone()).collect(),
            ineffective: alike.ineffective.iter().map(ToString::to_string).collect(),
            ..Item::default()
        }
    };
    evidence.untested().iter().map(item).collect()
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
    let left = found.wanted.map_or(0, |wanted| wanted.saturating_sub(found.summary.runs()));
    if 0 < left && !found.runs.is_interrupted && found.summary.failed.is_empty() {
        warnings.push(format!(
            "{}: not run before the time limit, and therefore not tested",
            render::count(left, "seed")
        ));
    }
    let unfinished = found.runs.unfinished.iter();
    warnings.extend(unfinished.map(|(seed, time)| cut_off(*seed, *time, found.implementation)));
    warnings
}

fn cut_off(seed: u64, time: Duration, implementation: &str) -> String {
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
