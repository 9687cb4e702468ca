//! Recognises the real files that the servers of other test processes have written, such as their logs.
//!
//! A logger appends to, truncates or rotates such a file. But a real server may have used the same file since, so it
//! is not enough to know who has created it. Two extended attributes tell more:
//!
//! - The *seal* has the file's length and time of modification when a test process has last left it.
//! - Each test process that is still writing has an attribute of its own, since tests may run in parallel.
//!
//! Invariant: a file that anything else has changed after its last test process is not recognised. Neither is any
//! file on a file system without extended attributes, or one whose last test process was killed.

use std::{
    ffi::{CStr, CString, OsStr, c_char, c_int},
    fs::{self, Metadata},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::Path,
    process,
};

/// These names are stored with users' files, so they must not change.
const SEAL: &CStr = c"user.wavetank.simulated";
/// It is followed by the id of a process. The value is that process's [birth](birth_of), since ids are reused.
const WRITER_PREFIX: &str = "user.wavetank.writer.";

/// The limit of Linux for a value, and for a list of names.
const MAX_ATTRIBUTE_BYTES: usize = 64 << 10;

/// The extended attributes of a file or a folder.
pub(super) struct Marks<'f> {
    path: CString,
    file: &'f Metadata,
}

impl<'f> Marks<'f> {
    /// `None` for a link, which cannot have attributes. The functions below would use its target.
    pub(super) fn of(path: &Path, file: &'f Metadata) -> Option<Self> {
        let path = CString::new(path.as_os_str().as_bytes()).ok()?;
        (!file.is_symlink()).then_some(Self { path, file })
    }

    /// Whether a server has created this, whatever has happened to it since.
    pub(super) fn has_seal(&self) -> bool {
        self.value(SEAL).is_some()
    }

    /// Whether the present content is that of a test process.
    pub(super) fn is_simulated(&self) -> bool {
        // A process seals a file before it stops being a writer, so this order misses neither.
        self.names().iter().any(|name| self.is_running_writer(name)) || self.is_sealed_now()
    }

    pub(super) fn seal(&self) {
        self.set(SEAL, &state_of(self.file));
    }

    pub(super) fn begin_writing(&self) {
        if let Some(birth) = birth_of(process::id()) {
            self.set(&own_writer(), &birth);
        }
    }

    /// Seals the file, if this process is one of its writers.
    pub(super) fn end_writing(&self) {
        let writer = own_writer();
        if self.value(&writer).is_some() {
            self.seal();
            let (path, name) = (self.path.as_ptr(), writer.as_ptr());
            real!(removexattr(path: *const c_char, name: *const c_char) -> c_int);
        }
    }

    /// This looks at the file again, since its last writer may have ended in the meantime.
    fn is_sealed_now(&self) -> bool {
        let now = fs::metadata(OsStr::from_bytes(self.path.as_bytes()));
        now.is_ok_and(|now| self.value(SEAL) == Some(state_of(&now)))
    }

    fn is_running_writer(&self, name: &CStr) -> bool {
        let id = name.to_str().ok().and_then(|name| name.strip_prefix(WRITER_PREFIX)?.parse().ok());
        id.and_then(birth_of).is_some_and(|birth| self.value(name) == Some(birth))
    }

    fn set(&self, name: &CStr, bytes: &[u8]) {
        let (path, name) = (self.path.as_ptr(), name.as_ptr());
        let (value, size, flags) = (bytes.as_ptr(), bytes.len(), 0);
        real!(setxattr(path: *const c_char, name: *const c_char, value: *const u8, size: usize, flags: c_int) -> c_int);
    }

    fn value(&self, name: &CStr) -> Option<Vec<u8>> {
        // SAFETY: both strings end with a zero, and the buffer has this length.
        filled(|buffer| unsafe {
            libc::getxattr(self.path.as_ptr(), name.as_ptr(), buffer.as_mut_ptr().cast(), buffer.len())
        })
    }

    fn names(&self) -> Vec<CString> {
        // SAFETY: the path ends with a zero, and the buffer has this length.
        let list = filled(|buffer| unsafe {
            libc::listxattr(self.path.as_ptr(), buffer.as_mut_ptr().cast(), buffer.len())
        });
        let list = list.unwrap_or_default();
        list.split(|byte| *byte == 0).filter_map(|name| CString::new(name).ok()).collect()
    }
}

/// The bytes that `read` has put into a buffer. It returns their number, or a negative one if it fails.
fn filled(read: impl FnOnce(&mut [u8]) -> isize) -> Option<Vec<u8>> {
    let mut buffer = vec![0; MAX_ATTRIBUTE_BYTES];
    let length = usize::try_from(read(&mut buffer)).ok()?;
    buffer.truncate(length);
    Some(buffer)
}

fn state_of(file: &Metadata) -> Vec<u8> {
    format!("{} {}.{:09}", file.len(), file.mtime(), file.mtime_nsec()).into_bytes()
}

fn own_writer() -> CString {
    CString::new(format!("{WRITER_PREFIX}{}", process::id())).expect("the name has no zero")
}

/// Which boot of the machine has started a process, and when. `None` if the process has ended.
fn birth_of(process: u32) -> Option<Vec<u8>> {
    // In proc_pid_stat(5), `starttime` is this many fields after the first one that follows the name.
    const START_TIME: usize = 19;
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let status = fs::read(format!("/proc/{process}/stat")).ok()?;
    // The name is in parentheses, and may contain any byte.
    let after_name = status.rsplit(|byte| *byte == b')').next()?.trim_ascii_start();
    let is_zombie = matches!(after_name.first(), Some(b'Z' | b'X'));
    let start_time = after_name.split(|byte| *byte == b' ').nth(START_TIME)?;
    (!is_zombie).then(|| [boot.as_bytes(), start_time].concat())
}
