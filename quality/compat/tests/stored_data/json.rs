//! The output of `--json` keeps the fields that it had in a release, and their types.

use std::{fs, mem::discriminant, path::Path};

use serde_json::Value;

use crate::{for_each_release_with, wavetank};

/// The keys of these objects depend on the runs.
const COUNTERS: [&str; 4] = ["allowed", "branches", "checks", "faults"];

/// Compares the last line of JSON in a stored file with the last one that was printed.
pub(crate) fn assert_fields_remain(stored: &Path, printed: &str) {
    let summary = |text: &str| -> Value {
        serde_json::from_str(text.lines().rfind(|line| line.starts_with('{')).unwrap()).unwrap()
    };
    compare(&stored.display().to_string(), &summary(&fs::read_to_string(stored).unwrap()), &summary(printed));
}

fn compare(path: &str, old: &Value, new: &Value) {
    match (old, new) {
        (Value::Null, _) => {}
        (Value::Object(old), Value::Object(new)) => {
            for (name, old) in old {
                match new.get(name) {
                    Some(new) => compare(&format!("{path}.{name}"), old, new),
                    None => assert!(COUNTERS.iter().any(|it| path.ends_with(it)), "{path}.{name} is gone"),
                }
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            for (old, new) in old.iter().zip(new) {
                compare(&format!("{path}[]"), old, new);
            }
        }
        _ => assert!(discriminant(old) == discriminant(new), "{path} was {old}, and is {new}"),
    }
}

#[test]
fn summaries_keep_their_fields() {
    for_each_release_with("merge.json", |folder| {
        for (subcommand, input) in [("merge", "explored"), ("check", "history.jsonl"), ("run", "steered.ron")]
        {
            let said = wavetank(folder, &[subcommand, input, "--json"], &[0]);
            assert_fields_remain(&folder.join(subcommand).with_extension("json"), &said);
        }
    });
}
