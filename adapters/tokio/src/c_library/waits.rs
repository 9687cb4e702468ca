//! The C functions that start threads or block. A thread of a server that blocks [yields to the next
//! thread](crate::threads) or to the simulator, and its timeout is measured on the server's clock.

use std::{
    cell::Cell,
    collections::BTreeMap,
    ffi::{c_int, c_long, c_void},
    io,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering},
    },
};

use libc::{pthread_attr_t, pthread_t, timespec};
use wavetank_process::logging;

use super::{fail, refuse};
use crate::{
    fatal, panics,
    system::{self, lock},
    threads::{self, Member},
};

type Start = extern "C" fn(*mut c_void) -> *mut c_void;

/// For each thread of a server that may still be joined: whether it has ended.
static ENDINGS: Mutex<BTreeMap<pthread_t, Arc<AtomicBool>>> = Mutex::new(BTreeMap::new());

/// What a new thread needs.
struct Launch {
    member: Member,
    seed: u64,
    logs: bool,
    start: Start,
    argument: *mut c_void,
}

extern "C" fn launch(launch: *mut c_void) -> *mut c_void {
    // SAFETY: `start_member` has made this box, and given it away.
    let Launch { member, seed, logs, start, argument } = *unsafe { Box::from_raw(launch.cast::<Launch>()) };
    member.begin(seed);
    let run = || {
        let result = start(argument);
        panics::task_or_thread_ends();
        result
    };
    if !logs {
        return run();
    }
    let (result, lines) = logging::collect(run);
    threads::with_current(|thread| thread.log(lines));
    result
}

/// Starts a thread that waits for its turn. Returns 0, or the number of an error.
unsafe fn start_member(thread: *mut pthread_t, attributes: *const pthread_attr_t, new: Launch) -> c_int {
    let ending = new.member.ending();
    let start: Start = launch;
    let argument = Box::into_raw(Box::new(new)).cast::<c_void>();
    let error = real!(pthread_create(
        thread: *mut pthread_t, attributes: *const pthread_attr_t, start: Start, argument: *mut c_void
    ) -> c_int);
    if error == 0 {
        // SAFETY: the C library has just written the thread's id there.
        lock(&ENDINGS).insert(unsafe { *thread }, ending);
    } else {
        // SAFETY: no thread has got the box.
        unsafe { Box::from_raw(argument.cast::<Launch>()) }.member.withdraw();
    }
    error
}

/// What a thread needs that is not simulated, but must not change a user's files.
struct Background {
    start: Start,
    argument: *mut c_void,
}

extern "C" fn launch_in_background(new: *mut c_void) -> *mut c_void {
    // SAFETY: `start_in_background` has made this box, and given it away.
    let Background { start, argument } = *unsafe { Box::from_raw(new.cast::<Background>()) };
    fatal::begin_in_background();
    start(argument)
}

/// Returns 0, or the number of an error.
unsafe fn start_in_background(
    thread: *mut pthread_t,
    attributes: *const pthread_attr_t,
    new: Background,
) -> c_int {
    let start: Start = launch_in_background;
    let argument = Box::into_raw(Box::new(new)).cast::<c_void>();
    let error = real!(pthread_create(
        thread: *mut pthread_t, attributes: *const pthread_attr_t, start: Start, argument: *mut c_void
    ) -> c_int);
    if error != 0 {
        // SAFETY: no thread has got the box.
        drop(unsafe { Box::from_raw(argument.cast::<Background>()) });
    }
    error
}

/// Waits in turns. `None` if neither another thread of the server nor its clock could end the wait. The
/// caller then really waits, since it may need a lock that another simulation holds.
pub(super) fn wait(deadline: Option<u64>, condition: impl Fn() -> bool + Send + 'static) -> Option<()> {
    // A thread that has caught an unwind and goes on has not ended by it.
    if !std::thread::panicking() {
        panics::set_unwound(false);
    }
    let now = system::now()?;
    let needs_clock = deadline.is_some_and(|deadline| now < deadline);
    threads::with_current(|thread| {
        let needs_turns = needs_clock || thread.is_one_of_several();
        needs_turns.then(|| thread.wait(deadline, condition))
    })?
}

/// When a timeout ends on the server's clock. `None` on other threads, and without a timeout.
unsafe fn deadline(timeout: *const timespec, is_absolute: bool) -> Option<u64> {
    let now = system::now()?;
    // SAFETY: the caller passes a time, or null.
    let timeout = unsafe { timeout.as_ref() }?;
    let nanoseconds =
        (timeout.tv_sec as u64).saturating_mul(1_000_000_000).saturating_add(timeout.tv_nsec as u64);
    Some(if is_absolute { nanoseconds } else { now.saturating_add(nanoseconds) })
}

/// How long a lock in a `static` may be held by a thread that does not belong to the server.
const PATIENCE: timespec = timespec { tv_sec: 2, tv_nsec: 0 };

/// Really waits until the word at this address is no longer `expected`. Returns whether that was in time.
fn outwait(address: usize, expected: u32) -> bool {
    let number = libc::SYS_futex;
    let operation = libc::FUTEX_WAIT | libc::FUTEX_PRIVATE_FLAG;
    let timeout = &PATIENCE;
    let result = real!(syscall(number: c_long, address: usize, operation: c_int, expected: u32, timeout: &timespec) -> c_long);
    result == 0 || io::Error::last_os_error().kind() != io::ErrorKind::TimedOut
}

