//! Handles raft-rs messages, and maps them to the names used in the Raft paper.

use std::rc::Rc;

use bytes::Bytes;
use protobuf::Message as _;
use raft::{
    CAMPAIGN_TRANSFER, Raft,
    eraftpb::{self, EntryType, Message, MessageType},
};
use raft_types::{EntryId, LogIndex, NodeId, Term};
use wavetank_process::{Description, MessageKind, Promise, SnapshotSend, message::Recent};

use crate::{log::log_slice, snapshot, storage::MemoryStorage};

thread_local! {
    static MESSAGES: Recent<(Message, Description)> = Recent::default();
}

/// Decodes a message, unless it is one of the latest.
pub(crate) fn read(bytes: &[u8]) -> Result<Rc<(Message, Description)>, String> {
    MESSAGES.with(|messages| messages.read(bytes, decode))
}

/// Decodes a message. Returns an error for a message that the crate would take for its own, and for
/// one that has no name here.
fn decode(bytes: &[u8]) -> Result<(Message, Description), String> {
    let message = Message::parse_from_bytes(bytes).map_err(|error| error.to_string())?;
    let term = Term(message.term);
    let (kind, promise) =
        meaning(&message).ok_or_else(|| format!("unexpected message type {:?}", message.msg_type))?;
    if (term == Term(0)) != is_forwarded(&message) || Term::MAX < term {
        return Err(format!("{kind} has the invalid term {term}"));
    }
    if is_forwarded(&message) || message.msg_type == MessageType::MsgReadIndexResp {
        // Its one entry only carries a command, or the context of a read.
        if !matches!(message.entries.as_slice(), [entry] if entry.entry_type == EntryType::EntryNormal) {
            return Err(format!("{kind} does not carry one request"));
        }
    } else {
        log_slice(EntryId::new(message.log_term, message.index), &message.entries)?;
    }
    if message.msg_type == MessageType::MsgSnapshot {
        let last = snapshot::description(message.get_snapshot())?.last;
        if last.index == LogIndex(0) || last.term == Term(0) || term < last.term {
            return Err(format!("{kind} in {term} has a snapshot with the invalid last entry {last}"));
        }
    }
    Ok((message, Description { kind, term, promise }))
}

/// Whether this is a client's request on its way to the leader. It has no term, and names its first server as the sender.
fn is_forwarded(message: &Message) -> bool {
    matches!(message.msg_type, MessageType::MsgPropose | MessageType::MsgReadIndex)
}

/// Decodes a message from a peer to this server.
pub(crate) fn decode_for(raft: &Raft<MemoryStorage>, from: NodeId, bytes: &[u8]) -> Result<Message, String> {
    let known = read(bytes)?;
    let (message, Description { kind, .. }) = &*known;
    let has_right_sender = message.from == from.number() || is_forwarded(message);
    if !has_right_sender || message.to != raft.id {
        return Err(format!(
            "{kind} has the wrong sender or receiver (from n{} to n{})",
            message.from, message.to
        ));
    }
    if from.number() == raft.id {
        return Err(format!("the message claims to come from {from}, which is this server"));
    }
    Ok(message.clone())
}

