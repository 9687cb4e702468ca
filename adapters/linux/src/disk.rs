//! The file system. Its *nodes* are those of the simulated disk, which knows only files and folders. A
//! symbolic link or a socket is an empty file whose attributes say what it is.
//!
//! Invariant: all changes of content go through this file, which keeps times and memory maps up to date.

mod paths;
mod names;
mod maps;
mod locks;
mod listing;
mod file;

use std::{cell::RefCell, collections::BTreeMap, io, ops::Range, rc::Rc};

use linux_raw_sys::{errno::*, general::*};
use wavetank_fs::{
    disk::{Edit, FileOperation, PAGE, SECTOR, TOP},
    simulated::disk::{Attributes, Files},
};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::{
    call::{Outcome, Stop, ensure, unsupported},
    status::{DISK, Status, created_at},
};
pub(crate) use file::File;
pub(crate) use locks::{Lock, Locks, Owner};
pub(crate) use maps::Map;
pub use maps::MapChange;
pub(crate) use paths::{Follow, Path};

/// The largest size of a file.
pub(crate) const MAX_FILE_BYTES: u64 = 1 << 40;

/// Limits the data on a disk, because the simulator keeps it all in memory.
const MAX_USED_MIB: u64 = 1_024;

/// The bits of a mode that `chmod` sets.
pub(crate) const PERMISSIONS: u32 = 0o7777;

const USUAL_UMASK: u32 = 0o022;

#[derive(Debug, Default)]
pub(crate) struct Disk {
    files: Rc<RefCell<Files>>,
    /// In nanoseconds since 1970.
    pub(crate) now: i64,
    /// Determines the order of directory listings.
    seed: u64,
    /// These are copies from the attributes of the root, which outlive this kernel.
    inode_seed: u64,
    pub(crate) boot_seed: u64,
    pub(crate) umask: u32,
    working_folder: u64,
    /// For each node that is in use, the number of its open files and maps.
    uses: BTreeMap<u64, u64>,
    /// Where `..` leads from each removed folder that is in use.
    last_parents: BTreeMap<u64, u64>,
    /// Oldest first. Their addresses differ between runs, and must not decide any order.
    maps: Vec<Map>,
    pub(crate) map_changes: Vec<MapChange>,
    /// The files for which a memory map was added, removed or resized.
    pub(crate) remapped: Vec<u64>,
    /// The files whose memory maps must be reloaded. The reload is deferred until the process is
    /// next sent its `News`, since the process may write to the maps until then.
    stale: Vec<u64>,
    /// The files that a whole-disk sync failed to write. The next `fsync` of each returns `EIO`.
    owed_errors: Vec<u64>,
    pub(crate) locks: Locks,
    /// Whether no block is free. This changes only between inputs, so that forecasts stay true.
    pub(crate) is_full: bool,
    /// How many calls have failed with `ENOSPC`.
    pub(crate) refusals: u64,
    /// How many syncs have begun.
    pub(crate) syncs: u64,
    /// A digest of all that was written.
    pub(crate) digest: u64,
    pub(crate) keeps_shared_memory: bool,
    pub(crate) unread_damage: Vec<Damage>,
    /// The files in `/tmp` that an earlier process has left, and that this one has not changed.
    pub(crate) old_temporary_files: Vec<u64>,
}

/// Damaged bytes of a file, and the name under which a read of them is counted.
#[derive(Debug)]
pub(crate) struct Damage {
    pub(crate) file: u64,
    pub(crate) bytes: Range<u64>,
    pub(crate) counter: &'static str,
}

fn stop(error: io::Error) -> Stop {
    use io::ErrorKind as Kind;
    Stop::Error(match error.kind() {
        Kind::NotFound => ENOENT,
        Kind::AlreadyExists => EEXIST,
        Kind::NotADirectory => ENOTDIR,
        Kind::IsADirectory => EISDIR,
        Kind::InvalidInput => EINVAL,
        Kind::DirectoryNotEmpty => ENOTEMPTY,
        Kind::PermissionDenied => EPERM,
        Kind::FileTooLarge => EFBIG,
        _ => EIO,
    })
}

