//! Executes a single random run, from its seed to its verdict.
//!
//! - [`model`] defines a table of everything that can vary between runs.
//! - [`swarm`] chooses a run's configuration from that table.
//! - [`fault_injector`] injects faults during a run.
//! - [`run`] executes the run, including its recovery phase, and produces the verdict.

pub mod model;
pub mod fault_injector;
pub mod swarm;
pub mod run;
pub mod totals;
