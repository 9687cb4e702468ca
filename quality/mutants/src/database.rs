//! A key-value store that is saved to a file after each command. Bugs whose names start with
//! `database-` modify either this store or the replica code that uses a database.

use std::io::{self, ErrorKind, Write as _};

use bytes::Bytes;
use wavetank::{
    kv::Kv,
    process::{Database, RequestId, StateMachine as _, fs, raft_core::LogIndex},
};

/// The store.
#[derive(Debug)]
pub(crate) struct SavedKv(Kv);

impl SavedKv {
    /// Saves the state with the index of its last entry.
    fn save(&self, index: LogIndex) -> io::Result<()> {
        let state = self.0.snapshot();
        replace("state", &[&index.0.to_le_bytes()[..], &state].concat())
    }
}

/// Writes a file completely or not at all.
fn replace(name: &str, bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::File::create("new")?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename("new", name)?;
    fs::File::open(".")?.sync_all()
}

impl Database for SavedKv {
    const NAME: &'static str = "database";

    fn open() -> io::Result<(Self, LogIndex)> {
        let mut kv = Kv::default();
        let saved = match fs::read("state") {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok((Self(kv), LogIndex(0))),
            saved => saved?,
        };
        let (index, state) = saved.split_first_chunk().ok_or(ErrorKind::InvalidData)?;
        let index = LogIndex(u64::from_le_bytes(*index));
        kv.restore(state).map_err(io::Error::other)?;
        Ok((Self(kv), index))
    }

    fn apply(&mut self, index: LogIndex, id: RequestId, command: &[u8]) -> io::Result<Bytes> {
        let reply = self.0.apply(id, command);
        self.save(index)?;
        Ok(reply)
    }

    fn snapshot(&self) -> io::Result<Bytes> {
        Ok(self.0.snapshot())
    }

    fn restore(&mut self, index: LogIndex, snapshot: &[u8]) -> io::Result<()> {
        self.0.restore(snapshot).map_err(io::Error::other)?;
        self.save(index)
    }
}
