//! The calls that name a file or folder.

use linux_raw_sys::{errno::*, general::*};
use wavetank_fs::disk::{PAGE, Rename, TOP};

use super::{Kernel, Remark};
use crate::{
    Channel,
    call::{Call, Outcome, Stop, ensure, refused},
    descriptors::Object,
    device::{BOOT_ID, Device, EXECUTABLE, LINK_TO_EXECUTABLE},
    disk::{File, Follow, MAX_FILE_BYTES, PERMISSIONS, Path},
    pipe::PipeEnd,
    status::{SECOND, Status},
};

/// Some programs assume that these folders exist, and others expect an empty disk. So each is created on first use.
pub const TEMPORARY_FOLDERS: [&str; 3] = ["/tmp", "/var/tmp", SHARED_MEMORY];

/// As in a container, this is empty after a crash.
pub const SHARED_MEMORY: &str = "/dev/shm";

/// Libraries read system information from these folders, and tolerate missing files.
const SYSTEM_FOLDERS: [&str; 7] =
    ["/proc", "/sys/", "/dev/", "/etc/", "/run/", "/usr/share/", "/usr/lib/locale/"];

/// `open` ignores the bits above its highest flag.
const OPEN_FLAGS: u32 = 2 * __O_TMPFILE - 1;

/// What a path or a descriptor leads to.
pub(super) enum Target {
    Node(u64),
    /// Something that is not on the disk, and cannot be changed.
    Special(Status),
}

impl Target {
    fn node(self) -> Outcome {
        match self {
            Self::Node(node) => Ok(node),
            Self::Special(_) => Err(EPERM.into()),
        }
    }
}

fn descriptor_at(path: &[u8]) -> Option<i32> {
    str::from_utf8(path.strip_prefix(b"/proc/self/fd/").or(path.strip_prefix(b"/dev/fd/"))?)
        .ok()?
        .parse()
        .ok()
}

impl Kernel {
    /// Makes a path that is relative to a descriptor, or to `AT_FDCWD`.
    pub(super) fn path(&mut self, folder: i32, text: Vec<u8>) -> Outcome<Path> {
        ensure(!text.is_empty(), ENOENT)?;
        ensure(text.len() < PATH_MAX as usize, ENAMETOOLONG)?;
        let start = match folder {
            _ if text.starts_with(b"/") => TOP,
            AT_FDCWD => self.disk.working_folder(),
            _ => self.descriptors.any(folder)?.node().ok_or(ENOTDIR)?,
        };
        if self.settings.reports_uses
            && !SYSTEM_FOLDERS.iter().any(|system| text.starts_with(system.as_bytes()))
        {
            let root = if start == TOP && !text.starts_with(b"/") { "/" } else { "" };
            self.report_use(format!("uses the file {root}{}", String::from_utf8_lossy(&text)));
        }
        self.clear_old_shared_memory()?;
        for folder in TEMPORARY_FOLDERS {
            let is_named = matches!(text.strip_prefix(folder.as_bytes()), Some([] | [b'/', ..]));
            if is_named && !self.exists(folder) {
                self.provide_folder(folder)?;
            }
        }
        Ok(Path { start, text })
    }

    /// Removes what an earlier process has left, before this one can reach it by any path.
    fn clear_old_shared_memory(&mut self) -> Outcome<()> {
        if !std::mem::replace(&mut self.disk.keeps_shared_memory, true)
            && let Ok(folder) =
                self.disk.find(&Path { start: TOP, text: SHARED_MEMORY.into() }, Follow::Never)
        {
            self.disk.clear_folder(folder)?;
        }
        Ok(())
    }

    /// Reads the path for a call that adds or removes a directory entry. Argument `nth` is the
    /// `dirfd`, and the next one is the path.
    fn changeable_path(&mut self, call: &mut Call<'_>, nth: usize) -> Outcome<Path> {
        let text = call.text(nth + 1)?;
        ensure(Device::at(&text, None).is_none(), EACCES)?;
        self.path(call.int(nth), text)
    }

    /// A service file may put its own version of a file such as `/etc/hosts` on the disk. That comes first, and the
    /// built-in lines follow, so that the servers still find each other.
    fn device_at(&self, path: &[u8]) -> Option<Device> {
        let disk = self.servers_disk();
        let find_own = || disk.find(&Path { start: TOP, text: path.into() }, Follow::Always);
        // This has a single line, so a version on the disk replaces it.
        if path == BOOT_ID && find_own().is_err() {
            // A server may have been given a copy of another one's disk.
            return Some(Device::boot_id(disk.boot_seed ^ self.settings.server));
        }
        let mut device = Device::at(path, self.domain.as_deref())?;
        if let Device::Text { content, .. } = &mut device
            && let Ok(own) = find_own()
        {
            let lines = disk.read(own, 0, disk.size(own) as usize);
            *content = format!("{}\n{content}", String::from_utf8_lossy(&lines).trim_end());
        }
        Some(device)
    }

