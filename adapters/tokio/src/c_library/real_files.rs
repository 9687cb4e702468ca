//! Refuses state that a server keeps on the real disk, where no power loss reaches it and a missing sync passes.
//!
//! A server may read its settings there, and write a log. A file holds state only if servers do both: they
//! write it, and read it back.

use std::{
    collections::BTreeSet,
    ffi::{c_char, c_int},
    fs,
    path::{self, PathBuf},
    sync::Mutex,
};

use super::descriptors;
use crate::{
    fatal::{self, Fatal},
    system::lock,
    threads,
};

/// The real files that any server in this process has written.
static WRITTEN: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The absolute form of a path. A relative one begins at `folder`.
unsafe fn absolute(folder: c_int, path: *const c_char) -> Option<PathBuf> {
    // SAFETY: the caller passes a path, or null.
    let path = unsafe { descriptors::path_at(path) }?;
    match folder {
        libc::AT_FDCWD => path::absolute(path).ok(),
        _ => Some(fs::read_link(format!("/proc/self/fd/{folder}")).ok()?.join(path)),
    }
}

/// A real file is about to be opened with these flags.
pub(super) unsafe fn note_open(folder: c_int, path: *const c_char, flags: c_int) {
    let access = flags & libc::O_ACCMODE;
    let objection = || {
        // SAFETY: the caller passes a path, or null.
        let path = unsafe { absolute(folder, path) }?;
        let was_written = lock(&WRITTEN).contains(&path);
        if access != libc::O_RDONLY {
            lock(&WRITTEN).insert(path.clone());
        }
        // Devices and lock files hold nothing.
        let has_data = || fs::metadata(&path).is_ok_and(|file| file.is_file() && 0 < file.len());
        (access != libc::O_WRONLY && was_written && has_data()).then(|| {
            let advice = format!("Move {} to `wavetank_tokio::DISK`, which can lose power", path.display());
            Fatal::unsupported("reads back a real file", &advice)
        })
    };
    if !fatal::is_opening() {
        threads::with_current(|thread| objection().map(|fatal| thread.note(fatal)));
    } else if let Some(fatal) = objection() {
        fatal::refuse_while_opening(fatal);
    }
}

/// A real file is about to get this name.
pub(super) unsafe fn note_rename(folder: c_int, path: *const c_char) {
    // SAFETY: the caller passes a path, or null.
    unsafe { note_open(folder, path, libc::O_WRONLY) };
}
