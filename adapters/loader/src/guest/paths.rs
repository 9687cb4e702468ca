//! Decides whether a call with a path concerns a mount or the simulated disk.

use std::{cell::Cell, fs, rc::Rc};

use linux_raw_sys::{errno::*, general::*};
use wavetank_linux::TEMPORARY_FOLDERS;

use super::{
    Guest,
    call::{Call, Outcome, PAGE, ensure},
    computer::own_entry,
    host,
    mounted::{Content, Mounted, Status, listing, stop},
    vdso::SCRATCH,
};
use crate::{
    mounts::{MAX_LINKS, below, normalised, splits, through_link},
    protocol::Report,
};

/// Python tries to write its bytecode there, and does without.
const PYTHON_CACHE: &str = "/__pycache__";

/// What the loader finds at a path.
enum Target {
    OnHost(String),
    Text(String),
    Link(String),
    /// A folder in `/proc`, or one above a mount that the disk does not have. These are its names and their types.
    Folder(Vec<(String, u32)>),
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
            | __NR_utimensat | __NR_mknodat => &[(Some(0), 1)],
            _ => &[],
        }
    }

    /// Whether the call creates its only path, so that `ENOENT` means that the parent is missing.
    fn creates_name(&self) -> bool {
        match self.number {
            __NR_mkdirat | __NR_symlinkat | __NR_mknodat => true,
            __NR_openat => self.flags(2) & O_CREAT != 0,
            _ => false,
        }
    }

    /// Whether the call follows a link at the end of its path.
    fn follows_link(&self) -> bool {
        match self.number {
            __NR_newfstatat | __NR_faccessat2 | __NR_utimensat => self.flags(3) & AT_SYMLINK_NOFOLLOW == 0,
            __NR_openat => self.flags(2) & O_NOFOLLOW == 0,
            __NR_chdir | __NR_truncate | __NR_statfs | __NR_faccessat | __NR_fchmodat => true,
            _ => false,
        }
    }

    fn with_text(mut self, nth: usize, text: &str) -> Outcome<Self> {
        ensure((text.len() as u64) < PAGE, ENAMETOOLONG)?;
        self.args[nth] = SCRATCH + nth as u64 * PAGE;
        host::write(self.args[nth], format!("{text}\0").as_bytes()).and(Ok(self))
    }
}

