//! Tests of the core through its public API.

mod cluster;
mod paper;
mod durability;
mod flow;
mod quotas;
mod forwarding;
mod forget_leader;
mod refusals;
mod timers;
mod events;
mod etcd_preset;
mod commit_in_votes;
mod hostile;
mod no_panic;
#[cfg(feature = "serde")]
mod serialization;
