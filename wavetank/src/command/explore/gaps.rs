//! Lists what the runs of an exploration have not tested. The findings and the JSON have the same list.

use std::collections::BTreeMap;

use wavetank_sim::{
    checking::{invariants, names},
    cluster::implementation::{Evidence, Implementation},
    random::{explore::Summary, swarm::FaultModel},
};

use super::{Exploration, runner::Unfinished};
use crate::command::{binaries, findings::Item, implementations, invocation, render};

const POWER_LOSS: &str = "power_loss";

/// The faults that act between servers, and those that also need another server to take over.
const NEED_PEERS: [&str; 6] =
    ["partition", "one_way_cut", "duplicate", "spared_message", "transfer", "clock_drift"];
const NEED_SUCCESSOR: [&str; 3] = ["hold", "short_term", "lost_server"];

/// A cluster that can replace its leader does so within this many runs, or attempts to depose it.
const ENOUGH_TO_DEPOSE: u64 = 5;

/// A fault that can be injected at all is injected if it is planned this often.
const ENOUGH_PLANS: u64 = 50;

/// The configurations of this many seeds show the sizes that a cluster can have.
const SAMPLED_SEEDS: u64 = 64;

/// How idle faults or checks are described.
#[derive(Clone, Copy)]
struct Wording {
    in_list: &'static str,
    in_warning: &'static str,
}

const FAULTS: Wording = Wording {
    in_list: "faults that never took effect",
    in_warning: "never took effect, and therefore not tested",
};
const CHECKS: Wording = Wording {
    in_list: "checks that were never exercised",
    in_warning: "never exercised, and therefore not verified",
};

/// Faults or checks that have tested nothing, for one reason.
struct Idle {
    wording: Wording,
    names: Vec<String>,
    reason: String,
}

#[derive(Default)]
pub(super) struct Gaps {
    idle: Vec<Idle>,
    /// Whether most runs have failed. Such runs end before most faults and checks, so these get no warnings.
    is_cut_short: bool,
    pub(super) warnings: Vec<String>,
    /// The idle faults and checks for a feature that was seen in no run.
    unsupported: Vec<String>,
    /// What was checked, if the implementation brings its own checks.
    pub(super) evidence: Option<Evidence>,
}

impl Gaps {
    /// `program` is `None` if `merge` adds up results where the implementation is not at hand.
    pub(super) fn of(found: &Exploration<'_>, program: Option<&dyn Implementation>) -> Self {
        let summary = found.summary;
        let mut gaps =
            Self { evidence: program.and_then(|program| summary.evidence(program)), ..Self::default() };
        gaps.is_cut_short =
            !summary.failed.is_empty() && summary.runs() < 2 * (summary.failed.len() as u64 + summary.known);
        gaps.add_idle(found, program);
        if let Some(evidence) = &gaps.evidence {
            gaps.warnings.extend_from_slice(if gaps.is_cut_short {
                &evidence.noticed
            } else {
                &evidence.warnings
            });
        }
        gaps.warnings.extend(gaps.evidence.iter().filter_map(|evidence| evidence.own_warning.clone()));
        gaps.warnings.extend(about_runs(found));
        gaps
    }

    /// The warnings in JSON.
    pub(super) fn all_warnings(&self) -> Vec<String> {
        let warning = |Idle { wording, names, reason }: &Idle| {
            format!("{}: {} ({reason})", names.join(", "), wording.in_warning)
        };
        self.idle.iter().filter(|_| !self.is_cut_short).map(warning).chain(self.warnings.clone()).collect()
    }

    pub(super) fn unsupported(&self) -> &[String] {
        if self.is_cut_short { &[] } else { &self.unsupported }
    }

