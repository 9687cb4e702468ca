//! The names of files and folders, and which of them survive a power loss.
//!
//! A change of names is durable once a folder that it concerns is synced. Before that it may be
//! lost, and with it all later changes that need it.
//!
//! The exception is a rename between folders under [`Guarantees::AsDocumented`]. fsync(2) promises a
//! name only after a sync of the folder that holds it. So a sync of the old folder makes only the
//! removal durable, and the file may be lost. A sync of the new folder makes the whole rename
//! durable. That is more than fsync(2) promises, but a rename never leaves both names here.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::{OsStr, OsString},
    hash::{Hash, Hasher},
    io::ErrorKind,
    mem,
};

use super::Guarantees;

/// The folder that contains everything.
pub const TOP: u64 = 1;

/// The number of changes that may be lost. Older ones are durable, as if a journal had been
/// written: file systems do that every few seconds.
const REMEMBERED: usize = 1_000;

/// Names in a folder, and what they stand for.
pub type Names = BTreeMap<OsString, u64>;

/// The names on a disk. Files and folders have numbers, and no number is used twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tree {
    folders: BTreeMap<u64, Folder>,
    /// Changes that may not be on the disk, in order.
    unsynced: Vec<Change>,
    last: u64,
}

/// The names in a folder, as programs see them and as they certainly are on the disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Folder {
    names: Names,
    on_disk: Names,
}

/// A name in a folder, after the number of the folder.
pub type Entry = (u64, OsString);

/// Creates, removes or renames a file or folder.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Naming {
    /// Creates a folder if the value is `true`, and otherwise a file.
    Create(Entry, bool),
    /// Gives a file another name.
    Link(u64, Entry),
    /// Removes an empty folder if the value is `true`, and otherwise a file.
    Remove(Entry, bool),
    /// Renames a file or folder.
    Rename(Entry, Entry, Rename),
}

/// What a rename does if the new name exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rename {
    /// What had the name is gone.
    Replace,
    /// The rename fails.
    Refuse,
    /// Both exchange their names.
    Exchange,
}

/// A change of names, and what they stand for from now on. What a rename does to two names survives
/// whole or not at all, unless it is [split](Change::split_if_it_leaves).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Change {
    names: Vec<(Entry, Option<u64>)>,
    /// The file or folder that was removed.
    removed: Option<u64>,
}

impl Change {
    /// Whether this changes a folder.
    fn is_in(&self, folder: u64) -> bool {
        self.names.iter().any(|((changed, _), _)| *changed == folder)
    }

    /// The folders that have to be as they are for this change. A folder must be empty before it
    /// can be removed.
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
                self.names.into_iter().map(|name| Self { names: vec![name], removed: None }).collect()
            }
            _ => vec![self],
        }
    }

    /// Whether this can be on the disk only if an earlier change is.
    fn needs(&self, earlier: &Self, guarantees: Option<Guarantees>) -> bool {
        match guarantees {
            // The changes of a folder reach the disk in order.
            None => self.folders().any(|folder| earlier.folders().any(|other| other == folder)),
            // It is about the same name, or moves something into the folder that the other one has made.
            Some(Guarantees::AsDocumented) => self.names.iter().any(|(entry, node)| {
                1 < self.names.len() && node.is_some() && earlier.made() == Some(entry.0)
                    || earlier.names.iter().any(|(other, _)| other == entry)
            }),
            Some(Guarantees::Ext4) => true,
        }
    }
}

impl Default for Tree {
    fn default() -> Self {
        let folders = BTreeMap::from([(TOP, Folder::default())]);
        Self { folders, unsynced: Vec::new(), last: TOP }
    }
}

impl Hash for Tree {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.folders, &self.unsynced).hash(state);
    }
}

impl Tree {
    /// The names in a folder.
    ///
    /// # Errors
    /// When this is no folder.
    pub fn names(&self, folder: u64) -> Result<&Names, ErrorKind> {
        self.folders.get(&folder).map(|folder| &folder.names).ok_or(ErrorKind::NotADirectory)
    }

    /// What a name stands for.
    ///
    /// # Errors
    /// When there is no such folder or name.
    pub fn find(&self, folder: u64, name: &OsStr) -> Result<u64, ErrorKind> {
        self.names(folder)?.get(name).copied().ok_or(ErrorKind::NotFound)
    }

