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

/// The events to come.
#[derive(Debug, Default)]
pub(crate) struct Queue {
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
                debug_assert!(tied.is_none_or(|tied| tied.time < time), "time has run backwards");
                self.heap.push(Reverse(entry));
            }
        }
    }

    /// When the next event is due.
    pub(crate) fn next_time(&self) -> Option<Time> {
        self.tied.front().or_else(|| self.heap.peek().map(|Reverse(entry)| entry)).map(|entry| entry.time)
    }

    /// Removes all arrivals of messages.
    pub(crate) fn forget_arrivals(&mut self) {
        let stays = |entry: &Queued| !matches!(entry.what, Scheduled::Arrival(_));
        self.heap.retain(|Reverse(entry)| stays(entry));
        self.tied.retain(stays);
    }

    /// Takes the next event. If several are due at the same moment, one of them is chosen. The
    /// mildest choice is the event that was added first.
    pub(crate) fn pop(&mut self, choices: &mut Choices) -> Option<(Time, Scheduled)> {
        if self.tied.is_empty() {
            let Reverse(first) = self.heap.pop()?;
            let time = first.time;
            let is_tied = |heap: &BinaryHeap<Reverse<Queued>>| {
                heap.peek().is_some_and(|Reverse(next)| next.time == time)
            };
            if !is_tied(&self.heap) {
                return Some((time, first.what));
            }
            self.tied.push_back(first);
            while is_tied(&self.heap) {
                self.tied.extend(self.heap.pop().map(|Reverse(next)| next));
            }
        }
        let choice = choices.choose(Site::global(labels::EVENT_TIE), self.tied.len() as u64);
        self.tied.remove(choice as usize).map(|chosen| (chosen.time, chosen.what))
    }
}
