//! Determines the order of the events in a file, for all formats.
//!
//! The verdict depends on the order in which events occurred. Some files list them in a different
//! order, for example grouped by client. In that case, the events are ordered by their timestamps.

use std::collections::BTreeMap;

use super::{ReadError, ReadProblem, Recording};
use crate::{
    hash::Lookup,
    history::{ClientId, Ending, EventKind, EventNumber, History, Note},
    sort,
};

/// By how much the times of a correct recording may contradict its order, in nanoseconds. A client
/// may take the time, and then wait until others have written their events.
const USUAL_DISORDER_NS: u64 = 110_000_000;

/// The way in which the events of a recording are ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// The events are in file order.
    File,
    /// The events are in file order, but their timestamps contradict that order.
    DoubtfulFile,
    /// The events were sorted by timestamp, because the file lists them in a different order.
    Time,
}

/// When each event happened.
#[derive(Debug)]
pub(super) struct Times {
    /// The time of each event, and its turn among simultaneous ones.
    by_event: Vec<(u64, u8)>,
    /// How long before an earlier event in the file an event happened, at most.
    pub(super) disorder_ns: u64,
}

/// Returns the client, the kind and the recorded time of each event.
fn stamped<I, O>(history: &History<I, O>) -> impl Iterator<Item = (ClientId, EventKind, Option<u64>)> {
    history.events().iter().filter_map(|event| {
        let operation = history.operation(event.operation)?;
        let told = match (event.kind, &operation.ending) {
            (EventKind::Invoke, _) => Some(operation.invoked_at_ns),
            (_, Ending::Completed { at_ns, .. }) => Some(*at_ns),
            _ => None,
        };
        Some((operation.client, event.kind, told))
    })
}

impl Times {
    /// The times of all events, if they can be used: every request and answer has one, and no
    /// client's clock was set back. An event without an answer counts as simultaneous with the one
    /// before it, which changes no verdict.
    pub(super) fn of<I, O>(history: &History<I, O>) -> Option<Self> {
        Self::of_events(&mut stamped(history))
    }

    /// The same, from the client, the kind and the recorded time of each event.
    fn of_events(events: &mut dyn Iterator<Item = (ClientId, EventKind, Option<u64>)>) -> Option<Self> {
        let (mut by_event, mut disorder_ns, mut latest) = (Vec::<(u64, u8)>::new(), 0, 0);
        let mut clients = Lookup::<ClientId, usize>::default();
        for (client, kind, told) in events {
            let previous = clients.insert(client, by_event.len());
            let before = previous.map(|place| by_event[place].0);
            let time = match (told, before) {
                // A missing time counts as 0, where only the first event of a client can be.
                (Some(0), Some(_)) | (None, None) => return None,
                (Some(told), Some(before)) if USUAL_DISORDER_NS < before.saturating_sub(told) => return None,
                (told, before) => told.max(before)?,
            };
            if told.is_some_and(|told| 0 < told) {
                latest = time.max(latest);
                disorder_ns = disorder_ns.max(latest - time);
            }
            // Nothing shows which of simultaneous operations ended before another one began. So
            // requests come first and answers last, as far as the order of each client allows it.
            let previous = previous.filter(|place| by_event[*place].0 == time);
            let turn = if kind == EventKind::Invoke { u8::from(previous.is_some()) } else { 2 };
            if let Some(place) = previous {
                by_event[place].1 = by_event[place].1.min(1);
            }
            by_event.push((time, turn));
        }
        Some(Self { by_event, disorder_ns })
    }

    /// Times for any history. A request without a timestamp is as early as the other timestamps of
    /// its client allow, and an answer as late. Once a client's clock was set back, its timestamps
    /// count as missing. The operations of one client may overlap in these times.
    pub(super) fn widest<I, O>(history: &History<I, O>) -> Self {
        Self::widest_of_events(&mut stamped(history))
    }

    fn widest_of_events(events: &mut dyn Iterator<Item = (ClientId, EventKind, Option<u64>)>) -> Self {
        #[derive(Default)]
        struct Clock {
            reading: u64,
            was_set_back: bool,
            /// The places of the answers that wait for the next reading.
            untimed: Vec<usize>,
        }
        let (mut by_event, mut disorder_ns) = (Vec::<(u64, u8)>::new(), 0);
        let mut latest = 0;
        let mut clocks = Lookup::<ClientId, Clock>::default();
        for (client, kind, told) in events {
            let clock = clocks.entry(client).or_default();
            let told = told.filter(|told| 0 < *told);
            clock.was_set_back |=
                told.is_some_and(|told| USUAL_DISORDER_NS < clock.reading.saturating_sub(told));
            let known = told.filter(|_| !clock.was_set_back).map(|told| told.max(clock.reading));
            if let Some(time) = known {
                clock.reading = time;
                clock.untimed.drain(..).for_each(|place| by_event[place].0 = time);
                latest = time.max(latest);
                disorder_ns = disorder_ns.max(latest - time);
            }
            // Simultaneous operations overlap.
            if kind == EventKind::Invoke {
                by_event.push((clock.reading, 0));
            } else {
                clock.untimed.extend(known.is_none().then_some(by_event.len()));
                by_event.push((known.unwrap_or(u64::MAX), 1));
            }
        }
        Self { by_event, disorder_ns }
    }

