//! The operator's requests in the recovery phase.
//!
//! A leader that waits for its disk gets a request only later, and shows its entry only once that is written. So a
//! request that was not refused immediately may still be refused, and the run must not wait for it after that.

use wavetank_process::{
    Control,
    raft_core::{ConfChange, LogIndex, MemberChange, NodeId, Transition},
};

use super::{OptionalStep, Run, Stage};
use wavetank_engine::{
    cluster::action::{Action, Demand, Effect},
    environment::time::Time,
};

impl Run {
    /// Returns whether the server has accepted the change.
    pub(super) fn ask_for_change(
        &mut self,
        server: NodeId,
        transition: Transition,
        change: MemberChange,
    ) -> bool {
        let change = ConfChange { transition, changes: vec![change], ..ConfChange::default() };
        let is_accepted = self.ask(server, Control::Change(change.clone()));
        if is_accepted {
            self.injector.operator.note_joining(&change, &self.cluster);
        }
        is_accepted
    }

    /// Returns whether the server has accepted the request. If it is busy, it may [still refuse](Self::notices_refusal).
    pub(super) fn ask(&mut self, server: NodeId, control: Control) -> bool {
        let is_accepted = self.cluster.apply(Action::Order { server, control }) == Ok(Effect::Done);
        self.recovery.asked = is_accepted.then_some(server);
        is_accepted
    }

    /// Begins an optional step if its request was accepted. Otherwise counts it as skipped, and returns `None`.
    pub(super) fn attempt(&mut self, step: OptionalStep, is_accepted: bool) -> Option<()> {
        self.recovery.attempted = is_accepted.then_some(step);
        if !is_accepted {
            self.cluster.count(step.skipped);
        }
        is_accepted.then_some(())
    }

    /// Whether a leader that was busy has just refused the request of the present step.
    pub(super) fn notices_refusal(&mut self) -> bool {
        let Some(server) = self.recovery.asked.map(|id| self.cluster.server(id)) else { return false };
        let has_refused = server.last_refusal().is_some();
        // A server that can take an input has handled all earlier ones. Later refusals concern other requests.
        if has_refused || server.is_ready() {
            self.recovery.asked = None;
        }
        has_refused
    }

    /// Continues without the present step.
    pub(super) fn skip_step(&mut self) {
        if let Some(step) = self.recovery.attempted {
            self.cluster.count(step.skipped);
        }
        self.begin_next_step();
    }

    /// Runs the next event, or begins to wait for agreement once the leader shows an entry after `last`. Until then,
    /// the members seem to agree on its old log. An implementation may also accept a request and append nothing.
    pub(super) fn wait_for_entry(&mut self, last: LogIndex, until: Time) {
        let leader = self.cluster.leading_server().and_then(|leader| leader.observation);
        let is_unchanged = leader.is_some_and(|leader| leader.last.index <= last);
        if is_unchanged && !self.notices_refusal() && self.is_due(until) {
            _ = self.injector.step(&mut self.cluster);
        } else {
            self.recovery.asked = None;
            self.stage = Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) };
        }
    }
}
