//! Describes the damage to a store after a power loss, and the events that led to it.

use crate::{
    disk::Disk,
    items::{Difference, Expected, ReadError},
    recording::{End, Recording},
};

/// The store has lost something.
#[derive(Clone, Debug)]
pub(crate) struct Damage {
    pub(crate) problem: Problem,
    /// What the store's processes did, and how each of them ended.
    pub(crate) processes: Vec<(Recording, End)>,
    /// The disk on which the problem shows when the store is opened.
    pub(crate) disk: Disk,
    pub(crate) expected: Expected,
}

/// What is wrong with a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Problem {
    /// It holds something else than it should.
    Lost(Difference),
    /// It does not open, or reading it fails.
    Unreadable(ReadError),
    /// Its process crashes or hangs.
    Ends(String),
    /// It holds something else than the last time, though nothing was written.
    Changed(String),
}

impl Problem {
    /// What is wrong, in a few words and exactly.
    pub(crate) fn describe(&self) -> (&'static str, String) {
        match self {
            Self::Lost(Difference { details, is_partial: true }) => {
                ("an interrupted write was partially applied", details.clone())
            }
            Self::Lost(Difference { details, .. }) => ("an acknowledged write is missing", details.clone()),
            Self::Unreadable(ReadError::DoesNotOpen(error)) => ("the store fails to open", error.clone()),
            Self::Unreadable(ReadError::Wrong(error)) => {
                ("the store opens but cannot be read", error.clone())
            }
            Self::Ends(how) => ("the store crashes or hangs", format!("its process {how}")),
            Self::Changed(wrong) => ("data that the store had already recovered is gone", wrong.clone()),
        }
    }
}
