//! Workloads, which generate client operations and interpret the responses.
//!
//! The simulator treats a state machine's requests and responses as opaque bytes. A [`Workload`]
//! gives them meaning: it chooses and encodes the next operation, decodes the response, and
//! provides the specification that the history is checked against. To test your own state machine,
//! implement a `Workload` for it.

use std::{fmt, hash::Hash};

use litemap::LiteMap;

use bytes::Bytes;
use linearizability::{Budget, History, Specification, formats::json_lines};
use wavetank_process::{ClientId, Label};

use super::options::ClientOptions;
use crate::environment::{
    choices::{Choices, Site, labels},
    kv::{self, Command, KeyValue, Reply},
};

/// The context available to a workload when it chooses the next operation.
#[derive(Debug)]
pub struct Turn<'a> {
    /// The client.
    pub client: ClientId,
    /// The sequence number of the request, starting at 1. The client and sequence number together
    /// are unique within a run.
    pub sequence: u64,
    /// The client's options. The key, value and operation mix options are designed for the
    /// key-value store, but other workloads are free to interpret them in their own way.
    pub options: &'a ClientOptions,
    pub(super) choices: &'a mut Choices,
}

impl Turn<'_> {
    /// Returns a number less than `bound`, where 0 is the mildest choice. Choices with different
    /// labels are independent. Use the labels [`labels::CLIENT_OPERATION`], [`labels::CLIENT_KEY`]
    /// and [`labels::CLIENT_VALUE`].
    ///
    /// # Panics
    /// Panics if `bound` is 0.
    pub fn choose(&mut self, label: Label, bound: u64) -> u64 {
        self.choices.choose(Site::of(label, self.client.0), bound)
    }
}

/// What a client does when a request times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Retries {
    /// The client sends the request again, and the state machine recognizes it by its id (§6.3).
    Deduplicated,
    /// The client sends the request again, although the state machine may have no client sessions. If
    /// that explains a failure, the report says so.
    MayApplyTwice,
    /// The client abandons the operation and starts a new one. It only resends refused requests.
    Never,
}

/// Defines a state machine's operations and how clients use them. Each client has its own copy of
/// the workload.
pub trait Workload: Clone + fmt::Debug + Send + Sync + 'static {
    /// The request type.
    type Input: Clone + fmt::Debug + fmt::Display + Ord + Hash + Send + Sync;
    /// The response type.
    type Output: Clone + fmt::Debug + fmt::Display + Eq + Hash + Send + Sync;
    /// Defines which responses are correct. The specification should be written independently of
    /// the implementation.
    type Specification: Specification<Input = Self::Input, Output = Self::Output>;

    /// Returns the specification that the combined history of all clients is checked against.
    fn specification(&self) -> Self::Specification;

    /// Returns the limits of the search that checks each response. A run that exceeds them is inconclusive.
    fn budget(&self) -> Budget {
        Budget::default()
    }

    /// Generates the client's next request.
    fn next(&mut self, turn: &mut Turn<'_>) -> Self::Input;

    /// Observes a response, so that later requests can depend on it.
    fn learn(&mut self, input: &Self::Input, output: &Self::Output) {
        let _ = (input, output);
    }

    /// Returns what clients do when a request times out.
    fn retries(&self) -> Retries {
        Retries::Deduplicated
    }

    /// Validates a decoded request, for a workload whose `Input` type also has invalid values.
    ///
    /// # Errors
    /// Returns an error if the state machine does not accept this request.
    fn validate(&self, input: &Self::Input) -> Result<(), String> {
        let _ = input;
        Ok(())
    }

    /// Encodes a request as the state machine expects it.
    fn encode(input: &Self::Input) -> Bytes;

    /// Decodes a request.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid request.
    fn decode_input(bytes: &[u8]) -> Result<Self::Input, String>;

    /// Parses a request from a scenario. A workload can define its own syntax, such as the one it
    /// uses to display requests. By default, the string is the encoded request in hexadecimal.
    ///
    /// # Errors
    /// Returns an error if the string is not a valid request.
    fn parse(text: &str) -> Result<Self::Input, String> {
        let bytes = hex::decode(text).map_err(|_| "expected the encoded request in hexadecimal")?;
        Self::decode_input(&bytes)
    }

    /// Decodes a response.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid response.
    fn decode_output(bytes: &[u8]) -> Result<Self::Output, String>;

    /// Returns the placeholder that is recorded for a response that cannot be decoded. The
    /// specification must reject this output for every request.
    fn unreadable() -> Self::Output;

    /// Exports the history in the format of `wavetank check`. Returns `None` if that command does
    /// not support these operations.
    fn write_history(history: &History<Self::Input, Self::Output>) -> Option<String> {
        let _ = history;
        None
    }
}

