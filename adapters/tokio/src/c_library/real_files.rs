//! Decides what a server may do on the real disk. It may read its settings there, and write a log.
//!
//! Two things end the run:
//!
//! - **Changing a user's file**, for example because the data folder was set wrongly. The call fails
//!   instead. Servers may only change [their own files](origin), and append to others as to a log.
//! - **Keeping state there**, where no power loss reaches it and a missing sync passes. A file holds
//!   state only if servers both write it and read it back.
//!
//! This guards against errors, and is no sandbox: a subprocess, or a system call that bypasses the
//! C library, is not checked.

pub(super) mod calls;
mod origin;

use std::{
    collections::BTreeSet,
    ffi::{c_char, c_int},
    fs::{self, Metadata},
    io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
    path::{self, PathBuf},
    sync::Mutex,
};

use self::origin::Purpose;
use super::{descriptors, fail};
use crate::{
    fatal::{self, Fatal},
    system::{self, lock},
    threads, warning,
};

/// The real files that any server in this process has written.
static WRITTEN: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// A name on the real disk that a server passes to the C library.
pub(super) struct RealPath {
    folder: c_int,
    /// Begins at `folder` if it is relative. If it is empty, it stands for that descriptor.
    path: PathBuf,
    follows_link: bool,
}

impl RealPath {
    /// `None` on the simulated disk, and if the caller is no server. `flags` are those of the `*at` functions.
    pub(super) unsafe fn at(folder: c_int, path: *const c_char, flags: c_int) -> Option<Self> {
        // SAFETY: the caller passes a path, or null.
        let is_simulated = || unsafe { descriptors::resolve(folder, path) }.is_some();
        let is_guarded = system::is_simulated() || fatal::is_watching() || fatal::is_background();
        // SAFETY: as above.
        (is_guarded && !is_simulated()).then(|| unsafe { Self::new(folder, path, flags) })
    }

    unsafe fn new(folder: c_int, path: *const c_char, flags: c_int) -> Self {
        // SAFETY: the caller passes a path, or null.
        let path = unsafe { descriptors::path_at(path) }.map(PathBuf::from).unwrap_or_default();
        let follows_link = flags & libc::AT_SYMLINK_NOFOLLOW == 0 || path.as_os_str().is_empty();
        Self { folder, path, follows_link }
    }

    /// A file, or the target of a link.
    pub(super) unsafe fn file(folder: c_int, path: *const c_char) -> Option<Self> {
        // SAFETY: the caller passes a path, or null.
        unsafe { Self::at(folder, path, 0) }
    }

    /// An entry of a folder, which may be a link.
    pub(super) unsafe fn entry(folder: c_int, path: *const c_char) -> Option<Self> {
        // SAFETY: the caller passes a path, or null.
        unsafe { Self::at(folder, path, libc::AT_SYMLINK_NOFOLLOW) }
    }

    pub(super) fn of_descriptor(descriptor: c_int) -> Option<Self> {
        // SAFETY: null is allowed.
        unsafe { Self::file(descriptor, std::ptr::null()) }
    }

    /// A path that leads to the same place without the descriptor.
    fn whole(&self) -> PathBuf {
        let folder = PathBuf::from(format!("/proc/self/fd/{}", self.folder));
        match self.folder {
            libc::AT_FDCWD => self.path.clone(),
            _ if self.path.as_os_str().is_empty() => folder,
            _ => folder.join(&self.path),
        }
    }

    /// The absolute path, as a user knows it.
    pub(super) fn shown(&self) -> PathBuf {
        let folder = fs::read_link(format!("/proc/self/fd/{}", self.folder)).unwrap_or_default();
        let path = PathBuf::from_iter(folder.join(&self.path).components());
        path::absolute(&path).unwrap_or(path)
    }

    /// `None` if nothing is there, or if the server's call cannot reach it either.
    fn metadata(&self) -> Option<Metadata> {
        let look: fn(PathBuf) -> io::Result<Metadata> =
            if self.follows_link { fs::metadata } else { fs::symlink_metadata };
        look(self.whole()).ok()
    }

    /// Refuses to change a user's file. Then it returns the result of the failed call.
    pub(super) fn refuse(&self, deed: &str) -> Option<c_int> {
        // An anonymous file, such as that of `memfd_create`, has no links.
        let file = self.metadata().filter(|file| 0 < file.nlink())?;
        let is_own = origin::is_of_this_process(&file) || origin::is_old_log(self, &file);
        (!is_own).then(|| self.deny(deed))
    }

    fn deny(&self, deed: &str) -> c_int {
        let advice = format!(
            "wavetank has prevented that, because this process has not created {}. Keep the server's data \
             under `wavetank_tokio::DISK`. If this is an old log, delete it before each test, or open it with \
             `append(true)`. Old logs are only recognized on file systems with extended attributes",
            self.shown().display()
        );
        if fatal::is_background() {
            // Such a thread has no run that could end.
            warning::of_deed("tries to change a real file", || advice);
        } else {
            end_run(&format!("tries to {deed} a real file"), &advice);
        }
        fail(libc::EPERM)
    }

