//! Records panics in a server's tasks and threads. tokio catches panics, so the remaining tasks
//! would otherwise keep running without the one that panicked.
//!
//! The location of a panic is only available to the panic hook. A process has a single hook, which
//! the Raft may replace, so our hook reinstalls itself when it is dropped.

use std::{
    any::Any,
    cell::Cell,
    panic::{self, PanicHookInfo},
    sync::Once,
    thread,
};

use wavetank_process::CrashInfo;

use crate::{fatal::Fatal, system, threads};

pub(crate) type AnyHook = Box<dyn Fn(&PanicHookInfo<'_>) + Send + Sync>;

/// The panic messages of different tokio versions when `block_in_place` is called on a runtime
/// without workers. tokio has no error type for this.
const NO_WORKERS: [&str; 2] = [
    "can call blocking only when running on the multi-threaded runtime",
    "cannot call `block_in_place` from a `current_thread` runtime or from within a `LocalSet`",
];

thread_local! {
    static HAS_UNWOUND: Cell<bool> = const { Cell::new(false) };
    /// What to call after a panic on this thread.
    static AFTER_PANIC: Cell<fn()> = const { Cell::new(|| ()) };
}

/// From now on, panics on the threads of servers are noted instead of printed. After one on this
/// thread, `after_panic` is called.
pub(crate) fn watch(after_panic: fn()) {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| Hook::install(panic::take_hook()));
    AFTER_PANIC.set(after_panic);
}

/// Notes a panic of this thread.
fn note(payload: &dyn Any, place: &str) {
    let text = payload.downcast_ref::<&str>().copied();
    let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str)).unwrap_or("no message");
    let fatal = match NO_WORKERS.contains(&text) {
        true => Fatal::Unsupported(format!(
            "calls `block_in_place` at {place}. To allow this, set `Application::BLOCKS_IN_PLACE`"
        )),
        false => Fatal::Crash(Box::new(CrashInfo {
            report: format!("a task that panicked at {place}: {text}"),
            place: Some(place.to_owned()),
            error: text.lines().next().unwrap_or_default().to_owned(),
            ..CrashInfo::default()
        })),
    };
    threads::with_current(|thread| thread.note(fatal));
    AFTER_PANIC.get()();
}

/// Notes whether this thread has unwound in its present turn, or in that of a task.
pub(crate) fn set_unwound(has_unwound: bool) {
    HAS_UNWOUND.set(has_unwound);
}

/// A task or thread ends. If it has unwound, it has panicked.
pub(crate) fn task_or_thread_ends() {
    if HAS_UNWOUND.replace(false) {
        note_unless_seen();
    }
}

/// Notes a panic, which counts only if our hook has not seen it: a Raft may take the hook, keep it, and
/// never call it.
pub(crate) fn note_unless_seen() {
    note(&"no message", "a location known only to the Raft's own panic hook");
}

struct Hook {
    /// The hook for all other threads. `None` only while this one is dropped.
    previous: Option<AnyHook>,
}

impl Hook {
    fn install(previous: AnyHook) {
        let hook = Self { previous: Some(previous) };
        panic::set_hook(Box::new(move |info| hook.call(info)));
    }

    fn call(&self, info: &PanicHookInfo<'_>) {
        if system::is_simulated() {
            let place = info.location().map_or_else(|| "an unknown place".to_owned(), ToString::to_string);
            note(info.payload(), &place);
        } else if let Some(previous) = &self.previous {
            previous(info);
        }
    }
}

impl Drop for Hook {
    fn drop(&mut self) {
        // A thread that panics may not set a hook.
        if thread::panicking() {
            return;
        }
        match self.previous.take() {
            // The hook of a simulated server is not meant for the threads of the test.
            Some(previous) if system::is_simulated() => Self::install(previous),
            _ => Self::install(panic::take_hook()),
        }
    }
}
