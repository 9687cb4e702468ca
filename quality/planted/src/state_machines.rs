//! State machines that are none: what they do depends on more than the commands, or happens twice.

use std::{cell::Cell, sync::Arc};

use bytes::Bytes;
use wavetank_process::{RequestId, RestoreError, StateMachine, WalStore};
use wavetank_raft_core::RaftCore;
use wavetank_sim::implementation::{Audit, Implementation, custom_replica};
use wavetank_store::Kv;

/// The reference Raft, with a state machine that applies a retry again.
pub fn forgetting_sessions() -> Arc<dyn Implementation> {
    custom_replica::<RaftCore, WalStore, Twisted<ForgetsSessions>>(Audit::of_log)
}

/// The reference Raft, with a state machine whose state depends on the queries that it has served.
pub fn counting_queries() -> Arc<dyn Implementation> {
    custom_replica::<RaftCore, WalStore, Twisted<CountsQueries>>(Audit::of_log)
}

/// The reference Raft, with a state machine whose digest ignores its data.
pub fn with_constant_digest() -> Arc<dyn Implementation> {
    custom_replica::<RaftCore, WalStore, Twisted<HasConstantDigest>>(Audit::of_log)
}

/// What a state machine does differently; whatever a variant does not mention is done right.
trait Twist: std::fmt::Debug + Default + 'static {
    /// A command is applied. By which name.
    fn applies(&mut self, id: RequestId) -> RequestId {
        id
    }

    /// A query is served.
    fn queried(&self) {}

    /// The digest.
    fn digest(&self, kv: &Kv) -> u128 {
        kv.digest()
    }

    /// The snapshot.
    fn snapshot(&self, kv: &Kv) -> Bytes {
        kv.snapshot()
    }

    /// Takes a snapshot's state.
    fn restore(&mut self, kv: &mut Kv, snapshot: &[u8]) -> Result<(), RestoreError> {
        kv.restore(snapshot)
    }
}

/// The key-value store with a twist.
#[derive(Debug, Default)]
struct Twisted<T> {
    kv: Kv,
    twist: T,
}

impl<T: Twist> StateMachine for Twisted<T> {
    fn is_query(request: &[u8]) -> bool {
        Kv::is_query(request)
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        let id = self.twist.applies(id);
        self.kv.apply(id, command)
    }

    fn query(&self, request: &[u8]) -> Bytes {
        self.twist.queried();
        self.kv.query(request)
    }

    fn digest(&self) -> u128 {
        self.twist.digest(&self.kv)
    }

    fn snapshot(&self) -> Bytes {
        self.twist.snapshot(&self.kv)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        self.twist.restore(&mut self.kv, snapshot)
    }
}

/// Hides all differences between replicas.
#[derive(Debug, Default)]
struct HasConstantDigest;

impl Twist for HasConstantDigest {
    fn digest(&self, _: &Kv) -> u128 {
        0
    }
}

/// Keeps no sessions: a retry takes effect again (section 8 of the paper, on duplicates).
#[derive(Debug, Default)]
struct ForgetsSessions {
    applied: u64,
}

impl Twist for ForgetsSessions {
    fn applies(&mut self, id: RequestId) -> RequestId {
        self.applied += 1;
        RequestId { sequence: self.applied, ..id }
    }

    fn snapshot(&self, kv: &Kv) -> Bytes {
        [&self.applied.to_le_bytes()[..], &kv.snapshot()].concat().into()
    }

    fn restore(&mut self, kv: &mut Kv, snapshot: &[u8]) -> Result<(), RestoreError> {
        let (applied, rest) = snapshot.split_first_chunk().expect("it begins with the count");
        self.applied = u64::from_le_bytes(*applied);
        kv.restore(rest)
    }
}

/// Keeps count of the queries it has served, which each replica serves others of. In etcd, such a state was a cache (issue 11651).
#[derive(Debug, Default)]
struct CountsQueries {
    queries: Cell<u64>,
}

impl Twist for CountsQueries {
    fn queried(&self) {
        self.queries.set(self.queries.get() + 1);
    }

    fn digest(&self, kv: &Kv) -> u128 {
        kv.digest() ^ u128::from(self.queries.get())
    }
}
