//! An example application built on openraft: a key-value store for strings that keeps its
//! [log](log_store) and [state machine](state_machine) in files.
//!
//! It contains one deliberate bug, which the test detects. Enable the `fixed` feature to fix it.

pub mod log_store;
pub mod state_machine;

use std::{
    io::{self, ErrorKind, Write},
    path::Path,
};

use serde::{Serialize, de::DeserializeOwned};
// Only this line makes the storage testable: a real program uses `std::fs`.
use wavetank_fs as fs;

/// Reads a file, if it exists.
fn load<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Writes a file completely or not at all.
fn save(path: &Path, content: &impl Serialize) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = fs::File::create(&new)?;
    file.write_all(&serde_json::to_vec(content)?)?;
    file.sync_all()?;
    fs::rename(new, path)?;
    // The new name is durable only when the folder is synced.
    let folder = path.parent().ok_or(ErrorKind::InvalidInput)?;
    if cfg!(feature = "fixed") { fs::File::open(folder)?.sync_all() } else { Ok(()) }
}
