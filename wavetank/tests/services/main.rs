//! The simulation of services, on a service in Rust with planted bugs.

#[path = "../common/child.rs"]
mod child;
#[path = "../common/conditions.rs"]
mod conditions;
mod anomalies;
mod durability;
mod keys;
mod search;
mod verdicts;
