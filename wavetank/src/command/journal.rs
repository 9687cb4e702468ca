//! Stores the results of long-running work in a folder so that a later process can resume it. Each
//! completed batch appends one line of JSON to a file. A lock ensures that only one process writes to
//! the folder at a time.
//!
//! Invariant: a line is durable before the next one is written, and before its results are returned. So a
//! crash or a power loss damages at most the last line. It may be cut off, and any of its sectors may read as
//! zeros. Neither leaves valid JSON, so a line needs no checksum.

mod lock;

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    path::{Path, PathBuf},
};

use linearizability::printable::printable;
use serde::{Serialize, de::DeserializeOwned};
// These are the real files, except in the test that simulates power losses.
use wavetank_fs::{self as fs, File};

use super::mistake::Mistake;

/// Why results cannot be continued with another program.
pub(super) const CHANGED: &str = "this executable or the implementation under test was changed or built \
                                  differently, so its behavior may differ: pass a different folder to \
                                  --output";

/// How every line begins.
const LINE_START: &str = r#"{"implementation":"#;

/// The most bytes of a line. The largest lines, which a model check writes, have a few MiB.
const MAX_LINE_BYTES: u64 = 1 << 28;

/// The mistake that the results in a folder cannot be used.
pub(super) fn problem(folder: &Path, problem: &str) -> Mistake {
    Mistake::new(format!("{}: {problem}", folder.display()))
}

/// Whether these bytes may be what a power loss has left of a text with this beginning.
fn may_begin_with(bytes: &[u8], start: &str) -> bool {
    let written = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
    written.starts_with(start.as_bytes()) || start.as_bytes().starts_with(written)
}

/// Calls `add` with each intact line of the file `name` in a folder. Returns where the last of them ends.
///
/// # Errors
/// When the file cannot be read or is no journal, and when `add` says why a line cannot be used.
pub(super) fn read<L: DeserializeOwned>(
    folder: &Path,
    name: &str,
    mut add: impl FnMut(L) -> Result<(), String>,
) -> Result<u64, Mistake> {
    let path = folder.join(name);
    let unreadable = |source: io::Error| Mistake::unreadable(&path, &source);
    let mut reader = BufReader::new(File::open(&path).map_err(unreadable)?);
    let (mut line, mut position, mut intact) = (Vec::new(), 0, 0);
    let mut damaged = None;
    for number in 1_u64.. {
        line.clear();
        let length =
            reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line).map_err(unreadable)? as u64;
        position += length;
        if length == 0 {
            break;
        }
        if length == MAX_LINE_BYTES {
            let most = MAX_LINE_BYTES >> 20;
            let why = format!(
                "line {number} of {name} has {most} MiB or more: remove it, or use a different folder"
            );
            return Err(problem(folder, &why));
        }
        match serde_json::from_slice(&line) {
            Ok(parsed) if line.ends_with(b"\n") => add(parsed).map_err(|why| problem(folder, &why))?,
            _ if number == 1 && !may_begin_with(&line, LINE_START) => {
                return Err(problem(
                    folder,
                    &format!("wavetank has not written {name}: use a different folder"),
                ));
            }
            Err(error) if error.is_data() && !line.contains(&0) && line.ends_with(b"\n") => {
                return Err(problem(folder, &format!("line {number} of {name} is corrupted: {error}")));
            }
            Ok(_) | Err(_) => {
                damaged.get_or_insert(number);
                continue;
            }
        }
        intact = position;
        // Earlier versions did not sync each line, and disks have faults of their own.
        if let Some(number) = damaged.take() {
            let note = format!("note: line {number} of {} is damaged, and is ignored", path.display());
            _ = writeln!(anstream::stderr(), "{}", printable(&note));
        }
    }
    // The writer may not have synced its last line yet. A read-only file system may refuse, and has nothing to sync.
    _ = reader.get_ref().sync_data();
    Ok(intact)
}

/// A file to which results are written.
pub(super) struct Journal {
    file: File,
    _lock: std::fs::File,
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
        fs::create_dir_all(folder).map_err(|source| Mistake::unwritable(folder, &source))?;
        let lock = lock::lock(folder)?;
        let path = folder.join(name);
        let unwritable = |source: io::Error| Mistake::unwritable(&path, &source);
        let file = File::options().append(true).create(true).open(&path).map_err(unwritable)?;
        // A line written after an incomplete one would be unreadable.
        let intact = read(folder, name, add)?;
        if file.metadata().map_err(unwritable)?.len() != intact {
            // Without the sync, a power loss could mix sectors of the old line and the next one.
            file.set_len(intact).and_then(|()| file.sync_all()).map_err(unwritable)?;
        }
        // Any of these folders may be new. Some file systems cannot sync a folder, and some folders cannot be read.
        for above in Path::new(".").join(folder).ancestors() {
            _ = File::open(above).and_then(|above| above.sync_all());
        }
        Ok(Self { file, _lock: lock, path })
    }

    /// Writes the results of the next part, and waits until they are durable.
    ///
    /// # Errors
    /// When the file cannot be written. Nothing more may be written after that.
    pub(super) fn write(&mut self, line: &impl Serialize) -> Result<(), Mistake> {
        let line = serde_json::to_string(line).expect("results have only names and numbers") + "\n";
        debug_assert!(line.starts_with(LINE_START));
        let written = self.file.write_all(line.as_bytes()).and_then(|()| self.file.sync_data());
        written.map_err(|source| Mistake::unwritable(&self.path, &source))
    }
}
