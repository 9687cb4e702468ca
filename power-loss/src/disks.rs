//! Disks to use in tests.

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

/// Small disks in memory that lose their power on command. They are folders of this computer as long
/// as they are mounted, which needs Linux.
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

/// What a power loss has taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lost {
    /// Pages of 4 KiB that are older than before, or torn.
    pub pages: usize,
    /// Names that were not added, renamed or removed after all.
    pub names: usize,
}

impl Disks {
    /// Mounts disks at a folder, which is made if need be and removed at the end. There are none
    /// yet. The seed decides what survives a power loss.
    ///
    /// # Errors
    /// When there is no FUSE here, or does not allow it. `ResourceBusy` if something is mounted
    /// at this folder already.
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

    /// Unmounts them, which also happens when they are dropped.
    ///
    /// # Errors
    /// When a process still uses them.
    pub fn unmount(&self) -> io::Result<()> {
        // Whatever waits keeps the file system open.
        self.shared.state().hanging.clear();
        let session = self.session.lock().unwrap_or_else(PoisonError::into_inner).take();
        session.map_or(Ok(()), |(session, _mountpoint)| session.umount_and_join())
    }

    /// The folder of a disk. A new name gets an empty disk.
    ///
    /// # Errors
    /// When the name cannot be that of a folder.
    pub fn folder(&self, name: &str) -> io::Result<PathBuf> {
        if name.is_empty() || name.starts_with('.') || name.contains('/') || name.ends_with(NOTES_NAME) {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, format!("{name:?} cannot name a disk")));
        }
        let mut state = self.shared.state();
        if state.number(name).is_none() {
            let disk = Disk::new(state.guarantees);
            state.insert(name, Mounted::new(disk));
        }
        Ok(self.root.join(name))
    }

    /// Decides what the disks keep that are made from now on.
    pub fn set_file_system(&self, file_system: Guarantees) {
        self.shared.state().guarantees = file_system;
    }

    /// Forgets what a disk has not synced, or a part of it. Its processes must have ended.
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

    /// Lets something go wrong on a disk, or ends that. Nothing happens if there is no disk of this
    /// name yet: [`folder`](Self::folder) makes it. A process sees corrupted data once the kernel
    /// reads it again, at the latest after a power loss. Reads do not fail, because the kernel would
    /// repeat them, and a [`Tear`](DiskFault::Tear) has no effect.
    ///
    /// As on Linux, the pages of a failed sync then count as written, though any of them may be
    /// missing on the disk: the sync after that succeeds, and writes only what has been changed
    /// since. Each descriptor that was open hears of the error once.
    pub fn set_fault(&self, name: &str, fault: DiskFault, is_there: bool) {
        let disks = &mut self.shared.state().disks;
        if let Some((_, mounted)) = disks.values_mut().find(|(named, _)| named == name) {
            if is_there { _ = mounted.order(fault) } else { mounted.faults.end(fault) }
        }
    }

    /// Makes a disk full, or gives it room again. Files can still be written where they have space.
    pub fn set_full(&self, name: &str, is_full: bool) {
        self.set_fault(name, DiskFault::Full, is_full);
    }

    /// Lets the next sync of a file fail that has something to write.
    pub fn fail_next_sync(&self, name: &str, fails: bool) {
        self.set_fault(name, DiskFault::Fail(DiskOperation::Sync), fails);
    }

    /// Lets a disk hang, or ends that: meanwhile it answers no write and no sync, and a process that waits
    /// for one cannot even be killed. Returns how many requests have waited since it began to hang.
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

    /// How often the faults of all disks have had an effect.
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
