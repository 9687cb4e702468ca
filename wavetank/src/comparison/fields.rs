//! Finds the fields in which two messages differ, if they are objects in JSON, like those of all programs.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, value::RawValue};
use wavetank_process::{Output, message_in};

/// A field, with its value in the old and in the new message.
pub(super) struct Field<'a> {
    pub(super) name: String,
    pub(super) values: [Option<&'a RawValue>; 2],
}

/// Returns `None` if the fields of either message are unknown. The order of fields does not matter.
pub(super) fn differing<'a>(old: &'a Output, new: &'a Output) -> Option<Vec<Field<'a>>> {
    let (old, new) = (fields_of(old)?, fields_of(new)?);
    let names = BTreeSet::from_iter(old.keys().chain(new.keys()));
    let mut differing = Vec::new();
    for name in names {
        let values = [old.get(name).copied(), new.get(name).copied()];
        if !matches!(values, [Some(old), Some(new)] if is_same(old.get(), new.get())) {
            differing.push(Field { name: name.clone(), values });
        }
    }
    Some(differing)
}

/// The old and the new name of a field, if the messages differ in nothing but names.
pub(super) fn renamed<'f>(fields: &'f [Field<'_>]) -> Option<[&'f str; 2]> {
    let new_name = |removed: &Field<'_>| {
        let [Some(value), None] = removed.values else { return None };
        let has_value =
            |added: &&Field<'_>| matches!(added.values, [None, Some(other)] if other.get() == value.get());
        fields.iter().find(has_value).map(|added| &*added.name)
    };
    let pairs = Vec::from_iter(fields.iter().filter_map(|field| Some([&*field.name, new_name(field)?])));
    pairs.first().copied().filter(|_| 2 * pairs.len() == fields.len())
}

fn fields_of(output: &Output) -> Option<BTreeMap<String, &RawValue>> {
    let Output::Send { bytes, .. } = output else { return None };
    serde_json::from_str(str::from_utf8(message_in(bytes)?).ok()?).ok()
}

fn is_same(old: &str, new: &str) -> bool {
    // Only objects have several spellings that matter here, and parsing is slow.
    old == new || old.contains('{') && old.parse::<Value>().ok() == new.parse::<Value>().ok()
}
