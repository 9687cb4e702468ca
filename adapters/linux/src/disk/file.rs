//! An open file or folder.

use linux_raw_sys::{errno::*, general::*};
use wavetank_fs::disk::{Edit, FileOperation, SECTOR};

use super::{
    Disk, MAX_FILE_BYTES, PERMISSIONS,
    paths::{Follow, Path},
};
use crate::call::{Outcome, ensure, refused};

#[derive(Debug)]
pub(crate) struct File {
    pub(crate) node: u64,
    /// In a folder, this counts entries.
    pub(crate) offset: u64,
    /// The entries that the folder had when it was first read.
    listing: Vec<Vec<u8>>,
}

/// `O_DIRECT` transfers only whole sectors.
fn ensure_aligned(flags: u32, offset: u64, length: usize) -> Outcome<()> {
    let is_aligned = offset.is_multiple_of(SECTOR as u64) && length.is_multiple_of(SECTOR);
    ensure(flags & O_DIRECT == 0 || is_aligned, EINVAL)
}

impl File {
    pub(crate) fn open(disk: &mut Disk, path: &Path, flags: u32, mode: u32) -> Outcome<Self> {
        let has = |flag: u32| flags & flag == flag;
        let follows = !has(O_NOFOLLOW) && !has(O_CREAT | O_EXCL);
        let follow = match follows {
            true if has(O_CREAT) => Follow::WithoutSlash,
            false if has(O_CREAT) => Follow::Never,
            true => Follow::Always,
            false => Follow::BeforeSlash,
        };
        let place = disk.place(path, follow)?;
        ensure(!(has(O_CREAT) && place.ends_with_slash && place.is_ordinary()), EISDIR)?;
        let node = if has(O_CREAT) && place.node.is_none() {
            disk.create_at(&place, S_IFREG | mode & PERMISSIONS)?
        } else {
            Self::open_existing(disk, disk.existing(&place)?, flags)?
        };
        disk.hold(node);
        Ok(Self { node, offset: 0, listing: Vec::new() })
    }

    fn open_existing(disk: &mut Disk, node: u64, flags: u32) -> Outcome {
        let has = |flag: u32| flags & flag == flag;
        ensure(!has(O_CREAT | O_EXCL), EEXIST)?;
        ensure(!has(O_DIRECTORY) || disk.is_folder(node), ENOTDIR)?;
        match disk.kind(node) {
            _ if has(O_PATH) => (),
            S_IFLNK => return Err(ELOOP.into()),
            S_IFSOCK => return Err(ENXIO.into()),
            S_IFDIR => ensure(flags & (O_ACCMODE | O_CREAT | O_TRUNC) == O_RDONLY, EISDIR)?,
            _ if has(O_TRUNC) => disk.resize(node, 0)?,
            _ => (),
        }
        Ok(node)
    }

    /// Reads at the offset `at`, or at the file offset if `at` is `None`.
    pub(crate) fn read(&mut self, disk: &Disk, flags: u32, at: Option<u64>, most: usize) -> Outcome<Vec<u8>> {
        ensure(!disk.is_folder(self.node), EISDIR)?;
        let offset = at.unwrap_or(self.offset);
        let bytes = disk.read(self.node, offset, most);
        if !bytes.is_empty() {
            ensure_aligned(flags, offset, most)?;
        }
        if at.is_none() {
            self.offset += bytes.len() as u64;
        }
        Ok(bytes)
    }

