//! The data of a snapshot, as a Raft gets it.
//!
//! The Raft stores and sends this data itself. It contains the last entry and the members in addition to
//! the state machine, so any server can install it, and can tell whether it belongs to the index that the
//! Raft shows.

use std::borrow::Cow;

use bytes::Bytes;
use raft_types::{Configuration, EntryId, SnapshotHandle, SnapshotMeta};

use super::state::Snapshot;
use crate::{
    abort::{Abort, Broken},
    adapter::StoredSnapshot,
    message,
};

pub(super) fn pack(meta: &SnapshotMeta, state: &[u8]) -> Snapshot<'static> {
    let data = message::encode(&(meta.last, &meta.configuration, state));
    Snapshot { index: meta.last.index.0, term: meta.last.term.0, data: Cow::Owned(data.into()) }
}

/// Reads a snapshot that a Raft has stored. Data that does not belong to it ends the run.
pub(super) fn unpack(snapshot: &Snapshot<'_>) -> StoredSnapshot {
    let shown = snapshot.last();
    let wrong = |what: String| -> ! {
        let message = format!("stored a snapshot up to {shown}, but {what}");
        Abort::broken(Broken::SnapshotData, message).raise()
    };
    let Ok((last, configuration, state)) =
        message::decode::<(EntryId, Configuration, Vec<u8>)>(&snapshot.data)
    else {
        wrong(format!("its {} bytes are not the data of any `Input::Compact`", snapshot.data.len()));
    };
    if last != shown {
        wrong(format!("its data is that of the snapshot up to {last}"));
    }
    let meta = SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) };
    StoredSnapshot { meta, bytes: Bytes::from(state) }
}
