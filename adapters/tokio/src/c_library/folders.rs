//! The C functions that `std::fs` uses to list directories and to create, rename and remove their
//! entries.

use std::{
    ffi::{c_char, c_int, c_uint},
    io::{self, ErrorKind},
    os::unix::ffi::OsStrExt,
    path::Path,
    ptr,
};

use libc::{AT_FDCWD, DIR, dirent64};
use wavetank_process::fs;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    descriptors::{self, Listing, done, find, resolve, returned},
    fail, files,
    real_files::{RealPath, create_for_test, refuse_rename},
};
use crate::system::{self, lock};

/// What stands for a folder that is being read. The C library's pointers are even, so these are odd.
fn pointer_to(descriptor: c_int) -> *mut DIR {
    ptr::without_provenance_mut((descriptor as usize) << 1 | 1)
}

/// `None` for a pointer of the C library.
fn descriptor_of(folder: *mut DIR) -> Option<c_int> {
    (folder.addr() & 1 == 1).then_some((folder.addr() >> 1) as c_int)
}

fn list(path: &Path) -> io::Result<Listing> {
    let mut all = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
    // `std::fs::read_dir` promises no order. ext4 lists names by their hashes, too.
    if let Some(seed) = system::seed() {
        all.sort_by_key(|found| xxh3_64_with_seed(found.file_name().as_bytes(), seed));
    }
    let mut entries = Vec::new();
    for found in all {
        let d_type = if found.file_type()?.is_dir() { libc::DT_DIR } else { libc::DT_REG };
        let mut entry = dirent64 { d_ino: 1, d_off: 0, d_reclen: 0, d_type, d_name: [0; 256] };
        let name = found.file_name();
        if entry.d_name.len() <= name.len() {
            return Err(ErrorKind::InvalidInput.into());
        }
        for (place, byte) in entry.d_name.iter_mut().zip(name.as_bytes()) {
            *place = *byte as c_char;
        }
        entries.push(entry);
    }
    Ok(Listing { entries, read: 0 })
}

/// Renames as renameat2(2) does. Each path comes with the folder where it begins. `None` if the
/// C library is to do it.
unsafe fn rename_at(paths: [(c_int, *const c_char); 2], flags: c_uint) -> Option<c_int> {
    // SAFETY: the caller passes two paths.
    let (from, to) = match paths.map(|(folder, path)| unsafe { resolve(folder, path) }) {
        [Some(from), Some(to)] => (from, to),
        [None, None] => {
            // SAFETY: as above.
            let [from, to] = paths.map(|(folder, path)| unsafe { RealPath::entry(folder, path) });
            let (from, to) = from.zip(to)?;
            let refused = refuse_rename(&from, &to, flags);
            if refused.is_none() {
                descriptors::warn_of_real_file("renames a real file", || to.shown());
                to.note_write();
            }
            return refused;
        }
        _ => return Some(fail(libc::EXDEV)),
    };
    let rename = || {
        let to = to?;
        match flags {
            libc::RENAME_NOREPLACE if fs::exists(&to)? => Err(ErrorKind::AlreadyExists.into()),
            0 | libc::RENAME_NOREPLACE => fs::rename(from?, to),
            _ => Err(ErrorKind::InvalidInput.into()),
        }
    };
    Some(done(rename()))
}

/// Removes as unlinkat(2) does. `None` if the C library is to do it.
unsafe fn remove_at(folder: c_int, path: *const c_char, flags: c_int) -> Option<c_int> {
    let remove = if flags & libc::AT_REMOVEDIR == 0 { fs::remove_file } else { fs::remove_dir };
    // SAFETY: the caller passes a path.
    match unsafe { resolve(folder, path) } {
        Some(simulated) => Some(done(simulated.and_then(remove))),
        // SAFETY: as above.
        None => unsafe { RealPath::entry(folder, path) }?.refuse("remove"),
    }
}

replace! {
    fn opendir(path: *const c_char) -> *mut DIR {
        // SAFETY: the caller passes a path.
        let path = unsafe { resolve(AT_FDCWD, path) }?;
        let descriptor = returned(path.and_then(|path| files::open(path, libc::O_DIRECTORY)));
        // SAFETY: this is the descriptor of a folder.
        Some(if descriptor < 0 { ptr::null_mut() } else { unsafe { fdopendir(descriptor) } })
    }

    fn fdopendir(descriptor: c_int) -> *mut DIR {
        let open = find(descriptor)?;
        let listed = list(&open.path).map(|listing| *lock(&open.listing) = listing);
        Some(if done(listed) < 0 { ptr::null_mut() } else { pointer_to(descriptor) })
    }

    fn readdir64(folder: *mut DIR) -> *mut dirent64 {
        let open = find(descriptor_of(folder)?)?;
        let Listing { entries, read } = &mut *lock(&open.listing);
        // Only `errno` tells the end of the list from an error.
        fail::<c_int>(0);
        *read += 1;
        Some(entries.get_mut(*read - 1).map_or(ptr::null_mut(), ptr::from_mut))
    }

    fn dirfd(folder: *mut DIR) -> c_int {
        descriptor_of(folder)
    }

    fn closedir(folder: *mut DIR) -> c_int {
        descriptors::remove(descriptor_of(folder)?).map(|_| 0)
    }

    fn mkdir(path: *const c_char, mode: libc::mode_t) -> c_int {
        // SAFETY: the caller passes a path.
        if let Some(simulated) = unsafe { resolve(AT_FDCWD, path) } {
            return Some(done(simulated.and_then(fs::create_dir)));
        }
        let call = || real!(mkdir(path: *const c_char, mode: libc::mode_t) -> c_int);
        // SAFETY: as above.
        Some(match unsafe { RealPath::entry(AT_FDCWD, path) } {
            Some(real) => real.create(call),
            // SAFETY: as above.
            None => unsafe { create_for_test(AT_FDCWD, path, 0, call) },
        })
    }

    fn rmdir(path: *const c_char) -> c_int {
        // SAFETY: the caller passes a path.
        unsafe { remove_at(AT_FDCWD, path, libc::AT_REMOVEDIR) }
    }

    fn unlink(path: *const c_char) -> c_int {
        // SAFETY: the caller passes a path.
        unsafe { remove_at(AT_FDCWD, path, 0) }
    }

    fn unlinkat(folder: c_int, path: *const c_char, flags: c_int) -> c_int {
        // SAFETY: the caller passes a path.
        unsafe { remove_at(folder, path, flags) }
    }

    fn rename(from: *const c_char, to: *const c_char) -> c_int {
        // SAFETY: the caller passes two paths.
        unsafe { rename_at([(AT_FDCWD, from), (AT_FDCWD, to)], 0) }
    }

    fn renameat(from_folder: c_int, from: *const c_char, to_folder: c_int, to: *const c_char) -> c_int {
        // SAFETY: the caller passes two paths.
        unsafe { rename_at([(from_folder, from), (to_folder, to)], 0) }
    }

    /// `tempfile` calls this for `persist_noclobber`.
    fn renameat2(from_folder: c_int, from: *const c_char, to_folder: c_int, to: *const c_char, flags: c_uint) -> c_int {
        // SAFETY: the arguments are those of the system call. glibc before 2.28 has no function for it.
        let real = || unsafe { libc::syscall(libc::SYS_renameat2, from_folder, from, to_folder, to, flags) } as c_int;
        // SAFETY: the caller passes two paths.
        Some(unsafe { rename_at([(from_folder, from), (to_folder, to)], flags) }.unwrap_or_else(real))
    }
}
