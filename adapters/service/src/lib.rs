//! Runs an unchanged service, such as etcd, in the simulator.
//!
//! Each start of a server is a real process, and a crash kills it. The Go package `wavetank/service`
//! catches the system calls of that process, or for any other executable, [`wavetank_loader`] does. They are
//! forwarded to this crate, which answers them with [`wavetank_linux`], and makes the process one more
//! [`Process`](wavetank_process::Process) of the simulator.
//!
//! Only the `wavetank` command uses this crate, and its interface may change in any version.

mod record;
mod child;
mod system;
mod running;
mod memory;
mod linux;
mod own_kernel;
mod counters;
mod assertions;
mod standalone;
mod declaration;
mod process;
mod service;
mod binary;

#[doc(hidden)] // Internal.
pub use {
    binary::{BinaryService, Problem, ServiceFile},
    service::GoService,
};
