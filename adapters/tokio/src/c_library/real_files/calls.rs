//! The C functions that can change real files, and that the simulated disk does not implement.
//! [`files`](crate::c_library::files) and [`folders`](crate::c_library::folders) guard the others.

use std::{
    ffi::{CStr, c_char, c_int, c_long, c_uint, c_void},
    ptr,
};

use libc::{AT_FDCWD, FILE, gid_t, mode_t, off_t, off64_t, uid_t};

use super::{RealPath, origin, refuse_rename};

type Text = *const c_char;

/// Replaces functions that change the file after `=>`.
macro_rules! changing {
    ($(fn $name:ident($($argument:ident: $type:ty),*) => $deed:literal $path:expr;)*) => {
        replace! {$(
            fn $name($($argument: $type),*) -> c_int {
                // SAFETY: the caller passes a path.
                unsafe { $path }?.refuse($deed)
            }
        )*}
    };
}

/// Replaces functions that change the file of their first argument, a descriptor.
macro_rules! changing_open_file {
    ($(fn $name:ident($($argument:ident: $type:ty),*) => $deed:literal;)*) => {
        replace! {$(
            fn $name(descriptor: c_int, $($argument: $type),*) -> c_int {
                RealPath::of_descriptor(descriptor)?.refuse($deed)
            }
        )*}
    };
}

/// Replaces functions that open a path in a folder, with flags.
macro_rules! opening {
    ($(fn $name:ident($($argument:ident: $type:ty),*) => $folder:expr, $path:expr, $flags:expr;)*) => {
        replace! {$(
            fn $name($($argument: $type),*) -> c_int {
                // SAFETY: the caller passes a path.
                let real = unsafe { RealPath::file($folder, $path) }?;
                Some(real.open($flags, || real!($name($($argument: $type),*) -> c_int)))
            }
        )*}
    };
}

/// Replaces functions that open a stream.
macro_rules! opening_stream {
    ($(fn $name:ident($($argument:ident: $type:ty),*);)*) => {
        replace! {$(
            fn $name(path: Text, mode: Text $(, $argument: $type)*) -> *mut FILE {
                // SAFETY: the caller passes a path, or null, and a mode.
                let (real, flags) = unsafe { (RealPath::file(AT_FDCWD, path)?, flags_of(CStr::from_ptr(mode))) };
                let mut stream = ptr::null_mut();
                real.open(flags, || {
                    stream = real!($name(path: Text, mode: Text $(, $argument: $type)*) -> *mut FILE);
                    if stream.is_null() { -1 } else { 0 }
                });
                Some(stream)
            }
        )*}
    };
}

/// Replaces functions that create an entry in a folder, and fail if it exists.
macro_rules! creating {
    ($(fn $name:ident($($argument:ident: $type:ty),*) => $folder:expr, $path:expr;)*) => {
        replace! {$(
            fn $name($($argument: $type),*) -> c_int {
                // SAFETY: the caller passes a path.
                let real = unsafe { RealPath::entry($folder, $path) }?;
                Some(real.create(|| real!($name($($argument: $type),*) -> c_int)))
            }
        )*}
    };
}

/// Replaces functions that create a file from a template. The C library calls none of the functions here for that.
macro_rules! creating_temporary {
    ($(fn $name:ident($($argument:ident: $type:ty),*);)*) => {
        replace! {$(
            fn $name(template: *mut c_char $(, $argument: $type)*) -> c_int {
                let descriptor = real!($name(template: *mut c_char $(, $argument: $type)*) -> c_int);
                if 0 <= descriptor {
                    // SAFETY: the template now holds the path.
                    unsafe { adopt(template) };
                }
                Some(descriptor)
            }
        )*}
    };
}

unsafe fn adopt(path: Text) {
    // SAFETY: the caller passes a path.
    if let Some(file) = unsafe { RealPath::new(AT_FDCWD, path, libc::AT_SYMLINK_NOFOLLOW) }.metadata() {
        origin::adopt(&file);
    }
}

changing! {
    fn remove(path: Text) => "remove" RealPath::entry(AT_FDCWD, path);
    fn truncate(path: Text, length: off_t) => "truncate" RealPath::file(AT_FDCWD, path);
    fn truncate64(path: Text, length: off64_t) => "truncate" RealPath::file(AT_FDCWD, path);
    fn link(from: Text, to: Text) => "link to" RealPath::entry(AT_FDCWD, from);
    fn linkat(folder: c_int, from: Text, to_folder: c_int, to: Text, flags: c_int) => "link to" RealPath::file(folder, from);
    fn fchmodat(folder: c_int, path: Text, mode: mode_t, flags: c_int) => "change" RealPath::at(folder, path, flags);
    fn chown(path: Text, user: uid_t, group: gid_t) => "change" RealPath::file(AT_FDCWD, path);
    fn lchown(path: Text, user: uid_t, group: gid_t) => "change" RealPath::entry(AT_FDCWD, path);
    fn fchownat(folder: c_int, path: Text, user: uid_t, group: gid_t, flags: c_int) => "change" RealPath::at(folder, path, flags);
    fn utime(path: Text, times: *const c_void) => "change" RealPath::file(AT_FDCWD, path);
    fn utimes(path: Text, times: *const c_void) => "change" RealPath::file(AT_FDCWD, path);
    fn utimensat(folder: c_int, path: Text, times: *const c_void, flags: c_int) => "change" RealPath::at(folder, path, flags);
    fn setxattr(path: Text, name: Text, value: *const c_void, size: usize, flags: c_int) => "change" RealPath::file(AT_FDCWD, path);
    fn lsetxattr(path: Text, name: Text, value: *const c_void, size: usize, flags: c_int) => "change" RealPath::entry(AT_FDCWD, path);
    fn removexattr(path: Text, name: Text) => "change" RealPath::file(AT_FDCWD, path);
    fn lremovexattr(path: Text, name: Text) => "change" RealPath::entry(AT_FDCWD, path);
}

