//! Server roles (§3.3). Each role owns the state that is discarded when the server leaves that
//! role.

use alloc::vec::Vec;

use crate::{
    digest::Digest,
    id::{ByteCount, LogIndex, NodeId, Ticks},
    progress::Progress,
    progress_table::ProgressTable,
    quorum::{VoteResult, Voters},
    read::ReadQueue,
};

/// The current role of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Answers requests, and waits for a leader.
    Follower { leader: Option<NodeId> },
    /// Asks whether it could win an election (§9.6).
    PreCandidate(Ballot),
    /// Asks for votes.
    Candidate(Ballot),
    /// Appends to its log and replicates it.
    Leader(Leader),
}

/// A server's role, without the associated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RoleKind {
    /// Responds to requests and waits to hear from a leader.
    Follower,
    /// Checks whether it could win an election before starting one.
    PreCandidate,
    /// Requests votes from the other servers.
    Candidate,
    /// Appends entries to its log and replicates them.
    Leader,
}

impl Role {
    pub(crate) fn kind(&self) -> RoleKind {
        match self {
            Self::Follower { .. } => RoleKind::Follower,
            Self::PreCandidate(_) => RoleKind::PreCandidate,
            Self::Candidate(_) => RoleKind::Candidate,
            Self::Leader(_) => RoleKind::Leader,
        }
    }

    pub(crate) fn digest(&self, digest: &mut Digest) {
        match self {
            Self::Follower { leader } => {
                digest.number(1);
                digest.node(*leader);
            }
            Self::PreCandidate(ballot) => {
                digest.number(2);
                ballot.digest(digest);
            }
            Self::Candidate(ballot) => {
                digest.number(3);
                ballot.digest(digest);
            }
            Self::Leader(leader) => {
                digest.number(4);
                leader.digest(digest);
            }
        }
    }
}

/// The votes or pre-votes for one candidate in one election.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ballot {
    votes: Vec<(NodeId, bool)>,
}

impl Ballot {
    /// Records an answer. Only the first answer of each voter counts.
    pub(crate) fn record(&mut self, voter: NodeId, granted: bool) {
        if self.answer(voter).is_none() {
            self.votes.push((voter, granted));
        }
    }

    fn answer(&self, voter: NodeId) -> Option<bool> {
        self.votes.iter().find(|(id, _)| *id == voter).map(|&(_, granted)| granted)
    }

    pub(crate) fn result(&self, voters: &Voters) -> VoteResult {
        voters.vote_result(|voter| self.answer(voter))
    }

    fn digest(&self, digest: &mut Digest) {
        let Self { votes } = self;
        digest.list(votes.iter(), |digest, (voter, granted)| {
            digest.numbers([voter.number(), u64::from(*granted)]);
        });
    }
}

/// The state of a leader (Figure 2, "Volatile state on leaders").
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leader {
    /// The progress of every member, including this server if it is a member.
    pub(crate) members: ProgressTable,
    pub(crate) heartbeat_elapsed: Ticks,
    /// The index of the leader's first entry in its term. When this entry is committed, everything
    /// before it is committed too (§3.6.2).
    pub(crate) first_of_term: LogIndex,
    pub(crate) reads: ReadQueue,
    /// The payload bytes of the entries that this leader has appended but not yet applied.
    pub(crate) uncommitted_bytes: ByteCount,
    /// Ticks since this server became leader. They are counted only if leases are in use.
    pub(crate) clock: Ticks,
    /// The leader has told another server to start an election. Voters do not protect the leader
    /// from this election, and the message that starts it may arrive at any later time. So the
    /// leader has no lease for the rest of its term.
    pub(crate) lease_void: bool,
    /// The commit index when the leader last checked its disk.
    pub(crate) commit_at_check: LogIndex,
    /// Entries up to this index may be changes of members that are not applied yet. Until all are
    /// applied, no further change is accepted.
    pub(crate) pending_conf_change: LogIndex,
    /// The server that is to lead next, while the leadership is being transferred (§3.10).
    pub(crate) transferee: Option<NodeId>,
}

impl Leader {
    pub(crate) fn member(&self, id: NodeId) -> Option<&Progress> {
        self.members.row(id)
    }

    pub(crate) fn member_mut(&mut self, id: NodeId) -> Option<&mut Progress> {
        self.members.row_mut(id)
    }

    fn digest(&self, digest: &mut Digest) {
        let Self {
            members,
            heartbeat_elapsed,
            first_of_term,
            reads,
            uncommitted_bytes,
            clock,
            commit_at_check,
            lease_void,
            pending_conf_change,
            transferee,
        } = self;
        members.digest(digest);
        digest.numbers([heartbeat_elapsed.0, first_of_term.0]);
        reads.digest(digest);
        digest.numbers([uncommitted_bytes.0, clock.0, u64::from(*lease_void), pending_conf_change.0]);
        digest.node(*transferee);
        digest.number(commit_at_check.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quorum::Majority;

    #[test]
    fn the_first_answer_of_a_voter_counts() {
        let [one, two, stranger] = [1, 2, 9].map(|number| NodeId::new(number).expect("not zero"));
        let voters = Voters::from([one, two].into_iter().collect::<Majority>());
        let mut ballot = Ballot::default();
        ballot.record(one, true);
        ballot.record(one, false);
        ballot.record(stranger, true);
        assert_eq!(ballot.result(&voters), VoteResult::Pending);
        ballot.record(two, true);
        assert_eq!(ballot.result(&voters), VoteResult::Won);
    }
}
