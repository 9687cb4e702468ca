//! Runs a Raft implementation written in any language in the simulator. The implementation is a
//! subprocess (the *program*) that reads lines of JSON and writes one line in response to each.
//!
//! This crate is internal to wavetank, and changes without notice.
//!
//! The program only contains the Raft logic. The adapter keeps a copy of the program's log,
//! persists it, and passes it back to the program when a server restarts. Entries that the program
//! reports as committed only count as committed once they are durable on this server.

#![expect(missing_docs, reason = "the crate is internal, and obvious names need none")]

// The lines.
mod members;
mod entry;
mod declaration;
mod input;
mod answer;
mod message;
mod rendering;

// The process of a program.
pub mod crash;
mod program;
mod wrong;
mod trial;
mod conversation;

// A server, as its answers show it.
mod log;
mod store;
mod writes;
mod reads;
mod snapshots;
mod mirror;
mod piped;

pub use piped::Piped;
// For the simulator and its command.
pub use program::{
    ANSWER_SECONDS, FirstItem, HostProcess, Subprocess, command_line, end_programs, inspect_answerers,
    is_any_running, plain_words, set_first_items, set_launcher, start_as, take_loaded_code,
    watch_loaded_code,
};
pub use trial::cannot_start;
pub use trial::service_version;
