//! Tools for understanding a failing run.
//!
//! - [`story`]: selects the events that led to a violation.
//! - [`shrink`]: reduces a failing run to the steps required to reproduce the failure.
//! - [`explain`]: finds the event that made a failure likely.

pub mod story;
pub mod shrink;
pub mod explain;
