//! Finds the faults and checks that have tested nothing in the runs of a search.
//!
//! Each reason is an observation: a declaration, a setting, a [trial](wavetank_sim::trial) or a counter. Counters
//! alone never show that an implementation lacks a feature, since a few seeds may not have reached it.

use serde::Serialize;
use wavetank_sim::{
    checking::invariants,
    cluster::implementation::Capability,
    limits::cutoff::Cutoff,
    random::{
        explore::Summary,
        swarm::{FaultModel, RateKind},
        trial::Feature,
    },
};

use crate::{tested::Tested, warning::blind_spot::BlindSpots};

/// A service gets this fault only if it declares `failing_syncs`.
const FORGOTTEN_WRITE: &str = RateKind::ForgottenWrite.name();

/// This is a part of the distribution of latencies. It has no counter that could show a gap.
const SLOW_MESSAGE: &str = "slow_message";

/// The name of the gap for a follower that never receives only a part of the entries that it lacks.
pub(super) const PARTIAL_BATCH: &str = "partial_batch";

/// The name of the gap for reads that all go through the log.
const READ_INDEX: &str = "read_index";

/// The name of the gap for members that are not compared with the log.
const MEMBERS: &str = "members";

/// A fault or a check that has tested nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Gap {
    pub(crate) name: String,
    pub(crate) is_check: bool,
    pub(crate) reason: Reason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reason {
    /// The check was never exercised, or the fault was planned and never took effect.
    Idle,
    /// It needs a feature that the implementation has refused, or declared that it lacks.
    Refused(#[serde(skip)] Feature),
    /// All rules of the check are for particular designs, and none has applied.
    NoRuleApplied,
    /// The check cannot interpret the implementation's messages, which has its own warning.
    Blind,
    /// The implementation does not report what a check compares.
    Unreported,
    /// The user has turned off the fault, or the one that the check needs.
    TurnedOff,
    /// No run has planned the fault.
    NotDrawn,
    /// The fault needs a capability that the implementation does not offer.
    NotOffered,
}

impl Gap {
    /// Whether more seeds or other settings would not close it.
    pub(crate) fn is_of_implementation(&self) -> bool {
        matches!(self.reason, Reason::Refused(_) | Reason::NoRuleApplied | Reason::Unreported)
    }
}

/// The gaps that are listed together.
pub(crate) struct AlikeGaps<'g> {
    pub(crate) first: &'g Gap,
    pub(crate) names: Vec<&'g str>,
}

/// Groups gaps by their reason, with faults apart from checks unless both need one feature.
pub(crate) fn by_reason(gaps: &[Gap]) -> Vec<AlikeGaps<'_>> {
    let key = |gap: &Gap| (gap.reason, gap.is_check && !gap.is_of_implementation());
    let mut groups = Vec::<AlikeGaps<'_>>::new();
    for gap in gaps {
        match groups.iter_mut().find(|alike| key(alike.first) == key(gap)) {
            Some(alike) => alike.names.push(&gap.name),
            None => groups.push(AlikeGaps { first: gap, names: vec![&gap.name] }),
        }
    }
    groups
}

impl AlikeGaps<'_> {
    pub(crate) fn is_unplanned(&self) -> bool {
        matches!(self.first.reason, Reason::TurnedOff | Reason::NotDrawn | Reason::NotOffered)
    }

    /// Like [`text`](Self::text), but also names the faults that it only counts.
    pub(crate) fn text_with_names(&self, advice: &str) -> String {
        let text = self.text(advice);
        let is_only_counted = self.is_unplanned() && !self.first.is_check;
        if is_only_counted { format!("{text}: {}", self.names.join(", ")) } else { text }
    }

    /// Describes the gaps in a line. `advice` follows those that are only idle.
    pub(crate) fn text(&self, advice: &str) -> String {
        let names = self.names.join(", ");
        let kinds = if self.names.len() == 1 {
            "1 kind of fault".to_owned()
        } else {
            format!("{} kinds of faults", self.names.len())
        };
        match self.first.reason {
            Reason::Idle if self.first.is_check => {
                format!("checks that were never exercised: {names} ({advice})")
            }
            Reason::Idle => format!("faults that never took effect: {names} ({advice})"),
            Reason::Refused(feature) => format!("{names}: the implementation has no support for {feature}"),
            Reason::NoRuleApplied => {
                format!("{names}: none of these rules applied, since they are for particular designs")
            }
            Reason::Blind => format!("{names}: the messages of the implementation could not be interpreted"),
            Reason::Unreported => format!(
                "{names}: the implementation changes them but does not report them, so they were not compared with \
                 its log. Report `members`, or `configuration_in_force` in an `Adapter`"
            ),
            Reason::TurnedOff if self.first.is_check => {
                format!("checks that need a fault which you turned off: {names}")
            }
            Reason::TurnedOff => format!("{kinds} that you turned off"),
            Reason::NotDrawn => format!("{kinds} that these seeds did not draw"),
            Reason::NotOffered => {
                format!("{kinds} that would need another kind of implementation, or a declaration")
            }
        }
    }
}

