//! Decides whether a server has made anything durable since a change of its Raft's state.
//!
//! The simulator knows no file format, so it cannot tell which write stores a change. But that write comes after the
//! change. If no later write is durable, neither is the change. Other files may stay unsynced, such as a text log, or
//! a database behind its write-ahead log.
//!
//! The disk decides what a sync has made durable, so a failed sync and a sync of another range do not count.

use std::collections::BTreeMap;

use wavetank_process::fs::disk::{Edit, Entry, FileOperation, Naming, Operation, Rename};

use crate::{
    checking::checks::reported::{Loss, Moment},
    environment::disk::SectorDisk,
};

/// The writes and syncs of all processes of one server. Both are numbered from 1.
#[derive(Clone, Default)]
pub(in crate::cluster) struct Writes {
    begun_syncs: u64,
    /// The highest number of a sync that has succeeded.
    completed_sync: u64,
    /// A new name counts as a write, since a store may commit a file by renaming it.
    begun_writes: u64,
    files: BTreeMap<u64, WrittenFile>,
    unsynced_names: Vec<NewName>,
    /// The last write that each sync has made durable, and its file.
    durable: BTreeMap<u64, u64>,
}

#[derive(Clone)]
struct WrittenFile {
    first_write: u64,
    has_durable_write: bool,
    unsynced: Vec<UnsyncedWrite>,
}

#[derive(Clone, Copy)]
struct UnsyncedWrite {
    write: u64,
    /// The disk's number for it, among the edits of its file.
    edit: u64,
}

#[derive(Clone)]
struct NewName {
    write: u64,
    /// The disk's number for it, among the changes of names.
    change: u64,
    entry: Entry,
    /// The file that takes the place of another one with this name.
    replacement: Option<u64>,
}

impl Writes {
    /// Returns the moment of a change that the server reports in this event.
    pub(in crate::cluster) fn now(&self, event: u64) -> Moment {
        Moment {
            next_write: self.begun_writes + 1,
            next_sync: self.begun_syncs + 1,
            event,
            is_recovered: false,
        }
    }

    /// Notes an operation that the disk is about to get.
    pub(in crate::cluster) fn begin(&mut self, operation: &Operation, disk: &SectorDisk) {
        match operation {
            Operation::File(file, FileOperation::Edit(Edit::Write(..))) => self.begin_write(*file, disk),
            Operation::Name(naming) => self.begin_naming(naming, disk),
            _ => self.begun_syncs += u64::from(operation.synced_node().is_some()),
        }
    }

    fn begin_write(&mut self, file: u64, disk: &SectorDisk) {
        self.begun_writes += 1;
        let write = self.begun_writes;
        let written = self.files.entry(file).or_insert(WrittenFile {
            first_write: write,
            has_durable_write: false,
            unsynced: Vec::new(),
        });
        written.unsynced.push(UnsyncedWrite { write, edit: disk.last_edit(file) + 1 });
    }

    fn begin_naming(&mut self, naming: &Naming, disk: &SectorDisk) {
        let (entry, replacement) = match naming {
            Naming::Rename(old, new, Rename::Replace) if node_at(new, disk).is_some() => {
                (new, node_at(old, disk))
            }
            Naming::Create(entry, _) | Naming::Link(_, entry) | Naming::Rename(_, entry, _) => (entry, None),
            Naming::Remove(..) => return,
        };
        self.begun_writes += 1;
        self.unsynced_names.push(NewName {
            write: self.begun_writes,
            change: disk.names().changes() + 1,
            entry: entry.clone(),
            replacement,
        });
    }

    /// Notes that a sync of this file or folder has succeeded. The server has begun `later` others after it.
    pub(in crate::cluster) fn end_sync(&mut self, node: u64, later: u64, disk: &SectorDisk) {
        self.completed_sync = self.completed_sync.max(self.begun_syncs.saturating_sub(later));
        if let Some(file) = self.files.get_mut(&node) {
            let synced = file.unsynced.extract_if(.., |it| disk.is_edit_durable(node, it.edit));
            let last = synced.last();
            file.has_durable_write |= last.is_some();
            self.durable.extend(last.map(|it| (it.write, node)));
        }
        // The sync of a file may make names durable too.
        for name in self.unsynced_names.extract_if(.., |name| disk.names().is_change_durable(name.change)) {
            // A name for unsynced content stores nothing.
            let is_synced = |node: &u64| self.files.get(node).is_none_or(|file| file.unsynced.is_empty());
            let named = node_at(&name.entry, disk).filter(is_synced);
            self.durable.extend(named.map(|node| (name.write, node)));
        }
    }

    /// Forgets what is not durable yet, because the disk has decided about it without a sync.
    pub(in crate::cluster) fn forget_unsynced(&mut self) {
        self.files.clear();
        self.unsynced_names.clear();
    }

    /// Returns why a change at this moment cannot be durable, or `None` if it may be.
    pub(in crate::cluster) fn lack(&self, change: Moment) -> Option<Loss> {
        // An empty file may be a marker. But a file that was synced before its first write has stored nothing.
        let has_stored = |file: &u64| self.files.get(file).is_none_or(|file| file.has_durable_write);
        let files = || self.durable.range(change.next_write..).map(|(_, file)| *file).filter(has_stored);
        if files().any(|file| !self.awaits_rename(file, change)) {
            None
        } else if change.is_recovered {
            Some(Loss::RecoveredNotSynced)
        } else if self.completed_sync < change.next_sync {
            Some(Loss::NotSynced)
        } else if files().next().is_some() {
            Some(Loss::RenameNotSynced)
        } else {
            Some(Loss::OtherFileSynced)
        }
    }

    /// Whether a file was made for this change, and has replaced another one, which a power loss would bring back.
    fn awaits_rename(&self, file: u64, change: Moment) -> bool {
        let is_new = self.files.get(&file).is_some_and(|file| change.next_write <= file.first_write);
        is_new && self.unsynced_names.iter().any(|name| name.replacement == Some(file))
    }
}

fn node_at((folder, name): &Entry, disk: &SectorDisk) -> Option<u64> {
    disk.names().find(*folder, name).ok()
}

#[cfg(test)]
mod tests;
