//! Renders a program's messages as trace lines.

use serde_json::{Map, Value};
use wavetank_process::log_line::shortened;
use wavetank_process::message::MIN_COMMAND_BYTES;

/// Renders the bytes of a command.
type Command<'c> = &'c dyn Fn(&[u8]) -> String;

/// A name and its value.
type Field<'a> = (&'a str, &'a Value);

/// How many characters of a string are shown.
const SHOWN: usize = 40;

/// The fields that are not listed: the line has them already, and `data` is not for people.
const HIDDEN: [&str; 5] = ["type", "term", "from", "to", "data"];

/// The fields that are shown beside those of a `note`.
const PROMISES: [&str; 2] = ["votes_for", "holds"];

/// A message as one line: its type, its term, and its other fields by name.
pub(crate) fn message(bytes: &[u8], command: Command<'_>) -> String {
    let Ok(Ok(Value::Object(all))) = str::from_utf8(bytes).map(str::parse) else {
        return format!("({} bytes)", bytes.len());
    };
    let kind = value(all.get("type").unwrap_or(&Value::Null), command);
    let term = all.get("term").unwrap_or(&Value::Null);
    let shown = match all.get("note") {
        Some(Value::Object(note)) => with_promises(note, &all),
        _ => listed(&all, &HIDDEN),
    };
    format!("{kind} t{term} {}", fields(&shown, command)).trim_end().to_owned()
}

/// The fields of an object that are not hidden.
fn listed<'a>(object: &'a Map<String, Value>, hidden: &[&str]) -> Vec<Field<'a>> {
    let all = object.iter().map(|(name, content)| (name.as_str(), content));
    all.filter(|(name, _)| !hidden.contains(name)).collect()
}

/// The fields of a note, and among them what its message promises.
fn with_promises<'a>(note: &'a Map<String, Value>, message: &'a Map<String, Value>) -> Vec<Field<'a>> {
    let mut shown = listed(note, &[]);
    for name in PROMISES {
        if let Some(promise) = message.get(name)
            && !note.contains_key(name)
        {
            let place = shown.iter().take_while(|(other, _)| *other < name).count();
            shown.insert(place, (name, promise));
        }
    }
    shown
}

/// Lists and objects come last, since reports cut off the end of a long line.
fn fields(all: &[Field<'_>], command: Command<'_>) -> String {
    let mut plain = Vec::new();
    let mut nested = Vec::new();
    for (name, content) in all {
        let texts = if content.is_array() || content.is_object() { &mut nested } else { &mut plain };
        texts.push(format!("{name} {}", value(content, command)));
    }
    plain.append(&mut nested);
    plain.join(" ")
}

fn value(content: &Value, command: Command<'_>) -> String {
    match content {
        Value::Null => "none".to_owned(),
        Value::Bool(_) | Value::Number(_) => content.to_string(),
        Value::String(text) => {
            match hex::decode(text).ok().filter(|bytes| MIN_COMMAND_BYTES <= bytes.len()) {
                Some(bytes) => command(&bytes),
                None => shortened(text, SHOWN),
            }
        }
        Value::Array(elements) => {
            let texts = elements.iter().map(|element| value(element, command));
            format!("[{}]", texts.collect::<Vec<_>>().join(", "))
        }
        Value::Object(inner) => format!("{{{}}}", fields(&listed(inner, &[]), command)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rendered(json: &Value) -> String {
        message(json.to_string().as_bytes(), &|bytes| format!("{} bytes", bytes.len()))
    }

    #[test]
    fn nested_fields_keep_their_braces_and_come_last() {
        let entries = json!([{"term": 1, "command": null}, {"term": 2, "command": "ab".repeat(20)}]);
        let append = json!({"type": "AppendEntries", "term": 3, "entries": entries, "prev": 0, "from": 1});
        let shown = "AppendEntries t3 prev 0 entries [{command none term 1}, {command 20 bytes term 2}]";
        assert_eq!(rendered(&append), shown);
    }

    #[test]
    fn a_note_stands_for_the_other_fields() {
        let reply = json!({"type": "Reply", "term": 3, "holds": 2, "call": 7_654, "note": {"ok": true}});
        assert_eq!(rendered(&reply), "Reply t3 holds 2 ok true");
        assert_eq!(rendered(&json!({"type": "Ping", "term": 1, "data": "x"})), "Ping t1");
    }
}
