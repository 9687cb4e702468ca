//! Identifies the two messages being exchanged when servers reply to each other in an endless loop.

use litemap::LiteMap;

use wavetank_process::{MessageKind, raft_core::NodeId};

/// A message that has arrived at a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Arrival {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) kind: &'static str,
}

/// No run is taken for endless before this event, so earlier arrivals need not be counted.
const FIRST_EVENT: u64 = 1_000;

/// To keep runs fast, only one in this many events is counted. An exchange seldom has this period.
const SAMPLE: u64 = 13;

/// How often each message has arrived, in a sample of the events.
#[derive(Debug, Default)]
pub(super) struct Arrivals(LiteMap<Arrival, u64>);

impl Arrivals {
    pub(super) fn note(&mut self, event: u64, arrival: Arrival) {
        if FIRST_EVENT <= event && event.is_multiple_of(SAMPLE) {
            *self.0.entry(arrival).or_default() += 1;
        }
    }

    /// The most frequent request, and the most frequent message in the other direction, as a sentence.
    pub(super) fn exchange(&self) -> Option<String> {
        let Arrival { from, to, kind } =
            self.most_frequent(|arrival| !MessageKind::of(arrival.kind).is_reply())?;
        let reply = self.most_frequent(|arrival| (arrival.from, arrival.to) == (to, from))?;
        Some(format!("{from} keeps sending {kind} to {to}, and {to} keeps replying with {}", reply.kind))
    }

    fn most_frequent(&self, fits: impl Fn(&Arrival) -> bool) -> Option<Arrival> {
        let fitting = self.0.iter().filter(|(arrival, _)| fits(arrival));
        fitting.max_by_key(|(_, count)| **count).map(|(arrival, _)| *arrival)
    }
}
