//! The recent messages between servers that have not arrived.
//!
//! A message that is lost looks the same here as one that is held or slow. So the result does not depend on
//! whether a run drops the message, or a recording merely omits its delivery.

use std::ops::Range;

use wavetank_process::raft_core::NodeId;

use crate::environment::network::MessageId;

/// The most messages that are remembered. A lost message never arrives, so they would pile up.
const MOST_MESSAGES: usize = 512;

#[derive(Clone)]
struct Missing {
    /// How many messages were sent before it. Event numbers do not do, since a shrunk recording reorders them.
    number: u64,
    ends: [NodeId; 2],
    id: Option<MessageId>,
}

#[derive(Clone, Default)]
pub(super) struct Transit {
    /// The oldest first.
    missing: Vec<Missing>,
    /// How many of the oldest no longer count. They are removed in batches, since that moves all others.
    forgotten: usize,
    sent: u64,
    /// Nothing is known about messages with lower numbers.
    known_from: u64,
}

impl Transit {
    /// How many messages were sent so far, which is the number of the next.
    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    fn remembered(&self) -> &[Missing] {
        &self.missing[self.forgotten..]
    }

    pub(super) fn add(&mut self, ends: [NodeId; 2], id: Option<MessageId>) {
        if let [oldest, ..] = self.remembered()
            && MOST_MESSAGES <= self.remembered().len()
        {
            self.known_from = oldest.number + 1;
            self.forgotten += 1;
        }
        if self.forgotten == MOST_MESSAGES {
            self.missing.drain(..self.forgotten);
            self.forgotten = 0;
        }
        self.missing.push(Missing { number: self.sent, ends, id });
        self.sent += 1;
    }

    pub(super) fn remove(&mut self, id: MessageId) {
        // The event alone tells most messages apart.
        let is_meant = |other: &MessageId| other.event == id.event && *other == id.original();
        if let Some(place) = self.remembered().iter().rposition(|it| it.id.as_ref().is_some_and(is_meant)) {
            self.missing.remove(self.forgotten + place);
        }
    }

    /// Whether all messages between two servers that have these numbers have arrived.
    pub(super) fn has_delivered(&self, [one, other]: [NodeId; 2], numbers: &Range<u64>) -> bool {
        let is_between = |message: &Missing| message.ends == [one, other] || message.ends == [other, one];
        let mut recent = self.remembered().iter().rev().take_while(|message| numbers.start <= message.number);
        self.known_from <= numbers.start
            && !recent.any(|message| message.number < numbers.end && is_between(message))
    }
}
