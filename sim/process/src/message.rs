//! Encodes messages with serde, and renders them as lines of text for traces.

use std::{collections::BTreeSet, sync::Mutex};

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

pub use crate::recent::Recent;

/// Encodes a message.
///
/// # Panics
/// Panics if the message contains a sequence whose length is unknown to serde.
pub fn encode<M: Serialize>(message: &M) -> Bytes {
    // Most messages fit into this buffer, so it does not have to grow.
    let bytes = postcard::to_extend(message, Vec::with_capacity(64));
    bytes.unwrap_or_else(|error| panic!("failed to encode the message: {error}")).into()
}

/// Decodes a message produced by [`encode`].
///
/// # Errors
/// Returns an error if the bytes are not a valid message.
pub fn decode<M: DeserializeOwned>(bytes: &[u8]) -> Result<M, String> {
    postcard::from_bytes(bytes).map_err(|error| format!("invalid message of {} bytes: {error}", bytes.len()))
}

/// Renders a message as a single line. The line starts with the message kind (an enum variant),
/// followed by the names and values of all other fields except `from` and `to`. Commands in the
/// message are rendered with `command`.
pub fn render<M: Serialize + DeserializeOwned>(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
    let value = decode::<M>(bytes)
        .and_then(|message| serde_json::to_value(message).map_err(|error| error.to_string()));
    match value {
        Ok(Value::Object(mut fields)) => {
            let kind = fields.iter().find(|(_, value)| is_variant(value)).map(|(name, _)| name.clone());
            let kind =
                kind.and_then(|name| fields.remove(&name)).map(|kind| render_value(&kind, command) + " ");
            kind.unwrap_or_default() + &render_value(&Value::Object(fields), command)
        }
        Ok(value) => render_value(&value, command),
        Err(reason) => format!("({reason})"),
    }
}

/// Whether a value is a variant of an enum: a capitalised name, alone or with its content.
fn is_variant(value: &Value) -> bool {
    let name = match value {
        Value::String(name) => Some(name),
        Value::Object(fields) if fields.len() == 1 => fields.keys().next(),
        _ => None,
    };
    name.is_some_and(|name| name.starts_with(char::is_uppercase))
}

/// How many kinds of messages are shown with their own names.
const MAX_KINDS: usize = 256;

/// Interns the name of a message kind for the lifetime of the process. Use this to build a
/// [`Description`](crate::Description) when the name is read from the message itself.
pub fn kind(name: &str) -> &'static str {
    static KINDS: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut kinds = KINDS.lock().expect("no thread panics while it holds the lock");
    match kinds.get(name) {
        Some(known) => known,
        None if MAX_KINDS <= kinds.len() => "Message",
        None => {
            let name: &'static str = name.to_owned().leak();
            kinds.insert(name);
            name
        }
    }
}

/// The minimum length of a command, which is the size of its request id. Shorter byte sequences are
/// rendered as numbers.
pub const MIN_COMMAND_BYTES: usize = 16;

/// Renders part of a message. Fields other than `from` and `to` are shown with their names, and
/// long byte sequences are rendered as commands.
pub fn render_value(value: &Value, command: &dyn Fn(&[u8]) -> String) -> String {
    let render = |value| render_value(value, command);
    match value {
        Value::Null => "none".to_owned(),
        Value::String(text) => text.clone(),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(elements) => {
            let byte = |element: &Value| element.as_u64().and_then(|number| u8::try_from(number).ok());
            match elements.iter().map(byte).collect::<Option<Vec<_>>>() {
                Some(bytes) if MIN_COMMAND_BYTES <= bytes.len() => command(&bytes),
                _ => format!("[{}]", elements.iter().map(render).collect::<Vec<_>>().join(", ")),
            }
        }
        Value::Object(fields) => {
            let shown = fields.iter().filter(|(name, _)| !["from", "to"].contains(&name.as_str()));
            shown.map(|(name, value)| format!("{name} {}", render(value))).collect::<Vec<_>>().join(" ")
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Message {
        from: u64,
        to: u64,
        term: u64,
        body: Body,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Body {
        Vote { granted: bool },
        Append { entries: Vec<Option<Vec<u8>>>, members: Vec<u64> },
    }

    #[test]
    fn a_message_is_rendered_by_field_and_its_commands_by_the_state_machine() {
        let command = |bytes: &[u8]| format!("a command of {} bytes", bytes.len());
        let message = |body| Message { from: 1, to: 2, term: 3, body };
        let vote = message(Body::Vote { granted: true });
        let rendered = |message| render::<Message>(&encode(message), &command);
        assert_eq!(rendered(&vote), "Vote granted true term 3");
        let append = Body::Append { entries: vec![None, Some(vec![7; 20])], members: vec![1, 2] };
        let shown = "Append entries [none, a command of 20 bytes] members [1, 2] term 3";
        assert_eq!(rendered(&message(append)), shown);
    }

    #[test]
    fn a_message_is_read_back_and_other_bytes_are_refused() {
        let message = Message { from: 1, to: 2, term: 3, body: Body::Vote { granted: true } };
        assert_eq!(decode(&encode(&message)), Ok(message));
        let refusal = decode::<Message>(&[1, 2]).unwrap_err();
        assert!(refusal.starts_with("invalid message of 2 bytes: "), "{refusal}");
    }
}
