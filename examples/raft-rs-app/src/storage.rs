//! The on-disk log: a single file to which entries and hard states are appended.

use std::{
    io::{self, ErrorKind, Write},
    path::Path,
};

use protobuf::Message;
use raft::{
    eraftpb::{Entry, HardState},
    storage::MemStorage,
};
// Only this line makes the storage testable: a real program uses `std::fs`.
use wavetank_fs as fs;

/// A log that is kept both in memory and on disk.
pub struct DiskStorage {
    /// The in-memory log that the Raft node reads from. Clones share the same log.
    pub memory: MemStorage,
    file: fs::File,
}

const ENTRY: u8 = 1;
const HARD_STATE: u8 = 2;
/// The size of what a record begins with: its length and its checksum.
const HEADER: usize = 8;

impl DiskStorage {
    /// Opens the log in `folder`, or creates a new log for a cluster with the given voters.
    pub fn open(folder: &Path, voters: Vec<u64>) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let (path, new) = (folder.join("log"), folder.join("log.new"));
        let memory = MemStorage::new_with_conf_state((voters, vec![]));
        let bytes = if fs::exists(&path)? { fs::read(&path)? } else { Vec::new() };
        let mut end = 0;
        while let Some((kind, body)) = record(&bytes[end..]) {
            let invalid = |error| io::Error::new(ErrorKind::InvalidData, error);
            match *kind {
                ENTRY => {
                    let entry = Entry::parse_from_bytes(body).map_err(invalid)?;
                    memory.wl().append(&[entry]).map_err(io::Error::other)?;
                }
                _ => memory.wl().set_hardstate(HardState::parse_from_bytes(body).map_err(invalid)?),
            }
            end += HEADER + 1 + body.len();
        }
        // Leaves out a record that a power loss has torn. The others are written again, because they
        // may be only in a cache: after a failed sync, the next one may succeed without writing
        // them.
        let mut file = fs::File::create(&new)?;
        file.write_all(&bytes[..end])?;
        file.sync_all()?;
        fs::rename(new, path)?;
        fs::File::open(folder)?.sync_all()?;
        Ok(Self { memory, file })
    }

    /// Saves the entries and hard state from a `Ready`, blocking until they are durable.
    pub fn save(&mut self, entries: &[Entry], hard_state: Option<&HardState>) -> io::Result<()> {
        let mut records = Vec::new();
        for entry in entries {
            add_record(&mut records, ENTRY, entry)?;
        }
        if let Some(hard_state) = hard_state {
            add_record(&mut records, HARD_STATE, hard_state)?;
        }
        if !records.is_empty() {
            self.file.write_all(&records)?;
            self.file.sync_data()?;
        }
        self.memory.wl().append(entries).map_err(io::Error::other)?;
        if let Some(hard_state) = hard_state {
            self.memory.wl().set_hardstate(hard_state.clone());
        }
        Ok(())
    }

    /// Updates the commit index in memory. It is persisted with the next hard state.
    pub fn commit(&mut self, index: u64) {
        self.memory.wl().mut_hard_state().commit = index;
    }
}

fn add_record(records: &mut Vec<u8>, kind: u8, message: &impl Message) -> io::Result<()> {
    let mut content = vec![kind];
    message.write_to_vec(&mut content).map_err(io::Error::other)?;
    records.extend((content.len() as u32).to_le_bytes());
    records.extend(crc32fast::hash(&content).to_le_bytes());
    records.extend(content);
    Ok(())
}

/// The kind and the body of the first record in these bytes. `None` if the record is incomplete, or
/// if nothing was ever written there: such a place contains zeros, and the checksum of an empty
/// record is zero.
fn record(bytes: &[u8]) -> Option<(&u8, &[u8])> {
    let (header, rest) = bytes.split_first_chunk::<HEADER>()?;
    let number = |at: usize| u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let content = rest.get(..number(0) as usize)?;
    if crc32fast::hash(content) == number(4) { content.split_first() } else { None }
}
