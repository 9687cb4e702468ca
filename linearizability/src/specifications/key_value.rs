//! A map from keys to strings that supports compare-and-set, append, and atomic multi-key
//! operations.

mod pieces;

use std::{collections::BTreeMap, fmt};

use crate::{
    collection::{Collection, Observed},
    specification::{Effect, Keys, Outcomes, Specification, View},
};

/// An operation on the map.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case", deny_unknown_fields))]
pub enum Command {
    /// Reads a key.
    Get {
        /// The key to read.
        key: String,
    },
    /// Writes a key, replacing any existing value.
    Put {
        /// The key to write.
        key: String,
        /// The new value of the key.
        value: String,
    },
    /// Writes a key only if it has the expected value (compare-and-set).
    Cas {
        /// The key to compare and write.
        key: String,
        /// The expected value, or `None` if the key must not exist.
        #[cfg_attr(feature = "json-lines", serde(deserialize_with = "said"))]
        expected: Option<String>,
        /// The new value of the key.
        value: String,
    },
    /// Appends to the value of a key. A missing key is treated as an empty string.
    Append {
        /// The key to append to.
        key: String,
        /// The string to append.
        value: String,
    },
    /// Reads several keys atomically.
    GetAll {
        /// The keys to read. Must not be empty.
        keys: Vec<String>,
    },
    /// Writes several keys atomically.
    PutAll {
        /// The keys to write and their new values. Must not be empty.
        values: BTreeMap<String, String>,
    },
    /// Removes a key if it exists.
    Delete {
        /// The key to remove.
        key: String,
    },
}

/// The response to a map operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case", deny_unknown_fields))]
pub enum Reply {
    /// The response to a get: the value of the key, or `None` if the key does not exist.
    Value(Option<String>),
    /// The response to a put or a delete.
    Written,
    /// The response to a compare-and-set.
    CasResult {
        /// Whether the key had the expected value and was therefore written.
        ok: bool,
        /// The value that the operation found.
        #[cfg_attr(feature = "json-lines", serde(deserialize_with = "said"))]
        actual: Option<String>,
    },
    /// The response to a failed compare-and-set, used when the history does not record the value
    /// that was found.
    CasFailed,
    /// The response to an append.
    Appended,
    /// The response to a multi-key get, containing only the keys that exist.
    Values(BTreeMap<String, String>),
    /// A response that a correct map never returns. It always counts as a violation.
    Other(String),
}

impl Command {
    /// Returns `true` if `reply` is the right kind of response for this operation. The value in the
    /// response is ignored.
    pub fn can_have(&self, reply: &Reply) -> bool {
        match reply {
            Reply::Value(_) => matches!(self, Self::Get { .. }),
            Reply::Written => matches!(self, Self::Put { .. } | Self::PutAll { .. } | Self::Delete { .. }),
            Reply::CasResult { .. } | Reply::CasFailed => matches!(self, Self::Cas { .. }),
            Reply::Appended => matches!(self, Self::Append { .. }),
            Reply::Values(_) => matches!(self, Self::GetAll { .. }),
            Reply::Other(_) => true,
        }
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { key } => write!(f, "get {key}"),
            Self::Put { key, value } => write!(f, "put {key}={value}"),
            Self::Cas { key, expected, value } => {
                write!(f, "cas {key} {}→{value}", shown(expected.as_ref()))
            }
            Self::Append { key, value } => write!(f, "append {key}+={value}"),
            Self::GetAll { keys } => write!(f, "get {}", keys.join(", ")),
            Self::PutAll { values } => write!(f, "put {}", pairs(values)),
            Self::Delete { key } => write!(f, "delete {key}"),
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Value(value) => f.write_str(shown(value.as_ref())),
            Self::Written => f.write_str("written"),
            Self::CasResult { ok: true, actual: _ } => f.write_str("swapped"),
            Self::CasResult { ok: false, actual } => {
                write!(f, "not swapped, was {}", shown(actual.as_ref()))
            }
            Self::CasFailed => f.write_str("not swapped"),
            Self::Appended => f.write_str("appended"),
            Self::Values(values) => f.write_str(&pairs(values)),
            Self::Other(text) => f.write_str(text),
        }
    }
}

/// Reads a value or `null`. A missing field is an error, because it could mean either.
#[cfg(feature = "json-lines")]
fn said<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    serde::Deserialize::deserialize(deserializer)
}

