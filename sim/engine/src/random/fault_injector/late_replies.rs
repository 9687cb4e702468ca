//! Holds back replies to a leader until they are dangerous, although its term has not changed.
//!
//! - A leader may identify the round of heartbeats that confirms a read by the read's context. When
//!   a client repeats the read, a reply from the first round then seems to confirm the second one,
//!   and with it all reads that arrived in between.
//! - A rejection tells the leader where to continue. If the leader has compacted its log in the
//!   meantime, it no longer has the entry or the term at that index.

use wavetank_process::{
    Control, MessageKind, Outcome, Promise, RequestId,
    raft_core::{LogIndex, NodeId},
};

use super::{Fault, FaultInjector, FaultKind, Proof};
use crate::{
    cluster::{Cluster, Packet, Parcel, action::Action, position},
    environment::{
        kv::Command,
        network::{InFlight, MessageId},
    },
};

/// How many replies are held at a time.
const MAX_MESSAGES: usize = 8;

/// What has to happen before the held replies arrive.
#[derive(Clone, Copy, Debug)]
pub(super) enum Awaited {
    /// Another client sends a read to the server whose answer to `request` was lost.
    Read { server: NodeId, request: RequestId },
    /// The server has a snapshot that covers more than the log of the follower that rejected.
    Snapshot { server: NodeId, follower_last: LogIndex },
}

/// Whether this is one of the faults of this module.
pub(super) fn holds_replies(kind: FaultKind) -> bool {
    matches!(kind, FaultKind::RepeatedRead | FaultKind::LateRejection)
}

impl FaultInjector {
    /// If the leader has just answered a read, drops the answer and holds the replies on their way
    /// to the leader.
    pub(super) fn lose_answer_to_read(&mut self, server: NodeId, cluster: &Cluster) -> Option<Fault> {
        let (answer, request) = just_sent(cluster).find_map(|message| match message.payload.parcel {
            Parcel::Reply { id, outcome: Outcome::Done(_) } if message.from == server.into() => {
                is_open_read(id, cluster).then_some((message.id, id))
            }
            _ => None,
        })?;
        let replies = cluster.network().in_flight().filter(|message| {
            !message.held && message.to == server.into() && message.payload.known_kind().is_reply_to_leader()
        });
        let held = replies.map(|message| message.id).take(MAX_MESSAGES).collect();
        self.hold_until(Awaited::Read { server, request }, held, Action::Drop(answer))
    }

    /// If a follower that lacks applied entries has just sent a rejection, holds it and asks the
    /// leader for a snapshot.
    pub(super) fn hold_rejection(&mut self, leader: usize, cluster: &Cluster) -> Option<Fault> {
        let leader = &cluster.servers()[leader];
        let rejection = just_sent(cluster).find(|message| {
            message.to == leader.id.into()
                && message.payload.description.as_ref().is_some_and(|about| {
                    about.promise == Promise::None && about.known_kind() == MessageKind::AppendEntriesReply
                })
        })?;
        let follower_last = cluster.shown(rejection.from.server()?)?.last.index;
        let can_compact = leader.written()?.base.index <= follower_last
            && follower_last < leader.observation?.applied
            && cluster.takes_snapshots();
        if !can_compact {
            return None;
        }
        let server = leader.id;
        let snapshot = Action::Order { server, control: Control::Snapshot };
        self.hold_until(Awaited::Snapshot { server, follower_last }, vec![rejection.id], snapshot)
    }

    /// The fault that holds these messages and carries out one more action. `None` if there are no
    /// messages, or if such a fault lasts already.
    fn hold_until(&mut self, awaited: Awaited, held: Vec<MessageId>, action: Action) -> Option<Fault> {
        if held.is_empty() || self.awaited.is_some() {
            return None;
        }
        self.awaited = Some(awaited);
        Some(Fault {
            actions: held.iter().copied().map(Action::Hold).chain([action]).collect(),
            end: held.into_iter().map(Action::Release).collect(),
            within: 1,
            proof: Proof::AtOnce,
        })
    }

    /// Lets the held replies arrive if their moment has come.
    pub(super) fn watch_held_replies(&mut self, cluster: &mut Cluster) {
        let (kind, has_come) = match self.awaited {
            None => return,
            Some(Awaited::Read { server, request }) => {
                (FaultKind::RepeatedRead, repeat_read(server, request, cluster).is_some())
            }
            Some(Awaited::Snapshot { server, follower_last }) => {
                (FaultKind::LateRejection, compact(server, follower_last, cluster))
            }
        };
        if has_come && let Some(place) = self.lasting.iter().position(|fault| fault.kind == kind) {
            self.count_optional(kind);
            let fault = self.lasting.remove(place);
            self.end(fault, cluster);
        }
    }
}

/// If another client has just sent a read to the server, delivers it, and after it the repeated
/// `request`. Returns `None` unless both have arrived.
fn repeat_read(server: NodeId, request: RequestId, cluster: &mut Cluster) -> Option<()> {
    let other = just_sent(cluster).find(|message| {
        matches!(message.payload.parcel, Parcel::Request { id, .. }
            if message.to == server.into() && id.client != request.client && is_open_read(id, cluster))
    });
    let other = other.filter(|_| is_open_read(request, cluster))?.id;
    cluster.apply(Action::Deliver(other)).ok()?;
    cluster.apply(Action::Retry { client: request.client, to: server }).ok()?;
    let repeated = just_sent(cluster).find(|message| message.from == request.client.into())?.id;
    cluster.apply(Action::Deliver(repeated)).ok().map(drop)
}

/// If the server's snapshot covers more than this index, has it compact its log, and returns `true`.
fn compact(server: NodeId, index: LogIndex, cluster: &mut Cluster) -> bool {
    let written = cluster.servers()[position(server)].written();
    let snapshot = written.and_then(|log| log.snapshot.as_ref());
    let is_covered = snapshot.is_some_and(|snapshot| index < snapshot.last.index);
    // The server refuses if it has compacted its log by itself.
    is_covered && cluster.apply(Action::Order { server, control: Control::Compact }).is_ok()
}

/// Whether this request is a read for which its client still waits, and which it may send again.
fn is_open_read(id: RequestId, cluster: &Cluster) -> bool {
    let client = (0..cluster.clients()).map(|place| cluster.client(place)).find(|it| it.id() == id.client);
    let request = client.and_then(|client| client.repeatable(id));
    matches!(request.and_then(|bytes| cluster.recorder().command(bytes)), Some(Command::Get { .. }))
}

fn just_sent(cluster: &Cluster) -> impl Iterator<Item = &InFlight<Packet>> {
    cluster.network().sent_in(cluster.events())
}
