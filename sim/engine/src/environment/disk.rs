//! A server's simulated disk. It stores named files in 512-byte sectors and models which data
//! survives a power loss.
//!
//! The caller supplies the current time with each request. The disk makes its random decisions
//! using [`Choices`] and returns the time at which the request will complete. The caller then calls
//! [`complete`](SectorDisk::complete) at that time.
//!
//! Every file has two images:
//!
//! - The *cached* image holds the data that reads return. A write updates this image when it
//!   completes.
//! - The *durable* image holds the data that is guaranteed to survive a power loss. A sync only
//!   persists the data that was in the cache when the sync was submitted.
//!
//! Invariant: the two images of a file are equal except in its unsynced sectors.
//!
//! If only the process crashes, the operating system keeps its cache, so completed writes remain
//! visible but are still not durable. If the power fails, each unsynced sector is kept, lost or
//! torn, as is each sector of an in-flight write. As a simplification, a sector that was written
//! several times without a sync never ends up with the data from an intermediate write, unless the
//! disk is [strict](DiskOptions::strict).
//!
//! After a failed sync, the two images may also differ in sectors that are marked as written. See
//! [`FailedSyncs`].
//!
//! For [blocking code](wavetank_process::fs), the disk also has a directory tree with its own
//! cached and durable images.

mod content;
mod power_loss;
mod file_system;
mod file;
mod undone;
mod blocking;
mod background;
mod damage;

use std::{collections::BTreeMap, hash::Hash};

use litemap::LiteMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{
    StateHasher,
    disk::{DiskError, DiskResult, FileName, Request, RequestId, Response},
    fs::{
        disk::{self, Edit, Faults, FileOperation, Image as _, Operation, Tree},
        simulated::disk::Attributes,
    },
};

use crate::environment::{
    choices::{Choices, Site, labels},
    order::inserted,
    time::{Span, Time},
};
use background::BackgroundSync;
use content::Content;
pub use damage::FileDamage;
pub(crate) use damage::StoredFile;
use file::File;
pub use file_system::FileSystem;
use power_loss::PowerLoss;
pub use power_loss::{Fate, Fates};
pub(crate) use wavetank_process::fs::disk::overwrite;
pub use wavetank_process::fs::disk::{Damage, DiskFault, DiskOperation, FailedSyncs, Guarantees};

/// The size of a sector. A sector write is atomic unless it is interrupted by a power loss.
pub const SECTOR_BYTES: u64 = 512;

/// The size of a [large block](FileSystem::large_blocks).
const BLOCK_BYTES: u64 = 4_096;

/// The maximum size of a file. Writes past this size fail with an out-of-space error.
pub const MAX_FILE_BYTES: u64 = 1 << 28;

/// Configures the behaviour of a disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskOptions {
    /// The minimum latency of a request.
    pub latency_min: Span,
    /// The average latency of a request. This only has an effect if it is greater than the minimum.
    pub latency_mean: Span,
    /// Whether a power loss can drop unsynced sectors and persist some sectors of an in-flight
    /// write.
    pub lose: bool,
    /// Whether a power loss can tear a sector, leaving new data up to some byte and old data after
    /// it.
    pub tear: bool,
    /// Whether requests to the same file can complete out of order.
    pub reorder: bool,
    /// Determines the possible outcomes of a power loss. If `None`, the disk is mild: an unsynced
    /// sector keeps either its old or its latest contents, and a directory only loses its most
    /// recent changes. Otherwise, nearly any outcome is possible that a file system with the given
    /// guarantees allows. However, changes to one name survive in order, and a rename into a new
    /// directory survives only with that directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub strict: Option<Guarantees>,
    /// The behaviour of the disk's file system.
    #[serde(skip_serializing_if = "FileSystem::is_mildest")]
    pub file_system: FileSystem,
}

impl Default for DiskOptions {
    /// Returns options for a disk with no latency, on which a power loss can drop and tear sectors.
    fn default() -> Self {
        Self {
            latency_min: Span::ZERO,
            latency_mean: Span::ZERO,
            lose: true,
            tear: true,
            reorder: false,
            strict: None,
            file_system: FileSystem::default(),
        }
    }
}