impl Disk {
    pub(crate) fn new(files: Rc<RefCell<Files>>, now: i64, seed: u64) -> Self {
        files.borrow_mut().allow_large_files();
        let new_top = Attributes { inode_seed: seed, ..created_at(now, S_IFDIR | S_IRWXU) };
        let mut borrowed = files.borrow_mut();
        let top = borrowed.attributes.entry(TOP).or_insert(new_top);
        let inode_seed = top.inode_seed;
        let boot_seed = *top.boot_seed.get_or_insert(seed);
        drop(borrowed);
        Self {
            files,
            now,
            seed,
            inode_seed,
            boot_seed,
            umask: USUAL_UMASK,
            working_folder: TOP,
            uses: BTreeMap::from([(TOP, 1)]),
            ..Self::default()
        }
    }

    /// Forgets what belongs to a process, apart from its descriptors.
    pub(crate) fn end_process(&mut self) {
        self.unmap(0..u64::MAX);
        self.map_changes.clear();
        self.change_folder(TOP).expect("the root is a folder");
        self.umask = USUAL_UMASK;
    }

    pub(crate) fn forget_operations(&mut self) {
        while self.files.borrow_mut().take_operation(u64::MAX).is_some() {}
    }

    pub(crate) fn has_links(&self) -> bool {
        self.files.borrow().attributes.values().any(|node| node.target.is_some())
    }

    pub(crate) fn attributes(&self, node: u64) -> Attributes {
        let files = self.files.borrow();
        files.attributes.get(&node).cloned().unwrap_or_else(|| {
            let kind = if files.names().is_folder(node) { S_IFDIR } else { S_IFREG };
            Attributes { mode: kind | S_IRWXU, ..Attributes::default() }
        })
    }

    /// Changes the attributes of a node, and updates its ctime.
    pub(crate) fn change(&mut self, node: u64, change: impl FnOnce(&mut Attributes)) {
        let mut attributes = Attributes { changed: self.now, ..self.attributes(node) };
        change(&mut attributes);
        self.files.borrow_mut().attributes.insert(node, attributes);
    }

    fn mark_modified(&mut self, node: u64) {
        let now = self.now;
        self.change(node, |attributes| attributes.modified = now);
    }

    /// The type of a node, such as `S_IFREG`.
    pub(crate) fn kind(&self, node: u64) -> u32 {
        self.attributes(node).mode & S_IFMT
    }

    pub(crate) fn is_folder(&self, node: u64) -> bool {
        self.files.borrow().names().is_folder(node)
    }

    pub(crate) fn size(&self, file: u64) -> u64 {
        self.files.borrow().size(file)
    }

    fn has_name(&self, node: u64) -> bool {
        node == TOP || 0 < self.files.borrow().names().links(node)
    }

    /// As on ext4, the numbers differ between disks, and do not show which file is older.
    fn inode(&self, node: u64) -> u64 {
        const OF_ROOT: u64 = 2;
        const RESERVED: u64 = 11;
        const COUNT: u64 = 1 << 27;
        // An odd factor gives each node its own remainder.
        let factor = self.inode_seed >> u32::BITS | 1;
        let scattered = node.wrapping_mul(factor).wrapping_add(self.inode_seed) % COUNT;
        if node == TOP { OF_ROOT } else { RESERVED + scattered }
    }

    pub(crate) fn status(&self, node: u64) -> Status {
        let attributes = self.attributes(node);
        let size = match &attributes.target {
            Some(target) => target.len() as u64,
            None if self.is_folder(node) => PAGE as u64,
            None => self.size(node),
        };
        let links = if node == TOP { 1 } else { self.files.borrow().names().links(node) as u64 };
        Status { device: DISK, inode: self.inode(node), links, size, attributes }
    }

    /// Adds a reference to a node, which keeps it alive even after it is unlinked.
    fn hold(&mut self, node: u64) {
        *self.uses.entry(node).or_default() += 1;
    }

    pub(crate) fn let_go(&mut self, node: u64) {
        let uses = self.uses.get_mut(&node).expect("it was held");
        *uses -= 1;
        if *uses == 0 {
            self.uses.remove(&node);
            self.free_if_unused(node);
        }
    }

    fn free_if_unused(&mut self, node: u64) {
        if !self.uses.contains_key(&node) && !self.has_name(node) {
            self.files.borrow_mut().release(node);
            if let Some(parent) = self.last_parents.remove(&node) {
                self.let_go(parent);
            }
        }
    }

    /// Updates `is_full` from the simulated disk. Returns `true` if the value has changed.
    pub(crate) fn update_space(&mut self) -> bool {
        let is_full = self.files.borrow().is_full;
        std::mem::replace(&mut self.is_full, is_full) != is_full
    }

