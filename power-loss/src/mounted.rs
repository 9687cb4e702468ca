//! A mounted disk, which records operations and injects faults.

#![expect(clippy::disallowed_types, reason = "files have times, on which nothing here depends")]

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    mem,
    ops::Range,
    time::{SystemTime, UNIX_EPOCH},
};

use wavetank_fs::disk::{DiskFault, DiskOperation, Edit, Faults, FileOperation, Operation};

use crate::{
    disk::{Disk, File, Time},
    notes::Note,
};

#[derive(Debug)]
pub(crate) struct Mounted {
    pub(crate) disk: Disk,
    /// The open files, by their handles.
    pub(crate) open: BTreeMap<u64, Open>,
    /// A note that has arrived in part.
    pub(crate) note: Vec<u8>,
    /// How many operations there were, also those that a full disk has refused.
    pub(crate) operations: u64,
    /// What happened, if that is recorded.
    pub(crate) record: Option<Vec<Event>>,
    pub(crate) schedule: Schedule,
    pub(crate) faults: Faults<u64>,
    pub(crate) effects: Effects,
}

/// An open file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Open {
    node: u64,
    /// Whether a sync has failed of which this one has not heard. fsync(2): "Since Linux 4.13,
    /// errors from write-back will be reported to all file descriptors that might have written the
    /// data which triggered the error."
    has_error: bool,
}

/// What goes wrong on a disk, and when.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Schedule {
    /// A sync fails after this number of others that had something to write.
    pub(crate) sync_fails_after: Option<u64>,
    /// The disk is full during these operations.
    pub(crate) full: Option<Range<u64>>,
}

/// What has happened on a disk.
#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// An operation that had an effect.
    Done(Operation, Time),
    /// A file or folder has got another mode or time.
    Described(u64, Option<u16>, Option<Time>),
    /// Written by the process that uses the disk.
    Note(Note),
}

/// The number of times that disk faults took effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// The number of requests that were rejected because the disk was full.
    pub refused: u64,
    /// The number of syncs that failed.
    pub failed_syncs: u64,
}

impl std::ops::Add for Effects {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { refused: self.refused + other.refused, failed_syncs: self.failed_syncs + other.failed_syncs }
    }
}

impl Mounted {
    pub(crate) fn new(disk: Disk) -> Self {
        let (open, note, schedule, faults, effects) = Default::default();
        Self { disk, open, note, operations: 0, record: None, schedule, faults, effects }
    }

    /// Opens a file. Returns its handle, which no other open file of this disk has.
    pub(crate) fn open(&mut self, node: u64) -> u64 {
        let handle = self.open.last_key_value().map_or(1, |(last, _)| last + 1);
        self.open.insert(handle, Open { node, has_error: false });
        handle
    }

    pub(crate) fn close(&mut self, handle: u64) {
        self.open.remove(&handle);
        self.collect_garbage();
    }

    fn collect_garbage(&mut self) {
        self.disk.collect_garbage(|id| self.open.values().any(|open| open.node == id));
    }

    /// Injects a fault. `false` if the disk already has it.
    pub(crate) fn order(&mut self, fault: DiskFault) -> bool {
        let is_new = self.faults.order(fault, self.disk.files());
        self.write_back();
        is_new
    }

    /// Writes unsynced data back, as the operating system does by itself. This has an effect only if
    /// a fault makes it fail.
    fn write_back(&mut self) {
        if !self.faults.has(DiskFault::Fail(DiskOperation::WriteBack)) {
            return;
        }
        let is_dirty = |id: &u64| self.disk.file(*id).is_ok_and(File::is_dirty);
        for file in self.disk.files().filter(is_dirty).collect::<Vec<_>>() {
            self.faults.strike(DiskOperation::WriteBack, false);
            self.owe_error(file);
            _ = self.apply(Operation::File(file, FileOperation::FailedWriteBack));
        }
    }

    /// The next sync through each open descriptor of a file reports an error.
    fn owe_error(&mut self, file: u64) {
        let open = self.open.values_mut().filter(|open| open.node == file);
        open.for_each(|open| open.has_error = true);
    }

    pub(crate) fn read(&mut self, file: u64, offset: u64, length: usize) -> Result<Vec<u8>, ErrorKind> {
        let mut bytes = self.disk.file(file)?.now.read(offset, length);
        self.faults.mar(&file, offset, &mut bytes);
        Ok(bytes)
    }

