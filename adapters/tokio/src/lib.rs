//! Runs Raft implementations built on [`tokio`] in the simulator, including their tasks, threads,
//! timers, files and network layer. The entry point is [`Tokio`]. To get started, see the guide in
//! `docs/tokio.md`.
//!
//! An [`Application`] defines how a server starts, how it responds to other servers, and what state
//! it exposes to the checks. It runs on a normal tokio runtime, with these differences:
//!
//! - The clock is paused, and only the simulator advances it (see `host.rs`).
//! - A server's threads run one at a time, in an order determined by the seed (see `threads.rs`).
//! - System calls made by libraries use the server's simulated clock, random numbers and
//!   [disk](DISK) (see `c_library.rs`).
//! - Tasks that send messages run before tasks that write files (see `order.rs`).
//! - Calls, one-way messages and streams are sent over the simulated network (see [`Network`]).
//!
//! The Raft replicates wavetank's key-value store, or [a state machine of your own](Machine).

#![cfg_attr(
    not(all(target_os = "linux", target_env = "gnu", feature = "tonic")),
    allow(dead_code, reason = "some functions are only for `c_library` and `grpc`")
)]

mod system;
mod caller;
mod warning;
mod fatal;
mod busy;
mod alone;
mod threads;
mod panics;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod c_library;
mod order;
mod host;
mod read_back;
mod message;
mod streams;
mod wire;
mod network;
#[cfg(feature = "tonic")]
pub mod grpc;
mod saved;
mod state;
mod machine;
mod view;
mod store;
mod application;
mod operator;
mod refusal;
mod inputs;
mod restoring;
mod progress;
mod server;

pub use application::{Application, Settings};
pub use machine::Machine;
pub use message::Tag;
pub use network::{Answer, Network, Receiver, Sender};
pub use read_back::ReadBack;
pub use refusal::explain_refusal;
pub use saved::Saved;
pub use server::Tokio;
pub use state::State;
pub use store::{Content, Snapshot, Store, apply};
pub use streams::Broken;
pub use system::DISK;
pub use view::LogView;
pub use wavetank_process as process;
pub use wavetank_store::Kv;
pub use wire::Unanswered;
