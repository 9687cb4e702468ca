//! Holds one thread of a process between two of its critical sections, while the others go on.
//!
//! A simulated thread runs until it blocks. Without preemption, no message and no timer would ever come
//! between an unlock and the next lock, and a Raft that relies on that would pass.
//!
//! A *place* is a lock or a send in the implementation's code. Its name has no line number, so that a
//! scenario still fits after its user has added a line for debugging.

use serde::Deserialize;

/// What the simulator and a process tell each other about preemption. Each takes out what the other has
/// put in.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Preemption {
    /// What the process has to do, in order.
    pub orders: Vec<PreemptionOrder>,
    /// The places to which a thread has come for the first time.
    pub new_places: Vec<String>,
    /// The threads that have just been held.
    pub preempted: Vec<Preempted>,
}

/// What the simulator wants of a process.
#[derive(Debug)]
pub enum PreemptionOrder {
    /// Hold the next thread that comes to this place.
    HoldAt(String),
    /// Let all threads go on, and hold no more.
    Resume,
}

/// A thread that is held.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Preempted {
    /// The name of the place.
    pub place: String,
    /// Where that is in the source, such as `the lock at raft.go:213`.
    pub before: String,
}
