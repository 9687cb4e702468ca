//! The interface between the simulator and the code under test.
//!
//! A [`Process`] represents all the code that runs on one server. Its inputs are messages, disk
//! responses, client requests and the passage of time. Its outputs are messages, disk requests,
//! replies and its next deadline.
//!
//! [`Replica`] is a ready-made process with three replaceable parts: an [`Adapter`] (the Raft
//! implementation), a [`LogStore`] (which persists writes) and a [`StateMachine`] (which applies
//! committed commands).
//!
//! | to test | implement |
//! |---|---|
//! | a Raft that persists before it sends | [`raft::Raft`] |
//! | a Raft with asynchronous writes | [`Adapter`] |
//! | a blocking log store | [`Storage`] |
//! | an on-disk state machine | [`Database`] |
//! | a server with its own storage and protocol | [`Process`] and [`Server`] |
//!
//! The interface uses no threads, futures or clocks. A process is called, does its work and
//! returns, so the same inputs produce the same outputs on every machine.
//!
//! Hidden items are internal to wavetank, and change without notice.

pub mod logging;
#[doc(hidden)] // Internal.
pub mod log_line;
#[doc(hidden)] // Internal.
pub mod waiting;
#[doc(hidden)] // Internal.
pub mod preemption;
#[doc(hidden)] // Internal.
pub mod service_branches;
#[doc(hidden)] // Internal.
pub mod lack;
#[doc(hidden)] // Internal.
pub mod counter;
mod settings;
#[doc(hidden)] // Internal.
pub mod service;
mod threads;
mod state_hasher;
mod message_kind;
mod observation;
mod reasons;
mod abort;
mod recent;
pub mod message;
mod typed;
mod process;
mod semantics;
mod options;
mod integration;
mod declaration;
mod adapter;
pub mod members;
pub mod raft;
mod server;
mod log_store;
mod state_machine;
mod database;
mod frame;
mod transfer;
mod replica;
mod wal_store;
mod storage;

pub use abort::{Abort, Broken, CrashCause, CrashInfo, FailedCheck, LastOutput};
pub use adapter::{
    Adapter, Boot, Committed, Outputs, Persist, ReadOutcome, Recovered, SnapshotSend, StoredSnapshot,
};
pub use bytes::Bytes;
pub use database::{Database, OnDisk};
pub use declaration::{Declaration, DeclarationSyntax, Vocabulary};
pub use log_store::{DiskQueue, LogStore, StoreError, StoreEvent};
pub use message_kind::MessageKind;
pub use observation::{Description, FollowerProgress, Observation, Promise, Role};
pub use options::{CommitQuorum, RaftOption, RaftOptions, Setup, SnapshotOptions, Tuning};
pub use process::{
    Choose, ClientId, Context, Control, Input, Label, LocalTime, Outcome, Output, Process, RequestId, handle,
};
#[doc(inline)]
pub use raft_types as raft_core;
pub use raft_wal::{Values, disk};
pub use reasons::{HaltReason, Refusal};
pub use replica::{Replica, branches, frame_command, request_in, unframe_command};
pub use semantics::{
    Acknowledgement, InForce, LastingFault, Links, OperatorMistake, RemovedServer, Semantics, Writes,
};
pub use server::Server;
pub use settings::{SettingValues, Settings};
pub use state_hasher::StateHasher;
pub use state_machine::{RestoreError, SnapshotSteps, StateMachine};
pub use storage::{Blocking, NoStorage, Storage};
pub use typed::TypedMessage;
pub use wal_store::WalStore;
pub use wavetank_fs as fs;
#[doc(hidden)] // Internal.
pub use {
    adapter::Internals,
    declaration::DeclaredFields,
    frame::{chunk_in, message_in},
    integration::{Integration, Visible},
    server::BlackBox,
    service::{LastError, Service, ServiceProcess},
    threads::Threads,
};
