//! Idempotent requests, which take effect only once no matter how often they are sent. The store
//! remembers the most recent idempotency keys and their replies.

use std::collections::{BTreeMap, VecDeque};

use linearizability::specifications::key_value::Reply;
use serde::{Deserialize, Serialize};

/// The number of idempotency keys that the store remembers. The oldest keys are evicted in log
/// order, so all replicas evict the same ones.
pub const KEYS_REMEMBERED: usize = 1 << 16;

/// A request that was made under a key, and its reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Done {
    pub(crate) key: String,
    /// The digest of the command and its condition.
    pub(crate) command: u128,
    pub(crate) reply: Reply,
}

/// The requests that were made under keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Once {
    done: BTreeMap<String, Done>,
    /// The keys in the order in which they were first used.
    order: VecDeque<String>,
}

impl Once {
    pub(crate) fn get(&self, key: &str) -> Option<&Done> {
        self.done.get(key)
    }

    /// Remembers a request under a new key. Returns the request that is forgotten in exchange.
    pub(crate) fn remember(&mut self, done: Done) -> Option<Done> {
        self.order.push_back(done.key.clone());
        self.done.insert(done.key.clone(), done);
        let forgotten = if KEYS_REMEMBERED < self.order.len() { self.order.pop_front() } else { None };
        forgotten.and_then(|key| self.done.remove(&key))
    }

    /// All requests, the oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Done> {
        self.order.iter().filter_map(|key| self.done.get(key))
    }
}
