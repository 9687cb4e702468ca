//! The correct designs that do not meet an expectation of an exam question.
//!
//! A question writes `unless(no_pre_votes, expect(role(n2, pre_candidate)))`. If that expectation fails in the exam,
//! the question is not reached, and the report gives the exemption's reason. Elsewhere it is an ordinary expectation.

use serde::Deserialize;

/// A choice of design that excuses a Raft from an expectation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Exemption {
    NoPreVotes,
    AlwaysPreVotes,
    OnePreVotePerCampaign,
    PreVotesDespiteLeader,
    NoCheckQuorum,
    NoLeaderStickiness,
    CampaignsAtStart,
    IgnoresCandidatesAtStart,
    AbortsSlowTransfers,
    StepsDownAtTransfer,
    NoPipelining,
    SendsOnlyDurableEntries,
    WholeSnapshots,
    NoForwardedReads,
    ForwardsReadsOnce,
    ChangesOnCommit,
    VotersCatchUpFirst,
    AlwaysJoint,
    LeavesJointOnRequest,
}

impl Exemption {
    /// Why a question is not reached if the Raft has not met the expectation.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Self::NoPreVotes => "needs PreVote, but this Raft held no pre-vote",
            Self::AlwaysPreVotes => "needs an election without a pre-vote, but this Raft's term did not rise",
            Self::OnePreVotePerCampaign => {
                "needs a pre-vote before a repeated election, but this Raft held none"
            }
            Self::PreVotesDespiteLeader => {
                "needs followers that refuse pre-votes while they have a leader, but this Raft's did not"
            }
            Self::NoCheckQuorum => "needs CheckQuorum, but this Raft's leader did not step down",
            Self::NoLeaderStickiness => {
                "needs leader stickiness, but this Raft's voter adopted a candidate's term"
            }
            Self::CampaignsAtStart => {
                "needs a leader that outlasts another server's restart, but this Raft's did not"
            }
            Self::IgnoresCandidatesAtStart => {
                "needs a vote soon after startup, but this Raft's server granted none"
            }
            Self::AbortsSlowTransfers => {
                "needs a successor that catches up before the transfer times out, but this Raft's did not"
            }
            Self::StepsDownAtTransfer => {
                "needs a leader that stays during a transfer, but this Raft's stepped down"
            }
            Self::NoPipelining => "needs pipelining, but this Raft's leader waited for a reply",
            Self::SendsOnlyDurableEntries => {
                "needs a leader that sends entries before they are on its own disk, but this Raft's did not"
            }
            Self::WholeSnapshots => "needs a snapshot in several chunks, but this Raft sent at most one",
            Self::NoForwardedReads => "needs followers that forward reads, but this Raft's follower did not",
            Self::ForwardsReadsOnce => {
                "needs a server that passes on a forwarded read, but this Raft's did not"
            }
            Self::ChangesOnCommit => {
                "needs a change that takes effect before the old members commit it, but this Raft's did not"
            }
            Self::VotersCatchUpFirst => {
                "this Raft makes a server a voter only once it has caught up, and this one has not"
            }
            Self::AlwaysJoint => {
                "needs a change without joint consensus, but this Raft entered a joint configuration"
            }
            Self::LeavesJointOnRequest => {
                "needs a joint configuration that ends by itself, but this Raft's waits for a request"
            }
        }
    }
}
