//! The data sent over the simulated network.

use bytes::Bytes;
use wavetank_process::{Description, MessageKind, Outcome, RequestId, TypedMessage, chunk_in, request_in};

use super::implementation::Implementation;
use crate::environment::{client::Recorder, network::Size, time::scale};

/// The payload of a network packet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Parcel {
    /// A message between servers.
    Peer(Bytes),
    /// A message between servers that has no encoding.
    Typed(TypedMessage),
    /// A client's request.
    Request {
        /// The request ID, which is the same for all attempts.
        id: RequestId,
        /// The request.
        bytes: Bytes,
    },
    /// The response to a client's request.
    Reply {
        /// The ID of the request.
        id: RequestId,
        /// The response.
        outcome: Outcome,
    },
}

/// A network payload together with its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The payload.
    pub parcel: Parcel,
    /// The description of a message between servers, which is used by the checks. `None` for client
    /// messages, or if the sender's implementation cannot describe the message.
    pub description: Option<Description>,
}

impl Packet {
    /// Returns the message type. This is the name used in the Raft paper, `Request` or `Reply` for
    /// client messages, or `?` if the sender's implementation does not provide one.
    pub fn kind(&self) -> &'static str {
        match &self.parcel {
            Parcel::Peer(_) | Parcel::Typed(_) => {
                self.description.as_ref().map_or("?", |description| description.kind)
            }
            Parcel::Request { .. } => MessageKind::Request.name(),
            Parcel::Reply { .. } => MessageKind::Reply.name(),
        }
    }

    /// Returns the kind that corresponds to the message's type name.
    pub fn known_kind(&self) -> MessageKind {
        MessageKind::of(self.kind())
    }

    /// Returns what the message puts on a link, if snapshots are `pretended` to have this many bytes.
    ///
    /// A chunk counts as its share of that size. wavetank cannot look into an `InstallSnapshot`, so that counts as
    /// a whole snapshot.
    #[cold]
    pub fn size(&self, pretended: Option<u64>) -> Size {
        let real = || match &self.parcel {
            Parcel::Peer(bytes) | Parcel::Request { bytes, .. } => bytes.len() as u64,
            // It has no encoding, but its `Debug` text grows with its content as one would.
            Parcel::Typed(message) => format!("{message:?}").len() as u64,
            Parcel::Reply { .. } => 0,
        };
        if !self.known_kind().has_snapshot() {
            return Size::Message(real());
        }
        let chunk = match &self.parcel {
            Parcel::Peer(frame) if self.known_kind() == MessageKind::SnapshotChunk => chunk_in(frame),
            _ => None,
        };
        Size::Snapshot(match (pretended, chunk) {
            (Some(pretended), Some((part, whole))) => scale(pretended, part, whole.max(1)),
            (Some(pretended), None) => pretended,
            (None, _) => real(),
        })
    }

    /// The content in words. `sender` is `None` for a client.
    pub(super) fn words(&self, recorder: &dyn Recorder, sender: Option<&dyn Implementation>) -> String {
        let (id, words) = match &self.parcel {
            Parcel::Peer(bytes) => {
                let words = sender.map(|sender| sender.render(bytes)).unwrap_or_default();
                return self.with_kind(words) + &super::digests::digest_of(bytes);
            }
            Parcel::Typed(message) => {
                let command =
                    |bytes: &[u8]| Some(sender?.render_command(request_in(bytes).and(Some(bytes))?));
                return self.with_kind(message.render(&command));
            }
            Parcel::Request { id, bytes } => (id, recorder.request(bytes)),
            Parcel::Reply { id, outcome: Outcome::Done(bytes) } => (id, recorder.answer(bytes)),
            Parcel::Reply { id, outcome: Outcome::Refused { leader } } => {
                (id, Ok(leader.map_or("refused".to_owned(), |leader| format!("refused, ask {leader}"))))
            }
        };
        format!("#{} {}", id.sequence, words.unwrap_or_else(|error| format!("({error})")))
    }

    /// Makes sure that a message in a trace begins with the name by which steps select it.
    fn with_kind(&self, words: String) -> String {
        // A service's packets are named after what they do to their connection.
        if self.description.is_none() || self.known_kind() == MessageKind::Tcp {
            return words;
        }
        let kind = self.kind();
        let has_kind = words.strip_prefix(kind).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric));
        if has_kind { words } else { format!("{kind} ({words})") }
    }
}
