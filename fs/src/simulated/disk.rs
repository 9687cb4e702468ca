//! A process's view of a simulated disk.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ffi::OsString,
    io::{self, ErrorKind},
    ops::Range,
    path::{Component, Path},
};

use super::metadata::Metadata;
use crate::disk::{Edit, Entry, FileOperation, Image as _, Naming, Operation, Pages, TOP, Tree};

/// The files of a simulated server, as seen by its process. In this view, every operation takes
/// effect immediately.
#[derive(Clone, Debug, Default)]
pub struct Files {
    names: Tree,
    contents: BTreeMap<u64, Pages>,
    /// The memory that `contents` take.
    used_bytes: u64,
    allows_large_files: bool,
    /// Whether the disk has no free space. It is up to the caller to refuse operations then.
    pub is_full: bool,
    /// The files and folders that were released, until the disk takes them.
    released: Vec<u64>,
    /// The attributes of files and folders. The next process inherits them for the nodes that still exist.
    pub attributes: BTreeMap<u64, Attributes>,
    /// The operations that were done and not taken yet, in order.
    operations: VecDeque<Operation>,
    /// The number of operations that were taken before.
    taken: u64,
    failures: Failures,
}

/// The metadata of a file or folder. Changes to it survive every crash.
#[derive(Clone, Debug, Default)]
pub struct Attributes {
    pub mode: u32,
    pub accessed: i64,
    pub modified: i64,
    pub changed: i64,
    /// The target, if this is a symbolic link.
    pub target: Option<Vec<u8>>,
    /// In the root folder, this decides the inode numbers of the whole disk.
    pub inode_seed: u64,
    /// In the root folder, this decides the server's boot id. As an exception, a power loss clears it.
    pub boot_seed: Option<u64>,
}

/// The pending and past disk failures. A failure is decided when the process makes the call,
/// because the process has already continued by the time the operation runs in virtual time.
#[derive(Clone, Debug, Default)]
struct Failures {
    /// Whether the next sync of a file fails.
    sync: bool,
    /// Whether the content of a file cannot be written back after the next write.
    write_back: bool,
    /// Files whose content could not be written back. Their next sync has to report that.
    owed: BTreeSet<u64>,
    /// Whether the process was told that a sync has failed.
    told: bool,
    /// The last synced content of each file that has changed since. `None` unless a failed sync
    /// reverts files on this disk.
    old: Option<BTreeMap<u64, Pages>>,
}

impl Files {
    /// Creates the file view for a process that is starting. If `old` is given, a failed sync
    /// reverts a file to its old contents, and `old` supplies those contents for files with
    /// unsynced changes.
    pub fn new(names: Tree, contents: BTreeMap<u64, Vec<u8>>, old: Option<BTreeMap<u64, Vec<u8>>>) -> Self {
        let in_pages = |contents: BTreeMap<u64, Vec<u8>>| {
            let mut paged = BTreeMap::new();
            for (file, content) in contents {
                paged.insert(file, Pages::from(content.as_slice()));
            }
            paged
        };
        Self::of_pages(names, in_pages(contents), old.map(in_pages))
    }

    /// Like [`new`](Self::new), for sparse files.
    pub fn of_pages(names: Tree, contents: BTreeMap<u64, Pages>, old: Option<BTreeMap<u64, Pages>>) -> Self {
        let used_bytes = contents.values().map(Pages::used_bytes).sum();
        let failures = Failures { old, ..Failures::default() };
        Self { names, contents, used_bytes, failures, ..Self::default() }
    }

    /// Raises the size limit of a file from 256 MiB to 1 TiB. The caller has to limit
    /// [`used_bytes`](Self::used_bytes). The disk then leaves a hole when a file grows, where it would
    /// otherwise write zeros, so a power loss makes other choices.
    pub fn allow_large_files(&mut self) {
        self.allows_large_files = true;
    }

    pub fn allows_large_files(&self) -> bool {
        self.allows_large_files
    }

    /// Sets whether the next sync and the next background write-back will fail.
    pub fn set_failing(&mut self, sync: bool, write_back: bool) {
        self.failures.sync = sync;
        self.failures.write_back = write_back;
    }

    /// Makes the next operations fail that would fail in `other`.
    pub fn copy_faults(&mut self, other: &Self) {
        self.set_failing(other.failures.sync, other.failures.write_back);
        self.is_full = other.is_full;
    }

    /// Returns `true` if a sync failure has been reported to the process, in which case it is
    /// allowed to exit.
    pub fn has_failed(&self) -> bool {
        self.failures.told
    }

    /// Records that the caller has reported a full disk to the process.
    pub fn note_failure(&mut self) {
        self.failures.told = true;
    }

    /// Returns `true` if the next sync of some file will report a failed write-back.
    pub fn owes_error(&self) -> bool {
        !self.failures.owed.is_empty()
    }

    /// Returns the number of operations so far.
    pub fn count_operations(&self) -> u64 {
        self.taken + self.operations.len() as u64
    }

    /// Takes the next pending operation, provided that it is among the first `count` operations.
    #[inline]
    pub fn take_operation(&mut self, count: u64) -> Option<Operation> {
        if count <= self.taken {
            return None;
        }
        let operation = self.operations.pop_front()?;
        self.taken += 1;
        Some(operation)
    }

    pub fn names(&self) -> &Tree {
        &self.names
    }

    /// Returns the length of a file.
    pub fn size(&self, file: u64) -> u64 {
        self.contents.get(&file).map_or(0, |content| content.size)
    }

    /// Reads a range of bytes, stopping at the end of the file.
    pub fn read(&self, file: u64, offset: u64, length: usize) -> Vec<u8> {
        self.contents.get(&file).map_or_else(Vec::new, |content| content.read(offset, length))
    }

