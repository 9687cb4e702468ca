//! Histories of client operations, which are the input to the linearizability checker.
//!
//! A history is ordered only by its event numbers, which start at 1. The recorder must ensure that
//! this order matches real time: if a client received a response before sending its next request,
//! the response must be recorded first. Timestamps are informational and are never compared,
//! because clocks are coarse and equal timestamps would hide a violation.
//!
//! An operation has one of four outcomes. The verdict is only meaningful if each outcome is
//! recorded correctly.
//!
//! | outcome | meaning |
//! |---|---|
//! | completed | the operation took effect once, between its invocation and its response, and returned the recorded output |
//! | failed | the operation definitely had no effect, and never will |
//! | abandoned | the client timed out; the operation may take effect at any later time, or never |
//! | open | the history ends before the operation does; treated the same as abandoned |

use std::fmt;

use crate::{hash::Lookup, sort};

/// Identifies a client, which invokes one operation at a time. If a process has several operations
/// in flight, record it as several clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "client {}", self.0)
    }
}

/// Identifies an operation in a history. Operations are numbered from 1, in invocation order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId(pub u64);

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "op {}", self.0)
    }
}

/// The position of an event in its history, starting at 1. Events are ordered by this number alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventNumber(pub u64);

impl fmt::Display for EventNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "event {}", self.0)
    }
}

/// A single event in a history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// The position of the event in the history.
    pub number: EventNumber,
    /// The operation that the event belongs to.
    pub operation: OperationId,
    /// The kind of event.
    pub kind: EventKind,
}

/// The kind of an event: either an invocation or one of the ways an operation can end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventKind {
    /// A client invoked the operation.
    Invoke,
    /// The client received the response.
    Complete,
    /// The operation definitely had no effect, and never will.
    Fail,
    /// The client timed out.
    Abandon,
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Invoke => "invoked",
            Self::Complete => "completed",
            Self::Fail => "failed",
            Self::Abandon => "abandoned",
        })
    }
}

/// A client operation and its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operation<I, O> {
    /// The ID of the operation.
    pub id: OperationId,
    /// The client that invoked the operation.
    pub client: ClientId,
    /// The client's request.
    pub input: I,
    /// The event at which the operation was invoked.
    pub invoked: EventNumber,
    /// The time of the invocation, in nanoseconds since an epoch chosen by the recorder. This value
    /// is informational.
    pub invoked_at_ns: u64,
    /// The outcome of the operation.
    pub ending: Ending<O>,
}

impl<I, O> Operation<I, O> {
    /// The same operation with another input and output.
    pub(crate) fn map<J, P>(
        self,
        input: impl FnOnce(I) -> J,
        output: impl FnOnce(O) -> P,
    ) -> Operation<J, P> {
        let ending = match self.ending {
            Ending::Open => Ending::Open,
            Ending::Completed { event, at_ns, output: told } => {
                Ending::Completed { event, at_ns, output: output(told) }
            }
            Ending::Failed { event } => Ending::Failed { event },
            Ending::Abandoned { event } => Ending::Abandoned { event },
        };
        let Self { id, client, invoked, invoked_at_ns, .. } = self;
        Operation { id, client, input: input(self.input), invoked, invoked_at_ns, ending }
    }

    /// The same operation with references to its input and output.
    pub(crate) fn as_ref(&self) -> Operation<&I, &O> {
        let ending = match self.ending {
            Ending::Open => Ending::Open,
            Ending::Completed { event, at_ns, ref output } => Ending::Completed { event, at_ns, output },
            Ending::Failed { event } => Ending::Failed { event },
            Ending::Abandoned { event } => Ending::Abandoned { event },
        };
        let Self { id, client, ref input, invoked, invoked_at_ns, .. } = *self;
        Operation { id, client, input, invoked, invoked_at_ns, ending }
    }

    /// The answer, if there is one.
    pub(crate) fn output(&self) -> Option<&O> {
        match &self.ending {
            Ending::Completed { output, .. } => Some(output),
            Ending::Open | Ending::Failed { .. } | Ending::Abandoned { .. } => None,
        }
    }
}

/// The outcome of an operation. See the [module documentation](self) for details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending<O> {
    /// The operation is still in progress.
    Open,
    /// The operation returned a response.
    Completed {
        /// The event at which the client received the response.
        event: EventNumber,
        /// The time of the response. This value is informational.
        at_ns: u64,
        /// The response that the client received.
        output: O,
    },
    /// The operation had no effect, and never will.
    Failed {
        /// The event at which the failure became known.
        event: EventNumber,
    },
    /// The operation may take effect at any time after its invocation, or never.
    Abandoned {
        /// The event at which the client timed out.
        event: EventNumber,
    },
}

