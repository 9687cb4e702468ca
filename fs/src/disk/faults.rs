//! Injected faults of a disk: requests that fail, a full disk, a write that is torn at the next
//! loss of power, and corrupted data.
//!
//! Each [fault](DiskFault) waits until it takes effect, and the disk can say whether this has
//! happened. Corruption changes only what reads return. The images still hold the correct data. So
//! if a process accepts corrupted bytes, its state differs from the images.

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
    /// Writes into a file.
    Write,
    /// Makes durable what was written.
    Sync,
    /// The operating system writes unsynced data to the disk by itself, some time after the write.
    /// No process waits for this. If this fails, only the next sync of the same process reports the
    /// error, as in [Linux 4.13 to 4.16](https://docs.kernel.org/core-api/errseq.html).
    WriteBack,
}

impl DiskOperation {
    /// The kind of an operation on a file.
    pub fn of(operation: &FileOperation) -> Self {
        match operation {
            FileOperation::Read(..) => Self::Read,
            FileOperation::Edit(_) => Self::Write,
            FileOperation::FailedWriteBack => Self::WriteBack,
            FileOperation::Sync { .. } | FileOperation::LateError | FileOperation::FailedSync => Self::Sync,
        }
    }

    /// The name of the operation.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Sync => "sync",
            Self::WriteBack => "write_back",
        }
    }
}

/// A fault of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiskFault {
    /// The next operation of this kind fails and has no effect. What a failed sync leaves of the
    /// data depends on the [file system](super::FailedSyncs).
    Fail(DiskOperation),
    /// From now on no file can grow.
    Full,
    /// At the next loss of power, only this many bytes of the last write to each file reach the
    /// disk, unless the write is durable.
    Tear {
        /// The number of bytes, from the beginning of the first sector that the write touches.
        bytes: u64,
    },
    /// Reads return corrupted data. The process gets no error. It may halt once it has read
    /// corrupted data.
    Rot(Damage),
}

/// Which data is corrupted: in every file that is large enough, or in one file. The position of a
/// file counts from 0: by name on simulated disks, in the order of creation on mounted ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Damage {
    /// The lowest bit of this byte is flipped.
    Bit(u64),
    /// This sector, counted from 0, reads as zeros.
    Sector(u64),
    /// `BitIn(file, byte)`: the lowest bit of a byte is flipped, in the file at this position.
    BitIn(u64, u64),
    /// `SectorIn(file, sector)`: a sector reads as zeros, in the file at this position.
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

    /// The offset at which the corrupted sector begins.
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

/// Why an operation fails on a broken disk.
pub const BROKEN: &str = "input/output error";
/// Why a file cannot grow on a full disk.
pub const NO_SPACE: &str = "no space left";

/// The faults of one disk, whose files have names of this type.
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
    /// Injects a fault. `false` if the disk already has this fault.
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

    /// Whether there was no fault since the process started.
    pub fn are_none(&self) -> bool {
        !self.any
    }

    /// A process starts. Earlier faults do not concern it.
    pub fn begin_process(&mut self) {
        // Faults that are still to strike do concern it.
        self.any = !self.active.is_empty() || self.tear.is_some();
    }

    /// Whether a fault was injected and has had no effect yet.
    pub fn waits(&self, fault: DiskFault) -> bool {
        self.waiting.contains(&fault)
    }

    /// Whether the disk is full, or the next operation of a kind fails.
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

    /// Ends all faults except corrupted data. `false` if there were none.
    pub fn mend(&mut self) -> bool {
        let had_faults = self.tear.is_some() || !self.active.is_empty();
        self.tear = None;
        self.active.clear();
        had_faults
    }

    /// Why an operation fails, if it does.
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

    /// After how many bytes the last writes will be torn; `None` if they will not be.
    pub fn tear(&self) -> Option<u64> {
        self.tear
    }

    /// The tear has taken effect.
    pub fn torn(&mut self) {
        if let Some(bytes) = self.tear.take() {
            self.waiting.remove(&DiskFault::Tear { bytes });
        }
    }

    /// Corrupts what a read of a file returns from an offset on. Returns whether anything has
    /// changed.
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

    /// A sector that is written again is no longer corrupted.
    pub fn heal(&mut self, file: &F, (start, end): (u64, u64)) {
        let Some(of_file) = self.damage.get_mut(file) else { return };
        // A disk writes whole sectors, so a write heals every sector that it touches.
        let sectors = start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES);
        of_file.retain(|damage| !sectors.contains(&damage.sector()));
    }
}
