//! Runs the checks of a cluster, and keeps the first violation, which ends the run.
//!
//! While an [operator's error](super::server::mistakes) is not corrected, most checks are excused.

mod refusals;

use std::{collections::BTreeSet, mem};

use litemap::LiteMap;
use wavetank_process::{Observation, OperatorMistake, StateHasher, raft_core::NodeId};

use super::{Unrecognised, campaigns::Campaigns, event::What, position, world::World};
use crate::{
    checking::{
        checks::{About, CheckSet, Fact, Found, ObservedServer, RuleWarning, Violation},
        invariants, names,
        progress::Progress,
        refusals::Refusals,
        rules::{self, Consequence},
    },
    environment::client::Explanation,
};

pub struct Checker {
    checks: CheckSet,
    refusals: Refusals,
    pub(super) progress: Progress,
    campaigns: Campaigns,
    mistakes: LiteMap<NodeId, Mistake>,
    violation: Option<Violation>,
}

/// What an operator has done wrong with a server, and has not corrected.
#[derive(Clone, Default)]
struct Mistake {
    kinds: BTreeSet<OperatorMistake>,
    /// Whether the server has promised something, led, or answered a client since the mistake.
    has_taken_part: bool,
    /// Whether the server was only wiped after its removal, and its implementation allows that.
    is_allowed: bool,
}

impl Checker {
    pub(super) fn new(checks: CheckSet, servers: usize) -> Self {
        Self {
            checks,
            refusals: Refusals::default(),
            progress: Progress::of(servers),
            campaigns: Campaigns::default(),
            mistakes: LiteMap::new(),
            violation: None,
        }
    }

    /// A copy, or the name of a check that cannot be copied.
    pub(super) fn fork(&self) -> Result<Self, &'static str> {
        Ok(Self {
            checks: self.checks.fork()?,
            refusals: self.refusals.clone(),
            progress: self.progress.clone(),
            campaigns: self.campaigns,
            mistakes: self.mistakes.clone(),
            violation: self.violation.clone(),
        })
    }

    pub(super) fn hash_state(&self, state: &mut StateHasher) -> Result<(), Unrecognised> {
        if let Some(server) = self.mistaken_server() {
            return Err(Unrecognised::Busy(server));
        }
        self.checks.hash_state(state).map_err(Unrecognised::Check)?;
        self.refusals.hash_state(state);
        Ok(())
    }

    pub fn checks(&self) -> &CheckSet {
        &self.checks
    }

    pub(super) fn campaigns(&self) -> Campaigns {
        self.campaigns
    }

    pub(super) fn violation(&self) -> Option<&Violation> {
        self.violation.as_ref()
    }

    /// Lets the cluster continue after a violation of such a check. Returns `true` if there was one.
    pub(super) fn forgive(&mut self, is_meant: impl Fn(&str) -> bool) -> bool {
        self.violation.take_if(|violation| is_meant(&violation.check)).is_some()
    }

    /// Adds the message whose sending has caused the violation, if there is one.
    pub(super) fn blame_message(&mut self, describe: impl FnOnce() -> String) {
        if let Some(violation) = &mut self.violation {
            violation.add_sent(describe());
        }
    }

    /// Passes a fact about a server to the checks. If it `may_be_late`, rules about time do not apply.
    pub(super) fn check(
        &mut self,
        fact: &Fact<'_>,
        server: NodeId,
        observed: &[ObservedServer],
        may_be_late: impl Fn() -> bool,
    ) -> Option<Found> {
        self.progress.note(fact, position(server), observed);
        if self.is_bystander(server) {
            return None;
        }
        // Unless its design is declared, a leader that steps down may have a reason that the check cannot see.
        let may_step_down = || {
            let leader = &observed[position(server)];
            let steps_down = matches!(fact, Fact::Observed { before, now } if before.term == now.term);
            steps_down && !leader.steps_down_as_etcd && self.progress.may_step_down(position(server), leader)
        };
        let is_excused = |check: &str| {
            excuses(&self.mistakes, check)
                || names::is_about_time(check) && may_be_late()
                || check == names::STEP_DOWN && may_step_down()
        };
        self.checks.check(fact, position(server), observed, &is_excused)
    }

    pub(super) fn excuses(&self, check: &str) -> bool {
        excuses(&self.mistakes, check)
    }

    pub(super) fn note_mistake(&mut self, server: NodeId, kind: OperatorMistake, is_allowed: bool) {
        let mistake = self.mistakes.entry(server).or_default();
        mistake.is_allowed = is_allowed && (mistake.is_allowed || mistake.kinds.is_empty());
        mistake.kinds.insert(kind);
    }

    pub(super) fn note_correction(&mut self, server: NodeId) {
        self.mistakes.remove(&server);
    }

    /// Notes that a server takes part. The first time, returns the mistakes that it should have noticed.
    pub(super) fn note_participation(&mut self, server: NodeId) -> Option<&BTreeSet<OperatorMistake>> {
        let mistake = self.mistakes.get_mut(&server)?;
        let is_first_time = !mem::replace(&mut mistake.has_taken_part, true);
        (is_first_time && !mistake.is_allowed).then_some(&mistake.kinds)
    }

    /// A server with a mistake that was not corrected. Raft promises no recovery then.
    pub fn mistaken_server(&self) -> Option<NodeId> {
        self.mistakes.iter().find(|(_, mistake)| !mistake.is_allowed).map(|(server, _)| *server)
    }

    /// Whether a server was started with a mistake, and has not taken part so far. The checks do
    /// not look at such a server.
    pub fn is_bystander(&self, server: NodeId) -> bool {
        self.mistakes.get(&server).is_some_and(|mistake| !mistake.has_taken_part)
    }
}

