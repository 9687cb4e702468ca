//! Stores the results of long-running work in a folder so that a later process can resume it. Each
//! completed batch appends one line to a file, and incomplete lines are ignored. This way, no batch
//! is lost or counted twice, no matter when the process is killed. A lock ensures that only one
//! process writes to the folder at a time.

mod lock;

use std::{
    env,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, Write as _},
    iter,
    path::{Path, PathBuf},
};

use serde::{Serialize, de::DeserializeOwned};
use wavetank_process::StateHasher;

use super::mistake::Mistake;

/// Why results cannot be continued with another program.
pub(super) const CHANGED: &str = "this executable or the implementation under test was changed or built \
                                  differently, so its behavior may differ: pass a different folder to \
                                  --output";

/// A digest of this program, which contains the built-in implementations, and of the files that
/// the command lines of others name.
///
/// # Errors
/// When one of these files cannot be read.
pub(super) fn build(programs: &[String]) -> Result<String, Mistake> {
    let lines = programs.iter().map(|program| wavetank_pipe::command_line(program));
    let words = lines.flat_map(|line| shlex::split(&line).unwrap_or_default());
    let files = words.map(PathBuf::from).filter(|path| path.is_file());
    let read = |path: PathBuf| fs::read(&path).map_err(|source| Mistake::unreadable(&path, &source));
    let this =
        env::current_exe().map_err(|source| Mistake::unreadable(Path::new("this executable"), &source))?;
    let all = iter::once(this).chain(files).map(read);
    Ok(digest(&all.collect::<Result<Vec<_>, _>>()?.concat()))
}

/// A digest of some bytes.
pub(super) fn digest(bytes: &[u8]) -> String {
    let mut hasher = StateHasher::default();
    hasher.add(&bytes);
    format!("{:032x}", hasher.digest())
}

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_that_was_edited_is_another_one() {
        let file = env::temp_dir().join(format!("wavetank build {}", std::process::id()));
        let digest = |text: &str| {
            fs::write(&file, text).expect("there is room");
            build(&[format!("python3 '{}' --fast", file.display())]).expect("it is there")
        };
        let digests = ["one", "two", "one"].map(digest);
        fs::remove_file(&file).expect("it is there");
        assert!(digests[0] == digests[2] && digests[0] != digests[1], "{digests:?}");
    }
}
