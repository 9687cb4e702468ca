//! The set of checks used in a run.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use wavetank_process::{Description, MessageKind, Promise, RequestId, StateHasher, raft_core::NodeId};

use super::{
    About, Answer, Check, CheckCounters, Fact, FactKind, FailureCause, Finding, ObservedServer, RuleWarning,
    ViolationDetails, Warnings, built_in,
};
use crate::{
    checking::{
        design::Design,
        rules::{self, Consequence, Rule},
    },
    environment::order::inserted,
};

/// A violation, with the name of the check that found it.
pub(crate) struct Found {
    pub(crate) check: &'static str,
    pub(crate) details: Box<ViolationDetails>,
    /// The broken rule, if it only gives a warning.
    pub(crate) warning: Option<&'static Rule>,
}

impl Found {
    /// A violation that fails the run.
    pub(in crate::checking) fn violation(
        check: &'static str,
        message: String,
        cause: FailureCause,
        about: About,
    ) -> Self {
        Self { check, details: ViolationDetails::new(message, cause, about), warning: None }
    }
}

/// The checks of one run and their counters.
pub struct CheckSet {
    checks: Vec<(Box<dyn Check>, CheckCounters)>,
    /// Copies share this, since model checking makes one at every step.
    wanted: Arc<Wanted>,
    tolerated: Tolerated,
}

/// Which checks want which facts.
struct Wanted {
    /// For each kind of fact, the positions of the checks that want it.
    by_kind: [Vec<usize>; FactKind::ALL.len()],
    /// The positions of the checks that want the states of idle servers.
    when_idle: Vec<usize>,
    /// The positions of the checks that want sent acknowledgements.
    acknowledgements: Vec<usize>,
    /// The positions of the checks that want sent messages which promise nothing, and are no part of a pre-vote.
    plain_messages: Vec<usize>,
}

impl Wanted {
    /// The positions of the checks that want this message when it is sent.
    #[inline(always)]
    fn sent(&self, message: &Description) -> &[usize] {
        let is_of_pre_vote = || {
            message.is_named(MessageKind::RequestPreVote)
                || message.is_named(MessageKind::RequestPreVoteReply)
        };
        match message.promise {
            Promise::None if !is_of_pre_vote() => &self.plain_messages,
            Promise::Holds { .. } if !is_of_pre_vote() => &self.acknowledgements,
            _ => &self.by_kind[FactKind::Sent as usize],
        }
    }
}

/// The broken rules that have not failed the run.
#[derive(Clone)]
struct Tolerated {
    /// How often an implementation broke each rule that it [may break](wavetank_process::Semantics::deviations).
    allowed: BTreeMap<String, u64>,
    /// The stale responses that were allowed, for the last such request of each client.
    stale_responses: Vec<(RequestId, Bytes)>,
    warnings: Warnings,
    design: Design,
}

impl Tolerated {
    /// Says what follows from a broken rule, and counts it if it is allowed.
    fn note(&mut self, rule: &'static Rule, server: &ObservedServer) -> Consequence {
        let consequence = server.stance(rule).consequence(&*self.design);
        if let Consequence::Allowed(deviation) = consequence {
            *self.allowed.entry(deviation.to_owned()).or_default() += 1;
        }
        consequence
    }

    fn note_stale_response(&mut self, Answer { id, reply, .. }: &Answer<'_>) {
        self.stale_responses.retain(|(other, _)| other == id || other.client != id.client);
        self.stale_responses.push((*id, Bytes::clone(reply)));
    }

    /// Counts a violation on a server. Returns it if it fails the run, or is a new warning.
    #[cold]
    #[inline(never)]
    fn count(
        &mut self,
        check: &dyn Check,
        fact: &Fact<'_>,
        details: Box<ViolationDetails>,
        counters: &mut CheckCounters,
        server: &ObservedServer,
    ) -> Option<Found> {
        // A user's check may name a rule of its own.
        let rule = details.cause.rule().and_then(|name| rules::find(name).ok());
        let consequence = rule.map_or(Consequence::Failure, |rule| self.note(rule, server));
        // A response that breaks another rule is up to date, so it does not explain a wrong history.
        if let Fact::Answered(answer) = fact
            && consequence == Consequence::Allowed(rules::ANSWER_CURRENT.name)
        {
            self.note_stale_response(answer);
        }
        counters.count(consequence != Consequence::Inapplicable);
        let warning = match consequence {
            Consequence::Failure => None,
            Consequence::Warning if details.is_certain => None,
            Consequence::Warning => Some(rule.filter(|rule| !self.warnings.has(rule.name))?),
            Consequence::Allowed(_) | Consequence::Inapplicable => return None,
        };
        Some(found(check, details, warning))
    }
}

