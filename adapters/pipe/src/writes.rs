//! Tracks a server's writes that are not durable yet, and the commit index that depends on them.

use std::collections::VecDeque;

use wavetank_process::{Outputs, Persist, SnapshotSend};

use crate::store::StoreChanges;

/// How far a server's disk lags behind its program.
#[derive(Debug)]
pub(crate) struct PendingWrites {
    /// Oldest first.
    pending: VecDeque<PendingWrite>,
    /// The writes that are not handed out yet, each with what it changes in the store.
    new: Vec<(Persist, StoreChanges)>,
    /// The log, as it is now, is durable up to this index.
    durable: u64,
    /// The program's commit index, as of the last durable write.
    committed: u64,
}

/// A write that is not durable yet.
#[derive(Debug)]
pub(crate) struct PendingWrite {
    /// The write makes the log, as it is now, durable up to this index.
    to: u64,
    /// The last commit index that the program reported before the next write. It takes effect when
    /// this write is durable: a program may put a change of members into force only then, and uses
    /// the old members until it does.
    committed: u64,
    /// Snapshots that leave when the write is durable.
    pub(crate) snapshots: Vec<SnapshotSend>,
    /// Whether the program is told when the write is durable. The program does not know of a write
    /// that only commits a change of members.
    pub(crate) program_waits: bool,
}

impl PendingWrites {
    /// No write is pending, and the disk has a log and a commit index up to these indexes.
    pub(crate) fn none(durable: u64, committed: u64) -> Self {
        Self { pending: VecDeque::new(), new: Vec::new(), durable, committed }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// The last index that is both committed and durable.
    pub(crate) fn durably_committed(&self) -> u64 {
        self.committed.min(self.durable)
    }

    /// The commit index that the program has reported last.
    pub(crate) fn reported_commit(&self) -> u64 {
        self.pending.back().map_or(self.committed, |write| write.committed)
    }

    /// Notes the program's commit index. It takes effect when all writes so far are durable.
    pub(crate) fn report_commit(&mut self, commit: u64) {
        match self.pending.back_mut() {
            Some(write) => write.committed = commit,
            None => self.committed = commit,
        }
    }

    /// Lets a lower reported commit index take effect at once.
    pub(crate) fn lower_commit(&mut self) {
        self.committed = self.committed.min(self.reported_commit());
    }

    /// Begins a write, which makes the log durable up to the index `to`.
    pub(crate) fn begin(&mut self, write: Persist, changes: StoreChanges, to: u64, program_waits: bool) {
        let committed = write.commit.0;
        self.pending.push_back(PendingWrite { to, committed, snapshots: Vec::new(), program_waits });
        self.new.push((write, changes));
    }

    /// The entries after this index are replaced. Writes of the old entries say nothing about the new ones.
    pub(crate) fn cut(&mut self, kept: u64) {
        self.durable = self.durable.min(kept);
        for write in &mut self.pending {
            write.to = write.to.min(kept);
        }
    }

    /// The snapshots that leave when all writes so far are durable. `None` if they are.
    pub(crate) fn waiting_snapshots(&mut self) -> Option<&mut Vec<SnapshotSend>> {
        self.pending.back_mut().map(|write| &mut write.snapshots)
    }

    pub(crate) fn hand_out(&mut self, outputs: &mut Outputs) {
        for (write, changes) in self.new.drain(..) {
            for (name, json) in changes {
                outputs.store(name, json);
            }
            outputs.writes.push(write);
        }
    }

    /// The oldest write has become durable.
    pub(crate) fn finish(&mut self) -> PendingWrite {
        let write = self.pending.pop_front().expect("it was told of a write");
        self.durable = self.durable.max(write.to);
        self.committed = self.committed.max(write.committed);
        write
    }
}
