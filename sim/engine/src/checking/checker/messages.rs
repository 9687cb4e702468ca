//! Facts about the messages between servers.

use std::sync::Arc;

use wavetank_process::{Description, MessageKind, Promise, raft_core::NodeId};

use super::Checker;
use crate::{
    checking::{
        checks::{Fact, Inspector, ObservedServer},
        facts::{Receipt, Rest},
        servers::ObservedServers,
    },
    environment::{network::MessageId, per_server::position},
};

impl Checker {
    #[inline(always)]
    pub(super) fn note_sent(
        &mut self,
        [from, to]: [NodeId; 2],
        message: Option<&Description>,
        is_inferred: bool,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        let sender = servers.get_mut(from);
        sender.has_inferred_messages |= is_inferred;
        let Some(message) = message else {
            sender.is_mute = true;
            return;
        };
        let leads = message.known_kind().is_of_leader();
        // The server may become leader and be deposed again within one event, without being observed. `last` avoids
        // a lookup in the set for each message.
        if leads && sender.led.last() != Some(&message.term) {
            sender.led.insert(message.term);
        }
        if leads || message.promise != Promise::None {
            self.note_participation(sender);
        }
        self.progress.note_sent(position(from), to, message, servers);
        self.check(&Fact::Sent { to, message }, from, servers, process);
    }

    /// A server promises something, leads, or answers a client.
    #[inline]
    pub(super) fn note_participation(&mut self, server: &ObservedServer) {
        if !self.mistakes.is_empty() {
            self.findings.extend(self.mistakes.check_participation(server));
        }
    }

    #[inline(always)]
    pub(super) fn note_departure(
        &mut self,
        from: NodeId,
        to: Option<NodeId>,
        id: Option<MessageId>,
        event: u64,
        servers: &mut ObservedServers,
    ) {
        servers.get_mut(from).contacts.note_departure(from, self.answers.requests(), event);
        if let Some(to) = to {
            self.progress.note_departure([from, to], id);
        }
    }

    #[inline(always)]
    pub(super) fn note_arrival(
        &mut self,
        [from, to]: [NodeId; 2],
        id: MessageId,
        is_up: bool,
        servers: &mut ObservedServers,
    ) {
        let influences = servers.of(from).and_then(|sender| sender.contacts.influences_on_message(id.event));
        if let Some(influences) = influences.filter(|influences| servers[to].contacts.lacks(influences)) {
            let influences = Arc::clone(influences);
            servers.get_mut(to).contacts.add_influences(&influences);
        }
        if is_up {
            self.progress.note_arrival(id);
        }
    }

    #[inline(always)]
    pub(super) fn note_receipt(
        &mut self,
        id: NodeId,
        receipt: &Receipt<'_>,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
    ) {
        let receiver = servers.get_mut(id);
        receiver.clock = receipt.clock;
        note_contact(receiver, receipt);
        self.progress.note_received(position(id), receipt, servers);
        self.check(&Fact::Received { from: receipt.from, message: receipt.message }, id, servers, process);
    }

    /// A leader has finished a step. If it has handled a message, that may excuse it for staying in office.
    #[inline]
    pub(super) fn note_sign_of_life(&self, leader: &mut ObservedServer, rest: &Rest<'_>, event: u64) {
        let position = position(leader.id);
        let Some(incoming) = self.progress.handled_message(position) else {
            return;
        };
        let is_reply = incoming.is_read_reply() && is_of_own_term(leader, &incoming.message);
        // Without `steps_down_as_etcd`, a leader may count any message as contact.
        if is_reply || !leader.semantics.steps_down_as_etcd {
            let now = self.progress.moment(position, leader, rest.clock, event);
            leader.contacts.note_sign_of_life(incoming.from, now, leader.election_timeout);
        }
    }
}

/// Records a reply, or a message of a leader. Either is evidence against a receiver that then acts as if it had
/// heard nothing.
#[inline]
pub(in crate::checking) fn note_contact(receiver: &mut ObservedServer, receipt: &Receipt<'_>) {
    let Receipt { from, message, kind, clock, waits_for_disk, is_discarded } = *receipt;
    if may_show_copy(receiver, kind) {
        receiver.contacts.note_term(from, message.term);
    }
    // Without `steps_down_as_etcd`, a process may have decided before it blocked, and show that only afterwards.
    if waits_for_disk && !receiver.semantics.steps_down_as_etcd {
        return;
    }
    if kind.is_reply_to_leader() && !is_discarded && is_of_own_term(receiver, message) {
        receiver.contacts.note_reply(from, clock);
    } else if kind.is_of_leader() {
        receiver.contacts.note_leader(message.term, clock);
    }
}

/// Whether a message can tell that its sender is in the message's term, and stores an entry.
fn may_show_copy(receiver: &ObservedServer, kind: MessageKind) -> bool {
    match kind {
        // Their term is one that the sender has not entered.
        MessageKind::RequestPreVote | MessageKind::RequestPreVoteReply => false,
        // Otherwise every leader would know of all copies since its election.
        MessageKind::RequestVote | MessageKind::RequestVoteReply => receiver.has_inferred_messages,
        _ => true,
    }
}

fn is_of_own_term(receiver: &ObservedServer, message: &Description) -> bool {
    receiver.observation.as_ref().is_some_and(|shown| shown.term == message.term)
}
