//! Injected disk faults: failing requests, a full disk, a write that is torn by the next power
//! loss, and data corruption.
//!
//! Each [fault](DiskFault) is pending until it takes effect, and the disk can report whether this
//! has happened. Corruption only affects the results of reads, while the file images keep the
//! correct data. If a process accepts corrupted bytes, its state therefore diverges from the
//! images.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{FileOperation, SECTOR};

const SECTOR_BYTES: u64 = SECTOR as u64;

/// A kind of disk request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskOperation {
    /// Reads a file.
    Read,
    /// Writes to a file.
    Write,
    /// Makes previously written data durable.
    Sync,
    /// The operating system writes unsynced data to disk in the background, some time after the
    /// write. No process waits for this. A failure is only reported by the same process's next
    /// sync, as in [Linux 4.13 to 4.16](https://docs.kernel.org/core-api/errseq.html).
    WriteBack,
}

impl DiskOperation {
    /// Returns the kind of the given file operation.
    pub fn of(operation: &FileOperation) -> Self {
        match operation {
            FileOperation::Read(..) => Self::Read,
            FileOperation::Edit(_) => Self::Write,
            FileOperation::FailedWriteBack => Self::WriteBack,
            FileOperation::Sync { .. }
            | FileOperation::SyncRange { .. }
            | FileOperation::LateError
            | FileOperation::FailedSync => Self::Sync,
        }
    }

    /// Returns the name of the operation.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync => "sync",
            Self::WriteBack => "write_back",
        }
    }
}

/// A disk fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskFault {
    /// The next operation of this kind fails without taking effect. The state of the data after a
    /// failed sync depends on the [file system](super::FailedSyncs).
    Fail(DiskOperation),
    /// The disk is full, so files can no longer grow.
    Full,
    /// At the next power loss, only the given number of bytes of the last write to each file reach
    /// the disk, unless that write is already durable.
    Tear {
        /// The number of bytes that survive, counted from the start of the first sector that the
        /// write touches.
        bytes: u64,
    },
    /// Reads return corrupted data without reporting an error. A process is allowed to halt once it
    /// has read corrupted data.
    Rot(Damage),
}

/// Specifies which data is corrupted, either in every file that is large enough or in a single
/// file. Files are numbered from 0, in name order on simulated disks and in creation order on
/// mounted disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Damage {
    /// The lowest bit of this byte is flipped.
    Bit(u64),
    /// The sector with this 0-based index reads as zeros.
    Sector(u64),
    /// `BitIn(file, byte)` flips the lowest bit of a byte in the given file.
    BitIn(u64, u64),
    /// `SectorIn(file, sector)` makes a sector of the given file read as zeros.
    SectorIn(u64, u64),
}

impl Damage {
    /// The position of the file, if only one is concerned.
    fn file(self) -> Option<u64> {
        match self {
            Self::Bit(_) | Self::Sector(_) => None,
            Self::BitIn(file, _) | Self::SectorIn(file, _) => Some(file),
        }
    }

    /// The offset of the first corrupted byte.
    fn start(self) -> u64 {
        match self {
            Self::Bit(byte) | Self::BitIn(_, byte) => byte,
            Self::Sector(sector) | Self::SectorIn(_, sector) => sector.saturating_mul(SECTOR_BYTES),
        }
    }

    fn sector(self) -> u64 {
        self.start() / SECTOR_BYTES
    }

    /// Returns the offset at which the corrupted sector starts.
    pub fn offset(self) -> u64 {
        self.sector() * SECTOR_BYTES
    }

    /// Corrupts the part of a file that begins at an offset. Returns whether it has changed.
    fn mar(self, offset: u64, part: &mut [u8]) -> bool {
        match self {
            Self::Bit(_) | Self::BitIn(..) => {
                let Some(byte) = self.bytes_in(offset, part, 1).first_mut() else { return false };
                *byte ^= 1;
                true
            }
            Self::Sector(_) | Self::SectorIn(..) => {
                let bytes = self.bytes_in(offset, part, SECTOR_BYTES);
                // If the sector holds only zeros, the fault has had no effect yet.
                let changes = bytes.iter().any(|byte| *byte != 0);
                bytes.fill(0);
                changes
            }
        }
    }

    /// Those of the `count` corrupted bytes that lie in `part`, which begins at `offset`.
    fn bytes_in(self, offset: u64, part: &mut [u8], count: u64) -> &mut [u8] {
        let in_part = |at: u64| part.len().min(at.saturating_sub(offset) as usize);
        let start = in_part(self.start());
        let end = in_part(self.start().saturating_add(count));
        &mut part[start..end]
    }
}

/// The error message for an operation that fails on a broken disk.
pub const BROKEN: &str = "input/output error";
/// The error message for a file that cannot grow because the disk is full.
pub const NO_SPACE: &str = "no space left";