    pub(super) fn untested(&self, summary: &Summary) -> Vec<Item> {
        if summary.runs() == 0 {
            return vec![Item::from("everything: no run has finished".to_owned())];
        }
        let mut items = Vec::new();
        if self.is_cut_short {
            items.push(Item::from("whatever the failures hide: they ended most runs early".to_owned()));
        }
        for Idle { wording, names, reason } in &self.idle {
            items.push(explained(format!("{}: {} ({reason})", wording.in_list, names.join(", ")), names));
        }
        if !self.unsupported.is_empty() {
            let text =
                format!("features that the implementation seems to lack: {}", self.unsupported.join(", "));
            items.push(explained(text, &self.unsupported));
        }
        items.extend(self.evidence.iter().flat_map(|evidence| evidence.unchecked.clone()).map(Item::from));
        let turned_off = implementations::known().without;
        let unplanned = unplanned_faults(summary, &turned_off);
        if !turned_off.is_empty() {
            items.push(explained(
                format!("{} that you turned off", render::count(turned_off.len() as u64, "fault")),
                &turned_off,
            ));
        }
        if !unplanned.is_empty() {
            let kinds = render::count(unplanned.len() as u64, "other kind");
            items.push(explained(format!("{kinds} of faults that did not apply to these runs"), &unplanned));
        }
        items
    }

    /// Adds the idle faults for which more seeds would not help, and returns the other idle faults.
    fn explain_futile<'s>(&mut self, summary: &'s Summary, has_one_server: bool) -> Vec<&'s str> {
        let mut by_reason = BTreeMap::<_, Vec<_>>::new();
        let mut others = Vec::new();
        for fault in summary.idle_faults() {
            match why_futile(fault, summary, has_one_server).filter(|_| !lacks(summary, fault)) {
                Some(reason) => by_reason.entry(reason).or_default().push(fault.to_owned()),
                None => others.push(fault),
            }
        }
        for (reason, faults) in by_reason {
            self.idle.push(Idle { wording: FAULTS, names: faults, reason: reason.to_owned() });
        }
        others
    }

    /// Adds the faults that never took effect and the checks that were never exercised.
    fn add_idle(&mut self, found: &Exploration<'_>, program: Option<&dyn Implementation>) {
        let more = match (found.is_interrupted, found.wanted) {
            (true, _) => ": this exploration was interrupted".to_owned(),
            (false, None) => ", with a longer --until".to_owned(),
            (false, Some(_)) => format!(": --seeds {}", found.summary.runs().saturating_mul(10)),
        };
        let explained = self.evidence.as_ref().map_or(&[][..], |evidence| &evidence.explained_checks);
        let mut checks = found.summary.idle_checks();
        checks.retain(|check| explained.iter().all(|other| other != check));
        let faults = self.explain_futile(found.summary, program.is_some_and(has_one_server));
        for (idle, wording) in [(faults, FAULTS), (checks, CHECKS)] {
            let (unsupported, idle): (Vec<_>, Vec<_>) =
                idle.into_iter().map(str::to_owned).partition(|name| lacks(found.summary, name));
            self.unsupported.extend(unsupported);
            if !idle.is_empty() {
                let advice = match found.summary.passed {
                    _ if self.is_cut_short => "fix the failures first".to_owned(),
                    0 if !found.is_interrupted => "no run has passed".to_owned(),
                    _ => format!("if the implementation supports this, run more seeds{more}"),
                };
                self.idle.push(Idle { wording, names: idle, reason: advice });
            }
        }
    }
}

/// Returns the faults that do not apply to the implementation, or that no seed has chosen.
fn unplanned_faults(summary: &Summary, turned_off: &[String]) -> Vec<String> {
    let is_unplanned = |name: &String| summary.faults.get(name).is_none_or(|it| it.armed + it.effective == 0);
    // Each lasting fault is counted under its own name.
    let names = FaultModel::reported_names().into_iter().filter(|name| *name != "lasting_fault");
    names.map(str::to_owned).filter(|name| is_unplanned(name) && !turned_off.contains(name)).collect()
}

/// Describes the clusters of the first runs.
pub(super) fn cluster_sizes(summary: &Summary, program: &dyn Implementation) -> Option<String> {
    let known = implementations::known();
    let seeds = (summary.first_seed..=u64::MAX).take(summary.runs().min(SAMPLED_SEEDS) as usize);
    let sizes = Vec::from_iter(seeds.map(|seed| known.options(program, seed).tank.voters));
    let least = *sizes.iter().min()?;
    let most = *sizes.iter().max()?;
    let from = if least < most { format!("{least} to ") } else { String::new() };
    Some(format!("clusters begin with {from}{}", render::count(most, "voting server")))
}

