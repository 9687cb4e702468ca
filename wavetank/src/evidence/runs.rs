//! Records what the random runs of a search have tested: their verdicts, checks and faults.
//!
//! Each reason for a lack is an observation: a declaration, a setting, a [trial](wavetank_sim::trial) or a counter.
//! Counters alone never show that an implementation lacks a feature, since a few seeds may not have reached it.

use wavetank_process::{Integration, Settings};
use wavetank_sim::{
    checking::{invariants, names},
    cluster::{
        implementation::{Audit, Capability},
        profile::Scope,
    },
    limits::cutoff::Cutoff,
    random::{
        explore::Summary,
        run::Inconclusive,
        swarm::{FaultModel, RateKind},
        trial::Feature,
    },
};

use super::{Evidence, Lack, Reason, Topic, extent, features, messages, recovery};
use crate::{minimize, tested::Tested};

/// A service gets this fault only if it declares `failing_syncs`.
const FORGOTTEN_WRITE: &str = RateKind::ForgottenWrite.name();

/// This is a part of the distribution of latencies. It has no counter that could show a lack.
const SLOW_MESSAGE: &str = "slow_message";

/// The name of the runs that are inconclusive.
pub(crate) const OPEN_RUNS: &str = "inconclusive";

/// In at most this share of an application's runs, the check of the replies may use up its budget. A correct
/// application has a few such runs with any affordable budget, because the search is exponential.
const MOST_UNCHECKED_PERCENT: u64 = 10;

/// Returns what the counters of runs without these faults show by themselves.
pub(crate) fn counted(summary: &Summary, turned_off: &[String]) -> Evidence {
    let mut evidence = seen_in(summary);
    for (topic, name) in idle(summary) {
        evidence.lacks(topic, name, Reason::Idle, lack_for(Reason::Idle));
    }
    extent::no_preemption(summary, false, &mut evidence);
    extent::turned_off(turned_off, &mut evidence);
    // Only the runs of a service have counters of their own for those that have passed.
    if summary.passed_branches.is_empty() {
        extent::one_sided_changes(summary, &mut evidence);
    }
    evidence
}

/// Returns all that the runs of this implementation show. `earlier` has its [messages]. Once the current cutoff is
/// due, no more features are tried.
pub(crate) fn of(summary: &Summary, tested: &Tested, earlier: &Evidence) -> Evidence {
    let mut evidence = seen_in(summary);
    let turned_off = tested.model.absent_faults();
    let idle = idle(summary).map(|(topic, name)| (topic, name, Reason::Idle));
    let unplanned = unplanned(summary, tested).map(|(name, reason)| (Topic::Fault, name, reason));
    for (topic, name, counted_reason) in idle.chain(unplanned) {
        let feature = Feature::needed_by(name);
        let is_refused = |feature: &Feature| {
            Cutoff::current().apply(|| tested.profile().scope(|it| it.lacks(*feature))) == Some(Scope::Always)
        };
        let is_off = feature.is_some() && turned_off.iter().any(|fault| Feature::needed_by(fault) == feature);
        let reason = match feature.filter(is_refused) {
            _ if messages::limit(earlier, name) => Reason::Blind,
            Some(feature) => {
                evidence.lacks(topic, name, Reason::Refused, features::unsupported(feature, &Scope::Always));
                continue;
            }
            None if is_off => Reason::TurnedOff,
            None if invariants::depends_on_design(name) => Reason::NoRuleApplied,
            None => counted_reason,
        };
        evidence.lacks(topic, name, reason, lack_for(reason));
    }
    features::list_failed_trial(tested, &mut evidence);
    features::warn_of_undrawn_values(summary, tested, &mut evidence);
    extent::no_preemption(summary, minimize::is_binary(&*tested.program), &mut evidence);
    extent::turned_off(&tested.model.turned_off, &mut evidence);
    // A service has its own record of its members.
    if tested.program.offers(Capability::VisibleState) {
        extent::one_sided_changes(summary, &mut evidence);
    }
    let supports = |feature| {
        Cutoff::current().apply(|| tested.profile().scope(|it| it.lacks(feature))) == Some(Scope::Never)
    };
    recovery::record(summary, supports, &mut evidence);
    unreported_members(summary, tested, &mut evidence);
    assumed_disks(tested, &mut evidence);
    if tested.is_application {
        unchecked_replies(summary, &mut evidence);
    }
    #[cfg(feature = "cli")]
    super::black_box::record(summary, &*tested.program, &mut evidence);
    evidence
}

