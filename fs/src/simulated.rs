//! The simulator's interface to the files of a simulated server.
//!
//! Blocking code runs to completion immediately, and its file operations are then replayed one by
//! one in virtual time. A message that the code sent between two operations is released between
//! them. The process sends and receives nothing else until the last operation has completed, and a
//! crash between two operations discards the remaining ones. This way, a process does not need its
//! own thread or stack.
//!
//! The drawback is that such code only ever reads back the data it has written. The only disk fault
//! it can observe is a failed sync, because that outcome is decided at the time of the call. A
//! power loss can still tear the data it has written.

pub mod metadata;
#[doc(hidden)] // For the simulator and its model of Linux.
pub mod disk;
pub mod file;
pub mod folder;

use std::{cell::RefCell, io, rc::Rc};

use crate::disk::Operation;
use disk::Files;

thread_local! {
    /// The files of the process that runs on this thread, if it is simulated.
    static CURRENT: RefCell<Option<Rc<RefCell<Files>>>> = const { RefCell::new(None) };
}

/// While this value exists, a process runs. When it is dropped, also by a panic, the process that
/// ran before continues.
struct Entered {
    before: Option<Rc<RefCell<Files>>>,
}

impl Drop for Entered {
    #[inline]
    fn drop(&mut self) {
        CURRENT.replace(self.before.take());
    }
}

/// Runs `process` with `files` as the current thread's file system.
pub fn enter<R>(files: &Rc<RefCell<Files>>, process: impl FnOnce() -> R) -> R {
    let _entered = Entered { before: CURRENT.replace(Some(Rc::clone(files))) };
    process()
}

/// Replaces the current thread's files and returns the previous ones. This lets the threads of a
/// multi-threaded process hand the files to each other as they take turns.
pub fn switch(files: Option<Rc<RefCell<Files>>>) -> Option<Rc<RefCell<Files>>> {
    CURRENT.replace(files)
}

/// Returns the number of file operations that the current process has performed so far.
pub fn count_operations() -> u64 {
    CURRENT.with_borrow(|files| files.as_ref().map_or(0, |files| files.borrow().count_operations()))
}

/// Takes the current process's next pending operation, provided that it is among the first `count`
/// operations.
pub fn take_operation(count: u64) -> Option<Operation> {
    current()?.borrow_mut().take_operation(count)
}

/// Returns the files of the current process, if it is simulated.
pub fn current() -> Option<Rc<RefCell<Files>>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Whether files that are opened on this thread are simulated.
fn is_entered() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// Does something on the disk of the running process, or on the real one if none is simulated.
fn on_either<R>(
    real: impl FnOnce() -> io::Result<R>,
    simulated: impl FnOnce(&mut Files) -> io::Result<R>,
) -> io::Result<R> {
    if is_entered() { with_files(simulated) } else { real() }
}

/// Calls `action` with the files of the running process.
fn with_files<R>(action: impl FnOnce(&mut Files) -> io::Result<R>) -> io::Result<R> {
    CURRENT.with_borrow(|files| match files {
        Some(files) => action(&mut files.borrow_mut()),
        // For example, a buffer that is dropped after its process has ended still tries to write.
        None => Err(io::Error::other("the process that opened this file has exited")),
    })
}