/// A value as text, or a sign that there is none.
fn shown(value: Option<&String>) -> &str {
    value.map_or("∅", String::as_str)
}

/// Keys with their values as text.
fn pairs(values: &BTreeMap<String, String>) -> String {
    values.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(", ")
}

/// A specification of a map in which all keys have the same initial value. By default, the map
/// starts out empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyValue {
    initial: Option<String>,
}

impl KeyValue {
    /// Creates a map in which every key has the given initial value.
    pub fn starting_with(initial: Option<&str>) -> Self {
        Self { initial: initial.map(str::to_owned) }
    }
}

/// The state of the keys in one part of a history.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The value of a single key.
    One(Option<String>),
    /// The values of several keys. Keys that do not exist are omitted.
    Several(BTreeMap<String, String>),
}

impl State {
    fn value(&self, key: &str) -> Option<&String> {
        match self {
            Self::One(value) => value.as_ref(),
            Self::Several(values) => values.get(key),
        }
    }

    fn with(&self, key: &str, value: Option<String>) -> Self {
        let Self::Several(values) = self else { return Self::One(value) };
        let mut values = values.clone();
        match value {
            Some(value) => values.insert(key.to_owned(), value),
            None => values.remove(key),
        };
        Self::Several(values)
    }
}

impl Specification for KeyValue {
    type Key = String;
    type Input = Command;
    type Output = Reply;
    type State = State;
    type Value = String;

    fn keys(&self, input: &Command) -> Keys<String> {
        match input {
            Command::Get { key }
            | Command::Put { key, .. }
            | Command::Cas { key, .. }
            | Command::Append { key, .. }
            | Command::Delete { key } => Keys::One(key.clone()),
            Command::GetAll { keys } => Keys::Several(keys.clone()),
            Command::PutAll { values } => Keys::Several(values.keys().cloned().collect()),
        }
    }

    fn initial(&self, keys: &[String]) -> State {
        match (keys, &self.initial) {
            ([_], value) => State::One(value.clone()),
            (_, None) => State::Several(BTreeMap::new()),
            (keys, Some(value)) => {
                let mut values = BTreeMap::new();
                for key in keys {
                    values.insert(key.clone(), value.clone());
                }
                State::Several(values)
            }
        }
    }

    fn apply(&self, state: &State, input: &Command) -> Outcomes<Reply, State> {
        match input {
            Command::Get { key } => Outcomes::one(Reply::Value(state.value(key).cloned()), state.clone()),
            Command::Put { key, value } => {
                Outcomes::one(Reply::Written, state.with(key, Some(value.clone())))
            }
            Command::Cas { key, expected, value } => {
                let actual = state.value(key).cloned();
                let ok = actual == *expected;
                let next = if ok { state.with(key, Some(value.clone())) } else { state.clone() };
                Outcomes::one(Reply::CasResult { ok, actual }, next)
            }
            Command::Append { key, value } => {
                let longer = [state.value(key).map_or("", String::as_str), value].concat();
                Outcomes::one(Reply::Appended, state.with(key, Some(longer)))
            }
            Command::GetAll { keys } => {
                let found = keys.iter().filter_map(|key| Some((key.clone(), state.value(key)?.clone())));
                let mut values = BTreeMap::new();
                values.extend(found);
                Outcomes::one(Reply::Values(values), state.clone())
            }
            Command::PutAll { values } => {
                let put =
                    |state: State, (key, value): (&String, &String)| state.with(key, Some(value.clone()));
                Outcomes::one(Reply::Written, values.iter().fold(state.clone(), put))
            }
            Command::Delete { key } => Outcomes::one(Reply::Written, state.with(key, None)),
        }
    }

    fn apply_in_place(&self, state: &mut State, input: &Command) -> Option<Reply> {
        if let (State::One(Some(text)), Command::Append { key: _, value }) = (&mut *state, input) {
            text.push_str(value);
            return Some(Reply::Appended);
        }
        let (reply, next) = self.apply(state, input).into_iter().next()?;
        *state = next;
        Some(reply)
    }

