//! Takes one server from a service that has recovered, to test that the others serve without it.
//!
//! A step `abandon` cannot be undone. This loss can, because the cluster may turn out to be still forming.
//!
//! The loss follows the recovery and the user's `Check`. The others must then accept writes, and return the
//! earlier ones. In half of the runs, the victim is the leader, or the first member if the service reports no
//! status. In the others, it is a random member. If the status has shown a change of leaders, some runs lose a
//! server before the recovery instead.
//!
//! Some clusters serve before all their members vote. So if the others do not serve, the victim is restarted.
//! Its return may move the leadership, so each member is then lost in turn, the leader first. Before each loss,
//! the whole cluster runs for the time limit of a recovery step. A second outage fails the run, as `Liveness` of
//! the kind `no-failover`. If some member cannot be lost, because another has lost its data, the run does not
//! count as a test of failover.

use wavetank_process::{raft_core::NodeId, service_branches};

use crate::{
    cluster::{Cluster, action::Action},
    language::Server,
};

impl Cluster {
    /// Returns the server to lose, unless no loss is planned, or a majority would not remain.
    pub fn final_victim(&self) -> Option<NodeId> {
        let state = &self.world.service;
        let wanted = self.options().final_loss?;
        if state.roster.lost.is_some() {
            return None;
        }
        let leader = self.world.view.leader(&self.world);
        let last_crashed = state.outages.since.iter().max_by_key(|(_, since)| **since).map(|(id, _)| *id);
        let is_wanted = |id: &NodeId| match wanted {
            Server::Number(number) => id.number() == number,
            Server::Leader => Some(*id) == leader,
            Server::Follower => Some(*id) != leader,
            Server::LastCrashed => Some(*id) == last_crashed,
        };
        let expendable = self.expendable_members();
        // If no leader is known, the first member is the most likely one.
        expendable.iter().copied().find(is_wanted).or(expendable.first().copied())
    }

    /// Returns the members without any one of which a majority remains.
    pub fn expendable_members(&self) -> Vec<NodeId> {
        let roster = &self.world.service.roster;
        roster.intact_members().into_iter().filter(|id| roster.may_damage(*id)).collect()
    }

    /// Kills this server, and keeps clients from asking it.
    pub fn lose_finally(&mut self, victim: NodeId) {
        // It may have halted already.
        _ = self.apply(Action::Crash(victim));
        self.world.service.roster.lost = Some(victim);
        self.count(service_branches::FINAL_LOSS);
    }

    pub fn undo_final_loss(&mut self, victim: NodeId) {
        self.world.service.roster.lost = None;
        // A violation may have ended the run in the meantime.
        _ = self.apply(Action::Start(victim));
    }
}
