//! Lists what the runs of an exploration have not tested. The text and the JSON show the same list.

use wavetank_sim::{
    checking::{invariants, names},
    cluster::implementation::{Evidence, Implementation},
    random::explore::Summary,
};

use super::{Exploration, runner::Unfinished};
use crate::command::{implementations, render};

const POWER_LOSS: &str = "power_loss";

#[derive(Default)]
pub(super) struct Gaps {
    pub(super) warnings: Vec<String>,
    /// The idle faults and checks for a feature that was seen in no run.
    pub(super) unsupported: Vec<String>,
    /// What was checked, if the implementation brings its own checks.
    pub(super) evidence: Option<Evidence>,
}

impl Gaps {
    /// `program` is `None` if `merge` adds up results where the implementation is not at hand.
    pub(super) fn of(found: &Exploration<'_>, program: Option<&dyn Implementation>) -> Self {
        let summary = found.summary;
        let mut gaps =
            Self { evidence: program.and_then(|program| summary.evidence(program)), ..Self::default() };
        // Skip these warnings if most runs fail. Such runs end before most faults and checks, and
        // the failure report matters more.
        if summary.failed.is_empty() || 2 * (summary.failed.len() as u64 + summary.known) <= summary.runs() {
            gaps.add_idle(found);
            gaps.warnings.extend(gaps.evidence.iter().flat_map(|evidence| evidence.warnings.clone()));
        }
        gaps.warnings.extend(gaps.evidence.iter().filter_map(|evidence| evidence.own_warning.clone()));
        gaps.warnings.extend(about_runs(found));
        gaps
    }

    /// Adds the faults that never took effect and the checks that were never exercised.
    fn add_idle(&mut self, found: &Exploration<'_>) {
        let more = match (found.is_interrupted, found.wanted) {
            (true, _) => ": this exploration was interrupted".to_owned(),
            (false, None) => ", with a longer --until".to_owned(),
            (false, Some(_)) => format!(": --seeds {}", found.summary.runs().saturating_mul(10)),
        };
        let explained = self.evidence.as_ref().map_or(&[][..], |evidence| &evidence.explained_checks);
        let mut checks = found.summary.idle_checks();
        checks.retain(|check| explained.iter().all(|other| other != check));
        let mut faults = found.summary.idle_faults();
        if let Some(warning) = nothing_lost(found.summary) {
            faults.retain(|fault| *fault != POWER_LOSS);
            self.warnings.push(format!("{warning}{more}"));
        }
        for (idle, what) in [
            (faults, "never took effect, and therefore not tested"),
            (checks, "never exercised, and therefore not verified"),
        ] {
            let (unsupported, idle): (Vec<_>, Vec<_>) =
                idle.into_iter().partition(|name| lacks(found.summary, name));
            self.unsupported.extend(unsupported.into_iter().map(str::to_owned));
            if !idle.is_empty() {
                let advice = "if the implementation supports this, run more seeds";
                self.warnings.push(format!("{}: {what} ({advice}{more})", idle.join(", ")));
            }
        }
    }
}

/// Returns the warnings that the short search of an exam has too.
pub(super) fn about_runs(found: &Exploration<'_>) -> Vec<String> {
    let mut warnings = Vec::from_iter(no_preemption(found.summary));
    let without = implementations::known().without;
    if !without.is_empty() {
        warnings.push(format!("{}: turned off, and therefore not tested", without.join(", ")));
    }
    if found.summary.passed == 0 && 0 < found.summary.known {
        warnings.push("no run passed: each ended early".to_owned());
    }
    warnings.extend_from_slice(&found.caveats);
    warnings
}

pub(super) fn cut_off(Unfinished { seed, time }: Unfinished, implementation: &str) -> String {
    let replay =
        format!("{} replay {seed} {}", implementations::command(), implementations::flag(implementation));
    let time = render::duration(time);
    format!(
        "seed {seed} was cut off after {time}, far longer than other seeds take, and may be stuck: {replay}"
    )
}

/// Returns a warning if servers lost power, but never any data. "Not tested" would mislead the
/// author of a server that leaves nothing unsynced.
fn nothing_lost(summary: &Summary) -> Option<String> {
    let counters = summary.faults.get(POWER_LOSS)?;
    (0 < counters.fired && counters.effective == 0).then(|| {
        format!(
            "{POWER_LOSS}: injected, but no unsynced data was ever lost. This is likely if every write is \
             synced immediately. Otherwise, run more seeds"
        )
    })
}

/// Returns a warning if preemptions were planned, but the implementation has no preemption points.
fn no_preemption(summary: &Summary) -> Option<String> {
    const WARNING: &str = "no goroutine was preempted, so races between critical sections were not tested. \
        Only packages other than `main` that lock or send in their own goroutines have preemption points";
    // Failing runs may end before any goroutine is held.
    let is_idle = summary.faults.get("preemption").is_some_and(|counters| counters.fired == 0);
    (is_idle && summary.failed.is_empty()).then(|| WARNING.to_owned())
}

/// Whether the feature that this fault or check is about was seen in no run.
fn lacks(summary: &Summary, name: &str) -> bool {
    let Summary { faults, checks, branches, changes, .. } = summary;
    match name {
        // All leadership transfer requests were refused.
        "transfer" => 0 < faults[name].fired && !branches.contains_key("transfer_accepted"),
        names::PRE_VOTE_QUORUM => checks[name].evaluations == 0,
        names::CONFIGURATION_SAFETY => *changes == 0,
        names::SNAPSHOT_DURABILITY => !branches.contains_key("snapshot_taken"),
        _ => invariants::depends_on_design(name),
    }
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
        }
    }
}
