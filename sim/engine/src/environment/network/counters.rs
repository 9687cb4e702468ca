//! Counters for network faults.

use serde::Serialize;

/// Counts how often each network fault took effect, meaning that an endpoint missed a message or
/// received it late or twice. The counts include endpoints that were down, because the network does
/// not track this.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NetworkCounters {
    /// Messages sent, excluding copies.
    pub sent: u64,
    /// Messages delivered, including copies.
    pub delivered: u64,
    /// Messages lost at random, on a link that was neither cut nor full.
    pub lost: u64,
    /// Repeated deliveries of a message.
    pub duplicated: u64,
    /// Messages that arrived after a message that was sent later on the same link.
    pub reordered: u64,
    /// Messages sent on a cut link.
    pub cut_at_send: u64,
    /// In-flight messages whose link was cut when they became due.
    pub cut_in_flight: u64,
    /// In-flight messages that were delivered even though their link was cut.
    pub spared_by_cut: u64,
    /// Messages sent on a full link.
    pub queue_full: u64,
    /// Messages and copies that were delayed because of their
    /// [priority](super::NetworkOptions::priorities).
    pub slowed: u64,
}

impl NetworkCounters {
    /// Adds another set of counters to this one.
    pub fn add(&mut self, other: Self) {
        *self = self.combined(other, |one, other| one + other);
    }

    /// Returns the increase in each counter since `earlier`.
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        self.combined(earlier, |now, earlier| now - earlier)
    }

    fn combined(self, other: Self, combine: fn(u64, u64) -> u64) -> Self {
        Self {
            sent: combine(self.sent, other.sent),
            delivered: combine(self.delivered, other.delivered),
            lost: combine(self.lost, other.lost),
            duplicated: combine(self.duplicated, other.duplicated),
            reordered: combine(self.reordered, other.reordered),
            cut_at_send: combine(self.cut_at_send, other.cut_at_send),
            cut_in_flight: combine(self.cut_in_flight, other.cut_in_flight),
            spared_by_cut: combine(self.spared_by_cut, other.spared_by_cut),
            queue_full: combine(self.queue_full, other.queue_full),
            slowed: combine(self.slowed, other.slowed),
        }
    }
}
