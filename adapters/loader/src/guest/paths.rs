//! Decides whether a call with a path concerns a mount or the simulated disk.

use std::{cell::Cell, fs, rc::Rc};

use linux_raw_sys::{errno::*, general::*};

use super::{
    Guest,
    call::{Call, Outcome, PAGE, ensure},
    computer::own_entry,
    host,
    mounted::{Content, Mounted, Status, stop},
    vdso,
};
use crate::mounts::normalised;

/// The loader keeps the arguments of its own calls in this memory of the guest: a page for each argument.
pub(super) const SCRATCH: u64 = vdso::CLOCK + PAGE;
pub(super) const SCRATCH_BYTES: u64 = 6 * PAGE;

/// What the loader finds at a path.
enum Target {
    OnHost(String),
    Text(String),
    /// A folder above a mount, which the disk does not have.
    Folder,
}

impl Call {
    /// Returns the argument indices of each path in this call: first of its `dirfd`, if any, and
    /// then of the path itself.
    pub(super) fn paths(&self) -> &'static [(Option<usize>, usize)] {
        match self.number {
            __NR_chdir | __NR_truncate | __NR_statfs => &[(None, 0)],
            __NR_renameat | __NR_renameat2 | __NR_linkat => &[(Some(0), 1), (Some(2), 3)],
            __NR_symlinkat => &[(Some(1), 2)],
            __NR_utimensat if self.args[1] == 0 => &[],
            __NR_openat | __NR_newfstatat | __NR_faccessat | __NR_faccessat2 | __NR_readlinkat
            | __NR_mkdirat | __NR_unlinkat | __NR_fchmodat | __NR_fchmodat2 | __NR_fchownat
            | __NR_utimensat => &[(Some(0), 1)],
            _ => &[],
        }
    }

    /// Whether the call creates its only path, so that `ENOENT` means that the parent is missing.
    fn creates_name(&self) -> bool {
        match self.number {
            __NR_mkdirat | __NR_symlinkat => true,
            __NR_openat => self.flags(2) & O_CREAT != 0,
            _ => false,
        }
    }

    fn with_text(mut self, nth: usize, text: &str) -> Outcome<Self> {
        ensure((text.len() as u64) < PAGE, ENAMETOOLONG)?;
        self.args[nth] = SCRATCH + nth as u64 * PAGE;
        host::write(self.args[nth], format!("{text}\0").as_bytes()).and(Ok(self))
    }
}

fn read_path(address: u64) -> Outcome<String> {
    Ok(String::from_utf8_lossy(&host::read_text(address)?).into_owned())
}

fn return_link(call: Call, target: &[u8]) -> Outcome {
    let length = target.len().min(call.flags(3) as usize);
    host::write(call.args[2], &target[..length]).and(Ok(length as u64))
}

impl Guest {
    pub(super) fn call_on_path(&mut self, mut call: Call) -> Outcome {
        let mut path = String::new();
        for &(start, nth) in call.paths() {
            let text = read_path(call.args[nth])?;
            let start = start.map_or(AT_FDCWD, |start| call.int(start));
            let folder = match self.mounted.get(&start) {
                _ if text.starts_with('/') => "",
                Some(file) if text.is_empty() && call.number == __NR_newfstatat => {
                    return file.status.write(call.args[2]);
                }
                _ if text.is_empty() => continue,
                Some(folder) => &folder.path,
                None if start == AT_FDCWD => self.launch.folder.trim_end_matches('/'),
                None => continue,
            };
            path = format!("{folder}/{}", text.trim_start_matches('/'));
            // The simulated Linux does not know the starting folder, so pass it an absolute path.
            if !folder.is_empty() && self.is_outside_disk(folder) {
                call = call.with_text(nth, &normalised(&path))?;
            }
            let own = own_entry(&path, self.launch.process_id);
            // A thread names another one by writing to this file.
            if own.is_some_and(|entry| entry.starts_with("task/") && entry.ends_with("/comm")) {
                return self.forward(call.with_text(nth, "/dev/null")?);
            }
            // Cached bytecode would change Python's heap, and comes and goes.
            let is_cache = |(folder, _): &(String, _)| path.starts_with(&format!("{folder}/__pycache__"));
            ensure(!self.launch.fixed_listing.as_ref().is_some_and(is_cache), EACCES)?;
            if own == Some("exe") {
                if call.number == __NR_newfstatat && call.flags(3) & AT_SYMLINK_NOFOLLOW != 0 {
                    return self.fixed_status(&path, S_IFLNK, 0).write(call.args[2]);
                }
                path.clone_from(&self.launch.executable);
                if call.number == __NR_readlinkat {
                    return return_link(call, path.as_bytes());
                }
            }
            let on_host = self.launch.mounts.on_host(&path).map(Target::OnHost);
            if let Some(target) = on_host.or_else(|| self.system_file(&path).map(Target::Text)) {
                return self.call_outside_disk(call, path, target);
            }
        }
        let outcome = if call.number == __NR_chdir { self.change_folder(call) } else { self.forward(call) };
        if outcome != Err(ENOENT.into()) || path.is_empty() {
            return outcome;
        }
        // `realpath` looks at each folder on the way to /proc/self/exe.
        if matches!(&*path, "/dev" | "/proc" | "/proc/self") || self.launch.mounts.lie_below(&path) {
            return self.call_outside_disk(call, path, Target::Folder);
        }
        if path.starts_with("/proc/") || path.starts_with("/sys/") {
            self.note_gap("some files in /proc or /sys");
        }
        let parent = normalised(&format!("{path}/.."));
        if call.creates_name() && self.launch.mounts.lie_below(&parent) {
            self.note_gap(&format!("a new file beside a mount (add {parent:?} to `folders`)"));
        }
        outcome
    }