    /// Whether this is a folder.
    pub fn is_folder(&self, node: u64) -> bool {
        self.folders.contains_key(&node)
    }

    /// How many names a file has.
    pub fn links(&self, node: u64) -> usize {
        let names = self.folders.values().flat_map(|folder| folder.names.values());
        names.filter(|named| **named == node).count()
    }

    /// The path of a file or folder, without a leading `/`.
    pub fn path(&self, node: u64) -> Option<OsString> {
        let is_it = |(_, named): &(&OsString, &u64)| **named == node;
        let mut entries = self.folders.iter().map(|(id, folder)| (id, folder.names.iter().find(is_it)));
        let (folder, name) = entries.find_map(|(folder, entry)| Some((*folder, entry?.0)))?;
        Some(self.path_of(&(folder, name.clone())))
    }

    /// The path of an entry.
    pub fn path_of(&self, (folder, name): &Entry) -> OsString {
        let mut path = self.path(*folder).unwrap_or_default();
        if !path.is_empty() {
            path.push("/");
        }
        path.push(name);
        path
    }

    /// Whether a folder is another one, or in it.
    fn is_within(&self, folder: u64, other: u64) -> bool {
        let inner = self.names(other).into_iter().flat_map(BTreeMap::values);
        folder == other
            || inner.filter(|node| self.is_folder(**node)).any(|node| self.is_within(folder, *node))
    }

    /// Changes names, in memory. A sync of their folder, or time, brings them to the disk. Returns
    /// the file or folder that was created, or replaced by a rename.
    ///
    /// # Errors
    /// Those of the system call.
    pub fn apply(&mut self, naming: &Naming) -> Result<Option<u64>, ErrorKind> {
        let (names, removed, node) = match naming {
            Naming::Create((folder, name), _) | Naming::Link(_, (folder, name))
                if self.names(*folder)?.contains_key(name) =>
            {
                return Err(ErrorKind::AlreadyExists);
            }
            Naming::Create(entry, is_folder) => {
                self.last += 1;
                if *is_folder {
                    self.folders.insert(self.last, Folder::default());
                }
                (vec![(entry.clone(), Some(self.last))], None, Some(self.last))
            }
            Naming::Link(node, _) if self.is_folder(*node) => return Err(ErrorKind::PermissionDenied),
            Naming::Link(node, entry) => (vec![(entry.clone(), Some(*node))], None, None),
            Naming::Remove(entry, is_folder) => {
                let node = self.find(entry.0, &entry.1)?;
                self.check_replaceable(node, *is_folder)?;
                (vec![(entry.clone(), None)], Some(node), None)
            }
            Naming::Rename(old, new, how) => {
                let node = self.find(old.0, &old.1)?;
                let replaced = self.names(new.0)?.get(&new.1).copied();
                match (how, replaced) {
                    (Rename::Refuse, Some(_)) => return Err(ErrorKind::AlreadyExists),
                    (Rename::Exchange, None) => return Err(ErrorKind::NotFound),
                    (_, Some(other)) if other == node => return Ok(None),
                    _ if self.is_within(new.0, node) => return Err(ErrorKind::InvalidInput),
                    (Rename::Replace, Some(other)) => self.check_replaceable(other, self.is_folder(node))?,
                    _ => (),
                }
                let left = replaced.filter(|_| *how == Rename::Exchange);
                (vec![(old.clone(), left), (new.clone(), Some(node))], None, replaced)
            }
        };
        for ((folder, name), node) in &names {
            set(&mut self.folders.get_mut(folder).expect("its names were looked at").names, name, *node);
        }
        self.unsynced.push(Change { names, removed });
        if REMEMBERED < self.unsynced.len() {
            let oldest = self.unsynced.remove(0);
            self.write(&[oldest]);
        }
        Ok(node)
    }

    /// Whether something can be removed as a folder or as a file, or be replaced by one.
    fn check_replaceable(&self, node: u64, is_folder: bool) -> Result<(), ErrorKind> {
        match (self.names(node), is_folder) {
            (Err(_), true) => Err(ErrorKind::NotADirectory),
            (Ok(_), false) => Err(ErrorKind::IsADirectory),
            (Ok(names), true) if !names.is_empty() => Err(ErrorKind::DirectoryNotEmpty),
            _ => Ok(()),
        }
    }