/// The way in which a server crashes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Crash {
    /// Only the process terminates. Any data it has written remains in the page cache.
    Process,
    /// The server loses power. Each unsynced sector is kept, lost or torn.
    Power,
    /// The server loses power, with the given outcomes for the unsynced sectors. In-flight writes
    /// are lost.
    PowerWith(Fates),
}

/// The effects of a crash on a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CrashReport {
    /// The number of requests that never completed.
    pub requests_abandoned: u64,
    /// The number of writes that never completed.
    pub writes_abandoned: u64,
    /// The number of bytes from completed writes that were lost or altered. A crash that loses no
    /// bytes is considered to have had no effect.
    pub bytes_lost: u64,
    /// The number of directory changes, such as renames, that were undone. Each also counts as one of
    /// `bytes_lost`.
    #[serde(skip)]
    pub names_lost: u64,
    /// The number of unsynced sectors that reverted to their old contents.
    pub sectors_lost: u64,
    /// The number of torn sectors, from both completed and in-flight writes.
    pub sectors_torn: u64,
    /// The number of torn sectors that match neither their old nor their new contents.
    pub sectors_mixed: u64,
    /// The number of unsynced sectors that reached the disk anyway.
    pub sectors_kept: u64,
    /// The number of sectors from in-flight writes that reached the disk intact.
    pub sectors_arrived: u64,
    /// The number of sectors whose outcome was determined by another sector in the same [large
    /// block](FileSystem::large_blocks). The other counters count each such block once.
    pub sectors_together: u64,
}

/// The simulated disk of one server. See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub struct SectorDisk {
    options: DiskOptions,
    /// The files are boxed, because an insertion moves all entries that sort after it.
    files: LiteMap<FileName, Box<File>>,
    /// Which file each open request is for.
    open: LiteMap<RequestId, FileName>,
    /// The names of files, for blocking code.
    names: Tree,
    /// The attributes of files and folders, as the last process has left them.
    pub(crate) attributes: BTreeMap<u64, Attributes>,
    /// The change or sync of names under way. There is at most one, because blocking code waits for
    /// it.
    naming: Option<(RequestId, Operation)>,
    /// Whether later operations of blocking code overtake its syncs.
    pub(crate) syncs_in_background: bool,
    /// Whether a write past the end of a file leaves a hole. Otherwise zeros are written, and a power loss makes a
    /// choice for each of their sectors. Existing seeds depend on these choices.
    pub(crate) has_holes: bool,
    /// The background syncs that are in flight, in the order of submission.
    syncs: Vec<BackgroundSync>,
    /// How often a sync has changed what a process would find after a loss of power.
    durable_changes: u64,
    /// The file whose sync has changed that last, if it was a single one.
    synced: Option<FileName>,
    counters: DiskCounters,
    faults: Faults<FileName>,
    /// A strict disk ignores this, and follows its own guarantees.
    pub(crate) name_sync: NameSync,
    /// What the last power loss has undone, if the trace is to show that.
    pub(crate) undone: Option<Vec<undone::Undone>>,
}

/// Whether the sync of a file also makes its name durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum NameSync {
    /// Only the sync of its folder does.
    #[default]
    Never,
    /// It does, unless the file has got that name by a rename over another file.
    UnlessReplacing,
    /// It does, as on ext4.
    Always,
}

impl NameSync {
    /// The last directory change that the sync of this file may make durable, if it must leave out later ones.
    fn last_covered_change(self, file: u64, names: &Tree, strict: Option<Guarantees>) -> Option<u64> {
        if self != Self::UnlessReplacing || strict.is_some() {
            return None;
        }
        names.changes_before_replacement(file)
    }
}

/// Request counters for a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskCounters {
    /// The total number of requests.
    pub requests: u64,
    /// Requests that failed because of an injected fault.
    pub failed: u64,
    /// Requests that completed before an earlier one to the same file.
    pub overtaking: u64,
    /// Reads that returned corrupted data.
    pub damaged: u64,
    /// Failures after which the data could still be read, but would never be written by a later
    /// sync.
    pub forgotten: u64,
    /// Failures after which reads returned the old data.
    pub reverted: u64,
    /// Overwrites that failed because they needed to allocate new space.
    pub copies_failed: u64,
}

