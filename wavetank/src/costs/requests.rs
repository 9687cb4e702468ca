//! Finds the clients' requests among the messages of a run, and what has become of each.

use std::{collections::BTreeMap, ops::Range};

use wavetank_process::{Outcome, RequestId};
use wavetank_sim::{
    cluster::{Cluster, Parcel},
    environment::time::{Span, Time},
};

/// A client's request, with all its attempts.
pub(super) struct Request {
    pub(super) is_read: bool,
    /// When its first attempt left the client.
    sent: Time,
    /// When that attempt was due at a server.
    pub(super) arrived: Time,
    /// When its response left a server.
    pub(super) answered: Option<Time>,
    /// The number of its attempts that no server has refused.
    unrefused: u64,
    /// The positions of the messages from its first attempt to its response, which is left out.
    pub(super) messages: Range<usize>,
}

impl Request {
    /// The requests that have begun since the message at position `first`.
    pub(super) fn all_since(first: usize, cluster: &Cluster) -> Vec<Self> {
        let mut requests = BTreeMap::<RequestId, Self>::new();
        for (position, message) in cluster.messages().iter().enumerate().skip(first) {
            match &message.payload.parcel {
                Parcel::Request { id, bytes } => {
                    let request = requests.entry(*id).or_insert_with(|| Self {
                        is_read: cluster.recorder().is_read(bytes),
                        sent: message.sent,
                        arrived: message.due,
                        answered: None,
                        unrefused: 0,
                        messages: position..usize::MAX,
                    });
                    request.unrefused += 1;
                }
                Parcel::Reply { id, outcome } => {
                    let Some(request) = requests.get_mut(id).filter(|it| it.answered.is_none()) else {
                        continue;
                    };
                    match outcome {
                        Outcome::Done(_) => {
                            request.answered = Some(message.sent);
                            request.messages.end = position;
                        }
                        Outcome::Refused { .. } => request.unrefused = request.unrefused.saturating_sub(1),
                    }
                }
                Parcel::Peer(_) | Parcel::Typed(_) => (),
            }
        }
        requests.into_values().collect()
    }

    pub(super) fn is_refused(&self) -> bool {
        self.answered.is_none() && self.unrefused == 0
    }

    /// Whether its client still waits for it.
    pub(super) fn is_open(&self, now: Time, timeout: Span) -> bool {
        self.answered.is_none() && !self.is_refused() && now < self.sent + timeout
    }
}
