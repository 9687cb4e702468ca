//! Exposes the disks to the host as a FUSE file system.
//!
//! The kernel forwards each write immediately, so the order of writes is known. Reads and memory
//! maps go through the page cache. Pages modified through a memory map arrive when the kernel
//! writes them back, which happens no later than `msync` or the closing of the map. File locks are
//! handled by the kernel itself.

#![expect(clippy::disallowed_types, reason = "files have times, on which nothing here depends")]

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    io::{self, ErrorKind},
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use bytes::Bytes;
use fuser::{
    BsdFileFlags, Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo,
    KernelConfig, LockOwner, MountOption, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyData,
    ReplyDirectory, ReplyEmpty, ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, TimeOrNow,
    WriteFlags,
};
use wavetank_fs::disk::{DiskFault, Edit, FileOperation, Naming, Operation, PAGE, Rename, TOP};

use crate::{
    mounted::{Mounted, now},
    mountpoint::Mountpoint,
    shared::{NOTES_NAME, Shared, State},
};

pub(crate) use fuser::BackgroundSession as Session;

pub(crate) fn mount(disks: Shared, on: &Mountpoint) -> io::Result<Session> {
    let mut config = Config::default();
    config.mount_options = vec![MountOption::FSName(on.source.clone()), MountOption::DefaultPermissions];
    fuser::Session::new(disks, &on.path, &config)?.spawn()
}

/// The bits of an inode's number that tell the node. Those above tell the disk.
const NODE_BITS: u32 = 40;

/// The node that stands for the notes of a disk.
const NOTES: u64 = 0;

/// The disk and the node that an inode stands for.
fn split(inode: INodeNo) -> (u64, u64) {
    (inode.0 >> NODE_BITS, inode.0 & ((1 << NODE_BITS) - 1))
}

fn join(disk: u64, node: u64) -> INodeNo {
    INodeNo(disk << NODE_BITS | node)
}

/// The node of the second inode, if it is on the disk of the first one.
fn on_same_disk(first: INodeNo, second: INodeNo) -> Result<u64, ErrorKind> {
    let ((disk, _), (other, node)) = (split(first), split(second));
    if disk == other { Ok(node) } else { Err(ErrorKind::CrossesDevices) }
}

/// Several disks as one tree of inodes. Disks cannot be made, removed or renamed from outside.
impl State {
    /// The disk of an inode, and its node there.
    fn mounted(&mut self, inode: INodeNo) -> Result<(&mut Mounted, u64), ErrorKind> {
        let (disk, node) = split(inode);
        match self.disks.get_mut(&disk) {
            _ if disk == 0 => Err(ErrorKind::PermissionDenied),
            Some((_, mounted)) => Ok((mounted, node)),
            None => Err(ErrorKind::NotFound),
        }
    }

    /// Does something with a node, which is given by its number.
    fn apply(&mut self, inode: INodeNo, operation: impl FnOnce(u64) -> Operation) -> Result<u64, ErrorKind> {
        let (mounted, node) = self.mounted(inode)?;
        mounted.apply(operation(node))
    }

    fn edit(&mut self, inode: INodeNo, edit: Edit) -> Result<u64, ErrorKind> {
        self.apply(inode, |file| Operation::File(file, FileOperation::Edit(edit)))
    }

    fn sync(&mut self, inode: INodeNo, handle: FileHandle, is_data_only: bool) -> Result<u64, ErrorKind> {
        let (mounted, node) = self.mounted(inode)?;
        mounted.sync(handle.0, node, is_data_only)
    }

    /// Makes a file or folder.
    fn create(
        &mut self,
        folder: INodeNo,
        name: &OsStr,
        mode: u32,
        is_folder: bool,
    ) -> Result<FileAttr, ErrorKind> {
        let (mounted, node) = self.mounted(folder)?;
        let made = mounted.apply(Operation::Name(Naming::Create((node, name.to_owned()), is_folder)))?;
        mounted.describe(made, Some((mode & 0o7777) as u16), None);
        self.attributes(join(split(folder).0, made))
    }

    fn find(&mut self, folder: INodeNo, name: &OsStr) -> Result<INodeNo, ErrorKind> {
        if folder == INodeNo::ROOT {
            let text = name.to_str().unwrap_or_default();
            let (name, node) = text.strip_suffix(NOTES_NAME).map_or((text, TOP), |name| (name, NOTES));
            return self.number(name).map(|disk| join(disk, node)).ok_or(ErrorKind::NotFound);
        }
        let (mounted, node) = self.mounted(folder)?;
        Ok(join(split(folder).0, mounted.disk.names.find(node, name)?))
    }

