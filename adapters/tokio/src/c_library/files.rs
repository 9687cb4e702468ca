//! The C functions that `std::fs`, and therefore `tokio::fs`, uses to access files. For paths under
//! [`DISK`](crate::DISK), they call [`wavetank_fs`](fs).

use std::{
    ffi::{c_char, c_int, c_uint, c_void},
    io::{self, ErrorKind, Read, Seek, SeekFrom, Write},
    os::unix::fs::FileExt,
    path::PathBuf,
    sync::Arc,
};

use libc::{AT_FDCWD, mode_t, off64_t};
use wavetank_process::fs;

use super::{
    buffer_at,
    descriptors::{self, Open, done, find, resolve, returned},
    elements, fail, maps,
    real_files::{RealPath, create_for_test},
    refuse, waits, warn,
};

/// Opens a file or folder, and returns its descriptor.
pub(super) fn open(path: PathBuf, flags: c_int) -> io::Result<c_int> {
    let has = |flag| flags & flag == flag;
    let access = flags & libc::O_ACCMODE;
    let file = fs::File::options()
        .read(access != libc::O_WRONLY)
        .write(access != libc::O_RDONLY)
        .append(has(libc::O_APPEND))
        .truncate(has(libc::O_TRUNC))
        .create(has(libc::O_CREAT))
        .create_new(has(libc::O_CREAT | libc::O_EXCL))
        .open(&path)?;
    if has(libc::O_DIRECTORY) && !file.metadata()?.is_dir() {
        return Err(ErrorKind::NotADirectory.into());
    }
    // Without this, a log that syncs with each write would seem to never sync.
    if has(libc::O_DSYNC) {
        refuse("opens a file with `O_SYNC` or `O_DSYNC`", "Call `sync_data` after each write instead");
    }
    let open = Open { file, path, listing: Default::default() };
    if has(libc::O_TRUNC) {
        maps::show_length(&open, 0);
    }
    Ok(descriptors::add(Arc::new(open)))
}