impl<O> Ending<O> {
    /// Returns the number and kind of the event that ended the operation, or `None` if it is still
    /// open.
    pub fn event(&self) -> Option<(EventNumber, EventKind)> {
        match self {
            Self::Open => None,
            Self::Completed { event, at_ns: _, output: _ } => Some((*event, EventKind::Complete)),
            Self::Failed { event } => Some((*event, EventKind::Fail)),
            Self::Abandoned { event } => Some((*event, EventKind::Abandon)),
        }
    }
}

/// An annotation added by the recorder, for example to mark a fault or a leader change. Notes do
/// not affect the verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The text of the note.
    pub text: String,
    /// The text of an earlier note that this note ends, if any.
    pub ends: Option<String>,
    /// The last event before the note, or 0 if there is none.
    pub after: EventNumber,
    /// The time of the note. This value is informational.
    pub at_ns: u64,
}

/// The number of operations with each outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize))]
pub struct OutcomeCounts {
    /// The number of operations that returned a response.
    pub completed: u64,
    /// The number of operations that definitely had no effect.
    pub failed: u64,
    /// The number of operations whose outcome is unknown.
    pub abandoned: u64,
    /// The number of operations that are still in progress.
    pub open: u64,
}

/// An error returned when an event is inconsistent with the history. The event is not recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The operation was never invoked.
    #[error("{0} was never invoked")]
    UnknownOperation(OperationId),
    /// The operation ID is already in use.
    #[error("{0} was already invoked")]
    DuplicateOperation(OperationId),
    /// The operation has already ended.
    #[error("{id} has already ended ({kind} at {event})")]
    AlreadyEnded {
        /// The ID of the operation.
        id: OperationId,
        /// The kind of event that ended the operation.
        kind: EventKind,
        /// The event that ended the operation.
        event: EventNumber,
    },
    /// The client already has an open operation.
    #[error("{client} is still waiting for {open}")]
    ClientBusy {
        /// The ID of the client.
        client: ClientId,
        /// The operation that the client is still waiting for.
        open: OperationId,
    },
}

/// A history of operations with inputs `I` and outputs `O`, recorded one event at a time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct History<I, O> {
    events: Vec<Event>,
    /// The operations by id: operation n stands at n - 1.
    operations: Vec<Operation<I, O>>,
    /// The open operation of each client that has one.
    open: Lookup<ClientId, OperationId>,
    /// The notes, in the order of recording.
    notes: Vec<Note>,
}

impl<I, O> Default for History<I, O> {
    fn default() -> Self {
        Self { events: Vec::new(), operations: Vec::new(), open: Lookup::default(), notes: Vec::new() }
    }
}

impl<I, O> History<I, O> {
    /// Records that a client invoked an operation. Call this before sending the request.
    ///
    /// # Errors
    /// Returns [`RecordError::ClientBusy`] if the client already has an open operation.
    pub fn invoke(&mut self, client: ClientId, input: I, at_ns: u64) -> Result<OperationId, RecordError> {
        if let Some(&open) = self.open.get(&client) {
            return Err(RecordError::ClientBusy { client, open });
        }
        let id = OperationId(self.operations.len() as u64 + 1);
        let invoked = self.push_event(id, EventKind::Invoke);
        let ending = Ending::Open;
        self.operations.push(Operation { id, client, input, invoked, invoked_at_ns: at_ns, ending });
        self.open.insert(client, id);
        Ok(id)
    }

    /// Records that the client received a response. Call this when the client handles the response,
    /// not when the response arrives.
    ///
    /// # Errors
    /// Returns [`RecordError::UnknownOperation`] if the operation was never invoked, or
    /// [`RecordError::AlreadyEnded`] if it has already ended.
    pub fn complete(&mut self, id: OperationId, output: O, at_ns: u64) -> Result<(), RecordError> {
        self.end(id, EventKind::Complete, |event| Ending::Completed { event, at_ns, output })
    }

    /// Records that the operation definitely had no effect, and never will. A response such as "I
    /// am no longer the leader" does not prove this if the request was already forwarded.
    ///
    /// # Errors
    /// Returns [`RecordError::UnknownOperation`] if the operation was never invoked, or
    /// [`RecordError::AlreadyEnded`] if it has already ended.
    pub fn fail(&mut self, id: OperationId) -> Result<(), RecordError> {
        self.end(id, EventKind::Fail, |event| Ending::Failed { event })
    }

    /// Records that the client timed out. The operation may still take effect at any later time, or
    /// never.
    ///
    /// # Errors
    /// Returns [`RecordError::UnknownOperation`] if the operation was never invoked, or
    /// [`RecordError::AlreadyEnded`] if it has already ended.
    pub fn abandon(&mut self, id: OperationId) -> Result<(), RecordError> {
        self.end(id, EventKind::Abandon, |event| Ending::Abandoned { event })
    }

