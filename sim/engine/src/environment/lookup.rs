//! A map that is only used for lookups, and is faster than a sorted one. Never rely on its
//! iteration order, which may differ between machines.
#![expect(clippy::disallowed_types, reason = "the order does not matter")]

use std::{collections::HashMap, hash::BuildHasherDefault};

use linearizability::FixedHasher;

/// See the [module documentation](self).
pub type Lookup<K, V> = HashMap<K, V, BuildHasherDefault<FixedHasher>>;