/// Returns the gaps that the counters show by themselves.
pub(super) fn counted(summary: &Summary) -> impl Iterator<Item = Gap> {
    let gap = |is_check| move |name: &str| Gap { name: name.to_owned(), is_check, reason: Reason::Idle };
    summary.idle_faults().into_iter().map(gap(false)).chain(summary.idle_checks().into_iter().map(gap(true)))
}

/// Returns all gaps. Once the current cutoff is due, no more features are tried.
pub(super) fn of(summary: &Summary, tested: &Tested, blind_spots: &BlindSpots) -> Vec<Gap> {
    let turned_off = tested.model.absent_faults();
    let syncs_never_fail = tested.program.declaration().service.is_some_and(|service| !service.failing_syncs);
    let is_unplanned = |name: &&str| summary.faults.get(*name).is_none_or(|it| it.armed + it.effective == 0);
    let unplanned = FaultModel::reported_names().into_iter().filter(is_unplanned).filter_map(|name| {
        let reason = match FaultModel::is_offered(name, &*tested.program) {
            _ if tested.model.turned_off.iter().any(|off| off == name) => Reason::TurnedOff,
            Some(false) => Reason::NotOffered,
            Some(true) if turned_off.contains(&name) => Reason::TurnedOff,
            Some(true) if name == FORGOTTEN_WRITE && syncs_never_fail => Reason::NotOffered,
            Some(true) if name == RateKind::ClockDrift.name() && tested.omits_drift() => Reason::NotOffered,
            Some(true) if name == SLOW_MESSAGE => return None,
            Some(true) => Reason::NotDrawn,
            None => return None,
        };
        Some(Gap { name: name.to_owned(), is_check: false, reason })
    });
    let explained = |gap: Gap| {
        let feature = Feature::needed_by(&gap.name);
        let is_refused = |feature: &Feature| Cutoff::current().apply(|| tested.lacks(*feature)) == Some(true);
        let is_off = feature.is_some() && turned_off.iter().any(|fault| Feature::needed_by(fault) == feature);
        let reason = match feature.filter(is_refused) {
            _ if blind_spots.affect(&gap.name) => Reason::Blind,
            Some(feature) => Reason::Refused(feature),
            None if is_off => Reason::TurnedOff,
            None if invariants::depends_on_design(&gap.name) => Reason::NoRuleApplied,
            None => gap.reason,
        };
        Gap { reason, ..gap }
    };
    counted(summary)
        .chain(unplanned)
        .map(explained)
        .chain(unsplit_batches(tested))
        .chain(logged_reads(tested))
        .chain(unreported_members(summary, tested))
        .collect()
}

/// Some bugs stay hidden if a leader always sends its whole log.
pub(super) fn unsplit_batches(tested: &Tested) -> Option<Gap> {
    of_lacking(Feature::SmallBatches, PARTIAL_BATCH, tested)
}

/// A `Raft` that refuses reads gets them as commands, and nothing else would show that.
fn logged_reads(tested: &Tested) -> Option<Gap> {
    let is_plain_raft = tested.program.declaration().is_plain_raft;
    is_plain_raft.then(|| of_lacking(Feature::ReadsWithoutLog, READ_INDEX, tested))?
}

fn unreported_members(summary: &Summary, tested: &Tested) -> Option<Gap> {
    let is_unreported = 0 < summary.changes && summary.changes == summary.unreported_changes;
    let gap = Gap { name: MEMBERS.to_owned(), is_check: false, reason: Reason::Unreported };
    (is_unreported && tested.program.offers(Capability::VisibleState)).then_some(gap)
}

fn of_lacking(feature: Feature, name: &str, tested: &Tested) -> Option<Gap> {
    let is_lacking = Cutoff::current().apply(|| tested.lacks(feature))?;
    is_lacking.then(|| Gap { name: name.to_owned(), is_check: false, reason: Reason::Refused(feature) })
}
