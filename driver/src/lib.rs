//! Runs a [`Process`](wavetank_process::Process) on real sockets, files and clocks. It is the same
//! process that the simulator tests.
//!
//! The simulator does not test this crate, so there is as little here as possible. The process
//! makes all decisions. This crate passes on its messages, disk requests and deadlines. The crate
//! is correct if it keeps the contract of a [process](wavetank_process):
//!
//! - Inputs come one at a time. All outputs of an input are carried out, in order, before the next
//!   input.
//! - An answer of the disk is true: [`disk`] reports a sync only when the system has reported it,
//!   and the first failure ends the process.
//! - Messages may be lost, so queues are bounded and drop messages instead of blocking. But no
//!   message is made up, and each comes from the member that it names: see [`network`].
//! - The clock never goes back, and a deadline is never early.
//!
//! [`node`] connects these parts.

pub mod disk;
pub mod network;
pub mod node;
mod compat;

pub use network::{GreetingPolicy, Network, Tls};
pub use node::{Node, Service};
/// [`Tls`] contains its configurations.
#[doc(no_inline)]
pub use rustls;
