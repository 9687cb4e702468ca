//! Reads one line of a user's client. Any spelling is accepted that leaves no doubt about its meaning.

use serde_json::Value;
use wavetank_linux::MAX_LINE_BYTES;

/// These fields have a meaning, or repeat the request. A client may send others too.
const KNOWN_FIELDS: [&str; 10] =
    ["id", "result", "value", "error", "record", "op", "key", "client", "sequence", "history"];

pub(super) fn parse(line: &str) -> Result<Value, &'static str> {
    serde_json::from_slice(line.trim_start_matches('\u{feff}').as_bytes()).map_err(|_| match line.len() {
        ..MAX_LINE_BYTES => "it is not JSON. Print anything else to standard error",
        _ => "it is longer than the limit of 64 MiB",
    })
}

/// Some libraries turn every number into a float or a string.
pub(super) fn id_of(answer: &Value) -> Option<usize> {
    text_of(&answer["id"]).trim_end_matches(".0").parse().ok()
}

pub(super) fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Go, for one, capitalises the names of fields.
pub(super) fn value_of(answer: &Value) -> &Value {
    let mut fields = answer.as_object().into_iter().flatten();
    let capitalised = fields.find_map(|(name, value)| name.eq_ignore_ascii_case("value").then_some(value));
    answer.get("value").or(capitalised).unwrap_or(&Value::Null)
}

/// Returns a warning if an answer has no value, but a text in a field that may be meant as one.
pub(super) fn misplaced_value(answer: &Value, op: &str) -> Option<String> {
    let fields = answer.as_object()?;
    if fields.keys().any(|name| name.eq_ignore_ascii_case("value")) {
        return None;
    }
    let has_content =
        |value: &Value| value.as_str().is_some_and(|text| !text.is_empty()) || value.get(0).is_some();
    let (name, _) =
        fields.iter().find(|(name, value)| !KNOWN_FIELDS.contains(&name.as_str()) && has_content(value))?;
    Some(format!(
        "the client's answer to {op} has no \"value\", which counts as null, and this field is ignored: {name:?}"
    ))
}
