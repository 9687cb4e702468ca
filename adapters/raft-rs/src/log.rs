//! Converts log entries between raft-rs and wavetank types.

use bytes::Bytes;
use protobuf::Message as _;
use raft::{
    GetEntriesContext, RaftLog,
    eraftpb::{self, EntryType},
};
use raft_types::{ConfChange, Entry, EntryId, LogIndex, LogSlice, Payload, Term};
use wavetank_process::Committed;

use crate::{members, storage::MemoryStorage};

/// Translates the crate's entries after `prev`, which must be contiguous.
pub(crate) fn log_slice(prev: EntryId, entries: &[eraftpb::Entry]) -> Result<LogSlice, String> {
    let convert = |entry: &eraftpb::Entry| Ok(Entry { term: Term(entry.term), payload: payload(entry)? });
    let converted = entries.iter().map(convert).collect::<Result<_, String>>()?;
    let slice = LogSlice::checked(prev, converted).map_err(|error| error.to_string())?;
    for (entry, (id, _)) in entries.iter().zip(slice.iter()) {
        if entry.index != id.index.0 {
            return Err(format!("found an entry with index {} where {id} was expected", entry.index));
        }
    }
    Ok(slice)
}

/// The entry before the first one, and the entries after `index`: all of them if the log begins
/// later.
pub(crate) fn behind(log: &RaftLog<MemoryStorage>, index: LogIndex) -> (EntryId, LogSlice) {
    let id = |index| EntryId::new(log.term(index).expect("it is kept"), index);
    let base = log.first_index() - 1;
    let from = index.0.clamp(base, log.last_index());
    let entries = log.entries(from + 1, None, GetEntriesContext::empty(false)).expect("they are kept");
    (id(base), log_slice(id(from), &entries).expect("a log of the crate"))
}

fn payload(entry: &eraftpb::Entry) -> Result<Payload, String> {
    match change(entry) {
        Some(change) => Ok(Payload::ConfChange(Box::new(change?))),
        None => Ok(command(entry).map_or(Payload::Noop, Payload::Command)),
    }
}

/// The command in an entry. The crate's own entries have no data.
fn command(entry: &eraftpb::Entry) -> Option<Bytes> {
    let is_command = entry.entry_type == EntryType::EntryNormal && !entry.data.is_empty();
    is_command.then(|| entry.data.clone())
}

/// The membership change in an entry, if it is one.
///
/// # Errors
/// When the change cannot be read.
pub(crate) fn change(entry: &eraftpb::Entry) -> Option<Result<ConfChange, String>> {
    match entry.entry_type {
        EntryType::EntryNormal => None,
        EntryType::EntryConfChange => {
            Some(Err("membership changes in the legacy format are not supported".to_owned()))
        }
        EntryType::EntryConfChangeV2 => Some(members::change_in(&entry.data)),
    }
}

/// An entry that is to be applied.
pub(crate) fn committed(entry: &eraftpb::Entry) -> Committed {
    Committed { id: EntryId::new(entry.term, entry.index), command: command(entry) }
}

/// Translates a recovered entry to the crate's type.
pub(crate) fn recovered((id, entry): (EntryId, &Entry)) -> eraftpb::Entry {
    let (entry_type, data) = match &entry.payload {
        Payload::Noop => (EntryType::EntryNormal, Bytes::new()),
        Payload::Command(bytes) => (EntryType::EntryNormal, bytes.clone()),
        Payload::ConfChange(change) => {
            let change = members::change_of_crate(change).expect("this adapter has written no other");
            let data = change.write_to_bytes().expect("every required field is set");
            (EntryType::EntryConfChangeV2, data.into())
        }
    };
    eraftpb::Entry { term: id.term.0, index: id.index.0, entry_type, data, ..eraftpb::Entry::default() }
}