    /// Adds a note at the current point in the history, for example to mark a fault or a leader
    /// change.
    ///
    /// Notes appear in visualizations of the history and never affect the verdict. To record
    /// something that has a duration, add a second note and pass the text of the first as `ends`.
    ///
    /// ```
    /// let mut history = linearizability::History::<u8, u8>::default();
    /// history.note("n1 is cut off", None, 1_500);
    /// // ... operations ...
    /// history.note("n1 is back", Some("n1 is cut off"), 9_000);
    /// ```
    pub fn note(&mut self, text: impl Into<String>, ends: Option<&str>, at_ns: u64) {
        let after = EventNumber(self.events.len() as u64);
        self.notes.push(Note { text: text.into(), ends: ends.map(str::to_owned), after, at_ns });
    }

    fn end(
        &mut self,
        id: OperationId,
        kind: EventKind,
        ending: impl FnOnce(EventNumber) -> Ending<O>,
    ) -> Result<(), RecordError> {
        let operation = self.operation(id).ok_or(RecordError::UnknownOperation(id))?;
        if let Some((event, kind)) = operation.ending.event() {
            return Err(RecordError::AlreadyEnded { id, kind, event });
        }
        let client = operation.client;
        let event = self.push_event(id, kind);
        self.operations[position(id)].ending = ending(event);
        self.open.remove(&client);
        Ok(())
    }

    fn push_event(&mut self, operation: OperationId, kind: EventKind) -> EventNumber {
        let number = EventNumber(self.events.len() as u64 + 1);
        self.events.push(Event { number, operation, kind });
        number
    }

    /// Returns all events, in order.
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// Returns all operations, sorted by ID.
    pub fn operations(&self) -> &[Operation<I, O>] {
        &self.operations
    }

    /// Returns all notes, in order.
    pub fn notes(&self) -> &[Note] {
        &self.notes
    }

    /// Returns the operation with the given ID, if it exists.
    pub fn operation(&self, id: OperationId) -> Option<&Operation<I, O>> {
        // Numbers begin with 1, so 0 wraps to a position that no operation has.
        self.operations.get(position(id))
    }

    /// Returns the client's open operation, if it has one.
    pub fn open_operation(&self, client: ClientId) -> Option<&Operation<I, O>> {
        self.operation(*self.open.get(&client)?)
    }

    /// Returns a copy of the history up to and including the event `last`.
    pub fn prefix(&self, last: EventNumber) -> Self
    where
        I: Clone,
        O: Clone,
    {
        let events = self.events.iter().map(|event| event.number).take_while(|number| *number <= last);
        let events = events.collect::<Vec<_>>();
        self.clone().rearranged(&events, &|note| (note.after <= last).then_some(note.after))
    }

    /// The same history with other inputs and outputs.
    #[cfg(feature = "json-lines")]
    pub(crate) fn map<J, P>(self, input: impl Fn(I) -> J, output: impl Fn(O) -> P) -> History<J, P> {
        let Self { events, operations, open, notes } = self;
        let operations = operations.into_iter().map(|operation| operation.map(&input, &output));
        History { events, operations: operations.collect(), open, notes }
    }

    /// The same history, in which each operation has a client of its own.
    #[cfg(feature = "json-lines")]
    pub(crate) fn with_separate_clients(mut self) -> Self {
        for operation in &mut self.operations {
            operation.client = ClientId(operation.id.0);
        }
        self.open = self.open.values().map(|id| (ClientId(id.0), *id)).collect();
        self
    }

    /// A history of these events of this one, in this order. An operation's invocation comes first,
    /// and the events of a client keep their order. A note stands `after` an event of the new
    /// history, or is left out.
    pub(crate) fn rearranged(
        self,
        events: &[EventNumber],
        after: &dyn Fn(&Note) -> Option<EventNumber>,
    ) -> Self {
        let mut rearranged = Self::default();
        let mut waiting: Vec<_> = self.operations.into_iter().map(Some).collect();
        let mut begun: Vec<_> = waiting.iter().map(|_| None).collect();
        for event in events {
            let place = position(self.events[event.0 as usize - 1].operation);
            let recorded = match (waiting[place].take(), begun[place].take()) {
                (Some(Operation { client, input, invoked_at_ns, ending, .. }), _) => {
                    let id = rearranged.invoke(client, input, invoked_at_ns);
                    id.map(|id| begun[place] = Some((id, ending)))
                }
                (None, Some((id, Ending::Completed { at_ns, output, .. }))) => {
                    rearranged.complete(id, output, at_ns)
                }
                (None, Some((id, Ending::Failed { .. }))) => rearranged.fail(id),
                (None, Some((id, Ending::Abandoned { .. }))) => rearranged.abandon(id),
                (None, Some((_, Ending::Open)) | None) => unreachable!("an operation has two events at most"),
            };
            recorded.expect("what was recorded once can be recorded again");
        }
        rearranged.notes = moved(self.notes, after);
        rearranged
    }

