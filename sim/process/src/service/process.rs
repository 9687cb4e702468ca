//! What the simulator exchanges with the process of a service, besides its inputs and outputs.
//!
//! Instructions are not inputs, because they are not events of the run and do not enter its hash.
//! Notices are not outputs, because they take effect before the messages of the same input.

use super::{Instruction, Notice, Pending, Remains, Status};
use crate::logging::Line;

/// The additional interface of a service's [`Process`](crate::Process).
pub trait ServiceProcess {
    /// Returns the last status that the service has reported.
    fn status(&self) -> Option<Status> {
        None
    }

    /// Gives an instruction to the process.
    fn instruct(&mut self, _instruction: Instruction) {}

    /// Takes the [notices](crate::Context::pending) of the last input.
    fn take_notices(&mut self) -> Vec<Pending<Notice>> {
        Vec::new()
    }

    /// Takes the lines that the service has logged during the last input.
    fn take_log(&mut self) -> Vec<Pending<Line>> {
        Vec::new()
    }

    /// Returns `true` if a sync blocks neither the process nor its later outputs. The n-th sync of the
    /// process, counted from 1, is then answered by an [`Input::Disk`](crate::Input::Disk) with the id n.
    fn syncs_in_background(&self) -> bool {
        false
    }

    /// Returns `true` if a process with background syncs blocks on its `nth` sync nevertheless. It
    /// then gets no input for that sync.
    fn waits_for_sync(&self, _nth: u64) -> bool {
        false
    }

    /// Returns what the peers notice of the end of this process. This is called when it is killed, is
    /// stopped or halts, but not at a power loss.
    fn remains(&self) -> Option<Remains> {
        None
    }

    /// Returns what has gone wrong since the service last answered a request.
    fn last_error(&self) -> Option<&LastError> {
        None
    }
}

/// Something that does not fail a run, but may explain why a service does not recover.
#[derive(Clone, Debug)]
pub enum LastError {
    /// The process has exited as expected, after this log line.
    Exit(String),
    /// A function in the user's file has returned an error.
    Call(String),
}