/// Records the verdicts, and all that was seen.
fn seen_in(summary: &Summary) -> Evidence {
    let mut evidence = Evidence::default();
    evidence.claim(Topic::Run);
    evidence.saw(Topic::Run, "passed", summary.passed);
    evidence.saw(Topic::Run, "known", summary.known);
    if let Some(first) = summary.inconclusive.first() {
        evidence.lacks(Topic::Run, OPEN_RUNS, Reason::Undecided, Lack::doubt(first.verdict.to_string()));
    }
    if summary.passed == 0 && 0 < summary.known {
        let why = "no run passed: each ended early, so these runs verify nothing. Run more seeds, or leave out the \
                   fault that the known failure needs";
        evidence.doubts(Topic::Run, "passed", Inconclusive::NoRunPassed.because(why));
    }
    evidence.claim(Topic::Check);
    for (name, counters) in &summary.checks {
        evidence.saw(Topic::Check, name, counters.non_trivial);
    }
    for (name, counters) in &summary.faults {
        evidence.saw(Topic::Fault, name, counters.effective);
    }
    evidence.saw(Topic::Feature, Feature::Snapshots.to_string(), summary.installed_snapshots);
    evidence.saw(Topic::Feature, Feature::MembershipChanges.to_string(), summary.changes);
    evidence
}

fn idle(summary: &Summary) -> impl Iterator<Item = (Topic, &str)> {
    let faults = summary.idle_faults().into_iter().map(|name| (Topic::Fault, name));
    faults.chain(summary.idle_checks().into_iter().map(|name| (Topic::Check, name)))
}

/// The faults that do not count as planned, each with the reason.
fn unplanned<'a>(summary: &'a Summary, tested: &'a Tested) -> impl Iterator<Item = (&'a str, Reason)> {
    let turned_off = tested.model.absent_faults();
    let syncs_never_fail = tested.program.declaration().service.is_some_and(|service| !service.failing_syncs);
    let is_unplanned = |name: &&str| summary.faults.get(*name).is_none_or(|it| it.armed + it.effective == 0);
    // Some faults count as planned only once they take effect, however often they are injected.
    let was_injected = |name: &str| summary.faults.get(name).is_some_and(|it| 0 < it.fired);
    let omits_drift = || tested.omits_drift(&Settings::new());
    FaultModel::reported_names().into_iter().filter(is_unplanned).filter_map(move |name| {
        let reason = match FaultModel::is_offered(name, &*tested.program) {
            _ if tested.model.turned_off.iter().any(|off| off == name) => Reason::TurnedOff,
            Some(false) => Reason::NotOffered,
            Some(true) if turned_off.contains(&name) => Reason::TurnedOff,
            Some(true) if name == FORGOTTEN_WRITE && syncs_never_fail => Reason::NotOffered,
            Some(true) if name == RateKind::ClockDrift.name() && omits_drift() => Reason::NotOffered,
            Some(true) if name == SLOW_MESSAGE => return None,
            Some(true) if was_injected(name) => Reason::NoEffect,
            Some(true) => Reason::NotDrawn,
            None => return None,
        };
        Some((name, reason))
    })
}

/// The lack of a fault or a check. A summary puts their number or their names around its text.
fn lack_for(reason: Reason) -> Lack {
    Lack::listed(match reason {
        Reason::Blind => "checks that cannot interpret the implementation's messages",
        Reason::NoRuleApplied => "checks whose rules are only for other designs",
        Reason::TurnedOff => "that you turned off",
        Reason::NotDrawn | Reason::NoEffect => "that these seeds did not include",
        Reason::NotOffered => "that this implementation does not support or declare",
        _ => "without an effect",
    })
}

fn unreported_members(summary: &Summary, tested: &Tested, evidence: &mut Evidence) {
    let is_unreported = 0 < summary.changes && summary.changes == summary.unreported_changes;
    if is_unreported && tested.program.offers(Capability::VisibleState) {
        let text = "the members, which the implementation changes but does not report, so they were not compared \
                    with its log. Report `members`, or `configuration_in_force` in an `Adapter`";
        evidence.lacks(Topic::Feature, "members", Reason::Unreported, Lack::listed(text));
    }
}

/// The default disk forgives some missing syncs. That matters only if the code under test writes files itself.
fn assumed_disks(tested: &Tested, evidence: &mut Evidence) {
    let program = &tested.program;
    let declared = program.declaration();
    let writes_files = match declared.service {
        Some(service) => !service.in_memory,
        None => {
            let is_whole_server = matches!(declared.integration, Integration::Server | Integration::Tokio);
            is_whole_server || declared.keeps_state || matches!(program.audit(), Audit::ByItself)
        }
    };
    let is_strict = tested.has_strict_disks || declared.service.is_some_and(|service| service.strict_disks);
    if writes_files && !is_strict {
        let text =
            "disks that keep less than ext4 does, such as the name of a new file. Turn on strict disks";
        evidence.lacks(Topic::Fault, "strict_disks", Reason::Assumed, Lack::listed(text));
    }
}

fn unchecked_replies(summary: &Summary, evidence: &mut Evidence) {
    let unchecked = summary.over_budget.len() as u64;
    let runs = summary.runs();
    if MOST_UNCHECKED_PERCENT * runs < 100 * unchecked {
        let why = format!(
            "in {unchecked} of {runs} runs, the check of the replies used up its budget and skipped the rest. Spread \
             the commands over more keys, or generate fewer different commands"
        );
        evidence.doubts(Topic::Check, names::LINEARIZABILITY, Inconclusive::UncheckedReplies.because(why));
    }
}
