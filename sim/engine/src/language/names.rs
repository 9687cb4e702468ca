//! The names of servers, clients, roles and messages in scripts.

use std::{fmt, marker::PhantomData, num::NonZeroUsize};

use ron::value::RawValue;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use wavetank_process::{MessageKind, Role, raft_core::NodeId};

use crate::environment::network::Endpoint;

/// The maximum number of servers, and of clients, that a script can name.
pub const MAX_NAMED: u64 = 9;

/// Something that a file names with one word.
trait Named: Copy + PartialEq {
    /// What the word names, and the possible words, for the message about an unknown word.
    const EXPECTED: &'static str;

    /// Each word, and what it names.
    fn all() -> impl Iterator<Item = (&'static str, Self)>;
}

/// Reads and writes these types as one word.
macro_rules! as_words {
    ($($named:ident)+) => {$(
        impl Serialize for $named {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let (name, _) = Self::all().find(|(_, other)| other == self).expect("there are nine at most");
                serializer.serialize_unit_variant("Name", 0, name)
            }
        }

        impl<'de> Deserialize<'de> for $named {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_identifier(NameVisitor::<Self>(PhantomData))
            }
        }
    )+};
}

as_words!(Server ClientName EndpointName);

struct NameVisitor<T>(PhantomData<T>);

impl<T: Named> de::Visitor<'_> for NameVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    fn visit_str<E: de::Error>(self, word: &str) -> Result<T, E> {
        let found = T::all().find(|(name, _)| *name == word);
        found
            .map(|(_, named)| named)
            .ok_or_else(|| E::custom(format_args!("expected {}, not `{word}`", T::EXPECTED)))
    }
}

const SERVERS: [&str; MAX_NAMED as usize] = ["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"];
const CLIENTS: [&str; MAX_NAMED as usize] = ["c1", "c2", "c3", "c4", "c5", "c6", "c7", "c8", "c9"];

/// A server, identified by its number or by its current state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Server {
    /// `n1` to `n9`: the server with this number.
    Number(u64),
    /// `leader`: the leader of the latest term that has one.
    Leader,
    /// `follower`: the follower with the lowest number.
    Follower,
    /// `last_crashed`: the server that crashed last.
    LastCrashed,
}

impl From<NodeId> for Server {
    fn from(server: NodeId) -> Self {
        Self::Number(server.number())
    }
}

impl Named for Server {
    const EXPECTED: &'static str = "a server: `n1` to `n9`, `leader`, `follower` or `last_crashed`";

    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        let others =
            [("leader", Self::Leader), ("follower", Self::Follower), ("last_crashed", Self::LastCrashed)];
        SERVERS.into_iter().zip((1..).map(Self::Number)).chain(others)
    }
}

/// A client, by number: `c1` to `c9`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientName(
    /// The number, from 1.
    pub u64,
);

impl Default for ClientName {
    fn default() -> Self {
        Self(1)
    }
}

impl Named for ClientName {
    const EXPECTED: &'static str = "a client: `c1` to `c9`";

    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        CLIENTS.into_iter().zip((1..).map(Self))
    }
}

/// The sender or receiver of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndpointName {
    /// A server.
    Server(Server),
    /// A client.
    Client(ClientName),
}

impl EndpointName {
    pub fn of(endpoint: Endpoint) -> Self {
        match endpoint {
            Endpoint::Server(server) => Self::Server(server.into()),
            Endpoint::Client(client) => Self::Client(ClientName(client.0)),
        }
    }

    /// Passes the name to the visitor for its kind.
    pub(super) fn visit(
        &mut self,
        server: &mut dyn FnMut(&mut Server),
        client: &mut dyn FnMut(&mut ClientName),
    ) {
        match self {
            Self::Server(name) => server(name),
            Self::Client(name) => client(name),
        }
    }
}

impl Named for EndpointName {
    const EXPECTED: &'static str =
        "a server (`n1` to `n9`, `leader`, `follower`, `last_crashed`) or a client (`c1` to `c9`)";

    fn all() -> impl Iterator<Item = (&'static str, Self)> {
        let servers = Server::all().map(|(name, server)| (name, Self::Server(server)));
        servers.chain(ClientName::all().map(|(name, client)| (name, Self::Client(client))))
    }
}

