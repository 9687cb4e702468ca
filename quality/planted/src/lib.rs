//! Rafts with planted bugs, and correct Rafts of other designs, for the tests in `wavetank/tests`.
//!
//! Thousands of runs go through this code. It is a package of its own so that it is optimised, and
//! the tests are not.
//!
//! A `Replica` takes seconds to compile, once for each combination of its parts. So one adapter and
//! one log store serve all bugs, and get their *twist* at run time. To plant a new bug, implement a
//! `Twist` in [`adapters`], [`messages`] or [`stores`], and pass it to [`adapter`] or [`store`].

pub mod twist;
pub mod adapters;
pub mod messages;
pub mod stores;
pub mod state_machines;
pub mod implementation;
pub mod formats;
pub mod witness;
pub mod whole;
pub mod black_box;
pub mod group_commit;

pub use implementation::{adapter, store, without_auditor};
