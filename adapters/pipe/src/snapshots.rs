//! Tracks a server's snapshots: the one it sends to followers, and the one it may install.

use std::mem;

use raft_types::{Configuration, EntryId, NodeId, SnapshotMeta};

/// What a server knows about snapshots. The program never sees their bytes.
#[derive(Debug)]
pub(crate) struct ServerSnapshots {
    pub(crate) latest: Option<SnapshotMeta>,
    /// The snapshots that have arrived, and that the program may install. While one waits for a write,
    /// a late duplicate of an older one can arrive.
    pub(crate) offered: Vec<EntryId>,
    /// The peers to which the latest snapshot was not sent: they [need a newer
    /// one](Self::needs_newer), or the program has named another snapshot.
    waiting: Vec<NodeId>,
}

impl ServerSnapshots {
    pub(crate) fn new(latest: Option<SnapshotMeta>) -> Self {
        Self { latest, offered: Vec::new(), waiting: Vec::new() }
    }

    /// Ends the offers that installing this snapshot makes obsolete. Returns `false` if it was not offered.
    pub(crate) fn accept_offer(&mut self, last: EntryId) -> bool {
        let was_offered = self.offered.contains(&last);
        self.offered.retain(|other| last.index < other.index);
        was_offered
    }

    /// The last entry of the snapshot with this index, if a peer can be sent it. Otherwise the peer waits.
    pub(crate) fn send_or_wait(
        &mut self,
        index: u64,
        peer: NodeId,
        members: Option<&Configuration>,
    ) -> Option<EntryId> {
        let last = self.latest.as_ref().map(|latest| latest.last);
        let sent = last.filter(|last| last.index.0 == index && !self.needs_newer(peer, members));
        if sent.is_none() {
            self.waiting.push(peer);
        }
        sent
    }

    pub(crate) fn is_awaited(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Takes the waiting peers, once there is a snapshot.
    pub(crate) fn take_waiting(&mut self) -> Vec<NodeId> {
        if self.latest.is_some() { mem::take(&mut self.waiting) } else { Vec::new() }
    }

    /// Lets a peer wait on if it needs a newer snapshot, and returns whether it does.
    pub(crate) fn keeps_waiting(&mut self, peer: NodeId, members: Option<&Configuration>) -> bool {
        let needs_newer = self.needs_newer(peer, members);
        if needs_newer {
            self.waiting.push(peer);
        }
        needs_newer
    }

    /// Whether a peer is a member in the next snapshot, and not in the latest one. Some libraries
    /// refuse a snapshot that does not list its receiver.
    ///
    /// A peer whose addition is not applied gets the latest snapshot all the same. No snapshot can
    /// list it yet, and its addition may need its acknowledgement.
    fn needs_newer(&self, peer: NodeId, members: Option<&Configuration>) -> bool {
        let is_member = members.is_some_and(|members| members.contains(peer));
        let is_listed = self.latest.as_ref().is_some_and(|latest| latest.configuration.contains(peer));
        is_member && !is_listed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_duplicate_does_not_replace_the_offer_of_a_newer_snapshot() {
        let [older, newer] = [6, 9].map(|index| EntryId::new(1, index));
        let mut snapshots = ServerSnapshots::new(None);
        snapshots.offered.extend([newer, older]);
        assert!(snapshots.accept_offer(newer));
        assert!(!snapshots.accept_offer(newer), "an offer is used once");
        assert!(!snapshots.accept_offer(older), "the newer snapshot has replaced it");
    }
}
