//! Built-in specifications.
//!
//! When adding a specification, also add tests in `linearizability/src/tests`: examples in
//! `meanings.rs`, histories in `workloads.rs` and `fuzz.rs`, and hint tests in `hints.rs`.

pub mod register;
pub mod key_value;
pub mod set;
pub mod queue;
pub mod lock;
pub mod mutex;
pub mod append_list;
pub mod etcd;
