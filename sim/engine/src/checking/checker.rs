//! The one entrance to the checks: `Checker::note` takes each fact of a run, and passes it to those that need it.
//!
//! Most invariants are [`Check`](super::checks::Check)s, which receive the public [`Fact`]s. Four trackers need more
//! than those, and are called from the modules below: `Progress`, `Refusals`, `Answers` and `Mistakes`.
//!
//! What any of them finds waits in a list, until the cluster takes it and records it.

mod messages;
mod requests;
mod disk;
mod state;

use std::{collections::BTreeMap, mem};

use wavetank_process::{ClientId, RequestId, StateHasher, raft_core::NodeId};

use super::{
    answers::Answers,
    checks::{
        About, CheckCounters, CheckSet, Fact, FailureCause, Found, Inspector, ObservedServer, RuleWarning,
        Violation, ViolationDetails,
    },
    facts::{Context, InternalFact},
    mistakes::Mistakes,
    names,
    progress::Progress,
    refusals::Refusals,
    rules::{Consequence, Rule},
    servers::Settings,
};
use crate::environment::{per_server::position, time::Time};

pub(crate) use disk::START_FAILS;
#[cfg(test)]
pub(super) use messages::note_contact;

/// See the [module documentation](self).
pub struct Checker {
    settings: Settings,
    checks: CheckSet,
    progress: Progress,
    refusals: Refusals,
    answers: Answers,
    mistakes: Mistakes,
    /// The findings that the cluster has not recorded yet.
    findings: Vec<Found>,
    /// The first violation, which ends the run.
    violation: Option<Violation>,
}

/// The entrance.
impl Checker {
    /// Takes a fact about a server. It is inlined, so that each caller pays only for its own arm.
    #[inline(always)]
    pub(crate) fn note(&mut self, id: NodeId, fact: InternalFact<'_>, context: Context<'_>) {
        use InternalFact::*;
        let Context { servers, process, recorder, now, event } = context;
        match fact {
            Installed(installation) => state::install(servers.get_mut(id), installation),
            Mistaken { kind, is_allowed } => self.mistakes.add(id, kind, is_allowed),
            Corrected => self.mistakes.correct(id),
            Started => servers.get_mut(id).hears = true,
            Halted => state::halt(servers.get_mut(id)),
            SwitchedOff => self.note_switch_off(servers.get_mut(id)),
            Crashed => self.note_crash(id, servers, process),

            Requested { id: request, bytes, is_new } => {
                self.note_request(id, (request, bytes), is_new, servers, now);
            }
            Arrived { from, id: message, is_up } => self.note_arrival([from, id], message, is_up, servers),
            Receives(receipt) => self.note_receipt(id, receipt, servers, process),
            Handles { input, clock } => self.note_input(id, input, clock, servers, event),
            RelaysTransfer(term) => requests::note_relayed_transfer(term, servers),

            RefusesMessage => self.progress.note_refused_message(position(id)),
            Sends { to, message, is_inferred } => {
                self.note_sent([id, to], message, is_inferred, servers, process);
            }
            Replies { id: request, outcome } => self.note_reply(id, request, outcome, servers, recorder),
            Departed { to, id: message, event } => self.note_departure(id, to, message, event, servers),
            ResponseAccepted { id: request, response } => {
                self.note_response(request, response, servers, recorder);
            }

            Writes(write) => self.note_write(id, write, servers, process),
            ChangedFiles(files) => self.note_changed_files(id, files, servers, process),
            MayBeKilled { files, next_operation } => self.check_kill(&servers[id], files, next_operation),
            Synced(files) => self.note_sync(servers.get_mut(id), files),
            Persisted => self.check(&Fact::Persisted, id, servers, process),
            DiskReset { cached, durable } => self.reread_disk(servers.get_mut(id), cached, durable),

            CommitsWhileBlocked(index) => servers.get_mut(id).note_commit(index),
            UncheckedState(shown) => _ = servers.get_mut(id).observe(*shown),
            StateChanged(shown) => state::note_change(id, shown, servers, process),
            EventEnded(sighting) => self.check_state(id, sighting, servers, process, recorder),
            StepFinished(rest) => self.check_progress(id, rest, servers, recorder, event),
        }
    }

    /// Whether the last fact has shown a violation or a warning. Hardly any does.
    #[inline]
    pub(crate) fn has_findings(&self) -> bool {
        !self.findings.is_empty()
    }

    pub(crate) fn take_findings(&mut self) -> Vec<Found> {
        mem::take(&mut self.findings)
    }

