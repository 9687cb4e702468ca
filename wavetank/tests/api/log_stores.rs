//! A log store gets membership changes only if it keeps the commit index.

use std::io;

use wavetank::{
    Amount, FaultModel, Harness, Storage,
    process::{
        Persist, Recovered, fs, message,
        raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice},
    },
};
use wavetank_sim::checking::invariants;

/// A correct store, in which each write replaces one file.
struct OneFile<const KEEPS_COMMIT: bool> {
    hard_state: HardState,
    entries: Vec<Entry>,
}

impl<const KEEPS_COMMIT: bool> Storage for OneFile<KEEPS_COMMIT> {
    const NAME: &'static str = "one-file";

    fn open() -> io::Result<(Self, Recovered)> {
        let (hard_state, commit, entries): (_, _, Vec<Entry>) = match fs::read("log") {
            Ok(bytes) => message::decode(&bytes).map_err(io::Error::other)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => Default::default(),
            Err(error) => return Err(error),
        };
        fs::File::open(".")?.sync_all()?;
        let log = LogSlice::new(EntryId::ORIGIN, entries.clone()).map_err(io::Error::other)?;
        Ok((Self { hard_state, entries }, Recovered { hard_state, commit, snapshot: None, log }))
    }

    fn append(&mut self, write: &Persist) -> io::Result<()> {
        self.hard_state = write.hard_state.unwrap_or(self.hard_state);
        if let Some(new) = &write.entries {
            self.entries.truncate(new.prev().index.0 as usize);
            self.entries.extend_from_slice(new.entries());
        }
        let commit = if KEEPS_COMMIT { write.commit } else { LogIndex(0) };
        fs::write("log.new", message::encode(&(self.hard_state, commit, &self.entries)))?;
        fs::File::open("log.new")?.sync_all()?;
        fs::rename("log.new", "log")?;
        fs::File::open(".")?.sync_all()
    }
}

/// The number of membership changes in a passing test with restarts.
fn changes_of<S: Storage>() -> u64 {
    let model = FaultModel {
        changes: Amount::exactly(4),
        crashes: Amount::exactly(8),
        ..FaultModel::without_faults()
    };
    let harness = Harness::storage::<S>().faults(model).quiet();
    invariants::checks().fold(harness, Harness::allow_idle).seeds(0..4).run().changes
}

#[test]
fn a_store_without_the_commit_index_passes_without_membership_changes() {
    assert_eq!(changes_of::<OneFile<false>>(), 0);
}

#[test]
fn a_store_with_the_commit_index_gets_membership_changes() {
    assert_ne!(changes_of::<OneFile<true>>(), 0);
}
