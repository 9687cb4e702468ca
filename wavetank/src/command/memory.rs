//! Terminates a command that uses too much memory, printing a message and exiting with the
//! "inconclusive" code.
//!
//! The simulator enforces the memory limit for random runs, because it knows their seeds. This
//! module covers all other work, such as reading and checking files.

#![expect(
    clippy::disallowed_methods,
    reason = "memory usage is polled in real time, outside of any simulation"
)]

use std::{
    io::{self, Write as _},
    process,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicBool},
    thread,
    time::Duration,
};

use signal_hook::{consts::SIGABRT, flag};

use wavetank_sim::{
    limits::memory::MemoryLimit,
    random::run::{self, Inconclusive, Verdict},
};

use super::{exit::Exit, mistake::Mistake, render::Object};

/// The outcome of the command so far.
static SO_FAR: Mutex<Exit> = Mutex::new(Exit::Passed);

/// Remembers an outcome that was printed, in case memory runs out later.
pub(super) fn note(exit: Exit) {
    let mut so_far = SO_FAR.lock().unwrap_or_else(PoisonError::into_inner);
    *so_far = exit.max(*so_far);
}

/// The time between two measurements. A process can allocate about 100 MB in this time.
const INTERVAL: Duration = Duration::from_millis(50);

/// Makes the command end as inconclusive when the system refuses it memory; the standard library
/// prints the message. This may only be used for work that runs no code of users, since such code
/// may abort for other reasons.
///
/// # Errors
/// When the operating system does not support it.
pub(super) fn end_when_refused() -> Result<(), Mistake> {
    let always = Arc::new(AtomicBool::new(true));
    flag::register_conditional_shutdown(SIGABRT, u8::from(Exit::Inconclusive).into(), always)
        .map_err(|source| Mistake::without_signals(&source))?;
    Ok(())
}

/// Ends the command as soon as it exceeds its memory limit, with a message. With `json`, the
/// message is also written to standard output.
pub(super) fn watch(json: bool) {
    let limit = MemoryLimit::find();
    // If no thread can be started, memory is not watched.
    _ = thread::Builder::new().name("memory".to_owned()).spawn(move || {
        loop {
            thread::sleep(INTERVAL);
            if !run::is_any_under_way()
                && let Some(excess) = limit.excess()
            {
                end(&excess, json);
            }
        }
    });
}

fn end(excess: &str, json: bool) {
    let advice = "use a smaller input, or raise the limit with WAVETANK_MEMORY_MIB";
    Mistake::with_advice(format!("{excess}, so there is no verdict"), advice).report();
    if json {
        let verdict = Verdict::Inconclusive(Inconclusive::Interrupted.because(excess));
        let line =
            serde_json::to_string(&Object::default().with_verdict(&verdict)).expect("a verdict is data");
        _ = writeln!(io::stdout(), "{line}");
    }
    let so_far = *SO_FAR.lock().unwrap_or_else(PoisonError::into_inner);
    process::exit(u8::from(so_far.max(Exit::Inconclusive)).into());
}
