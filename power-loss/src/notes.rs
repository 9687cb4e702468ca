//! Messages from the store's process to the test, written as JSON lines to a file that the test
//! provides.
//!
//! The messages are recorded in the same sequence as the disk changes, so the test knows which
//! writes were acknowledged before a power loss.

use std::{
    fs::File,
    io::{self, Write as _},
    path::Path,
    sync::OnceLock,
};

use serde::{Deserialize, Serialize};

use crate::items::{Change, Items, ReadError};

/// The file that takes the notes of this process. A test itself has none.
static FILE: OnceLock<File> = OnceLock::new();

/// Begins to take notes in a file that exists.
pub(crate) fn begin(file: &Path) -> io::Result<()> {
    let file = File::options().write(true).open(file)?;
    FILE.set(file).map_err(|_| io::Error::other("this process has already opened its notes file"))
}

/// Records which of the store's functions is about to be called, so that the report can name it if
/// the process crashes or hangs there. This is not needed for writes made through a
/// [`Recorder`](crate::Recorder).
pub fn note_call(function: &str) {
    Note::Calls(function.to_owned()).send();
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Note {
    /// The process has come to the test that has started it.
    Reached,
    /// This is called next.
    Calls(String),
    /// A write begins. What it does, and what it changes, in parts that are there one after the
    /// other.
    Begins { what: String, parts: Vec<Vec<Change>> },
    /// The write has succeeded.
    Acknowledged,
    /// The write has failed with this error.
    Failed(String),
    /// Everything that the store holds, or why it could not be read.
    Found(Result<Items, ReadError>),
    /// The process has done its task.
    Done,
}

impl Note {
    /// Tells the test, if there is one.
    pub(crate) fn send(&self) {
        // JSON has no line ends of its own.
        let line = serde_json::to_string(self).expect("a note has nothing that JSON cannot express") + "\n";
        // Without its notes the process proves nothing, so it ends.
        FILE.get().map_or(Ok(()), |mut file| file.write_all(line.as_bytes())).expect("the test takes notes");
    }
}
