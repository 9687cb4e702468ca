//! A very simple Raft log store. Each entry is stored in its own file, and one more file holds the
//! term and vote. The [state machine](state) is also stored in files.
//!
//! The log store and the state machine each contain one deliberate bug, which the tests detect.
//! Enable the `fixed` feature to fix both.

pub mod state;

use std::{
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
};

// Only this line makes the store testable: a real program uses `std::fs`.
use wavetank_fs as fs;

/// A log entry: the term of the leader that created it, and the payload.
pub type Entry = (u64, Vec<u8>);

/// A Raft log stored in a folder.
#[derive(Debug)]
pub struct LogStore {
    folder: Folder,
    /// The index of the last entry. The first one has index 1.
    last: u64,
}

impl LogStore {
    /// Opens the log in `folder`, creating it if necessary. Returns the store and its entries.
    pub fn open(folder: impl AsRef<Path>) -> io::Result<(Self, Vec<Entry>)> {
        let mut store = Self { folder: Folder::open(folder)?, last: 0 };
        let mut entries = Vec::new();
        while let Some(bytes) = store.folder.read(&format!("entry-{}", store.last + 1))? {
            let (term, payload) = bytes.split_first_chunk().ok_or(ErrorKind::InvalidData)?;
            entries.push((u64::from_le_bytes(*term), payload.to_vec()));
            store.last += 1;
        }
        // An earlier process may have been killed before it synced the folder. What was read here
        // has to be durable.
        store.folder.sync()?;
        Ok((store, entries))
    }

    /// Returns the stored term and the vote cast in that term.
    pub fn vote(&self) -> io::Result<(u64, Option<u64>)> {
        let Some(bytes) = self.folder.read("vote")? else { return Ok((0, None)) };
        let text = String::from_utf8(bytes).map_err(|_| ErrorKind::InvalidData)?;
        let (term, vote) = text.split_once(' ').ok_or(ErrorKind::InvalidData)?;
        Ok((term.parse().map_err(|_| ErrorKind::InvalidData)?, vote.parse().ok()))
    }

    /// Saves the term and the vote.
    pub fn save_vote(&mut self, term: u64, vote: Option<u64>) -> io::Result<()> {
        let vote = vote.map_or("nobody".to_owned(), |vote| vote.to_string());
        self.folder.replace("vote", format!("{term} {vote}").as_bytes())?;
        self.folder.sync()
    }

    /// Replaces all entries from index `first` onwards with `entries`.
    pub fn append(&mut self, first: u64, entries: &[Entry]) -> io::Result<()> {
        if cfg!(feature = "fixed") {
            self.remove_from(first)?;
        }
        for (index, (term, payload)) in (first..).zip(entries) {
            self.folder.replace(&format!("entry-{index}"), &[&term.to_le_bytes()[..], payload].concat())?;
        }
        let next = first + entries.len() as u64;
        self.remove_from(next)?;
        self.last = next - 1;
        self.folder.sync()
    }

    /// Removes the entries from this one on, the last one first.
    fn remove_from(&mut self, first: u64) -> io::Result<()> {
        while first <= self.last {
            fs::remove_file(self.folder.0.join(format!("entry-{}", self.last)))?;
            self.last -= 1;
        }
        Ok(())
    }
}

/// A folder with small files.
#[derive(Debug)]
struct Folder(PathBuf);

impl Folder {
    fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        fs::create_dir_all(&path)?;
        Ok(Self(path.as_ref().to_owned()))
    }

    fn read(&self, name: &str) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self.0.join(name)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Writes a file completely or not at all.
    fn replace(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let new = self.0.join("new");
        let mut file = fs::File::create(&new)?;
        file.write_all(bytes)?;
        file.sync_all()?;
        fs::rename(new, self.0.join(name))
    }

    fn sync(&self) -> io::Result<()> {
        fs::File::open(&self.0)?.sync_all()
    }
}
