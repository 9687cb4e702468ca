//! An adapter for the log stores that wavetank's `Harness::storage` accepts.

use std::{io, marker::PhantomData, path::Path};

use wavetank_process::{
    Persist, Recovered, Storage,
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Payload, Term},
};

use crate::{
    implementation::{Implementation, Recorder},
    items::{Items, ReadError},
    notes::note_call,
    raft_log::{RaftLog, RaftWrite},
};

/// A log store for a Raft.
pub(crate) struct LogStore<S>(pub(crate) PhantomData<fn() -> S>);

impl<S: Storage> Implementation for LogStore<S> {
    fn write(&self, _: &Path, recorder: &Recorder) -> Result<(), String> {
        let (mut store, mut log) = open::<S>()?;
        log.write_all(recorder, |write, terms| store.append(&persist(write, terms)?));
        if !recorder.closes() {
            std::mem::forget(store);
        }
        Ok(())
    }

    fn read(&self, _: &Path) -> Result<Items, ReadError> {
        let (store, log) = open::<S>().map_err(ReadError::DoesNotOpen)?;
        std::mem::forget(store);
        log.checked()
    }
}

/// Opens the store in the current folder.
fn open<S: Storage>() -> Result<(S, RaftLog), String> {
    note_call("`Storage::open`");
    let (store, Recovered { hard_state, log, .. }) = S::open().map_err(|error| error.to_string())?;
    let content = |entry: &Entry| match &entry.payload {
        Payload::Command(command) => (entry.term.0, command.to_vec()),
        other => (entry.term.0, format!("{other:?}").into_bytes()),
    };
    let entries = log.entries().iter().map(content).collect();
    let vote = hard_state.vote().map(NodeId::number);
    Ok((store, RaftLog { term: hard_state.term().0, vote, entries, is_blank: false }))
}

/// The write, which follows entries of these terms.
fn persist(write: &RaftWrite, terms: &[u64]) -> io::Result<Persist> {
    let before = write.first - 1;
    let term = before.checked_sub(1).map_or(0, |index| terms[index as usize]);
    let entry = |(term, content): &(u64, Vec<u8>)| Entry {
        term: Term(*term),
        payload: Payload::Command(content.clone().into()),
    };
    let previous = EntryId { term: Term(term), index: LogIndex(before) };
    let entries =
        LogSlice::checked(previous, write.entries.iter().map(entry).collect()).map_err(io::Error::other)?;
    Ok(Persist {
        hard_state: write
            .vote
            .map(|(term, vote)| HardState::recovered(Term(term), vote.and_then(NodeId::new))),
        commit: LogIndex(0),
        snapshot: None,
        entries: (!entries.is_empty()).then_some(entries),
    })
}
