//! Tracks which snapshot files are in use and which can be overwritten.
//!
//! Invariants: a snapshot is synced before any record references it, and its file is not
//! overwritten until a record that references a later snapshot is durable. The snapshot referenced
//! by the on-disk log is therefore always intact.

use std::collections::VecDeque;

use bytes::Bytes;
use litemap::LiteMap;
use raft_types::EntryId;

use crate::{
    disk::{Request, RequestId, Response},
    snapshot_file::{self, SnapshotPlace, snapshot_file},
};

/// The snapshot files of an open log. There are as many as are in use at once, rarely more than
/// three.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SnapshotFiles {
    /// The files that no record names yet, by slot.
    unnamed: LiteMap<u64, Unnamed>,
    /// The file that the last record names.
    named: Option<u64>,
    /// The files that earlier records name, each with the number of the record that names another
    /// file instead.
    retired: VecDeque<(u64, u64)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Unnamed {
    last: EntryId,
    checksum: u32,
    /// The bytes that are not written yet, and their offset in the file.
    rest: Bytes,
    offset: u64,
    /// Everything before this offset is durable.
    synced: u64,
    stage: Stage,
}

/// How far the disk is with a snapshot. Once it is saved, it is durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Writing { id: RequestId },
    Syncing { id: RequestId },
    Saved,
}

/// After how many written bytes a file is synced. While the disk is busy with a sync, the log has
/// to wait.
const SYNC_EVERY: u64 = 4 << 20;

impl Unnamed {
    /// Writes the next piece.
    fn write_on(&mut self, slot: u64, submit: impl FnOnce(Request) -> RequestId) {
        let length = usize::try_from(snapshot_file::piece_at(self.offset)).unwrap_or(usize::MAX);
        let piece = self.rest.split_to(length.min(self.rest.len()));
        self.write(slot, piece, submit);
    }

    fn write(&mut self, slot: u64, piece: Bytes, submit: impl FnOnce(Request) -> RequestId) {
        let (file, offset) = (snapshot_file(slot), self.offset);
        self.offset += piece.len() as u64;
        self.stage = Stage::Writing { id: submit(Request::Write { file, offset, bytes: piece }) };
    }
}

impl SnapshotFiles {
    /// The files of a log that names this slot.
    pub(crate) fn continuing(named: Option<u64>) -> Self {
        Self { named, ..Self::default() }
    }

    /// Starts to write a snapshot into a file that is not in use.
    pub(crate) fn save(
        &mut self,
        last: EntryId,
        mut snapshot: Bytes,
        checksum: u32,
        submit: impl FnOnce(Request) -> RequestId,
    ) {
        let is_free = |slot: &u64| {
            !self.unnamed.contains_key(slot)
                && self.named != Some(*slot)
                && self.retired.iter().all(|(retired, _)| retired != slot)
        };
        let slot = (0..).find(is_free).expect("there are more numbers than files");
        let (first, checksum) = snapshot_file::begin(last, &mut snapshot, checksum);
        let stage = Stage::Writing { id: RequestId(0) };
        let mut file = Unnamed { last, checksum, rest: snapshot, offset: 0, synced: 0, stage };
        file.write(slot, first, submit);
        self.unnamed.insert(slot, file);
    }

    /// Handles an answer of the disk. Returns `None` if it does not belong to these files, and
    /// otherwise the snapshot that is durable now, if there is one.
    pub(crate) fn complete(
        &mut self,
        id: RequestId,
        response: &Response,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Option<Option<EntryId>> {
        let mut files = self.unnamed.iter_mut();
        let (slot, file) = files.find(|(_, file)| match file.stage {
            Stage::Writing { id: open } => open == id && *response == Response::Written,
            Stage::Syncing { id: open } => open == id && *response == Response::Synced,
            Stage::Saved => false,
        })?;
        if *response == Response::Synced {
            file.synced = file.offset;
            if file.rest.is_empty() {
                file.stage = Stage::Saved;
                return Some(Some(file.last));
            }
        }
        if file.rest.is_empty() || SYNC_EVERY <= file.offset - file.synced {
            let id = submit(Request::Sync { file: snapshot_file(*slot) });
            file.stage = Stage::Syncing { id };
        } else {
            file.write_on(*slot, submit);
        }
        Some(None)
    }

    /// The place of the snapshot of everything up to `last`, if it is durable and no record names
    /// it yet.
    pub(crate) fn saved(&self, last: EntryId) -> Option<SnapshotPlace> {
        self.unnamed.iter().find_map(|(&slot, file)| {
            let Unnamed { last: saved, checksum, stage, .. } = *file;
            (saved == last && stage == Stage::Saved).then_some(SnapshotPlace { slot, checksum })
        })
    }

    /// Frees the file of a durable snapshot that no record will name.
    pub(crate) fn discard(&mut self, last: EntryId) {
        self.unnamed.retain(|_, file| file.last != last || file.stage != Stage::Saved);
    }

    /// Notes that the record with this number names the snapshot in this slot.
    pub(crate) fn name(&mut self, slot: u64, number: u64) {
        self.unnamed.remove(&slot);
        if let Some(before) = self.named.replace(slot) {
            self.retired.push_back((before, number));
        }
    }

    /// Notes that the records up to this number are durable.
    pub(crate) fn durable(&mut self, number: u64) {
        while self.retired.front().is_some_and(|(_, retired_by)| *retired_by <= number) {
            self.retired.pop_front();
        }
    }
}
