//! Behaviours that differ between file systems, with references to the systems that exhibit them.

use serde::{Deserialize, Serialize};
use wavetank_process::fs::disk::FailedSyncs;

/// Configures the behaviour of a disk's file system. The default is the mildest behaviour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FileSystem {
    /// Specifies what happens to data after a failure to write it back has been reported. The
    /// options are based on [a study](https://www.usenix.org/conference/atc20/presentation/rebello)
    /// of Linux and on [PostgreSQL's survey](https://wiki.postgresql.org/wiki/Fsync_Errors) of
    /// operating systems.
    pub failed_syncs: FailedSyncs,
    /// Whether a power loss keeps, loses or tears unsynced data in 4 KiB blocks rather than
    /// 512-byte sectors. Some [disks](https://www.usenix.org/conference/fast25/presentation/jeon)
    /// have 4 KiB sectors.
    pub large_blocks: bool,
    /// Whether every write allocates new space, so that even overwrites fail on a full disk, as on
    /// [Btrfs](https://man7.org/linux/man-pages/man5/btrfs.5.html). The default matches ext4 and
    /// XFS. This does not apply to code that uses blocking I/O. In a fault model, this setting is
    /// named `copied_writes`.
    pub copies_on_write: bool,
}

impl FileSystem {
    /// Whether this is the mildest file system.
    pub(super) fn is_mildest(&self) -> bool {
        *self == Self::default()
    }
}
