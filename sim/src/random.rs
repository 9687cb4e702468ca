//! Random runs, from choosing a configuration to explaining a failure.
//!
//! - [`model`]: one table of everything that can differ from run to run.
//! - [`swarm`]: chooses the configuration of a run from that table.
//! - [`fault_injector`]: injects faults during a run.
//! - [`run`]: one run, with its recovery phase and its verdict.
//! - [`explore`]: runs many seeds.
//! - [`trial`]: finds out which features an implementation has.
//! - [`shrink`]: reduces a failing run to what the failure needs.
//! - [`explain`]: finds the event that made a failure likely.

pub mod model;
pub mod fault_injector;
pub mod swarm;
pub mod memory;
mod watchdog;
pub mod run;
pub mod explore;
pub mod trial;
pub mod shrink;
pub mod explain;
pub mod stopwatch;
#[cfg(feature = "proptest")]
pub mod strategies;
