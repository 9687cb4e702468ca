//! Suspends one thread of a process between two critical sections while the other threads continue.
//!
//! A simulated thread runs until it blocks. Without preemption, no message or timer would ever be
//! handled between an unlock and the next lock, so a Raft that wrongly relies on this would pass.
//!
//! A *place* is a lock or send operation in the implementation's code. Place names do not include
//! line numbers, so a scenario remains valid when the user adds a line for debugging.

use serde::{Deserialize, Serialize};

/// The preemption requests and reports exchanged between the simulator and a process. Each side
/// removes the items that the other has added.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Preemption {
    /// The requests that the process must execute, in order.
    pub orders: Vec<PreemptionOrder>,
    /// The places that a thread has reached for the first time.
    pub new_places: Vec<String>,
    /// The threads that have just been preempted.
    pub preempted: Vec<Preempted>,
    /// Set once no more threads will be preempted in this run. The process may then stop looking for places.
    pub is_over: bool,
}

/// A preemption request from the simulator to a process.
#[derive(Debug)]
pub enum PreemptionOrder {
    /// Preempt the next thread that reaches this place.
    HoldAt(String),
    /// Resume all threads and stop preempting.
    Resume,
}

/// A preempted thread.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Preempted {
    /// The name of the place.
    pub place: String,
    /// The source location of the place, such as `the lock at raft.go:213`.
    pub before: String,
}

impl Preempted {
    pub fn new(place: String, before: String) -> Self {
        Self { place, before }
    }
}

/// A set of places from which a service chooses one itself. `preempt.Class` in Go has the same order.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum PlaceClass {
    /// The frequent places of threads that change files.
    Storage,
    /// The places that the process has seldom or never reached.
    Rare,
    /// The frequent places of one random package.
    Any,
    /// The places that are reached next. The less frequent ones are preferred.
    Soon,
    /// The rare places of threads that change files.
    RareStorage,
}

/// Saved runs contain these names, so they must not change.
const CLASS_NAMES: [(PlaceClass, &str); 5] = [
    (PlaceClass::Storage, "?storage"),
    (PlaceClass::Rare, "?rare"),
    (PlaceClass::Any, "?any"),
    (PlaceClass::Soon, "?soon"),
    (PlaceClass::RareStorage, "?rare-storage"),
];

/// Where the next thread is held.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Hold {
    At(String),
    /// The seed chooses one of the places.
    In(PlaceClass, u64),
}

impl Hold {
    /// Returns the form in which actions and scenarios store a hold, such as `?storage 17`.
    pub fn encode(&self) -> String {
        match self {
            Self::At(place) => place.clone(),
            Self::In(class, seed) => format!("{} {seed}", CLASS_NAMES[*class as usize].1),
        }
    }

    pub fn decode(stored: &str) -> Self {
        let in_class = |(class, name)| Some(Self::In(class, stored.strip_prefix(name)?.trim().parse().ok()?));
        CLASS_NAMES.into_iter().find_map(in_class).unwrap_or_else(|| Self::At(stored.to_owned()))
    }
}