impl SectorDisk {
    /// Creates an empty disk.
    pub fn new(options: DiskOptions) -> Self {
        Self { options, ..Self::default() }
    }

    /// Adds a durable file to the disk, replacing any existing file with the same name.
    pub fn install(&mut self, name: FileName, image: Vec<u8>) {
        self.files.insert(name, File::durable(Content::Flat(image)));
    }

    /// Adds the contents of files, and what of them would survive a loss of power. `is_left_out` says
    /// which files are known from elsewhere.
    pub(crate) fn hash_contents(&self, state: &mut StateHasher, is_left_out: impl Fn(&FileName) -> bool) {
        for (name, file) in self.files.iter().filter(|(name, _)| !is_left_out(name)) {
            (name.as_str(), file.content.now.bytes(), file.content.on_disk.bytes()).hash(state);
        }
        (&self.names, &self.naming).hash(state);
    }

    /// Returns the durable contents of every file.
    pub fn files(&self) -> BTreeMap<FileName, Vec<u8>> {
        inserted(self.files.iter().map(|(name, file)| (name.clone(), file.content.on_disk.bytes().to_vec())))
    }

    /// Returns `true` if the disk has had no faults since the server's process started, in which
    /// case the process is not allowed to halt.
    pub fn is_sound(&self) -> bool {
        self.faults.are_none()
    }

    /// Records that a new process has started on this disk.
    pub fn begin_process(&mut self) {
        self.faults.begin_process();
        // The error is reported only to a process that already had the file open.
        self.files.iter_mut().for_each(|(_, file)| file.owes_error = false);
    }

    /// Puts another disk in the place of this one, and returns the old disk. The new disk behaves
    /// in the same way, and the counters continue.
    pub(crate) fn exchange(&mut self, other: Self) -> Self {
        let Self { counters, durable_changes, .. } = *self;
        let options = self.options.clone();
        std::mem::replace(self, Self { options, counters, durable_changes, ..other })
    }

    /// Returns the request counters for this disk.
    pub fn counters(&self) -> DiskCounters {
        self.counters
    }

    /// Injects a fault. Returns `false` if the disk already has this fault.
    pub fn order(&mut self, fault: DiskFault) -> bool {
        let is_new = self.faults.order(fault, self.files.keys().cloned());
        self.write_back();
        is_new
    }

    /// Writes unsynced data back, as the operating system does by itself. This has an effect only
    /// if a fault makes this write-back fail. For blocking code, which runs ahead of the disk, the
    /// failure was decided earlier.
    fn write_back(&mut self) {
        if !self.faults.has(DiskFault::Fail(DiskOperation::WriteBack)) {
            return;
        }
        for (name, file) in &mut self.files {
            if blocking::number_of(name).is_none() && file.content.is_dirty() {
                file.fail_write_back(self.options.file_system.failed_syncs, &mut self.counters);
                self.faults.strike(DiskOperation::WriteBack, false);
            }
        }
    }

    /// Returns `true` if the fault has been injected but has not taken effect yet.
    pub fn waits(&self, fault: DiskFault) -> bool {
        self.faults.waits(fault)
    }

    /// Repairs the disk, so that it has free space and requests no longer fail. Corrupted data
    /// remains corrupted. Returns `false` if there was nothing to repair.
    pub fn mend(&mut self) -> bool {
        self.faults.mend()
    }

    /// Whether a sync in flight, or the next one of some file, will report that data was not written.
    pub(crate) fn owes_error(&self) -> bool {
        self.files.values().any(|file| file.owes_error) || self.syncs.iter().any(|sync| sync.reports_error)
    }

    /// Returns the disk's options.
    pub fn options(&self) -> &DiskOptions {
        &self.options
    }

    /// Replaces the disk's options from now on.
    pub fn set_options(&mut self, options: DiskOptions) {
        self.options = options;
    }