    fn is_outside_disk(&self, folder: &str) -> bool {
        self.launch.mounts.on_host(folder).is_some() || self.launch.mounts.lie_below(folder)
    }

    fn status_of(&self, path: &str, target: &Target, wants_link: bool) -> Outcome<Status> {
        Ok(match target {
            Target::OnHost(on_host) => {
                // Only the client sees symbolic links. Their targets would reveal the host's paths
                // to a server.
                let shows_link = wants_link && self.launch.is_client;
                let real = if shows_link { fs::symlink_metadata(on_host) } else { fs::metadata(on_host) };
                self.status_on_host(path, &real.map_err(stop)?)
            }
            Target::Text(text) => self.fixed_status(path, S_IFREG, text.len() as u64),
            Target::Folder => self.fixed_status(path, S_IFDIR | S_IXUSR, 0),
        })
    }

    fn call_outside_disk(&mut self, call: Call, path: String, target: Target) -> Outcome {
        let wants_link = call.number == __NR_readlinkat
            || call.number == __NR_newfstatat && call.flags(3) & AT_SYMLINK_NOFOLLOW != 0;
        let status = self.status_of(&path, &target, wants_link);
        let kind = status.map(|status| status.mode & S_IFMT);
        match call.number {
            __NR_newfstatat => status?.write(call.args[2]),
            __NR_statfs => status.and_then(|_| self.forward(call.with_text(0, "/")?)),
            __NR_faccessat | __NR_faccessat2 => {
                ensure(status?.mode & S_IXUSR != 0 || call.flags(2) & X_OK == 0, EACCES)?;
                ensure(call.flags(2) & W_OK == 0, EROFS).and(Ok(0))
            }
            __NR_readlinkat => {
                ensure(kind? == S_IFLNK, EINVAL)?;
                return_link(call, fs::read_link(path).map_err(stop)?.as_os_str().as_encoded_bytes())
            }
            __NR_chdir => {
                ensure(kind? == S_IFDIR, ENOTDIR)?;
                self.launch.folder = normalised(&path);
                Ok(0)
            }
            __NR_openat if call.flags(2) & (O_ACCMODE | O_CREAT | O_TRUNC) == O_RDONLY => {
                ensure(kind? == S_IFDIR || call.flags(2) & O_DIRECTORY == 0, ENOTDIR)?;
                let content = match target {
                    Target::OnHost(on_host) => self.open_on_host(&path, on_host)?.content,
                    Target::Text(text) => Content::Text(text),
                    Target::Folder => Content::Folder(Vec::new()),
                };
                let flags = call.flags(2) & (O_CLOEXEC | O_NONBLOCK);
                let number =
                    self.forward(Call::new(__NR_openat, &[0, 0, flags.into()]).with_text(1, "/dev/null")?)?;
                self.mounted.insert(
                    number as i32,
                    Rc::new(Mounted { path, status: status?, content, offset: Cell::new(0) }),
                );
                Ok(number)
            }
            __NR_mkdirat if status.is_ok() => Err(EEXIST.into()),
            _ => self.refuse("a write to a mount", EROFS),
        }
    }

    /// Performs `chdir` on the disk, or `fchdir`.
    pub(super) fn change_folder(&mut self, call: Call) -> Outcome {
        if let Some(folder) = self.mounted.get(&call.int(0)).filter(|_| call.number == __NR_fchdir) {
            return self.call_on_path(Call::new(__NR_chdir, &[]).with_text(0, &folder.path)?);
        }
        self.forward(call)?;
        self.forward(Call::new(__NR_getcwd, &[SCRATCH, PAGE]))?;
        self.launch.folder = read_path(SCRATCH)?;
        Ok(0)
    }

    pub(super) fn getcwd(&mut self, call: Call) -> Outcome {
        if !self.is_outside_disk(&self.launch.folder) {
            return self.forward(call);
        }
        let path = format!("{}\0", self.launch.folder);
        ensure(path.len() as u64 <= call.args[1], ERANGE)?;
        host::write(call.args[0], path.as_bytes()).and(Ok(path.len() as u64))
    }
}
