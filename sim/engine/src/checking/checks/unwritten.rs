//! Completes a server's written log with the entries that are still only in its memory.
//!
//! A log store may buffer entries and write them later. Its Raft then computes quorums from a
//! membership change, or applies a committed one, before any auditor can read it. This is safe,
//! because only an acknowledgement promises that an entry is durable. The completed log is used for
//! members, and never for durability.

use wavetank_process::raft_core::{EntryId, LogIndex, Payload};

use super::Inspector;
use crate::checking::audit::DurableState;

/// The index up to which a written log certainly agrees with the log in memory, which ends with `last`.
fn agreed(written: &DurableState, last: EntryId) -> LogIndex {
    // Of two logs that end in the same term, one is a prefix of the other (paper, §5.3).
    if written.last().term == last.term { written.last().index } else { written.base.index }
}

/// Returns the snapshot of a written log with the changes of the log in memory, and without entries. Returns
/// `None` if both logs have the same changes up to the index `to`, or if the process does not show them.
pub(super) fn with_unwritten_changes(
    written: &DurableState,
    process: &dyn Inspector,
    last: EntryId,
    to: LogIndex,
) -> Option<DurableState> {
    let agreed = agreed(written, last);
    if to <= agreed {
        return None;
    }
    let (_, unwritten) = process.log_behind(agreed).filter(|(base, _)| base.index <= agreed)?;
    let mut changes = written.changes.clone();
    changes.retain(|index, _| *index <= agreed);
    for (id, entry) in unwritten.iter() {
        if let Payload::ConfChange(change) = &entry.payload {
            changes.insert(id.index, (**change).clone());
        }
    }
    let differs = changes.range(..=to).ne(written.changes.range(..=to));
    differs.then(|| DurableState { snapshot: written.snapshot.clone(), log: Vec::new(), changes, ..*written })
}
