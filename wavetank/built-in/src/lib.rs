//! The implementations that come with wavetank, and how to find one by its name.
//!
//! A replica is generic over its Raft, so it is compiled in the crate that names the Raft. That happens
//! here, because this crate is optimised and `wavetank` is not.
//!
//! This crate is internal to wavetank, and changes without notice.

use std::sync::Arc;

use wavetank_engine::cluster::implementation::{self, Implementation};
use wavetank_process::{Database, Storage};
use wavetank_raft_core::RaftCore;

/// Returns the reference Raft.
#[inline(never)]
pub fn reference() -> Arc<dyn Implementation> {
    implementation::replica::<RaftCore>()
}

/// Returns the implementations that ship with the simulator. The first is the reference Raft.
//
// To add one, create a crate under `adapters/` that implements `Adapter`, or `Server` if it has its own
// storage. Then add:
//
// - the crate as a member and a dependency in the workspace's `Cargo.toml`;
// - a feature here and in `wavetank/Cargo.toml`;
// - its runs in `wavetank/tests/seeds/random.rs` and `wavetank/tests/seeds/golden_hashes.rs`;
// - any differences in its behavior in `wavetank/tests/scenarios.rs`.
#[inline(never)]
pub fn built_in() -> Vec<Arc<dyn Implementation>> {
    vec![
        reference(),
        #[cfg(feature = "raft-rs")]
        implementation::replica::<wavetank_raft_rs::RaftRs>(),
    ]
}

/// Creates an implementation for testing a log store below the reference Raft.
pub fn storage<S: Storage>() -> Arc<dyn Implementation> {
    implementation::storage::<RaftCore, S>()
}

/// Creates an implementation for testing an on-disk state machine above the reference Raft.
pub fn database<D: Database>() -> Arc<dyn Implementation> {
    implementation::database::<RaftCore, D>()
}

/// Combines a Raft written in another language, which runs as a subprocess, with the built-in
/// key-value store and the built-in log. The command line is used as the name of the
/// implementation. This needs the feature `pipe`.
#[cfg(feature = "pipe")]
#[inline(never)]
pub fn piped(command: &str) -> Arc<dyn Implementation> {
    implementation::named_replica::<wavetank_pipe::Piped>(command)
}

/// Returns `true` if `name` is treated as a command line when it does not match a known implementation.
pub fn is_piped(name: &str) -> bool {
    name.contains('/')
}

/// Stops the Rafts in other languages that this thread has started. The next run starts new subprocesses.
pub fn end_programs() {
    #[cfg(feature = "pipe")]
    wavetank_pipe::end_programs();
}

/// The error returned when no implementation has the requested name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UnknownImplementation {
    /// It is none of the available implementations.
    #[error("unknown implementation {name:?}; available implementations: {}", known.join(", "))]
    Name {
        /// The unknown name.
        name: String,
        /// The names of the available implementations.
        known: Vec<String>,
    },
    /// It is a command line, which this build cannot run.
    #[error("{0:?} is a command line. To run it, enable the feature `pipe` of wavetank")]
    CommandLine(String),
}

/// Looks up implementations by name.
///
/// # Errors
/// Returns an error if any of the names is unknown.
pub fn find(names: &[String]) -> Result<Vec<Arc<dyn Implementation>>, UnknownImplementation> {
    find_among(&built_in(), names)
}

/// Looks up implementations by name in `known`. A name can also be the command line of an
/// implementation in another language.
///
/// # Errors
/// Returns an error if any of the names is unknown.
pub fn find_among(
    known: &[Arc<dyn Implementation>],
    names: &[String],
) -> Result<Vec<Arc<dyn Implementation>>, UnknownImplementation> {
    let find = |name: &String| match known.iter().find(|program| program.name() == name) {
        Some(program) => Ok(Arc::clone(program)),
        #[cfg(feature = "pipe")]
        None if is_piped(name) => Ok(piped(name)),
        #[cfg(not(feature = "pipe"))]
        None if is_piped(name) => Err(UnknownImplementation::CommandLine(name.clone())),
        None => Err(UnknownImplementation::Name {
            name: name.clone(),
            known: known.iter().map(|program| program.name().to_owned()).collect(),
        }),
    };
    names.iter().map(find).collect()
}
