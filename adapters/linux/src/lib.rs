//! A model of Linux on x86-64: the descriptors, files and sockets of one server with one process,
//! and perhaps its client.
//!
//! This crate is internal to wavetank, and changes without notice.
//!
//! A [`Kernel`] answers system calls. It performs no I/O: its files are those of a simulated disk, and its
//! caller carries its messages, fires its timers and completes its syncs. It reaches the process only
//! through the trait [`Memory`], so it can be tested without one.
//!
//! Linux is the specification. A test performs random sequences of calls on both, and the crate's README
//! lists the differences that are intended.
//!
//! Only the `wavetank` command uses this crate, and its interface may change in any version.

#![cfg_attr(not(target_arch = "x86_64"), allow(unused, reason = "services run only on x86-64"))]

mod call;
mod status;
mod events;
mod disk;
mod random;
mod network;
mod device;
mod pipe;
mod descriptors;
mod lines;
mod kernel;

pub use device::{ASSERTIONS, Channel, RAFT_FACTS};
pub use {
    call::{Errno, Memory, Outcome, Stop},
    disk::MapChange,
    kernel::{
        Attempt, CALLS, CERTAIN_ROOM, EPOCH, Forecast, Kernel, News, Outlook, Quiet, RELEASE, Remark,
        SHARED_MEMORY, Scope, Settings, Shortcut, Side, Support, TEMPORARY_FOLDERS, UPTIME, name_of_call,
        support,
    },
    lines::{Lines, MAX_LINE_BYTES},
    network::{Capture, GROUP_DATAGRAM, Message, ip_of, refuse, render},
    random::Random,
    status::{Status, USER, directory_entry, next_entries},
};
