//! Facts about the messages between servers.

use std::sync::Arc;

use wavetank_process::{Description, Promise, Role, raft_core::NodeId};

use super::Checker;
use crate::{
    checking::{
        checks::{Fact, Inspector, Moment, ObservedServer},
        facts::Receipt,
        progress::Progress,
        servers::ObservedServers,
    },
    environment::{network::MessageId, per_server::position},
};

impl Checker {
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
        // The server may become leader and be deposed again within one event, without being observed. To look at
        // the last term is faster than to search for it.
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

    pub(super) fn note_receipt(
        &mut self,
        id: NodeId,
        receipt: &Receipt<'_>,
        servers: &mut ObservedServers,
        process: Option<&dyn Inspector>,
        event: u64,
    ) {
        let receiver = servers.get_mut(id);
        receiver.clock = receipt.clock;
        note_contact(receiver, receipt, &self.progress, event);
        self.progress.note_received(position(id), receipt, servers);
        self.check(&Fact::Received { from: receipt.from, message: receipt.message }, id, servers, process);
    }
}

/// Decides what a message proves about the contact between its sender and its receiver.
pub(in crate::checking) fn note_contact(
    receiver: &mut ObservedServer,
    receipt: &Receipt<'_>,
    progress: &Progress,
    event: u64,
) {
    let Receipt { from, message, clock, waits_for_disk, is_discarded } = *receipt;
    let kind = message.known_kind();
    let is_etcd = receiver.semantics.steps_down_as_etcd;
    let is_of_own_term = receiver.observation.as_ref().is_some_and(|shown| shown.term == message.term);
    let is_reply = kind.is_reply_to_leader() && is_of_own_term && !is_discarded;

    // A leader of another design may count any message, and so has an excuse to stay in office.
    let leads = receiver.observation.as_ref().is_some_and(|shown| shown.role == Role::Leader);
    if leads && (is_reply || !is_etcd) {
        let now = progress.moment(position(receiver.id), receiver, event);
        let with_this_input = Moment { inputs: now.inputs + 1, ..now };
        receiver.contacts.note_sign_of_life(from, with_this_input, receiver.election_timeout);
    }

    // The other contacts accuse a server that ignores them. But one of another design may have decided before it
    // blocked on its disk, and show that only afterwards.
    if waits_for_disk && !is_etcd {
        return;
    }
    if is_reply {
        receiver.contacts.note_reply(from, clock);
    } else if kind.is_of_leader() {
        receiver.contacts.note_leader(message.term, clock);
    }
}