    /// Makes a call that gives this name to a new file, and returns a negative number if it fails.
    pub(super) fn create(&self, call: impl FnOnce() -> c_int) -> c_int {
        origin::create(self, Purpose::MaybeLog, call)
    }

    /// Opens the file with `call`, unless these flags would change a user's file.
    pub(super) fn open(&self, flags: c_int, call: impl FnOnce() -> c_int) -> c_int {
        let has = |flag| flags & flag == flag;
        let access = flags & libc::O_ACCMODE;
        let (reads, writes) = (access != libc::O_WRONLY, access != libc::O_RDONLY || has(libc::O_TRUNC));
        let Some(file) = self.metadata() else {
            if writes {
                self.note_write();
            }
            let purpose = if reads { Purpose::Other } else { Purpose::MaybeLog };
            return if has(libc::O_CREAT) { origin::create(self, purpose, call) } else { call() };
        };
        // Pipes and terminals store nothing. An exclusive creation fails, because the file exists.
        let is_storage = file.is_file() || file.file_type().is_block_device();
        if !is_storage || has(libc::O_CREAT | libc::O_EXCL) {
            return call();
        }
        // A logger does not read. A server that does may find the data of a real server here.
        if reads && (writes || 0 < file.len()) {
            origin::unmark(self, &file);
        }
        if writes && !self.may_write(&file, flags) {
            return self.deny("overwrite");
        }
        // Lock files hold nothing.
        if reads && 0 < file.len() {
            self.note_read(&file);
        }
        if writes {
            self.note_write();
        }
        call()
    }

    fn may_write(&self, file: &Metadata, flags: c_int) -> bool {
        // An empty file has nothing to lose. A test may have created it for the log.
        if file.is_file() && file.len() == 0 {
            origin::adopt(file);
        }
        let only_writes = flags & libc::O_ACCMODE == libc::O_WRONLY;
        let appends = flags & (libc::O_APPEND | libc::O_TRUNC) == libc::O_APPEND;
        // A file that servers have read is no log.
        let is_log = only_writes && (appends && !origin::was_read(file) || origin::is_old_log(self, file));
        is_log || origin::is_of_this_process(file) || is_standard_output(file)
    }

    /// A file that is synced holds data, so a real server may use it later.
    pub(super) fn note_sync(&self) {
        if let Some(file) = self.metadata().filter(Metadata::is_file) {
            origin::unmark(self, &file);
        }
    }

    fn note_read(&self, file: &Metadata) {
        origin::note_read(file);
        let path = self.shown();
        // The thread of a logger may read a log to compress it.
        if !fatal::is_background() && unscheduled(|| lock(&WRITTEN).contains(&path)) {
            let advice = format!("Move {} to `wavetank_tokio::DISK`, which can lose power", path.display());
            end_run("reads back a real file", &advice);
        }
    }

    /// The file is about to be written, or another one is about to get its name.
    pub(super) fn note_write(&self) {
        let path = self.shown();
        unscheduled(|| lock(&WRITTEN).insert(path));
    }
}

/// Makes a call of the test itself that may create a file, such as a log or a temporary folder for its servers.
pub(super) unsafe fn create_for_test(
    folder: c_int,
    path: *const c_char,
    call: impl FnOnce() -> c_int,
) -> c_int {
    // SAFETY: the caller passes a path.
    let real = unsafe { RealPath::new(folder, path, 0) };
    if real.metadata().is_some() { call() } else { origin::create(&real, Purpose::Other, call) }
}

/// Whether the shell has redirected an output to this file. A logger may open it as `/dev/stderr`.
fn is_standard_output(file: &Metadata) -> bool {
    let outputs = [libc::STDOUT_FILENO, libc::STDERR_FILENO].into_iter();
    let mut outputs = outputs.filter_map(|output| RealPath::of_descriptor(output)?.metadata());
    outputs.any(|output| (output.dev(), output.ino()) == (file.dev(), file.ino()))
}

/// Refuses an unsafe rename, and returns the result of the failed call. `flags` are those of renameat2(2).
pub(super) fn refuse_rename(from: &RealPath, to: &RealPath, flags: u32) -> Option<c_int> {
    let replaces = flags & libc::RENAME_NOREPLACE == 0;
    from.refuse("rename").or_else(|| replaces.then(|| to.refuse("replace"))?)
}

/// Runs `action` as on an ordinary thread. Locks that all servers share must not wait in simulated time.
fn unscheduled<R>(action: impl FnOnce() -> R) -> R {
    let mut action = Some(action);
    let mut run = || action.take().expect("it runs once")();
    threads::with_current(|_| run()).unwrap_or_else(run)
}

fn end_run(deed: &str, advice: &str) {
    if fatal::is_watching() {
        fatal::refuse_while_watching(Fatal::unsupported(deed, advice));
    } else {
        super::refuse(deed, advice);
    }
}