    /// Returns the target of a link in `/proc/self/fd`.
    fn link_of_descriptor(&mut self, path: &[u8]) -> Option<Vec<u8>> {
        let open = self.descriptors.any(descriptor_at(path)?).ok()?;
        Some(match &open.object {
            Object::File(file) => self.disk.path_of(file.node).unwrap_or_else(|| b"/ (deleted)".into()),
            Object::Pipe(end) => format!("pipe:[{}]", end.inode).into(),
            Object::Socket => format!("socket:[{}]", open.id).into(),
            Object::Device(_) | Object::Event(_) => b"anon_inode:[other]".into(),
        })
    }

    pub(super) fn target_of_descriptor(&mut self, number: i32) -> Outcome<Target> {
        let open = self.descriptors.any(number)?;
        Ok(Target::Special(match &open.object {
            Object::File(file) => return Ok(Target::Node(file.node)),
            Object::Device(device) => device.status(),
            Object::Pipe(end) => Status::special(end.inode, S_IFIFO | 0o600),
            Object::Event(_) => Status::special(open.id, 0o600),
            Object::Socket => Status::special(open.id, S_IFSOCK | 0o777),
        }))
    }

    pub(super) fn target_of_usable(&mut self, number: i32) -> Outcome<Target> {
        self.descriptors.usable(number)?;
        self.target_of_descriptor(number)
    }

    pub(super) fn target(&mut self, folder: i32, text: Vec<u8>, flags: u32) -> Outcome<Target> {
        ensure(flags & !(AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH) == 0, EINVAL)?;
        if text.is_empty() && flags & AT_EMPTY_PATH != 0 {
            return match folder {
                AT_FDCWD => Ok(Target::Node(self.disk.working_folder())),
                _ => self.target_of_descriptor(folder),
            };
        }
        if let Some(device) = self.device_at(&text) {
            return Ok(Target::Special(device.status()));
        }
        if let Some(number) = descriptor_at(&text) {
            return self.target_of_descriptor(number).or(Err(ENOENT.into()));
        }
        let follow = if flags & AT_SYMLINK_NOFOLLOW == 0 { Follow::Always } else { Follow::BeforeSlash };
        let path = self.path(folder, text)?;
        self.disk.find(&path, follow).map(Target::Node)
    }

    /// Resolves the `dirfd` and the path in the first two arguments of a call such as `fstatat`.
    pub(super) fn target_at(&mut self, call: &mut Call<'_>, flags: u32) -> Outcome<Target> {
        self.target(call.int(0), call.text(1)?, flags)
    }

    fn status(&self, target: Target) -> Status {
        match target {
            Target::Node(node) => self.disk.status(node),
            Target::Special(status) => status,
        }
    }

    pub(super) fn openat(&mut self, call: &mut Call<'_>) -> Outcome {
        let flags = match call.flags(2) {
            flags if flags & O_PATH != 0 => flags & (O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC),
            flags => flags & OPEN_FLAGS | O_LARGEFILE,
        };
        ensure(flags & O_CREAT == 0 || flags & O_DIRECTORY == 0, EINVAL)?;
        if flags & __O_TMPFILE != 0 {
            return Err(refused(EOPNOTSUPP, "O_TMPFILE"));
        }
        let text = call.text(1)?;
        let number = self.descriptors.free(0)?;
        let object = if let Some(device) = self.device_at(&text) {
            ensure(flags & O_DIRECTORY == 0, ENOTDIR)?;
            ensure(flags & O_ACCMODE == O_RDONLY || !matches!(device, Device::Text { .. }), EACCES)?;
            match device {
                Device::Channel(Channel::Assertions) => self.remarks.push(Remark::AssertionsOpened),
                Device::Channel(Channel::RaftFacts) => self.remarks.push(Remark::FactsOpened),
                _ => (),
            }
            Object::Device(device)
        } else {
            let text = self.link_of_descriptor(&text).unwrap_or(text);
            let path = self.path(call.int(0), text)?;
            if let Ok(node) = self.disk.find(&path, Follow::Always)
                && self.disk.kind(node) == S_IFIFO
                && flags & (O_PATH | O_EXCL | O_DIRECTORY) == 0
            {
                return self.open_named_pipe(number, node, flags);
            }
            Object::File(File::open(&mut self.disk, &path, flags, call.flags(3))?)
        };
        let id = self.network.next_private_id();
        Ok(self.add(number, id, flags, object))
    }

