//! The record of a run: the numbers of its events, its fingerprint, and whatever else the caller keeps.
//!
//! Invariant: a trace, a recording or a dump never affects the run up to that point.

use std::{
    mem,
    sync::{Arc, mpsc::Sender},
};

use litemap::LiteMap;
use wavetank_process::{disk::RequestId, raft_core::NodeId};

use super::{
    Entry, FIRST_ADDED, Moment, Packet,
    backdrop::Backdrop,
    dump::Dump,
    event::{Event, Fingerprint, What},
};
use crate::{
    environment::{network::InFlight, time::Time},
    limits::debugger,
};

/// Selects the data that is kept from a run in addition to its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keep {
    /// Keep a trace of all events.
    pub trace: bool,
    /// Record the actions applied to the cluster, so that the run can be replayed.
    pub recording: bool,
    /// Keep every message between servers, so that old messages can be
    /// [redelivered](super::action::Action::Redeliver).
    pub messages: bool,
}

/// A request to the disk of a server.
type ServerRequest = (NodeId, RequestId);

/// The record of one run. Create it from a [`Keep`], and pass it to the run's constructor.
#[derive(Clone, Debug, Default)]
pub struct Journal {
    events: u64,
    /// The number of the last event, as traces show it. Events that shrinking has
    /// [added](FIRST_ADDED) have long numbers, so traces show shorter ones.
    shown_events: u64,
    /// The shown number of each event that is shown under another number.
    shown_numbers: LiteMap<u64, u64>,
    fingerprint: Fingerprint,
    trace: Option<Vec<Event>>,
    /// The beginning of a disk request, if nothing has been added to the trace since.
    beginning: Option<Box<(ServerRequest, Event)>>,
    recording: Option<Vec<Entry>>,
    timeline: Vec<Moment>,
    /// Every message that was ever in flight.
    messages: Option<Vec<InFlight<Packet>>>,
    live_trace: Option<Sender<Event>>,
    /// A dump that is not complete yet, and its receiver.
    dump: Option<Box<(Dump, Sender<Dump>)>>,
}

impl From<Keep> for Journal {
    fn from(keep: Keep) -> Self {
        Self {
            trace: keep.trace.then(Vec::new),
            recording: keep.recording.then(Vec::new),
            messages: keep.messages.then(Vec::new),
            ..Self::default()
        }
    }
}

impl Journal {
    /// Sends each event of the trace as soon as it happens, since a run may never end.
    pub fn with_live_trace(self, sender: Sender<Event>) -> Self {
        Self { live_trace: Some(sender), ..self }
    }

    /// Keeps a trace, and sends a dump of a service after this event, or else at the end of the run.
    pub fn for_dump(event: Option<u64>, sender: Sender<Dump>) -> Self {
        let dump = Dump { wanted: event.unwrap_or(u64::MAX), ..Dump::default() };
        Self { trace: Some(Vec::new()), dump: Some(Box::new((dump, sender))), ..Self::default() }
    }

    /// A copy, which sends nothing.
    pub(super) fn fork(&self) -> Self {
        Self { live_trace: None, dump: None, ..self.clone() }
    }

    /// Keeps all further events out of traces and dumps.
    pub(super) fn close(&mut self) {
        *self = Self { events: self.events, shown_events: self.shown_events, ..Self::default() };
    }

    pub(super) fn events(&self) -> u64 {
        self.events
    }

    pub fn shown_events(&self) -> u64 {
        self.shown_events
    }

    pub(super) fn count_event(&mut self) {
        self.events += 1;
        let recorded = if self.events < FIRST_ADDED { self.events } else { 0 };
        self.shown_events = recorded.max(self.shown_events + 1);
        if self.keeps_trace() && self.events != self.shown_events {
            self.keep_shown_number();
        }
        debugger::pass(self.shown_events);
    }

    #[cold]
    fn keep_shown_number(&mut self) {
        self.shown_numbers.insert(self.events, self.shown_events);
    }

    /// Gives the next event the number that it had in a recording. Messages and disk requests then get
    /// the same ids as there.
    pub fn renumber(&mut self, event: u64) {
        self.events = event;
    }

