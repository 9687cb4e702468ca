//! Makes calls fail immediately while a connection is broken, as after a reset or a refused connection.
//!
//! The simulated network only loses messages, so every failure would otherwise be a timeout.

use std::{collections::BTreeMap, io, time::Duration};

use openraft::errors::{NetworkError, RPCError, Unreachable};
use tokio::{sync::watch, time::Instant};

use crate::types::Types;

/// The connections of one process. Clones refer to the same ones.
#[derive(Clone)]
pub(crate) struct Connections {
    /// For each peer whose connection has broken, the time at which it works again.
    broken_until: watch::Sender<BTreeMap<u64, Instant>>,
    reconnects_after: Duration,
}

impl Connections {
    pub(crate) fn new(reconnects_after: Duration) -> Self {
        Self { broken_until: watch::Sender::default(), reconnects_after }
    }

    pub(crate) fn disconnect(&self, peer: u64) {
        let until = Instant::now() + self.reconnects_after;
        self.broken_until.send_modify(|peers| _ = peers.insert(peer, until));
    }

    /// Waits until the connection to a peer is broken, and returns the error for a call.
    pub(crate) async fn broken<C: Types>(&self, peer: u64) -> RPCError<C> {
        let is_broken =
            |peers: &BTreeMap<u64, Instant>| peers.get(&peer).is_some_and(|until| Instant::now() < *until);
        // The channel cannot close, since this is its sender.
        _ = self.broken_until.subscribe().wait_for(is_broken).await;
        let error = io::Error::from(io::ErrorKind::ConnectionRefused);
        // Applications return either error, and openraft retries them differently.
        if peer.is_multiple_of(2) {
            Unreachable::new(&error).into()
        } else {
            NetworkError::new(&error).into()
        }
    }
}