    /// Returns ranges of a file, in order, outside which everything reads as zeros.
    pub fn written_ranges(&self, file: u64) -> Vec<Range<u64>> {
        self.contents.get(&file).map_or_else(Vec::new, |content| content.written_ranges(0..u64::MAX))
    }

    /// Returns the memory that the contents of all files take. Holes take none.
    pub fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    /// Frees a file or folder that has no name, and that the process will never use again. Its
    /// attributes stay, because a power loss may bring its name back.
    pub fn release(&mut self, node: u64) {
        self.remove_content(node);
        self.released.push(node);
        self.names.release(node);
        // Discard the freed nodes: only the disk's own tree knows what a power loss can bring back.
        self.names.take_freed();
        // No sync can report the error any more.
        self.failures.owed.remove(&node);
        if let Some(old) = &mut self.failures.old {
            old.remove(&node);
        }
    }

    /// Returns the files and folders that were released since the last call.
    pub fn take_released(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.released)
    }

    fn remove_content(&mut self, file: u64) {
        if let Some(content) = self.contents.remove(&file) {
            self.used_bytes -= content.used_bytes();
        }
    }

    pub(super) fn metadata(&self, node: u64) -> Metadata {
        Metadata::new(self.names.is_folder(node), self.size(node))
    }

    /// The entry at a path. It need not exist, but its parent folder must.
    pub(super) fn entry(&self, path: &Path) -> io::Result<Entry> {
        let mut parts = parts(path);
        let name = parts.pop().ok_or(ErrorKind::AlreadyExists)?;
        let folder = parts.iter().try_fold(TOP, |folder, name| self.names.find(folder, name))?;
        self.names.names(folder)?;
        Ok((folder, name))
    }

    /// The existing file or folder at this path.
    pub(super) fn node(&self, path: &Path) -> io::Result<u64> {
        let parts = parts(path);
        Ok(parts.iter().try_fold(TOP, |folder, name| self.names.find(folder, name))?)
    }

    /// Creates, removes or renames a file or folder. Returns the one that was created.
    pub fn name(&mut self, naming: Naming) -> io::Result<u64> {
        let node = self.names.apply(&naming)?;
        self.operations.push_back(Operation::Name(naming));
        Ok(node.unwrap_or_default())
    }

    /// Changes the content or the length of a file.
    pub fn edit(&mut self, file: u64, edit: Edit) -> io::Result<()> {
        let end = if let Edit::Cut(_) = edit { 0 } else { edit.range().1 };
        let limit = if self.allows_large_files { MAX_LARGE_BYTES } else { MAX_BYTES };
        if limit < end {
            return Err(ErrorKind::FileTooLarge.into());
        }
        let content = self.contents.entry(file).or_default();
        if let Some(old) = &mut self.failures.old {
            old.entry(file).or_insert_with(|| content.clone());
        }
        self.used_bytes -= content.used_bytes();
        match &edit {
            // On the disk, such a write does not make a file longer either.
            Edit::Write(_, bytes) if bytes.is_empty() => (),
            // Always deallocate the cleared pages, since reserved ones would count towards `used_bytes`.
            Edit::Clear(start, end, _) => content.apply(&Edit::Clear(*start, *end, false)),
            edit => content.apply(edit),
        }
        self.used_bytes += content.used_bytes();
        let is_write = matches!(edit, Edit::Write(..));
        self.operations.push_back(Operation::File(file, FileOperation::Edit(edit)));
        if is_write && std::mem::take(&mut self.failures.write_back) {
            self.operations.push_back(Operation::File(file, FileOperation::FailedWriteBack));
            self.failures.owed.insert(file);
            self.revert(file);
        }
        Ok(())
    }

    /// Brings the old content of a file back, if a failed sync does that on this disk.
    fn revert(&mut self, file: u64) {
        if let Some(old) = self.failures.old.as_mut().and_then(|old| old.remove(&file)) {
            self.remove_content(file);
            self.used_bytes += old.used_bytes();
            self.contents.insert(file, old);
        }
    }

    /// Syncs a file or folder. Syncing a folder never fails, because a real file system that cannot
    /// write its metadata stops accepting writes altogether.
    pub fn sync(&mut self, file: u64, is_data_only: bool) -> io::Result<()> {
        self.sync_by(file, FileOperation::Sync { is_data_only })
    }

    /// Like [`sync`](Self::sync), with the operation that is recorded if it succeeds.
    pub fn sync_by(&mut self, file: u64, sync: FileOperation) -> io::Result<()> {
        if self.names.is_folder(file) {
            self.operations.push_back(Operation::SyncFolder(file));
            return Ok(());
        }
        let fails = std::mem::take(&mut self.failures.sync);
        let owes_error = self.failures.owed.remove(&file);
        let operation = match (fails, owes_error) {
            (true, _) => FileOperation::FailedSync,
            (_, true) => FileOperation::LateError,
            _ => sync,
        };
        self.operations.push_back(Operation::File(file, operation));
        if fails {
            self.revert(file);
        } else if let Some(old) = &mut self.failures.old {
            old.remove(&file);
        }
        if fails || owes_error {
            self.failures.told = true;
            return Err(io::Error::other("input/output error"));
        }
        Ok(())
    }
}

/// The largest size of a file.
const MAX_BYTES: u64 = 1 << 28;

/// The same, if large files are allowed.
const MAX_LARGE_BYTES: u64 = 1 << 40;

/// The names in a path, from the root. The root is also the working directory.
fn parts(path: &Path) -> Vec<OsString> {
    let mut parts = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(part) => parts.push(part.to_owned()),
            Component::ParentDir => _ = parts.pop(),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => (),
        }
    }
    parts
}
