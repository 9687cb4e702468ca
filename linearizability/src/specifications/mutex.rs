//! Locks without leases, one per key. Only one client can hold a lock at a time, and it keeps the
//! lock until it releases it. For locks that expire, see [`lock`](super::lock).

use std::{fmt::Debug, hash::Hash, marker::PhantomData};

use crate::specification::{Keys, Outcomes, Specification};

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Input<K> {
    /// Acquires a lock as soon as it is free.
    Acquire(K),
    /// Releases a lock.
    Release(K),
}

/// The response to a lock operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Output {
    /// The lock was acquired or released.
    Done,
    /// The operation was refused, because it tried to acquire a lock that was already held or to
    /// release one that was free.
    Refused,
}

/// A specification of locks without leases. All locks are initially free.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mutexes<K> {
    keys: PhantomData<fn(K)>,
}

impl<K> Default for Mutexes<K> {
    fn default() -> Self {
        Self { keys: PhantomData }
    }
}

impl<K: Clone + Ord + Hash + Debug + Send + Sync> Specification for Mutexes<K> {
    type Key = K;
    type Input = Input<K>;
    type Output = Output;
    /// Whether the lock is held.
    type State = bool;
    type Value = ();

    fn keys(&self, input: &Input<K>) -> Keys<K> {
        let (Input::Acquire(key) | Input::Release(key)) = input;
        Keys::One(key.clone())
    }

    fn initial(&self, _keys: &[K]) -> bool {
        false
    }

    fn apply(&self, is_held: &bool, input: &Input<K>) -> Outcomes<Output, bool> {
        let wants_held = matches!(input, Input::Acquire(_));
        let output = if *is_held == wants_held { Output::Refused } else { Output::Done };
        Outcomes::one(output, wants_held)
    }

    fn is_pure(&self, _input: &Input<K>, output: &Output) -> bool {
        *output == Output::Refused
    }

    fn show_state(&self, is_held: &bool) -> String {
        if *is_held { "held".to_owned() } else { "free".to_owned() }
    }
}
