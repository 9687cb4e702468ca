//! Knows which answers the key-value store can give to a request, so that a scenario cannot rule out a misspelt one.

use linearizability::History;
use wavetank_process::ClientId;

use crate::environment::kv::{Command, Reply};

/// See [`Recorder::other_answers`](super::Recorder::other_answers).
pub(super) fn other_than(history: &History<Command, Reply>, client: ClientId, text: &str) -> Option<String> {
    let latest = history.operations().iter().rfind(|operation| operation.client.0 == client.0)?;
    let commands = Vec::from_iter(history.operations().iter().map(|operation| &operation.input));
    let is_value = |text: &str| text == Reply::Value(None).to_string() || can_be_value(&commands, text);
    let (is_possible, possible) = match &latest.input {
        // This is the placeholder for one of a service's own operations.
        Command::Get { key } if key.is_empty() => return None,
        Command::Put { .. } => (text == Reply::Written.to_string(), r#"only "written""#),
        Command::Append { .. } => (text == Reply::Appended.to_string(), r#"only "appended""#),
        Command::Get { .. } => (is_value(text), r#""<none>", or a value that a client has written"#),
        Command::Cas { .. } => (
            ["swapped", "not swapped"].contains(&text)
                || text.strip_prefix("not swapped, was ").is_some_and(is_value),
            r#""swapped", or "not swapped, was " and a value"#,
        ),
        Command::GetAll { .. } | Command::PutAll { .. } | Command::Delete { .. } => return None,
    };
    (!is_possible).then(|| possible.to_owned())
}

/// Whether these commands can leave this value in any key: a scenario may well rule out that of another key.
fn can_be_value(commands: &[&Command], text: &str) -> bool {
    let (mut written, mut appended) = (Vec::new(), Vec::new());
    for command in commands {
        match command {
            Command::Put { value, .. } | Command::Cas { value, .. } => written.push(value),
            Command::PutAll { values } => written.extend(values.values()),
            Command::Append { value, .. } => appended.push(value),
            Command::Get { .. } | Command::GetAll { .. } | Command::Delete { .. } => (),
        }
    }
    // For each length: whether the text up to there can be a value.
    let mut is_reached = vec![false; text.len() + 1];
    for first in written.iter().chain(&appended).filter(|value| text.starts_with(value.as_str())) {
        is_reached[first.len()] = true;
    }
    for length in 0..text.len() {
        if is_reached[length] {
            for next in appended.iter().filter(|value| text[length..].starts_with(value.as_str())) {
                is_reached[length + next.len()] = true;
            }
        }
    }
    is_reached[text.len()]
}
