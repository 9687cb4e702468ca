//! A recording of a store's disk operations, from which the state of the disk at any point can be
//! reconstructed.
//!
//! This means that the store has to perform its writes only once. Each power loss is then applied
//! to a copy of the disk as it was at the chosen point.

use wavetank_fs::disk::{FileOperation, Guarantees, Operation};

use crate::{disk::Disk, items::Expected, mounted::Event, notes::Note};

/// What one process did. Without events, this is a store that the next process opens.
#[derive(Clone, Debug)]
pub(crate) struct Recording {
    /// The disk before, and what it held.
    pub(crate) disk: Disk,
    pub(crate) expected: Expected,
    /// Whether a sync has failed before, since the last power loss.
    pub(crate) had_failed_sync: bool,
    pub(crate) events: Vec<Event>,
}

/// The end of a process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct End {
    /// The number of events that happened before.
    pub(crate) after: usize,
    /// What survives the power loss. `None` if the process was killed and its computer runs on.
    pub(crate) fate: Option<Vec<u32>>,
}

impl Recording {
    /// A store that was never opened.
    pub(crate) fn empty(file_system: Guarantees) -> Self {
        let (expected, had_failed_sync, events) = Default::default();
        Self { disk: Disk::new(file_system), expected, had_failed_sync, events }
    }

    /// The moments at which power can be lost: before each operation, and at the end.
    /// Notes in between belong to the operation before them, so whatever was acknowledged by then must
    /// survive.
    pub(crate) fn moments(&self) -> Vec<usize> {
        let changes = self.events.iter().enumerate().filter(|(_, event)| matches!(event, Event::Done(..)));
        changes.map(|(index, _)| index).chain([self.events.len()]).collect()
    }

    /// When the first write is acknowledged, or the end.
    pub(crate) fn first_answer(&self) -> usize {
        let is_answer = |event: &Event| matches!(event, Event::Note(Note::Acknowledged));
        self.events.iter().position(is_answer).map_or(self.events.len(), |index| index + 1)
    }

    /// Whether a sync or an answer came just before this moment. Either decides what must survive.
    pub(crate) fn follows_sync(&self, moment: usize) -> bool {
        match self.events[..moment].last() {
            None | Some(Event::Described(..) | Event::Done(Operation::Name(_), _)) => false,
            Some(Event::Done(Operation::File(_, operation), _)) => {
                !matches!(operation, FileOperation::Edit(_))
            }
            Some(Event::Done(Operation::SyncFolder(_), _) | Event::Note(_)) => true,
        }
    }

    /// Whether a sync has failed by this moment, so that something may be missing on the disk
    /// without the store's fault.
    pub(crate) fn has_failed_sync(&self, moment: usize) -> bool {
        use FileOperation::{FailedSync, LateError};
        let is_failed =
            |event: &Event| matches!(event, Event::Done(Operation::File(_, FailedSync | LateError), _));
        self.had_failed_sync || self.events[..moment].iter().any(is_failed)
    }

    /// The disk at a moment, and what the store must hold after a power loss then.
    pub(crate) fn at(&self, moment: usize) -> (Disk, Expected) {
        let (mut disk, mut expected) = (self.disk.clone(), self.expected.clone());
        for event in &self.events[..moment] {
            match event {
                Event::Done(operation, time) => _ = disk.apply(operation, *time),
                Event::Described(node, mode, modified) => disk.describe(*node, *mode, *modified),
                Event::Note(Note::Begins { parts, .. }) => expected.begin(parts.clone()),
                Event::Note(Note::Acknowledged) => expected.acknowledge(),
                Event::Note(_) => (),
            }
        }
        (disk, expected)
    }
}
