//! Models directory entries and which of them survive a power loss.
//!
//! A directory change becomes durable once a directory that it affects is synced. Until then it may
//! be lost, along with all later changes that depend on it.
//!
//! The exception is a rename across directories under [`Guarantees::AsDocumented`]. fsync(2) only
//! guarantees an entry once the directory that contains it is synced. Syncing the source directory
//! therefore makes only the removal durable, and the file may be lost. Syncing the destination
//! directory makes the whole rename durable. This is more than fsync(2) guarantees, but in this
//! model a rename never leaves both names behind.

mod references;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ffi::{OsStr, OsString},
    hash::{Hash, Hasher},
    io::ErrorKind,
    mem,
};

use super::Guarantees;
use references::Index;

/// The number of the root directory.
pub const TOP: u64 = 1;

/// The number of changes that may be lost. Older ones are durable, as if a journal had been
/// written: file systems do that every few seconds.
const REMEMBERED: usize = 1_000;

/// The entries of a directory, mapping each name to a file or directory number.
pub type Names = BTreeMap<OsString, u64>;

/// The directory tree of a disk. Files and directories are identified by numbers, which are never
/// reused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tree {
    folders: BTreeMap<u64, Folder>,
    /// Changes that may not be on the disk, in order.
    unsynced: VecDeque<Change>,
    /// The number of the file or folder that was created last.
    last: u64,
    /// The number of changes so far.
    changes: u64,
    /// Derived from `folders` and `unsynced`.
    index: Index,
    /// The files and folders that were released, but that a power loss may bring back.
    released: BTreeSet<u64>,
    /// The released nodes that no power loss can bring back. They stay here until `take_freed` is called.
    freed: Vec<u64>,
}

/// The names in a folder, as programs see them and as they certainly are on the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Folder {
    names: Names,
    on_disk: Names,
}

/// A directory entry, given as `(directory number, name)`.
pub type Entry = (u64, OsString);

/// An operation that creates, removes or renames a file or directory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Naming {
    /// `Create(entry, is_folder)` creates a directory or a file.
    Create(Entry, bool),
    /// `Link(file, entry)` creates a hard link to a file.
    Link(u64, Entry),
    /// `Remove(entry, is_folder)` removes an empty directory or a file.
    Remove(Entry, bool),
    /// `Rename(old, new, how)` renames a file or directory.
    Rename(Entry, Entry, Rename),
}

/// Specifies how a rename behaves if the destination already exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rename {
    /// The destination is replaced.
    Replace,
    /// The rename fails.
    Refuse,
    /// The source and destination are swapped.
    Exchange,
}

/// A change to directory entries. A rename changes two entries atomically, unless it is
/// [split](Change::split_if_it_leaves).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Change {
    /// Each name with its file or folder, or with `None` if the name is gone. A rename has two:
    /// first the old name, then the new one. Every other change has one.
    names: Vec<(Entry, Option<u64>)>,
    /// The file or folder that was removed.
    removed: Option<u64>,
    /// Whether this is a rename to a name that was in use.
    replaces: bool,
    /// The position among all changes, from 1.
    number: u64,
}

impl Hash for Change {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // `number` is left out: it matters only while a sync is in flight.
        // So is `replaces`, which follows from the earlier names.
        self.names.hash(state);
        self.removed.hash(state);
    }
}

impl Change {
    /// Returns a change that points one entry to `node`, or removes the entry if `node` is `None`.
    fn of_one_name(entry: Entry, node: Option<u64>) -> Self {
        Self { names: vec![(entry, node)], ..Self::default() }
    }

    fn is_rename(&self) -> bool {
        1 < self.names.len()
    }

    /// The files and folders that this gives a name to.
    fn named(&self) -> impl Iterator<Item = u64> {
        self.names.iter().filter_map(|(_, node)| *node)
    }

    /// Whether this changes a folder.
    fn is_in(&self, folder: u64) -> bool {
        self.names.iter().any(|((changed, _), _)| *changed == folder)
    }

    /// The folders whose state this change depends on. They include a removed folder, since it must
    /// be empty first.
    fn folders(&self) -> impl Iterator<Item = u64> {
        self.names.iter().map(|((folder, _), _)| *folder).chain(self.removed)
    }

    /// The file or folder that this creates.
    fn made(&self) -> Option<u64> {
        match self.names[..] {
            [(_, made)] => made,
            _ => None,
        }
    }

