//! The paths and file descriptors that belong to simulated disks.
//!
//! Simulated descriptors have higher numbers than any that the kernel assigns. A function that is
//! not intercepted therefore fails on them instead of accessing a real file.

use std::{
    collections::BTreeMap,
    ffi::{CStr, OsStr, c_char, c_int},
    io::{self, ErrorKind},
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use wavetank_process::fs;

use super::{fail, warn};
use crate::{
    system::{DISK, lock},
    threads::Member,
};

const FIRST: c_int = 1 << 30;

/// An open file or folder.
pub(super) struct Open {
    pub(super) file: fs::File,
    /// Its path on the simulated disk, when it was opened.
    pub(super) path: PathBuf,
    pub(super) listing: Mutex<Listing>,
}

/// A file, among those of all simulated servers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct FileId {
    incarnation: usize,
    node: Option<u64>,
}

impl Open {
    /// `thread` is the one that uses the file.
    pub(super) fn id(&self, thread: &Member) -> FileId {
        FileId { incarnation: thread.incarnation(), node: self.file.node() }
    }
}

/// The entries of a folder that is being read.
#[derive(Default)]
pub(super) struct Listing {
    pub(super) entries: Vec<libc::dirent64>,
    /// How many of them were read.
    pub(super) read: usize,
}

static OPEN: Mutex<BTreeMap<c_int, Arc<Open>>> = Mutex::new(BTreeMap::new());

/// Gives a file a new descriptor.
pub(super) fn add(open: Arc<Open>) -> c_int {
    let mut all = lock(&OPEN);
    let descriptor = (FIRST..).find(|number| !all.contains_key(number)).expect("memory ends first");
    all.insert(descriptor, open);
    descriptor
}

/// `None` for a descriptor of the kernel.
pub(super) fn find(descriptor: c_int) -> Option<Arc<Open>> {
    if descriptor < FIRST { None } else { lock(&OPEN).get(&descriptor).cloned() }
}

/// `None` for a descriptor of the kernel.
pub(super) fn remove(descriptor: c_int) -> Option<Arc<Open>> {
    if descriptor < FIRST { None } else { lock(&OPEN).remove(&descriptor) }
}

/// The path that a caller passes. `None` for null.
pub(super) unsafe fn path_at<'a>(path: *const c_char) -> Option<&'a Path> {
    // SAFETY: the caller passes a string that ends with a zero.
    (!path.is_null()).then(|| Path::new(OsStr::from_bytes(unsafe { CStr::from_ptr(path) }.to_bytes())))
}

/// A path on the simulated disk. A relative path begins at `folder`. `None` for a path on the real disk.
pub(super) unsafe fn resolve(folder: c_int, path: *const c_char) -> Option<io::Result<PathBuf>> {
    // SAFETY: the caller passes a path, or null.
    let path = unsafe { path_at(path) }?;
    let inside = match path.is_absolute() {
        true => path.strip_prefix(DISK).ok()?.to_owned(),
        false => find(folder)?.path.join(path),
    };
    // Outside a simulated server, `wavetank_fs` would take this for a path on the real disk.
    let has_disk = fs::simulated::current().is_some();
    Some(if has_disk { Ok(inside) } else { Err(ErrorKind::PermissionDenied.into()) })
}

/// Warns that a server makes a file durable on the real disk.
pub(super) fn warn_of_real_file(deed: &'static str, path: impl FnOnce() -> PathBuf) {
    warn(deed, || {
        format!(
            "Simulated power loss does not affect {}, and all servers and seeds share it. Keep the \
             Raft's files under `wavetank_tokio::DISK`",
            path().display()
        )
    });
}

/// A result as the C library returns it.
pub(super) fn returned<T: From<i8>>(result: io::Result<T>) -> T {
    result.unwrap_or_else(|error| {
        fail(match error.kind() {
            ErrorKind::AlreadyExists => libc::EEXIST,
            ErrorKind::DirectoryNotEmpty => libc::ENOTEMPTY,
            ErrorKind::FileTooLarge => libc::EFBIG,
            ErrorKind::InvalidInput => libc::EINVAL,
            ErrorKind::IsADirectory => libc::EISDIR,
            ErrorKind::NotADirectory => libc::ENOTDIR,
            ErrorKind::NotFound => libc::ENOENT,
            ErrorKind::PermissionDenied => libc::EACCES,
            _ => libc::EIO,
        })
    })
}

/// The result of a function that returns 0 when it is done.
pub(super) fn done(result: io::Result<()>) -> c_int {
    returned(result.map(|()| 0))
}
