//! The simulation of services, on a service in Rust with planted bugs.

#[path = "../common/child.rs"]
mod child;
mod anomalies;
mod search;
mod verdicts;