    /// Splits a rename out of this folder into the removal of the old name, and the new name.
    fn split_if_it_leaves(self, folder: u64) -> Vec<Self> {
        match &self.names[..] {
            [((from, _), None), ((to, _), Some(_))] if *from == folder && *to != folder => {
                let half = |(entry, node)| Self { number: self.number, ..Self::of_one_name(entry, node) };
                self.names.into_iter().map(half).collect()
            }
            _ => vec![self],
        }
    }

    /// Returns the dependencies of this change. It can survive only if all earlier changes that
    /// [provide](Self::provides) one of them survive.
    fn needs(&self, guarantees: Option<Guarantees>) -> Vec<Basis<'_>> {
        // Otherwise a file that was durable would vanish with the new folder into which it is moved.
        let targets = self.names.iter().filter(|(_, node)| self.is_rename() && node.is_some());
        let creations = targets.map(|((folder, _), _)| Basis::Creation(*folder));
        match guarantees {
            // The changes of a folder reach the disk in order.
            None => {
                let ((source, _), _) = self.names[0];
                let changes_folder = self.names.iter().any(|((folder, _), _)| *folder != source);
                self.folders().map(Basis::Folder).chain(creations.filter(|_| changes_folder)).collect()
            }
            Some(Guarantees::AsDocumented) => {
                self.names.iter().map(|(entry, _)| Basis::Name(entry)).chain(creations).collect()
            }
            // A journal keeps all changes in order.
            Some(Guarantees::Ext4) => vec![Basis::Journal],
        }
    }

    fn provides(&self) -> impl Iterator<Item = Basis<'_>> {
        let names = self.names.iter().map(|(entry, _)| Basis::Name(entry));
        let others = self.made().map(Basis::Creation).into_iter().chain([Basis::Journal]);
        names.chain(self.folders().map(Basis::Folder)).chain(others)
    }
}

/// Something by which one change depends on an earlier one.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Basis<'a> {
    Journal,
    Folder(u64),
    Name(&'a Entry),
    /// The creation of this folder.
    Creation(u64),
}

impl Default for Tree {
    fn default() -> Self {
        let folders = BTreeMap::from([(TOP, Folder::default())]);
        Self {
            folders,
            unsynced: VecDeque::new(),
            last: TOP,
            changes: 0,
            index: Index::default(),
            released: BTreeSet::new(),
            freed: Vec::new(),
        }
    }
}

impl Hash for Tree {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // `last` is left out: it decides only which numbers new files get.
        self.folders.hash(state);
        self.unsynced.hash(state);
    }
}

impl Tree {
    /// Returns the entries of a directory.
    ///
    /// # Errors
    /// Returns an error if `folder` is not a directory.
    pub fn names(&self, folder: u64) -> Result<&Names, ErrorKind> {
        self.folders.get(&folder).map(|folder| &folder.names).ok_or(ErrorKind::NotADirectory)
    }

    /// Looks up a name in a directory.
    ///
    /// # Errors
    /// Returns an error if the directory or the name does not exist.
    pub fn find(&self, folder: u64, name: &OsStr) -> Result<u64, ErrorKind> {
        self.names(folder)?.get(name).copied().ok_or(ErrorKind::NotFound)
    }

    /// Returns `true` if the node is a directory.
    pub fn is_folder(&self, node: u64) -> bool {
        self.folders.contains_key(&node)
    }

    /// Returns the number of hard links to a file.
    pub fn links(&self, node: u64) -> usize {
        self.index.of(node).names.len()
    }

    /// Returns the path of a file or directory, without a leading `/`.
    pub fn path(&self, node: u64) -> Option<OsString> {
        self.index.of(node).names.first().map(|entry| self.path_of(entry))
    }

    /// Returns the folder that contains a folder. The top folder and a removed one have none.
    pub fn parent(&self, folder: u64) -> Option<u64> {
        self.index.of(folder).names.first().map(|(parent, _)| *parent)
    }

    /// Returns the path of an entry.
    pub fn path_of(&self, (folder, name): &Entry) -> OsString {
        // The top folder has no name, and so no path.
        let mut path = self.path(*folder).unwrap_or_default();
        if !path.is_empty() {
            path.push("/");
        }
        path.push(name);
        path
    }

    /// Whether `folder` is `other`, or lies below it.
    fn is_within(&self, folder: u64, other: u64) -> bool {
        if folder == other {
            return true;
        }
        let Ok(names) = self.names(other) else { return false };
        names.values().any(|inner| self.is_folder(*inner) && self.is_within(folder, *inner))
    }

