//! The store's request types, including those that go beyond a plain map.

use bytes::Bytes;
use linearizability::specifications::key_value::Command;
use serde::{Deserialize, Serialize};

use crate::{decode, encode, format};

/// A request to the store. A [`Command`] is encoded as is. Other requests start with a byte that
/// never starts a command. In the log, a request may be wrapped in additional data; see the
/// [formats](crate#formats).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A standard map command.
    Command(Command),
    /// A request that only servers make.
    Server(ServerRequest),
}

/// A request that a server makes on behalf of its clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerRequest {
    /// A command that is conditional, idempotent, or both.
    Execute {
        /// The command.
        command: Command,
        /// If set, the command takes effect only if this condition holds.
        condition: Option<Condition>,
        /// An idempotency key chosen by the client. The command takes effect only once, no matter
        /// how often it is sent with this key or which server receives it.
        once: Option<String>,
    },
    /// Lists the keys that start with a prefix, along with their values.
    List {
        /// The prefix.
        prefix: String,
        /// Only keys after this one are listed.
        after: Option<String>,
        /// The maximum number of keys to list.
        most: u64,
    },
}

/// A condition that holds if a key has the expected value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// The key.
    pub key: String,
    /// The [tag](crate::tag) of the expected value, or `None` to accept any value.
    pub tag: Option<u128>,
}

/// The first byte of a server's request. No command begins with it, since there are fewer kinds of
/// commands.
const OF_SERVER: u8 = 0xff;

impl Request {
    /// Decodes a request in any format.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid request.
    pub fn decode(bytes: &[u8]) -> Result<Self, String> {
        let (_start, request) = format::request_in(bytes)?;
        match request {
            [OF_SERVER, rest @ ..] => decode(rest).map(Self::Server),
            _ => decode(request).map(Self::Command),
        }
    }

    /// Encodes the request in format 1.
    pub fn encode(&self) -> Bytes {
        match self {
            Self::Command(command) => encode(command),
            Self::Server(request) => [&[OF_SERVER], &encode(request)[..]].concat().into(),
        }
    }

    /// Encodes the request in format 2, which records the server's start number. `start` can be any
    /// nonzero number that is unique to this start of the server. All members of the cluster must
    /// [support](wavetank_process::Replica::common_format) format 2.
    pub fn encode_of_start(&self, start: u64) -> Bytes {
        format::command(start, &self.encode())
    }

    /// Returns `true` if the request is read-only.
    pub fn is_query(&self) -> bool {
        match self {
            Self::Command(command) => matches!(command, Command::Get { .. } | Command::GetAll { .. }),
            Self::Server(request) => matches!(request, ServerRequest::List { .. }),
        }
    }
}
