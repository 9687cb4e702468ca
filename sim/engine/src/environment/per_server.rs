//! A collection with one value per server, indexed by server ID.
//!
//! Public functions identify a server by its position instead, where n1 has position 0.

use std::ops::{Deref, DerefMut, Index, IndexMut};

use wavetank_process::raft_core::NodeId;

/// See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct PerServer<T>(Vec<T>);

/// Returns the position that corresponds to a server ID. The server does not have to exist.
pub fn position(server: NodeId) -> usize {
    // A test build would share an unoptimised `unwrap_or` with another package, and call it many times per event.
    let Ok(position) = usize::try_from(server.number() - 1) else { return usize::MAX };
    position
}

impl<T> PerServer<T> {
    /// The value of a server, if there is such a server.
    pub(crate) fn of(&self, server: NodeId) -> Option<&T> {
        self.0.get(position(server))
    }

    /// The value of the server at this position.
    pub(crate) fn at(&self, position: usize) -> &T {
        &self.0[position]
    }
}

impl<T> FromIterator<T> for PerServer<T> {
    fn from_iter<I: IntoIterator<Item = T>>(values: I) -> Self {
        Self(values.into_iter().collect())
    }
}

impl<T> Index<NodeId> for PerServer<T> {
    type Output = T;

    fn index(&self, server: NodeId) -> &T {
        &self.0[position(server)]
    }
}

impl<T> IndexMut<NodeId> for PerServer<T> {
    fn index_mut(&mut self, server: NodeId) -> &mut T {
        &mut self.0[position(server)]
    }
}

impl<T> Deref for PerServer<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T> DerefMut for PerServer<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.0
    }
}
