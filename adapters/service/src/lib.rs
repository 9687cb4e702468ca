//! Runs an unchanged service, such as etcd, in the simulator.
//!
//! This crate is internal to wavetank, and changes without notice.
//!
//! Each start of a server is a real process, and a crash kills it. The Go package `wavetank/service`
//! catches the system calls of that process, or for any other executable, [`wavetank_loader`] does. They are
//! forwarded to this crate, which answers them with [`wavetank_linux`], and makes the process one more
//! [`Process`](wavetank_process::Process) of the simulator.
//!
//! Only the `wavetank` command uses this crate, and its interface may change in any version.

#![expect(missing_docs, reason = "the crate is internal, and obvious names need none")]

mod parts;
mod costs;
pub mod coverage;
mod debugger;
mod assertions;
mod declaration;
mod start;
mod messages;
mod linux;
mod running;
mod log;
mod standalone;
mod process;
mod go;
mod binary;

pub use {
    binary::{BinaryService, FileHash, ServiceFile},
    costs::advice_on_cost,
    declaration::Problem,
    go::GoService,
    wavetank_linux::{Capture, EPOCH},
};