    /// Brings changes to the disk.
    fn write<'a>(&mut self, changes: impl IntoIterator<Item = &'a Change>) {
        for ((folder, name), node) in changes.into_iter().flat_map(|change| &change.names) {
            _ = self.folders.get_mut(folder).map(|folder| set(&mut folder.on_disk, name, *node));
        }
    }

    /// Syncs a folder: makes its names durable, and those that they need. On a mild disk, this also
    /// makes the folder itself durable, as the usual file systems of Linux do.
    ///
    /// On ext4, a sync of a file or folder makes all names durable if it `writes_journal`, or if this
    /// one has a new name. If it `is_data_only`, a rename does not count.
    pub fn sync(
        &mut self,
        node: u64,
        guarantees: Option<Guarantees>,
        writes_journal: bool,
        is_data_only: bool,
    ) {
        let has_journal = guarantees == Some(Guarantees::Ext4);
        if !has_journal && !self.is_folder(node) {
            return;
        }
        if guarantees == Some(Guarantees::AsDocumented) {
            let changes = mem::take(&mut self.unsynced).into_iter();
            self.unsynced = changes.flat_map(|change| change.split_if_it_leaves(node)).collect();
        }
        let is_new = |change: &Change| {
            let mut names = change.names.iter();
            names.any(|(_, named)| *named == Some(node)) && (!is_data_only || change.names.len() == 1)
        };
        let takes_all = has_journal
            && (writes_journal || self.unsynced.iter().any(|change| change.is_in(node) || is_new(change)));
        let (mut taken, mut left): (Vec<Change>, Vec<Change>) = Default::default();
        for change in mem::take(&mut self.unsynced).into_iter().rev() {
            let makes = |folder| guarantees.is_none() && change.made() == Some(folder);
            let is_needed = |later: &Change| later.needs(&change, guarantees) || later.folders().any(makes);
            if takes_all || change.is_in(node) || makes(node) || taken.iter().any(is_needed) {
                taken.push(change);
            } else {
                left.push(change);
            }
        }
        left.reverse();
        self.unsynced = left;
        self.write(taken.iter().rev());
    }

    /// How many changes are not durable.
    pub fn unsynced(&self) -> usize {
        self.unsynced.len()
    }

    /// Whether a file certainly has a name after a power loss.
    pub fn is_durable(&self, node: u64) -> bool {
        self.folders.values().any(|folder| folder.on_disk.values().any(|named| *named == node))
    }

    /// Becomes what is on the disk after a power loss. `keeps` decides about each change that can
    /// be there. Returns the names that were lost, and those that were kept, each with what it
    /// stood for after the change.
    pub fn lose_power(
        &mut self,
        guarantees: Option<Guarantees>,
        mut keeps: impl FnMut() -> bool,
    ) -> [Vec<(Entry, Option<u64>)>; 2] {
        let (mut lost, mut kept): (Vec<Change>, Vec<Change>) = Default::default();
        for change in mem::take(&mut self.unsynced) {
            let is_possible = !lost.iter().any(|earlier| change.needs(earlier, guarantees));
            if is_possible && keeps() { kept.push(change) } else { lost.push(change) }
        }
        self.write(&kept);
        self.folders.values_mut().for_each(|folder| folder.names.clone_from(&folder.on_disk));
        self.used();
        [lost, kept].map(|changes| changes.into_iter().flat_map(|change| change.names).collect())
    }

    /// The files and folders that have a name, or may have one again after a power loss. Forgets
    /// all other folders.
    pub fn used(&mut self) -> BTreeSet<u64> {
        let unsynced = self.unsynced.iter().flat_map(|change| &change.names);
        let mut next: Vec<u64> = unsynced.filter_map(|(_, node)| *node).chain([TOP]).collect();
        let mut used = BTreeSet::new();
        while let Some(node) = next.pop() {
            if used.insert(node)
                && let Some(folder) = self.folders.get(&node)
            {
                next.extend(folder.names.values().chain(folder.on_disk.values()));
            }
        }
        self.folders.retain(|id, _| used.contains(id));
        used
    }
}

