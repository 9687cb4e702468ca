//! Finds the fields in which two messages differ, if they are objects in JSON, like those of all programs, or values
//! of the trait `Raft`.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::{Value, value::RawValue};
use wavetank_process::{Output, message_in, request_in};
use wavetank_sim::cluster::implementation::Implementation;

/// A field, with its value in the old and in the new message.
pub(super) struct Field<'a> {
    pub(super) name: String,
    pub(super) values: [Option<Cow<'a, str>>; 2],
}

/// Returns `None` if the fields of either message are unknown. The order of fields does not matter.
pub(super) fn differing<'a>(
    outputs: [&'a Output; 2],
    program: &dyn Implementation,
) -> Option<Vec<Field<'a>>> {
    let mut old = fields_of(outputs[0], program)?;
    let mut new = fields_of(outputs[1], program)?;
    let names = BTreeSet::from_iter(old.keys().chain(new.keys()).cloned());
    let mut differing = Vec::new();
    for name in names {
        let values = [old.remove(&name), new.remove(&name)];
        if !matches!(&values, [Some(old), Some(new)] if is_same(old, new)) {
            differing.push(Field { name, values });
        }
    }
    // Two values in Rust may differ in the wrappers that their fields leave out.
    let is_unexplained = differing.is_empty() && matches!(outputs[0], Output::SendTyped { .. });
    (!is_unexplained).then_some(differing)
}

/// A command in a message of the trait `Raft` in words, if these bytes are one.
pub(super) fn command_words(program: &dyn Implementation, bytes: &[u8]) -> Option<String> {
    request_in(bytes).map(|_| program.render_command(bytes))
}

/// The old and the new name of a field, if the messages differ in nothing but names.
pub(super) fn renamed<'f>(fields: &'f [Field<'_>]) -> Option<[&'f str; 2]> {
    let new_name = |removed: &Field<'_>| {
        let [Some(value), None] = &removed.values else { return None };
        let has_value = |added: &&Field<'_>| matches!(&added.values, [None, Some(other)] if other == value);
        fields.iter().find(has_value).map(|added| &*added.name)
    };
    let pairs = Vec::from_iter(fields.iter().filter_map(|field| Some([&*field.name, new_name(field)?])));
    pairs.first().copied().filter(|_| 2 * pairs.len() == fields.len())
}

fn fields_of<'a>(output: &'a Output, program: &dyn Implementation) -> Option<BTreeMap<String, Cow<'a, str>>> {
    match output {
        Output::Send { bytes, .. } => {
            let text = str::from_utf8(message_in(bytes)?).ok()?;
            let fields: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            Some(fields.into_iter().map(|(name, value)| (name, value.get().into())).collect())
        }
        Output::SendTyped { message, .. } => {
            let fields = message.fields(&|bytes| command_words(program, bytes))?;
            Some(fields.into_iter().map(|(name, value)| (name, value.into())).collect())
        }
        _ => None,
    }
}

fn is_same(old: &str, new: &str) -> bool {
    // Only objects have several spellings that matter here, and parsing is slow.
    let parsed = |text: &str| text.parse::<Value>().ok();
    old == new || old.contains('{') && parsed(old).is_some_and(|old| Some(old) == parsed(new))
}