    pub(super) fn fingerprint(&self) -> Fingerprint {
        self.fingerprint
    }

    /// Adds to the fingerprint.
    pub(super) fn absorb<const N: usize>(&mut self, words: [u64; N]) {
        self.fingerprint.absorb(words);
    }

    pub(super) fn keeps_trace(&self) -> bool {
        self.trace.is_some()
    }

    pub(super) fn trace(&self) -> &[Event] {
        self.trace.as_deref().unwrap_or_default()
    }

    pub(super) fn take_trace(&mut self) -> Vec<Event> {
        self.trace.as_mut().map(mem::take).unwrap_or_default()
    }

    /// Adds to the trace. `cause` is the event that led to this, if it was another one.
    pub(super) fn note(&mut self, time: Time, cause: Option<u64>, what: What) {
        if let Some(beginning) = self.beginning.take() {
            self.push(beginning.1);
        }
        let cause = cause.map(|cause| self.shown_numbers.get(&cause).copied().unwrap_or(cause));
        self.push(Event { event: self.shown_events, time, cause, what });
    }

    /// Notes that a request begins. The trace shows this only if something else comes before its end.
    pub(super) fn note_beginning(&mut self, time: Time, request: ServerRequest, what: What) {
        let event = Event { event: self.shown_events, time, cause: None, what };
        if let Some(earlier) = self.beginning.replace(Box::new((request, event))) {
            self.push(earlier.1);
        }
    }

    pub(super) fn note_end(&mut self, time: Time, request: ServerRequest, what: What) {
        self.beginning.take_if(|beginning| beginning.0 == request);
        self.note(time, None, what);
    }

    fn push(&mut self, event: Event) {
        let Some(trace) = &mut self.trace else { return };
        if let Some(sender) = &self.live_trace {
            // The receiver may have stopped early, which must not affect the run.
            _ = sender.send(event.clone());
        }
        trace.push(event);
    }

    /// Returns what the trace says about the run as a whole, if a trace is kept.
    pub(crate) fn backdrop(&mut self) -> Option<&mut Backdrop> {
        match &mut self.trace.as_mut()?.first_mut()?.what {
            What::Opened { backdrop } => Some(Arc::make_mut(backdrop)),
            _ => None,
        }
    }

    pub(super) fn keeps_recording(&self) -> bool {
        self.recording.is_some()
    }

    /// Adds an action to the recording, if that is kept.
    pub(super) fn record(&mut self, entry: impl FnOnce() -> Entry) {
        if let Some(entries) = &mut self.recording {
            entries.push(entry());
        }
    }

    pub(super) fn last_recorded(&mut self) -> Option<&mut Entry> {
        self.recording.as_mut()?.last_mut()
    }

    pub(super) fn take_recording(&mut self) -> Vec<Entry> {
        self.recording.as_mut().map(mem::take).unwrap_or_default()
    }

    /// Returns what was done to a service, if a recording is kept.
    pub fn timeline(&self) -> &[Moment] {
        &self.timeline
    }

    pub(super) fn extend_timeline(&mut self, moment: Option<Moment>) {
        self.timeline.extend(moment);
    }

    /// Sets whether messages are kept from now on, and forgets the earlier ones.
    pub fn keep_messages(&mut self, keeps: bool) {
        self.messages = keeps.then(Vec::new);
    }

    pub(super) fn messages(&self) -> Option<&[InFlight<Packet>]> {
        self.messages.as_deref()
    }

    pub(super) fn note_message(&mut self, message: impl FnOnce() -> Option<InFlight<Packet>>) {
        if let Some(messages) = &mut self.messages {
            messages.extend(message());
        }
    }

    /// The dump, if one is wanted and is not complete yet.
    pub(super) fn dump(&mut self) -> Option<&mut Dump> {
        self.dump.as_mut().map(|open| &mut open.0)
    }

    pub(super) fn is_dump_due(&self) -> bool {
        self.dump.as_ref().is_some_and(|open| open.0.wanted <= self.shown_events)
    }

    pub(super) fn send_dump(&mut self) {
        if let Some((dump, sender)) = self.dump.take().map(|open| *open) {
            _ = sender.send(Dump { taken_at: Some(self.shown_events), ..dump });
        }
    }
}
