//! Remembers which real files this process has created, and servers may therefore change.
//!
//! A file is identified by its inode, so links, renames and `..` make no difference. The files that servers create
//! also get [marks](super::marks), for other test processes.

use std::{
    collections::BTreeSet,
    ffi::c_int,
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    sync::Mutex,
    time::{Duration, UNIX_EPOCH},
};

use super::{RealPath, marks::Marks, unscheduled};
use crate::system::lock;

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

/// The files that this process has created, or has taken over from another test process.
static OWN: Mutex<BTreeSet<Identity>> = Mutex::new(BTreeSet::new());

/// Whether servers may change this file or folder.
pub(super) fn is_of_a_test(path: &RealPath, file: &Metadata) -> bool {
    unscheduled(|| lock(&OWN).contains(&Identity::of(file))) || is_of_a_server(path, file)
}

/// Whether it has only what the servers of some test process have put there.
pub(super) fn is_of_a_server(path: &RealPath, file: &Metadata) -> bool {
    let path = path.whole();
    let Some(marks) = Marks::of(&path, file) else { return false };
    if !file.is_dir() {
        return marks.is_simulated();
    }
    // A real server may have added files. A recursive removal asks about each entry before its folder.
    marks.has_seal() && fs::read_dir(&path).is_ok_and(|mut entries| entries.next().is_none())
}

/// Makes a call that creates a file, and returns a negative number if it fails. `then` gets the new file's marks.
pub(super) fn create(path: &RealPath, call: impl FnOnce() -> c_int, then: impl FnOnce(&Marks)) -> c_int {
    unscheduled(|| {
        // A parallel run must not find the file before it is listed.
        let mut own = lock(&OWN);
        let result = call();
        if 0 <= result
            && let Some(file) = path.metadata()
        {
            own.insert(Identity::of(&file));
            Marks::of(&path.whole(), &file).inspect(then);
        }
        result
    })
}

/// Lets the servers of this process change a file that they have not created.
pub(super) fn adopt(file: &Metadata) {
    unscheduled(|| lock(&OWN).insert(Identity::of(file)));
}
