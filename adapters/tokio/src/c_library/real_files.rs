//! Decides what a server may do on the real disk. It may read its settings there, and write a log.
//!
//! Two things end the run:
//!
//! - **Changing a user's file**, for example because the data folder was set wrongly. The call fails
//!   instead. Servers may only change [the files of tests](origin).
//! - **Keeping state there**, where no power loss reaches it and a missing sync passes. A file holds
//!   state only if servers both write it and read it back.
//!
//! This guards against errors, and is no sandbox: a subprocess, or a system call that bypasses the
//! C library, is not checked.

pub(super) mod calls;
mod marks;
mod origin;

use std::{
    collections::BTreeSet,
    ffi::{c_char, c_int},
    fs::{self, Metadata},
    io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
    path::{self, PathBuf},
    ptr,
    sync::{Mutex, Once},
};

use self::marks::Marks;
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
        unsafe { Self::file(descriptor, ptr::null()) }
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
        (!origin::is_of_a_test(self, &file)).then(|| self.deny(deed))
    }

    fn deny(&self, deed: &str) -> c_int {
        let advice = format!(
            "wavetank has prevented that, because {} may have data that no test has written. Keep the \
             server's data under `wavetank_tokio::DISK`. If this is an old log, delete it. A log is only \
             recognized if the last test that wrote it was not killed, and its file system has extended attributes",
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
        origin::create(self, call, |marks| marks.seal())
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
            let mark = |marks: &Marks| if writes { marks.begin_writing() } else { marks.seal() };
            return if has(libc::O_CREAT) { origin::create(self, call, mark) } else { call() };
        };
        // Pipes and terminals store nothing. An exclusive creation fails, because the file exists.
        let is_storage = file.is_file() || file.file_type().is_block_device();
        if !is_storage || has(libc::O_CREAT | libc::O_EXCL) {
            return call();
        }
        let is_checked = writes && !is_standard_output(&file);
        // An anonymous file has no links.
        if is_checked && 0 < file.nlink() && !origin::is_of_a_test(self, &file) {
            return self.deny("overwrite");
        }
        // Lock files hold nothing.
        if reads && 0 < file.len() {
            self.note_read(&file);
        }
        if writes {
            self.note_write();
        }
        if is_checked {
            origin::adopt(&file);
            Marks::of(&self.whole(), &file).inspect(Marks::begin_writing);
        }
        call()
    }

    fn note_read(&self, file: &Metadata) {
        let path = self.shown();
        let is_written =
            || unscheduled(|| lock(&WRITTEN).contains(&path)) || origin::is_of_a_server(self, file);
        // The thread of a logger may read a log to compress it.
        if !fatal::is_background() && is_written() {
            let advice = format!("Move {} to `wavetank_tokio::DISK`, which can lose power", path.display());
            end_run("reads back a real file", &advice);
        }
    }

    /// The file is about to be written, or another one is about to get its name.
    pub(super) fn note_write(&self) {
        static SEALS_AT_EXIT: Once = Once::new();
        let path = self.shown();
        unscheduled(|| {
            // SAFETY: the function is part of the executable, so it exists until the process ends.
            SEALS_AT_EXIT.call_once(|| _ = unsafe { libc::atexit(seal_written_files) });
            lock(&WRITTEN).insert(path);
        });
    }
}

extern "C" fn seal_written_files() {
    // The C library would write its buffers only after this function.
    // SAFETY: null stands for all streams.
    unsafe { libc::fflush(ptr::null_mut()) };
    for path in unscheduled(|| lock(&WRITTEN).clone()) {
        if let Ok(file) = fs::metadata(&path) {
            Marks::of(&path, &file).inspect(Marks::end_writing);
        }
    }
}

/// Makes a call of the test itself that may create a file, such as a log or a temporary folder for its servers.
/// `flags` are those of open(2).
pub(super) unsafe fn create_for_test(
    folder: c_int,
    path: *const c_char,
    flags: c_int,
    call: impl FnOnce() -> c_int,
) -> c_int {
    // SAFETY: the caller passes a path.
    let real = unsafe { RealPath::new(folder, path, 0) };
    // A file that the test empties is as good as new.
    let is_emptied = |file: Metadata| file.is_file() && flags & libc::O_TRUNC != 0;
    if real.metadata().is_none_or(is_emptied) { origin::create(&real, call, |_| ()) } else { call() }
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
