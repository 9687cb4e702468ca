//! Creates, removes and renames directory entries. The checks are made in the same order as on
//! Linux, so a call that is invalid in several ways returns the same error.

use std::iter;

use linux_raw_sys::{errno::*, general::*};
use wavetank_fs::disk::{Naming, Rename};

use super::{
    Disk,
    paths::{Follow, Path, Place},
    stop,
};
use crate::{
    call::{Outcome, ensure},
    status::created_at,
};

impl Disk {
    fn apply(&mut self, naming: Naming) -> Outcome {
        self.files.borrow_mut().name(naming).map_err(stop)
    }

    fn free_place(&self, path: &Path, is_for_folder: bool) -> Outcome<Place> {
        let place = self.place(path, Follow::Never)?;
        ensure(place.is_ordinary() && place.node.is_none(), EEXIST)?;
        ensure(is_for_folder || !place.ends_with_slash, ENOENT)?;
        ensure(self.has_name(place.folder), ENOENT)?;
        Ok(place)
    }

    /// Returns a new node. The mode includes its type.
    pub(crate) fn create(&mut self, path: &Path, mode: u32) -> Outcome {
        self.create_at(&self.free_place(path, mode & S_IFMT == S_IFDIR)?, mode)
    }

    pub(super) fn create_at(&mut self, place: &Place, mode: u32) -> Outcome {
        ensure(self.has_name(place.folder), ENOENT)?;
        // Unlike an empty file, a folder needs a block.
        self.ensure_space(!self.is_full || mode & S_IFMT != S_IFDIR)?;
        let node = self.apply(Naming::Create(place.entry(), mode & S_IFMT == S_IFDIR))?;
        let mode = mode & !self.umask;
        let now = self.now;
        self.change(node, |new| *new = created_at(now, mode));
        self.mark_modified(place.folder);
        Ok(node)
    }

    pub(crate) fn create_symbolic_link(&mut self, target: Vec<u8>, path: &Path) -> Outcome {
        let node = self.create(path, S_IFLNK)?;
        self.change(node, |link| {
            link.mode |= S_IRWXU | S_IRWXG | S_IRWXO;
            link.target = Some(target);
        });
        Ok(0)
    }

    pub(crate) fn link(&mut self, node: u64, path: &Path) -> Outcome {
        let place = self.free_place(path, false)?;
        ensure(!self.is_folder(node), EPERM)?;
        ensure(self.has_name(node), ENOENT)?;
        self.apply(Naming::Link(node, place.entry()))?;
        self.mark_renamed(node, place.folder);
        Ok(0)
    }

    /// Removes everything below a folder.
    pub(crate) fn clear_folder(&mut self, folder: u64) -> Outcome<()> {
        let entries = self.files.borrow().names().names(folder).cloned().unwrap_or_default();
        for (name, node) in entries {
            self.clear_folder(node)?;
            self.remove(&Path { start: folder, text: name.into_encoded_bytes() }, self.is_folder(node))?;
        }
        Ok(())
    }

    pub(crate) fn remove(&mut self, path: &Path, is_folder: bool) -> Outcome {
        let place = self.place(path, Follow::Never)?;
        let refusal = match &place.name[..] {
            _ if !is_folder => EISDIR,
            b"." => EINVAL,
            b".." => ENOTEMPTY,
            _ => EBUSY,
        };
        ensure(place.is_ordinary(), refusal)?;
        let node = self.existing(&place)?;
        self.apply(Naming::Remove(place.entry(), is_folder))?;
        self.mark_renamed(node, place.folder);
        Ok(0)
    }

    /// An error in the old path takes precedence over one in the new path.
    pub(crate) fn rename(&mut self, old: &Path, new: Outcome<Path>, how: Rename) -> Outcome {
        let old = self.place(old, Follow::Never)?;
        let new = self.place(&new?, Follow::Never)?;
        ensure(old.is_ordinary(), EBUSY)?;
        ensure(new.is_ordinary(), if how == Rename::Refuse { EEXIST } else { EBUSY })?;
        let node = old.node.ok_or(ENOENT)?;
        ensure(self.has_name(new.folder), ENOENT)?;
        ensure(how != Rename::Refuse || new.node.is_none(), EEXIST)?;
        let exchanges = how == Rename::Exchange;
        if exchanges {
            self.existing(&new)?;
        }
        let needs_folder = old.ends_with_slash || new.ends_with_slash && !exchanges;
        ensure(!needs_folder || self.is_folder(node), ENOTDIR)?;
        ensure(!self.is_within(new.folder, node), EINVAL)?;
        let replaces_ancestor = new.node.is_some_and(|other| self.is_within(old.folder, other));
        ensure(!replaces_ancestor, if exchanges { EINVAL } else { ENOTEMPTY })?;
        if new.node != old.node {
            self.apply(Naming::Rename(old.entry(), new.entry(), how))?;
            self.mark_renamed(node, old.folder);
            self.mark_renamed(new.node.unwrap_or(node), new.folder);
        }
        Ok(0)
    }

    fn is_within(&self, folder: u64, ancestor: u64) -> bool {
        let files = self.files.borrow();
        iter::successors(Some(folder), |inner| files.names().parent(*inner)).any(|outer| outer == ancestor)
    }

    /// Updates timestamps and references after a node has been linked into this folder or unlinked from it.
    fn mark_renamed(&mut self, node: u64, folder: u64) {
        self.mark_modified(folder);
        self.change(node, |_| ());
        if self.uses.contains_key(&node) && self.is_folder(node) && !self.has_name(node) {
            self.hold(folder);
            self.last_parents.insert(node, folder);
        }
        self.free_if_unused(node);
    }
}
