//! The simplest correct log store: each write replaces one file.

use std::io;

use wavetank_process::{
    Persist, Recovered, Storage, fs, message,
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice},
};

#[derive(Default)]
struct OneFile {
    hard_state: HardState,
    commit: LogIndex,
    entries: Vec<Entry>,
}

impl Storage for OneFile {
    const NAME: &'static str = "one-file";

    fn open() -> io::Result<(Self, Recovered)> {
        let (hard_state, commit, entries): (_, _, Vec<Entry>) = match fs::read("log") {
            Ok(bytes) => message::decode(&bytes).map_err(io::Error::other)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Default::default(),
            Err(error) => return Err(error),
        };
        // A process that crashed after the rename may not have synced the directory.
        fs::File::open(".")?.sync_all()?;
        let log = LogSlice::new(EntryId::ORIGIN, entries.clone()).map_err(io::Error::other)?;
        Ok((Self { hard_state, commit, entries }, Recovered { hard_state, commit, snapshot: None, log }))
    }

    fn append(&mut self, write: &Persist) -> io::Result<()> {
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
        self.commit = write.commit;
        if let Some(new) = &write.entries {
            self.entries.truncate(new.prev().index.0 as usize);
            self.entries.extend_from_slice(new.entries());
        }
        fs::write("log.new", message::encode(&(self.hard_state, self.commit, &self.entries)))?;
        fs::File::open("log.new")?.sync_all()?;
        fs::rename("log.new", "log")?;
        fs::File::open(".")?.sync_all()
    }
}
