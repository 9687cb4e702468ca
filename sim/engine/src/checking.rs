//! Checks that inspect the internal state of a cluster after every event.
//!
//! The [`checks`] module verifies each invariant during a run. To do so, it needs the [cluster
//! membership](members) and the [contents of each disk](audit). Both are determined without
//! trusting the implementation under test.
//!
//! The checks have one entrance. The cluster passes each `InternalFact` to the
//! [`Checker`](checker::Checker), and takes what that has found. It may read the observed
//! servers, but no code outside this module can change them.

pub mod names;
pub mod members;
pub mod audit;
pub(crate) mod design;
pub mod rules;
pub mod checks;
pub mod invariants;
pub(crate) mod servers;
pub(crate) mod facts;
pub mod refusals;
mod progress;
mod answers;
mod mistakes;
pub mod checker;
