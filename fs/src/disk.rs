//! Models which data survives a power loss. Both simulated and mounted disks use this model.
//!
//! - A [`File`] consists of 4096-byte pages and 512-byte sectors, and tracks the changes made since
//!   its last sync.
//! - A [`Tree`] holds the directory entries, and tracks the changes made since each directory was
//!   last synced.
//!
//! [`Guarantees`] determines which of these changes may survive a power loss, and [`Decide`]
//! chooses which ones actually do. `quality/compat/tests/disks.rs` contains a separate description
//! of the allowed outcomes for each kind of disk.
//!
//! The simulator's default disk is *mild*, which is represented by guarantees of `None`. For a mild
//! disk, this module decides which directory entries survive, while
//! `sim/engine/src/environment/disk/` decides the file contents sector by sector. That module also
//! handles [torn writes](DiskFault::Tear) for all simulated disks.

mod content;
mod faults;
mod file;
mod names;
mod operation;

use serde::{Deserialize, Serialize};

pub use content::{Edit, Image, PAGE, Page, Pages, SECTOR, overwrite};
pub use faults::{BROKEN, Damage, DiskFault, DiskOperation, Faults, NO_SPACE};
pub use file::{FailedSyncs, File, Unwritten};
pub use names::{Entry, Names, Naming, Rename, TOP, Tree};
pub use operation::{FileOperation, Operation};

/// The guarantees that a file system provides beyond those in the man pages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Guarantees {
    /// No additional guarantees. However, a file only ever contains zeros and bytes that were
    /// written to it, whereas a real file system may expose stale data from other files, as ext4
    /// does with `data=writeback`.
    #[default]
    AsDocumented,
    /// The behaviour of ext4 with its usual mount options, since Linux 5.6.
    ///
    /// - Directory changes survive in order, up to some point in time. Although this is
    ///   undocumented, a sync that writes the file's own metadata also persists all directory
    ///   changes. `fsync` does so after any change, and `fdatasync` does so if the file has grown
    ///   or been allocated new space. One case is not tested: a second overwrite within the same
    ///   tick of Linux's coarse clock changes no metadata, so its `fsync` persists no directory
    ///   changes.
    /// - A file can have its new length while its new pages read as zeros, because the length is
    ///   journalled [before the data is written][length]. Before Linux 5.6, the journal waited for
    ///   the data of new pages, but the `dioread_nolock` option removes this wait (Linux commit
    ///   244adf6426ee). A new page survives either completely or not at all.
    /// - A file that is renamed over another keeps its length (`auto_da_alloc`). Its data probably
    ///   survives too, but this is not guaranteed (Linux commit 0e20270454e4).
    ///
    /// [length]: https://lore.kernel.org/linux-ext4/20230324092907.1341457-1-cccheng@synology.com/
    Ext4,
}

/// By default, one of this many pages that could be torn is torn.
const PAGES_PER_TEAR: usize = 4;

/// Decides what survives a power loss.
pub trait Decide {
    /// Chooses how much of a file, or of the directory changes, survives.
    fn extent(&mut self) -> Extent;

    /// Returns a number less than `options`. The lowest number preserves the least data.
    fn choose(&mut self, options: usize) -> usize;

    /// Returns `true` if a page should be torn, so that it contains sectors from two versions.
    fn tears(&mut self) -> bool {
        // Not 0: the lowest choice stands for the simplest outcome, and that is a whole page.
        self.choose(PAGES_PER_TEAR) == 1
    }
}

/// The amount of unsynced data that survives a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// No changes survive.
    Nothing,
    /// All changes survive.
    Everything,
    /// Each change may or may not survive.
    Some,
}

impl Extent {
    /// Which of several versions survives, the oldest one first.
    fn version(self, versions: usize, fate: &mut impl Decide) -> usize {
        match self {
            Self::Nothing => 0,
            Self::Everything => versions - 1,
            Self::Some => fate.choose(versions),
        }
    }
}
