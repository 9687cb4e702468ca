//! Determines which checks and faults were covered by the runs of a test.
//!
//! A check that was never exercised, or a fault that never took effect, is *idle*. An idle check or
//! fault fails the test, unless the test allows it or a [trial](wavetank_sim::trial) shows that the
//! implementation lacks the required feature.

use wavetank_process::LastingFault;
use wavetank_sim::{
    checking::{invariants, names},
    random::{
        explore::Summary,
        fault_injector::FaultKind,
        swarm::{Amount, FaultModel},
        trial::Feature,
    },
};

use super::{Failure, Harness};
use crate::{files::mistake, report, warning::blind_spot::BlindSpots};

/// The idle checks and faults that a test does not allow, by their reason.
#[derive(Default)]
pub(super) struct Coverage {
    /// The implementation lacks these features.
    lacking: Vec<Feature>,
    /// None of the rules of these checks applies to the design of the implementation.
    inapplicable: Vec<String>,
    /// Nothing explains why these checks and faults were idle.
    idle_checks: Vec<String>,
    idle_faults: Vec<String>,
}

impl Coverage {
    /// Whether everything was tested that can be.
    pub(super) fn is_enough(&self) -> bool {
        self.idle_checks.is_empty() && self.idle_faults.is_empty()
    }

    /// What could not be tested, in one line. `None` if there is nothing.
    fn left_out(&self) -> Option<String> {
        let mut parts = Vec::new();
        if !self.lacking.is_empty() {
            let features = self.lacking.iter().map(Feature::to_string).collect::<Vec<_>>();
            parts.push(format!("no support for {}", features.join(" or ")));
        }
        if !self.inapplicable.is_empty() {
            parts.push(format!("none of the {} rules applied", self.inapplicable.join(" or ")));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

impl Harness {
    /// The test's fault model, without membership changes if the implementation has none. Otherwise it
    /// would take a spare server for a voter.
    pub(crate) fn supported_model(&self) -> FaultModel {
        if self.model.changes != Amount::NONE && self.lacks(Feature::MembershipChanges) {
            return FaultModel { changes: Amount::NONE, ..self.model.clone() };
        }
        self.model.clone()
    }

    /// Whether the implementation certainly lacks a feature.
    pub(super) fn lacks(&self, feature: Feature) -> bool {
        let is_missing = || {
            let like = self.options_from(&self.model, 0).tank;
            feature.is_in(self.subject(), &like) == Some(false)
        };
        if feature != Feature::MembershipChanges {
            return is_missing();
        }
        // Every seed asks for this one.
        *self.has_fixed_members.get_or_init(|| !self.program.declared().members_change || is_missing())
    }

    /// Sorts the idle checks and faults of these runs. Checks with a blind spot have had their warning.
    pub(super) fn coverage(&self, summary: &Summary, blind_spots: &BlindSpots) -> Coverage {
        let mut coverage = Coverage::default();
        let checks = summary.idle_checks().into_iter().filter(|name| !blind_spots.affect(name));
        let checks = checks.map(|name| (name, true));
        let faults = summary.idle_faults().into_iter().map(|name| (name, false));
        for (name, is_check) in checks.chain(faults).filter(|(name, _)| !self.idle.contains(*name)) {
            match Feature::needed_by(name).filter(|feature| self.lacks(*feature)) {
                Some(feature) if coverage.lacking.contains(&feature) => (),
                Some(feature) => coverage.lacking.push(feature),
                None if invariants::depends_on_design(name) => coverage.inapplicable.push(name.to_owned()),
                None if is_check => coverage.idle_checks.push(name.to_owned()),
                None => coverage.idle_faults.push(name.to_owned()),
            }
        }
        coverage
    }

    /// Says what these runs could not test. Fails if something else was idle.
    pub(super) fn check_coverage(&self, summary: &Summary, blind_spots: &BlindSpots) -> Result<(), Failure> {
        self.unknown_names(summary).iter().for_each(|warning| self.announce(warning));
        self.announce_evidence(summary);
        let coverage = self.coverage(summary, blind_spots);
        if let Some(left_out) = coverage.left_out() {
            self.announce(&format!("not tested in {}: {left_out}", self.program.name()));
        }
        if coverage.is_enough() {
            return Ok(());
        }
        // If known failures end most runs, there is little room for anything else to happen.
        if summary.runs() < 2 * summary.known {
            let idle = [coverage.idle_checks, coverage.idle_faults].concat().join(", ");
            self.announce(&format!(
                "not tested in {}, where known failures ended runs early: {idle}",
                self.program.name()
            ));
            return Ok(());
        }
        Err(Failure::Idle {
            checks: coverage.idle_checks,
            faults: coverage.idle_faults,
            runs: summary.runs(),
        })
    }

    /// Prints what a passing test has not checked, even where the test allows that.
    fn announce_evidence(&self, summary: &Summary) {
        let name = self.program.name();
        if summary.passed == 0 {
            self.announce(&format!("warning: no run of {name} passed: each ended early"));
        }
        if self.idle.contains(names::LINEARIZABILITY)
            && summary.idle_checks().contains(&names::LINEARIZABILITY)
        {
            self.announce(&format!(
                "not tested in {name}: the replies, since no specification predicts them"
            ));
        }
        // This check counts as exercised even if all the states that it has compared are one constant.
        let has_compared =
            summary.checks.get(names::STATE_MACHINE_SAFETY).is_some_and(|check| 0 < check.non_trivial);
        if self.is_application && has_compared && !summary.has_state_changed {
            self.announce_lines(&report::warning(&format!(
                "the `state` of {name} never changed, so replicas that differ are not noticed. Return the \
                 data itself from `state`, and generate commands that change it"
            )));
        }
        if let Some(evidence) = summary.evidence(&*self.program) {
            let warnings = evidence
                .warnings
                .iter()
                .chain(&evidence.own_warning)
                .flat_map(|warning| report::warning(warning));
            self.announce_lines(
                &warnings.chain(report::paragraph(&evidence.paragraph())).collect::<Vec<_>>(),
            );
        }
    }

    /// A warning for each name in [`allow_idle`](Self::allow_idle) that is neither a check nor a fault.
    /// Such a name has always been accepted, so it fails no test.
    fn unknown_names(&self, summary: &Summary) -> Vec<String> {
        let mut known =
            summary.checks.keys().chain(summary.faults.keys()).map(String::as_str).collect::<Vec<_>>();
        // Runs count some checks and faults only where they can occur.
        known.extend(invariants::checks().map(|check| -> &str { check }));
        known.extend(FaultKind::ALL.iter().map(|kind| kind.name()));
        known.extend(LastingFault::ALL.iter().map(|fault| fault.name()));
        known.sort_unstable();
        known.dedup();
        let unknown = self.idle.iter().filter(|name| !known.contains(&name.as_str()));
        let warning = |name: &String| {
            format!(
                "warning: allow_idle({name:?}) does not match any check or fault: {}",
                mistake::choice(name, &known)
            )
        };
        unknown.map(warning).collect()
    }
}
