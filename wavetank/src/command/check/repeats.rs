//! Explains why a key required a search. The checker can skip the search if every value is written
//! only once.

use std::collections::BTreeMap;

use linearizability::{
    Ending, EventNumber, History,
    printable::{shorten, words},
    specifications::{
        key_value::{Command, Reply},
        queue,
    },
};

/// The most characters of a key or a value in a sentence.
const MAX_CHARACTERS: usize = 80;

/// An operation that may have written a value.
struct Write<'a> {
    /// The key, as verdicts show it.
    key: String,
    value: &'a str,
    /// What was done with the value, such as "enqueued".
    verb: &'static str,
    invoked: EventNumber,
}

/// A sentence on the first element that is enqueued twice to one of these queues.
pub(super) fn in_queues(
    history: &History<queue::Input<String, String>, queue::Output<String>>,
    keys: &[String],
) -> Option<String> {
    let mut writes = history.operations().iter().filter_map(|operation| {
        let queue::Input::Enqueue(key, value) = &operation.input else { return None };
        let write = Write { key: words(key), value, verb: "enqueued", invoked: operation.invoked };
        (!matches!(operation.ending, Ending::Failed { .. })).then_some(write)
    });
    first_repeat(&mut writes, keys)
}

/// A sentence on the first value that is written or appended twice to one of these keys.
pub(super) fn in_map(history: &History<Command, Reply>, keys: &[String]) -> Option<String> {
    let mut writes = history.operations().iter().filter_map(|operation| {
        let (key, value, verb) = match &operation.input {
            Command::Put { key, value } | Command::Cas { key, value, .. } => (key, value, "written"),
            Command::Append { key, value } => (key, value, "appended"),
            _ => return None,
        };
        let has_failed = matches!(
            operation.ending,
            Ending::Failed { .. }
                | Ending::Completed { output: Reply::CasFailed | Reply::CasResult { ok: false, .. }, .. }
        );
        (!has_failed).then(|| Write { key: key.clone(), value, verb, invoked: operation.invoked })
    });
    first_repeat(&mut writes, keys)
}

fn first_repeat(writes: &mut dyn Iterator<Item = Write<'_>>, keys: &[String]) -> Option<String> {
    // For each of the keys, the invocation of each value's write.
    let mut written = BTreeMap::new();
    for key in keys {
        written.insert(key.as_str(), BTreeMap::new());
    }
    for Write { key, value, verb, invoked } in writes {
        let Some(of_key) = written.get_mut(key.as_str()) else { continue };
        if let Some(first) = of_key.insert((verb, value), invoked) {
            let [key, value] = [key.as_str(), value].map(|text| shorten(text, MAX_CHARACTERS));
            return Some(format!(
                "`{value}` is {verb} to {key} twice, at {first} and {invoked}, so the checker must search \
                 possible orderings. Using unique values in your test usually avoids the search."
            ));
        }
    }
    None
}
