//! Stores the results of long-running work in a folder so that a later process can resume it. Each
//! completed batch appends one line to a file, and incomplete lines are ignored. This way, no batch
//! is lost or counted twice, no matter when the process is killed. A lock ensures that only one
//! process writes to the folder at a time.

mod lock;

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
    path::{Path, PathBuf},
};

use serde::{Serialize, de::DeserializeOwned};

use super::mistake::Mistake;

/// Why results cannot be continued with another program.
pub(super) const CHANGED: &str = "this executable or the implementation under test was changed or built \
                                  differently, so its behavior may differ: pass a different folder to \
                                  --output";

/// The mistake that the results in a folder cannot be used.
pub(super) fn problem(folder: &Path, problem: &str) -> Mistake {
    Mistake::new(format!("{}: {problem}", folder.display()))
}

/// Calls `add` with each line of the file `name` in a folder. Returns how many bytes these lines
/// have, without an incomplete one at the end.
///
/// # Errors
/// When the file cannot be read, and when `add` says why a line cannot be used.
pub(super) fn read<L: DeserializeOwned>(
    folder: &Path,
    name: &str,
    mut add: impl FnMut(L) -> Result<(), String>,
) -> Result<u64, Mistake> {
    let path = folder.join(name);
    let unreadable = |source: io::Error| Mistake::unreadable(&path, &source);
    let mut reader = BufReader::new(File::open(&path).map_err(unreadable)?);
    let (mut line, mut whole) = (Vec::new(), 0);
    loop {
        line.clear();
        reader.read_until(b'\n', &mut line).map_err(unreadable)?;
        if line.last() != Some(&b'\n') {
            return Ok(whole);
        }
        let parsed = serde_json::from_slice(&line).map_err(|error| format!("{name} is corrupted: {error}"));
        parsed.and_then(&mut add).map_err(|why| problem(folder, &why))?;
        whole += line.len() as u64;
    }
}

/// A file to which results are written.
pub(super) struct Journal {
    file: File,
    _lock: File,
    path: PathBuf,
}

impl Journal {
    /// Opens the file `name` in a folder, and creates both if necessary. Calls `add` with each line
    /// that the file has.
    ///
    /// # Errors
    /// When this fails, when another process writes to the folder, and when `add` says why a line
    /// cannot be used.
    pub(super) fn open<L: DeserializeOwned>(
        folder: &Path,
        name: &str,
        add: impl FnMut(L) -> Result<(), String>,
    ) -> Result<Self, Mistake> {
        let lock = lock::lock(folder)?;
        let path = folder.join(name);
        let unwritable = |source: io::Error| Mistake::unwritable(&path, &source);
        let file = File::options().append(true).create(true).open(&path).map_err(unwritable)?;
        // A line written after an incomplete one would be unreadable.
        let whole = read(folder, name, add)?;
        if file.metadata().map_err(unwritable)?.len() != whole {
            file.set_len(whole).map_err(unwritable)?;
        }
        Ok(Self { file, _lock: lock, path })
    }

    /// Writes the results of the next part.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(super) fn write(&mut self, line: &impl Serialize) -> Result<(), Mistake> {
        let line = serde_json::to_string(line).expect("results have only names and numbers") + "\n";
        let written = self.file.write_all(line.as_bytes());
        written.map_err(|source| Mistake::unwritable(&self.path, &source))
    }
}
