//! Snapshots and log compaction (§5). Removes entries from the log, and sends a snapshot to any
//! follower that needs the removed entries.

use alloc::boxed::Box;

use super::Raft;
use crate::{
    error::{CompactError, ReportError, SnapshotError},
    event::Event,
    id::{EntryId, LogIndex, NodeId},
    message::{AppendOutcome, Message},
    progress::ProgressState,
    role::Role,
    snapshot::SnapshotMeta,
    snapshot::SnapshotOutcome,
};

impl Raft {
    /// Returns the latest snapshot that can be sent to followers.
    pub fn snapshot(&self) -> Option<&SnapshotMeta> {
        self.snapshot.as_ref()
    }

    /// Notifies the replica that the driver has a durable snapshot of the state machine, which can
    /// now be sent to followers. This does not change the log. To remove entries, call
    /// [`compact`](Self::compact).
    ///
    /// # Errors
    /// Returns an error if the snapshot is not newer than the current one, or if its last entry is
    /// not in this log. It is also an error if the snapshot covers entries that are not durable on
    /// this server, or that have not been given to the driver to apply. The snapshot may cover
    /// entries that the driver has not yet reported as applied.
    pub fn snapshot_available(&mut self, snapshot: SnapshotMeta) -> Result<(), SnapshotError> {
        let (last, handed_out) = (snapshot.last, self.log.handed_out());
        if let Some(known) = &self.snapshot
            && last.index <= known.last.index
        {
            return Err(SnapshotError::Outdated { given: last, known: known.last });
        }
        if handed_out < last.index {
            return Err(SnapshotError::NotHandedOut { given: last, handed_out });
        }
        let durable = self.log.durable();
        if durable < last.index {
            return Err(SnapshotError::NotDurable { given: last, durable });
        }
        if !self.log.holds(last) {
            return Err(SnapshotError::NotInLog { given: last });
        }
        self.snapshot = Some(snapshot);
        Ok(())
    }

    /// Removes the entries up to `to` from the in-memory log. A follower that needs any of them is
    /// sent the snapshot instead. The driver can choose to keep some of the entries that the
    /// snapshot covers, for followers that are only slightly behind.
    ///
    /// # Errors
    /// Returns an error if the snapshot does not cover the entries, or if they were already
    /// removed.
    pub fn compact(&mut self, to: LogIndex) -> Result<(), CompactError> {
        let covered = self.snapshot.as_ref().map_or(LogIndex(0), |snapshot| snapshot.last.index);
        let covered = covered.min(self.log.applied());
        if covered < to {
            return Err(CompactError::NotCovered { given: to, covered });
        }
        let base = self.log.base();
        if to <= base.index || self.log.is_restoring() {
            return Err(CompactError::Compacted { given: to, base });
        }
        self.log.compact(to);
        self.record(Event::LogCompacted { base: self.log.base() });
        Ok(())
    }

    /// Reports the outcome of sending a snapshot to `peer`. Without this report, the leader pauses
    /// replication until the follower replies, which never happens if the snapshot was lost.
    ///
    /// # Errors
    /// Returns an error if this replica is not the leader, or if no snapshot is being sent to
    /// `peer`. This may just mean that the report arrived late. The report is then ignored.
    pub fn report_snapshot(&mut self, peer: NodeId, outcome: SnapshotOutcome) -> Result<(), ReportError> {
        let leader = self.leader();
        let Role::Leader(role) = &mut self.role else { return Err(ReportError::NotLeader { leader }) };
        let Some(progress) = role.member_mut(peer) else { return Err(ReportError::NoMember { peer }) };
        let ProgressState::Snapshot { .. } = progress.state() else {
            return Err(ReportError::NoSnapshot { peer });
        };
        progress.snapshot_ended(outcome);
        Ok(())
    }

    /// Returns `true` if a follower needs a snapshot that does not exist yet. This happens when the
    /// entries that the follower needs next have been compacted, and the follower would reject the
    /// latest snapshot because it is not listed there as a member. The driver should then take a
    /// new snapshot of the applied state.
    ///
    /// The result does not depend on the follower's [state](ProgressState). Even a follower in the
    /// `Replicate` state may need a snapshot, because the log may since have been compacted up to a
    /// snapshot that was taken before the follower joined.
    pub fn wants_snapshot(&self) -> bool {
        self.peers().any(|(id, progress)| {
            let previous = progress.next().previous();
            let lacks = previous.is_none_or(|index| self.log.term(index).is_none());
            lacks && self.snapshot_for(id).is_none()
        })
    }

    /// The snapshot that a follower may be sent. The log must continue from the snapshot, and the
    /// snapshot must list the follower as a member.
    fn snapshot_for(&self, follower: NodeId) -> Option<&SnapshotMeta> {
        let base = self.log.base().index;
        self.snapshot
            .as_ref()
            .filter(|snapshot| base <= snapshot.last.index && snapshot.configuration.contains(follower))
    }

    /// Sends the latest snapshot to a follower that lacks compacted entries. If the follower was
    /// not heard from lately, it would probably not get the snapshot, so nothing is sent. Returns
    /// whether the snapshot was sent.
    pub(super) fn send_snapshot(&mut self, to: NodeId) -> bool {
        let Some(snapshot) = self.snapshot_for(to).cloned() else {
            self.assert_wants_snapshot(to);
            return false;
        };
        let Role::Leader(leader) = &mut self.role else { return false };
        let Some(progress) = leader.member_mut(to) else { return false };
        if !progress.is_recently_active() {
            return false;
        }
        progress.become_snapshot(snapshot.last.index);
        self.record(Event::SnapshotSent { follower: to, last: snapshot.last });
        self.send(to, Message::InstallSnapshot { snapshot: Box::new(snapshot) });
        true
    }

    /// Handles a snapshot from the leader of the current term, and replies.
    pub(super) fn restore_and_acknowledge(&mut self, from: NodeId, snapshot: &SnapshotMeta) {
        let last = snapshot.last;
        let index = if self.restores(snapshot) {
            self.restore(snapshot);
            last.index
        } else {
            self.log.commit()
        };
        self.send(from, Message::AppendEntriesReply(AppendOutcome::Matched { index }));
    }

    /// Whether a snapshot replaces the log. It does not in three cases: this server has already
    /// committed as much, the snapshot does not list this server as a member, or its log holds the
    /// snapshot's last entry. In the last case, the server only learns that everything up to this
    /// entry is committed.
    fn restores(&mut self, snapshot: &SnapshotMeta) -> bool {
        let EntryId { index, .. } = snapshot.last;
        if index <= self.log.commit() || !snapshot.configuration.contains(self.config.id) {
            return false;
        }
        if self.log.holds(snapshot.last) {
            self.commit_to(index);
            return false;
        }
        true
    }

    fn restore(&mut self, snapshot: &SnapshotMeta) {
        self.writes.restore(snapshot.clone(), self.log.commit());
        self.log.restore(snapshot.last);
        self.configuration = snapshot.configuration.clone();
        self.configured = snapshot.last.index;
        self.record(Event::SnapshotRestored { last: snapshot.last });
        self.snapshot = Some(snapshot.clone());
    }
}
