//! A process's view of a simulated disk.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ffi::OsString,
    io::{self, ErrorKind},
    path::{Component, Path},
};

use super::metadata::Metadata;
use crate::disk::{Edit, Entry, FileOperation, Image as _, TOP, Tree};

// This also imports `Naming` and `Operation`. A private import of them would hide their old paths.
#[doc(hidden)]
pub use crate::compat::simulated_disk::*;

/// The files of a simulated server, as seen by its process. In this view, every operation takes
/// effect immediately.
#[derive(Clone, Debug, Default)]
pub struct Files {
    names: Tree,
    contents: BTreeMap<u64, Vec<u8>>,
    /// The operations that were done and not taken yet, in order.
    operations: VecDeque<Operation>,
    /// The number of operations that were taken before.
    taken: u64,
    failures: Failures,
}

/// What fails, or has failed. This is decided when the process calls, because the process has gone
/// on when the operation takes place in virtual time.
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
    /// If a failed sync brings the old content of a file back: that content, for each file that has
    /// changed since it was synced.
    old: Option<BTreeMap<u64, Vec<u8>>>,
}

impl Files {
    /// Creates the file view for a process that is starting. If `old` is given, a failed sync
    /// reverts a file to its old contents, and `old` supplies those contents for files with
    /// unsynced changes.
    pub fn new(names: Tree, contents: BTreeMap<u64, Vec<u8>>, old: Option<BTreeMap<u64, Vec<u8>>>) -> Self {
        Self { names, contents, failures: Failures { old, ..Failures::default() }, ..Self::default() }
    }

    /// Sets whether the next sync and the next background write-back will fail.
    pub fn set_failing(&mut self, sync: bool, write_back: bool) {
        self.failures.sync = sync;
        self.failures.write_back = write_back;
    }

    /// Returns `true` if a sync failure has been reported to the process, in which case it is
    /// allowed to exit.
    pub fn has_failed(&self) -> bool {
        self.failures.told
    }

    /// Returns `true` if the next sync of some file will report a failed write-back.
    pub fn owes_error(&self) -> bool {
        !self.failures.owed.is_empty()
    }

    pub(super) fn count_operations(&self) -> u64 {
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

    pub(super) fn names(&self) -> &Tree {
        &self.names
    }

    pub(super) fn content(&self, file: u64) -> &[u8] {
        self.contents.get(&file).map_or(&[], Vec::as_slice)
    }

    pub(super) fn metadata(&self, node: u64) -> Metadata {
        Metadata::new(self.names.is_folder(node), self.content(node).len() as u64)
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
    pub(super) fn name(&mut self, naming: Naming) -> io::Result<u64> {
        let node = self.names.apply(&naming)?;
        self.operations.push_back(Operation::Name(naming));
        Ok(node.unwrap_or_default())
    }

    /// Changes the content or the length of a file.
    pub(super) fn edit(&mut self, file: u64, edit: Edit) -> io::Result<()> {
        let end = if let Edit::Cut(_) = edit { 0 } else { edit.range().1 };
        if MAX_BYTES < end {
            return Err(ErrorKind::FileTooLarge.into());
        }
        let content = self.contents.entry(file).or_default();
        if let Some(old) = &mut self.failures.old {
            old.entry(file).or_insert_with(|| content.clone());
        }
        content.apply(&edit);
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
            self.contents.insert(file, old);
        }
    }

    /// Syncs a file or folder. That of a folder never fails: when a file system cannot write its own
    /// data, it takes no more writes at all.
    pub(super) fn sync(&mut self, file: u64, is_data_only: bool) -> io::Result<()> {
        if self.names.is_folder(file) {
            self.operations.push_back(Operation::SyncFolder(file));
            return Ok(());
        }
        let fails = std::mem::take(&mut self.failures.sync);
        let owes_error = self.failures.owed.remove(&file);
        let operation = match (fails, owes_error) {
            (true, _) => FileOperation::FailedSync,
            (_, true) => FileOperation::LateError,
            _ => FileOperation::Sync { is_data_only },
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
