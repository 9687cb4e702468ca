//! Intercepts the operating system services that libraries use: time (`std::time::Instant`), random
//! numbers (`HashMap`, `rand::thread_rng`), [threads](waits) and [files].
//!
//! Functions defined in an executable take precedence over C library functions with the same name,
//! so every library in a test calls the functions below. They forward to the C library for threads
//! and files that do not belong to a simulated server.
//!
//! This works on Linux with glibc. On other systems, these functions are not defined, and a server
//! must access the system only through tokio's tasks and timers.
//!
//! Some of these functions are variadic in C, and are declared here with every argument they can
//! take. An argument that the caller did not pass contains whatever is in its register or, like the
//! seventh argument of `syscall` on x86-64, a word from the caller's stack. Such values are only
//! forwarded, as in glibc's own `syscall`.

#![expect(unsafe_code, reason = "these functions have the signatures of C")]

use std::{
    ffi::{CStr, c_int, c_long, c_uint, c_void},
    slice,
    sync::atomic::{AtomicPtr, Ordering},
};

use crate::{fatal::Fatal, panics, system, threads, warning};

/// Calls the function of the C library with this name.
macro_rules! real {
    ($name:ident($($argument:ident: $type:ty),*) -> $result:ty) => {{
        use std::{ffi::{CStr, c_void}, mem::transmute, sync::atomic::AtomicPtr};

        const NAME: &CStr = match CStr::from_bytes_with_nul(concat!(stringify!($name), "\0").as_bytes()) {
            Ok(name) => name,
            Err(_) => unreachable!(),
        };
        static FOUND: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
        let function = $crate::c_library::look_up(&FOUND, NAME);
        // SAFETY: the C library has a function with this name and these arguments.
        unsafe { transmute::<*mut c_void, unsafe extern "C" fn($($type),*) -> $result>(function)($($argument),*) }
    }};
}