    /// Syncs a file or folder through one of its descriptors.
    pub(crate) fn sync(&mut self, handle: u64, node: u64, is_data_only: bool) -> Result<u64, ErrorKind> {
        let Ok(file) = self.disk.file(node) else { return self.apply(Operation::SyncFolder(node)) };
        let is_dirty = file.is_dirty();
        if is_dirty && is_due(&mut self.schedule.sync_fails_after) {
            self.order(DiskFault::Fail(DiskOperation::Sync));
        }
        let fails = is_dirty && self.faults.strike(DiskOperation::Sync, false).is_some();
        if fails {
            self.owe_error(node);
        }
        let hears = self.open.get_mut(&handle).is_some_and(|open| mem::take(&mut open.has_error)) || fails;
        let operation = match (fails, hears) {
            (true, _) => FileOperation::FailedSync,
            (_, true) => FileOperation::LateError,
            _ => FileOperation::Sync { is_data_only },
        };
        self.effects.failed_syncs += u64::from(hears);
        let synced = self.apply(Operation::File(node, operation));
        self.collect_garbage();
        if hears { Err(ErrorKind::Other) } else { synced }
    }

    /// Does as much as there is room for, and records it. Returns the file or folder that was
    /// created, or the number of bytes that were written.
    pub(crate) fn apply(&mut self, operation: Operation) -> Result<u64, ErrorKind> {
        match &self.schedule.full {
            Some(full) if full.contains(&self.operations) => _ = self.order(DiskFault::Full),
            Some(_) => self.faults.end(DiskFault::Full),
            None => (),
        }
        self.operations += 1;
        let fitting = self.disk.fitting(operation, self.faults.has(DiskFault::Full));
        self.effects.refused += u64::from(fitting == Err(ErrorKind::StorageFull));
        let (operation, now) = (fitting?, now());
        if let Operation::File(file, FileOperation::Edit(edit)) = &operation {
            if self.faults.strike(DiskOperation::Write, false).is_some() {
                return Err(ErrorKind::Other);
            }
            if let Edit::Write(..) = edit {
                self.faults.heal(file, edit.range());
            }
        }
        let done = self.disk.apply(&operation, now)?;
        self.remember(Event::Done(operation, now));
        self.write_back();
        Ok(done)
    }

    /// Sets the mode and the time of a file or folder.
    pub(crate) fn describe(&mut self, node: u64, mode: Option<u16>, modified: Option<Time>) {
        self.disk.describe(node, mode, modified);
        self.remember(Event::Described(node, mode, modified));
    }

    fn remember(&mut self, event: Event) {
        if let Some(record) = &mut self.record {
            record.push(event);
        }
    }

    /// Takes a part of a note, which ends with a line end.
    pub(crate) fn take_note(&mut self, bytes: &[u8]) {
        self.note.extend_from_slice(bytes);
        if bytes.ends_with(b"\n") {
            let note = serde_json::from_slice(&mem::take(&mut self.note)).ok().map(Event::Note);
            self.record.get_or_insert_default().extend(note);
        }
    }
}

/// Counts down to a fault. After it, there is none.
fn is_due(after: &mut Option<u64>) -> bool {
    let is_due = *after == Some(0);
    *after = after.and_then(|after| after.checked_sub(1));
    is_due
}

/// The present time, for the files that are changed now.
pub(crate) fn now() -> Time {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use wavetank_fs::disk::{Damage, Guarantees, Naming, TOP};

    use super::*;

    fn edit(disk: &mut Mounted, file: u64, edit: Edit) {
        disk.apply(Operation::File(file, FileOperation::Edit(edit))).unwrap();
    }

    /// A disk with an open file of two sectors, and the file.
    fn mounted() -> (Mounted, u64) {
        let mut disk = Mounted::new(Disk::new(Guarantees::AsDocumented));
        let file = disk.apply(Operation::Name(Naming::Create((TOP, "file".into()), false))).unwrap();
        assert_eq!(disk.open(file), 1);
        edit(&mut disk, file, Edit::Write(0, vec![7; 1_024].into()));
        (disk, file)
    }

    #[test]
    fn data_stays_corrupted_until_it_is_written_again_or_the_fault_ends() {
        let (mut disk, file) = mounted();
        let fault = DiskFault::Rot(Damage::Sector(1));
        assert!(disk.order(fault));
        for change in [Edit::Reserve(0, 1_024, false), Edit::Grow(2_000), Edit::Cut(1_024)] {
            edit(&mut disk, file, change);
            assert_eq!(disk.read(file, 512, 512), Ok(vec![0; 512]));
        }
        disk.faults.end(fault);
        assert_eq!(disk.read(file, 512, 512), Ok(vec![7; 512]));
        assert!(disk.order(fault));
        edit(&mut disk, file, Edit::Write(1_023, vec![8].into()));
        assert_eq!(disk.read(file, 1_022, 2), Ok(vec![7, 8]));
    }

    #[test]
    fn the_next_sync_reports_a_failed_write_back() {
        let (mut disk, file) = mounted();
        disk.sync(1, file, false).unwrap();
        disk.order(DiskFault::Fail(DiskOperation::WriteBack));
        disk.sync(1, file, false).expect("there was nothing to write");
        edit(&mut disk, file, Edit::Write(0, vec![8].into()));
        assert!(!disk.disk.file(file).unwrap().is_dirty(), "it counts as written");
        assert_eq!(disk.sync(1, file, false), Err(ErrorKind::Other));
        disk.sync(1, file, false).expect("it was reported");
    }
}
