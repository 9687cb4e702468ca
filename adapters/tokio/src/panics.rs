//! Notes the panics of a server's tasks. tokio catches them, so the other tasks would go on without
//! the one that has ended.
//!
//! Only a panic hook learns the place of a panic. A process has one hook, and a Raft may replace it.
//! So ours installs itself again when it is dropped.

use std::{
    any::Any,
    cell::{Cell, RefCell},
    panic::{self, PanicHookInfo},
    sync::Once,
    thread,
};

pub(crate) type AnyHook = Box<dyn Fn(&PanicHookInfo<'_>) + Send + Sync>;

thread_local! {
    /// What to call after a panic. `None` on all threads but those of servers.
    static AFTER_PANIC: Cell<Option<fn()>> = const { Cell::new(None) };
    /// The first panic on this thread that was not taken yet.
    static FIRST: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// From now on, panics on this thread are noted instead of printed, and `after_panic` is called.
pub(crate) fn watch(after_panic: fn()) {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| Hook::install(panic::take_hook()));
    AFTER_PANIC.set(Some(after_panic));
}

/// Notes a panic, unless there was an earlier one. That one is the cause.
pub(crate) fn note(payload: &dyn Any, place: &str) {
    let text = payload.downcast_ref::<&str>().copied();
    let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str)).unwrap_or("no message");
    FIRST.with_borrow_mut(|first| {
        first.get_or_insert_with(|| format!("a task that panicked at {place}: {text}"));
    });
}

/// Whether there is a panic to take.
pub(crate) fn is_noted() -> bool {
    FIRST.with_borrow(Option::is_some)
}

/// Takes the description of the first panic since the last call.
pub(crate) fn take() -> Option<String> {
    FIRST.take()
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
        if let Some(after_panic) = AFTER_PANIC.get() {
            let place = info.location().map_or_else(|| "an unknown place".to_owned(), ToString::to_string);
            note(info.payload(), &place);
            after_panic();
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
        let is_server = AFTER_PANIC.get().is_some();
        match self.previous.take() {
            // The hook of a simulated server is not meant for the threads of the test.
            Some(previous) if is_server => Self::install(previous),
            _ => Self::install(panic::take_hook()),
        }
    }
}