    fn collection<'a>(&self, operations: &[Observed<'a, Command, Reply>]) -> Option<Collection<'a>> {
        pieces::list(self.initial.as_deref(), operations)
    }

    fn agrees(&self, foretold: &Reply, observed: &Reply) -> bool {
        let untold = matches!((foretold, observed), (Reply::CasResult { ok: false, .. }, Reply::CasFailed));
        untold || foretold == observed
    }

    fn effect(&self, input: &Command) -> Effect {
        match input {
            Command::Get { .. } | Command::GetAll { .. } => Effect::Read,
            Command::Append { .. } => Effect::Extend,
            Command::Put { .. } | Command::PutAll { .. } | Command::Delete { .. } => Effect::Overwrite,
            Command::Cas { .. } => Effect::Update,
        }
    }

    fn is_pure(&self, input: &Command, output: &Reply) -> bool {
        matches!(input, Command::Get { .. } | Command::GetAll { .. })
            || matches!(output, Reply::CasResult { ok: false, .. } | Reply::CasFailed)
    }

    fn can_reach(&self, state: &State, input: &Command, output: Option<&Reply>) -> bool {
        let begins = |now: Option<&String>, then: Option<&String>| match (now, then) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(now), Some(then)) => then.starts_with(now.as_str()),
        };
        match (input, output) {
            (Command::Get { key }, Some(Reply::Value(then)))
            | (Command::Cas { key, .. }, Some(Reply::CasResult { ok: _, actual: then }))
            | (Command::Cas { key, expected: then, .. }, None) => begins(state.value(key), then.as_ref()),
            (Command::GetAll { keys }, Some(Reply::Values(then))) => {
                keys.iter().all(|key| begins(state.value(key), then.get(key)))
            }
            _ => true,
        }
    }

    /// An appended string appears in every later read of the key, until the key is overwritten.
    fn may_notice(&self, extension: &Command, input: &Command, output: Option<&Reply>) -> bool {
        let Command::Append { key: _, value: added } = extension else { return true };
        let shows = |found: Option<&String>| found.is_some_and(|found| found.contains(added.as_str()));
        match (input, output) {
            (Command::Get { .. }, Some(Reply::Value(found))) => shows(found.as_ref()),
            (Command::GetAll { .. }, Some(Reply::Values(found))) => {
                found.values().any(|found| shows(Some(found)))
            }
            (Command::Cas { expected, .. }, None | Some(Reply::CasResult { ok: true, .. })) => {
                shows(expected.as_ref())
            }
            (Command::Cas { .. }, Some(Reply::CasResult { ok: false, actual })) => shows(actual.as_ref()),
            (Command::Get { .. } | Command::GetAll { .. } | Command::Cas { .. }, _) => true,
            _ => false,
        }
    }

    fn view<'a>(&self, input: &'a Command, output: Option<&'a Reply>) -> View<'a, String> {
        match (input, output) {
            (Command::Put { key: _, value }, None | Some(Reply::Written)) => View::Write(value),
            (Command::Get { key: _ }, Some(Reply::Value(value))) => View::Read(value.as_ref()),
            (Command::Cas { key: _, expected, value }, None) => {
                View::Swap { from: expected.as_ref(), to: value }
            }
            (Command::Cas { key: _, expected, value }, Some(Reply::CasResult { ok: true, actual }))
                if actual == expected =>
            {
                View::Swap { from: expected.as_ref(), to: value }
            }
            (Command::Cas { key: _, expected, value: _ }, Some(Reply::CasResult { ok: false, actual }))
                if actual != expected =>
            {
                View::Read(actual.as_ref())
            }
            _ => View::Opaque,
        }
    }

    fn initial_value(&self, _key: &String) -> Option<String> {
        self.initial.clone()
    }

    fn state_bytes(&self, state: &State) -> u64 {
        let heap: usize = match state {
            State::One(value) => value.as_ref().map_or(0, String::capacity),
            // Nodes of the tree hold up to eleven pairs, and are about half full.
            State::Several(values) => {
                values.iter().map(|(key, value)| key.len() + value.len() + 4 * size_of::<String>()).sum()
            }
        };
        (size_of::<State>() + heap) as u64
    }

    fn show_key(&self, key: &String) -> String {
        key.clone()
    }

    fn show_input(&self, input: &Command) -> String {
        input.to_string()
    }

    fn show_output(&self, output: &Reply) -> String {
        output.to_string()
    }

    fn show_value(&self, value: &String) -> String {
        value.clone()
    }

    fn show_state(&self, state: &State) -> String {
        match state {
            State::One(Some(value)) => format!("\"{value}\""),
            State::One(None) => "nothing".to_owned(),
            State::Several(values) if values.is_empty() => "nothing".to_owned(),
            State::Several(values) => pairs(values),
        }
    }
}