/// Whether this address belongs to a `static` of the program. All simulations share such a lock, so the
/// thread that holds it is usually none of the server's.
fn is_static(address: usize) -> bool {
    // The linker defines these.
    unsafe extern "C" {
        static __executable_start: u8;
        static _end: u8;
    }
    (&raw const __executable_start as usize..&raw const _end as usize).contains(&address)
}

/// `futex(2)`: waits while the word at this address is `expected`. Every user of a futex changes the word
/// before it wakes a thread, and expects to be woken for no reason.
pub(super) unsafe fn futex(
    address: usize,
    operation: c_int,
    expected: u32,
    timeout: *const timespec,
) -> Option<c_long> {
    let is_absolute = match operation & libc::FUTEX_CMD_MASK {
        libc::FUTEX_WAIT => false,
        libc::FUTEX_WAIT_BITSET => true,
        _ => return None,
    };
    if is_static(address) && timeout.is_null() {
        threads::with_current(Member::is_one_of_several).filter(|has_others| *has_others)?;
        if outwait(address, expected) {
            return Some(0);
        }
        refuse(
            "waits for a lock or condition in a `static`",
            "All servers would share it: give each server its own",
        );
    }
    // SAFETY: the word exists as long as a thread waits for it.
    let has_changed =
        move || unsafe { AtomicU32::from_ptr(address as *mut u32) }.load(Ordering::Relaxed) != expected;
    // SAFETY: the caller passes a time, or null.
    wait(unsafe { deadline(timeout, is_absolute) }, has_changed)?;
    Some(if has_changed() { 0 } else { fail(libc::ETIMEDOUT) })
}

/// How often the threads of servers have written to a descriptor.
static WRITES: AtomicU64 = AtomicU64::new(0);

/// A thread wakes one that waits in epoll by such a write.
pub(super) fn note_write() {
    if system::is_simulated() {
        WRITES.fetch_add(1, Ordering::Relaxed);
    }
}

/// The condition that something has happened which this instance of epoll watches. It is asked before
/// each turn, so it asks the kernel only after a write.
fn has_events(epoll: c_int) -> impl Fn() -> bool {
    let quiet_at = Cell::new(None);
    move || {
        let writes = Some(WRITES.load(Ordering::Relaxed));
        let mut watched = libc::pollfd { fd: epoll, events: libc::POLLIN, revents: 0 };
        // SAFETY: there is one element.
        let has_events = quiet_at.get() != writes && 0 < unsafe { libc::poll(&raw mut watched, 1, 0) };
        if !has_events {
            quiet_at.set(writes);
        }
        has_events
    }
}

replace! {
    fn pthread_create(thread: *mut pthread_t, attributes: *const pthread_attr_t, start: Start, argument: *mut c_void) -> c_int {
        if fatal::refuses_thread() {
            return Some(libc::EAGAIN);
        }
        if fatal::is_watching() || fatal::is_background() {
            // SAFETY: the arguments are the caller's.
            return Some(unsafe { start_in_background(thread, attributes, Background { start, argument }) });
        }
        threads::with_current(|parent| match parent.add_thread() {
            Ok(member) => {
                let seed = system::random().expect("this is a thread of a server");
                let new = Launch { member, seed, logs: parent.logs(), start, argument };
                // SAFETY: the arguments are the caller's.
                unsafe { start_member(thread, attributes, new) }
            }
            Err(fatal) => {
                parent.note(fatal);
                libc::EAGAIN
            }
        })
    }

    /// Waits in turns until the thread has ended. Then the C library has little left to wait for.
    fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
        let has_ended = lock(&ENDINGS).remove(&thread)?;
        wait(None, move || has_ended.load(Ordering::Relaxed));
        None
    }

    fn pthread_detach(thread: pthread_t) -> c_int {
        lock(&ENDINGS).remove(&thread);
        None
    }

    fn sched_yield() -> c_int {
        wait(None, || true).map(|()| 0)
    }

    fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
        // SAFETY: the caller passes a time.
        wait(Some(unsafe { deadline(time, false) }?), || false).map(|()| 0)
    }

    fn clock_nanosleep(clock: libc::clockid_t, flags: c_int, time: *const timespec, left: *mut timespec) -> c_int {
        // SAFETY: the caller passes a time.
        wait(Some(unsafe { deadline(time, flags == libc::TIMER_ABSTIME) }?), || false).map(|()| 0)
    }

    /// A thread that has outlived its server keeps the descriptors of its runtime.
    fn epoll_create1(flags: c_int) -> c_int {
        system::now()?;
        let descriptor = real!(epoll_create1(flags: c_int) -> c_int);
        // A runtime needs three.
        // SAFETY: this only asks.
        if descriptor < 0 || unsafe { libc::sysconf(libc::_SC_OPEN_MAX) } <= c_long::from(descriptor) + 3 {
            refuse("builds a runtime", threads::TOO_MANY_LEFT_OVER);
        }
        Some(descriptor)
    }

    /// A runtime with `enable_all` waits here. Without sockets, only another thread can wake it.
    fn epoll_wait(epoll: c_int, events: *mut libc::epoll_event, most: c_int, milliseconds: c_int) -> c_int {
        let now = system::now().filter(|_| milliseconds != 0)?;
        // A negative timeout never ends.
        let deadline = u64::try_from(milliseconds).ok().map(|milliseconds| now.saturating_add(milliseconds * 1_000_000));
        wait(deadline, has_events(epoll))?;
        // SAFETY: the arguments are the caller's.
        Some(unsafe { libc::epoll_wait(epoll, events, most, 0) })
    }
}
