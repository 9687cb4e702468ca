//! A service's own operations, and the history that its check gets.

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Value, value::RawValue};

use crate::{ClientId, RequestId, counter::Counter, lack::Lack};

/// The names of the calls that prepare a cluster, that follow each start of a server, and that end a run.
pub const SETUP: &str = "Setup";
pub const STARTED: &str = "Started";
pub const FINAL: &str = "Final";

/// No command or reply of the key-value store begins with this byte.
const OWN: u8 = 0xff;

/// An operation that a service has declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Operation {
    pub name: &'static str,
    pub kind: OperationKind,
}

impl Operation {
    /// Returns the counter of its successes.
    pub fn successes(&self) -> Counter {
        Counter::CallSucceeded(self.name.to_owned())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OperationKind {
    Request,
    /// Its client gets an answer as soon as it begins.
    Long,
    Maintenance,
}

impl OperationKind {
    /// The election timeouts after which a call should return.
    pub fn timeouts(self) -> u64 {
        if self == Self::Long { 20 } else { 2 }
    }
}

/// Encodes a text so that it differs from every command and reply of the key-value store.
pub fn encode_own(text: &str) -> Bytes {
    [&[OWN], text.as_bytes()].concat().into()
}

pub fn decode_own(bytes: &[u8]) -> Option<&str> {
    str::from_utf8(bytes.strip_prefix(&[OWN])?).ok()
}

/// A request for an operation. Its text is the same in traces and scenarios.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnRequest<'a> {
    pub name: &'a str,
    pub choice: u64,
}

impl<'a> OwnRequest<'a> {
    /// Choices are below this, so that every language can read them from JSON.
    pub const CHOICES: u64 = 1 << 32;

    pub fn parse(text: &'a str) -> Option<Self> {
        match text.split_whitespace().collect::<Vec<_>>()[..] {
            ["call", name] => Some(Self { name, choice: 0 }),
            ["call", name, choice] => Some(Self { name, choice: choice.parse::<u32>().ok()?.into() }),
            _ => None,
        }
    }

    pub fn encode(self) -> Bytes {
        encode_own(&self.to_string())
    }

    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        Self::parse(decode_own(bytes)?)
    }
}

impl fmt::Display for OwnRequest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "call {} {}", self.name, self.choice)
    }
}

/// What one of the user's functions is called with.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Arguments {
    pub name: String,
    pub choice: u64,
    pub key: String,
    /// In a history, a read has its result here.
    pub value: String,
    pub client: u64,
    pub sequence: u64,
}

impl Arguments {
    pub fn request(&self) -> RequestId {
        RequestId { client: ClientId(self.client), sequence: self.sequence }
    }

    /// Whether this is [`SETUP`] or [`STARTED`]. A client may call an operation that is named like the latter.
    pub fn is_of_operator(&self) -> bool {
        self.name == SETUP || self.name == STARTED && self.sequence == 0
    }

    /// Names the call in traces.
    pub fn caller(&self) -> String {
        if self.is_of_operator() {
            "operator".to_owned()
        } else {
            format!("c{} #{}", self.client, self.sequence)
        }
    }

    /// The target of the log lines that show its recorded values.
    pub fn record_target(&self) -> String {
        format!("record {}", self.caller())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The text is empty unless a read or the setup has returned it.
    Succeeded(String),
    Refused,
    /// The outcome is unknown because of this error.
    Unknown(String),
}

/// What one of the user's functions states about the service.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Finding {
    /// The run fails. The kind identifies the failure.
    Fail {
        kind: String,
        #[serde(default)]
        details: Value,
    },
    /// All calls must state the same value of this subject at this index.
    Agree { subject: String, index: Value, value: Value },
}

/// Returns a string without its quotes, and any other value as JSON with sorted keys.
pub fn plain_text(value: &Value) -> String {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    value.as_str().map_or_else(|| sorted.to_string(), str::to_owned)
}

/// An entry of a history. Its times are virtual nanoseconds.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Call {
    #[serde(flatten)]
    pub arguments: Arguments,
    pub server: u64,
    pub start: u64,
    /// `None` if the outcome is unknown. `error` then says why.
    pub end: Option<u64>,
    pub error: Option<String>,
    pub is_refused: bool,
    pub records: Vec<Recorded>,
}

impl Call {
    /// The error of a call that is in progress, or whose server has crashed.
    pub const NOT_RETURNED: &str = "the call has not returned";

    pub fn has_returned(&self) -> bool {
        self.error.as_deref() != Some(Self::NOT_RETURNED)
    }
}

#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Recorded {
    pub time: u64,
    pub value: Box<RawValue>,
}

impl Recorded {
    /// Returns `None` unless the text is JSON.
    pub fn new(time: u64, text: String) -> Option<Self> {
        Some(Self { time, value: RawValue::from_string(text).ok()? })
    }
}

/// Why the user's check has not accepted a history.
#[derive(Clone, Debug)]
pub enum Objection {
    /// It has returned this error.
    Violated(String),
    /// It seems to accept the history, but this warning casts doubt on that.
    Unclear(Lack),
    /// It has panicked, exited or never returned.
    Broken(String),
    /// The real computer could not run it.
    NotRun(String),
}