    /// Writes at the offset `at`, or at the file offset if `at` is `None`. As on Linux, `O_APPEND`
    /// overrides both.
    pub(crate) fn write(
        &mut self,
        disk: &mut Disk,
        flags: u32,
        at: Option<u64>,
        mut bytes: Vec<u8>,
    ) -> Outcome {
        if bytes.is_empty() {
            return Ok(0);
        }
        let offset = if flags & O_APPEND == 0 { at.unwrap_or(self.offset) } else { disk.size(self.node) };
        ensure_aligned(flags, offset, bytes.len())?;
        // As on Linux, a write that fits only in part is cut short, and the next one fails.
        let count = disk.end_of_space(self.node).saturating_sub(offset).min(bytes.len() as u64);
        disk.ensure_space(0 < count)?;
        bytes.truncate(count as usize);
        disk.write(self.node, offset, bytes)?;
        // O_SYNC includes the bit of O_DSYNC.
        if flags & O_DSYNC != 0 {
            let is_data_only = flags & O_SYNC != O_SYNC;
            disk.sync_by(
                self.node,
                FileOperation::SyncRange { start: offset, end: offset + count, is_data_only },
            )?;
        }
        if at.is_none() {
            self.offset = offset + count;
        }
        Ok(count)
    }

    /// Whether writes of any ordinary size succeed immediately, and change no memory of the process.
    pub(crate) fn has_plain_writes(&self, disk: &Disk, flags: u32) -> bool {
        let is_far_from_limit = self.offset.max(disk.size(self.node)) < MAX_FILE_BYTES / 2;
        flags & (O_DSYNC | O_DIRECT) == 0 && is_far_from_limit && disk.maps_of(self.node).is_empty()
    }

    /// Resolves `distance` and `whence` to an absolute offset, as `lseek` does.
    pub(crate) fn position(&self, disk: &Disk, distance: i64, whence: u32) -> Outcome {
        let origin = match whence {
            SEEK_SET => 0,
            SEEK_CUR => self.offset,
            SEEK_END => disk.size(self.node),
            _ => return Err(EINVAL.into()),
        };
        Ok(origin.checked_add_signed(distance).ok_or(EINVAL)?)
    }

    pub(crate) fn seek(&mut self, disk: &Disk, distance: i64, whence: u32) -> Outcome {
        let offset = if matches!(whence, SEEK_DATA | SEEK_HOLE) {
            // As lseek(2) allows, the whole file counts as data.
            let size = disk.size(self.node);
            ensure(distance.cast_unsigned() < size, ENXIO)?;
            if whence == SEEK_HOLE { size } else { distance.cast_unsigned() }
        } else {
            self.position(disk, distance, whence)?
        };
        ensure(offset <= MAX_FILE_BYTES, EINVAL)?;
        self.offset = offset;
        Ok(offset)
    }

    /// Answers `fallocate`. Nothing is reserved, since a full disk still accepts writes within a file.
    pub(crate) fn allocate(&self, disk: &mut Disk, mode: u32, start: u64, length: u64) -> Outcome {
        let keeps_size = mode & FALLOC_FL_KEEP_SIZE != 0;
        let clears = match mode & !FALLOC_FL_KEEP_SIZE {
            0 => false,
            FALLOC_FL_ZERO_RANGE => true,
            FALLOC_FL_PUNCH_HOLE if keeps_size => true,
            _ => return Err(refused(EOPNOTSUPP, &format!("mode {mode:#x} of fallocate"))),
        };
        let end = start + length;
        let size = disk.size(self.node);
        ensure(end <= MAX_FILE_BYTES, EFBIG)?;
        disk.ensure_space(mode & FALLOC_FL_PUNCH_HOLE != 0 || end <= disk.end_of_space(self.node))?;
        if clears && start < size {
            disk.edit(self.node, Edit::Clear(start, end.min(size), false))?;
        }
        disk.resize(self.node, if keeps_size { size } else { size.max(end) })?;
        Ok(0)
    }

    /// Returns as many of the folder's next entries as fit in this many bytes.
    pub(crate) fn list(&mut self, disk: &Disk, room: usize) -> Outcome<Vec<u8>> {
        ensure(disk.is_folder(self.node), ENOTDIR)?;
        ensure(disk.has_name(self.node), ENOENT)?;
        if self.offset == 0 || self.listing.is_empty() {
            self.listing = disk.listing(self.node);
        }
        let entries = crate::status::next_entries(&self.listing, self.offset, room)?;
        self.offset += entries.len() as u64;
        Ok(entries.concat())
    }
}
