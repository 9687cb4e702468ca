//! Tracks how the events in a trace change the servers' in-memory logs.

use std::{collections::BTreeMap, ops::Range};

use litemap::LiteMap;
use wavetank_engine::cluster::event::{Event, What};
use wavetank_process::raft_core::{LogIndex, NodeId};

/// A change at the end of a log.
pub(super) struct LogChange {
    pub(super) server: NodeId,
    /// Whether the server has created the new entries, as a leader.
    pub(super) is_own: bool,
    /// The indexes of the entries that are gone, and of those that are new.
    pub(super) removed: Range<u64>,
    pub(super) added: Range<u64>,
}

impl LogChange {
    pub(super) fn touches(&self, index: LogIndex) -> bool {
        self.removed.contains(&index.0) || self.added.contains(&index.0)
    }
}

/// The changes of logs, by the positions of their events.
pub(super) type LogChanges = BTreeMap<usize, LogChange>;

/// The changes in a trace. A log that is read at a start is no change.
pub(super) fn changes(trace: &[Event]) -> LogChanges {
    let mut ends = LiteMap::<NodeId, u64>::new();
    let mut start = None;
    let mut changes = BTreeMap::new();
    for (place, Event { event, what, .. }) in trace.iter().enumerate() {
        match what {
            What::State { server, before: None, now, .. } => {
                ends.insert(*server, now.last.index.0 + 1);
                start = Some((*event, *server));
            }
            What::Entries { server, durable: false, kept, entries, is_own, .. } => {
                let first = kept.0 + 1;
                let added = first..first + entries.len() as u64;
                let removed = first..ends.insert(*server, added.end).unwrap_or(first);
                let is_change = !added.is_empty() || !removed.is_empty();
                if is_change && start != Some((*event, *server)) {
                    changes.insert(place, LogChange { server: *server, is_own: *is_own, removed, added });
                }
            }
            _ => (),
        }
    }
    changes
}
