//! Disk support for blocking code, which uses directories and performs one operation at a time.

use wavetank_process::{
    disk::{FileName, RequestId},
    fs::{
        disk::{FileOperation, Naming, Operation},
        simulated::disk::Files,
    },
};

use super::{DiskOptions, FailedSyncs, File, SectorDisk};
use crate::environment::{
    choices::{Choices, Site, labels},
    order::inserted,
    time::{Span, Time},
};

/// How many times faster an operation is if it only reaches the page cache.
const CACHE_SPEED: u64 = 8;

/// The longest that such an operation takes if syncs run in the background. It stops all threads of the
/// process, which a slow disk does not do on Linux.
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
            return self.begin(id, name_of(file), operation, completes);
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

    /// Whether this operation removes something from the files.
    pub(crate) fn takes_away(&self, operation: &Operation) -> bool {
        match operation {
            Operation::File(file, FileOperation::Edit(edit)) => {
                edit.range().0 < self.cached(&name_of(*file)).len() as u64
            }
            Operation::Name(Naming::Remove(..)) => true,
            // What had the new name before is gone.
            Operation::Name(Naming::Rename(_, (folder, name), _)) => self.names.find(*folder, name).is_ok(),
            _ => false,
        }
    }

    /// Returns the files that blocking code sees when it starts.
    pub fn process_files(&self) -> Files {
        let mut names = self.names.clone();
        let used = names.used();
        let files: Vec<u64> = used.iter().copied().filter(|node| !names.is_folder(*node)).collect();
        let contents = inserted(files.iter().map(|file| (*file, self.cached(&name_of(*file)).to_vec())));
        let old = (self.options.file_system.failed_syncs == FailedSyncs::Reverted).then(|| {
            let images = files.into_iter().map(|file| (file, name_of(file)));
            let changed = images.filter(|(_, name)| self.durable(name) != self.cached(name));
            inserted(changed.map(|(file, name)| (file, self.durable(&name).to_vec())))
        });
        let mut files = Files::new(names, contents, old);
        files.attributes =
            inserted(used.iter().filter_map(|node| Some((*node, self.attributes.get(node)?.clone()))));
        let [sync, write_back] = self.will_fail();
        files.set_failing(sync, write_back);
        files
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
    fn copy(&self, image: fn(&File) -> &Vec<u8>, keeps_names: bool) -> Self {
        let mut copy = Self { names: self.names.clone(), ..Self::new(self.options.clone()) };
        copy.attributes.clone_from(&self.attributes);
        copy.names.lose_power(None, || keeps_names);
        self.files.iter().for_each(|(name, file)| copy.install(name.clone(), image(file).clone()));
        copy
    }
}
