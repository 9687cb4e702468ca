//! Detects where events and maps start, and parses maps written in EDN or JSON.

use std::{borrow::Cow, collections::BTreeMap};

use super::{
    super::{
        ReadProblem,
        edn::{self, NIL, Value},
        json::{self, Object},
        words::KINDS,
    },
    event::Process,
};

/// Whether an event begins here.
pub(super) fn begins_event(mut rest: &str) -> bool {
    let mut next = || edn::take(&mut rest).ok().flatten();
    let Some(process) = next().filter(|process| !matches!(process, Value::Text(_))) else { return false };
    let (kind, function) = (next(), next());
    Process::of(&process).is_ok()
        && matches!(kind, Some(Value::Keyword(kind)) if KINDS.iter().any(|known| known[1..].eq_ignore_ascii_case(&kind)))
        && matches!(function, Some(Value::Keyword(_)))
}

/// Reads a map in EDN or JSON.
pub(super) fn take_value<'a>(rest: &mut &'a str) -> Result<Option<Value<'a>>, ReadProblem> {
    if begins_object(rest) {
        return json::take_object(rest).map(|object| Some(Value::Map(entries_of_json(object))));
    }
    edn::take(rest)
}

/// The position of the first map in the first line of a text, in EDN or JSON.
pub(super) fn map_in(text: &str, end_of_line: usize) -> Option<usize> {
    let mut places = text[..end_of_line].match_indices('{').map(|(place, _)| place);
    places.find(|&place| text[place + 1..].trim_start().starts_with(':') || begins_object(&text[place..]))
}

/// Whether a text begins like a JSON object: `{"name":`.
fn begins_object(text: &str) -> bool {
    let name = text.strip_prefix('{').and_then(|object| object.trim_start().strip_prefix('"'));
    let behind = name.and_then(|name| name.split_once('"'));
    behind.is_some_and(|(_, behind)| behind.trim_start().starts_with(':'))
}

/// Converts a JSON object to a map of EDN.
pub(super) fn entries_of_json<'a>(object: Object) -> BTreeMap<Cow<'a, str>, Value<'a>> {
    let mut entries = BTreeMap::new();
    for (key, value) in object {
        entries.insert(key.into(), of_json(value));
    }
    entries
}

/// Converts a JSON value to EDN.
fn of_json<'a>(value: serde_json::Value) -> Value<'a> {
    match value {
        serde_json::Value::Null => NIL,
        serde_json::Value::Bool(value) => Value::Word(value.to_string().into()),
        serde_json::Value::Number(number) => Value::Word(number.to_string().into()),
        serde_json::Value::String(text) => Value::Text(text),
        serde_json::Value::Array(values) => Value::Vector(values.into_iter().map(of_json).collect()),
        serde_json::Value::Object(object) => Value::Map(entries_of_json(object)),
    }
}
