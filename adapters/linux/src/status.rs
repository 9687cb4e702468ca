//! Encodes what `stat` and `getdents64` return, for the kernel and for the loader.

use linux_raw_sys::{errno::EINVAL, general::S_IFMT};
use wavetank_fs::{
    disk::{PAGE, SECTOR},
    simulated::disk::Attributes,
};

use crate::call::{Errno, bytes_of, pair};

/// The user and the group of the process, and of all files.
pub const USER: u32 = 1_000;

/// In nanoseconds.
pub(crate) const SECOND: u64 = 1_000_000_000;

/// Nanoseconds as a `struct timespec`.
pub(crate) fn timespec(time: i64) -> [u64; 2] {
    let second = SECOND.cast_signed();
    [time.div_euclid(second).cast_unsigned(), time.rem_euclid(second).cast_unsigned()]
}

/// Returns the attributes of a new file.
pub(crate) fn created_at(time: i64, mode: u32) -> Attributes {
    Attributes { mode, accessed: time, modified: time, changed: time, ..Attributes::default() }
}

/// The devices of the disk and of mounted files. Everything else has the device 0.
pub(crate) const DISK: u64 = 1;
const MOUNTS: u64 = 2;

/// What `stat` says about a file, device or socket.
#[derive(Debug, Default)]
pub struct Status {
    pub(crate) device: u64,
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

    /// The status of a file that the loader serves.
    pub fn mounted(inode: u64, mode: u32, size: u64, seconds_since_1970: u64) -> Self {
        let time = seconds_since_1970.wrapping_mul(SECOND).cast_signed();
        Self { device: MOUNTS, inode, links: 1, size, attributes: created_at(time, mode) }
    }

    /// Returns the fields of `struct stat`.
    pub fn words(&self) -> Vec<u64> {
        let Attributes { mode, accessed, modified, changed, .. } = self.attributes;

        let identity = [self.device, self.inode, self.links, pair(mode, USER), pair(USER, 0), 0];
        let sizes = [self.size, PAGE as u64, self.size.div_ceil(SECTOR as u64)];
        let unused = [0; 3];
        [&identity[..], &sizes, &timespec(accessed), &timespec(modified), &timespec(changed), &unused]
            .concat()
    }
}

/// Returns a `struct linux_dirent64`.
pub fn directory_entry(name: &[u8], inode: u64, mode: u32, next_offset: u64) -> Vec<u8> {
    const HEADER_BYTES: usize = 19;
    let length = (HEADER_BYTES + name.len() + 1).next_multiple_of(align_of::<u64>());
    let kind = (mode >> S_IFMT.trailing_zeros()) as u8;
    let mut entry =
        [&bytes_of(&[inode, next_offset])[..], &(length as u16).to_le_bytes(), &[kind], name].concat();
    entry.resize(length, 0);
    entry
}

/// Returns as many entries from this offset on as fit in `room` bytes.
pub fn next_entries(listing: &[Vec<u8>], offset: u64, room: usize) -> Result<&[Vec<u8>], Errno> {
    let rest = listing.get(offset as usize..).unwrap_or_default();
    let mut used = 0;
    let fitting = rest.iter().take_while(|entry| {
        used += entry.len();
        used <= room
    });
    let count = fitting.count();
    if count == 0 && !rest.is_empty() { Err(EINVAL) } else { Ok(&rest[..count]) }
}
