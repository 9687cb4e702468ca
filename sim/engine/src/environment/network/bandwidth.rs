//! Makes large messages take longer, and later ones wait for them.
//!
//! Real transports send snapshots over a connection of their own, since heartbeats must not wait behind them. So
//! a link has two queues, and each has the whole bandwidth.

use crate::environment::time::{Span, Time, scale};

/// What a message puts on a link with a [bandwidth](super::NetworkOptions::bandwidth).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Size {
    /// This many bytes of a snapshot.
    Snapshot(u64),
    /// Any other message of this many bytes.
    Message(u64),
}

/// When each queue of a link has transmitted all that it has got.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Queues {
    snapshots: Time,
    messages: Time,
}

impl Queues {
    /// Adds a message to its queue, and returns when its last byte leaves.
    pub(super) fn transmit(&mut self, size: Size, now: Time, bytes_per_second: u64) -> Time {
        let (free_at, bytes) = match size {
            Size::Snapshot(bytes) => (&mut self.snapshots, bytes),
            Size::Message(bytes) => (&mut self.messages, bytes),
        };
        let duration = Span(scale(bytes, Span::from_secs(1).0, bytes_per_second));
        *free_at = now.max(*free_at) + duration;
        *free_at
    }
}