    /// Applies a directory change in memory. It reaches the disk when the directory is synced, or
    /// eventually in the background. Returns the file or directory that was created, or that was
    /// replaced by a rename.
    ///
    /// # Errors
    /// Returns the same errors as the corresponding system call.
    pub fn apply(&mut self, naming: &Naming) -> Result<Option<u64>, ErrorKind> {
        match naming {
            Naming::Create(entry, is_folder) => self.create(entry, *is_folder).map(Some),
            Naming::Link(file, entry) => self.link(*file, entry).map(|()| None),
            Naming::Remove(entry, is_folder) => self.remove(entry, *is_folder).map(|()| None),
            Naming::Rename(old, new, how) => self.rename(old, new, *how),
        }
    }

    /// Returns the new file or folder.
    fn create(&mut self, entry: &Entry, is_folder: bool) -> Result<u64, ErrorKind> {
        self.check_free(entry)?;
        self.last += 1;
        let node = self.last;
        if is_folder {
            self.folders.insert(node, Folder::default());
        }
        self.record(Change::of_one_name(entry.clone(), Some(node)));
        Ok(node)
    }

    fn link(&mut self, file: u64, entry: &Entry) -> Result<(), ErrorKind> {
        self.check_free(entry)?;
        // As in link(2), hard links to folders are refused, since they could create a cycle.
        if self.is_folder(file) {
            return Err(ErrorKind::PermissionDenied);
        }
        self.record(Change::of_one_name(entry.clone(), Some(file)));
        Ok(())
    }

    fn remove(&mut self, entry: &Entry, is_folder: bool) -> Result<(), ErrorKind> {
        let (folder, name) = entry;
        let node = self.find(*folder, name)?;
        self.check_replaceable(node, is_folder)?;
        self.record(Change { names: vec![(entry.clone(), None)], removed: Some(node), ..Change::default() });
        Ok(())
    }

    /// Returns the other file or folder that had the new name, if there was one.
    fn rename(&mut self, old: &Entry, new: &Entry, how: Rename) -> Result<Option<u64>, ErrorKind> {
        let (old_folder, old_name) = old;
        let (new_folder, new_name) = new;
        let node = self.find(*old_folder, old_name)?;
        let replaced = self.names(*new_folder)?.get(new_name).copied();
        if how == Rename::Refuse && replaced.is_some() {
            return Err(ErrorKind::AlreadyExists);
        }
        if how == Rename::Exchange && replaced.is_none() {
            return Err(ErrorKind::NotFound);
        }
        // As in rename(2), nothing changes if both names refer to the same file.
        if replaced == Some(node) {
            return Ok(None);
        }
        // A folder cannot be moved into itself.
        if self.is_within(*new_folder, node) {
            return Err(ErrorKind::InvalidInput);
        }
        if how == Rename::Replace
            && let Some(replaced) = replaced
        {
            self.check_replaceable(replaced, self.is_folder(node))?;
        }
        let under_old_name = if how == Rename::Exchange { replaced } else { None };
        let names = vec![(old.clone(), under_old_name), (new.clone(), Some(node))];
        self.record(Change { names, replaces: replaced.is_some(), ..Change::default() });
        Ok(replaced)
    }

    /// Makes a change in memory, and lists it as unsynced.
    fn record(&mut self, change: Change) {
        for (entry @ (folder, name), node) in &change.names {
            let folder = self.folders.get_mut(folder).expect("its names were looked at");
            if let Some(old) = set(&mut folder.names, name, *node) {
                self.index.change(old, |old| old.remove_name(entry));
            }
            if let Some(node) = *node {
                self.index.change(node, |node| {
                    node.add_name(entry.clone());
                    node.unsynced += 1;
                });
            }
        }
        self.changes += 1;
        self.unsynced.push_back(Change { number: self.changes, ..change });
        if REMEMBERED < self.unsynced.len()
            && let Some(oldest) = self.unsynced.pop_front()
        {
            self.write(&oldest);
        }
    }

    /// Whether a new name can be added: its folder exists, and does not have it yet.
    fn check_free(&self, (folder, name): &Entry) -> Result<(), ErrorKind> {
        if self.names(*folder)?.contains_key(name) {
            return Err(ErrorKind::AlreadyExists);
        }
        Ok(())
    }

    /// Whether something can be removed as a folder or as a file, or be replaced by one.
    fn check_replaceable(&self, node: u64, is_folder: bool) -> Result<(), ErrorKind> {
        match self.folders.get(&node) {
            None if is_folder => Err(ErrorKind::NotADirectory),
            Some(_) if !is_folder => Err(ErrorKind::IsADirectory),
            Some(folder) if !folder.names.is_empty() => Err(ErrorKind::DirectoryNotEmpty),
            None | Some(_) => Ok(()),
        }
    }

