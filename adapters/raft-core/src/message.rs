//! Encodes and decodes the core's messages, and describes them to the simulator.

use raft_core::{AppendOutcome, Envelope, Message, NodeId};
use raft_wire::Head;
use wavetank_process::{Description, MessageKind, Outputs, Promise, SnapshotSend};

/// Adds a message to the outputs, either by itself or with the bytes of a snapshot.
pub(crate) fn send(envelope: &Envelope, outputs: &mut Outputs) {
    let (to, bytes) = (envelope.to, raft_wire::encode(envelope));
    match &envelope.message {
        Message::InstallSnapshot { snapshot } => {
            outputs.snapshots.push(SnapshotSend { to, last: snapshot.last, message: bytes });
        }
        _ => outputs.sends.push((to, bytes)),
    }
}

/// Decodes a message from a peer. Only a proposal may name another server than this peer: the
/// server that has made the proposal. Servers pass proposals on until they reach the leader.
///
/// # Errors
/// When the bytes are no message, or when it names another server as its sender. The error says
/// which.
pub(crate) fn decode(from: NodeId, bytes: &[u8]) -> Result<Envelope, String> {
    let envelope = raft_wire::decode(bytes).map_err(|error| error.to_string())?;
    if envelope.from == from || matches!(envelope.message, Message::Propose { .. }) {
        Ok(envelope)
    } else {
        Err(format!("{from} sent a message that claims to be from {}", envelope.from))
    }
}

/// Describes a message. `None` if these bytes are no message. Every message is described, but few
/// promise anything, and only those are decoded completely.
pub(crate) fn describe(bytes: &[u8]) -> Option<Description> {
    let Head { term, kind } = raft_wire::decode_head(bytes).ok()?;
    let promise = match MessageKind::of(kind) {
        MessageKind::RequestVote | MessageKind::RequestVoteReply | MessageKind::AppendEntriesReply => {
            promise_of(&raft_wire::decode_undamaged(bytes).ok()?)
        }
        _ => Promise::None,
    };
    Some(Description { kind, term, promise })
}

fn promise_of(envelope: &Envelope) -> Promise {
    match &envelope.message {
        // A candidate that asks for votes has voted for itself.
        Message::RequestVote { .. } => Promise::Vote { candidate: envelope.from },
        Message::RequestVoteReply { granted: true, .. } => Promise::Vote { candidate: envelope.to },
        Message::AppendEntriesReply(AppendOutcome::Matched { index }) => Promise::Holds { index: *index },
        _ => Promise::None,
    }
}
