//! Finds out whether a log store keeps the commit index.
//!
//! Raft does not require that. But the reference Raft needs it for membership changes, and would break its
//! own invariants above a correct store that leaves it out.

use std::{cell::RefCell, io, rc::Rc};

use wavetank_process::{
    Persist, Storage,
    fs::simulated::{self, disk::Files},
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, Payload, Term},
};

use crate::{cluster::panics, limits::watchdog::WatchedRun};

const TERM: Term = Term(1);

/// Whether the store forgets the commit index even without a crash. A store that loses it only in a crash
/// has a bug. So has one that fails here, and the runs report both.
pub(super) fn is_dropped_by<S: Storage>() -> bool {
    // A store that hangs is reported like a run that does.
    let _watched = WatchedRun::new(0);
    let files = Rc::new(RefCell::new(Files::default()));
    let recovered = panics::catch(|| simulated::enter(&files, commit_and_reopen::<S>));
    matches!(recovered, Ok(Ok(LogIndex(0))))
}

/// Appends two entries, commits the first, and returns the commit index that the store recovers.
fn commit_and_reopen<S: Storage>() -> io::Result<LogIndex> {
    let (mut store, _) = S::open()?;
    let hard_state = Some(HardState::recovered(TERM, None));
    store.append(&Persist { hard_state, ..entry_after(EntryId::ORIGIN) })?;
    store.append(&entry_after(EntryId { index: LogIndex(1), term: TERM }))?;
    drop(store);

    let (_, recovered) = S::open()?;
    Ok(recovered.commit)
}

/// A write that appends an entry, and commits all earlier ones.
fn entry_after(previous: EntryId) -> Persist {
    let entry = Entry { term: TERM, payload: Payload::Noop };
    let entries = LogSlice::new(previous, vec![entry]).expect("one entry is a log");
    Persist { hard_state: None, commit: previous.index, snapshot: None, entries: Some(entries) }
}