    /// A reader waits for the first writer in its first read, and not here.
    fn open_named_pipe(&mut self, number: i32, node: u64, flags: u32) -> Outcome {
        let other = self.descriptors.open.values().find_map(|open| match &open.object {
            Object::Pipe(end) if end.node == Some(node) => Some(end),
            _ => None,
        });
        if flags & O_ACCMODE == O_WRONLY && !other.is_some_and(PipeEnd::has_reader) {
            return Err(if flags & O_NONBLOCK == 0 { Stop::Blocked } else { ENXIO.into() });
        }
        let id = self.network.next_private_id();
        let mut end = other.map_or_else(|| PipeEnd::new(id, flags), |other| other.join(id, flags));
        end.node = Some(node);
        end.mark_others(&mut self.changed);
        Ok(self.add(number, id, flags, Object::Pipe(end)))
    }

    pub(super) fn mknodat(&mut self, call: &mut Call<'_>) -> Outcome {
        let kind = match call.flags(2) & S_IFMT {
            0 => S_IFREG,
            kind @ (S_IFREG | S_IFIFO | S_IFSOCK) => kind,
            _ => return Err(EPERM.into()),
        };
        let path = self.changeable_path(call, 0)?;
        self.disk.create(&path, kind | call.flags(2) & PERMISSIONS).and(Ok(0))
    }

    pub(super) fn mkdirat(&mut self, call: &mut Call<'_>) -> Outcome {
        let path = self.changeable_path(call, 0)?;
        self.disk.create(&path, S_IFDIR | call.flags(2) & PERMISSIONS & !(S_ISUID | S_ISGID))?;
        Ok(0)
    }

    pub(super) fn unlinkat(&mut self, call: &mut Call<'_>) -> Outcome {
        ensure(call.flags(2) & !AT_REMOVEDIR == 0, EINVAL)?;
        let path = self.changeable_path(call, 0)?;
        self.disk.remove(&path, call.flags(2) == AT_REMOVEDIR)
    }

    pub(super) fn renameat(&mut self, call: &mut Call<'_>, flags: u32) -> Outcome {
        let how = match flags {
            0 => Rename::Replace,
            RENAME_NOREPLACE => Rename::Refuse,
            RENAME_EXCHANGE => Rename::Exchange,
            _ => return Err(EINVAL.into()),
        };
        let old = self.changeable_path(call, 0)?;
        let new = self.changeable_path(call, 2);
        self.disk.rename(&old, new, how)
    }

    pub(super) fn linkat(&mut self, call: &mut Call<'_>) -> Outcome {
        let flags = call.flags(4);
        ensure(flags & !(AT_SYMLINK_FOLLOW | AT_EMPTY_PATH) == 0, EINVAL)?;
        let following = if flags & AT_SYMLINK_FOLLOW == 0 { AT_SYMLINK_NOFOLLOW } else { 0 };
        let node = self.target_at(call, flags & AT_EMPTY_PATH | following)?.node().or(Err(EXDEV))?;
        let new = self.changeable_path(call, 2)?;
        self.disk.link(node, &new)
    }

    pub(super) fn symlinkat(&mut self, call: &mut Call<'_>) -> Outcome {
        let target = call.text(0)?;
        ensure(!target.is_empty(), ENOENT)?;
        ensure(target.len() < PATH_MAX as usize, ENAMETOOLONG)?;
        let path = self.changeable_path(call, 1)?;
        self.disk.create_symbolic_link(target, &path)
    }

    pub(super) fn readlinkat(&mut self, call: &mut Call<'_>) -> Outcome {
        ensure(0 < call.int(3), EINVAL)?;
        let text = call.text(1)?;
        if text == LINK_TO_EXECUTABLE {
            return call.scatter(&call.buffer(2), EXECUTABLE);
        }
        if let Some(target) = self.link_of_descriptor(&text) {
            return call.scatter(&call.buffer(2), &target);
        }
        let refusal = if text.is_empty() { ENOENT } else { EINVAL };
        let link = self.target(call.int(0), text, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH)?;
        call.scatter(&call.buffer(2), &self.status(link).attributes.target.ok_or(refusal)?)
    }

