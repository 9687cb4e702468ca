//! Finds the messages that are in flight at a moment, without looking at all messages of a long scenario.

use std::ops::Deref;

use super::act::SentMessage;

/// Every message between servers. Its position is the number by which acts refer to it.
#[derive(Debug)]
pub(super) struct Traffic {
    messages: Vec<SentMessage>,
    /// The prefix maxima of the messages' `ended`.
    ended_by: Vec<u64>,
    /// The suffix minima of the messages' `sent`.
    sent_from: Vec<u64>,
    /// The numbers of the messages that neither arrive nor are lost.
    endless: Vec<usize>,
}

impl Traffic {
    pub(super) fn of(messages: Vec<SentMessage>) -> Self {
        let ended_by = messages.iter().scan(0, |latest, message| {
            *latest = message.ended.unwrap_or(0).max(*latest);
            Some(*latest)
        });
        let sent_from = messages.iter().rev().scan(u64::MAX, |earliest, message| {
            *earliest = message.sent.min(*earliest);
            Some(*earliest)
        });
        let mut sent_from = Vec::from_iter(sent_from);
        sent_from.reverse();
        let endless = (0..messages.len()).filter(|number| messages[*number].ended.is_none()).collect();
        Self { ended_by: ended_by.collect(), sent_from, endless, messages }
    }

    /// The messages that are in flight when this event is over, in the order of their numbers.
    pub(super) fn waiting_after(&self, event: u64) -> impl Iterator<Item = (usize, &SentMessage)> {
        let first = self.ended_by.partition_point(|ended| *ended <= event);
        let end = self.sent_from.partition_point(|sent| *sent <= event);
        let older = self.endless.iter().copied().take_while(move |number| *number < first);
        let candidates = older.chain(first..end).map(|number| (number, &self.messages[number]));
        candidates.filter(move |(_, message)| message.waits_after(event))
    }
}

impl Deref for Traffic {
    type Target = [SentMessage];

    fn deref(&self) -> &[SentMessage] {
        &self.messages
    }
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};
    use wavetank_process::{MessageKind, raft_core::NodeId};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(0), ..ProptestConfig::default() })]

        #[test]
        fn exactly_the_waiting_messages_are_found(
            times in prop::collection::vec((0..20_u64, prop::option::of(0..5_u64)), 0..12),
            event in 0..25_u64,
        ) {
            let server = NodeId::new(1).unwrap();
            let message = |&(sent, delay): &(u64, Option<u64>)| {
                let ended = delay.map(|delay| sent + delay);
                SentMessage { from: server, to: server, kind: MessageKind::Heartbeat, sent, ended }
            };
            let traffic = Traffic::of(times.iter().map(message).collect());
            let expected = traffic.iter().enumerate().filter(|(_, message)| message.waits_after(event));
            prop_assert_eq!(Vec::from_iter(traffic.waiting_after(event)), Vec::from_iter(expected));
        }
    }
}
