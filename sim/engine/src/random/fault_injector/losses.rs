//! Permanently takes down one server at the end of the fault phase.
//!
//! In half of the runs, the lost server is one that is already down, or a random one otherwise. In
//! the other half, two leaders fail in succession. The first leader is partitioned off and may
//! append entries that no other server receives. As soon as its successor is elected, the successor
//! is lost along with all the messages it has just sent. The first leader then restarts. It may now
//! have the longest log while the others are in a later term, so they can only elect a leader
//! together.

use wavetank_process::raft_core::{LogIndex, NodeId};

use super::{FaultInjector, FaultKind, Phase, returns::isolate};
use crate::{
    cluster::{Cluster, Status, action::Action, position},
    environment::{
        choices::{Site, labels},
        time::Time,
    },
};

/// A leader that was cut off to make the others elect a new one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Predecessor {
    server: NodeId,
    /// The number of elections before this leader was cut off.
    elections: u64,
    /// Until when to wait for the next election.
    until: Time,
}

/// How long to wait for a successor, in multiples of the longest election timeout.
const SUCCESSION: u64 = 4;

impl FaultInjector {
    /// Whether a server is to be lost after an election that has not happened yet. The first call cuts
    /// the leader off.
    pub(crate) fn awaits_successor(&mut self, cluster: &mut Cluster) -> bool {
        let is_awaited =
            |fault: &super::Planned| (fault.kind, fault.phase) == (FaultKind::LostServer, Phase::FreshLeader);
        if !self.planned.iter().any(is_awaited) {
            return false;
        }
        // The leader would be cut off, and then crash.
        if [FaultKind::Partition, FaultKind::Crash]
            .iter()
            .any(|kind| cluster.options().is_without(kind.name()))
        {
            return false;
        }
        if let Some(Predecessor { elections, until, .. }) = self.predecessor {
            return cluster.tally().elections == elections && cluster.now() < until;
        }
        let Some(leader) = cluster.leading_server() else { return false };
        let server = leader.id;
        if !leader.members().is_quorum(|id| id != server) {
            return false;
        }
        isolate(server, cluster);
        let until = cluster.now() + cluster.options().longest_election_timeout() * SUCCESSION;
        self.predecessor = Some(Predecessor { server, elections: cluster.tally().elections, until });
        true
    }

    /// Loses a server permanently, if such a fault is planned and the others are a quorum.
    pub(crate) fn lose_server(&mut self, cluster: &mut Cluster) {
        if self.planned.iter().all(|fault| fault.kind != FaultKind::LostServer) {
            return;
        }
        let servers = cluster.servers().len();
        let place = self.successor(cluster).unwrap_or_else(|| {
            let down = (0..servers).find(|&place| *cluster.status(place) == Status::Down);
            let site = Site::global(labels::FAULT_VICTIM);
            down.unwrap_or_else(|| self.choices.choose(site, servers as u64) as usize)
        });
        let lost = cluster.servers()[place].id;
        if !self.tactics.may_lose(self, lost, cluster) {
            return;
        }
        // The server may be down already.
        _ = cluster.apply(Action::Crash(lost));
        if cluster.apply(Action::Abandon(lost)).is_ok() {
            let counter = self.counter(FaultKind::LostServer);
            (counter.fired, counter.effective) = (1, 1);
        }
    }

    pub(super) fn has_quorum_without(&self, lost: NodeId, cluster: &Cluster) -> bool {
        // In some implementations, a server does not know its cluster until its first entry arrives.
        let has_no_entry = |id| cluster.shown(id).is_some_and(|shown| shown.last.index == LogIndex(0));
        let members = cluster.servers()[position(lost)].members();
        members.is_quorum(|id| id != lost && !has_no_entry(id)) && !self.misses_member(members, cluster)
    }

    /// The leader that has replaced the one that was cut off. The messages of the new leader are
    /// lost, and the old leader crashes.
    fn successor(&mut self, cluster: &mut Cluster) -> Option<usize> {
        let Predecessor { server, .. } = self.predecessor.take()?;
        let place = cluster.leader().filter(|leader| cluster.servers()[*leader].id != server)?;
        let successor = cluster.servers()[place].id;
        let sent = cluster.network().in_flight().filter(|message| message.from == successor.into());
        let lost = sent.map(|message| Action::Drop(message.id)).collect::<Vec<_>>();
        for action in lost.into_iter().chain([Action::Crash(server)]) {
            // The server may be down already.
            _ = cluster.apply(action);
        }
        Some(place)
    }
}
