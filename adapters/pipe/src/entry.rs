//! The JSON representation of a log entry, used in both inputs and answers.

use bytes::Bytes;
use raft_types::{ConfChange, Entry, Payload, Term};
use serde::{Deserialize, Serialize};

use crate::members::JsonChange;

/// An entry of the log.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct JsonEntry {
    term: u64,
    /// `None` for a membership change, and for the no-op that begins a term.
    command: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    change: Option<JsonChange>,
}

impl From<&Entry> for JsonEntry {
    fn from(Entry { term, payload }: &Entry) -> Self {
        let change = match payload {
            Payload::ConfChange(change) => Some((&**change).into()),
            Payload::Noop | Payload::Command(_) => None,
        };
        Self { term: term.0, command: payload.command().map(hex::encode), change }
    }
}

impl JsonEntry {
    /// Converts this to an entry of the log.
    pub(crate) fn entry(self) -> Result<Entry, String> {
        if self.term == 0 {
            return Err("a log entry has term 0, but terms start at 1".to_owned());
        }
        let command = |text: String| {
            hex::decode(&text)
                .map_err(|_| format!("the log contains the command {text:?}, which was never proposed"))
        };
        let payload = match (self.command, self.change) {
            (Some(_), Some(_)) => return Err("an entry cannot have both `command` and `change`".to_owned()),
            (None, Some(change)) => Payload::ConfChange(Box::new(ConfChange::try_from(change)?)),
            (text, None) => text.map(command).transpose()?.map(Bytes::from).into(),
        };
        Ok(Entry { term: Term(self.term), payload })
    }
}