    /// Returns the number of operations with each outcome.
    pub fn counts(&self) -> OutcomeCounts {
        let mut counts = OutcomeCounts::default();
        for operation in &self.operations {
            match operation.ending {
                Ending::Open => counts.open += 1,
                Ending::Completed { .. } => counts.completed += 1,
                Ending::Failed { .. } => counts.failed += 1,
                Ending::Abandoned { .. } => counts.abandoned += 1,
            }
        }
        counts
    }
}

/// The notes that stand `after` some event, in the order of these events.
fn moved(notes: Vec<Note>, after: &dyn Fn(&Note) -> Option<EventNumber>) -> Vec<Note> {
    let mut notes: Vec<_> =
        notes.into_iter().filter_map(|note| Some(Note { after: after(&note)?, ..note })).collect();
    sort::by_number(&mut notes, |note| note.after.0);
    notes
}

/// The position of an operation in the list.
fn position(id: OperationId) -> usize {
    usize::try_from(id.0.wrapping_sub(1)).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    type TextHistory = History<&'static str, u64>;

    /// A history with every ending.
    fn example() -> TextHistory {
        let mut history = TextHistory::default();
        let written = history.invoke(ClientId(1), "write 1", 10).unwrap();
        let abandoned = history.invoke(ClientId(2), "write 2", 10).unwrap();
        history.complete(written, 0, 20).unwrap();
        let failed = history.invoke(ClientId(1), "write 3", 30).unwrap();
        history.abandon(abandoned).unwrap();
        history.fail(failed).unwrap();
        history.invoke(ClientId(2), "read", 40).unwrap();
        history
    }

    #[test]
    fn events_are_numbered_in_the_order_of_recording() {
        let history = example();
        let events: Vec<_> = history.events().iter().map(|e| (e.number.0, e.operation.0, e.kind)).collect();
        use EventKind::{Abandon, Complete, Fail, Invoke};
        let expected = [
            (1, 1, Invoke),
            (2, 2, Invoke),
            (3, 1, Complete),
            (4, 3, Invoke),
            (5, 2, Abandon),
            (6, 3, Fail),
            (7, 4, Invoke),
        ];
        assert_eq!(events, expected);
    }

    #[test]
    fn operations_know_how_they_ended() {
        let history = example();
        let endings: Vec<_> = history.operations().iter().map(|operation| operation.ending.clone()).collect();
        let completed = Ending::Completed { event: EventNumber(3), at_ns: 20, output: 0 };
        let abandoned = Ending::Abandoned { event: EventNumber(5) };
        let failed = Ending::Failed { event: EventNumber(6) };
        assert_eq!(endings, [completed, abandoned, failed, Ending::Open]);
        assert_eq!(history.counts(), OutcomeCounts { open: 1, completed: 1, failed: 1, abandoned: 1 });
        assert_eq!(history.open_operation(ClientId(1)), None);
        assert_eq!(history.open_operation(ClientId(2)).map(|operation| operation.id), Some(OperationId(4)));
        assert_eq!(history.operation(OperationId(0)), None);
        assert_eq!(history.operation(OperationId(5)), None);
    }

    #[test]
    fn an_event_of_an_unknown_operation_is_refused() {
        let mut history = example();
        for id in [OperationId(0), OperationId(5), OperationId(u64::MAX)] {
            let refused = Err(RecordError::UnknownOperation(id));
            assert_eq!(history.complete(id, 0, 50), refused);
            assert_eq!(history.fail(id), refused);
            assert_eq!(history.abandon(id), refused);
        }
        assert_eq!(history, example());
    }

    #[test]
    fn an_operation_ends_once() {
        let mut history = example();
        for (id, kind, event) in
            [(1, EventKind::Complete, 3), (2, EventKind::Abandon, 5), (3, EventKind::Fail, 6)]
        {
            let (id, event) = (OperationId(id), EventNumber(event));
            let refused = Err(RecordError::AlreadyEnded { id, kind, event });
            assert_eq!(history.complete(id, 0, 50), refused);
            assert_eq!(history.fail(id), refused);
            assert_eq!(history.abandon(id), refused);
        }
        assert_eq!(history, example());
    }

    #[test]
    fn a_client_has_one_operation_open() {
        let mut history = example();
        let refused = Err(RecordError::ClientBusy { client: ClientId(2), open: OperationId(4) });
        assert_eq!(history.invoke(ClientId(2), "read", 50), refused);
        assert_eq!(history, example());
    }
}
