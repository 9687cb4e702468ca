//! Names what a client saw when a history stopped being linearizable.
//!
//! Files of known failures store these names, so they must not change.

use linearizability::{Ending, History, Operation};
use wavetank_process::ClientId;

use crate::environment::kv::{Command, Reply};

pub(crate) const STALE_READ: &str = "stale-read";
pub(crate) const LOST_WRITE: &str = "lost-write";
pub(super) const APPLIED_TWICE: &str = "write-applied-twice";
pub(super) const REFUSED_WRITE_SEEN: &str = "refused-write-seen";
pub const UNKNOWN_VALUE: &str = "unknown-value";
pub(super) const WRONG_READ: &str = "wrong-read";
pub(super) const WRONG_WRITE_RESULT: &str = "wrong-write-result";

/// The names of all anomalies.
pub const ALL: [&str; 7] = [
    STALE_READ,
    LOST_WRITE,
    APPLIED_TWICE,
    REFUSED_WRITE_SEEN,
    UNKNOWN_VALUE,
    WRONG_READ,
    WRONG_WRITE_RESULT,
];

type KvOperation = Operation<Command, Reply>;

/// Returns the anomaly of an impossible answer, if that answer shows the value of one key.
pub(super) fn of_key_value(history: &History<Command, Reply>, wrong: &KvOperation) -> Option<&'static str> {
    let Ending::Completed { output, .. } = &wrong.ending else { return None };
    let (key, seen) = match (&wrong.input, output) {
        (Command::Get { key }, Reply::Value(seen))
        | (Command::Cas { key, .. }, Reply::CasResult { ok: false, actual: seen })
        | (Command::Cas { key, expected: seen, .. }, Reply::CasResult { ok: true, .. }) => (key, seen),
        _ => return None,
    };
    let Some(seen) = seen else { return Some(LOST_WRITE) };
    let writes = history.operations().iter().filter_map(|write| Some((written(write, key)?, write)));
    let mut unused =
        Vec::from_iter(writes.clone().filter(|(_, write)| !matches!(write.ending, Ending::Failed { .. })));

    // A value consists of what one put and any number of appends have written.
    let mut sources = Vec::new();
    let mut rest = seen.as_str();
    while !rest.is_empty() {
        let prefixes = writes.clone().map(|(value, _)| value).filter(|value| rest.starts_with(value));
        let Some(piece) = prefixes.max_by_key(|value| value.len()) else { return Some(UNKNOWN_VALUE) };
        match unused.iter().position(|(value, _)| *value == piece) {
            Some(position) => sources.push(unused.remove(position).1),
            None if sources.iter().any(|source| written(source, key) == Some(piece)) => {
                return Some(APPLIED_TWICE);
            }
            None => return Some(REFUSED_WRITE_SEEN),
        }
        rest = &rest[piece.len()..];
    }

    let (first, last) = sources.first().zip(sources.last())?;
    // A compare-and-set that finds its own value has run before.
    if last.id == wrong.id {
        return Some(APPLIED_TWICE);
    }
    let has_gap = unused.iter().any(|(_, write)| precedes(first, write) && precedes(write, last));
    // A write goes through the log, so a replica that merely lags does not explain its answer.
    let is_read = matches!(wrong.input, Command::Get { .. });
    Some(if is_read && !has_gap { STALE_READ } else { LOST_WRITE })
}

/// A read that has not returned the latest write.
#[derive(Debug)]
pub struct MissedWrite {
    pub(crate) client: ClientId,
    pub(crate) key: String,
    pub(crate) seen: Option<String>,
    /// What the last operations before that read have written or read.
    latest: Vec<Option<String>>,
}

impl MissedWrite {
    pub(super) fn of(history: &History<Command, Reply>, wrong: &KvOperation) -> Option<Self> {
        let Command::Get { key } = &wrong.input else { return None };
        let value_after = |operation: &KvOperation| match (&operation.input, &operation.ending) {
            (Command::Get { key: read }, Ending::Completed { output: Reply::Value(value), .. })
                if read == key =>
            {
                Some(value.clone())
            }
            (Command::Delete { key: deleted }, _) if deleted == key => Some(None),
            _ => written(operation, key).map(|value| Some(value.to_owned())),
        };
        let earlier =
            history.operations().iter().filter(|it| precedes(it, wrong) && value_after(it).is_some());
        let last = earlier.clone().next_back()?;
        let latest = earlier.filter(|it| !precedes(it, last)).filter_map(value_after).collect();
        Some(Self { client: ClientId(wrong.client.0), key: key.clone(), seen: value_after(wrong)?, latest })
    }

    pub(crate) fn what_was_seen(&self) -> &'static str {
        match &self.seen {
            None => "no value",
            Some(_) if self.latest.iter().all(Option::is_none) => "a deleted value",
            Some(seen) if self.latest.iter().flatten().all(|it| seen.contains(it)) => {
                "misplaced or missing appends"
            }
            Some(_) => "an older value",
        }
    }

    /// Whether a later answer proves that the write still exists.
    pub(crate) fn is_shown_by(&self, answer: &Option<String>) -> bool {
        let ends_with = |value: &Option<String>| match (answer, value) {
            (Some(answer), Some(value)) => answer.ends_with(value),
            _ => answer == value,
        };
        *answer != self.seen && self.latest.iter().any(ends_with)
    }
}

/// The text that an operation tries to put into a key, unless it is empty.
fn written<'h>(operation: &'h KvOperation, wanted: &str) -> Option<&'h str> {
    let value = match &operation.input {
        Command::Put { key, value } | Command::Append { key, value } | Command::Cas { key, value, .. }
            if key == wanted =>
        {
            value
        }
        Command::PutAll { values } => values.get(wanted)?,
        _ => return None,
    };
    (!value.is_empty()).then_some(value)
}

/// Whether a write had succeeded before another one began.
fn precedes(write: &KvOperation, later: &KvOperation) -> bool {
    let Ending::Completed { event, output, .. } = &write.ending else { return false };
    *event < later.invoked && !matches!(output, Reply::CasResult { ok: false, .. } | Reply::CasFailed)
}
