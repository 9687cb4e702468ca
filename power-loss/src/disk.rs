//! An in-memory disk that tracks both what the kernel sees and what would survive a power loss.
//!
//! The [model](wavetank_fs::disk) decides which data is durable. This module adds file modes,
//! timestamps and free-space accounting. The same sequence of operations always produces the same
//! disk.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, ErrorKind},
    os::unix::fs::FileExt as _,
    path::Path,
    time::Duration,
};

use wavetank_fs::disk::{
    self, Decide as _, Edit, Entry, Extent, FailedSyncs, FileOperation, Guarantees, Image as _, Naming,
    Operation, PAGE, Pages, TOP, Tree,
};

use crate::fate::Fate;

/// The most space that is reserved at once, in pages: 16 GiB. Each page takes some memory.
const MOST_RESERVED: u64 = 1 << 22;

/// A time as files have it: since 1970.
pub(crate) type Time = Duration;

pub(crate) type File = disk::File<Pages>;

#[derive(Clone, Debug)]
pub(crate) struct Disk {
    pub(crate) names: Tree,
    nodes: BTreeMap<u64, Node>,
    /// Whether files may have been removed since the last search for them.
    has_garbage: bool,
    guarantees: Guarantees,
}

/// A file or folder.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    /// `None` for a folder.
    pub(crate) file: Option<File>,
    pub(crate) mode: u16,
    /// When it was changed.
    pub(crate) modified: Time,
}

impl Node {
    fn new(is_folder: bool, modified: Time) -> Self {
        Self { file: (!is_folder).then(File::default), mode: 0o755, modified }
    }
}

impl Disk {
    pub(crate) fn new(guarantees: Guarantees) -> Self {
        let nodes = BTreeMap::from([(TOP, Node::new(true, Time::ZERO))]);
        Self { names: Tree::default(), nodes, has_garbage: false, guarantees }
    }

    pub(crate) fn node(&self, id: u64) -> Result<&Node, ErrorKind> {
        self.nodes.get(&id).ok_or(ErrorKind::NotFound)
    }

    pub(crate) fn file(&self, id: u64) -> Result<&File, ErrorKind> {
        self.node(id)?.file.as_ref().ok_or(ErrorKind::IsADirectory)
    }

    /// The files, in the order in which they were made.
    pub(crate) fn files(&self) -> impl Iterator<Item = u64> {
        self.nodes.iter().filter(|(_, node)| node.file.is_some()).map(|(id, _)| *id)
    }

    /// Sets the mode and the time of a file or folder. Both survive everything.
    pub(crate) fn describe(&mut self, node: u64, mode: Option<u16>, modified: Option<Time>) {
        if let Some(node) = self.nodes.get_mut(&node) {
            (node.mode, node.modified) = (mode.unwrap_or(node.mode), modified.unwrap_or(node.modified));
        }
    }

    /// As much of an operation as there is room for.
    pub(crate) fn fitting(&self, operation: Operation, is_full: bool) -> Result<Operation, ErrorKind> {
        let (file, edit) = match operation {
            // A folder needs a block of its own, a file only when it is written.
            Operation::Name(Naming::Create(_, true)) if is_full => return Err(ErrorKind::StorageFull),
            Operation::File(file, FileOperation::Edit(edit)) => (file, edit),
            other => return Ok(other),
        };
        let pages = &self.file(file)?.now.pages;
        let ((start, _), numbers) = (edit.range(), edit.pages());
        let edit = match edit {
            Edit::Grow(_) | Edit::Cut(_) | Edit::Clear(..) => edit,
            _ if MOST_RESERVED < numbers.end - numbers.start => return Err(ErrorKind::StorageFull),
            _ => match (edit, numbers.clone().find(|page| is_full && !pages.contains_key(page))) {
                (edit, None) => edit,
                (Edit::Write(_, bytes), Some(missing)) if numbers.start < missing => {
                    Edit::Write(start, bytes.slice(..(missing * PAGE as u64 - start) as usize))
                }
                _ => return Err(ErrorKind::StorageFull),
            },
        };
        Ok(Operation::File(file, FileOperation::Edit(edit)))
    }