changing_open_file! {
    fn ftruncate(length: off_t) => "truncate";
    fn fchown(user: uid_t, group: gid_t) => "change";
    fn futimens(times: *const c_void) => "change";
    fn fsetxattr(name: Text, value: *const c_void, size: usize, flags: c_int) => "change";
    fn fremovexattr(name: Text) => "change";
}

const CREATE: c_int = libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC;

// Libraries in C call these. With `_FORTIFY_SOURCE`, they call those that end in `_2`.
opening! {
    fn open(path: Text, flags: c_int, mode: mode_t) => AT_FDCWD, path, flags;
    fn __open_2(path: Text, flags: c_int) => AT_FDCWD, path, flags;
    fn __open64_2(path: Text, flags: c_int) => AT_FDCWD, path, flags;
    fn openat(folder: c_int, path: Text, flags: c_int, mode: mode_t) => folder, path, flags;
    fn __openat_2(folder: c_int, path: Text, flags: c_int) => folder, path, flags;
    fn __openat64_2(folder: c_int, path: Text, flags: c_int) => folder, path, flags;
    fn creat(path: Text, mode: mode_t) => AT_FDCWD, path, CREATE;
    fn creat64(path: Text, mode: mode_t) => AT_FDCWD, path, CREATE;
}

opening_stream! {
    fn fopen();
    fn fopen64();
    fn freopen(stream: *mut FILE);
    fn freopen64(stream: *mut FILE);
}

creating! {
    fn mkdirat(folder: c_int, path: Text, mode: mode_t) => folder, path;
    fn symlink(target: Text, path: Text) => AT_FDCWD, path;
    fn symlinkat(target: Text, folder: c_int, path: Text) => folder, path;
}

creating_temporary! {
    fn mkstemp();
    fn mkstemp64();
    fn mkostemp(flags: c_int);
    fn mkostemp64(flags: c_int);
    fn mkstemps(suffix: c_int);
    fn mkstemps64(suffix: c_int);
    fn mkostemps(suffix: c_int, flags: c_int);
    fn mkostemps64(suffix: c_int, flags: c_int);
}

replace! {
    fn mkdtemp(template: *mut c_char) -> *mut c_char {
        let folder = real!(mkdtemp(template: *mut c_char) -> *mut c_char);
        if !folder.is_null() {
            // SAFETY: this is the path of the new folder.
            unsafe { adopt(folder) };
        }
        Some(folder)
    }

    /// A Unix socket gets a file, which its server removes again.
    fn bind(socket: c_int, address: *const libc::sockaddr, length: libc::socklen_t) -> c_int {
        // SAFETY: the caller passes an address of this length.
        let bytes = unsafe { crate::c_library::elements(address.cast::<u8>(), length as usize) };
        let name = bytes.strip_prefix(&(libc::AF_UNIX as libc::sa_family_t).to_ne_bytes())?;
        let name = [name, &[0]].concat();
        // SAFETY: the name ends with a zero.
        let real = unsafe { RealPath::entry(AT_FDCWD, name.as_ptr().cast()) }?;
        Some(real.create(|| real!(bind(socket: c_int, address: *const libc::sockaddr, length: libc::socklen_t) -> c_int)))
    }
}

/// The flags with which fopen(3) opens a file in this mode.
fn flags_of(mode: &CStr) -> c_int {
    let letters = mode.to_bytes().split(|letter| *letter == b',').next().unwrap_or_default();
    let (access, effect) = match letters.first() {
        Some(b'w') => (libc::O_WRONLY, libc::O_CREAT | libc::O_TRUNC),
        Some(b'a') => (libc::O_WRONLY, libc::O_CREAT | libc::O_APPEND),
        _ => (libc::O_RDONLY, 0),
    };
    let access = if letters.contains(&b'+') { libc::O_RDWR } else { access };
    access | effect | if letters.contains(&b'x') { libc::O_EXCL } else { 0 }
}

/// Guards the calls that crates make through `syscall`, because old C libraries lack their functions.
/// `None` if the call may be made as it is.
pub(in crate::c_library) unsafe fn system_call(
    number: c_long,
    [a, b, c, d, e]: [usize; 5],
    call: impl FnOnce() -> c_long,
) -> Option<c_long> {
    let (folder, path) = (a as c_int, b as Text);
    let open = |real: RealPath, flags| real.open(flags, || call() as c_int);
    // SAFETY: the arguments are those of the system call. Those of `openat2` begin with its flags.
    let result = unsafe {
        match number {
            libc::SYS_openat => open(RealPath::file(folder, path)?, c as c_int),
            libc::SYS_openat2 => open(RealPath::file(folder, path)?, *(c as *const u64).as_ref()? as c_int),
            libc::SYS_unlinkat => RealPath::entry(folder, path)?.refuse("remove")?,
            libc::SYS_renameat2 => {
                let to = RealPath::entry(c as c_int, d as Text)?;
                refuse_rename(&RealPath::entry(folder, path)?, &to, e as c_uint)?
            }
            _ => return None,
        }
    };
    Some(result.into())
}
