//! Locks with leases, one per key.
//!
//! A client that acquires a lock holds it until it releases the lock or the lease expires. A lease
//! can expire at any time without any client noticing immediately, so this specification is
//! nondeterministic. Each lease has a fencing token that is one greater than that of the previous
//! lease. A resource can use the token to reject a client whose lease has expired.

use std::{fmt::Debug, hash::Hash, marker::PhantomData};

use crate::specification::{Keys, Outcomes, Specification};

/// An operation on a lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Input<K> {
    /// Acquires a lock.
    Acquire(K),
    /// Renews a lease.
    Renew {
        /// The key of the lock.
        key: K,
        /// The token of the lease.
        token: u64,
    },
    /// Releases a lock.
    Release {
        /// The key of the lock.
        key: K,
        /// The token of the lease.
        token: u64,
    },
}

/// The response to a lock operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Output {
    /// The client acquired the lock.
    Acquired {
        /// The token of the new lease.
        token: u64,
    },
    /// Another client holds the lock.
    Refused,
    /// The lease was renewed.
    Renewed,
    /// The lock was released.
    Released,
    /// The lease had already expired.
    Expired,
}

impl<K> Input<K> {
    /// Returns `true` if `output` is the right kind of response for this operation. The value in
    /// the response is ignored.
    pub fn can_have(&self, output: &Output) -> bool {
        match output {
            Output::Acquired { .. } | Output::Refused => matches!(self, Self::Acquire(_)),
            Output::Renewed => matches!(self, Self::Renew { .. }),
            Output::Released => matches!(self, Self::Release { .. }),
            Output::Expired => !matches!(self, Self::Acquire(_)),
        }
    }
}

/// The state of a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Lock {
    /// The token of the most recent lease, or zero if no lease was ever granted.
    pub last_token: u64,
    /// Whether the most recent lease may still be valid.
    pub state: LeaseState,
}

/// The state of a lease.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum LeaseState {
    /// The lease was released or has expired.
    #[default]
    Over,
    /// The lease is either still valid or has expired without any client noticing.
    MayGoOn,
}

/// A specification of locks with leases. All locks are initially free.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Locks<K> {
    keys: PhantomData<fn(K)>,
}

impl<K> Default for Locks<K> {
    fn default() -> Self {
        Self { keys: PhantomData }
    }
}

impl<K: Clone + Ord + Hash + Debug + Send + Sync> Specification for Locks<K> {
    type Key = K;
    type Input = Input<K>;
    type Output = Output;
    type State = Lock;
    type Value = ();

    fn keys(&self, input: &Input<K>) -> Keys<K> {
        let (Input::Acquire(key) | Input::Renew { key, .. } | Input::Release { key, .. }) = input;
        Keys::One(key.clone())
    }

    fn initial(&self, _keys: &[K]) -> Lock {
        Lock::default()
    }

    fn apply(&self, lock: &Lock, input: &Input<K>) -> Outcomes<Output, Lock> {
        let Lock { last_token, state } = *lock;
        let over = Lock { last_token, state: LeaseState::Over };
        let holds = |token: u64| state == LeaseState::MayGoOn && token == last_token;
        match input {
            Input::Acquire(_) => {
                let token = last_token + 1;
                let next = Lock { last_token: token, state: LeaseState::MayGoOn };
                match state {
                    LeaseState::Over => Outcomes::one(Output::Acquired { token }, next),
                    LeaseState::MayGoOn => {
                        Outcomes::several(vec![(Output::Refused, *lock), (Output::Acquired { token }, next)])
                    }
                }
            }
            Input::Renew { key: _, token } if holds(*token) => {
                Outcomes::several(vec![(Output::Renewed, *lock), (Output::Expired, over)])
            }
            Input::Release { key: _, token } if holds(*token) => {
                Outcomes::several(vec![(Output::Released, over), (Output::Expired, over)])
            }
            Input::Renew { .. } | Input::Release { .. } => Outcomes::one(Output::Expired, *lock),
        }
    }

    fn is_pure(&self, _input: &Input<K>, output: &Output) -> bool {
        matches!(output, Output::Refused | Output::Renewed)
    }
}
