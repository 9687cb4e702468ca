//! The JSON lines that a user's client gets.
//!
//! The bytes of a line can affect a run, so the order of the fields must not change.

use serde::Serialize;
use serde_json::{Value, value::RawValue};
use wavetank_process::service::{Arguments, Call, SETUP, Settings};

use crate::declaration::RESERVED_NAMES;

/// One line. Each operation has only some of the fields.
#[derive(Default, Serialize)]
pub(super) struct Question<'a> {
    /// The result of the setup, as the client has written it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) setup: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) choice: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) client: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) history: Option<Vec<PastCall<'a>>>,
    pub(super) id: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) member: Option<u64>,
    pub(super) op: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) sequence: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) settings: Option<&'a Settings>,
    /// In seconds.
    pub(super) timeout: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<&'a str>,
}

/// A call in the history that a check gets.
#[derive(Serialize)]
pub(super) struct PastCall<'a> {
    choice: u64,
    client: u64,
    end: Option<u64>,
    error: Option<&'a str>,
    key: &'a str,
    op: String,
    records: Vec<PastRecord>,
    result: PastResult,
    sequence: u64,
    server: u64,
    start: u64,
    value: &'a str,
}

#[derive(Serialize)]
struct PastRecord {
    time: u64,
    /// It is parsed, so that it has no line break.
    value: Value,
}

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum PastResult {
    Ok,
    Refused,
    Unknown,
}

/// The name of a call's operation for the client.
pub(super) fn operation(arguments: &Arguments) -> String {
    let name = arguments.name.as_str();
    if RESERVED_NAMES.contains(&name) || arguments.is_of_operator() {
        name.to_lowercase()
    } else {
        name.to_owned()
    }
}

impl<'a> From<&'a Call> for PastCall<'a> {
    fn from(call: &'a Call) -> Self {
        let arguments = &call.arguments;
        let records = call.records.iter().map(|record| PastRecord {
            time: record.time,
            value: serde_json::to_value(&record.value).expect("a record is JSON"),
        });
        Self {
            choice: arguments.choice,
            client: arguments.client,
            end: call.end,
            error: call.error.as_deref(),
            key: &arguments.key,
            op: operation(arguments),
            records: records.collect(),
            result: match call.error {
                _ if call.is_refused => PastResult::Refused,
                Some(_) => PastResult::Unknown,
                None => PastResult::Ok,
            },
            sequence: arguments.sequence,
            server: call.server,
            start: call.start,
            // The question has the result of the setup in a field of its own.
            value: if arguments.name == SETUP { "" } else { &arguments.value },
        }
    }
}
