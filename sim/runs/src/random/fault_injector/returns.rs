//! Deposes a leader and lets it regain leadership before it receives the replies from its earlier
//! term.
//!
//! The in-flight messages to the leader are held back. The leader then either transfers leadership
//! or is partitioned off until another server, which may lack the latest entries, is elected. The
//! successor is asked to transfer leadership back. This fault is needed in addition to
//! [`held`](super::held), because messages that are only held until the next election would arrive
//! at a follower.

use wavetank_process::{Control, raft_core::NodeId};

use super::{Fault, FaultKind, FaultTimer, Phase, Proof, Strike, Turn, partition};
use wavetank_engine::{
    cluster::action::Action,
    environment::{
        choices::{Site, labels},
        time::Span,
    },
};

/// How many messages are held at a time.
const MAX_MESSAGES: usize = 16;

const SITE: Site = Site::global(labels::FAULT_HOLD);

/// The stage of the latest such fault.
pub(super) enum Return {
    Idle,
    /// This server is to lead again.
    Deposed(NodeId),
    Reelected,
}

impl Fault for Return {
    /// Deposes the leader, and holds the messages on their way to it.
    fn strike(&mut self, turn: &mut Turn<'_>, _victim: NodeId, _: Phase) -> Option<Strike> {
        let leader = turn.cluster.leading_server()?;
        let (server, members) = (leader.id, leader.members());
        let others = turn.cluster.ids().filter(|id| *id != server && members.votes(*id)).collect::<Vec<_>>();
        let inbound = turn.cluster.network().in_flight().filter(|message| {
            !message.held && message.to == server.into() && message.from.server().is_some()
        });
        let held = inbound.map(|message| message.id).take(MAX_MESSAGES).collect::<Vec<_>>();
        if others.is_empty() || held.is_empty() {
            return None;
        }
        let mut actions = held.iter().copied().map(Action::Hold).collect::<Vec<_>>();
        let mut end = held.into_iter().map(Action::Release).collect::<Vec<_>>();
        if turn.choices.chance(SITE, 1, 2) {
            let to = *turn.choices.pick(SITE, &others);
            actions.push(Action::Order { server, control: Control::Transfer(to) });
        } else {
            let links = Vec::from_iter(others.iter().flat_map(|&other| [(server, other), (other, server)]));
            actions.extend(partition::cut(&links));
            end.extend(partition::mend(&links));
        }
        *self = Self::Deposed(server);
        Some(Strike::Timed { actions, end, max_timeouts: 12, proof: Proof::Elsewhere })
    }

    /// Asks a successor to transfer leadership back. Once that has worked, the held messages arrive soon.
    fn after_election(&mut self, turn: &mut Turn<'_>) {
        let Self::Deposed(server) = *self else { return };
        let Some(leader) = turn.leader() else { return };
        if leader != server {
            turn.cluster.apply_possible(partition::mend(&partition::links_of(server, turn.cluster)));
            // The new leader may refuse, or the other server may lose the election.
            _ = turn.cluster.apply(Action::Order { server: leader, control: Control::Transfer(server) });
            return;
        }
        *self = Self::Reelected;
        for (deadline, timer) in turn.timers.take(FaultKind::Return) {
            // Sometimes the held replies arrive before any reply to the leader's new messages.
            let is_immediate = turn.choices.chance(SITE, 1, 2);
            let wait = if is_immediate { Span::ZERO } else { turn.duration(FaultKind::Return, 1) / 2 };
            turn.timers.insert(deadline.min(turn.cluster.now() + wait), timer);
        }
    }

    /// The fault takes effect if the leader is back, and old messages reach it now.
    fn end(&mut self, turn: &mut Turn<'_>, timer: FaultTimer) {
        let network = turn.cluster.network();
        let releases = |end: &Action| matches!(end, Action::Release(id) if network.message(*id).is_some());
        if matches!(self, Self::Reelected) && timer.actions.iter().any(releases) {
            turn.counters.count_optional(FaultKind::Return);
        }
        *self = Self::Idle;
        turn.end(timer);
    }
}