    /// Submits a request and returns its completion time. Requests to the same file complete in
    /// submission order and at strictly increasing times, unless the disk
    /// [reorders](DiskOptions::reorder) them.
    ///
    /// # Panics
    /// Panics if a request with this id is already in flight.
    pub fn submit(
        &mut self,
        now: Time,
        id: RequestId,
        request: Request,
        server: u64,
        choices: &mut Choices,
    ) -> Time {
        let DiskOptions { latency_min, latency_mean, .. } = self.options;
        let latency = choices.latency(Site::of(labels::DISK_LATENCY, server), latency_min, latency_mean);
        let (name, operation) = match request {
            Request::Read { file, offset, most } => (file, FileOperation::Read(offset, most)),
            Request::Write { file, offset, bytes } => (file, FileOperation::Edit(Edit::Write(offset, bytes))),
            Request::Sync { file } => (file, FileOperation::Sync { is_data_only: false }),
        };
        self.begin(id, name, operation, now + latency)
    }

    fn begin(&mut self, id: RequestId, name: FileName, operation: FileOperation, completes: Time) -> Time {
        self.counters.requests += 1;
        let previous = self.open.insert(id, name.clone());
        assert!(previous.is_none(), "{id:?} is already in flight, for {previous:?}");
        // Part of a write may reach the disk even if the power fails before the write completes.
        if let FileOperation::Edit(edit @ Edit::Write(..)) = &operation {
            self.faults.heal(&name, edit.range());
        }
        let file = match file::find_mut(&mut self.files, &name) {
            Some(file) => file,
            // `or_default` allocates a file even if the name has one, so it is not called first.
            None => self.files.entry(name).or_default(),
        };
        file.submit(id, operation, completes, self.options.reorder)
    }

    /// Returns `true` if the request is allowed to complete now.
    pub fn may_complete(&self, id: RequestId) -> bool {
        let file = self.open.get(&id).and_then(|name| file::find(&self.files, name));
        self.naming.as_ref().is_some_and(|(open, _)| *open == id)
            || file.is_some_and(|file| file.place_of(id).is_some())
            || self.syncs.iter().any(|sync| sync.id == id)
    }

    /// Executes a request that is due and returns its result.
    ///
    /// # Panics
    /// Panics if no request with this id is in flight, or if an earlier request to the same file
    /// must complete first.
    pub fn complete(&mut self, id: RequestId) -> DiskResult {
        if let Some((_, operation)) = self.naming.take_if(|(open, _)| *open == id) {
            return Ok(self.complete_naming(&operation));
        }
        let Some(name) = self.open.remove(&id) else {
            let position = self.syncs.iter().position(|sync| sync.id == id);
            return self.complete_sync(position.unwrap_or_else(|| panic!("{id:?} is not in flight")));
        };
        let name_guarantees = self.guarantees_for_own_name();
        let strict = self.options.strict;
        let FileSystem { failed_syncs, copies_on_write, .. } = self.options.file_system;
        let file = file::find_mut(&mut self.files, &name).expect("a request makes its file");
        self.counters.overtaking += u64::from(file.open.front().is_some_and(|first| first.id != id));
        let request = file.take(id);
        let operation = &request.operation;
        let (kind, number) = (DiskOperation::of(operation), blocking::number_of(&name));
        let grows = file.is_outgrown_by(operation);
        let takes_space = grows || copies_on_write && kind == DiskOperation::Write;
        let failure = |reason| Err(DiskError { operation: kind.name(), file: name.clone(), reason });
        // Blocking code has already continued, so it was decided earlier which of its operations
        // fail.
        let is_failed = matches!(operation, FileOperation::FailedSync | FileOperation::FailedWriteBack);
        let struck = if is_failed || number.is_none() { self.faults.strike(kind, takes_space) } else { None };
        if matches!(operation, FileOperation::FailedWriteBack) {
            if let Some(covered) = number.and_then(|number| background::promised_edits(&self.syncs, number)) {
                file.content.sync(covered, strict);
            }
            file.fail_write_back(failed_syncs, &mut self.counters);
            return Ok(Response::Written);
        }
        if struck.is_some() || is_failed {
            self.counters.failed += 1;
            self.counters.copies_failed += u64::from(struck == Some(disk::NO_SPACE) && !grows);
            if kind == DiskOperation::Sync {
                file.fail_sync(request.covers, failed_syncs, &mut self.counters);
            }
            return failure(struck.unwrap_or(disk::BROKEN).to_owned());
        }
        let owes_error = kind == DiskOperation::Sync && std::mem::take(&mut file.owes_error);
        if let (FileOperation::Sync { is_data_only }, Some(number), false) = (operation, number, owes_error) {
            let writes_journal =
                strict == Some(Guarantees::Ext4) && file.content.writes_journal(*is_data_only);
            match self.name_sync.last_covered_change(number, &self.names, strict) {
                Some(last) => {
                    self.names.sync_up_to(last, number, name_guarantees, writes_journal, *is_data_only);
                }
                None => self.names.sync(number, name_guarantees, writes_journal, *is_data_only),
            }
        }
        let is_manual = number.is_none_or(|number| self.names.is_durable(number));
        if kind == DiskOperation::Sync && is_manual {
            self.durable_changes += 1;
            self.synced = Some(name.clone());
        }
        if let FileOperation::Read(offset, most) = *operation {
            let mut image = file.content.now.bytes().to_vec();
            self.counters.damaged += u64::from(self.faults.mar(&name, 0, &mut image));
            let [start, end] = [offset, offset.saturating_add(most)].map(|at| image.len().min(at as usize));
            return Ok(Response::Read(Bytes::from(image).slice(start..end)));
        }
        if let FileOperation::Edit(edit) = request.operation {
            return match file.edit(edit) {
                Err(reason) => failure(reason),
                Ok(()) => {
                    self.write_back();
                    Ok(Response::Written)
                }
            };
        }
        file.content.sync(request.covers, strict);
        if owes_error {
            self.counters.failed += 1;
            return failure(disk::BROKEN.to_owned());
        }
        Ok(Response::Synced)
    }

