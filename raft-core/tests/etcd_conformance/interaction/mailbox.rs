//! The queue of everything under way: messages between servers, and answers of a server's storage
//! to the server.

use raft_core::{EntryId, Envelope, LogSlice, NodeId, SnapshotMeta, Term, WriteNumber};

use crate::messages::{self, Party, Shape};

/// An item in the queue.
#[derive(Debug)]
pub(super) enum EtcdMessage {
    /// A message from server to server. It can be dropped.
    Peer(Envelope),
    /// The answer of a server's own storage when a background write is done. It is never dropped.
    Written {
        /// The last write of the core that is durable then, if the core has not been told of it
        /// yet.
        through: Option<WriteNumber>,
        /// The printed form.
        notice: Notice,
    },
    /// Entries were applied in the background. This is never dropped.
    Applied {
        /// The server that has applied them.
        node: NodeId,
        /// The applied entries.
        entries: LogSlice,
    },
}

/// What a server is told when its own write is durable: a promise that it made to itself, or that
/// the write is done.
#[derive(Clone, Debug)]
pub(super) enum Notice {
    /// Its own vote, or its own acknowledgement.
    Promise(Envelope),
    /// The storage thread is done.
    Done {
        /// The server whose write it was.
        node: NodeId,
        /// The server's term when it handed out the write.
        term: Term,
        /// The last entry that is durable now.
        last: Option<EntryId>,
        /// The snapshot that was written.
        snapshot: Option<SnapshotMeta>,
    },
}

impl Notice {
    /// The printed fields.
    pub(super) fn shape(&self) -> Shape<'_> {
        match self {
            Self::Promise(envelope) => Shape::of_envelope(envelope),
            Self::Done { node, term, last, snapshot } => Shape {
                log: last.unwrap_or(EntryId::ORIGIN),
                snapshot: snapshot.as_ref(),
                ..Shape::bare(Party::AppendThread, Party::Server(*node), "MsgStorageAppendResp", *term)
            },
        }
    }

    fn to(&self) -> NodeId {
        match self {
            Self::Promise(envelope) => envelope.to,
            Self::Done { node, .. } => *node,
        }
    }
}

impl EtcdMessage {
    /// The printed fields.
    pub(super) fn shape(&self) -> Shape<'_> {
        match self {
            Self::Peer(envelope) => Shape::of_envelope(envelope),
            Self::Written { through: _, notice } => notice.shape(),
            Self::Applied { node, entries } => applied_shape(*node, entries),
        }
    }

    fn to(&self) -> NodeId {
        match self {
            Self::Peer(envelope) => envelope.to,
            Self::Written { through: _, notice } => notice.to(),
            Self::Applied { node, entries: _ } => *node,
        }
    }

    /// Whether this never leaves its server, so that no network can lose it.
    fn is_local(&self) -> bool {
        match self {
            Self::Peer(envelope) => messages::sender(envelope) == envelope.to,
            Self::Written { .. } | Self::Applied { .. } => true,
        }
    }
}

/// The printed answer of the thread that applies entries.
pub(super) fn applied_shape(node: NodeId, entries: &LogSlice) -> Shape<'_> {
    Shape::storage_apply(Party::ApplyThread, Party::Server(node), "MsgStorageApplyResp", entries)
}

/// The queue, oldest first.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    messages: Vec<EtcdMessage>,
}

/// The messages that a directive selects.
#[derive(Clone, Copy, Debug)]
pub(super) struct Selection<'a> {
    pub(super) to: NodeId,
    /// The kind of message, if only one is meant.
    pub(super) kind: Option<&'a str>,
    /// Whether they will be dropped.
    pub(super) is_loss: bool,
}

impl Selection<'_> {
    fn includes(&self, message: &EtcdMessage) -> bool {
        message.to() == self.to
            && !(self.is_loss && message.is_local())
            && self.kind.is_none_or(|kind| message.shape().kind == kind)
    }
}

impl Mailbox {
    pub(super) fn post(&mut self, envelope: Envelope) {
        self.messages.push(EtcdMessage::Peer(envelope));
    }

    pub(super) fn extend(&mut self, sent: impl IntoIterator<Item = EtcdMessage>) {
        self.messages.extend(sent);
    }

    pub(super) fn has_any(&self, selection: Selection<'_>) -> bool {
        self.messages.iter().any(|message| selection.includes(message))
    }

    /// Takes the selected messages out of the queue, in order.
    pub(super) fn take(&mut self, selection: Selection<'_>) -> Vec<EtcdMessage> {
        self.messages.extract_if(.., |message| selection.includes(message)).collect()
    }
}
