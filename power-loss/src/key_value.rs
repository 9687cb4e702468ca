//! The test workload for key-value stores.

use std::{fmt::Display, mem, path::Path};

use crate::{
    implementation::{Implementation, Recorder},
    items::{Items, ReadError, describe},
    notes::note_call,
    random::Random,
};

/// How many keys are written. They are few, so that most writes replace something.
const KEYS: u64 = 6;

/// A store for keys and values, by its functions.
pub(crate) struct KeyValue<O, W, R> {
    pub(crate) open: O,
    pub(crate) write: W,
    pub(crate) read: R,
}

impl<S, O, W, R, V, E, F, G> Implementation for KeyValue<O, W, R>
where
    O: Fn(&Path) -> Result<S, E>,
    W: Fn(&mut S, &str, &[u8]) -> Result<(), F>,
    R: Fn(&mut S, &str) -> Result<Option<V>, G>,
    V: AsRef<[u8]>,
    E: Display,
    F: Display,
    G: Display,
{
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String> {
        note_call("`open`");
        let mut store = (self.open)(folder).map_err(|error| error.to_string())?;
        for number in recorder.numbers() {
            let mut random = recorder.random(*number);
            let key = format!("key-{}", random.below(KEYS));
            let value = value(*number, &mut random);
            let what = format!("write {number}: {key} = {} bytes", value.len());
            let description = describe(&value);
            let changes = [(key.as_str(), Some(&*description))];
            // A store that has reported an error may be used again.
            _ = recorder.write(&what, &changes, || (self.write)(&mut store, &key, &value));
        }
        if !recorder.closes() {
            mem::forget(store);
        }
        Ok(())
    }

    fn read(&self, folder: &Path) -> Result<Items, ReadError> {
        note_call("`open`");
        let mut store = (self.open)(folder).map_err(|error| ReadError::DoesNotOpen(error.to_string()))?;
        let mut items = Items::new();
        for key in (0..KEYS).map(|number| format!("key-{number}")) {
            note_call(&format!("`read` of {key}"));
            let value = (self.read)(&mut store, &key)
                .map_err(|error| ReadError::Wrong(format!("reading {key}: {error}")))?;
            if let Some(value) = value {
                items.insert(key, describe(value.as_ref()));
            }
        }
        mem::forget(store);
        Ok(items)
    }
}

/// A value that nothing else looks like: the number of its write, and letters that do not compress
/// well. Some are longer than a page.
fn value(number: u64, random: &mut Random) -> Vec<u8> {
    let length = match random.below(8) {
        0 => 5_000 + random.below(10_000),
        1 | 2 => 500 + random.below(3_000),
        _ => random.below(200),
    };
    let letters = (0..length).map(|_| b'a' + random.below(26) as u8);
    format!("value of write {number}: ").into_bytes().into_iter().chain(letters).collect()
}
