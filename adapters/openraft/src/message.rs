//! The messages that servers exchange. Each openraft request and each reply is sent as a separate
//! message.

use openraft::{
    BasicNode, Entry, EntryPayload, LogId, SnapshotMeta, Vote,
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use raft_core::{EntryId, LogIndex, NodeId, Term};
use serde::{Deserialize, Serialize};
use wavetank_process::{Description, MessageKind, Promise};

use crate::types::{LeaderId, Types};

/// A message, with the number of the call that it belongs to.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct Message<C: Types> {
    pub(crate) call: u64,
    pub(crate) body: Body<C>,
}

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum Body<C: Types> {
    Request(Request<C>),
    Reply(Reply<C>),
}

/// A request of one server to another.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum Request<C: Types> {
    AppendEntries(AppendEntriesRequest<C>),
    Vote(VoteRequest<C>),
    PreVote(VoteRequest<C>),
    InstallSnapshot { vote: Vote<LeaderId>, meta: SnapshotMeta<LeaderId, u64, BasicNode>, data: Vec<u8> },
    TransferLeader(TransferLeaderRequest<C>),
}

/// The reply to a request.
#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum Reply<C: Types> {
    AppendEntries {
        response: AppendEntriesResponse<C>,
        /// The leader that sent the request, and the last entry that it named. A response that
        /// reports success refers to these two without naming them.
        asked: (Vote<LeaderId>, Option<LogId<LeaderId>>),
    },
    Vote(VoteResponse<C>),
    PreVote(VoteResponse<C>),
    InstallSnapshot {
        vote: Vote<LeaderId>,
    },
    TransferLeader(TransferLeaderResponse<C>),
}

/// The term of a leader, as the simulator counts terms.
///
/// One of openraft's terms may have several leaders, one after the other, in the order of their
/// ids. So what Raft calls a term is both numbers together. For example, term 302 is openraft's term
/// 3, led by server 2.
pub(crate) fn term(leader: LeaderId) -> Term {
    assert!(leader.node_id < SERVERS, "server id {} is too large to encode in a term", leader.node_id);
    Term(leader.term * SERVERS + leader.node_id)
}

const SERVERS: u64 = 100;

/// The id of an entry. openraft counts indexes from 0, and the simulator from 1.
pub(crate) fn entry_id(id: LogId<LeaderId>) -> EntryId {
    EntryId { term: term(*id.committed_leader_id()), index: LogIndex(id.index + 1) }
}

/// The index of an entry, or 0 if there is none.
pub(crate) fn index(id: Option<LogId<LeaderId>>) -> LogIndex {
    id.map_or(LogIndex(0), |id| entry_id(id).index)
}

/// The last entry that a request names.
pub(crate) fn last_entry<C: Types>(request: &AppendEntriesRequest<C>) -> Option<LogId<LeaderId>> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

