//! Deposes a leader and lets it regain leadership before it receives the replies from its earlier
//! term.
//!
//! The in-flight messages to the leader are held back. The leader then either transfers leadership
//! or is partitioned off until another server, which may lack the latest entries, is elected. The
//! successor is asked to transfer leadership back. This fault is needed in addition to
//! [`held`](super::held), because messages that are only held until the next election would arrive
//! at a follower.

use wavetank_process::{Control, raft_core::NodeId};

use super::{Fault, FaultInjector, FaultKind, OngoingFault, Proof};
use crate::{
    cluster::{Cluster, action::Action},
    environment::{
        choices::{Site, labels},
        time::Span,
    },
};

/// How many messages are held at a time.
const MAX_MESSAGES: usize = 16;

/// A leader that is to lead again.
#[derive(Clone, Copy, Debug)]
pub(super) struct Returning {
    server: NodeId,
    /// Whether this server leads again.
    is_back: bool,
}

/// Both directions between a server and these others.
pub(super) fn links(server: NodeId, others: &[NodeId]) -> impl Iterator<Item = (NodeId, NodeId)> {
    others.iter().flat_map(move |other| [(server, *other), (*other, server)])
}

pub(super) fn isolate(server: NodeId, cluster: &mut Cluster) {
    let others = cluster.ids().filter(|id| *id != server);
    for (from, to) in links(server, &others.collect::<Vec<_>>()) {
        // Another fault may have cut this link already.
        _ = cluster.apply(Action::Cut { from, to });
    }
}

impl FaultInjector {
    /// Deposes the leader, and holds the messages on their way to it. `None` if there is no leader,
    /// no other voter, or no such message.
    pub(super) fn depose(&mut self, cluster: &Cluster) -> Option<Fault> {
        let leader = cluster.leading_server()?;
        let (server, members) = (leader.id, leader.members());
        let site = Site::global(labels::FAULT_HOLD);
        let others = cluster.ids().filter(|id| *id != server && members.votes(*id)).collect::<Vec<_>>();
        let under_way = cluster.network().in_flight().filter(|message| {
            !message.held && message.to == server.into() && message.from.server().is_some()
        });
        let held = under_way.map(|message| message.id).take(MAX_MESSAGES).collect::<Vec<_>>();
        if others.is_empty() || held.is_empty() {
            return None;
        }
        let mut actions = held.iter().copied().map(Action::Hold).collect::<Vec<_>>();
        let mut end = held.into_iter().map(Action::Release).collect::<Vec<_>>();
        if self.choices.chance(site, 1, 2) {
            let to = *self.choices.pick(site, &others);
            actions.push(Action::Order { server, control: Control::Transfer(to) });
        } else {
            actions.extend(links(server, &others).map(|(from, to)| Action::Cut { from, to }));
            end.extend(links(server, &others).map(|(from, to)| Action::Mend { from, to }));
        }
        self.returning = Some(Returning { server, is_back: false });
        Some(Fault { actions, end, within: 12, proof: Proof::AtOnce })
    }

    /// There is a new leader. If this is not the leader that should return, it gets an order to
    /// hand over.
    pub(super) fn lead_back(&mut self, cluster: &mut Cluster) {
        let Some(Returning { server, is_back: false }) = self.returning else { return };
        let Some(leader) = cluster.leading_server().map(|leader| leader.id) else { return };
        if leader != server {
            let others = cluster.ids().filter(|id| *id != server);
            for (from, to) in links(server, &others.collect::<Vec<_>>()) {
                // Most of these links are whole already.
                _ = cluster.apply(Action::Mend { from, to });
            }
            // The new leader may refuse, or the other server may lose the election.
            _ = cluster.apply(Action::Order { server: leader, control: Control::Transfer(server) });
            return;
        }
        self.returning = Some(Returning { server, is_back: true });
        for fault in self.lasting.extract_if(.., |fault| fault.kind == FaultKind::Return).collect::<Vec<_>>()
        {
            // Sometimes the held answers arrive before any answer to the leader's new messages.
            let at_once = self.choices.chance(Site::global(labels::FAULT_HOLD), 1, 2);
            let wait = if at_once { Span::ZERO } else { self.length(cluster, FaultKind::Return, 1) / 2 };
            self.keep(OngoingFault { until: fault.until.min(cluster.now() + wait), ..fault });
        }
    }

    /// Whether the leader has returned, and old messages reach it when the fault ends with these
    /// actions.
    pub(super) fn comes_back(&mut self, ends: &[Action], cluster: &Cluster) -> bool {
        let is_held = |end: &Action| matches!(end, Action::Release(message) if cluster.network().message(*message).is_some());
        self.returning.take().is_some_and(|returning| returning.is_back) && ends.iter().any(is_held)
    }
}
