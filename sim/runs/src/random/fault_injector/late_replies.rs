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

use super::{Fault, FaultKind, Phase, Proof, Strike, Turn, Watch};
use wavetank_engine::{
    cluster::{Cluster, Parcel, action::Action, position},
    environment::{kv::Command, network::MessageId},
};

/// How many replies are held at a time.
const MAX_MESSAGES: usize = 8;

/// If the leader has just answered a read, drops the answer and holds the replies on their way to the leader.
#[derive(Default)]
pub(super) struct RepeatedRead {
    /// The leader, and the request whose answer was lost.
    pending: Option<(NodeId, RequestId)>,
}

impl Fault for RepeatedRead {
    fn strike(&mut self, turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        let cluster = &*turn.cluster;
        let (answer, request) = cluster.just_sent().find_map(|message| match message.payload.parcel {
            Parcel::Reply { id, outcome: Outcome::Done(_) } if message.from == server.into() => {
                is_open_read(id, cluster).then_some((message.id, id))
            }
            _ => None,
        })?;
        let replies = cluster.network().in_flight().filter(|message| {
            !message.held && message.to == server.into() && message.payload.known_kind().is_reply_to_leader()
        });
        let held = replies.map(|message| message.id).take(MAX_MESSAGES).collect();
        let strike = hold(turn, held, Action::Drop(answer))?;
        self.pending = Some((server, request));
        Some(strike)
    }

    fn after_event(&mut self, turn: &mut Turn<'_>) -> Watch {
        let Some((server, request)) = self.pending else { return Watch::Idle };
        release_if(turn, FaultKind::RepeatedRead, |cluster| repeat_read(server, request, cluster).is_some())
    }
}

/// If a follower that lacks applied entries has just sent a rejection, holds it and asks the leader for a snapshot.
#[derive(Default)]
pub(super) struct LateRejection {
    /// The leader, and the follower's last index.
    pending: Option<(NodeId, LogIndex)>,
}

impl Fault for LateRejection {
    fn strike(&mut self, turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        let cluster = &*turn.cluster;
        let leader = &cluster.servers()[position(server)];
        let rejection = cluster.just_sent().find(|message| {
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
        let strike = hold(turn, vec![rejection.id], Action::Order { server, control: Control::Snapshot })?;
        self.pending = Some((server, follower_last));
        Some(strike)
    }

    fn after_event(&mut self, turn: &mut Turn<'_>) -> Watch {
        let Some((server, follower_last)) = self.pending else { return Watch::Idle };
        release_if(turn, FaultKind::LateRejection, |cluster| compact(server, follower_last, cluster))
    }
}

/// Holds these replies, and applies one more action. `None` if there are none, or if others are still held.
fn hold(turn: &Turn<'_>, replies: Vec<MessageId>, action: Action) -> Option<Strike> {
    let is_holding = turn.timers.has(FaultKind::RepeatedRead) || turn.timers.has(FaultKind::LateRejection);
    (!replies.is_empty() && !is_holding).then(|| Strike::Timed {
        actions: replies.iter().copied().map(Action::Hold).chain([action]).collect(),
        end: replies.into_iter().map(Action::Release).collect(),
        max_timeouts: 1,
        proof: Proof::Elsewhere,
    })
}

/// Releases the held replies early, if `prepare` succeeds in making them dangerous.
fn release_if(turn: &mut Turn<'_>, kind: FaultKind, prepare: impl FnOnce(&mut Cluster) -> bool) -> Watch {
    if !turn.timers.has(kind) {
        return Watch::Idle;
    }
    if prepare(turn.cluster) {
        turn.counters.count_optional(kind);
        turn.timers.take(kind).into_iter().for_each(|(_, timer)| turn.end(timer));
    }
    Watch::Active
}

/// If another client has just sent a read to the server, delivers it, and after it the repeated
/// `request`. Returns `None` unless both have arrived.
fn repeat_read(server: NodeId, request: RequestId, cluster: &mut Cluster) -> Option<()> {
    let other = cluster.just_sent().find(|message| {
        matches!(message.payload.parcel, Parcel::Request { id, .. }
            if message.to == server.into() && id.client != request.client && is_open_read(id, cluster))
    });
    let other = other.filter(|_| is_open_read(request, cluster))?.id;
    cluster.apply(Action::Deliver(other)).ok()?;
    cluster.apply(Action::Retry { client: request.client, to: server }).ok()?;
    let repeated = cluster.just_sent().find(|message| message.from == request.client.into())?.id;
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
    let client = cluster.all_clients().find(|it| it.id() == id.client);
    let request = client.and_then(|client| client.repeatable(id));
    matches!(request.and_then(|bytes| cluster.recorder().command(bytes)), Some(Command::Get { .. }))
}
