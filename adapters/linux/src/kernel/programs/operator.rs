//! What an operator does to a disk before the server starts.

use linux_raw_sys::general::*;
use wavetank_fs::disk::TOP;

use crate::{
    call::Outcome,
    disk::{File, Follow, Path},
    kernel::{Kernel, SHARED_MEMORY},
};

fn path_of(text: &str) -> Path {
    Path { start: TOP, text: text.into() }
}

impl Kernel {
    /// Returns `true` if the disk has something at this path.
    pub fn exists(&self, path: &str) -> bool {
        self.disk.find(&path_of(path), Follow::Always).is_ok()
    }

    /// Returns `true` if the disk may have a symbolic link.
    pub fn has_links(&self) -> bool {
        self.disk.has_links()
    }

    /// Creates a folder and its parents where they are missing, without a sync.
    pub fn create_folders(&mut self, path: &str) -> Outcome<()> {
        // What an operator has put there must stay.
        self.disk.keeps_shared_memory |=
            path.strip_prefix(SHARED_MEMORY).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let mut parent = TOP;
        for name in path.split('/').filter(|name| !name.is_empty()) {
            let path = Path { start: parent, text: name.into() };
            parent = self
                .disk
                .find(&path, Follow::Always)
                .or_else(|_| self.disk.create(&path, S_IFDIR | S_IRWXU))?;
        }
        Ok(())
    }

    /// Creates a folder that a program expects. It never syncs these entries itself, since it did not create them.
    pub fn provide_folder(&mut self, path: &str) -> Outcome<()> {
        self.create_folders(path)?;
        path.match_indices('/').try_for_each(|(slash, _)| self.sync_path(&path[..=slash]))
    }

    /// Makes one file or folder durable.
    pub fn sync_path(&mut self, path: &str) -> Outcome<()> {
        self.disk.sync(self.disk.find(&path_of(path), Follow::Always)?, false).map(drop)
    }

    /// Sets the content of a file, without a sync. If the content is unchanged, nothing is written,
    /// so this succeeds on a full disk.
    pub fn write_file(&mut self, path: &str, content: &[u8]) -> Outcome<()> {
        let mut file = File::open(&mut self.disk, &path_of(path), O_CREAT | O_RDWR, S_IRUSR | S_IWUSR)?;
        // The reference can be dropped already, because the directory entry keeps the file alive.
        self.disk.let_go(file.node);
        self.disk.old_temporary_files.retain(|old| *old != file.node);
        if file.read(&self.disk, O_RDWR, Some(0), content.len() + 1)? != content {
            self.disk.resize(file.node, content.len() as u64)?;
            file.write(&mut self.disk, O_RDWR, Some(0), content.to_vec())?;
        }
        Ok(())
    }

    /// Removes a file, without a sync.
    pub fn remove_file(&mut self, path: &str) -> Outcome<()> {
        self.disk.remove(&path_of(path), false).map(drop)
    }

    /// Removes everything from the disk.
    pub fn clear_disk(&mut self) -> Outcome<()> {
        self.disk.clear_folder(TOP)
    }

    /// Makes everything durable.
    pub fn sync_disk(&mut self) -> Outcome<()> {
        self.disk.sync_all().map(drop)
    }
}