    /// Returns the offset up to which a file can be written. Holes stay writable on a full disk,
    /// because `fallocate` may have reserved them.
    fn end_of_space(&self, file: u64) -> u64 {
        if self.is_full { self.size(file).next_multiple_of(SECTOR as u64) } else { u64::MAX }
    }

    fn ensure_space(&mut self, has_space: bool) -> Outcome<()> {
        if !has_space {
            self.refusals += 1;
            self.files.borrow_mut().note_failure();
        }
        ensure(has_space, ENOSPC)
    }

    pub(crate) fn read(&self, file: u64, offset: u64, length: usize) -> Vec<u8> {
        self.files.borrow().read(file, offset, length)
    }

    fn edit(&mut self, file: u64, edit: Edit) -> Outcome<()> {
        let size = self.size(file);
        ensure(edit.resized(size) <= MAX_FILE_BYTES, EFBIG)?;
        let (start, end) = edit.range();
        let replaces = edit.is_data() || matches!(edit, Edit::Cut(_));
        self.unread_damage
            .retain(|it| !(replaces && it.file == file && (start..end).contains(&it.bytes.start)));
        self.old_temporary_files.retain(|old| *old != file);
        self.update_maps(file, size, &edit);
        let owed_error = self.files.borrow().owes_error();
        self.files.borrow_mut().edit(file, edit).map_err(stop)?;
        // A failed write-back may bring the old content back.
        if !owed_error && self.files.borrow().owes_error() {
            self.stale.push(file);
        }
        self.mark_modified(file);
        if MAX_USED_MIB << 20 < self.files.borrow().used_bytes() {
            return unsupported(&format!("more than {MAX_USED_MIB} MiB of data in files"));
        }
        Ok(())
    }

    fn write(&mut self, file: u64, offset: u64, bytes: Vec<u8>) -> Outcome<()> {
        self.digest = xxh3_64_with_seed(&bytes, self.digest ^ offset);
        self.edit(file, Edit::Write(offset, bytes.into()))
    }

    pub(crate) fn resize(&mut self, file: u64, size: u64) -> Outcome<()> {
        let before = self.size(file);
        if size == before {
            self.mark_modified(file);
            return Ok(());
        }
        self.edit(file, if before < size { Edit::Grow(size) } else { Edit::Cut(size) })
    }

    /// The parts of this range of a file that may hold something other than zeros.
    fn written_within(&self, file: u64, range: Range<u64>) -> Vec<Range<u64>> {
        let end = range.end.min(self.size(file));
        let written = self.files.borrow().written_ranges(file).into_iter();
        let parts = written.map(|written| written.start.max(range.start)..written.end.min(end));
        parts.filter(|part| !part.is_empty()).collect()
    }

    /// Begins a sync, and returns the result that it will have.
    pub(crate) fn sync(&mut self, node: u64, is_data_only: bool) -> Outcome {
        self.sync_by(node, FileOperation::Sync { is_data_only })
    }

    pub(crate) fn sync_by(&mut self, node: u64, sync: FileOperation) -> Outcome {
        let result = self.begin_sync(node, sync);
        ensure(self.owed_errors.extract_if(.., |other| *other == node).count() == 0, EIO)?;
        result
    }

    fn begin_sync(&mut self, node: u64, sync: FileOperation) -> Outcome {
        self.syncs += 1;
        let result = self.files.borrow_mut().sync_by(node, sync);
        // A failed sync may bring the old content back.
        if result.is_err() {
            self.stale.push(node);
        }

        result.map(|()| 0).map_err(stop)
    }

    /// Begins a sync of every file and folder.
    pub(crate) fn sync_all(&mut self) -> Outcome {
        let mut result = Ok(0);
        for node in self.nodes_from(TOP) {
            let sync = self.begin_sync(node, FileOperation::Sync { is_data_only: false });
            result = result.and(sync.inspect_err(|_| self.owed_errors.push(node)));
        }
        result
    }

    /// Returns a folder and everything below it.
    pub(crate) fn nodes_from(&self, folder: u64) -> Vec<u64> {
        let mut found = Vec::new();
        let mut waiting = vec![folder];
        while let Some(node) = waiting.pop() {
            if let Ok(names) = self.files.borrow().names().names(node) {
                waiting.extend(names.values());
            }
            found.push(node);
        }
        found
    }
}