    /// Makes a change durable.
    fn write(&mut self, change: &Change) {
        for ((folder, name), node) in &change.names {
            // The folder may be forgotten, if nothing can reach it any more.
            let folder = self.folders.get_mut(folder);
            let is_written = folder.is_some();
            let old = folder.and_then(|folder| set(&mut folder.on_disk, name, *node));
            if let Some(node) = *node {
                self.index.change(node, |node| {
                    node.on_disk += usize::from(is_written);
                    node.unsynced -= 1;
                });
                self.free_if_unused(node);
            }
            if let Some(old) = old {
                self.drop_durable_name(old);
            }
        }
    }

    fn drop_durable_name(&mut self, node: u64) {
        self.index.change(node, |node| node.on_disk -= 1);
        self.free_if_unused(node);
    }

    /// Notes that no process will use a file or folder again, unless it has a name. It is freed as soon as
    /// no power loss can bring it back.
    pub fn release(&mut self, node: u64) {
        if node != TOP && self.links(node) == 0 {
            self.released.insert(node);
            self.free_if_unused(node);
        }
    }

    fn free_if_unused(&mut self, node: u64) {
        if !self.index.of(node).is_empty() || !self.released.remove(&node) {
            return;
        }
        self.freed.push(node);
        for inner in self.folders.remove(&node).unwrap_or_default().on_disk.values() {
            self.drop_durable_name(*inner);
        }
    }

    /// Returns the files and folders that were freed since the last call.
    pub fn take_freed(&mut self) -> Vec<u64> {
        mem::take(&mut self.freed)
    }

    /// Syncs a directory, making its entries and any changes they depend on durable. On a mild
    /// disk, this also makes the directory's own entry durable, as common Linux file systems do.
    ///
    /// On ext4, syncing a file or directory makes all directory changes durable if `writes_journal`
    /// is set or if the node has a new name. If `is_data_only` is set, a rename does not count as a
    /// new name.
    pub fn sync(
        &mut self,
        node: u64,
        guarantees: Option<Guarantees>,
        writes_journal: bool,
        is_data_only: bool,
    ) {
        if guarantees == Some(Guarantees::Ext4) {
            if writes_journal || self.waits_for_journal(node, is_data_only) {
                for change in mem::take(&mut self.unsynced) {
                    self.write(&change);
                }
            }
            return;
        }
        // Without a journal, the sync of a file makes no name durable, not even its own.
        if self.is_folder(node) {
            self.sync_folder(node, guarantees);
        }
    }

    /// Returns the number of changes so far.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// If this file has replaced another by a rename that is not durable, returns the number of earlier changes.
    pub fn changes_before_replacement(&self, file: u64) -> Option<u64> {
        // Most syncs are of a file whose name has long been durable.
        if self.index.of(file).unsynced == 0 {
            return None;
        }
        let puts_file_in_place =
            |change: &&Change| change.replaces && change.named().any(|named| named == file);
        self.unsynced.iter().find(puts_file_in_place).map(|rename| rename.number - 1)
    }

    /// Returns `true` if the change with this number has been made, and survives a power loss.
    pub fn is_change_durable(&self, number: u64) -> bool {
        number <= self.changes && self.unsynced.binary_search_by_key(&number, |change| change.number).is_err()
    }

    /// Like [`sync`](Self::sync), for a sync that began after the first `covered` changes.
    pub fn sync_up_to(
        &mut self,
        covered: u64,
        node: u64,
        guarantees: Option<Guarantees>,
        writes_journal: bool,
        is_data_only: bool,
    ) {
        let earlier = self.unsynced.partition_point(|change| change.number <= covered);
        let mut later = self.unsynced.split_off(earlier);
        self.sync(node, guarantees, writes_journal, is_data_only);
        self.unsynced.append(&mut later);
    }

    /// Whether a sync of this file or folder needs a directory change that is not in the journal yet.
    fn waits_for_journal(&self, node: u64, is_data_only: bool) -> bool {
        // Most syncs are of a file whose name has long been durable.
        if !self.is_folder(node) && self.index.of(node).unsynced == 0 {
            return false;
        }
        self.unsynced.iter().any(|change| {
            let is_skipped = is_data_only && change.is_rename();
            let has_new_name = change.named().any(|named| named == node) && !is_skipped;
            change.is_in(node) || has_new_name
        })
    }

