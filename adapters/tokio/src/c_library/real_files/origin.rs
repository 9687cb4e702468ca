//! Remembers which real files this process has created, and servers may therefore change.
//!
//! A file is identified by its inode, so links, renames and `..` make no difference. A server's log also
//! gets an extended attribute, because a logger may truncate or rotate the log of an earlier test process.
//! A file that a server reads or syncs is no log, and has no such mark: a real server may store data in it later.

use std::{
    collections::BTreeSet,
    ffi::{CStr, CString, c_char, c_int},
    fs::Metadata,
    os::unix::{ffi::OsStringExt as _, fs::MetadataExt as _},
    ptr,
    sync::Mutex,
    time::{Duration, UNIX_EPOCH},
};

use super::{RealPath, unscheduled};
use crate::system::lock;

/// The name of the extended attribute. It is stored with users' files, so it must not change.
const MARK: &CStr = c"user.wavetank.simulated";

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Identity {
    device: u64,
    inode: u64,
    /// A new file can get the inode of a removed one.
    created: Option<Duration>,
}

impl Identity {
    fn of(file: &Metadata) -> Self {
        let created = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        Self { device: file.dev(), inode: file.ino(), created }
    }
}

/// Why a file is created.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The servers of later processes may change it too.
    MaybeLog,
    Other,
}

/// The files that this process has created.
static OWN: Mutex<BTreeSet<Identity>> = Mutex::new(BTreeSet::new());

/// The files whose content any server in this process has read.
static READ: Mutex<BTreeSet<Identity>> = Mutex::new(BTreeSet::new());

pub(super) fn is_of_this_process(file: &Metadata) -> bool {
    unscheduled(|| lock(&OWN).contains(&Identity::of(file)))
}

pub(super) fn is_old_log(path: &RealPath, file: &Metadata) -> bool {
    is_marked(path, file) && !was_read(file)
}

/// Makes a call that creates a file, and returns a negative number if it fails.
pub(super) fn create(path: &RealPath, purpose: Purpose, call: impl FnOnce() -> c_int) -> c_int {
    unscheduled(|| {
        // A parallel run must not find the file before it is listed.
        let mut own = lock(&OWN);
        let result = call();
        if 0 <= result
            && let Some(file) = path.metadata()
        {
            own.insert(Identity::of(&file));
            if purpose == Purpose::MaybeLog {
                mark(path, &file);
            }
        }
        result
    })
}

/// Lets the servers of this process change a file that they have not created.
pub(super) fn adopt(file: &Metadata) {
    unscheduled(|| lock(&OWN).insert(Identity::of(file)));
}

pub(super) fn note_read(file: &Metadata) {
    unscheduled(|| lock(&READ).insert(Identity::of(file)));
}

pub(super) fn was_read(file: &Metadata) -> bool {
    unscheduled(|| lock(&READ).contains(&Identity::of(file)))
}

/// `None` for a link, which cannot have the attribute. The functions below would use its target.
fn path_for_mark(path: &RealPath, file: &Metadata) -> Option<CString> {
    CString::new(path.whole().into_os_string().into_vec()).ok().filter(|_| !file.is_symlink())
}

/// If the file system has no extended attributes, later processes take the file for a user's.
fn mark(path: &RealPath, file: &Metadata) {
    let Some(path) = path_for_mark(path, file) else { return };
    let (path, name, value, size, flags) = (path.as_ptr(), MARK.as_ptr(), ptr::null(), 0, 0);
    real!(setxattr(path: *const c_char, name: *const c_char, value: *const u8, size: usize, flags: c_int) -> c_int);
}

pub(super) fn unmark(path: &RealPath, file: &Metadata) {
    // A user's file is not touched at all.
    let Some(path) = path_for_mark(path, file).filter(|_| is_marked(path, file)) else { return };
    let (path, name) = (path.as_ptr(), MARK.as_ptr());
    real!(removexattr(path: *const c_char, name: *const c_char) -> c_int);
}

fn is_marked(path: &RealPath, file: &Metadata) -> bool {
    // SAFETY: both strings end with a zero, and no value is read.
    let size = |path: CString| unsafe { libc::getxattr(path.as_ptr(), MARK.as_ptr(), ptr::null_mut(), 0) };
    path_for_mark(path, file).is_some_and(|path| 0 <= size(path))
}
