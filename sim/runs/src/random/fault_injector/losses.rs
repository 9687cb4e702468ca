//! Permanently takes down one server at the end of the fault phase.
//!
//! In half of the runs, the lost server is one that is already down, or a random one otherwise. In
//! the other half, two leaders fail in succession. The first leader is partitioned off and may
//! append entries that no other server receives. As soon as its successor is elected, the successor
//! is lost along with all the messages it has just sent. The first leader then restarts. It may now
//! have the longest log while the others are in a later term, so they can only elect a leader
//! together.

use wavetank_process::raft_core::NodeId;

use super::{Fault, FaultKind, Phase, Turn, partition};
use wavetank_engine::{
    cluster::{Status, action::Action, position},
    environment::{
        choices::{Site, labels},
        time::Time,
    },
};

/// A leader that was cut off to make the others elect a new one.
#[derive(Clone, Copy, Debug)]
struct Predecessor {
    server: NodeId,
    /// The number of elections before this leader was cut off.
    elections: u64,
    /// Until when to wait for the next election.
    until: Time,
}

/// How long to wait for a successor, in multiples of the longest election timeout.
const SUCCESSION_TIMEOUTS: u64 = 4;

#[derive(Default)]
pub(super) struct LostServer {
    predecessor: Option<Predecessor>,
}

impl Fault for LostServer {
    /// Cuts the leader off, and waits for its successor.
    fn delays_recovery(&mut self, turn: &mut Turn<'_>) -> bool {
        let cluster = &*turn.cluster;
        // The leader would be cut off, and then crash.
        let is_off = |kind: FaultKind| cluster.options().is_without(kind.name());
        if !turn.schedule.awaits(Phase::EndAfterElection)
            || is_off(FaultKind::Partition)
            || is_off(FaultKind::Crash)
        {
            return false;
        }
        if let Some(Predecessor { elections, until, .. }) = self.predecessor {
            return cluster.elections() == elections && cluster.now() < until;
        }
        let Some(leader) = cluster.leading_server() else { return false };
        let server = leader.id;
        if !leader.members().is_quorum(|id| id != server) {
            return false;
        }
        let until = cluster.now() + cluster.options().longest_election_timeout() * SUCCESSION_TIMEOUTS;
        self.predecessor = Some(Predecessor { server, elections: cluster.elections(), until });
        partition::isolate(turn, server);
        true
    }

    /// Loses a server permanently, if such a fault is planned and the others are a quorum.
    fn before_recovery(&mut self, turn: &mut Turn<'_>) {
        if !turn.schedule.has(FaultKind::LostServer) {
            return;
        }
        let successor = self.predecessor.take().and_then(|old| silence_successor(turn, old.server));
        let down = turn.cluster.ids().find(|server| *turn.cluster.status(position(*server)) == Status::Down);
        let any = || turn.choices.pick(Site::global(labels::FAULT_VICTIM), turn.cluster.servers()).id;
        let lost = successor.or(down).unwrap_or_else(any);
        if !turn.tactics.may_lose(turn, lost) {
            return;
        }
        // The server may be down already.
        _ = turn.cluster.apply(Action::Crash(lost));
        if turn.cluster.apply(Action::Abandon(lost)).is_ok() {
            let counter = turn.counters.of(FaultKind::LostServer);
            (counter.fired, counter.effective) = (1, 1);
        }
    }
}

/// If there is a new leader, drops its messages, crashes its predecessor, and returns the new leader.
fn silence_successor(turn: &mut Turn<'_>, predecessor: NodeId) -> Option<NodeId> {
    let successor = turn.leader().filter(|leader| *leader != predecessor)?;
    let sent = turn.cluster.network().in_flight().filter(|message| message.from == successor.into());
    let drops = sent.map(|message| Action::Drop(message.id)).collect::<Vec<_>>();
    turn.cluster.apply_possible(drops.into_iter().chain([Action::Crash(predecessor)]));
    Some(successor)
}
