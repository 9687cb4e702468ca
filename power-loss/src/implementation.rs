//! The interface to the store under test, which writes data and reads it back.

use std::{fmt::Display, path::Path};

use serde::{Deserialize, Serialize};

use crate::{
    items::{Items, ReadError},
    notes::Note,
    random::Random,
};

/// A store under test. [`PowerLoss::new`](crate::PowerLoss::new) provides an implementation for
/// key-value stores. To test any other kind of store, implement this trait and pass it to
/// [`PowerLoss::of`](crate::PowerLoss::of).
///
/// Each method is called in a separate subprocess, whose working directory is the store's folder.
pub trait Implementation {
    /// Opens the store in `folder` and performs the writes that the recorder requests.
    ///
    /// # Errors
    /// Returns an error if the store cannot be opened.
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String>;

    /// Opens the store in `folder` and returns all of its contents.
    ///
    /// # Errors
    /// Returns an error if the store cannot be opened or its contents are invalid.
    fn read(&self, folder: &Path) -> Result<Items, ReadError>;
}

/// Specifies which writes to perform, and records the outcome of each one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorder {
    pub(crate) seed: u64,
    pub(crate) numbers: Vec<u64>,
    pub(crate) closes: bool,
}

/// The changes that a write makes. Each entry holds the name of an item and its new content, or
/// `None` if the item is removed.
pub type Changes<'a> = &'a [(&'a str, Option<&'a str>)];

impl Recorder {
    /// Returns the numbers that identify the writes to perform.
    pub fn numbers(&self) -> &[u64] {
        &self.numbers
    }

    /// Returns a random number generator for the content of the given write. It produces the same
    /// sequence every time.
    pub fn random(&self, number: u64) -> Random {
        Random::new(self.seed, number)
    }

    /// Returns `true` if the store should be closed after the last write. Otherwise, its process is
    /// killed with the store still open.
    pub fn closes(&self) -> bool {
        self.closes
    }

    /// Performs an atomic write: records the changes, calls `write`, and records whether the store
    /// acknowledged it. If power is lost during the write, the store must contain either all of the
    /// changes or none of them.
    ///
    /// # Errors
    /// Returns any error returned by `write`.
    pub fn write<E: Display>(
        &self,
        what: &str,
        changes: Changes<'_>,
        write: impl FnOnce() -> Result<(), E>,
    ) -> Result<(), E> {
        self.write_in_parts(what, &[changes], write)
    }

    /// Like [`write`](Self::write), but for a write that may be partially applied. After a power
    /// loss, the store may contain any prefix of `parts`.
    ///
    /// # Errors
    /// Returns any error returned by `write`.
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
