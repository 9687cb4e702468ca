//! Tests the log store below a Raft that is known to be correct, with crashes and power losses.

use std::io;

use own_storage::LogStore;
use power_loss::{Failure, FileSystem, PowerLoss};
use wavetank::{
    Harness, Storage,
    process::{
        Persist, Recovered, message,
        raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Term},
    },
};

struct Store(LogStore);

impl Storage for Store {
    const NAME: &'static str = "own-storage";

    fn open() -> io::Result<(Self, Recovered)> {
        let (store, entries) = LogStore::open("raft")?;
        let entry = |(term, payload): (u64, Vec<u8>)| {
            Ok(Entry { term: Term(term), payload: message::decode(&payload).map_err(io::Error::other)? })
        };
        let entries = entries.into_iter().map(entry).collect::<io::Result<_>>()?;
        let (term, vote) = store.vote()?;
        let recovered = Recovered {
            hard_state: HardState::recovered(Term(term), vote.and_then(NodeId::new)),
            commit: LogIndex(0),
            snapshot: None,
            log: LogSlice::new(EntryId::ORIGIN, entries).map_err(io::Error::other)?,
        };
        Ok((Self(store), recovered))
    }

    fn append(&mut self, write: &Persist) -> io::Result<()> {
        if let Some(state) = &write.hard_state {
            self.0.save_vote(state.term().0, state.vote().map(NodeId::number))?;
        }
        if let Some(entries) = &write.entries {
            let stored = entries.entries().iter();
            let stored = stored.map(|entry| (entry.term.0, message::encode(&entry.payload).to_vec()));
            self.0.append(entries.first_index().0, &stored.collect::<Vec<_>>())?;
        }
        Ok(())
    }
}

fn harness() -> Harness {
    Harness::storage::<Store>().seeds(0..200)
}

/// With the bug, the test below would fail. The repository's own tests have to pass, so this one
/// expects the failure, and `--nocapture` shows it.
#[cfg(not(feature = "fixed"))]
#[test]
fn the_bug_is_found() {
    use wavetank::Failure;

    match harness().try_run() {
        Err(failure @ (Failure::Run(_) | Failure::Scenario(_))) => println!("{failure}"),
        Err(failure) => panic!("the test has failed for another reason: {failure}"),
        Ok(_) => {
            panic!("every history passed: if you have mended the bug, run `cargo test --features fixed`")
        }
    }
}

#[cfg(feature = "fixed")]
#[test]
fn the_store_keeps_what_it_is_given() {
    harness().run();
}

/// The same store on real files. This needs no simulator, and the store may use `std::fs`. Like the
/// simulator's disks, ext4 keeps a new folder that was synced, though its parent was not.
#[test]
#[ignore = "needs FUSE"]
fn real_files_show_the_bug_as_well() {
    match PowerLoss::storage::<Store>().file_system(FileSystem::Ext4).try_run() {
        Err(Failure::Damaged(damaged)) if cfg!(not(feature = "fixed")) => println!("{damaged}"),
        Ok(_) if cfg!(feature = "fixed") => (),
        other => panic!("{other:?}"),
    }
}