    fn attributes(&mut self, inode: INodeNo) -> Result<FileAttr, ErrorKind> {
        let (uid, gid) = self.owner;
        let mut modified = UNIX_EPOCH;
        let (kind, perm, nlink, size, allocated) = match split(inode) {
            (0, _) => (FileType::Directory, 0o755, 2, 0, 0),
            (_, NOTES) => (FileType::RegularFile, 0o600, 1, 0, 0),
            _ => {
                let (mounted, id) = self.mounted(inode)?;
                let node = mounted.disk.node(id)?;
                modified += node.modified;
                match &node.file {
                    None => (FileType::Directory, node.mode, 2, PAGE as u64, 1),
                    Some(file) => {
                        let (links, pages) = (mounted.disk.names.links(id), file.now.pages.len());
                        (FileType::RegularFile, node.mode, links as u32, file.now.size, pages)
                    }
                }
            }
        };
        let (blksize, blocks) = (PAGE as u32, (allocated * PAGE / 512) as u64);
        let [atime, mtime, ctime, crtime] = [modified; 4];
        Ok(FileAttr {
            ino: inode,
            size,
            blocks,
            atime,
            mtime,
            ctime,
            crtime,
            kind,
            perm,
            nlink,
            uid,
            gid,
            rdev: 0,
            blksize,
            flags: 0,
        })
    }

    /// What a folder contains, with itself and the one above, and whether each is a folder. The keys are places from which the
    /// kernel reads on. They depend only on the names, so it skips nothing when others are removed.
    fn list(&mut self, folder: INodeNo) -> Result<BTreeMap<u64, (OsString, INodeNo, bool)>, ErrorKind> {
        let mut entries = BTreeMap::from([(1, (".".into(), folder, true)), (2, ("..".into(), folder, true))]);
        let mut add = |name: OsString, inode, is_folder| {
            let mut place = DefaultHasher::new();
            name.hash(&mut place);
            entries.insert((place.finish() >> 1).max(3), (name, inode, is_folder));
        };
        if folder == INodeNo::ROOT {
            self.disks.iter().for_each(|(disk, (name, _))| add(name.into(), join(*disk, TOP), true));
        } else {
            let (mounted, node) = self.mounted(folder)?;
            let (disk, tree) = (split(folder).0, &mounted.disk.names);
            let names = tree.names(node)?.iter();
            names.for_each(|(name, node)| add(name.clone(), join(disk, *node), tree.is_folder(*node)));
        }
        Ok(entries)
    }
}

/// How long the kernel may remember names and attributes: below a disk, only the kernel changes
/// them.
const REMEMBERED: Duration = Duration::from_secs(3_600);

/// The names of the disks themselves can stand for another disk at any time.
const FORGOTTEN: Duration = Duration::ZERO;

/// How often a request looks whether its disk still hangs.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

/// The bits of a mode that tell the kind, and those of a file.
const S_IFMT: u32 = 0o170_000;
const S_IFREG: u32 = 0o100_000;

const O_DSYNC: i32 = 0o10000;
const O_SYNC: i32 = 0o4_010_000;

/// The number of an error, by its name in errno(3).
fn errno(error: ErrorKind) -> Errno {
    match error {
        ErrorKind::PermissionDenied => Errno::EPERM,
        ErrorKind::NotFound => Errno::ENOENT,
        ErrorKind::AlreadyExists => Errno::EEXIST,
        ErrorKind::NotADirectory => Errno::ENOTDIR,
        ErrorKind::IsADirectory => Errno::EISDIR,
        ErrorKind::DirectoryNotEmpty => Errno::ENOTEMPTY,
        ErrorKind::StorageFull => Errno::ENOSPC,
        ErrorKind::InvalidInput => Errno::EINVAL,
        ErrorKind::CrossesDevices => Errno::EXDEV,
        ErrorKind::Unsupported => Errno::EOPNOTSUPP,
        _ => Errno::EIO,
    }
}

fn done<T>(result: Result<T, ErrorKind>, reply: ReplyEmpty) {
    match result {
        Ok(_) => reply.ok(),
        Err(error) => reply.error(errno(error)),
    }
}

fn enter(found: Result<FileAttr, ErrorKind>, reply: ReplyEntry) {
    match found {
        Ok(attributes) => {
            let remembered = if split(attributes.ino).1 <= TOP { FORGOTTEN } else { REMEMBERED };
            reply.entry(&remembered, &attributes, Generation(0));
        }
        Err(error) => reply.error(errno(error)),
    }
}

