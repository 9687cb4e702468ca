//! The set of checks used in a run.

use std::collections::BTreeMap;

use wavetank_process::StateHasher;

use super::{
    Answer, Check, CheckCounters, Fact, FactKind, Finding, ObservedServer, ViolationDetails, built_in,
};
use crate::{
    checking::rules::{Consequence, Warnings},
    environment::order::inserted,
};

/// A violation, with the name of the check that found it.
pub(crate) type Found = (&'static str, Box<ViolationDetails>);

/// The checks of one run and their counters.
pub(crate) struct CheckSet {
    checks: Vec<(Box<dyn Check>, CheckCounters)>,
    /// For each kind of fact, the positions of the checks that want it.
    wanted_by: [Vec<usize>; FactKind::ALL.len()],
    /// The positions of the checks that want the states of idle servers.
    wanted_when_idle: Vec<usize>,
    tolerated: Tolerated,
}

/// The broken rules that have not failed the run.
#[derive(Clone, Default)]
struct Tolerated {
    /// How often an implementation broke each rule that it [may break](wavetank_process::Semantics::deviations).
    allowed: BTreeMap<String, u64>,
    warnings: Warnings,
}

impl Tolerated {
    /// Says what follows from a broken rule, and notes the rule unless the run fails.
    fn note<'r>(&mut self, rule: &'r str, server: &ObservedServer) -> Consequence<'r> {
        let consequence = server.consequence(rule);
        match consequence {
            Consequence::Failure => (),
            Consequence::Warning => self.warnings.insert(rule),
            Consequence::Allowed(deviation) => *self.allowed.entry(deviation.to_owned()).or_default() += 1,
        }
        consequence
    }

    /// Counts a violation on a server. Returns it if it fails the run.
    #[cold]
    fn count(
        &mut self,
        details: Box<ViolationDetails>,
        counters: &mut CheckCounters,
        server: &ObservedServer,
    ) -> Option<Box<ViolationDetails>> {
        let rule = details.about.rule.as_deref();
        let consequence = rule.map_or(Consequence::Failure, |rule| self.note(rule, server));
        // A rule with a warning may turn out not to apply to this design, so it is not exercised.
        counters.count(consequence != Consequence::Warning);
        (consequence == Consequence::Failure).then_some(details)
    }
}

impl CheckSet {
    pub(crate) fn new(checks: Vec<Box<dyn Check>>) -> Self {
        let positions = |wants: &dyn Fn(&dyn Check) -> bool| {
            (0..checks.len()).filter(|&position| wants(&*checks[position])).collect()
        };
        let wanted_by = FactKind::ALL.map(|kind| positions(&|check| check.wants(kind)));
        let wanted_when_idle =
            positions(&|check| check.wants(FactKind::Unchanged) && check.wants_idle_servers());
        let checks = checks.into_iter().map(|check| (check, CheckCounters::default())).collect();
        Self { checks, wanted_by, wanted_when_idle, tolerated: Tolerated::default() }
    }

    /// A copy, or the name of a check that cannot be copied.
    pub(crate) fn fork(&self) -> Result<Self, &'static str> {
        let copy = |(check, counters): &(Box<dyn Check>, CheckCounters)| {
            check.fork().map(|copy| (copy, *counters)).ok_or(check.name())
        };
        let checks = self.checks.iter().map(copy).collect::<Result<_, _>>()?;
        Ok(Self {
            checks,
            wanted_by: self.wanted_by.clone(),
            wanted_when_idle: self.wanted_when_idle.clone(),
            tolerated: self.tolerated.clone(),
        })
    }

    /// Adds everything that the checks remember, or returns the name of a check that cannot do this.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) -> Result<(), &'static str> {
        let unable = self.checks.iter().find(|(check, _)| !check.hash_state(state));
        unable.map_or(Ok(()), |(check, _)| Err(check.name()))
    }

    /// Which checks were exercised, one bit for each, in the order of [`names`](Self::names).
    pub(crate) fn exercised(&self) -> u64 {
        let exercised = (0..64).zip(&self.checks).filter(|(_, (_, counters))| 0 < counters.non_trivial);
        exercised.map(|(place, _)| 1 << place).sum()
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> {
        self.checks.iter().map(|(check, _)| check.name())
    }

    /// Shows a fact to every check that wants it. Returns the first violation. When a check finds a
    /// violation, `excuses` says whether violations of this check do not count at present.
    pub(crate) fn check(
        &mut self,
        fact: &Fact<'_>,
        server: usize,
        cluster: &[ObservedServer],
        excuses: &dyn Fn(&str) -> bool,
    ) -> Option<Found> {
        let mut first = None;
        let wanted_by = match fact.kind() {
            FactKind::Unchanged if !cluster[server].log_changed => &self.wanted_when_idle,
            kind => &self.wanted_by[kind as usize],
        };
        // The vector would be read again after each call.
        let checks = self.checks.as_mut_slice();
        for &position in wanted_by {
            let (check, counters) = &mut checks[position];
            let finding = check.check(fact, server, cluster);
            if matches!(finding, Finding::Unconcerned) {
                continue;
            }
            if let Some(details) = counters.count_unless_violated(finding)
                && !excuses(check.name())
                && let Some(details) = self.tolerated.count(details, counters, &cluster[server])
            {
                first.get_or_insert_with(|| found_in(fact, &**check, details));
            }
        }
        first
    }

    /// Shows an answer to every check, in the same way.
    pub(crate) fn check_answer(
        &mut self,
        answer: &Answer<'_>,
        server: usize,
        cluster: &[ObservedServer],
    ) -> Option<Found> {
        let mut first = None;
        for (check, counters) in &mut self.checks {
            let finding = check.check_answer(answer, server, cluster);
            if matches!(finding, Finding::Unconcerned) {
                continue;
            }
            let Some(details) = counters.count_unless_violated(finding) else { continue };
            let Some(mut details) = self.tolerated.count(details, counters, &cluster[server]) else {
                continue;
            };
            details.about.client = Some(answer.id.client);
            first = first.or_else(|| Some(found(&**check, details)));
        }
        first
    }

    /// A server has broken a rule that the simulator itself checks. Returns whether the run fails.
    pub(crate) fn breaks(&mut self, rule: &str, server: &ObservedServer) -> bool {
        self.tolerated.note(rule, server) == Consequence::Failure
    }

    pub(crate) fn allowed(&self) -> &BTreeMap<String, u64> {
        &self.tolerated.allowed
    }

    pub(crate) fn warnings(&self) -> Warnings {
        self.tolerated.warnings
    }

    pub(crate) fn counters(&self) -> BTreeMap<String, CheckCounters> {
        inserted(self.checks.iter().map(|(check, counters)| (check.name().to_owned(), *counters)))
    }
}

/// A violation that this fact has shown.
#[cold]
fn found_in(fact: &Fact<'_>, check: &dyn Check, mut details: Box<ViolationDetails>) -> Found {
    details.about = details.about.servers(fact.peer()).terms(fact.terms());
    found(check, details)
}

/// A violation, with the name and the invariant of its check.
fn found(check: &dyn Check, mut details: Box<ViolationDetails>) -> Found {
    let name = check.name();
    // Reports know the invariants of built-in checks only.
    let own = check.invariant().filter(|_| built_in().iter().all(|other| other.name() != name));
    details.message.extend(own.map(|invariant| format!("\ninvariant: {invariant}")));
    (name, details)
}
