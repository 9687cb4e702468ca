//! In-memory disks for use in tests.

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use wavetank_fs::disk::{DiskFault, DiskOperation, Guarantees};

use crate::{
    disk::Disk,
    fate::Fate,
    fuse::{self, Session},
    mounted::{Effects, Event, Mounted, Schedule},
    mountpoint::Mountpoint,
    shared::{NOTES_NAME, Shared},
};

/// A set of small in-memory disks that can lose power on demand. While mounted, each disk appears
/// as an ordinary folder on the host. Mounting requires Linux.
///
/// ```no_run
/// # fn main() -> std::io::Result<()> {
/// let disks = power_loss::Disks::mount("disks".as_ref(), 7)?;
/// let folder = disks.folder("server-1")?;
/// std::fs::write(folder.join("log"), "not synced")?;
/// disks.lose_power("server-1");
/// disks.unmount()
/// # }
/// ```
#[derive(Debug)]
pub struct Disks {
    shared: Shared,
    /// `None` once they are unmounted.
    session: Mutex<Option<(Session, Mountpoint)>>,
    root: PathBuf,
}

/// A summary of what was lost in a power loss.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// The number of 4 KiB pages that reverted to older contents or were torn.
    pub pages: usize,
    /// The number of directory entries whose creation, renaming or removal was undone.
    pub names: usize,
}

impl Disks {
    /// Mounts an empty set of disks at `root`. The folder is created if necessary and removed on
    /// unmount. The seed determines which data survives a power loss.
    ///
    /// # Errors
    /// Returns an error if FUSE is unavailable or does not permit the mount. Returns `ResourceBusy`
    /// if something is already mounted at `root`.
    pub fn mount(root: &Path, seed: u64) -> io::Result<Self> {
        Self::on(Mountpoint::new(root)?, seed)
    }

    /// Mounts disks. When this fails, there is no FUSE.
    pub(crate) fn on(mountpoint: Mountpoint, seed: u64) -> io::Result<Self> {
        let root = mountpoint.path.clone();
        let shared = Shared::default();
        let owner = fs::metadata(&root).map(|metadata| (metadata.uid(), metadata.gid()))?;
        shared.state().owner = owner;
        shared.state().seed = seed;
        let session = fuse::mount(shared.clone(), &mountpoint)?;
        Ok(Self { shared, session: Mutex::new(Some((session, mountpoint))), root })
    }

    /// Unmounts the disks. This also happens automatically on drop.
    ///
    /// # Errors
    /// Returns an error if a process is still using the disks.
    pub fn unmount(&self) -> io::Result<()> {
        // Whatever waits keeps the file system open.
        self.shared.state().hanging.clear();
        let session = self.session.lock().unwrap_or_else(PoisonError::into_inner).take();
        session.map_or(Ok(()), |(session, _mountpoint)| session.umount_and_join())
    }

