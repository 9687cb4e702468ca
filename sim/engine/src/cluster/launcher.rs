//! Lets the caller of a run start the processes of its servers, for example to watch their inputs and outputs.
//!
//! A launcher is only consulted when a process starts, so it costs other runs nothing for each event. It does not
//! see the processes of [trials](super::trial), or those that read a disk for the checks.

use std::{cell::RefCell, rc::Rc};

use wavetank_process::{Abort, Boot, Process};

use super::{
    implementation::Implementation,
    panics::{self, Panic},
};
use crate::environment::time::Span;

/// Is called in the place of [`Implementation::boot`].
pub type Launcher = Rc<dyn Fn(&dyn Implementation, Boot, Span) -> Box<dyn Process>>;

thread_local! {
    static CURRENT: RefCell<Option<Launcher>> = const { RefCell::new(None) };
}

/// Restores the outer launcher when it is dropped, also after a panic.
pub(super) struct Outer(Option<Launcher>);

impl Drop for Outer {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// Does `work`, in which this launcher starts the processes of the current thread.
pub fn with_launcher<T>(launcher: Launcher, work: impl FnOnce() -> T) -> T {
    let _outer = Outer(CURRENT.replace(Some(launcher)));
    work()
}

/// Removes the launcher until the result is dropped.
pub(super) fn suspend() -> Outer {
    Outer(CURRENT.take())
}

pub(super) fn launch(program: &dyn Implementation, boot: Boot, tick: Span) -> Box<dyn Process> {
    match CURRENT.with_borrow(Clone::clone) {
        Some(launcher) => launcher(program, boot, tick),
        None => program.boot(boot, tick),
    }
}

/// Why a process that is not part of a run has ended.
#[derive(Clone, Debug)]
pub struct Crash {
    /// The check that a run would have violated.
    pub check: String,
    pub message: String,
    /// `None` if Rust code has panicked.
    pub abort: Option<Abort>,
}

/// Calls a process that is not part of a run.
///
/// # Errors
/// Returns its crash, which is not printed.
pub fn catch_crash<T>(call: impl FnOnce() -> T) -> Result<T, Box<Crash>> {
    panics::catch_nested(call).map_err(|panic| {
        let check = panic.check().to_owned();
        let message = panic.message_for("it");
        let abort = match panic {
            Panic::Aborted(abort) => Some(abort),
            Panic::InRust { .. } => None,
        };
        Box::new(Crash { check, message, abort })
    })
}
