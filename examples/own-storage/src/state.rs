//! Stores a state machine's state, along with the index of the last log entry applied to it.

use std::{io, path::Path};

use crate::Folder;

/// A state machine's state, stored in a folder.
#[derive(Debug)]
pub struct StateStore(Folder);

impl StateStore {
    /// Opens the store in `folder`. Returns the store, the index of the last applied entry, and the
    /// state. In a new store, the state is empty and the index is 0.
    pub fn open(folder: impl AsRef<Path>) -> io::Result<(Self, u64, Vec<u8>)> {
        let folder = Folder::open(folder)?;
        let mut state = folder.read("state")?.unwrap_or_default();
        let index = if cfg!(feature = "fixed") {
            state.drain(..state.len().min(8)).collect()
        } else {
            folder.read("index")?.unwrap_or_default()
        };
        Ok((Self(folder), index.try_into().map_or(0, u64::from_le_bytes), state))
    }

    /// Replaces the stored state and its last applied index.
    pub fn save(&self, index: u64, state: &[u8]) -> io::Result<()> {
        let index = index.to_le_bytes();
        if cfg!(feature = "fixed") {
            self.0.replace("state", &[&index, state].concat())?;
        } else {
            self.0.replace("index", &index)?;
            self.0.replace("state", state)?;
        }
        self.0.sync()
    }
}