impl CheckSet {
    pub(crate) fn new(checks: Vec<Box<dyn Check>>, design: Design) -> Self {
        let positions = |wants: &dyn Fn(&dyn Check) -> bool| {
            (0..checks.len()).filter(|&position| wants(&*checks[position])).collect()
        };
        let by_kind = FactKind::ALL.map(|kind| positions(&|check| check.wants(kind)));
        let when_idle = positions(&|check| check.wants(FactKind::Unchanged) && check.wants_idle_servers());
        let acknowledgements = positions(&|check| check.wants(FactKind::Sent) && check.wants_all_sent());
        let plain_messages =
            positions(&|check| check.wants(FactKind::Sent) && check.wants_sent_without_promise());
        let wanted = Arc::new(Wanted { by_kind, when_idle, acknowledgements, plain_messages });
        let checks = checks.into_iter().map(|check| (check, CheckCounters::default())).collect();
        let tolerated = Tolerated {
            allowed: BTreeMap::new(),
            stale_responses: Vec::new(),
            warnings: Warnings::default(),
            design,
        };
        Self { checks, wanted, tolerated }
    }

    /// A copy, or the name of a check that cannot be copied.
    pub(crate) fn fork(&self) -> Result<Self, &'static str> {
        let copy = |(check, counters): &(Box<dyn Check>, CheckCounters)| {
            check.fork().map(|copy| (copy, *counters)).ok_or(check.name())
        };
        let checks = self.checks.iter().map(copy).collect::<Result<_, _>>()?;
        Ok(Self { checks, wanted: Arc::clone(&self.wanted), tolerated: self.tolerated.clone() })
    }

    /// Adds everything that the checks remember, or returns the name of a check that cannot do this.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) -> Result<(), &'static str> {
        let unable = self.checks.iter().find(|(check, _)| !check.hash_state(state));
        unable.map_or(Ok(()), |(check, _)| Err(check.name()))
    }

    /// Which checks were exercised, one bit for each, in the order of [`names`](Self::names).
    pub fn exercised(&self) -> u64 {
        let exercised = (0..64).zip(&self.checks).filter(|(_, (_, counters))| 0 < counters.non_trivial);
        exercised.map(|(place, _)| 1 << place).sum()
    }

    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.checks.iter().map(|(check, _)| check.name())
    }

    /// Shows a fact to every check that wants it. Returns the first violation. When a check finds a
    /// violation, `excuses` says whether violations of this check do not count at present.
    #[inline(always)]
    pub(in crate::checking) fn check(
        &mut self,
        fact: &Fact<'_>,
        server: usize,
        cluster: &[ObservedServer],
        excuses: &dyn Fn(&str) -> bool,
    ) -> Option<Found> {
        let mut first = None;
        let wanted_by = match (fact, fact.kind()) {
            (Fact::Sent { message, .. }, _) => self.wanted.sent(message),
            (_, FactKind::Unchanged) if !cluster[server].has_log_changed() => &self.wanted.when_idle,
            (_, kind) => &self.wanted.by_kind[kind as usize],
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
                && let Some(found) = self.tolerated.count(&**check, fact, details, counters, &cluster[server])
            {
                keep_first(&mut first, found, fact, cluster[server].id);
            }
        }
        first
    }

    /// A server has broken a rule that the simulator itself checks. Returns what follows.
    pub(in crate::checking) fn breaks(
        &mut self,
        rule: &'static Rule,
        server: &ObservedServer,
    ) -> Consequence {
        self.tolerated.note(rule, server)
    }

    pub(in crate::checking) fn warn(&mut self, warning: RuleWarning) {
        self.tolerated.warnings.push(warning);
    }

    pub(crate) fn allowed(&self) -> &BTreeMap<String, u64> {
        &self.tolerated.allowed
    }

    /// Whether this response has broken the rule `answer-current`, which the run allows.
    pub(crate) fn has_allowed_stale(&self, id: RequestId, response: &Bytes) -> bool {
        self.tolerated.stale_responses.iter().any(|(other, sent)| (*other, sent) == (id, response))
    }

    pub(crate) fn warnings(&self) -> &Warnings {
        &self.tolerated.warnings
    }

    pub(crate) fn counters(&self) -> BTreeMap<String, CheckCounters> {
        inserted(self.checks.iter().map(|(check, counters)| (check.name().to_owned(), *counters)))
    }
}

/// Keeps the first violation, or else the first warning, and adds what its fact is about.
#[cold]
#[inline(never)]
fn keep_first(first: &mut Option<Found>, mut found: Found, fact: &Fact<'_>, server: NodeId) {
    found.details.about = found.details.about.servers([server]).servers(fact.peer()).terms(fact.terms());
    found.details.about.client = fact.client().or(found.details.about.client);
    if first.as_ref().is_none_or(|first| first.warning.is_some() && found.warning.is_none()) {
        *first = Some(found);
    }
}

/// A violation, with the name and the invariant of its check.
fn found(check: &dyn Check, mut details: Box<ViolationDetails>, warning: Option<&'static Rule>) -> Found {
    let name = check.name();
    // Reports know the invariants of built-in checks only.
    let own = check.invariant().filter(|_| built_in().iter().all(|other| other.name() != name));
    details.message.extend(own.map(|invariant| format!("\ninvariant: {invariant}")));
    Found { check: name, details, warning }
}
