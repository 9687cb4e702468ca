//! Locks with leases, one per key.
//!
//! A client that acquires a lock holds it until it releases the lock or the lease expires. A lease
//! can expire at any time without any client noticing immediately, so this specification is
//! nondeterministic. Each lease has a fencing token that is greater than that of the previous
//! lease, by any amount. A resource can use the token to reject a client whose lease has expired.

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
    /// The token of the most recent lease, or `None` if no lease was ever granted.
    pub last_token: Option<u64>,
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
    /// The same, but no response has shown the token. It is at least [`Lock::last_token`].
    MayGoOnUnseen,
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
        let (token, success, state) = match *input {
            Input::Acquire(_) => return lock.acquire(),
            Input::Renew { token, .. } => (token, Output::Renewed, LeaseState::MayGoOn),
            Input::Release { token, .. } => (token, Output::Released, LeaseState::Over),
        };
        let last_token = Some(token);
        let after_expiry = match lock.state {
            LeaseState::MayGoOn if lock.last_token == last_token => {
                Lock { last_token, state: LeaseState::Over }
            }
            // The lease may have another token, and then it goes on.
            LeaseState::MayGoOnUnseen if lock.last_token <= last_token => *lock,
            _ => return Outcomes::one(Output::Expired, *lock),
        };
        Outcomes::several(vec![(success, Lock { last_token, state }), (Output::Expired, after_expiry)])
    }

    fn agrees(&self, foretold: &Output, observed: &Output) -> bool {
        match (foretold, observed) {
            (Output::Acquired { token: least }, Output::Acquired { token }) => least <= token,
            _ => foretold == observed,
        }
    }

    fn narrow(&self, _next: &Lock, observed: &Output) -> Option<Lock> {
        let Output::Acquired { token } = *observed else { return None };
        Some(Lock { last_token: Some(token), state: LeaseState::MayGoOn })
    }

    fn is_pure(&self, _input: &Input<K>, output: &Output) -> bool {
        *output == Output::Refused
    }
}

impl Lock {
    /// The least token that a new lease can have stands for all greater ones.
    fn acquire(self) -> Outcomes<Output, Self> {
        let refusal = (self.state != LeaseState::Over).then_some((Output::Refused, self));
        let least = self.last_token.map_or(Some(0), |last| last.checked_add(1));
        let next = Self { last_token: least, state: LeaseState::MayGoOnUnseen };
        let grant = least.map(|token| (Output::Acquired { token }, next));
        Outcomes::several(refusal.into_iter().chain(grant).collect())
    }
}