/// Replaces functions of the C library. If a body returns `None`, the C library's function is called.
macro_rules! replace {
    ($($(#[$doc:meta])* fn $name:ident($($argument:ident: $type:ty),*) -> $result:ty $body:block)*) => {$(
        $(#[$doc])*
        #[unsafe(no_mangle)]
        unsafe extern "C" fn $name($($argument: $type),*) -> $result {
            let simulated = || -> Option<$result> { $body };
            simulated().unwrap_or_else(|| real!($name($($argument: $type),*) -> $result))
        }
    )*};
}

mod waits;
mod descriptors;
mod locks;
mod maps;
mod real_files;
mod files;
mod folders;
mod sockets;

/// The function of the C library with this name. It is looked up once.
fn look_up(found: &AtomicPtr<c_void>, name: &CStr) -> *mut c_void {
    if found.load(Ordering::Relaxed).is_null() {
        // SAFETY: the name ends with a zero.
        let function = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
        if function.is_null() {
            // A panic would write its message with a function that may be the missing one.
            for words in [c"wavetank-tokio needs a newer C library: this one lacks ", name, c"\n"] {
                // SAFETY: the words have this length.
                unsafe {
                    libc::syscall(libc::SYS_write, libc::STDERR_FILENO, words.as_ptr(), words.count_bytes())
                };
            }
            std::process::abort();
        }
        found.store(function, Ordering::Relaxed);
    }
    found.load(Ordering::Relaxed)
}

#[cfg(target_feature = "crt-static")]
compile_error!("wavetank-tokio replaces functions of the C library: link that library dynamically");

/// Sets `errno`, and returns -1 as a failing C function does.
fn fail<T: From<i8>>(errno: c_int) -> T {
    // SAFETY: each thread has this variable.
    unsafe { libc::__errno_location().write(errno) };
    T::from(-1)
}

/// Ends the run of this thread's server, because of something that is not simulated.
fn refuse(deed: &str, advice: &str) {
    threads::with_current(|thread| thread.note(Fatal::unsupported(deed, advice)));
}

/// On a thread of a server, warns once of something that is not simulated.
fn warn(deed: &'static str, advice: impl FnOnce() -> String) {
    threads::with_current(|_| warning::of_deed(deed, advice));
}

/// Returns a caller's array as a slice. In C, the pointer to an empty array may be null.
unsafe fn elements<'a, T>(first: *const T, length: usize) -> &'a [T] {
    // SAFETY: the caller passes this many elements.
    if length == 0 { &[] } else { unsafe { slice::from_raw_parts(first, length) } }
}

/// The buffer that a caller owns. In C, the pointer to an empty one may be null.
unsafe fn buffer_at<'a>(first: *mut u8, length: usize) -> &'a mut [u8] {
    // SAFETY: the caller owns a buffer of this length.
    if length == 0 { &mut [] } else { unsafe { slice::from_raw_parts_mut(first, length) } }
}

/// Fills a buffer with the next random numbers of a simulated server. `None` on other threads.
unsafe fn fill(buffer: *mut c_void, length: usize) -> Option<()> {
    system::now()?;
    // SAFETY: the caller owns a buffer of this length.
    for part in unsafe { buffer_at(buffer.cast(), length) }.chunks_mut(8) {
        part.copy_from_slice(&system::random()?.to_le_bytes()[..part.len()]);
    }
    Some(())
}

/// The standard library and newer versions of `rand` call this. Older C libraries lack it.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    // SAFETY: the arguments are those of the system call.
    unsafe { syscall(libc::SYS_getrandom, buffer as usize, length, flags as usize, 0, 0, 0) as isize }
}

/// Every panic begins to unwind here. tokio's own way to learn of panics, `unhandled_panic`, aborts the
/// process if the destructor of a task wakes another one.
#[unsafe(export_name = "_Unwind_RaiseException")]
unsafe extern "C-unwind" fn unwind(exception: *mut c_void) -> c_int {
    type Unwind = unsafe extern "C-unwind" fn(*mut c_void) -> c_int;
    static FOUND: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
    panics::set_unwound(true);
    // SAFETY: libgcc has a function with this name and this argument.
    unsafe {
        std::mem::transmute::<*mut c_void, Unwind>(look_up(&FOUND, c"_Unwind_RaiseException"))(exception)
    }
}

fn real_syscall(number: c_long, [a, b, c, d, e, f]: [usize; 6]) -> c_long {
    real!(syscall(number: c_long, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> c_long)
}

replace! {
    /// Older versions of `rand` call `getrandom` in this way. Locks and channels wait in `futex`.
    fn syscall(number: c_long, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> c_long {
        match number {
            // SAFETY: the caller owns the buffer `a` of length `b`.
            libc::SYS_getrandom => unsafe { fill(a as *mut c_void, b) }.map(|()| b as c_long),
            // SAFETY: the arguments are those of the system call.
            libc::SYS_futex => unsafe { waits::futex(a, b as c_int, c as u32, d as *const libc::timespec) },
            libc::SYS_fcntl => locks::refuse_range(a as c_int, b as c_int),
            // SAFETY: the arguments are those of the system call.
            _ => unsafe {
                real_files::calls::system_call(number, [a, b, c, d, e], || real_syscall(number, [a, b, c, d, e, f]))
            },
        }
    }

    /// All clocks of a simulated server show the same time.
    fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
        let now = std::time::Duration::from_nanos(system::clock()?);
        // SAFETY: the caller owns the memory for the time.
        unsafe { time.write(libc::timespec { tv_sec: now.as_secs() as _, tv_nsec: now.subsec_nanos() as _ }) };
        Some(0)
    }

    /// A simulated server has one processor, so that it has the same threads on every computer. So has
    /// its code while the checks call it, whether or not the simulator's thread has found a core to be pinned to.
    fn sched_getaffinity(process: libc::pid_t, size: usize, processors: *mut libc::cpu_set_t) -> c_int {
        system::clock().filter(|_| 0 < size)?;
        // SAFETY: the caller owns a set of this size.
        let bits = unsafe { slice::from_raw_parts_mut(processors.cast::<u8>(), size) };
        bits.fill(0);
        bits[0] = 1;
        Some(0)
    }
}
