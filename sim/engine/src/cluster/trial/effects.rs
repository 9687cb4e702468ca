//! Finds the features whose requests an implementation accepts, and then ignores.
//!
//! Such a Raft breaks no rule, but the runs and questions that rely on the request test nothing. A trial only reports
//! a feature if the cluster has kept working, and several requests in a row had no effect.

use wavetank_process::{
    Control, MessageKind, RaftOptions, Role,
    raft_core::{ConfChange, LogIndex, MemberChange, NodeId},
};

use super::{ATTEMPTS, Feature, PATIENCE, SETTLED_TIMEOUTS, Trial, term};
use crate::{
    cluster::{Cluster, ClusterOptions, Subject, action::Action},
    environment::client::has_reads,
};

impl Feature {
    /// The features that the request of an operator or a client uses.
    pub const REQUESTED: [Self; 6] = [
        Self::Snapshots,
        Self::MembershipChanges,
        Self::LeadershipTransfers,
        Self::Campaigns,
        Self::ReadsWithoutLog,
        Self::Writes,
    ];

    /// Whether an implementation accepts the requests for this feature again and again, without any effect.
    pub(in crate::cluster) fn is_ignored_by(self, subject: Subject<'_>, like: &ClusterOptions) -> bool {
        let shows_compaction = subject.programs[0].declaration().visible().compaction;
        let Some(mut trial) = Trial::boot(subject, like, RaftOptions::default()) else { return false };
        let is_ignored = match self {
            Self::Snapshots if shows_compaction => trial.ignores_compactions(),
            Self::Snapshots => trial.sends_compacted_entries(),
            Self::MembershipChanges => trial.ignores_changes(),
            Self::LeadershipTransfers => trial.ignores_transfers(),
            Self::Campaigns => trial.ignores_campaigns(),
            Self::ReadsWithoutLog => trial.ignores_reads(),
            Self::Writes => trial.ignores_writes(),
            _ => None,
        };
        is_ignored == Some(true) && trial.cluster.violation().is_none()
    }
}

/// Each method returns `None` if a request is refused, or if the cluster stops working.
impl Trial {
    fn ignores_compactions(&mut self) -> Option<bool> {
        self.elect().then_some(())?;
        for _ in 0..ATTEMPTS {
            self.write_and_compact()?;
            if LogIndex(0) < self.cluster.compacted_to(self.leader)? {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Whether a follower that has missed several compactions catches up without a snapshot.
    fn sends_compacted_entries(&mut self) -> Option<bool> {
        self.elect().then_some(())?;
        let follower = self.follower()?;
        self.cut_off(follower);
        // Otherwise it might campaign in the meantime.
        self.cluster.apply(Action::Pause(follower)).ok()?;
        for _ in 0..ATTEMPTS {
            self.write_and_compact()?;
        }
        let end = self.cluster.shown(self.leader)?.last.index;
        self.cluster.apply(Action::MendAll).ok()?;
        self.cluster.apply(Action::Resume(follower)).ok()?;
        let has_caught_up = |cluster: &Cluster| cluster.shown(follower).is_some_and(|it| end <= it.applied);
        self.pass(self.election_timeout() * PATIENCE, has_caught_up).then_some(())?;
        let mut received = self.cluster.messages().iter().filter(|message| message.to == follower.into());
        // A message without a known name may be a snapshot too.
        let may_be_snapshot = |kind: MessageKind| kind.has_snapshot() || kind == MessageKind::Other;
        Some(!received.any(|message| may_be_snapshot(message.payload.known_kind())))
    }

    /// Lets the leader apply some writes and take a snapshot, and gives it time to compact its log.
    fn write_and_compact(&mut self) -> Option<()> {
        self.append_entries()?;
        self.accepts(self.leader, Control::Snapshot).then_some(())?;
        self.pass(self.election_timeout(), |_| false);
        // Some implementations compact only on request. The others refuse, since nothing is left.
        self.accepts(self.leader, Control::Compact);
        self.pass(self.election_timeout() / 2, |_| false);
        Some(())
    }

    /// This tries a removal, since a leader may wait for a new server before it appends a change.
    fn ignores_changes(&mut self) -> Option<bool> {
        self.elect().then_some(())?;
        let changes = vec![MemberChange::Remove(self.follower()?)];
        let removal = Control::Change(ConfChange { changes, ..ConfChange::default() });
        let last = self.cluster.shown(self.leader)?.last;
        let leader = self.leader;
        self.ignores(&removal, |cluster| cluster.shown(leader).is_none_or(|now| now.last != last))
    }

    fn ignores_transfers(&mut self) -> Option<bool> {
        self.elect().then_some(())?;
        let successor = self.follower()?;
        let led = term(&self.cluster, self.leader);
        self.ignores(&Control::Transfer(successor), |cluster| led < term(cluster, successor))
    }

    /// Whether the leader accepts this request several times, and it never has the effect.
    fn ignores(&mut self, request: &Control, effect: impl Fn(&Cluster) -> bool) -> Option<bool> {
        for _ in 0..ATTEMPTS {
            self.accepts(self.leader, request.clone()).then_some(())?;
            if self.pass(self.election_timeout() * SETTLED_TIMEOUTS, &effect) {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Whether there is a leader, and it neither acknowledges nor refuses a write.
    fn ignores_writes(&mut self) -> Option<bool> {
        let is_served = self.elect();
        self.cluster.leader()?;
        Some(!is_served && self.cluster.all_clients().all(|client| client.counts().refused == 0))
    }

    /// Whether the leader answers no read, although it still answers writes.
    fn ignores_reads(&mut self) -> Option<bool> {
        (has_reads(self.cluster.recorder()) && self.elect()).then_some(())?;
        let patience = self.election_timeout() * SETTLED_TIMEOUTS;
        let has_answered = (0..ATTEMPTS).any(|_| self.is_answered(100, patience));
        Some(!has_answered && self.is_answered(0, patience))
    }

    /// Some designs do not campaign just after a start, and others not while they have a leader. So this tries both.
    fn ignores_campaigns(&mut self) -> Option<bool> {
        self.pass(self.cluster.options().tick, |_| false);
        if self.campaigns_on_request(self.leader)? {
            return Some(false);
        }
        self.elect().then_some(())?;
        for _ in 0..ATTEMPTS {
            if self.campaigns_on_request(self.follower()?)? {
                return Some(false);
            }
        }
        Some(true)
    }

    /// Whether a follower asks for votes or pre-votes after a request, well before its timer is due.
    fn campaigns_on_request(&mut self, server: NodeId) -> Option<bool> {
        let earlier = self.cluster.messages().len();
        let term_before = term(&self.cluster, server);
        self.accepts(server, Control::Campaign).then_some(())?;
        let has_begun = |cluster: &Cluster| {
            let mut sent = cluster.messages()[earlier..].iter().filter(|it| it.from == server.into());
            let is_follower = cluster.shown(server).is_some_and(|now| now.role == Role::Follower);
            let has_changed = !is_follower || term_before < term(cluster, server);
            has_changed || sent.any(|message| !message.payload.known_kind().is_reply())
        };
        Some(self.pass(self.election_timeout() / 2, has_begun))
    }
}
