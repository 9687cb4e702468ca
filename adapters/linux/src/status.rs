//! What `stat` says about a file, device or socket.

use wavetank_fs::{
    disk::{PAGE, SECTOR},
    simulated::disk::Attributes,
};

use crate::call::pair;

/// The user and the group of the process, and of all files.
pub const USER: u32 = 1_000;

/// In nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;

/// Nanoseconds as a `struct timespec`.
pub(crate) fn timespec(time: i64) -> [u64; 2] {
    let second = SECOND.cast_signed();
    [time.div_euclid(second).cast_unsigned(), time.rem_euclid(second).cast_unsigned()]
}

#[derive(Default)]
pub(crate) struct Status {
    pub(crate) is_on_disk: bool,
    pub(crate) inode: u64,
    pub(crate) links: u64,
    pub(crate) size: u64,
    pub(crate) attributes: Attributes,
}

impl Status {
    /// The status of something that is not on the disk.
    pub(crate) fn special(inode: u64, mode: u32) -> Self {
        Self { inode, links: 1, attributes: Attributes { mode, ..Attributes::default() }, ..Self::default() }
    }

    /// Returns the fields of `struct stat`.
    pub(crate) fn words(&self) -> Vec<u64> {
        let Attributes { mode, accessed, modified, changed, .. } = self.attributes;
        let device = u64::from(self.is_on_disk);
        let identity = [device, self.inode, self.links, pair(mode, USER), pair(USER, 0), 0];
        let sizes = [self.size, PAGE as u64, self.size.div_ceil(SECTOR as u64)];
        let unused = [0; 3];
        [&identity[..], &sizes, &timespec(accessed), &timespec(modified), &timespec(changed), &unused]
            .concat()
    }
}
