//! Log stores for a Raft.

use std::{
    fs::{self, File},
    io,
};

use power_loss::PowerLoss;
use wavetank_process::{
    Persist, Recovered, Storage,
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Payload, Term},
};

use super::stores::tried;

/// Keeps each entry in a file, and term and vote in another one.
struct Entries<const REMOVES_FIRST: bool> {
    last: u64,
}

fn save(name: &str, bytes: &[u8]) -> io::Result<()> {
    fs::write("new", bytes)?;
    File::open("new")?.sync_all()?;
    fs::rename("new", name)?;
    sync_folder()
}

fn sync_folder() -> io::Result<()> {
    File::open(".")?.sync_all()
}

/// A term, and what belongs to it.
fn load(name: &str) -> Option<(Term, Vec<u8>)> {
    let bytes = fs::read(name).ok()?;
    let (term, rest) = bytes.split_first_chunk()?;
    Some((Term(u64::from_le_bytes(*term)), rest.to_vec()))
}

impl<const REMOVES_FIRST: bool> Entries<REMOVES_FIRST> {
    fn remove_from(&mut self, first: u64) -> io::Result<()> {
        while first <= self.last {
            fs::remove_file(self.last.to_string())?;
            sync_folder()?;
            self.last -= 1;
        }
        Ok(())
    }
}

impl<const REMOVES_FIRST: bool> Storage for Entries<REMOVES_FIRST> {
    const NAME: &'static str = "entries";

    fn open() -> io::Result<(Self, Recovered)> {
        let entry = |(term, bytes): (Term, Vec<u8>)| Entry { term, payload: Payload::Command(bytes.into()) };
        let entries: Vec<_> = (1_u64..).map_while(|index| load(&index.to_string())).map(entry).collect();
        sync_folder()?;
        let (term, vote) = load("vote").unwrap_or((Term(0), vec![0]));
        let store = Self { last: entries.len() as u64 };
        let recovered = Recovered {
            hard_state: HardState::recovered(term, NodeId::new(vote[0].into())),
            commit: LogIndex(0),
            snapshot: None,
            log: LogSlice::new(EntryId::ORIGIN, entries).map_err(io::Error::other)?,
        };
        Ok((store, recovered))
    }

    fn append(&mut self, write: &Persist) -> io::Result<()> {
        if let Some(state) = &write.hard_state {
            let vote = state.vote().map_or(0, NodeId::number) as u8;
            save("vote", &[&state.term().0.to_le_bytes()[..], &[vote]].concat())?;
        }
        let Some(entries) = &write.entries else { return Ok(()) };
        let first = entries.first_index().0;
        if REMOVES_FIRST {
            self.remove_from(first)?;
        }
        for (entry, index) in entries.entries().iter().zip(first..) {
            let Payload::Command(command) = &entry.payload else { continue };
            save(&index.to_string(), &[&entry.term.0.to_le_bytes()[..], command].concat())?;
        }
        let next = first + entries.entries().len() as u64;
        self.remove_from(next)?;
        self.last = next - 1;
        Ok(())
    }
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_store_that_removes_old_entries_first_passes() {
    let result = tried(&PowerLoss::storage::<Entries<true>>().power_losses(80));
    result.unwrap_or_else(|damaged| panic!("{damaged}"));
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_store_that_mixes_old_and_new_entries_is_found() {
    let found = tried(&PowerLoss::storage::<Entries<false>>().power_losses(2_000));
    found.expect_err("a new entry stands before an old one");
}