/// Adds the meanings of these faults and checks to a text.
fn explained(text: String, names: &[String]) -> Item {
    let meaning = |name: &String| {
        Some(format!("{name}: {}", FaultModel::describe(name).or_else(|| invariants::of(name))?))
    };
    Item { text, details: names.iter().filter_map(meaning).collect() }
}

/// Returns the warnings that the short search of an exam has too.
pub(super) fn about_runs(found: &Exploration<'_>) -> Vec<String> {
    let is_binary = binaries::is_binary(found.implementation);
    let mut warnings = Vec::from_iter(no_preemption(found.summary, is_binary));
    let without = implementations::known().without;
    if !without.is_empty() {
        warnings.push(format!("{}: turned off, and therefore not tested", without.join(", ")));
    }
    if found.summary.passed == 0 && 0 < found.summary.known {
        warnings.push("no run passed: each ended early, so these runs verify nothing".to_owned());
    }
    warnings.extend_from_slice(&found.caveats);
    warnings
}

pub(super) fn cut_off(Unfinished { seed, time }: Unfinished, implementation: &str) -> String {
    let replay = format!("{} replay {seed} {}", invocation::command(), implementations::flag(implementation));
    let time = render::duration(time);
    format!(
        "seed {seed} was cut off after {time}, far longer than other seeds take, and may be stuck: {replay}"
    )
}

fn has_one_server(program: &dyn Implementation) -> bool {
    let known = implementations::known();
    (0..SAMPLED_SEEDS).all(|seed| known.options(program, seed).tank.servers() == 1)
}

/// Returns why more seeds would not make this idle fault take effect.
fn why_futile(fault: &str, summary: &Summary, has_one_server: bool) -> Option<&'static str> {
    let counters = |name: &str| summary.faults.get(name).copied().unwrap_or_default();
    let needs_successor = NEED_SUCCESSOR.contains(&fault);
    if has_one_server && (needs_successor || NEED_PEERS.contains(&fault)) {
        return Some("the cluster has only one server");
    }
    // A fixed primary counts as elected at each restart, so failed attempts to depose it count too.
    let mut deposals = counters("hold");
    deposals.add(counters("short_term"));
    let resists = ENOUGH_TO_DEPOSE <= deposals.fired && deposals.effective == 0;
    let most_elections = summary.richness.iter().map(|run| run.elections).max();
    let has_one_leader = most_elections == Some(1) && ENOUGH_TO_DEPOSE <= summary.runs();
    if needs_successor && (resists || has_one_leader || most_elections == Some(0)) {
        return Some("no other server was seen to take over from a leader");
    }
    if fault == "torn_sector" && counters(POWER_LOSS).armed + counters(POWER_LOSS).fired == 0 {
        return Some("no run had a power loss");
    }
    let is_impossible = ENOUGH_PLANS <= counters(fault).armed && counters(fault).fired == 0;
    is_impossible.then_some("often planned, but no run had an opportunity for it")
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
    fn more_seeds_are_advised_only_if_they_can_help() {
        for (summary, has_one_server, can_help) in [
            (idle("partition", 3, 0), false, true),
            (idle("partition", 3, 0), true, false),
            (idle("hold", 1, 1), false, true),
            (idle("hold", 9, 9), false, false),
            (idle("torn_sector", 3, 0), false, false),
            (idle("change", 90, 0), false, false),
        ] {
            let left = Gaps::default().explain_futile(&summary, has_one_server);
            assert_eq!(!left.is_empty(), can_help, "{:?}", summary.faults);
        }
    }

    #[test]
    fn a_binary_has_threads() {
        assert!(no_preemption(&idle("preemption", 1, 0), true).unwrap().starts_with("no thread"));
    }
}
