//! Disk support for blocking code, which uses directories and performs one operation at a time.

use std::collections::BTreeMap;

use wavetank_process::{
    disk::{FileName, RequestId},
    fs::{
        disk::{Edit, FileOperation, Image as _, Naming, Operation, Tree},
        simulated::disk::Files,
    },
};

use super::{DiskOptions, FailedSyncs, File, SECTOR_BYTES, SectorDisk, content::Content};
use crate::environment::{
    choices::{Choices, Site, labels},
    order::inserted,
    time::{Span, Time},
};

/// How many times faster an operation is if it only reaches the page cache.
const CACHE_SPEED: u64 = 8;

/// The maximum latency of a page cache operation if syncs run in the background. Such an operation
/// stops all threads of the process, which a slow disk does not do on Linux.
const MAX_CACHE_LATENCY: Span = Span::from_micros(250);

/// Blocking code knows its files by numbers. On the disk, the names of these files begin with this
/// prefix.
const NUMBERED: &str = "#";

pub(super) fn name_of(number: u64) -> FileName {
    FileName::from(format!("{NUMBERED}{number}").as_str())
}

/// The number of a file of blocking code. `None` for other files.
pub(super) fn number_of(name: &FileName) -> Option<u64> {
    name.as_str().strip_prefix(NUMBERED)?.parse().ok()
}

impl SectorDisk {
    /// Submits an operation from blocking code and returns its completion time. A sync has the full
    /// request latency. All other operations only touch the page cache and take a fraction of that
    /// time.
    pub fn submit_blocking(
        &mut self,
        now: Time,
        id: RequestId,
        operation: Operation,
        server: u64,
        choices: &mut Choices,
    ) -> Time {
        let DiskOptions { latency_min, latency_mean, .. } = self.options;
        let latency = choices.latency(Site::of(labels::DISK_LATENCY, server), latency_min, latency_mean);
        let completes = match operation {
            _ if self.syncs_in_background => match operation.synced_node() {
                Some(node) => return self.begin_sync(id, node, &operation, now + latency),
                None => now + MAX_CACHE_LATENCY.min(latency / CACHE_SPEED),
            },
            Operation::Name(_)
            | Operation::File(_, FileOperation::Edit(_) | FileOperation::FailedWriteBack) => {
                now + latency / CACHE_SPEED
            }
            _ => now + latency,
        };
        if let Operation::File(file, operation) = operation {
            let name = name_of(file);
            let file = self.files.entry(name.clone()).or_insert_with(File::of_blocking_code);
            if self.has_holes && !file.has_holes() {
                file.content.now.allow_holes();
                file.content.on_disk.allow_holes();
            }
            return self.begin(id, name, operation, completes);
        }
        let previous = self.naming.replace((id, operation));
        assert!(previous.is_none(), "blocking code submitted {id:?} before {previous:?} had completed");
        completes
    }

    /// Describes an operation of blocking code for the trace: its kind, the file, and both in
    /// words.
    pub(crate) fn describe_operation(&self, operation: &Operation) -> (&'static str, String, String) {
        operation.describe(&self.names)
    }

    pub(crate) fn names(&self) -> &Tree {
        &self.names
    }

    /// The number of the last edit of this file, or 0.
    pub(crate) fn last_edit(&self, file: u64) -> u64 {
        self.files.get(&name_of(file)).map_or(0, |file| file.content.last())
    }

    /// Whether the edit with this number has been made, and no longer waits for a sync.
    pub(crate) fn is_edit_durable(&self, file: u64, edit: u64) -> bool {
        let Some(File { content, .. }) = self.files.get(&name_of(file)).map(Box::as_ref) else {
            return false;
        };
        edit <= content.last() && content.unsynced().binary_search_by_key(&edit, |it| it.number).is_err()
    }

    /// Whether this operation removes something from the files.
    pub(crate) fn deletes(&self, operation: &Operation) -> bool {
        match operation {
            Operation::File(file, FileOperation::Edit(edit)) => {
                self.files.get(&name_of(*file)).is_some_and(|file| edit.range().0 < file.content.now.size())
            }
            Operation::Name(Naming::Remove(..)) => true,
            // What had the new name before is gone.
            Operation::Name(Naming::Rename(_, (folder, name), _)) => self.names.find(*folder, name).is_ok(),
            _ => false,
        }
    }

    /// Whether a write is in progress that extends a file's data, and of which a power loss may keep a part.
    pub fn has_tearable_append(&self) -> bool {
        self.files.values().any(|file| {
            file.open.iter().any(|open| {
                let FileOperation::Edit(edit @ Edit::Write(..)) = &open.operation else { return false };
                let (start, end) = edit.range();
                0 < start && file.content.now.size() < end && (start + 1).next_multiple_of(SECTOR_BYTES) < end
            })
        })
    }

    /// Returns the files that blocking code sees when it starts.
    pub fn process_files(&self) -> Files {
        let mut names = self.names.clone();
        let used = names.used();
        let mut contents = BTreeMap::new();
        let mut old = (self.options.file_system.failed_syncs == FailedSyncs::Reverted).then(BTreeMap::new);
        for node in &used {
            // Without a name, only a power loss can make a file visible again.
            let Some(file) = self.files.get(&name_of(*node)).filter(|_| 0 < names.links(*node)) else {
                continue;
            };
            contents.insert(*node, file.content.now.to_pages());
            if let Some(old) = &mut old {
                old.insert(*node, file.content.on_disk.to_pages());
            }
        }
        let mut files = Files::of_pages(names, contents, old);
        files.attributes =
            inserted(used.iter().filter_map(|node| Some((*node, self.attributes.get(node)?.clone()))));
        let [sync, write_back] = self.will_fail();
        files.set_failing(sync, write_back);
        files.is_full = self.is_full();
        files
    }

    /// Frees what a process has released, unless a power loss can still bring it back. All its
    /// operations must have completed, except for background syncs.
    pub(crate) fn free_released(&mut self, files: &mut Files) {
        for node in files.take_released() {
            self.names.release(node);
        }
        for node in self.names.take_freed() {
            self.files.remove(&name_of(node));
            files.attributes.remove(&node);
        }
    }

    /// Returns a fault-free copy of this disk that contains only the data guaranteed to survive a
    /// power loss. All data in the copy is durable.
    pub fn after_power_loss(&self) -> Self {
        self.copy(|file| &file.content.on_disk, false)
    }

    /// Returns a fault-free copy of this disk that contains all the data a process would see if it
    /// started now.
    pub fn after_kill(&self) -> Self {
        self.copy(|file| &file.content.now, true)
    }

    /// A disk without faults, with these images, and with the names that are not durable here if it
    /// `keeps_names`. Everything on it is durable.
    fn copy(&self, image: fn(&File) -> &Content, keeps_names: bool) -> Self {
        let mut copy = Self { names: self.names.clone(), ..Self::new(self.options.clone()) };
        copy.attributes.clone_from(&self.attributes);
        copy.names.lose_power(None, || keeps_names);
        for (name, file) in &self.files {
            copy.files.insert(name.clone(), File::durable(image(file).clone()));
        }
        copy
    }
}