/// Lets a name stand for something, or for nothing.
fn set(names: &mut Names, name: &OsStr, node: Option<u64>) {
    _ = match node {
        Some(node) => names.insert(name.to_owned(), node),
        None => names.remove(name),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn create(tree: &mut Tree, folder: u64, name: &str, is_folder: bool) -> u64 {
        let made = tree.apply(&Naming::Create((folder, name.into()), is_folder));
        made.expect("there is a folder").expect("it is new")
    }

    /// The paths that power losses leave.
    fn outcomes(tree: &Tree, guarantees: Guarantees) -> BTreeSet<String> {
        let outcome = |decisions: u32| {
            let (mut tree, mut changes) = (tree.clone(), 0..);
            tree.lose_power(Some(guarantees), || {
                changes.next().is_some_and(|change| decisions >> change & 1 == 1)
            });
            let paths = (TOP + 1..=tree.last).filter_map(|node| tree.path(node)?.into_string().ok());
            let mut paths: Vec<_> = paths.collect();
            paths.sort();
            paths.join(" ")
        };
        (0..16).map(outcome).collect()
    }

    #[test]
    fn names_survive_in_any_order_unless_there_is_a_journal() {
        let mut tree = Tree::default();
        create(&mut tree, TOP, "a", false);
        let below = create(&mut tree, TOP, "b", true);
        create(&mut tree, below, "c", false);
        let expected = ["", "a", "a b", "a b b/c", "b", "b b/c"].map(str::to_owned);
        assert_eq!(outcomes(&tree, Guarantees::AsDocumented), expected.into());
        let expected = ["", "a", "a b", "a b b/c"].map(str::to_owned);
        assert_eq!(outcomes(&tree, Guarantees::Ext4), expected.into());
        tree.sync(TOP, Some(Guarantees::AsDocumented), false, false);
        assert_eq!(outcomes(&tree, Guarantees::AsDocumented), ["a b", "a b b/c"].map(str::to_owned).into());
    }

    #[test]
    fn a_moved_file_needs_a_sync_of_its_new_folder() {
        let after_syncs = |guarantees, synced: &[&str]| {
            let mut tree = Tree::default();
            let old = create(&mut tree, TOP, "old", true);
            let new = create(&mut tree, TOP, "new", true);
            create(&mut tree, old, "file", false);
            tree.sync(TOP, Some(guarantees), false, false);
            tree.sync(old, Some(guarantees), false, false);
            let rename = Naming::Rename((old, "file".into()), (new, "file".into()), Rename::Replace);
            tree.apply(&rename).expect("it is there");
            for name in synced {
                let folder = tree.find(TOP, name.as_ref()).expect("it is there");
                tree.sync(folder, Some(guarantees), false, false);
            }
            Vec::from_iter(outcomes(&tree, guarantees))
        };
        let moved = "new new/file old";
        assert_eq!(after_syncs(Guarantees::AsDocumented, &[]), [moved, "new old old/file"]);
        assert_eq!(after_syncs(Guarantees::AsDocumented, &["old"]), [moved, "new old"]);
        assert_eq!(after_syncs(Guarantees::AsDocumented, &["new"]), [moved]);
        assert_eq!(after_syncs(Guarantees::AsDocumented, &["old", "new"]), [moved]);
        assert_eq!(after_syncs(Guarantees::Ext4, &["old"]), [moved]);
    }

    #[test]
    fn a_file_is_not_lost_by_moving_it() {
        let mut tree = Tree::default();
        create(&mut tree, TOP, "file", false);
        tree.sync(TOP, Some(Guarantees::AsDocumented), false, false);
        let below = create(&mut tree, TOP, "below", true);
        for (old, new) in [((TOP, "file"), "moved"), ((below, "moved"), "again")] {
            let new = (below, new.into());
            tree.apply(&Naming::Rename((old.0, old.1.into()), new, Rename::Replace)).expect("it is there");
        }
        let expected = ["file", "below file", "below below/moved", "below below/again"].map(str::to_owned);
        assert_eq!(outcomes(&tree, Guarantees::AsDocumented), expected.into());
        tree.sync(below, Some(Guarantees::AsDocumented), false, false);
        assert_eq!(outcomes(&tree, Guarantees::AsDocumented), ["below below/again".to_owned()].into());
    }
}
