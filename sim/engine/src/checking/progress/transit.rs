//! The recent messages between servers that have not arrived.
//!
//! A message that is lost looks the same here as one that is held or slow. So the result does not depend on
//! whether a run drops the message, or a recording merely omits its delivery.

use std::{collections::VecDeque, ops::Range};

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
    missing: VecDeque<Missing>,
    sent: u64,
    /// Nothing is known about messages with lower numbers.
    known_from: u64,
}

impl Transit {
    /// How many messages were sent so far, which is the number of the next.
    pub(super) fn sent(&self) -> u64 {
        self.sent
    }

    pub(super) fn add(&mut self, ends: [NodeId; 2], id: Option<MessageId>) {
        if MOST_MESSAGES <= self.missing.len()
            && let Some(oldest) = self.missing.pop_front()
        {
            self.known_from = oldest.number + 1;
        }
        self.missing.push_back(Missing { number: self.sent, ends, id });
        self.sent += 1;
    }

    pub(super) fn remove(&mut self, id: MessageId) {
        if let Some(place) = self.missing.iter().rposition(|message| message.id == Some(id.original())) {
            self.missing.remove(place);
        }
    }

    /// Whether all messages between two servers that have these numbers have arrived.
    pub(super) fn has_delivered(&self, [one, other]: [NodeId; 2], numbers: &Range<u64>) -> bool {
        let is_between = |message: &Missing| message.ends == [one, other] || message.ends == [other, one];
        let mut recent = self.missing.iter().rev().take_while(|message| numbers.start <= message.number);
        self.known_from <= numbers.start
            && !recent.any(|message| message.number < numbers.end && is_between(message))
    }
}
