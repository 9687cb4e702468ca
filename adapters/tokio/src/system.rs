//! What libraries ask of the operating system: the time (`std::time::Instant`), random numbers
//! (`HashMap`, `rand::thread_rng`), and threads. On the threads of simulated servers, the time is that
//! of the server, random numbers follow from the run's seed, and there are no more threads.
//!
//! A program's own functions take precedence over those of the C library with the same names. So the
//! functions below serve every library in a test. On all other threads, they call the C library.
//!
//! This works on Linux with glibc. On other systems, the functions are missing, and a server must
//! neither read the clock nor take random numbers, except through tokio.

#![expect(unsafe_code, reason = "these functions have the signatures of C")]

use std::cell::Cell;

#[derive(Clone, Copy)]
struct Simulated {
    /// The time on the server's clock, in nanoseconds.
    now: u64,
    /// The state of the generator.
    random: u64,
    /// Whether a library has tried to start a thread.
    wants_thread: bool,
}

thread_local! {
    /// `None` on all threads but those of simulated servers.
    static SIMULATED: Cell<Option<Simulated>> = const { Cell::new(None) };
}

/// Turns this thread into that of a simulated server, whose random numbers follow from `seed`.
pub(crate) fn simulate(seed: u64) {
    SIMULATED.set(Some(Simulated { now: 0, random: seed, wants_thread: false }));
}

/// Sets the clock of this thread.
pub(crate) fn set_clock(now: u64) {
    SIMULATED.set(SIMULATED.get().map(|simulated| Simulated { now, ..simulated }));
}

/// Whether a library has tried to start a thread on this thread.
pub(crate) fn wants_thread() -> bool {
    SIMULATED.get().is_some_and(|simulated| simulated.wants_thread)
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod linux {
    use std::{
        ffi::{CStr, c_int, c_long, c_uint, c_void},
        mem::transmute,
        slice,
        sync::atomic::{AtomicPtr, Ordering},
    };

    use super::SIMULATED;

    /// Fills a buffer with the next random numbers of a simulated server (SplitMix64). Returns `false`
    /// on other threads.
    unsafe fn fill(buffer: *mut c_void, length: usize) -> bool {
        let Some(mut simulated) = SIMULATED.get() else { return false };
        if length != 0 {
            // SAFETY: the caller owns a buffer of this length.
            for part in unsafe { slice::from_raw_parts_mut(buffer.cast::<u8>(), length) }.chunks_mut(8) {
                simulated.random = simulated.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
                let mixed = (simulated.random ^ simulated.random >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
                let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
                part.copy_from_slice(&(mixed ^ mixed >> 31).to_le_bytes()[..part.len()]);
            }
        }
        SIMULATED.set(Some(simulated));
        true
    }

    /// The function of the C library with this name. It is looked up once.
    fn real(found: &AtomicPtr<c_void>, name: &CStr) -> *mut c_void {
        if found.load(Ordering::Relaxed).is_null() {
            // SAFETY: the name ends with a zero.
            let function = unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) };
            assert!(!function.is_null(), "{name:?} is not found: link the C library dynamically");
            found.store(function, Ordering::Relaxed);
        }
        found.load(Ordering::Relaxed)
    }

    /// Replaces `getrandom(2)`, which the standard library and newer versions of `rand` call.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
        // SAFETY: the arguments are those of the system call.
        unsafe { syscall(libc::SYS_getrandom, buffer as usize, length, flags as usize, 0, 0, 0) as isize }
    }

    /// Replaces `syscall(2)`, through which older versions of `rand` call `getrandom`. The C function
    /// takes up to six arguments. In registers that were not set, it gets what is there.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn syscall(
        number: c_long,
        a: usize,
        b: usize,
        c: usize,
        d: usize,
        e: usize,
        f: usize,
    ) -> c_long {
        type Syscall = unsafe extern "C" fn(c_long, usize, usize, usize, usize, usize, usize) -> c_long;
        static REAL: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
        // SAFETY: the caller of `getrandom` owns the buffer `a` of length `b`.
        if number == libc::SYS_getrandom && unsafe { fill(a as *mut c_void, b) } {
            return b as c_long;
        }
        // SAFETY: the C library has a function with this name and these arguments.
        unsafe { transmute::<*mut c_void, Syscall>(real(&REAL, c"syscall"))(number, a, b, c, d, e, f) }
    }

    /// Replaces `clock_gettime(2)`. All clocks of a simulated server show the same time.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
        type ClockGettime = unsafe extern "C" fn(libc::clockid_t, *mut libc::timespec) -> c_int;
        static REAL: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
        let Some(simulated) = SIMULATED.get() else {
            // SAFETY: the C library has a function with this name and these arguments.
            return unsafe {
                transmute::<*mut c_void, ClockGettime>(real(&REAL, c"clock_gettime"))(clock, time)
            };
        };
        let (seconds, rest) = (simulated.now / 1_000_000_000, simulated.now % 1_000_000_000);
        // SAFETY: the caller owns the memory for the time.
        unsafe { time.write(libc::timespec { tv_sec: seconds as _, tv_nsec: rest as _ }) };
        0
    }

    /// Replaces `pthread_create(3)`. Threads would run beside the simulation.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn pthread_create(
        thread: *mut libc::pthread_t,
        attributes: *const libc::pthread_attr_t,
        start: extern "C" fn(*mut c_void) -> *mut c_void,
        argument: *mut c_void,
    ) -> c_int {
        type PthreadCreate = unsafe extern "C" fn(
            *mut libc::pthread_t,
            *const libc::pthread_attr_t,
            extern "C" fn(*mut c_void) -> *mut c_void,
            *mut c_void,
        ) -> c_int;
        static REAL: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
        if let Some(simulated) = SIMULATED.get() {
            SIMULATED.set(Some(super::Simulated { wants_thread: true, ..simulated }));
            return libc::EAGAIN;
        }
        let real = real(&REAL, c"pthread_create");
        // SAFETY: the C library has a function with this name and these arguments.
        unsafe { transmute::<*mut c_void, PthreadCreate>(real)(thread, attributes, start, argument) }
    }
}