    /// Does something with files and folders. Returns the one that was created, or the number of
    /// bytes that were written.
    pub(crate) fn apply(&mut self, operation: &Operation, now: Time) -> Result<u64, ErrorKind> {
        let guarantees = Some(self.guarantees);
        let (id, operation) = match operation {
            Operation::Name(naming) => return self.name(naming, now),
            Operation::SyncFolder(folder) => {
                self.names.sync(*folder, guarantees, false, false);
                return Ok(0);
            }
            Operation::File(id, operation) => (*id, operation),
        };
        let node = self.nodes.get_mut(&id).ok_or(ErrorKind::NotFound)?;
        let file = node.file.as_mut().ok_or(ErrorKind::IsADirectory)?;
        match operation {
            FileOperation::Edit(edit) => {
                node.modified = now;
                if let Edit::Clear(..) = edit {
                    // A hole stays one, and may be far larger than all pages together.
                    let pages: Vec<u64> = file.now.pages.range(edit.pages()).map(|(page, _)| *page).collect();
                    pages.into_iter().for_each(|page| file.edit(edit.within(page, u64::MAX)));
                } else {
                    file.edit(edit.clone());
                }
                let (start, end) = edit.range();
                return Ok(end - start);
            }
            FileOperation::Sync { is_data_only } | FileOperation::SyncRange { is_data_only, .. } => {
                let writes_journal = file.writes_journal(*is_data_only);
                file.sync(file.last(), guarantees);
                self.names.sync(id, guarantees, writes_journal, *is_data_only);
            }
            FileOperation::LateError => file.sync(file.last(), guarantees),
            FileOperation::FailedSync | FileOperation::FailedWriteBack => {
                file.fail(file.last(), FailedSyncs::Forgotten);
            }
            FileOperation::Read(..) => (),
        }
        Ok(0)
    }

    fn name(&mut self, naming: &Naming, now: Time) -> Result<u64, ErrorKind> {
        let node = self.names.apply(naming)?.unwrap_or_default();
        self.has_garbage = true;
        let folders = match naming {
            Naming::Create((folder, _), is_folder) => {
                self.nodes.insert(node, Node::new(*is_folder, now));
                [*folder; 2]
            }
            Naming::Remove((folder, _), _) | Naming::Link(_, (folder, _)) => [*folder; 2],
            Naming::Rename((from, _), (to, name), _) => {
                let file =
                    self.nodes.get_mut(&self.names.find(*to, name)?).and_then(|node| node.file.as_mut());
                if let Some(file) = file.filter(|_| node != 0 && self.guarantees == Guarantees::Ext4) {
                    file.write_back();
                }
                [*from, *to]
            }
        };
        folders.into_iter().for_each(|folder| self.describe(folder, None, Some(now)));
        Ok(node)
    }

    /// Becomes what is on the disk after a power loss. Returns the names that were lost, and those
    /// that survived though their folder was not synced, each with what it stood for.
    pub(crate) fn lose_power(&mut self, fate: &mut Fate) -> [Vec<(Entry, Option<u64>)>; 2] {
        let how = fate.extent();
        let names = self.names.lose_power(Some(self.guarantees), || match how {
            Extent::Nothing => false,
            Extent::Everything => true,
            Extent::Some => fate.choose(3) != 0,
        });
        self.has_garbage = true;
        self.collect_garbage(|_| false);
        for file in self.nodes.values_mut().filter_map(|node| node.file.as_mut()) {
            file.lose_power(self.guarantees, fate);
        }
        names
    }

