//! The queue of committed entries that are waiting to be applied.
//!
//! A replica normally applies entries as soon as the implementation returns them. In many real
//! servers, however, the state machine runs in the background and lags behind the commit index, so
//! elections, reads and snapshots can see stale state. To simulate this, the state machine is
//! [occasionally busy](crate::Tuning::max_busy_ticks) while the rest of the replica keeps running.

use std::collections::VecDeque;

use raft_types::{Entry, EntryId, LogIndex};

use super::branches;
use crate::{
    abort::Abort,
    adapter::{Adapter, Boot, Committed, log_behind},
    process::{Context, Label, LocalTime, Output},
};

/// The entries that are not applied yet, in order.
#[derive(Clone, Debug, Hash)]
pub(super) struct Backlog {
    entries: VecDeque<Committed>,
    /// The most ticks for which the state machine is busy at a time.
    max_busy_ticks: u64,
    /// The length of a tick.
    tick: u64,
    busy_until: LocalTime,
    /// Whether the entries have waited for the state machine.
    has_waited: bool,
}

/// Whether this implementation lets the replica delay applying its entries.
pub(super) fn applies_later<A: Adapter>(raft: &A) -> bool {
    A::APPLIES_LATER || raft.internals().applies_later()
}

/// Ends the run because the entries between these two indexes were never returned. If the log shows that the Raft
/// has skipped a command, the run continues, and the checks show the consequence.
#[cold]
pub(super) fn report_gap(raft: &impl Adapter, applied: LogIndex, next: LogIndex) {
    let log = log_behind(raft, applied).map(|(_, log)| log).filter(|log| log.prev().index == applied);
    let is_skipped_command =
        |(id, entry): (EntryId, &Entry)| id.index < next && entry.payload.command().is_some();
    let doubt = match log {
        Some(log) if log.iter().any(is_skipped_command) => return,
        Some(_) => "",
        None => ". If the adapter does that, the Raft has skipped an entry",
    };
    let message = format!(
        "returned index {next} in `outputs.committed` directly after index {applied}. Return every committed entry \
         there, with `command: None` for a no-op or a membership change{doubt}"
    );
    Abort::adapter_bug(message).raise();
}

impl Backlog {
    pub(super) fn new(raft: &impl Adapter, boot: &Boot, tick: u64) -> Self {
        let max_busy_ticks = boot.options.tuning.max_busy_ticks.filter(|_| applies_later(raft)).unwrap_or(0);
        Self { entries: VecDeque::new(), max_busy_ticks, tick, busy_until: LocalTime(0), has_waited: false }
    }

    #[inline]
    pub(super) fn append(&mut self, committed: &mut Vec<Committed>) {
        self.entries.extend(committed.drain(..));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether the state machine has been busy until now.
    pub(super) fn has_waited(&self) -> bool {
        self.has_waited
    }

    /// Takes the next entry.
    pub(super) fn next(&mut self) -> Option<Committed> {
        self.has_waited &= !self.entries.is_empty();
        self.entries.pop_front()
    }

    /// Discards all entries: a snapshot covers them.
    pub(super) fn clear(&mut self) {
        self.entries.clear();
        self.has_waited = false;
    }

    /// Whether there are entries, and the state machine is free to apply them. After each busy period
    /// it stays free for at least as long as a busy period may take. So it never falls behind for good.
    #[inline]
    pub(super) fn is_due(&mut self, context: &mut Context<'_>) -> bool {
        if self.entries.is_empty() {
            return false;
        }
        let (now, most) = (context.now(), self.max_busy_ticks.saturating_mul(self.tick));
        if 0 < most && self.busy_until <= now {
            // A scenario can demand it at any time.
            let mut ticks = context.demanded_busy_ticks().min(self.max_busy_ticks);
            if ticks == 0 && self.busy_until.after(most) <= now {
                ticks = context.choose(Label::BUSY, self.max_busy_ticks + 1);
                self.busy_until = now;
            }
            if 0 < ticks {
                self.busy_until = now.after(ticks * self.tick);
                self.has_waited = true;
                context.emit(Output::Reached { branch: branches::APPLIED_LATER });
            }
        }
        self.busy_until <= now
    }

    /// When the state machine is free to apply the entries. `None` if there are no entries.
    #[inline]
    pub(super) fn deadline(&self) -> Option<LocalTime> {
        (!self.entries.is_empty()).then_some(self.busy_until)
    }
}