/// The faults of a single disk, whose files are identified by values of type `F`.
#[derive(Clone, Debug)]
pub struct Faults<F> {
    /// Whether there was any fault since the process started. Corrupted data counts once it is
    /// read.
    any: bool,
    /// Operations that fail, and a full disk.
    active: BTreeSet<DiskFault>,
    /// After how many bytes the last writes will be torn.
    tear: Option<u64>,
    /// The corrupted data of each file.
    damage: BTreeMap<F, BTreeSet<Damage>>,
    /// The faults that have had no effect yet.
    waiting: BTreeSet<DiskFault>,
}

// A derived `Default` would demand one of `F`.
impl<F> Default for Faults<F> {
    fn default() -> Self {
        Self {
            any: false,
            active: BTreeSet::new(),
            tear: None,
            damage: BTreeMap::new(),
            waiting: BTreeSet::new(),
        }
    }
}

impl<F: Ord> Faults<F> {
    /// Injects a fault. Returns `false` if the disk already has this fault.
    pub fn order(&mut self, fault: DiskFault, files: impl Iterator<Item = F>) -> bool {
        let begins_to_wait = self.waiting.insert(fault);
        let is_new = match fault {
            DiskFault::Fail(_) | DiskFault::Full => self.active.insert(fault),
            DiskFault::Tear { bytes } => {
                let earlier = self.tear.replace(bytes);
                earlier != Some(bytes)
            }
            DiskFault::Rot(damage) => {
                self.corrupt(damage, files);
                // `any` stays as it is: corrupted data excuses a process only once it is read.
                return begins_to_wait;
            }
        };
        self.any |= is_new;
        is_new
    }

    /// Notes the damage for each of these files that it concerns.
    fn corrupt(&mut self, damage: Damage, files: impl Iterator<Item = F>) {
        for (position, file) in (0..).zip(files) {
            if damage.file().is_none_or(|only| only == position) {
                self.damage.entry(file).or_default().insert(damage);
            }
        }
    }

    /// Returns `true` if there have been no faults since the process started.
    pub fn are_none(&self) -> bool {
        !self.any
    }

    /// Records that a new process has started, which is not affected by past faults.
    pub fn begin_process(&mut self) {
        // Faults that are still to strike do concern it.
        self.any = !self.active.is_empty() || self.tear.is_some();
    }

    /// Returns `true` if the fault has been injected but has not taken effect yet.
    pub fn waits(&self, fault: DiskFault) -> bool {
        self.waiting.contains(&fault)
    }

    /// Returns `true` if the given full-disk or failing-operation fault is active.
    pub fn has(&self, fault: DiskFault) -> bool {
        self.active.contains(&fault)
    }

    /// Ends a fault.
    pub fn end(&mut self, fault: DiskFault) {
        self.waiting.remove(&fault);
        match fault {
            DiskFault::Fail(_) | DiskFault::Full => {
                self.active.remove(&fault);
            }
            DiskFault::Tear { bytes } => {
                // A later tear may have replaced this one, and then stays.
                if self.tear == Some(bytes) {
                    self.tear = None;
                }
            }
            DiskFault::Rot(damage) => {
                for of_file in self.damage.values_mut() {
                    of_file.remove(&damage);
                }
            }
        }
    }

    /// Ends all faults except data corruption. Returns `false` if there were none.
    pub fn mend(&mut self) -> bool {
        let had_faults = self.tear.is_some() || !self.active.is_empty();
        self.tear = None;
        self.active.clear();
        had_faults
    }

    /// Returns an error message if an active fault makes this operation fail.
    pub fn strike(&mut self, operation: DiskOperation, grows: bool) -> Option<&'static str> {
        // A failure strikes once, while a full disk stays full.
        let failure = DiskFault::Fail(operation);
        if self.active.remove(&failure) {
            self.waiting.remove(&failure);
            return Some(BROKEN);
        }
        if grows && self.has(DiskFault::Full) {
            self.waiting.remove(&DiskFault::Full);
            return Some(NO_SPACE);
        }
        None
    }

    /// Returns the number of bytes after which the last writes will be torn, or `None` if no tear
    /// is pending.
    pub fn tear(&self) -> Option<u64> {
        self.tear
    }

    /// Records that the pending tear has taken effect.
    pub fn torn(&mut self) {
        if let Some(bytes) = self.tear.take() {
            self.waiting.remove(&DiskFault::Tear { bytes });
        }
    }

    /// Applies any corruption to data that was read from `file` at `offset`. Returns `true` if the
    /// data was changed.
    pub fn mar(&mut self, file: &F, offset: u64, part: &mut [u8]) -> bool {
        let Some(of_file) = self.damage.get(file) else { return false };
        let mut is_marred = false;
        for &damage in of_file {
            if damage.mar(offset, part) {
                self.waiting.remove(&DiskFault::Rot(damage));
                is_marred = true;
            }
        }
        self.any |= is_marred;
        is_marred
    }

    /// Clears the corruption in all sectors that a write to the given range touches.
    pub fn heal(&mut self, file: &F, (start, end): (u64, u64)) {
        let Some(of_file) = self.damage.get_mut(file) else { return };
        // A disk writes whole sectors, so a write heals every sector that it touches.
        let sectors = start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES);
        of_file.retain(|damage| !sectors.contains(&damage.sector()));
    }
}