    /// The files that are also on another disk.
    pub(crate) fn common_files<'a>(
        &'a self,
        other: &'a Self,
    ) -> impl Iterator<Item = (u64, &'a File, &'a File)> {
        self.nodes.iter().filter_map(|(id, node)| Some((*id, node.file.as_ref()?, other.file(*id).ok()?)))
    }

    /// Frees files without a name, unless a process has them open or a power loss could bring back
    /// a name.
    pub(crate) fn collect_garbage(&mut self, is_open: impl Fn(u64) -> bool) {
        if self.has_garbage {
            let used = self.names.used();
            self.nodes.retain(|id, _| used.contains(id) || is_open(*id));
            // Others go later: when they are closed, or when their removal is on the disk.
            self.has_garbage = self.names.unsynced() != 0 || used.len() < self.nodes.len();
        }
    }

    /// Writes a folder and everything in it to a real one. Files have the same holes.
    pub(crate) fn save(&self, id: u64, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)?;
        for (name, node) in self.names.names(id).into_iter().flatten() {
            let path = path.join(name);
            let Ok(File { now, .. }) = self.file(*node) else {
                self.save(*node, &path)?;
                continue;
            };
            let file = fs::File::create(path)?;
            file.set_len(now.size)?;
            for start in now.pages.keys().filter(|page| !now.is_empty(**page)).map(|page| page * PAGE as u64)
            {
                file.write_all_at(&now.read(start, PAGE), start)?;
            }
        }
        Ok(())
    }
}
#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use wavetank_fs::disk::Rename;

    use super::*;

    fn apply(disk: &mut Disk, operation: Operation) -> u64 {
        disk.apply(&operation, Time::ZERO).unwrap()
    }

    fn create(disk: &mut Disk, name: &str) -> u64 {
        let file = apply(disk, Operation::Name(Naming::Create((TOP, name.into()), false)));
        apply(disk, Operation::File(file, FileOperation::Edit(Edit::Write(0, b"content".as_slice().into()))));
        file
    }

    /// The length of a file that replaces another one is in the journal, its data perhaps nowhere.
    #[test]
    fn a_file_that_replaces_another_one_is_never_empty_on_ext4() {
        let mut disk = Disk::new(Guarantees::Ext4);
        let old = create(&mut disk, "old");
        apply(&mut disk, Operation::File(old, FileOperation::Sync { is_data_only: false }));
        create(&mut disk, "new");
        let [new, replaced] = ["new", "old"].map(|name| (TOP, name.into()));
        apply(&mut disk, Operation::Name(Naming::Rename(new, replaced, Rename::Replace)));
        let content = |seed| {
            let mut disk = disk.clone();
            disk.lose_power(&mut Fate::seeded(seed));
            let file = disk.names.find(TOP, "old".as_ref()).unwrap();
            (file == old, disk.file(file).unwrap().now.read(0, usize::MAX))
        };
        let expected = [(false, vec![0; 7]), (false, b"content".into()), (true, b"content".into())];
        assert_eq!((0..300).map(content).collect::<BTreeSet<_>>(), expected.into());
    }

    #[test]
    fn a_hole_may_reach_as_far_as_a_file_can() {
        let mut disk = Disk::new(Guarantees::AsDocumented);
        let (file, end) = (create(&mut disk, "file"), i64::MAX as u64);
        let edit = |edit| Operation::File(file, FileOperation::Edit(edit));
        apply(&mut disk, edit(Edit::Write(1 << 50, b"far away".as_slice().into())));
        apply(&mut disk, edit(Edit::Clear(3, end, false)));
        assert_eq!(disk.file(file).unwrap().unsynced().len(), 4, "two pages were written and cleared");
        disk.lose_power(&mut Fate::everything());
        let left = &disk.file(file).unwrap().now;
        assert_eq!((left.read(0, 7), left.pages.len()), (b"con\0\0\0\0".to_vec(), 1));
        assert_eq!(disk.fitting(edit(Edit::Reserve(0, end, false)), false), Err(ErrorKind::StorageFull));
    }
}