    /// Whether the timestamps contradict the order of the file.
    pub(super) fn order(&self) -> Order {
        if 0 < self.disorder_ns { Order::DoubtfulFile } else { Order::File }
    }

    /// Sorts the events of the history by time.
    pub(super) fn sort<I, O>(&self, history: History<I, O>) -> History<I, O> {
        let sorted = self.sorted();
        history.rearranged(&sorted, &|note| Some(self.events_before(note, &sorted)))
    }

    /// All events, sorted by time.
    fn sorted(&self) -> Vec<EventNumber> {
        let times = &self.by_event;
        let places = sort::places_by_comparing(times.len(), &|one, other| times[one].cmp(&times[other]));
        places.into_iter().map(|place| EventNumber(place as u64 + 1)).collect()
    }

    /// How many of the sorted events come before a note.
    fn events_before(&self, note: &Note, sorted: &[EventNumber]) -> EventNumber {
        let time = if note.at_ns == 0 { self.time(note.after) } else { note.at_ns };
        EventNumber(sorted.partition_point(|&event| self.time(event) <= time) as u64)
    }

    /// The time of an event; 0 before the first one.
    fn time(&self, event: EventNumber) -> u64 {
        event.0.checked_sub(1).map_or(0, |place| self.by_event[place as usize].0)
    }
}

impl<I, O> Recording<I, O> {
    /// Returns this recording with its events sorted by timestamp.
    ///
    /// # Errors
    /// Returns an error if a request or response has no timestamp, or if a clock went backwards.
    pub fn by_time(self) -> Result<Self, ReadError> {
        let expected = "a timestamp (`time_ns`, or Jepsen's `:time`) on every request and response; to sort \
                        the events, timestamps must never go backwards";
        let times =
            Times::of(&self.history).ok_or_else(|| ReadError::new(1, "", ReadProblem::expected(expected)))?;
        Ok(Self { history: times.sort(self.history), order: Order::Time, ..self })
    }

    /// Like [`by_time`](Self::by_time), but accepts timestamps that are missing or go backwards.
    ///
    /// An operation without them lasts as long as the other timestamps of its client allow, so a
    /// violation in the result does not depend on them. Since a client's operations may then overlap,
    /// each gets a client of its own.
    #[must_use]
    pub fn by_known_times(self) -> Self {
        if let Some(times) = Times::of(&self.history) {
            return Self { history: times.sort(self.history), order: Order::Time, ..self };
        }
        let history = Times::widest(&self.history).sort(self.history.with_separate_clients());
        Self { history, order: Order::Time, names: BTreeMap::new(), ..self }
    }

    /// The same recording, sorted by time if the file has another order than correct recordings.
    #[cfg(feature = "formats")]
    pub(super) fn put_in_order(self) -> Result<Self, ReadError> {
        if USUAL_DISORDER_NS < self.disorder_ns { self.by_time() } else { Ok(self) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A history of these operations: the client, and the times of the request and the answer.
    fn history(operations: &[(u64, u64, u64)]) -> History<u64, ()> {
        let mut history = History::default();
        for (number, &(client, from, to)) in (1..).zip(operations) {
            let id = history.invoke(ClientId(client), number, from).unwrap();
            history.complete(id, (), to).unwrap();
        }
        history
    }

    /// The operations of the sorted events.
    fn sorted(history: History<u64, ()>) -> Vec<u64> {
        let sorted = Times::of(&history).expect("it has times").sort(history);
        let operations = sorted.events().iter().filter_map(|event| sorted.operation(event.operation));
        operations.map(|operation| operation.input).collect()
    }

    #[test]
    fn simultaneous_operations_overlap_as_far_as_their_clients_allow_it() {
        assert_eq!(sorted(history(&[(1, 10, 20), (1, 50, 60), (2, 30, 40)])), [1, 1, 3, 3, 2, 2]);
        assert_eq!(sorted(history(&[(1, 10, 20), (1, 20, 30), (2, 20, 20)])), [1, 3, 1, 2, 3, 2]);
    }

    #[test]
    fn notes_stay_at_their_times() {
        let mut history = history(&[(1, 10, 20), (1, 50, 60)]);
        history.note("late", None, 55);
        history.note("early", None, 15);
        let sorted = Times::of(&history).unwrap().sort(history);
        let notes: Vec<_> = sorted.notes().iter().map(|note| (&*note.text, note.after.0)).collect();
        assert_eq!(notes, [("early", 1), ("late", 3)]);
    }

    #[test]
    fn times_that_are_missing_or_go_back_are_useless() {
        let second = 1_000_000_000;
        for operations in [
            &[(1, 0, 0)][..],
            &[(1, 5, 6), (1, 0, 7)],
            &[(1, 2 * second, 3 * second), (1, second, 4 * second)],
        ] {
            assert!(Times::of(&history(operations)).is_none(), "{operations:?}");
        }
        // A request at 0 may be the first moment, and a clock may be adjusted a little.
        assert!(Times::of(&history(&[(1, 0, 6), (1, 5, 7)])).is_some());
    }
}
