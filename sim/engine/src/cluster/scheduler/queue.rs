//! The queue of pending events, ordered by time. If several events are due at the same time, their
//! order is chosen randomly when that time is reached.

use std::{
    cmp::{Ordering, Reverse},
    collections::{BinaryHeap, VecDeque},
};

use wavetank_process::raft_core::NodeId;

use crate::{
    cluster::action::DiskRequestId,
    environment::{
        choices::{Choices, Site, labels},
        network::MessageId,
        time::Time,
    },
};

/// An event to come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scheduled {
    /// A message arrives.
    Arrival(MessageId),
    /// A server's disk answers a request.
    Answer { server: NodeId, request: DiskRequestId },
    /// A server's timer fires.
    Timer { server: NodeId },
    /// A client's timer fires.
    Client { client: usize },
}

/// Up to this length, a sorted list is faster than a heap. Most runs never have more events to come.
const MOST_SORTED: usize = 64;

/// The events to come.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    /// The next events, the latest first. All of them come before those in the heap.
    sorted: Vec<Queued>,
    heap: BinaryHeap<Reverse<Queued>>,
    pushed: u64,
    /// The events that are due at the present moment, the oldest first.
    tied: VecDeque<Queued>,
}

/// Entries are sorted by their time, and then by their age.
#[derive(Debug, PartialEq, Eq)]
struct Queued {
    time: Time,
    /// The number of the event among all that were added. No two events have the same.
    age: u64,
    what: Scheduled,
}

impl Ord for Queued {
    fn cmp(&self, other: &Self) -> Ordering {
        // Unlike a tuple, one number is compared without a branch.
        let key = |entry: &Self| (u128::from(entry.time.0) << u64::BITS) | u128::from(entry.age);
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for Queued {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Queue {
    /// Adds an event.
    pub(crate) fn push(&mut self, time: Time, what: Scheduled) {
        self.pushed += 1;
        let entry = Queued { time, age: self.pushed, what };
        match self.tied.front() {
            Some(tied) if tied.time == time => self.tied.push_back(entry),
            tied => {
                assert!(tied.is_none_or(|tied| tied.time < time), "time has run backwards");
                self.insert(entry);
            }
        }
    }

    /// Adds an entry that is younger than all others.
    fn insert(&mut self, entry: Queued) {
        if self.heap.peek().is_some_and(|Reverse(first)| first.time <= entry.time) {
            return self.heap.push(Reverse(entry));
        }
        let place = self.sorted.partition_point(|other| entry.time < other.time);
        self.sorted.insert(place, entry);
        if MOST_SORTED < self.sorted.len() {
            self.heap.push(Reverse(self.sorted.remove(0)));
        }
    }

    /// The first entry that is not among the tied ones.
    fn first(&self) -> Option<&Queued> {
        self.sorted.last().or_else(|| self.heap.peek().map(|Reverse(entry)| entry))
    }

    #[inline]
    fn take_first(&mut self) -> Option<Queued> {
        self.sorted.pop().or_else(|| self.take_from_heap())
    }

    #[cold]
    fn take_from_heap(&mut self) -> Option<Queued> {
        self.heap.pop().map(|Reverse(entry)| entry)
    }

    /// When the next event is due.
    pub(crate) fn next_time(&self) -> Option<Time> {
        self.tied.front().or_else(|| self.first()).map(|entry| entry.time)
    }

    /// Removes all arrivals of messages.
    pub(crate) fn forget_arrivals(&mut self) {
        let stays = |entry: &Queued| !matches!(entry.what, Scheduled::Arrival(_));
        self.heap.retain(|Reverse(entry)| stays(entry));
        self.sorted.retain(stays);
        self.tied.retain(stays);
    }

    /// Takes the next event. If several are due at the same moment, one of them is chosen. The
    /// mildest choice is the event that was added first.
    pub(crate) fn pop(&mut self, choices: &mut Choices) -> Option<(Time, Scheduled)> {
        if self.tied.is_empty() {
            let first = self.take_first()?;
            let time = first.time;
            let is_tied = |queue: &Self| queue.first().is_some_and(|next| next.time == time);
            if !is_tied(self) {
                return Some((time, first.what));
            }
            self.tied.push_back(first);
            while is_tied(self)
                && let Some(next) = self.take_first()
            {
                self.tied.push_back(next);
            }
        }
        let choice = choices.choose(Site::global(labels::EVENT_TIE), self.tied.len() as u64);
        self.tied.remove(choice as usize).map(|chosen| (chosen.time, chosen.what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_come_by_time_and_age_however_many_there_are() {
        let (mut queue, mut choices) = (Queue::default(), Choices::quiet());
        let (mut expected, mut now) = (std::collections::BTreeSet::new(), Time(0));
        for client in 0..20 * MOST_SORTED {
            let time = Time(now.0 + client as u64 * 37 % 101);
            queue.push(time, Scheduled::Client { client });
            expected.insert((time, client));
            // The queue grows far beyond the sorted list, and is emptied twice.
            let kept = if client % (10 * MOST_SORTED) == 10 * MOST_SORTED - 1 { 0 } else { client / 2 };
            while kept < expected.len()
                && let Some((time, client)) = expected.pop_first()
            {
                assert_eq!(queue.next_time(), Some(time));
                assert_eq!(queue.pop(&mut choices), Some((time, Scheduled::Client { client })));
                now = time;
            }
        }
        assert_eq!(queue.next_time(), None);
    }
}
