//! The interface between the simulator and the code under test.
//!
//! A [`Process`] is everything that runs on one server. Message bytes, disk answers, client
//! requests and the passing of time go in. Message bytes, disk requests, replies and the next
//! deadline come out.
//!
//! [`Replica`] is a ready-made process. It consists of three parts, each of which can be replaced:
//! an [`Adapter`] (a Raft implementation), a [`LogStore`] (which makes writes durable) and a
//! [`StateMachine`] (to which committed commands are applied).
//!
//! | to test | implement |
//! |---|---|
//! | a Raft implementation | [`Adapter`] |
//! | a log store that blocks | [`Storage`] |
//! | a state machine that is a database | [`Database`] |
//! | a server with storage and a protocol of its own | [`Process`] and [`Server`] |
//!
//! The interface has no threads, futures or clocks. A process is called, does its work and returns.
//! So the same inputs give the same outputs on every computer.

pub mod logging;
#[doc(hidden)]
pub mod waiting;
#[doc(hidden)]
pub mod preemption;
mod state_hasher;
mod message_kind;
mod observation;
mod process;
mod recent;
pub mod message;
pub mod members;
mod semantics;
mod options;
mod declaration;
mod adapter;
mod server;
mod log_store;
mod state_machine;
mod database;
mod frame;
mod transfer;
mod replica;
mod wal_store;
mod storage;
mod compat;

pub use adapter::{
    Adapter, Boot, Committed, Outputs, Persist, ReadOutcome, Recovered, Refusal, SnapshotSend, StoredSnapshot,
};
#[doc(hidden)]
pub use compat::Chance;
pub use database::{Database, OnDisk};
#[doc(hidden)]
pub use declaration::DeclaredFields;
pub use declaration::{Declaration, Vocabulary};
pub use log_store::{DiskQueue, LogStore, StoreError, StoreEvent};
pub use message_kind::MessageKind;
pub use observation::{Description, Observation, Promise, Role};
pub use options::{RaftOptions, Setup, SnapshotOptions, Tuning};
pub use process::{
    Choose, ClientId, Context, Control, Input, Label, LocalTime, Outcome, Output, Process, ProgramMistake,
    RequestId, Unsupported, handle,
};
pub use raft_core;
pub use raft_wal::{Values, disk};
pub use replica::{LOST_ENTRIES, Replica, WRITE_UNDER_WAY, branches, frame_command, unframe_command};
pub use semantics::{
    Acknowledgement, InForce, LastingFault, Links, OperatorMistake, RemovedServer, Semantics, Writes,
};
pub use server::Server;
pub use state_hasher::StateHasher;
pub use state_machine::{RestoreError, SnapshotSteps, StateMachine};
pub use storage::{Blocking, NoStorage, Storage};
pub use wal_store::WalStore;
pub use wavetank_fs as fs;