/// Whether a violation of this check does not count, because a mistake has not been corrected.
fn excuses(mistakes: &LiteMap<NodeId, Mistake>, check: &str) -> bool {
    mistakes.values().any(|mistake| !mistake.is_allowed || check != names::LIVENESS)
        && invariants::is_excused(check)
}

/// The checks that need other parts of the world.
impl World {
    /// Records a violation. Only the first one counts.
    pub(super) fn violate(&mut self, check: &str, message: String, mut about: About) {
        if !self.is_over() && !self.checker.excuses(check) {
            about.after = self.options.allow.clone();
            about.state = self.view.describe(check, &about, self);
            self.note(None, || What::Violation { check: check.to_owned(), message: message.clone() });
            let event = self.journal.shown_events();
            self.checker.violation = Some(Violation { check: check.to_owned(), event, message, about });
        }
    }

    /// A server has broken a rule that the simulator itself checks. Returns whether the run fails.
    pub(super) fn breaks(&mut self, rule: &str, server: NodeId, message: &str) -> bool {
        let consequence = self.checker.checks.breaks(rule, &self.observed[server]);
        if consequence == Consequence::Warning {
            self.warn(rule, message);
        }
        consequence == Consequence::Failure
    }

    /// Records a warning. Only the first one of each rule counts.
    pub(super) fn warn(&mut self, rule: &str, message: &str) {
        if self.is_over() || self.checker.checks.warnings().has(rule) {
            return;
        }
        let rule = rules::find(rule).expect("only the rules of the table warn").name;
        self.note(None, || What::Warning { rule, message: message.to_owned() });
        let event = self.journal.shown_events();
        self.checker.checks.warn(RuleWarning { rule, event, message: message.to_owned() });
    }

    /// Checks the responses that a server has sent in this event, up to the next violation.
    pub(super) fn check_answers(&mut self, server: NodeId, now: &Observation) -> Option<Found> {
        if !self.answers.has_unchecked() {
            return None;
        }
        let lease = self.options.longest_election_timeout();
        self.answers.check(server, now, lease, &mut self.checker.checks, &self.observed)
    }

    /// A server has changed its term or its vote.
    pub(super) fn note_vote(&mut self, voter: &Observation) {
        let mut campaigns = self.checker.campaigns;
        campaigns.note(voter, &self.observed, self.latest_members(), self.now());
        self.checker.campaigns = campaigns;
    }

    /// Checks the answers that clients have got since the last call. An answer that is not
    /// linearizable ends the run.
    pub(super) fn check_history(&mut self) {
        if let Some(Explanation { message, operations }) = self.recorder.judge() {
            let symptom = self.recorder.symptom().or_else(|| self.recorder.anomaly());
            let about = About { operations, symptom: symptom.map(Box::from), ..About::default() };
            self.violate(names::LINEARIZABILITY, message, about);
        }
    }
}