/// The kind and the promise of a message. `None` for the crate's messages to itself, for forwarded
/// transfers and for requests of snapshots: this adapter sends none of them.
fn meaning(message: &Message) -> Option<(&'static str, Promise)> {
    let agreed = !message.reject;
    Some(match message.msg_type {
        _ if message.request_snapshot != 0 => return None,
        MessageType::MsgRequestPreVote => (MessageKind::RequestPreVote.name(), Promise::None),
        MessageType::MsgRequestPreVoteResponse => (MessageKind::RequestPreVoteReply.name(), Promise::None),
        // A candidate that asks for votes has voted for itself.
        MessageType::MsgRequestVote => {
            (MessageKind::RequestVote.name(), Promise::Vote { candidate: NodeId::new(message.from)? })
        }
        MessageType::MsgRequestVoteResponse if agreed => {
            (MessageKind::RequestVoteReply.name(), Promise::Vote { candidate: NodeId::new(message.to)? })
        }
        MessageType::MsgRequestVoteResponse => (MessageKind::RequestVoteReply.name(), Promise::None),
        MessageType::MsgAppend => (MessageKind::AppendEntries.name(), Promise::None),
        MessageType::MsgAppendResponse if agreed => {
            (MessageKind::AppendEntriesReply.name(), Promise::Holds { index: LogIndex(message.index) })
        }
        MessageType::MsgAppendResponse => (MessageKind::AppendEntriesReply.name(), Promise::None),
        MessageType::MsgHeartbeat => (MessageKind::Heartbeat.name(), Promise::None),
        MessageType::MsgHeartbeatResponse => (MessageKind::HeartbeatReply.name(), Promise::None),
        MessageType::MsgTimeoutNow => (MessageKind::TimeoutNow.name(), Promise::None),
        MessageType::MsgSnapshot => (MessageKind::InstallSnapshot.name(), Promise::None),
        MessageType::MsgPropose => (MessageKind::Propose.name(), Promise::None),
        MessageType::MsgReadIndex => (MessageKind::ReadIndex.name(), Promise::None),
        MessageType::MsgReadIndexResp => (MessageKind::ReadIndexReply.name(), Promise::None),
        _ => return None,
    })
}

/// Takes out the messages that have to be sent with the bytes of a snapshot.
pub(crate) fn take_snapshots(messages: &mut Vec<Message>, sends: &mut Vec<SnapshotSend>) {
    let found = messages.extract_if(.., |message| message.msg_type == MessageType::MsgSnapshot);
    sends.extend(found.map(|message| snapshot::send(&message)));
    sends.sort_by_key(|send| send.to);
}

/// Encodes messages in the order of their receivers: the crate broadcasts in the order of a hash
/// map.
pub(crate) fn encode(mut messages: Vec<Message>) -> impl Iterator<Item = (NodeId, Bytes)> {
    messages.sort_by_key(|message| message.to);
    messages.into_iter().map(|message| {
        let to = NodeId::new(message.to).expect("the crate addresses its messages");
        (to, message.write_to_bytes().expect("every required field is set").into())
    })
}

/// Renders a message as one line, in the same words as `raft-core`'s adapter.
pub(crate) fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
    let known = match read(bytes) {
        Ok(known) => known,
        Err(error) => return format!("({error})"),
    };
    let (message, Description { kind, term, .. }) = &*known;
    let &Message { msg_type, log_term, index, commit, reject, reject_hint, .. } = message;
    let read = <[u8; 8]>::try_from(&*message.context).map(u64::from_be_bytes);
    let entry = |entry: &eraftpb::Entry| match &*entry.data {
        [] => format!("{}@{} no-op", entry.term, entry.index),
        data => format!("{}@{} {}", entry.term, entry.index, command(data)),
    };
    let details = match msg_type {
        MessageType::MsgRequestVote if message.context == CAMPAIGN_TRANSFER => {
            format!(" last {log_term}@{index}, for a transfer")
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => format!(" last {log_term}@{index}"),
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            if reject { " refused" } else { " granted" }.to_owned()
        }
        MessageType::MsgAppend => {
            let entries: Vec<_> = message.entries.iter().map(entry).collect();
            format!(" prev {log_term}@{index} [{}] commit {commit}", entries.join(", "))
        }
        MessageType::MsgAppendResponse if reject => {
            format!(" mismatch at {index}, hint {log_term}@{reject_hint}")
        }
        MessageType::MsgAppendResponse => format!(" matched {index}"),
        MessageType::MsgHeartbeat => {
            format!(" commit {commit}{}", read.map_or(String::new(), |read| format!(", read {read}")))
        }
        MessageType::MsgSnapshot => {
            format!(" up to {}", snapshot::last(message.snapshot.get_ref()))
        }
        MessageType::MsgHeartbeatResponse => read.map_or(String::new(), |read| format!(" read {read}")),
        MessageType::MsgPropose => format!(" {}", command(&message.entries[0].data)),
        MessageType::MsgReadIndexResp => format!(" at {index}"),
        _ => String::new(),
    };
    format!("{kind} {term}{details}")
}
