//! Provides [`Noraft`], an adapter for the [`noraft`] crate that supports snapshots and membership
//! changes.
//!
//! `noraft` performs no I/O. Instead, it returns the data to write and the messages to send
//! afterwards. It does not store commands either: its log only tracks their positions. This adapter
//! therefore implements three things that every user of the crate has to provide:
//!
//! - storage for [entry payloads](Noraft::payloads), keyed by log position,
//! - [messages](message) that carry those payloads,
//! - timers.
//!
//! The design of `noraft` differs from etcd's in several ways. Declaring these differences in
//! [`Noraft::semantics`](wavetank_process::Adapter::semantics) is all that is needed to test it.

mod words;
mod message;
mod adapter;

pub use adapter::Noraft;
