//! The reasons why a server cannot continue: its code panicked, or it used something that is not
//! simulated.

use std::{
    cell::Cell,
    panic::{self, AssertUnwindSafe},
    thread,
};

use wavetank_process::{Abort, CrashInfo};

use crate::{caller::caller, system};

/// What ends a run.
#[derive(Debug)]
pub(crate) enum Fatal {
    /// A bug of the Raft. Its report follows "n1 runs".
    Crash(Box<CrashInfo>),
    /// A limitation of wavetank. The message follows the server's name, as in "n1 opens a socket".
    Unsupported(String),
}

impl Fatal {
    /// Refuses what the running function does, and says what to do instead.
    pub(crate) fn unsupported(deed: &str, advice: &str) -> Self {
        Self::Unsupported(format!("{deed} in {}. {advice}", caller()))
    }

    /// Tells the simulator. Only its own thread may call this.
    pub(crate) fn report(self) -> ! {
        match self {
            Self::Crash(crash) => Abort::Crash(crash).raise(),
            Self::Unsupported(words) => Abort::Unsupported(words).raise(),
        }
    }
}

/// Ends the run if a compiler flag is missing. Without `tokio_unstable`, tasks are not [ordered](crate::order), so
/// bugs would pass. Without `rustix_use_libc`, some crates bypass the simulated disk.
///
/// This is no compile error, because documentation and linters are often built with other flags.
pub(crate) fn require_flags() {
    if !cfg!(all(tokio_unstable, rustix_use_libc)) {
        let words = "was compiled without `--cfg tokio_unstable --cfg rustix_use_libc`. Add these flags to \
            `build.rustflags` in .cargo/config.toml. If you set `RUSTFLAGS`, add them there instead";
        Fatal::Unsupported(words.to_owned()).report();
    }
}

/// What happens when the simulator's own thread starts another one in `Application::open`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Starts {
    Allowed,
    Happened,
    Refused,
}

thread_local! {
    /// `None` outside `Application::open`.
    static OPENING: Cell<Option<Starts>> = const { Cell::new(None) };
    /// Whether the simulator's thread runs code of the application.
    static IS_WATCHING: Cell<bool> = const { Cell::new(false) };
    /// Whether that code has started this thread, directly or through other threads.
    static IS_BACKGROUND: Cell<bool> = const { Cell::new(false) };
    /// The first thing that was refused to that code.
    static REFUSED: Cell<Option<Fatal>> = const { Cell::new(None) };
}

/// Runs code of the application on the simulator's thread. Also returns what was refused to it.
pub(crate) fn try_watching<R>(code: impl FnOnce() -> R) -> (thread::Result<R>, Option<Fatal>) {
    let was_watching = IS_WATCHING.replace(true);
    let ended = panic::catch_unwind(AssertUnwindSafe(code));
    IS_WATCHING.set(was_watching);
    (ended, REFUSED.take())
}

/// Runs code of the application on the simulator's thread.
///
/// # Panics
/// When the code panics, or something was refused to it. The refusal may be the cause of that panic, so it
/// is reported instead.
pub(crate) fn watching<R>(code: impl FnOnce() -> R) -> R {
    let (ended, refused) = try_watching(code);
    if let Some(fatal) = refused {
        // The result may be a storage, whose destructor must be watched too.
        _ = try_watching(|| drop(ended));
        fatal.report();
    }
    ended.unwrap_or_else(|payload| panic::resume_unwind(payload))
}

/// Calls `Application::open` on the simulator's thread. It may start threads once, for example for
/// the logger of the whole process. If it has done so, it is called again, to check that it does
/// not start threads every time. The caller must be [`watching`].
pub(crate) fn while_opening<R>(open: impl Fn() -> R) -> R {
    OPENING.set(Some(Starts::Allowed));
    let mut opened = panic::catch_unwind(AssertUnwindSafe(&open));
    if OPENING.replace(Some(Starts::Refused)) == Some(Starts::Happened) {
        opened = panic::catch_unwind(AssertUnwindSafe(|| {
            drop(opened);
            open()
        }));
    }
    OPENING.set(None);
    opened.unwrap_or_else(|payload| panic::resume_unwind(payload))
}

pub(crate) fn is_opening() -> bool {
    OPENING.get().is_some()
}

pub(crate) fn is_watching() -> bool {
    IS_WATCHING.get()
}

/// Watched code has started this thread.
pub(crate) fn begin_in_background() {
    IS_BACKGROUND.set(true);
}

/// Whether watched code has started this thread. It belongs to no server and no run, like that of a logger.
pub(crate) fn is_background() -> bool {
    IS_BACKGROUND.get() && !system::is_simulated()
}

/// Ends the run once the [watched code](try_watching) has returned.
pub(crate) fn refuse_while_watching(fatal: Fatal) {
    REFUSED.set(REFUSED.take().or(Some(fatal)));
}

/// This thread is about to start another one. Returns whether that is refused, because it is in
/// `Application::open`.
pub(crate) fn refuses_thread() -> bool {
    let is_refused = OPENING.get() == Some(Starts::Refused);
    if is_refused {
        let advice =
            "`Application::open` is also used to read disk copies. Start threads in `Application::start`";
        refuse_while_watching(Fatal::unsupported("starts a thread", advice));
    } else if is_opening() {
        OPENING.set(Some(Starts::Happened));
    }
    is_refused
}
