//! Checks that inspect the internal state of a cluster after every event.
//!
//! The [`checks`] module verifies each invariant during a run. To do so, it needs the [cluster
//! membership](members) and the [contents of each disk](audit). Both are determined without
//! trusting the implementation under test.

pub mod names;
pub mod members;
pub mod audit;
pub(crate) mod design;
pub mod rules;
pub mod checks;
pub mod refusals;
pub(crate) mod progress;
pub mod invariants;