pub(super) fn read_path(address: u64) -> Outcome<String> {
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
            let given = format!("{folder}/{}", text.trim_start_matches('/'));
            path = self.launch.mounts.follow_links(&given, call.follows_link()).ok_or(ELOOP)?;
            path = self.without_own_ids(path);
            if let Some(target) = self.own_link(&path).filter(|_| call.follows_link()) {
                path = target;
            }
            // The simulated Linux knows neither these links nor the starting folder, so pass it an absolute path.
            if path != given || !folder.is_empty() && self.is_outside_disk(folder) {
                call = call.with_text(nth, &normalised(&path))?;
            }
            // Cached bytecode would change Python's heap, and comes and goes.
            let is_cache = |(folder, _): &(String, _)| path.starts_with(&format!("{folder}{PYTHON_CACHE}"));
            ensure(!self.launch.fixed_listing.as_ref().is_some_and(is_cache), EACCES)?;
            if let Some(target) = self.target_at(&path, call) {
                return self.call_outside_disk(call, path, target);
            }
        }
        self.launch.disk_has_links |= call.number == __NR_symlinkat;
        let outcome = if call.number == __NR_chdir { self.change_folder(call) } else { self.forward(call) };
        if call.number == __NR_openat && path == wavetank_linux::RAFT_FACTS {
            self.facts = outcome.ok();
        }
        if outcome == Err(ENOENT.into()) && !path.is_empty() {
            self.call_on_missing(call, &path)
        } else {
            outcome
        }
    }

    /// Returns the target of a link in the process's own folder in `/proc`, unless the simulated Linux has it.
    fn own_link(&self, path: &str) -> Option<String> {
        match own_entry(path, self.launch.process_id)? {
            "exe" => Some(self.launch.executable.clone()),
            "cwd" => Some(self.launch.folder.clone()),
            entry => Some(self.mounted.get(&entry.strip_prefix("fd/")?.parse().ok()?)?.path.clone()),
        }
    }

    /// Returns `None` if the path is one for the simulated Linux.
    fn target_at(&mut self, path: &str, call: Call) -> Option<Target> {
        if self.is_in_temporary_folder(path, call) {
            return None;
        }
        if let Some(on_host) = self.launch.mounts.on_host(path) {
            let link = if call.follows_link() { None } else { self.launch.mounts.target_of(path) };
            return Some(link.map_or(Target::OnHost(on_host), Target::Link));
        }
        if self.launch.mounts.replaced.iter().any(|supplied| supplied == path) {
            return None;
        }
        Some(match own_entry(path.trim_end_matches('/'), self.launch.process_id) {
            Some("fd") => Target::Folder(
                self.open_descriptors().iter().map(|(it, _)| (it.to_string(), S_IFLNK)).collect(),
            ),
            Some("task") => {
                Target::Folder(self.threads.all.iter().map(|it| (it.id.to_string(), S_IFDIR)).collect())
            }
            Some(entry) if matches!(self.entry_of_thread(entry), Some((_, ""))) => Target::Folder(Vec::new()),
            _ => {
                self.own_link(path).map(Target::Link).or_else(|| self.system_file(path).map(Target::Text))?
            }
        })
    }

    /// A client's temporary folders are its own. It can still read what the host has there, such as its script.
    fn is_in_temporary_folder(&mut self, path: &str, call: Call) -> bool {
        if !self.launch.is_client {
            return false;
        }
        let path = normalised(path);
        let Some(folder) = TEMPORARY_FOLDERS.iter().find(|folder| below(&path, folder).is_some()) else {
            return false;
        };
        let Some((entry, rest)) = splits(&path, true).find(|(entry, _)| folder.len() < entry.len()) else {
            return self.launch.users_folder != *folder;
        };
        let is_own = self.temporary_names.iter().any(|name| name == entry);
        if !is_own
            && call.creates_name()
            && rest.is_empty()
            && below(&self.launch.users_folder, entry).is_none()
        {
            self.temporary_names.push(entry.to_owned());
            return true;
        }
        is_own || fs::symlink_metadata(entry).is_err()
    }

    /// Continues a call whose path the disk does not have.
    fn call_on_missing(&mut self, call: Call, path: &str) -> Outcome {
        let normal = normalised(path);
        if let Some(on_host) = self.launch.mounts.in_root(&normal) {
            return self.call_outside_disk(call, normal, Target::OnHost(on_host));
        }
        // `realpath` looks at each folder on the way to /proc/self/exe.
        let is_of_system = matches!(&*normal, "/dev" | "/proc")
            || own_entry(&format!("{normal}/"), self.launch.process_id) == Some("");
        if is_of_system || self.launch.mounts.lie_below(&normal) {
            return self.call_outside_disk(call, normal, Target::Folder(Vec::new()));
        }
        if let &[(_, nth)] = call.paths()
            && self.launch.disk_has_links
            && let Some(mounted) = self.through_disk_links(path, call)
        {
            let target = self.target_at(&mounted, call);
            let call = call.with_text(nth, &mounted)?;
            return match target {
                Some(target) => self.call_outside_disk(call, mounted, target),
                None => self.forward(call),
            };
        }
        let parent = normalised(&format!("{normal}/.."));
        // A package brings empty folders for its data.
        let is_empty = |on_host| fs::read_dir(on_host).is_ok_and(|mut entries| entries.next().is_none());
        if (call.creates_name() || call.paths().len() == 2)
            && self.launch.mounts.in_root(&parent).is_some_and(is_empty)
        {
            self.tell(&Report::NeedsFolder(parent));
            return self.forward(call);
        }
        if !call.creates_name() {
            self.note_missing(&normal);
        } else if self.launch.mounts.lie_below(&parent) && !normal.contains(PYTHON_CACHE) {
            self.note_refusal(&format!("a new file beside a mount (add {parent:?} to `folders`)"));
        } else if call.number == __NR_openat {
            self.gaps.suspect(format!(
                "it could not create {normal}, whose folder is missing. `folders` can create that"
            ));
        }
        Err(ENOENT.into())
    }

    /// Returns where a path leads if it has links on the disk.
    fn through_disk_links(&mut self, path: &str, call: Call) -> Option<String> {
        let mut followed = None::<String>;
        for _ in 0..MAX_LINKS {
            let next =
                splits(followed.as_deref().unwrap_or(path), call.follows_link()).find_map(|(link, rest)| {
                    let read = Call::new(__NR_readlinkat, &[0, 0, SCRATCH, PAGE]).with_text(1, link).ok()?;
                    let target = host::read(SCRATCH, self.forward(read).ok()? as usize).ok()?;
                    Some(through_link(link, &String::from_utf8_lossy(&target), rest))
                });
            let Some(next) = next else { break };
            followed = self.launch.mounts.follow_links(&next, call.follows_link());
        }
        followed
    }

    fn is_outside_disk(&self, folder: &str) -> bool {
        self.launch.mounts.on_host(folder).is_some()
            || self.launch.mounts.lie_below(folder)
            || folder.starts_with("/proc")
    }

    fn status_of(&self, path: &str, target: &Target) -> Outcome<Status> {
        Ok(match target {
            Target::OnHost(on_host) => self.status_on_host(path, &fs::metadata(on_host).map_err(stop)?),
            Target::Text(text) => self.fixed_status(path, S_IFREG, text.len() as u64),
            Target::Link(target) => self.fixed_status(path, S_IFLNK | S_IXUSR, target.len() as u64),
            Target::Folder(_) => self.fixed_status(path, S_IFDIR | S_IXUSR, 0),
        })
    }

    fn call_outside_disk(&mut self, call: Call, path: String, target: Target) -> Outcome {
        let status = self.status_of(&path, &target);
        let kind = status.map(|status| status.mode & S_IFMT);
        let is_writable = self.thread_named_in(&path).is_some();
        match call.number {
            __NR_newfstatat => status?.write(call.args[2]),
            __NR_statfs => status.and_then(|_| self.forward(call.with_text(0, "/")?)),
            __NR_faccessat | __NR_faccessat2 => {
                ensure(status?.mode & S_IXUSR != 0 || call.flags(2) & X_OK == 0, EACCES)?;
                ensure(is_writable || call.flags(2) & W_OK == 0, EROFS).and(Ok(0))
            }
            __NR_readlinkat => match target {
                Target::Link(target) => return_link(call, target.as_bytes()),
                _ => status.and(Err(EINVAL.into())),
            },
            __NR_chdir => {
                ensure(kind? == S_IFDIR, ENOTDIR)?;
                self.launch.folder = normalised(&path);
                Ok(0)
            }
            __NR_openat if is_writable || call.flags(2) & (O_ACCMODE | O_CREAT | O_TRUNC) == O_RDONLY => {
                ensure(kind? == S_IFDIR || call.flags(2) & O_DIRECTORY == 0, ENOTDIR)?;
                let content = match target {
                    Target::OnHost(on_host) => self.open_on_host(&path, on_host)?.content,
                    Target::Text(text) => Content::Text(text),
                    Target::Link(_) => return Err(ELOOP.into()),
                    Target::Folder(names) => listing(&path, names),
                };
                let flags = call.flags(2) & (O_ACCMODE | O_CLOEXEC | O_NONBLOCK);
                let number =
                    self.forward(Call::new(__NR_openat, &[0, 0, flags.into()]).with_text(1, "/dev/null")?)?;
                self.mounted.insert(
                    number as i32,
                    Rc::new(Mounted { path, status: status?, content, offset: Cell::new(0) }),
                );
                Ok(number)
            }
            __NR_mkdirat if status.is_ok() => Err(EEXIST.into()),
            _ if path.contains(PYTHON_CACHE) => Err(EROFS.into()),
            _ => {
                self.note_gap("a write to a mount");
                self.gaps.suspect(format!("it tried to change {path}, but mounts are read-only"));
                Err(EROFS.into())
            }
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
