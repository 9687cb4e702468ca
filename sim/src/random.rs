//! Randomized simulation runs.
//!
//! - [`model`], [`swarm`], [`fault_injector`] and [`run`]: execute a single run, from seed to
//!   verdict.
//! - [`explore`]: runs many seeds.
//! - [`trial`]: detects which features an implementation supports.

pub mod explore;

pub use wavetank_engine::cluster::trial;
pub use wavetank_runs::random::{fault_injector, model, run, swarm};