impl<C: Types> Message<C> {
    /// What the checks need to know of the message.
    pub(crate) fn describe(&self) -> Description {
        let described = |kind: MessageKind, vote: &Vote<LeaderId>, promise| Description {
            kind: kind.name(),
            term: term(vote.leader_id),
            promise,
        };
        let voted = |vote: &Vote<LeaderId>| {
            let candidate = NodeId::new(vote.leader_id.node_id);
            candidate.map_or(Promise::None, |candidate| Promise::Vote { candidate })
        };
        match &self.body {
            Body::Request(Request::AppendEntries(request)) => {
                let kind = if request.entries.is_empty() {
                    MessageKind::Heartbeat
                } else {
                    MessageKind::AppendEntries
                };
                described(kind, &request.vote, Promise::None)
            }
            // A candidate that asks for votes has voted for itself.
            Body::Request(Request::Vote(request)) => {
                described(MessageKind::RequestVote, &request.vote, voted(&request.vote))
            }
            Body::Request(Request::PreVote(request)) => {
                described(MessageKind::RequestPreVote, &request.vote, Promise::None)
            }
            Body::Request(Request::InstallSnapshot { vote, .. }) => {
                described(MessageKind::InstallSnapshot, vote, Promise::None)
            }
            Body::Request(Request::TransferLeader(request)) => {
                described(MessageKind::TimeoutNow, request.from_leader(), Promise::None)
            }
            Body::Reply(Reply::AppendEntries { response, asked: (vote, last) }) => {
                let holds = |last: Option<LogId<LeaderId>>| Promise::Holds { index: index(last) };
                let (vote, promise) = match response {
                    AppendEntriesResponse::Success => (vote, holds(*last)),
                    AppendEntriesResponse::PartialSuccess(last) => (vote, holds(*last)),
                    AppendEntriesResponse::Conflict => (vote, Promise::None),
                    AppendEntriesResponse::HigherVote(higher) => (higher, Promise::None),
                };
                described(MessageKind::AppendEntriesReply, vote, promise)
            }
            Body::Reply(Reply::Vote(response)) => {
                let promise = if response.vote_granted { voted(&response.vote) } else { Promise::None };
                described(MessageKind::RequestVoteReply, &response.vote, promise)
            }
            Body::Reply(Reply::PreVote(response)) => {
                described(MessageKind::RequestPreVoteReply, &response.vote, Promise::None)
            }
            Body::Reply(Reply::InstallSnapshot { vote }) => {
                described(MessageKind::InstallSnapshotReply, vote, Promise::None)
            }
            // This reply has no term.
            Body::Reply(Reply::TransferLeader(_)) => {
                Description { kind: "TimeoutNowReply", term: Term(0), promise: Promise::None }
            }
        }
    }

    /// Renders the message as one line.
    pub(crate) fn render(&self) -> String {
        let Description { kind, term, promise: _ } = self.describe();
        let id =
            |id: &Option<LogId<LeaderId>>| id.map_or("nothing".to_owned(), |id| entry_id(id).to_string());
        let says = match &self.body {
            Body::Request(Request::AppendEntries(request)) => {
                let AppendEntriesRequest { vote: _, prev_log_id, entries, leader_commit } = request;
                let entries = entries.iter().map(render_entry::<C>).collect::<Vec<_>>().join(", ");
                format!("after {} [{entries}] commit {}", id(prev_log_id), index(*leader_commit))
            }
            Body::Request(Request::Vote(request) | Request::PreVote(request)) => {
                format!("with a log to {}", id(&request.last_log_id))
            }
            Body::Request(Request::InstallSnapshot { meta, data, .. }) => {
                format!("of {} in {} bytes", id(&meta.last_log_id), data.len())
            }
            Body::Request(Request::TransferLeader(request)) => {
                format!("to n{} with a log to {}", request.to_node_id(), id(&request.last_log_id().copied()))
            }
            Body::Reply(Reply::AppendEntries { response, asked: (_, last) }) => match response {
                AppendEntriesResponse::Success => format!("holds {}", id(last)),
                AppendEntriesResponse::PartialSuccess(last) => format!("holds {}", id(last)),
                AppendEntriesResponse::Conflict => "conflict".to_owned(),
                AppendEntriesResponse::HigherVote(_) => "refused".to_owned(),
            },
            Body::Reply(Reply::Vote(response) | Reply::PreVote(response)) => {
                let granted = if response.vote_granted { "granted" } else { "refused" };
                format!("{granted} with a log to {}", id(&response.last_log_id))
            }
            Body::Reply(Reply::InstallSnapshot { .. }) => "done".to_owned(),
            Body::Reply(Reply::TransferLeader(answer)) => {
                answer.as_ref().map_or_else(ToString::to_string, |()| "done".to_owned())
            }
        };
        format!("{kind} {term} {says}")
    }
}

fn render_entry<C: Types>(entry: &Entry<LeaderId, EntryPayload<C::D, u64, BasicNode>>) -> String {
    let payload = match &entry.payload {
        EntryPayload::Blank => "no-op".to_owned(),
        EntryPayload::Normal(command) => command.to_string(),
        EntryPayload::Membership(members) => format!("members {:?}", members.get_joint_config()),
    };
    format!("{} {payload}", entry_id(entry.log_id))
}
