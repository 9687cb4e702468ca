//! Handles signals such as Ctrl-C. The first signal stops long-running work, even in the middle of
//! a run, and the command prints the results so far. A later signal exits immediately.
//!
//! A single request to stop often arrives as several signals. For example, `timeout` signals the
//! command and then its process group, and closing a terminal triggers a signal from both the
//! terminal and the shell. Signals that arrive within one second are therefore treated as one.

use std::{
    ffi::c_int,
    fs,
    io::Write as _,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use signal_hook::{consts, iterator::Signals, low_level};

use wavetank_sim::limits::{cutoff::Cutoff, stopwatch::Stopwatch};

use super::mistake::Mistake;

/// The signals that end a command.
const SIGNALS: &[c_int] = &[
    consts::SIGINT,
    consts::SIGTERM,
    #[cfg(unix)]
    consts::SIGHUP,
];

/// Signals within this time of the first belong to the same request.
const ONE_WISH: Duration = Duration::from_secs(1);

/// Whether a signal has arrived.
#[derive(Clone, Debug, Default)]
pub(super) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    /// Begins to watch for signals.
    ///
    /// # Errors
    /// When the operating system does not support it.
    pub(super) fn watch() -> Result<Self, Mistake> {
        let interrupt = Self::default();
        // Shells make background processes ignore Ctrl-C. If such a process still receives the
        // signal, it was sent on purpose.
        let is_meant = |signal: &c_int| *signal == consts::SIGINT || !is_ignored(*signal);
        let signals = SIGNALS.iter().copied().filter(is_meant).collect::<Vec<_>>();
        let mut signals = Signals::new(signals).map_err(|source| Mistake::without_signals(&source))?;
        let has_come = Arc::clone(&interrupt.0);
        let watch = move || {
            let mut first = None::<Stopwatch>;
            for signal in signals.forever() {
                if !has_come.swap(true, Ordering::Relaxed) {
                    // If standard error is closed, there is nowhere to report it.
                    let notice = "interrupted: printing the results so far. Interrupt again to exit now";
                    _ = writeln!(anstream::stderr(), "{notice}");
                }
                if first.get_or_insert_with(Stopwatch::start).elapsed() >= ONE_WISH {
                    // Shells also report a signal as 128 plus its number.
                    low_level::exit(128 + signal);
                }
            }
        };
        thread::Builder::new()
            .name("signals".to_owned())
            .spawn(watch)
            .map_err(|source| Mistake::without_signals(&source))?;
        Ok(interrupt)
    }

    /// Whether a signal has arrived.
    pub(super) fn has_come(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Due once a signal has arrived, or this time has passed from now on.
    pub(super) fn cutoff(&self, time: Option<Duration>) -> Cutoff {
        let interrupt = self.clone();
        let signal = Cutoff::when(move || interrupt.has_come());
        match time {
            Some(time) => signal.or(&Cutoff::after(time)),
            None => signal,
        }
    }

    /// Why such a cutoff is due.
    pub(super) fn reason(&self) -> &'static str {
        if self.has_come() { "the command was interrupted" } else { "the time limit was reached" }
    }
}

/// Whether the parent process has set this signal to be ignored, as `nohup` does for a closed
/// terminal. Only Linux reports this.
fn is_ignored(signal: c_int) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|set| u64::from_str_radix(set.trim(), 16).ok()).unwrap_or(0);
    ignored >> (signal - 1) & 1 == 1
}
