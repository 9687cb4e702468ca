//! Reads from a system call of another process which file it opens or replaces.

use std::{
    ffi::{CStr, OsStr},
    fs::{self, File},
    os::unix::{ffi::OsStrExt as _, fs::FileExt as _},
    path::{Path, PathBuf},
};

use linux_raw_sys::general::{
    self as linux, AT_FDCWD, O_ACCMODE, O_PATH, O_RDONLY, O_TRUNC, O_WRONLY, PATH_MAX,
};

use super::seccomp::HeldCall;

/// The positions of a call's arguments.
struct Layout {
    number: u32,
    /// The descriptor at which a relative path begins. `None` for the working directory.
    folder: Option<usize>,
    path: usize,
    flags: Flags,
}

enum Flags {
    Argument(usize),
    /// The argument points to a structure that begins with them.
    Behind(usize),
    /// The call has none, and replaces the file.
    Replaces,
}

const LAYOUTS: &[Layout] = &[
    Layout { number: linux::__NR_openat, folder: Some(0), path: 1, flags: Flags::Argument(2) },
    Layout { number: linux::__NR_openat2, folder: Some(0), path: 1, flags: Flags::Behind(2) },
    Layout { number: linux::__NR_renameat2, folder: Some(2), path: 3, flags: Flags::Replaces },
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    Layout { number: linux::__NR_renameat, folder: Some(2), path: 3, flags: Flags::Replaces },
    #[cfg(target_arch = "x86_64")]
    Layout { number: linux::__NR_open, folder: None, path: 0, flags: Flags::Argument(1) },
    #[cfg(target_arch = "x86_64")]
    Layout { number: linux::__NR_creat, folder: None, path: 0, flags: Flags::Replaces },
    #[cfg(target_arch = "x86_64")]
    Layout { number: linux::__NR_rename, folder: None, path: 1, flags: Flags::Replaces },
];

pub(super) fn numbers() -> Vec<u32> {
    LAYOUTS.iter().map(|layout| layout.number).collect()
}

/// What a call is about to do with a file.
pub(super) struct Access {
    pub(super) path: PathBuf,
    pub(super) reads: bool,
    pub(super) writes: bool,
}

impl Access {
    /// `None` if the caller has ended, or its arguments are invalid.
    pub(super) fn of(call: &HeldCall) -> Option<Self> {
        let layout = LAYOUTS.iter().find(|layout| layout.number == call.number)?;
        let process = PathBuf::from(format!("/proc/{}", call.thread));
        let memory = File::open(process.join("mem")).ok()?;
        let flags = match layout.flags {
            Flags::Argument(position) => call.arguments[position] as u32,
            Flags::Behind(position) => {
                let mut bytes = [0; size_of::<u64>()];
                memory.read_exact_at(&mut bytes, call.arguments[position]).ok()?;
                u64::from_ne_bytes(bytes) as u32
            }
            Flags::Replaces => O_WRONLY,
        };

        // A read that reaches unmapped memory returns the bytes before it.
        let mut bytes = [0; PATH_MAX as usize];
        memory.read_at(&mut bytes, call.arguments[layout.path]).ok()?;
        let path = Path::new(OsStr::from_bytes(CStr::from_bytes_until_nul(&bytes).ok()?.to_bytes()));
        let folder = match layout.folder.map_or(AT_FDCWD, |position| call.arguments[position] as i32) {
            _ if path.is_absolute() => PathBuf::new(),
            AT_FDCWD => fs::read_link(process.join("cwd")).ok()?,
            descriptor => fs::read_link(process.join(format!("fd/{descriptor}"))).ok()?,
        };
        Some(Self {
            // This drops each `.`, so that a file has fewer names.
            path: folder.join(path).components().collect(),
            reads: flags & O_ACCMODE != O_WRONLY && flags & (O_TRUNC | O_PATH) == 0,
            writes: flags & O_ACCMODE != O_RDONLY,
        })
    }
}