    /// Syncs a folder on a disk without a journal.
    fn sync_folder(&mut self, folder: u64, guarantees: Option<Guarantees>) {
        if guarantees == Some(Guarantees::AsDocumented) {
            // The new name of a file that was moved away is not in this folder, and stays unsynced.
            let changes = mem::take(&mut self.unsynced).into_iter();
            self.unsynced = changes.flat_map(|change| change.split_if_it_leaves(folder)).collect();
        }
        // On a mild disk, a durable entry in a folder also makes the folder's creation durable.
        let is_mild = guarantees.is_none();
        let mut needed = BTreeSet::new();
        if is_mild {
            needed.insert(Basis::Creation(folder));
        }
        let mut synced = Vec::new();
        // From the newest change back, because a change can need only earlier ones.
        for (position, change) in self.unsynced.iter().enumerate().rev() {
            if change.is_in(folder) || change.provides().any(|basis| needed.contains(&basis)) {
                needed.extend(change.needs(guarantees));
                needed.extend(change.folders().filter(|_| is_mild).map(Basis::Creation));
                synced.push(position);
            }
        }
        for (removed, position) in synced.into_iter().rev().enumerate() {
            let change = self.unsynced.remove(position - removed).expect("it was found there");
            self.write(&change);
        }
    }

    /// Returns the number of changes that are not yet durable.
    pub fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// Returns `true` if the file is guaranteed to have a directory entry after a power loss.
    pub fn is_durable(&self, node: u64) -> bool {
        0 < self.index.of(node).on_disk
    }

    /// Simulates a power loss. For each change that could survive, `keeps` decides whether it does.
    /// Returns the lost entries and the kept entries, each with the node it referred to after the
    /// change.
    pub fn lose_power(
        &mut self,
        guarantees: Option<Guarantees>,
        mut keeps: impl FnMut() -> bool,
    ) -> [Vec<(Entry, Option<u64>)>; 2] {
        // The next process may use a released node whose name comes back, so do not free it.
        self.released.clear();
        let unsynced = mem::take(&mut self.unsynced);
        let mut missing = BTreeSet::new();
        let mut lost = Vec::new();
        let mut kept = Vec::new();
        for change in &unsynced {
            // A change that needs a lost one is lost too, and uses up no decision.
            let is_possible = !change.needs(guarantees).iter().any(|basis| missing.contains(basis));
            if is_possible && keeps() {
                self.write(change);
                kept.extend_from_slice(&change.names);
            } else {
                missing.extend(change.provides());
                lost.extend_from_slice(&change.names);
            }
        }
        for folder in self.folders.values_mut() {
            folder.names.clone_from(&folder.on_disk);
        }
        // This forgets the folders whose names were lost.
        self.used();
        self.rebuild_index();
        [lost, kept]
    }

    /// Returns the files and directories that are reachable now or could be after a power loss. All
    /// other directories are removed.
    pub fn used(&mut self) -> BTreeSet<u64> {
        // A power loss may keep any unsynced change, so whatever these name is still in use.
        let mut to_visit = vec![TOP];
        to_visit.extend(self.unsynced.iter().flat_map(Change::named));
        let mut used = BTreeSet::new();
        while let Some(node) = to_visit.pop() {
            let is_new = used.insert(node);
            if is_new && let Some(folder) = self.folders.get(&node) {
                to_visit.extend(folder.names.values());
                to_visit.extend(folder.on_disk.values());
            }
        }
        let folders = self.folders.len();
        self.folders.retain(|id, _| used.contains(id));
        if self.folders.len() < folders {
            self.rebuild_index();
        }
        used
    }

    fn rebuild_index(&mut self) {
        self.index = Index::default();
        for (number, folder) in &self.folders {
            for (name, node) in &folder.names {
                self.index.change(*node, |node| node.add_name((*number, name.clone())));
            }
            for node in folder.on_disk.values() {
                self.index.change(*node, |node| node.on_disk += 1);
            }
        }
        for node in self.unsynced.iter().flat_map(Change::named) {
            self.index.change(node, |node| node.unsynced += 1);
        }
    }
}

/// Points a name to `node`, or removes it if `node` is `None`. Returns the node that it referred to before.
fn set(names: &mut Names, name: &OsStr, node: Option<u64>) -> Option<u64> {
    match node {
        Some(node) => names.insert(name.to_owned(), node),
        None => names.remove(name),
    }
}

#[cfg(test)]
mod tests;