    /// Stores the status at the address in this argument.
    pub(super) fn stat(&self, target: Target, call: &mut Call<'_>, nth: usize) -> Outcome {
        call.write_words(call.args[nth], &self.status(target).words())
    }

    pub(super) fn faccessat(&mut self, call: &mut Call<'_>, flags: u32) -> Outcome {
        let wanted = call.flags(2);
        ensure(wanted & !(R_OK | W_OK | X_OK) == 0, EINVAL)?;
        let target = self.target_at(call, flags & !AT_EACCESS)?;
        let mode = self.status(target).attributes.mode;
        let is_executable = mode & S_IFMT == S_IFDIR || mode & S_IXUSR != 0;
        ensure(wanted & X_OK == 0 || is_executable, EACCES)?;
        Ok(0)
    }

    pub(super) fn chmod(&mut self, target: Target, mode: u32) -> Outcome {
        // Devices and pipes accept the call too, because loggers set the mode of whatever they write to.
        let Target::Node(node) = target else { return Ok(0) };
        ensure(self.disk.kind(node) != S_IFLNK, EOPNOTSUPP)?;
        self.disk.change(node, |attributes| attributes.mode = attributes.mode & S_IFMT | mode & PERMISSIONS);
        Ok(0)
    }

    /// Only updates the ctime. All files always belong to the same user.
    pub(super) fn chown(&mut self, target: Target) -> Outcome {
        if let Target::Node(node) = target {
            self.disk.change(node, |_| ());
        }
        Ok(0)
    }

    pub(super) fn utimensat(&mut self, call: &mut Call<'_>) -> Outcome {
        const NOW: u64 = UTIME_NOW as u64;
        const OMIT: u64 = UTIME_OMIT as u64;
        let times = if call.args[2] == 0 { [0, NOW, 0, NOW] } else { call.read_words(call.args[2])? };
        if let [_, OMIT, _, OMIT] = times {
            return Ok(0);
        }
        let target = match call.args[1] {
            0 if call.int(0) != AT_FDCWD => {
                ensure(call.flags(3) == 0, EINVAL)?;
                self.target_of_usable(call.int(0))?
            }
            _ => self.target_at(call, call.flags(3))?,
        };
        let time = |seconds: u64, nanoseconds: u64| match nanoseconds {
            NOW => Ok(Some(self.disk.now)),
            OMIT => Ok(None),
            ..SECOND => Ok(Some(
                seconds
                    .cast_signed()
                    .saturating_mul(SECOND.cast_signed())
                    .saturating_add_unsigned(nanoseconds),
            )),
            _ => Err(EINVAL),
        };
        let accessed = time(times[0], times[1])?;
        let modified = time(times[2], times[3])?;
        self.disk.change(target.node()?, |attributes| {
            attributes.accessed = accessed.unwrap_or(attributes.accessed);
            attributes.modified = modified.unwrap_or(attributes.modified);
        });
        Ok(0)
    }

    pub(super) fn truncate(&mut self, call: &mut Call<'_>) -> Outcome {
        let size = call.offset(1)?;
        let node = self.target(AT_FDCWD, call.text(0)?, 0)?.node().or(Err(EINVAL))?;
        ensure(!self.disk.is_folder(node), EISDIR)?;
        ensure(self.disk.kind(node) == S_IFREG, EINVAL)?;
        self.disk.resize(node, size)?;
        Ok(0)
    }

    pub(super) fn chdir(&mut self, target: Target) -> Outcome {
        self.disk.change_folder(target.node().or(Err(ENOTDIR))?)
    }

    pub(super) fn getcwd(&self, call: &mut Call<'_>) -> Outcome {
        let mut path = self.disk.path_of(self.disk.working_folder()).ok_or(ENOENT)?;
        path.push(0);
        ensure(path.len() <= call.buffer(0).len(), ERANGE)?;
        call.scatter(&call.buffer(0), &path)
    }
}

/// Stores a `struct statfs` of a large and empty ext4.
pub(super) fn statfs(call: &mut Call<'_>) -> Outcome {
    let block = PAGE as u64;
    let count = MAX_FILE_BYTES / PAGE as u64;
    let blocks = [count; 3];
    let inodes = [count; 2];
    let flags_and_spare = [0; 5];
    let fields = [
        &[EXT4_SUPER_MAGIC.into(), block][..],
        &blocks,
        &inodes,
        &[0, NAME_MAX.into(), block],
        &flags_and_spare,
    ];
    call.write_words(call.args[1], &fields.concat())
}
