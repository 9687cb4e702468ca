//! Parses the few fields that the simulator needs from a program's messages.

use std::{borrow::Cow, rc::Rc};

use bytes::Bytes;
use raft_types::{LogIndex, NodeId, Term};
use serde::Deserialize;
use serde_json::Value;
use wavetank_process::{
    Description, MessageKind, Promise,
    message::{self, Recent},
};

/// A message, and what the simulator has read in it.
#[derive(Debug)]
pub(crate) struct ProgramMessage {
    pub(crate) bytes: Bytes,
    pub(crate) description: Description,
    /// The field of that name.
    snapshot: Option<Value>,
}

/// The fields of a message that the simulator reads. All others are the program's own.
#[derive(Debug, Deserialize)]
struct MessageHead<'a> {
    #[serde(rename = "type", borrow)]
    kind: Cow<'a, str>,
    term: u64,
    /// The candidate that gets the sender's vote in that term.
    votes_for: Option<NodeId>,
    /// The last index up to which the sender holds the receiver's log.
    holds: Option<u64>,
    /// See [`ProgramMessage::snapshot`].
    snapshot: Option<Value>,
}

thread_local! {
    static MESSAGES: Recent<ProgramMessage> = Recent::default();
}

impl ProgramMessage {
    /// Reads a message, unless it is one of the latest.
    ///
    /// # Errors
    /// When the simulator cannot read the message. The error says why.
    pub(crate) fn read(bytes: &[u8]) -> Result<Rc<Self>, String> {
        let read = |bytes: &[u8]| {
            let head = MessageHead::read(bytes)?;
            let (description, snapshot) = (head.describe(), head.snapshot);
            Ok(Self { bytes: Bytes::copy_from_slice(bytes), description, snapshot })
        };
        MESSAGES.with(|messages| messages.read(bytes, read))
    }

    /// The last index of the snapshot that wavetank has to send with the message.
    ///
    /// # Errors
    /// When the field `snapshot` cannot have that meaning.
    pub(crate) fn snapshot(&self) -> Result<Option<u64>, String> {
        let Some(value) = &self.snapshot else { return Ok(None) };
        let kind = self.description.known_kind();
        let may_carry_snapshot = kind.has_snapshot() || kind == MessageKind::Other;
        value.as_u64().filter(|_| may_carry_snapshot).map(Some).ok_or_else(|| {
            format!(
                "a message of the type {} has the field `snapshot` with the value {value}. That field attaches one of \
                 wavetank's snapshots, by its last index, to an `InstallSnapshot`. If it means something else, rename it",
                self.description.kind
            )
        })
    }
}

impl<'a> MessageHead<'a> {
    fn read(message: &'a [u8]) -> Result<Self, String> {
        let unreadable = |reason| format!("failed to parse a message that the program sent: {reason}");
        // As text, like answers: a parser for bytes would be compiled a second time.
        let message = str::from_utf8(message).map_err(|error| unreadable(error.to_string()))?;
        let read = serde_json::from_str(message);
        read.map_err(|error| unreadable(Self::wrong_number(message).unwrap_or_else(|| error.to_string())))
    }

    /// Names the first of these fields that is no number, since the error of the parser does not.
    fn wrong_number(message: &str) -> Option<String> {
        let fields = message.parse::<Value>().ok()?;
        ["term", "votes_for", "holds"].iter().find_map(|name| {
            let value = fields.get(name).filter(|value| !value.is_null() && !value.is_u64())?;
            Some(format!("`{name}` must be a non-negative integer, found {value}"))
        })
    }

    /// What the message says.
    fn describe(&self) -> Description {
        let promise = match (self.votes_for, self.holds) {
            (Some(candidate), _) => Promise::Vote { candidate },
            (None, Some(index)) => Promise::Holds { index: LogIndex(index) },
            (None, None) => Promise::None,
        };
        Description { kind: message::kind(&self.kind), term: Term(self.term), promise }
    }
}