    /// Returns the folder of the named disk, creating an empty disk if none has that name.
    ///
    /// # Errors
    /// Returns an error if `name` is not a valid folder name.
    pub fn folder(&self, name: &str) -> io::Result<PathBuf> {
        if name.is_empty() || name.starts_with('.') || name.contains('/') || name.ends_with(NOTES_NAME) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("invalid disk name {name:?}")));
        }
        let mut state = self.shared.state();
        if state.number(name).is_none() {
            let disk = Disk::new(state.guarantees);
            state.insert(name, Mounted::new(disk));
        }
        Ok(self.root.join(name))
    }

    /// Sets the durability guarantees for disks created after this call.
    pub fn set_file_system(&self, file_system: Guarantees) {
        self.shared.state().guarantees = file_system;
    }

    /// Simulates a power loss, discarding some or all of the disk's unsynced data. All processes
    /// that use the disk must have exited first.
    pub fn lose_power(&self, name: &str) -> Lost {
        let mut state = self.shared.state();
        let Some(Mounted { mut disk, faults, effects, .. }) = state.take(name) else {
            return Lost::default();
        };
        state.seed = state.seed.wrapping_add(1);
        let before = disk.clone();
        let [lost, _] = disk.lose_power(&mut Fate::seeded(state.seed));
        let changed = before.common_files(&disk).map(|(_, old, new)| {
            old.now.pages.iter().filter(|(number, page)| new.now.pages.get(number) != Some(page)).count()
        });
        let pages = changed.sum();
        state.insert(name, Mounted { faults, effects, ..Mounted::new(disk) });
        Lost { pages, names: lost.len() }
    }

    /// Injects a fault into a disk, or clears it if `is_there` is `false`.
    ///
    /// Does nothing if the disk does not exist yet; call [`folder`](Self::folder) to create it. A
    /// process sees corrupted data once the kernel rereads it, which happens after a power loss at
    /// the latest. Reads never fail, because the kernel would retry them, and
    /// [`Tear`](DiskFault::Tear) has no effect.
    ///
    /// As on Linux, the pages of a failed sync are marked clean, even though any of them may not
    /// have reached the disk. The next sync succeeds and writes only the data that changed since
    /// the failure. The error is reported once to each file descriptor that was open at the time.
    pub fn set_fault(&self, name: &str, fault: DiskFault, is_there: bool) {
        let disks = &mut self.shared.state().disks;
        if let Some((_, mounted)) = disks.values_mut().find(|(named, _)| named == name) {
            if is_there { _ = mounted.order(fault) } else { mounted.faults.end(fault) }
        }
    }

    /// Marks a disk as full, or frees it again. While the disk is full, writes to already allocated
    /// space still succeed.
    pub fn set_full(&self, name: &str, is_full: bool) {
        self.set_fault(name, DiskFault::Full, is_full);
    }

    /// Sets whether the next sync of a file with unsynced data fails.
    pub fn fail_next_sync(&self, name: &str, fails: bool) {
        self.set_fault(name, DiskFault::Fail(DiskOperation::Sync), fails);
    }

    /// Makes a disk hang, or lets it resume.
    ///
    /// While the disk hangs, writes and syncs block, and a process that is waiting for one cannot
    /// even be killed. Returns the number of requests that have blocked since the disk started
    /// hanging.
    pub fn set_hanging(&self, name: &str, hangs: bool) -> usize {
        let mut state = self.shared.state();
        let Some(number) = state.number(name) else { return 0 };
        let before = state.hanging.remove(&number).unwrap_or_default();
        if hangs {
            state.hanging.insert(number, before);
        }
        before
    }

    /// Mounts a disk and records what happens to it.
    pub(crate) fn insert(&self, name: &str, disk: Disk, schedule: Schedule) -> PathBuf {
        self.shared
            .state()
            .insert(name, Mounted { schedule, record: Some(Vec::new()), ..Mounted::new(disk) });
        self.root.join(name)
    }

    /// Unmounts a disk, and tells what happened to it.
    pub(crate) fn take(&self, name: &str) -> (Vec<Event>, Effects) {
        let mounted = self.shared.state().take(name);
        mounted.map(|mounted| (mounted.record.unwrap_or_default(), mounted.effects)).unwrap_or_default()
    }

    /// Returns the number of times that faults took effect, summed over all disks.
    pub fn effects(&self) -> Effects {
        self.shared.state().disks.values().fold(Effects::default(), |sum, (_, mounted)| sum + mounted.effects)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn a_mount_that_answers_stays_though_its_process_has_no_number() {
        let path =
            |name: &str| std::env::temp_dir().join(format!("power-loss-{name}-{}", std::process::id()));
        let mut mountpoint = Mountpoint::new(&path("answers")).unwrap();
        mountpoint.source = "power-loss:0:0".to_owned();
        let Ok(disks) = Disks::on(mountpoint, 0) else { return };
        let folder = disks.folder("disk").unwrap();
        drop(Mountpoint::new(&path("other")).unwrap());
        assert!(folder.is_dir());
        disks.unmount().unwrap();
    }
}
