//! The library as a user's test sees it: the harness and its reports, the steps of scenarios, and
//! errors in files.

mod adapter_errors;
mod background;
#[path = "../common/child.rs"]
mod child;
#[path = "../common/conditions.rs"]
mod conditions;
mod costs;
mod diff;
mod harness;
mod input_files;
mod language;
mod late_refusals;
mod leases;
mod log_stores;
#[cfg(feature = "slog")]
mod logs;
mod losses;
mod mistakes;
#[cfg(feature = "proptest")]
mod property_gate;
mod raft_trait;
mod steps;
#[cfg(feature = "proptest")]
mod strategies;
mod unrepeatable;
