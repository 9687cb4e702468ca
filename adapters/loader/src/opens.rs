//! Starts ordinary programs, and reports which files they and their descendants open.
//!
//! A result belongs to a build, and that includes the files that a program reads by itself. Only the kernel sees them
//! in every language. So one thread has a seccomp filter that holds up each call which opens a file, and the programs
//! that this thread starts inherit it. A second thread reads the path, and lets the call continue. See
//! `seccomp_unotify(2)`.
//!
//! Invariant: the filter refuses no call, although a signal can interrupt one while it is held, as on a network file
//! system. It cannot be removed, and its calls fail without the second thread, so both threads run until this process
//! ends.

#[cfg(target_os = "linux")]
mod seccomp;
#[cfg(target_os = "linux")]
mod calls;

use std::{
    collections::BTreeSet,
    io, mem,
    path::{Path, PathBuf},
    process::{Child, Command},
    sync::{LazyLock, Mutex, MutexGuard, PoisonError, mpsc},
};

/// The absolute paths of files, with their links unresolved.
#[derive(Debug)]
pub struct Opened {
    /// Regular files that were opened for reading.
    pub read: BTreeSet<PathBuf>,
    /// Those that were opened for writing, or replaced by a rename.
    pub written: BTreeSet<PathBuf>,
}

impl Opened {
    const NONE: Self = Self { read: BTreeSet::new(), written: BTreeSet::new() };
}

/// A program to start, and where to send the result.
type Request = (Command, mpsc::Sender<io::Result<Child>>);

static OPENED: Mutex<Opened> = Mutex::new(Opened::NONE);

/// The way to the thread with the filter. `None` if the system has refused that.
static STARTER: LazyLock<Option<mpsc::Sender<Request>>> = LazyLock::new(start_threads);

fn opened() -> MutexGuard<'static, Opened> {
    OPENED.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(not(target_os = "linux"))]
fn start_threads() -> Option<mpsc::Sender<Request>> {
    None
}

#[cfg(target_os = "linux")]
fn start_threads() -> Option<mpsc::Sender<Request>> {
    use std::thread;

    let (starter, requests) = mpsc::channel::<Request>();
    let (send_listener, listeners) = mpsc::channel();
    let start_programs = move || {
        let Ok(listener) = seccomp::Listener::filter_this_thread(&calls::numbers()) else { return };
        _ = send_listener.send(listener);
        for (mut command, result) in requests {
            _ = result.send(command.spawn());
        }
    };
    thread::Builder::new().spawn(start_programs).ok()?;
    let listener = listeners.recv().ok()?;
    thread::Builder::new().spawn(move || listener.serve(note)).ok()?;
    Some(starter)
}

#[cfg(target_os = "linux")]
fn note(call: &seccomp::HeldCall) {
    let Some(access) = calls::Access::of(call) else { return };
    // Most attempts are searches along a path, and fail.
    if access.reads && access.path.is_file() {
        opened().read.insert(access.path.clone());
    }
    if access.writes {
        opened().written.insert(access.path);
    }
}

/// Starts a program whose files are reported. It cannot gain privileges, as `sudo` would.
///
/// # Errors
/// Returns an error if the program cannot be started, or the system has no such filters.
pub fn spawn(command: Command) -> io::Result<Child> {
    let unsupported = || io::Error::from(io::ErrorKind::Unsupported);
    let (send_result, result) = mpsc::channel();
    STARTER.as_ref().ok_or_else(unsupported)?.send((command, send_result)).map_err(|_| unsupported())?;
    result.recv().map_err(|_| unsupported())?
}

/// Returns the files that were opened since the last call.
pub fn take() -> Opened {
    mem::replace(&mut opened(), Opened::NONE)
}

/// Tries whether this system reports files. It needs Linux 5.5, and a sandbox may forbid it.
pub fn is_available() -> bool {
    const SHELL: &str = "/bin/sh";
    let mut reader = Command::new(SHELL);
    reader.args(["-c", &format!(": < {SHELL}")]).stderr(std::process::Stdio::null());
    let has_read = spawn(reader).and_then(|mut child| child.wait()).is_ok_and(|status| status.success());
    has_read && opened().read.remove(Path::new(SHELL))
}
