//! What is tested: something that writes, and reads back what must be there.

use std::{fmt::Display, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    items::{Items, ReadError},
    notes::Note,
    random::Random,
};

/// A kind of store. [`PowerLoss::new`](crate::PowerLoss::new) has one for keys and values; others
/// can be brought with [`PowerLoss::of`](crate::PowerLoss::of).
///
/// Both functions are called in a process of their own, whose current folder is that of the store.
pub trait Implementation {
    /// Opens the store in this folder and makes the writes that the recorder asks for.
    ///
    /// # Errors
    /// When it does not open.
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String>;

    /// Opens the store in this folder and returns everything that it holds.
    ///
    /// # Errors
    /// When it does not open, or when something is wrong in it.
    fn read(&self, folder: &Path) -> Result<Items, ReadError>;
}

/// Says which writes to make, and records what became of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorder {
    pub(crate) seed: u64,
    pub(crate) numbers: Vec<u64>,
    pub(crate) closes: bool,
}

/// What a write changes: the name of each item and its new content, or `None` if it is removed.
pub type Changes<'a> = &'a [(&'a str, Option<&'a str>)];

impl Recorder {
    /// The writes to make, by their numbers.
    pub fn numbers(&self) -> &[u64] {
        &self.numbers
    }

    /// A generator for the content of a write. It is the same each time.
    pub fn random(&self, number: u64) -> Random {
        Random::new(self.seed, number)
    }

    /// Whether the store is closed after the last write. Otherwise its process is killed.
    pub fn closes(&self) -> bool {
        self.closes
    }

    /// Makes a write: says what it changes, calls `write`, and records whether that was
    /// acknowledged. After a power loss in between, the store must hold all changes or none.
    ///
    /// # Errors
    /// That of `write`.
    pub fn write<E: Display>(
        &self,
        what: &str,
        changes: Changes<'_>,
        write: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        self.write_in_parts(what, &[changes], write)
    }

    /// The same for a write that may be there in part: each part only with all before it.
    ///
    /// # Errors
    /// That of `write`.
    pub fn write_in_parts<E: Display>(
        &self,
        what: &str,
        parts: &[Changes<'_>],
        write: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        let owned = |changes: &Changes<'_>| {
            changes.iter().map(|(name, content)| ((*name).to_owned(), content.map(str::to_owned))).collect()
        };
        Note::Begins { what: what.to_owned(), parts: parts.iter().map(owned).collect() }.send();
        let written = write();
        let result = match &written {
            Ok(()) => Note::Acknowledged,
            Err(error) => Note::Failed(error.to_string()),
        };
        result.send();
        written
    }
}