    /// The guarantees that decide which names the sync of a file makes durable.
    fn guarantees_for_own_name(&self) -> Option<Guarantees> {
        self.options.strict.or((self.name_sync != NameSync::Never).then_some(Guarantees::Ext4))
    }

    /// Carries out a change or a sync of names.
    fn complete_naming(&mut self, operation: &Operation) -> Response {
        match operation {
            Operation::Name(naming) => {
                self.names.apply(naming).expect("it has worked for the process");
                Response::Written
            }
            Operation::SyncFolder(folder) | Operation::File(folder, _) => {
                let unsynced = self.names.unsynced();
                self.names.sync(*folder, self.options.strict, false, false);
                self.durable_changes += u64::from(self.names.unsynced() < unsynced);
                self.synced = None;
                Response::Synced
            }
        }
    }

    /// Whether the next sync of blocking code will fail, and whether the next write-back of its
    /// data will fail.
    pub(crate) fn will_fail(&self) -> [bool; 2] {
        [DiskOperation::Sync, DiskOperation::WriteBack]
            .map(|operation| self.faults.has(DiskFault::Fail(operation)))
    }

    pub(crate) fn is_full(&self) -> bool {
        self.faults.has(DiskFault::Full)
    }

    /// Applies a server crash to the disk. Afterwards, no requests are in flight. If the crash was
    /// a power loss, all remaining data is durable.
    pub fn crash(&mut self, crash: Crash, server: u64, choices: &mut Choices) -> CrashReport {
        let mut report = CrashReport { requests_abandoned: self.open.len() as u64, ..CrashReport::default() };
        self.open.clear();
        report.requests_abandoned += u64::from(self.naming.take().is_some());
        report.requests_abandoned += std::mem::take(&mut self.syncs).len() as u64;
        let given = if let Crash::PowerWith(fates) = &crash { Some(fates) } else { None };
        let mut loss = PowerLoss {
            options: &self.options,
            given,
            sectors: 0,
            block: None,
            server,
            choices,
            report: &mut report,
        };
        let mut torn = false;
        if crash != Crash::Process {
            let before = self.undone.is_some().then(|| self.names.clone());
            let mut lost = self.names.unsynced() as u64;
            self.names.lose_power(self.options.strict, || {
                let keeps = loss.keeps();
                lost -= u64::from(keeps);
                keeps
            });
            loss.report.bytes_lost += lost;
            loss.report.names_lost = lost;
            self.undone = before.map(|before| undone::names(&before, &self.names));
        }
        for (name, file) in &mut self.files {
            if crash != Crash::Process {
                let lost_before = loss.report.bytes_lost;
                let before = self.undone.is_some().then(|| undone::Before::of(file));
                torn |= file.lose_power(&mut loss, self.faults.tear());
                if let Some(undone) = &mut self.undone
                    && let Some(before) = before
                    && let Some(number) = blocking::number_of(name)
                {
                    let has_lost = lost_before < loss.report.bytes_lost;
                    undone.extend(before.describe(file, has_lost, number, &self.names));
                }
            }
            let writes = file.open.iter().filter(|open| matches!(open.operation, FileOperation::Edit(_)));
            loss.report.writes_abandoned += writes.count() as u64;
            file.open.clear();
        }
        if torn {
            self.faults.torn();
        }
        // A file without a name disappears when the process that had it open ends.
        let used = self.names.used();
        self.files.retain(|name, _| blocking::number_of(name).is_none_or(|number| used.contains(&number)));
        // Only a disk with holes frees deleted files. On other disks, they still consume choices at
        // the next power loss.
        if self.has_holes {
            used.into_iter().for_each(|node| self.names.release(node));
        }
        report
    }