fn describe(attributes: Result<FileAttr, ErrorKind>, reply: ReplyAttr) {
    match attributes {
        Ok(attributes) => reply.attr(&FORGOTTEN, &attributes),
        Err(error) => reply.error(errno(error)),
    }
}

impl Shared {
    /// Carries out a write or a sync as soon as its disk answers. While it waits, it has a thread of its own:
    /// the one that calls this serves all disks.
    #[expect(clippy::disallowed_methods, reason = "real processes wait for this disk")]
    fn ask(&self, inode: INodeNo, request: impl FnOnce(&mut State) + Send + 'static) {
        let (disk, _) = split(inode);
        let mut state = self.state();
        if !state.delays(disk) {
            return request(&mut state);
        }
        drop(state);
        let shared = self.clone();
        thread::spawn(move || {
            while shared.state().hangs(disk) {
                thread::sleep(LOOK_AGAIN);
            }
            request(&mut shared.state());
        });
    }
}

impl Filesystem for Shared {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        let _smaller = config.set_max_write(1 << 20);
        Ok(())
    }

    fn lookup(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let mut state = self.state();
        enter(state.find(folder, name).and_then(|inode| state.attributes(inode)), reply);
    }

    fn getattr(&self, _: &Request, inode: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        describe(self.state().attributes(inode), reply);
    }

    fn setattr(
        &self,
        _: &Request,
        inode: INodeNo,
        mode: Option<u32>,
        _: Option<u32>,
        _: Option<u32>,
        size: Option<u64>,
        _: Option<TimeOrNow>,
        modified: Option<TimeOrNow>,
        _: Option<SystemTime>,
        _: Option<FileHandle>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<SystemTime>,
        _: Option<BsdFileFlags>,
        _: bool,
        reply: ReplyAttr,
    ) {
        let mut state = self.state();
        let mut change = || {
            let (mounted, node) = state.mounted(inode)?;
            if let Some(size) = size {
                let now = &mounted.disk.file(node)?.now;
                // A file of this length may have space behind its end.
                let has_more = now.pages.range(size.div_ceil(PAGE as u64)..).next().is_some();
                if now.size != size || has_more {
                    let edit = if now.size < size { Edit::Grow(size) } else { Edit::Cut(size) };
                    mounted.apply(Operation::File(node, FileOperation::Edit(edit)))?;
                }
            }
            let modified = modified.map(|modified| match modified {
                TimeOrNow::SpecificTime(time) => time.duration_since(UNIX_EPOCH).unwrap_or_default(),
                TimeOrNow::Now => now(),
            });
            if mode.is_some() || modified.is_some() {
                mounted.describe(node, mode.map(|mode| (mode & 0o7777) as u16), modified);
            }
            state.attributes(inode)
        };
        describe(change(), reply);
    }

    /// Without a function `create`, the kernel calls this one and opens the file then.
    fn mknod(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        if mode & S_IFMT != S_IFREG {
            return reply.error(Errno::EOPNOTSUPP);
        }
        enter(self.state().create(folder, name, mode, false), reply);
    }

    fn mkdir(
        &self,
        _: &Request,
        folder: INodeNo,
        name: &OsStr,
        mode: u32,
        _: u32,
        _: Owner,
        reply: ReplyEntry,
    ) {
        enter(self.state().create(folder, name, mode, true), reply);
    }

    fn unlink(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let remove = |folder| Operation::Name(Naming::Remove((folder, name.to_owned()), false));
        done(self.state().apply(folder, remove), reply);
    }

    fn rmdir(&self, _: &Request, folder: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let remove = |folder| Operation::Name(Naming::Remove((folder, name.to_owned()), true));
        done(self.state().apply(folder, remove), reply);
    }

    fn rename(
        &self,
        _: &Request,
        from: INodeNo,
        name: &OsStr,
        to: INodeNo,
        new_name: &OsStr,
        flags: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let how = match flags {
            RenameFlags::RENAME_NOREPLACE => Rename::Refuse,
            RenameFlags::RENAME_EXCHANGE => Rename::Exchange,
            flags if flags.is_empty() => Rename::Replace,
            _ => return reply.error(Errno::EINVAL),
        };
        let renamed = on_same_disk(from, to).and_then(|to| {
            let new = (to, new_name.to_owned());
            let rename = |from| Operation::Name(Naming::Rename((from, name.to_owned()), new, how));
            self.state().apply(from, rename)
        });
        done(renamed, reply);
    }

    fn link(&self, _: &Request, inode: INodeNo, folder: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let mut state = self.state();
        let linked = on_same_disk(folder, inode).and_then(|node| {
            state.apply(folder, |folder| Operation::Name(Naming::Link(node, (folder, name.to_owned()))))?;
            state.attributes(inode)
        });
        enter(linked, reply);
    }

    fn open(&self, _: &Request, inode: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        let mut state = self.state();
        match state.mounted(inode) {
            // Notes have no content that could be remembered.
            Ok((_, NOTES)) => reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO),
            Ok((mounted, node)) => {
                reply.opened(FileHandle(mounted.open(node)), FopenFlags::FOPEN_KEEP_CACHE);
            }
            Err(error) => reply.error(errno(error)),
        }
    }

    fn release(
        &self,
        _: &Request,
        inode: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        _: Option<LockOwner>,
        _: bool,
        reply: ReplyEmpty,
    ) {
        if let Ok((mounted, _)) = self.state().mounted(inode) {
            mounted.close(handle.0);
        }
        reply.ok();
    }

    fn read(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let mut state = self.state();
        match state.mounted(inode).and_then(|(mounted, node)| mounted.read(node, offset, size as usize)) {
            Ok(bytes) => reply.data(&bytes),
            Err(error) => reply.error(errno(error)),
        }
    }

    fn write(
        &self,
        _: &Request,
        inode: INodeNo,
        handle: FileHandle,
        offset: u64,
        bytes: &[u8],
        how: WriteFlags,
        flags: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        if let Ok((mounted, NOTES)) = self.state().mounted(inode) {
            mounted.take_note(bytes);
            return reply.written(bytes.len() as u32);
        }
        let bytes = Bytes::copy_from_slice(bytes);
        self.ask(inode, move |state| {
            let mut written = state.edit(inode, Edit::Write(offset, bytes));
            // What comes from a memory map tells the flags of any descriptor.
            if flags.0 & O_DSYNC != 0 && !how.contains(WriteFlags::FUSE_WRITE_CACHE) {
                let is_data_only = flags.0 & O_SYNC != O_SYNC;
                written =
                    written.and_then(|written| state.sync(inode, handle, is_data_only).map(|_| written));
            }
            match written {
                Ok(written) => reply.written(written as u32),
                Err(error) => reply.error(errno(error)),
            }
        });
    }

    fn fsync(&self, _: &Request, inode: INodeNo, handle: FileHandle, is_data_only: bool, reply: ReplyEmpty) {
        self.ask(inode, move |state| done(state.sync(inode, handle, is_data_only), reply));
    }

    fn fsyncdir(
        &self,
        request: &Request,
        inode: INodeNo,
        handle: FileHandle,
        is_data_only: bool,
        reply: ReplyEmpty,
    ) {
        self.fsync(request, inode, handle, is_data_only, reply);
    }

    fn readdir(&self, _: &Request, inode: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let entries = match self.state().list(inode) {
            Ok(entries) => entries,
            Err(error) => return reply.error(errno(error)),
        };
        for (place, (name, inode, is_folder)) in entries.range(offset + 1..) {
            let kind = if *is_folder { FileType::Directory } else { FileType::RegularFile };
            if reply.add(*inode, *place, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, inode: INodeNo, reply: ReplyStatfs) {
        let blocks = (64 << 30) / PAGE as u64;
        let is_full =
            self.state().mounted(inode).is_ok_and(|(mounted, _)| mounted.faults.has(DiskFault::Full));
        let free = if is_full { 0 } else { blocks };
        reply.statfs(blocks, free, free, 1 << 20, 1 << 20, PAGE as u32, 255, PAGE as u32);
    }

    fn fallocate(
        &self,
        _: &Request,
        inode: INodeNo,
        _: FileHandle,
        offset: u64,
        length: u64,
        mode: i32,
        reply: ReplyEmpty,
    ) {
        const KEEP_SIZE: i32 = 1;
        const PUNCH_HOLE: i32 = 2;
        const ZERO_RANGE: i32 = 16;
        let mut state = self.state();
        let end = offset.saturating_add(length);
        let mut edit = |edit| state.edit(inode, edit);
        let reserve = Edit::Reserve(offset, end, mode & KEEP_SIZE == 0);
        let changed = match mode & !KEEP_SIZE {
            0 => edit(reserve),
            ZERO_RANGE => edit(reserve).and_then(|_| edit(Edit::Clear(offset, end, true))),
            PUNCH_HOLE => edit(Edit::Clear(offset, end, false)),
            _ => Err(ErrorKind::Unsupported),
        };
        done(changed, reply);
    }
}