/// The workload of the [key-value store](crate::kv): gets, puts, compare-and-sets and appends on a
/// few keys.
#[derive(Clone, Debug, Default)]
pub struct KvWorkload {
    /// The values of the keys when the client last saw them. The next compare-and-set expects such
    /// a value.
    seen: LiteMap<String, Option<String>>,
    /// The key that the client has just written.
    written: Option<String>,
}

/// One in this many reads checks the key that the client has just written.
const LOOK_ODDS: u64 = 2;

impl Workload for KvWorkload {
    type Input = Command;
    type Output = Reply;
    type Specification = KeyValue;

    fn specification(&self) -> KeyValue {
        KeyValue::default()
    }

    fn next(&mut self, turn: &mut Turn<'_>) -> Command {
        let percent = turn.choose(labels::CLIENT_OPERATION, 100);
        let key = format!("k{}", 1 + turn.choose(labels::CLIENT_KEY, turn.options.keys));
        let ClientOptions { read_percent, cas_percent, append_percent, .. } = *turn.options;
        let written = self.written.take();
        if percent < read_percent {
            let looks = written.filter(|_| turn.choose(labels::CLIENT_KEY, LOOK_ODDS) == LOOK_ODDS - 1);
            return Command::Get { key: looks.unwrap_or(key) };
        }
        let value = match turn.options.values {
            Some(values) => format!("v{}", 1 + turn.choose(labels::CLIENT_VALUE, values)),
            None => format!("c{}.{}", turn.client.0, turn.sequence),
        };
        if percent < read_percent + cas_percent {
            let expected = self.seen.get(&key).cloned().flatten();
            Command::Cas { key, expected, value }
        } else if percent < read_percent + cas_percent + append_percent {
            Command::Append { key, value }
        } else {
            Command::Put { key, value }
        }
    }

    fn learn(&mut self, command: &Command, reply: &Reply) {
        if let Some((key, held)) = held_after(command, reply) {
            self.written = (!matches!(command, Command::Get { .. })).then(|| key.clone());
            self.seen.insert(key.clone(), held);
        }
    }

    fn encode(command: &Command) -> Bytes {
        kv::encode(command)
    }

    fn decode_input(bytes: &[u8]) -> Result<Command, String> {
        match kv::decode(bytes)? {
            Command::GetAll { keys } if keys.is_empty() => Err("contains no keys".to_owned()),
            Command::PutAll { values } if values.is_empty() => Err("contains no keys".to_owned()),
            command => Ok(command),
        }
    }

    fn decode_output(bytes: &[u8]) -> Result<Reply, String> {
        kv::decode(bytes)
    }

    fn unreadable() -> Reply {
        kv::malformed()
    }

    fn write_history(history: &History<Command, Reply>) -> Option<String> {
        let mut lines = Vec::new();
        json_lines::write(history, &mut lines).ok()?;
        String::from_utf8(lines).ok()
    }
}

/// The value of a key after this operation and answer. `None` if the answer does not show it.
fn held_after<'a>(command: &'a Command, reply: &Reply) -> Option<(&'a String, Option<String>)> {
    match (command, reply) {
        (Command::Get { key }, Reply::Value(held)) => Some((key, held.clone())),
        (Command::Put { key, value }, Reply::Written) => Some((key, Some(value.clone()))),
        (Command::Cas { key, value, .. }, Reply::CasResult { ok: true, .. }) => {
            Some((key, Some(value.clone())))
        }
        (Command::Cas { key, .. }, Reply::CasResult { ok: false, actual }) => Some((key, actual.clone())),
        _ => None,
    }
}