    /// How often a sync has changed what a process would find after a loss of power.
    pub(crate) fn durable_changes(&self) -> u64 {
        self.durable_changes
    }

    /// The file whose sync has changed the durable content last, if it was a single one.
    pub(crate) fn synced(&self) -> Option<&FileName> {
        self.synced.as_ref()
    }

    /// Returns the durable contents of a file, or an empty slice if it does not exist.
    pub fn durable(&self, file: &FileName) -> &[u8] {
        file::find(&self.files, file).map_or(&[], |file| file.content.on_disk.bytes())
    }

    /// Returns the contents that a read of the file would see, or an empty slice if it does not
    /// exist.
    pub fn cached(&self, file: &FileName) -> &[u8] {
        file::find(&self.files, file).map_or(&[], |file| file.content.now.bytes())
    }

    /// Returns the cached contents of every file.
    pub fn cached_images(&self) -> BTreeMap<FileName, Vec<u8>> {
        self.cached_images_with(&|_| true)
    }

    /// Returns the cached contents of the files. Files of blocking code may be huge, so only the
    /// wanted ones are included.
    pub(crate) fn cached_images_with(
        &self,
        is_wanted: &dyn Fn(&FileName) -> bool,
    ) -> BTreeMap<FileName, Vec<u8>> {
        let files =
            self.files.iter().filter(|(name, _)| blocking::number_of(name).is_none() || is_wanted(name));
        inserted(files.map(|(name, file)| (name.clone(), file.content.now.bytes().to_vec())))
    }

    /// Whether two disks have the same cached contents.
    pub(crate) fn reads_like(&self, other: &Self) -> bool {
        let mut pairs = self.files.values().zip(other.files.values());
        self.files.keys().eq(other.files.keys())
            && pairs.all(|(own, other)| own.content.now.reads_like(&other.content.now))
    }

    /// The lengths of the files, in the order of their names.
    pub fn file_lengths(&self) -> impl Iterator<Item = u64> {
        self.files.values().map(|file| file.content.now.size())
    }

    /// Returns the files whose first sectors are being written, or were written together and have
    /// not been synced. A power loss can tear these files.
    pub fn files_with_unsynced_start(&self) -> impl Iterator<Item = &FileName> {
        self.files.iter().filter(|(_, file)| file.has_unsynced_start()).map(|(name, _)| name)
    }

    /// Returns the number of bytes that are in unsynced sectors, or that could be lost because a
    /// directory entry or file length is not durable.
    pub fn unsynced_bytes(&self) -> u64 {
        self.files.values().map(|file| file.unsynced_bytes()).sum::<u64>() + self.names.unsynced() as u64
    }
}

#[cfg(test)]
mod tests;