/// The kinds of messages that need no quotes: those of the Raft paper, of clients and of `raft-core`.
const KINDS: &[&str] = &[
    MessageKind::RequestPreVote.name(),
    MessageKind::RequestPreVoteReply.name(),
    MessageKind::RequestVote.name(),
    MessageKind::RequestVoteReply.name(),
    MessageKind::AppendEntries.name(),
    MessageKind::AppendEntriesReply.name(),
    MessageKind::Heartbeat.name(),
    MessageKind::HeartbeatReply.name(),
    MessageKind::TimeoutNow.name(),
    MessageKind::Request.name(),
    MessageKind::Reply.name(),
    MessageKind::InstallSnapshot.name(),
    MessageKind::SnapshotChunk.name(),
    MessageKind::SnapshotChunkReply.name(),
    MessageKind::Propose.name(),
    MessageKind::ReadIndex.name(),
    MessageKind::ReadIndexReply.name(),
    MessageKind::TransferLeader.name(),
];

/// How many of the [`KINDS`] are also written without quotes. Earlier versions need quotes around the others.
const UNQUOTED_KINDS: usize = 11;

/// The name of a message kind. In a file, kinds that are specific to an implementation are written
/// in quotes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kind(
    /// The kind, as traces show it.
    pub String,
);

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let written = <&RawValue>::deserialize(deserializer)?.get_ron().trim();
        if written.starts_with('"') {
            return ron::from_str(written).map(Self).map_err(de::Error::custom);
        }
        match KINDS.iter().find(|kind| **kind == written) {
            Some(kind) => Ok(Self((*kind).to_owned())),
            None => Err(de::Error::unknown_variant(written, KINDS)),
        }
    }
}

impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match KINDS[..UNQUOTED_KINDS].iter().find(|kind| **kind == self.0) {
            Some(kind) => serializer.serialize_unit_variant("Name", 0, kind),
            None => serializer.serialize_str(&self.0),
        }
    }
}

/// Reads the position of a message, which counts from 1.
pub(super) fn from_one<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<NonZeroUsize>, D::Error> {
    let number = Option::<usize>::deserialize(deserializer)?;
    let counted =
        |number| NonZeroUsize::new(number).ok_or_else(|| de::Error::custom("messages are counted from 1"));
    number.map(counted).transpose()
}

/// A filter for in-flight messages. At least one message must match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Messages {
    /// Only messages of this kind.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<Kind>,
    /// Only messages from this sender.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<EndpointName>,
    /// Only messages to this receiver.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<EndpointName>,
    /// Only the nth matching message, where 1 is the first one sent.
    #[serde(deserialize_with = "from_one", skip_serializing_if = "Option::is_none")]
    pub nth: Option<NonZeroUsize>,
    /// Like `nth`, but counted from the end, so 1 is the last one sent.
    #[serde(deserialize_with = "from_one", skip_serializing_if = "Option::is_none")]
    pub nth_last: Option<NonZeroUsize>,
}

impl Messages {
    /// Those of the matching messages that are meant.
    pub fn among<'m, M>(&self, matching: &'m [M]) -> Option<&'m [M]> {
        let place = match (self.nth, self.nth_last) {
            (Some(nth), _) => nth.get() - 1,
            (None, Some(nth)) => matching.len().checked_sub(nth.get())?,
            (None, None) => return Some(matching),
        };
        matching.get(place..=place)
    }
}

/// A role, by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "they are named as in the paper")]
pub enum RoleName {
    Follower,
    PreCandidate,
    Candidate,
    Leader,
}

impl RoleName {
    /// Returns the role with this name.
    pub fn role(self) -> Role {
        match self {
            Self::Follower => Role::Follower,
            Self::PreCandidate => Role::PreCandidate,
            Self::Candidate => Role::Candidate,
            Self::Leader => Role::Leader,
        }
    }
}

/// The way in which a membership change takes effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TransitionName {
    /// Directly if it is a single-server change, and otherwise like `Implicit`.
    #[default]
    Automatic,
    /// Through a joint configuration that ends automatically.
    Implicit,
    /// Through a joint configuration that lasts until `leave` ends it.
    Explicit,
}
