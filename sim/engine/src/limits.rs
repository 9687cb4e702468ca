//! All code that deals with wall-clock time or real memory usage. None of it affects the outcome of
//! a run.
//!
//! - [`cutoff`] aborts runs that are in progress.
//! - [`stopwatch`] is the only place that reads a clock.
//! - [`memory`] limits the memory usage of the simulator process.
//! - [`debugger`] stops a run at a given event.
//! - `watchdog` reports the seed of a run that hangs or exhausts memory.

pub mod cutoff;
pub mod stopwatch;
pub mod memory;
pub mod debugger;
pub mod watchdog;
