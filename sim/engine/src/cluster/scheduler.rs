//! Keeps virtual time, and decides which event is next.

mod queue;

use queue::Queue;
pub(super) use queue::Scheduled;

use crate::environment::{choices::Choices, time::Time};

/// If a cluster has not settled after this many deliveries, it never does.
const MAX_DELIVERIES: u64 = 20_000;

/// The same limit for searches and for the exam, in which many runs may never settle.
const FEWER_DELIVERIES: u64 = 2_000;

#[derive(Default)]
pub struct Scheduler {
    now: Time,
    queue: Queue,
    /// Whether events come from a list of actions, and not from the queue.
    is_manual: bool,
    settles_sooner: bool,
    most_events_at_once: Option<u64>,
    is_spinning: bool,
}

impl Scheduler {
    /// A copy. With manual scheduling, the queue is empty.
    pub(super) fn fork(&self) -> Self {
        assert!(self.is_manual, "only a cluster that is replaying a recording can be copied");
        Self { queue: Queue::default(), ..*self }
    }

    pub(super) fn now(&self) -> Time {
        self.now
    }

    pub(super) fn move_to(&mut self, time: Time) {
        self.now = self.now.max(time);
    }

    pub(super) fn schedule(&mut self, time: Time, what: Scheduled) {
        if !self.is_manual {
            self.queue.push(time, what);
        }
    }

    pub(super) fn next_time(&self) -> Option<Time> {
        self.queue.next_time()
    }

    /// Takes the next event, and moves to its time.
    pub(super) fn advance(&mut self, choices: &mut Choices) -> Option<Scheduled> {
        let (time, what) = self.queue.pop(choices)?;
        self.move_to(time);
        Some(what)
    }

    pub(super) fn forget_arrivals(&mut self) {
        self.queue.forget_arrivals();
    }

    pub(super) fn is_manual(&self) -> bool {
        self.is_manual
    }

    /// Switches to manual scheduling, and forgets all scheduled events.
    pub(super) fn stop(&mut self) {
        self.is_manual = true;
        self.queue = Queue::default();
    }

    pub(super) fn resume(&mut self) {
        self.is_manual = false;
    }

    /// After how many deliveries a cluster counts as one that never settles.
    pub fn most_deliveries(&self) -> u64 {
        if self.settles_sooner { FEWER_DELIVERIES } else { MAX_DELIVERIES }
    }

    pub fn settle_sooner(&mut self) {
        self.settles_sooner = true;
    }

    /// Whether so many events have occurred at a single instant that the cluster appears to be in an
    /// infinite loop, for example because every write triggers another write. No further events are run then.
    pub fn is_spinning(&self) -> bool {
        self.is_spinning
    }

    pub fn limit_events_at_once(&mut self, most: u64) {
        self.most_events_at_once = Some(most);
    }

    pub(super) fn note_events_at_once(&mut self, events: u64) {
        self.is_spinning = self.most_events_at_once.is_some_and(|most| most < events);
    }
}

/// The timer of a process or a client. Events cannot be cancelled, so it remembers which one is current.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Timer(Option<Time>);

impl Timer {
    /// Sets the timer, unless it is set for an earlier time. Its owner sets it again when it fires.
    pub(super) fn set(&mut self, due: Time, event: Scheduled, scheduler: &mut Scheduler) {
        if self.0.is_none_or(|current| due < current) {
            self.0 = Some(due);
            scheduler.schedule(due, event);
        }
    }

    /// Returns whether the timer was set for `now`, and clears it if so.
    pub(super) fn fires(&mut self, now: Time) -> bool {
        self.0.take_if(|due| *due == now).is_some()
    }
}