    /// Passes a public fact to the checks that want it.
    fn check(
        &mut self,
        fact: &Fact<'_>,
        id: NodeId,
        cluster: &[ObservedServer],
        process: Option<&dyn Inspector>,
    ) {
        if self.is_bystander(id) {
            return;
        }
        let position = position(id);
        let server = &cluster[position];
        let is_excused = |check: &str| {
            let may_be_late = || process.is_some_and(|process| process.may_be_late(server.clock));
            self.mistakes.excuse(check)
                || (names::is_about_time(check) && may_be_late())
                || (check == names::STEP_DOWN && self.progress.excuses_step_down(fact, position, server))
        };
        if let Some(found) = self.checks.check(fact, position, cluster, &is_excused) {
            self.findings.push(found);
        }
    }

    /// A tracker has found that a server breaks a rule.
    #[cold]
    fn find_broken(
        &mut self,
        rule: &'static Rule,
        server: &ObservedServer,
        message: String,
        cause: FailureCause,
        about: About,
    ) {
        let warning = match self.breaks(rule, server) {
            Consequence::Failure => None,
            Consequence::Warning => Some(rule),
            Consequence::Allowed(_) | Consequence::Inapplicable => return,
        };
        let details = ViolationDetails::new(message, cause, about.servers([server.id]));
        self.findings.push(Found { check: rule.check, details, warning });
    }
}

/// The result of the run.
impl Checker {
    /// Returns what follows if this server breaks a rule, and counts that if it is allowed.
    pub(crate) fn breaks(&mut self, rule: &'static Rule, server: &ObservedServer) -> Consequence {
        self.checks.breaks(rule, server)
    }

    pub(crate) fn record_warning(&mut self, warning: RuleWarning) {
        self.checks.warn(warning);
    }

    pub(crate) fn record_violation(&mut self, violation: Violation) {
        self.violation = Some(violation);
    }

    #[inline]
    pub(crate) fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Lets the cluster continue after a violation of a check that `is_meant`. Returns `true` if there was one.
    pub(crate) fn forgive(&mut self, is_meant: impl Fn(&str) -> bool) -> bool {
        self.violation.take_if(|violation| is_meant(&violation.check)).is_some()
    }

    /// Adds the message whose sending has caused the violation, if there is one.
    pub(crate) fn blame_message(&mut self, describe: impl FnOnce() -> String) {
        if let Some(violation) = &mut self.violation {
            violation.add_sent(describe());
        }
    }
}

/// What the cluster may read.
impl Checker {
    pub fn checks(&self) -> &CheckSet {
        &self.checks
    }

    /// How often each check of a Raft was evaluated and exercised.
    pub(crate) fn counters(&self) -> BTreeMap<String, CheckCounters> {
        let mut counters = self.checks.counters();
        counters.insert(names::PROGRESS.to_owned(), self.progress.counters());
        counters
    }

    /// If a leader still owes this client an answer, says since when.
    pub(crate) fn open_request(&self, client: ClientId, cluster: &[ObservedServer]) -> Option<String> {
        self.progress.open_request(client, cluster)
    }

    /// When a client first sent this request. `None` if the client has sent a newer request, or if
    /// no leader could answer at that moment.
    pub(crate) fn answerable_since(&self, id: RequestId) -> Option<Time> {
        self.answers.answerable_since(id)
    }

    /// Whether a violation of this check does not count, because an operator's error has not been corrected.
    pub(crate) fn excuses(&self, check: &str) -> bool {
        self.mistakes.excuse(check)
    }

    /// A server with an operator error that was not corrected. Raft promises no recovery then.
    pub fn mistaken_server(&self) -> Option<NodeId> {
        self.mistakes.mistaken_server()
    }

    /// Whether a server was started with an operator error, and has not taken part so far. The checks do
    /// not look at such a server.
    #[inline]
    pub fn is_bystander(&self, server: NodeId) -> bool {
        !self.mistakes.is_empty() && self.mistakes.is_bystander(server)
    }
}

/// Creation and copies.
impl Checker {
    pub(crate) fn new(checks: CheckSet, settings: Settings) -> Self {
        Self {
            settings,
            checks,
            progress: Progress::of(settings.servers as usize),
            refusals: Refusals::default(),
            answers: Answers::default(),
            mistakes: Mistakes::default(),
            findings: Vec::new(),
            violation: None,
        }
    }

    /// A copy, or the name of a check that cannot be copied.
    pub(crate) fn fork(&self) -> Result<Self, &'static str> {
        Ok(Self {
            settings: self.settings,
            checks: self.checks.fork()?,
            progress: self.progress.clone(),
            refusals: self.refusals.clone(),
            answers: self.answers.clone(),
            mistakes: self.mistakes.clone(),
            findings: Vec::new(),
            violation: self.violation.clone(),
        })
    }

    /// Hashes the checks, the answers and the refusals, or returns the name of a check that cannot be hashed.
    /// Obligations and campaigns do not tell states apart, and no state with an operator error is hashed.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) -> Result<(), &'static str> {
        self.answers.hash_state(state);
        self.refusals.hash_state(state);
        self.checks.hash_state(state)
    }
}