/// Opens a path, which begins at `folder` if it is relative. `None` if the C library is to do it.
unsafe fn open_at(folder: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> Option<c_int> {
    // SAFETY: the caller passes a path.
    let Some(simulated) = (unsafe { resolve(folder, path) }) else {
        let call =
            || real!(openat64(folder: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int);
        // SAFETY: as above.
        return match unsafe { RealPath::file(folder, path) } {
            Some(real) => Some(real.open(flags, call)),
            // SAFETY: as above.
            None => {
                (flags & libc::O_CREAT != 0).then(|| unsafe { create_for_test(folder, path, flags, call) })
            }
        };
    };
    Some(returned(simulated.and_then(|path| open(path, flags))))
}

/// A number of bytes that were read or written, as the C library returns it.
fn count(result: io::Result<usize>) -> isize {
    returned(result.map(|bytes| bytes as isize))
}

/// Writes at the file's cursor.
fn write_on(open: &Open, bytes: &[u8]) -> io::Result<usize> {
    let written = (&open.file).write(bytes)?;
    let end = (&open.file).stream_position()?;
    maps::show_write(open, end.saturating_sub(written as u64), &bytes[..written]);
    Ok(written)
}

/// The simulated file that is to be synced. `None`, and a warning, for a real one.
fn find_to_sync(descriptor: c_int) -> Option<Arc<Open>> {
    let open = find(descriptor);
    if open.is_none() {
        let path =
            || std::fs::read_link(format!("/proc/self/fd/{descriptor}")).unwrap_or_else(|_| "it".into());
        descriptors::warn_of_real_file("syncs a real file", path);
    }
    open
}

/// The metadata of a path, or of the descriptor `folder` if the path is empty. `None` on the real disk.
unsafe fn metadata(
    folder: c_int,
    path: *const c_char,
) -> Option<io::Result<fs::simulated::metadata::Metadata>> {
    // SAFETY: the caller passes a path, or null.
    if unsafe { descriptors::path_at(path) }?.as_os_str().is_empty() {
        return Some(find(folder)?.file.metadata());
    }
    // SAFETY: as above.
    Some(unsafe { resolve(folder, path) }?.and_then(fs::metadata))
}

replace! {
    fn open64(path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
        // SAFETY: the caller passes a path.
        unsafe { open_at(AT_FDCWD, path, flags, mode) }
    }

    fn openat64(folder: c_int, path: *const c_char, flags: c_int, mode: mode_t) -> c_int {
        // SAFETY: the caller passes a path.
        unsafe { open_at(folder, path, flags, mode) }
    }

    fn close(descriptor: c_int) -> c_int {
        descriptors::remove(descriptor).map(|_| 0)
    }

    fn read(descriptor: c_int, buffer: *mut u8, length: usize) -> isize {
        let open = find(descriptor)?;
        // SAFETY: the caller owns a buffer of this length.
        Some(count((&open.file).read(unsafe { buffer_at(buffer, length) })))
    }

    fn pread64(descriptor: c_int, buffer: *mut u8, length: usize, offset: off64_t) -> isize {
        let open = find(descriptor)?;
        // SAFETY: the caller owns a buffer of this length.
        Some(count(open.file.read_at(unsafe { buffer_at(buffer, length) }, offset as u64)))
    }

    fn write(descriptor: c_int, bytes: *const u8, length: usize) -> isize {
        waits::note_write();
        let open = find(descriptor)?;
        // SAFETY: the caller passes this many bytes.
        Some(count(write_on(&open, unsafe { elements(bytes, length) })))
    }

    fn pwrite64(descriptor: c_int, bytes: *const u8, length: usize, offset: off64_t) -> isize {
        let open = find(descriptor)?;
        // SAFETY: the caller passes this many bytes.
        let bytes = unsafe { elements(bytes, length) };
        let written = open.file.write_at(bytes, offset as u64);
        Some(count(written.inspect(|written| maps::show_write(&open, offset as u64, &bytes[..*written]))))
    }

    fn writev(descriptor: c_int, parts: *const libc::iovec, number: c_int) -> isize {
        let open = find(descriptor)?;
        let Ok(number) = usize::try_from(number) else { return Some(fail(libc::EINVAL)) };
        let mut bytes = Vec::new();
        // SAFETY: the caller passes this many parts.
        for part in unsafe { elements(parts, number) } {
            // SAFETY: each part has its length.
            bytes.extend_from_slice(unsafe { elements(part.iov_base.cast::<u8>(), part.iov_len) });
        }
        Some(count(write_on(&open, &bytes)))
    }

    fn lseek64(descriptor: c_int, offset: off64_t, from: c_int) -> off64_t {
        let open = find(descriptor)?;
        let to = match from {
            libc::SEEK_SET => SeekFrom::Start(offset as u64),
            libc::SEEK_CUR => SeekFrom::Current(offset),
            libc::SEEK_END => SeekFrom::End(offset),
            _ => return Some(fail(libc::EINVAL)),
        };
        Some(returned((&open.file).seek(to).map(|place| place as off64_t)))
    }

    fn ftruncate64(descriptor: c_int, length: off64_t) -> c_int {
        let Some(open) = find(descriptor) else { return RealPath::of_descriptor(descriptor)?.refuse("truncate") };
        Some(done(open.file.set_len(length as u64).inspect(|()| maps::show_length(&open, length as u64))))
    }

    fn fsync(descriptor: c_int) -> c_int {
        Some(done(find_to_sync(descriptor)?.file.sync_all()))
    }

    fn fdatasync(descriptor: c_int) -> c_int {
        Some(done(find_to_sync(descriptor)?.file.sync_data()))
    }

    /// `File::try_clone` calls this, and so does a debug build before it closes a file.
    fn fcntl(descriptor: c_int, command: c_int, argument: usize) -> c_int {
        let open = find(descriptor)?;
        Some(if matches!(command, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) { descriptors::add(open) } else { 0 })
    }

    fn readv(descriptor: c_int, parts: *const c_void, number: c_int) -> isize {
        find(descriptor)?;
        refuse("reads into several buffers in one call", "Call `read` once per buffer");
        Some(fail(libc::EINVAL))
    }

    fn fallocate(descriptor: c_int, mode: c_int, offset: libc::off_t, length: libc::off_t) -> c_int {
        if find(descriptor).is_none() {
            return RealPath::of_descriptor(descriptor)?.refuse("resize");
        }
        refuse("calls `fallocate`", "Call `set_len` instead");
        Some(fail(libc::EOPNOTSUPP))
    }

    fn posix_fallocate(descriptor: c_int, offset: libc::off_t, length: libc::off_t) -> c_int {
        if find(descriptor).is_none() {
            return RealPath::of_descriptor(descriptor)?.refuse("resize").map(|_| libc::EPERM);
        }
        refuse("calls `posix_fallocate`", "Call `set_len` instead");
        Some(libc::EOPNOTSUPP)
    }

    /// `fs4` calls this, and may go on without it.
    fn fallocate64(descriptor: c_int, mode: c_int, offset: off64_t, length: off64_t) -> c_int {
        if find(descriptor).is_none() {
            return RealPath::of_descriptor(descriptor)?.refuse("resize");
        }
        warn("calls `fallocate`", || "The simulated disk does not support that. Call `set_len` instead".to_owned());
        Some(fail(libc::EOPNOTSUPP))
    }

    /// Files have no permissions. `fs::copy` sets them.
    fn fchmod(descriptor: c_int, mode: mode_t) -> c_int {
        find(descriptor).map(|_| 0).or_else(|| RealPath::of_descriptor(descriptor)?.refuse("change"))
    }

    fn chmod(path: *const c_char, mode: mode_t) -> c_int {
        // SAFETY: the caller passes a path.
        match unsafe { metadata(AT_FDCWD, path) } {
            Some(simulated) => Some(done(simulated.map(drop))),
            // SAFETY: as above.
            None => unsafe { RealPath::file(AT_FDCWD, path) }?.refuse("change"),
        }
    }

    /// With this error, `fs::copy` reads and writes instead.
    fn sendfile64(to: c_int, from: c_int, offset: *mut off64_t, length: usize) -> isize {
        find(to).or_else(|| find(from)).map(|_| fail(libc::EINVAL))
    }

    /// A file has a kind and a length, and all its times are 0.
    fn statx(folder: c_int, path: *const c_char, flags: c_int, wanted: c_uint, status: *mut libc::statx) -> c_int {
        // SAFETY: the caller passes a path, or null.
        let Some(metadata) = (unsafe { metadata(folder, path) }) else {
            // SAFETY: the arguments are those of the system call. glibc before 2.28 has no function for it.
            return Some(unsafe { libc::syscall(libc::SYS_statx, folder, path, flags, wanted, status) } as c_int);
        };
        Some(done(metadata.map(|metadata| {
            let mode = if metadata.is_dir() { libc::S_IFDIR | 0o755 } else { libc::S_IFREG | 0o644 };
            // SAFETY: the caller owns the memory, and all its fields are numbers.
            let status = unsafe {
                status.write_bytes(0, 1);
                &mut *status
            };
            status.stx_mask = libc::STATX_BASIC_STATS;
            status.stx_mode = mode as u16;
            status.stx_nlink = 1;
            status.stx_size = metadata.len();
        })))
    }
}
