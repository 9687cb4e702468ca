//! The conditions that a scenario can expect or wait for.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};

use super::{ClientName, EndpointName, Kind, Messages, RoleName, Server};
use crate::environment::time::Span;

/// A condition on the current state of the cluster. "The server" means the first server that the
/// condition names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Condition {
    /// The server is the leader of the latest term that has a leader: `leader(n1)`.
    Leader(Server),
    /// There is no leader: `no_leader`.
    NoLeader,
    /// The server has this role: `role(n2, follower)`, `pre_candidate`, `candidate` or `leader`.
    Role(Server, RoleName),
    /// The server is in this term: `term(n1, 2)`.
    Term(Server, u64),
    /// The server is in a later term than the second server: `later_term(n2, n1)`.
    LaterTerm(Server, Server),
    /// In its current term, the server has voted for the second server: `vote(n3, n1)`.
    Vote(Server, Server),
    /// In its current term, the server has not voted: `no_vote(n3)`.
    NoVote(Server),
    /// The server's applied configuration has these voters: `voters(n1, [n1, n2, n4])`. In a joint
    /// configuration, these are the incoming voters.
    Voters(Server, Vec<Server>),
    /// The server's applied configuration has these outgoing voters: `outgoing(n1, [n1, n2, n3])`.
    /// The list is empty if the configuration is not joint.
    Outgoing(Server, Vec<Server>),
    /// The server's applied configuration has these learners: `learners(n1, [n5])`.
    Learners(Server, Vec<Server>),
    /// These voters become learners when the joint configuration ends: `to_learn(n1, [n3])`.
    ToLearn(Server, Vec<Server>),
    /// The server's applied configuration is joint: `joint(n1)`.
    Joint(Server),
    /// The server's applied configuration is joint, and ends without a request: `auto_leave(n1)`.
    AutoLeave(Server),
    /// The server refused the latest membership change for this reason:
    /// `refuses(n1, "another change of members may be under way")`.
    Refuses(Server, String),
    /// The server has this commit index: `commit(n1, 2)`.
    Commit(Server, u64),
    /// The server has at least this commit index: `commit_at_least(n1, 2)`.
    CommitAtLeast(Server, u64),
    /// The entries of the server's log have these terms, in order: `log(n1, [1, 1, 2])`. The log is
    /// read from what the server wrote, not from what it reports.
    Log(Server, Vec<u64>),
    /// The entries of the server's log that would survive a power loss have these terms:
    /// `durable_log(n1, [1, 1])`.
    DurableLog(Server, Vec<u64>),
    /// The server's disk has the last entry of the second server's log, or a snapshot that covers
    /// it: `holds_log_of(n2, n1)`.
    HoldsLogOf(Server, Server),
    /// The server's commit index has reached the end of the second server's log:
    /// `commits_log_of(n2, n1)`.
    CommitsLogOf(Server, Server),
    /// The client's last request got this answer, as written in the trace: `answer(c1, "written")`.
    /// A `get` answers with the value, and a `cas` with `"swapped"` or `"not swapped, was 1"`. Write a
    /// missing value as `"<none>"` or `"∅"`.
    Answer(ClientName, String),
    /// The client's last request has not been answered yet: `waiting(c1)`.
    Waiting(ClientName),
    /// The client's last request timed out, so its outcome is unknown: `unknown(c1)`.
    Unknown(ClientName),
    /// The client's last request was refused: `refused(c1)`.
    Refused(ClientName),
    /// There is a leader, every member is up and has applied the leader's whole log, and no joint
    /// configuration is about to end automatically: `converged`.
    Converged,
    /// The last `run_for` step had at most twice as many messages per second as the first
    /// `run_for`: `usual_traffic`.
    UsualTraffic,
    /// The server is down: `down(n1)`.
    Down(Server),
    /// The server has halted: `halted(n1)`.
    Halted(Server),
    /// The inner condition is false: `not(leader(n1))`. This fails if the inner condition cannot be
    /// evaluated, for example if it asks for the role of a server that is down.
    Not(Box<Condition>),
    /// The server has been a pre-candidate, candidate or leader since it last started, even if it
    /// is a follower again: `campaigned(n2)`.
    Campaigned(Server),
    /// The server began to campaign during the previous step, even if it is now a follower:
    /// `began_campaign(n2)`. Expectations do not count as steps.
    BeganCampaign(Server),
    /// The server's candidacy ended without a win during the previous step: `lost_election(n2)`.
    /// Expectations do not count as steps.
    LostElection(Server),
    /// The server is a follower or learner, and reports the second server as its leader: `follows(n2, n1)`.
    Follows(Server, Server),
    /// The server has applied its log up to exactly this index: `applied(n1, 2)`.
    Applied(Server, u64),
    /// The server has applied its log up to at least this index: `applied_at_least(n1, 2)`.
    AppliedAtLeast(Server, u64),
    /// A matching message is queued or held: `queued(kind: InstallSnapshot, to: n3)`.
    Queued(Messages),
    /// Matching messages were sent since the scenario began, or since the last `reset_counts`:
    /// `sent(kind: TimeoutNow)`, `sent(kind: RequestVote, from: n3, at_most: 0)`. Lost messages count too.
    Sent {
        /// Only messages of this kind.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        kind: Option<Kind>,
        /// Only messages from this sender.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        from: Option<EndpointName>,
        /// Only messages to this receiver.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<EndpointName>,
        /// The minimum number; by default 1, or 0 if `at_most` is given.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at_least: Option<u64>,
        /// The maximum number; by default unlimited.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        at_most: Option<u64>,
    },
    /// No background client has ever waited longer than this for a request to succeed:
    /// `outage_at_most("50ms")`. This includes retries, and a wait that has not ended.
    OutageAtMost(Span),
    /// The server's log agrees with that of the second server, and has every entry that the second one has
    /// committed: `keeps_up_with(n3, leader)`. Unlike `holds_log_of`, this can hold while clients keep writing.
    KeepsUpWith(Server, Server),
    /// The background clients have no open request, and will send no more: `load_ended`.
    LoadEnded,
}

impl Condition {
    /// The servers and clients whose state the condition looks at.
    pub fn subjects(&self) -> Vec<EndpointName> {
        match self {
            Self::Voters(server, _)
            | Self::Outgoing(server, _)
            | Self::Learners(server, _)
            | Self::ToLearn(server, _) => {
                vec![EndpointName::Server(*server)]
            }
            Self::Not(condition) => condition.subjects(),
            _ => self.endpoints(),
        }
    }

    /// Every server and client that the condition names.
    fn endpoints(&self) -> Vec<EndpointName> {
        let endpoints = RefCell::new(Vec::new());
        let add = |endpoint| endpoints.borrow_mut().push(endpoint);
        let add_server = &mut |server: &mut Server| add(EndpointName::Server(*server));
        let add_client = &mut |client: &mut ClientName| add(EndpointName::Client(*client));
        // The visitors may change names, so they get a copy.
        self.clone().for_each_name(add_server, add_client);
        endpoints.into_inner()
    }

    pub(super) fn for_each_name(
        &mut self,
        visit_server: &mut dyn FnMut(&mut Server),
        visit_client: &mut dyn FnMut(&mut ClientName),
    ) {
        match self {
            Self::Leader(server)
            | Self::Role(server, _)
            | Self::Campaigned(server)
            | Self::BeganCampaign(server)
            | Self::LostElection(server)
            | Self::Term(server, _)
            | Self::NoVote(server)
            | Self::Joint(server)
            | Self::AutoLeave(server)
            | Self::Refuses(server, _)
            | Self::Commit(server, _)
            | Self::CommitAtLeast(server, _)
            | Self::Applied(server, _)
            | Self::AppliedAtLeast(server, _)
            | Self::Log(server, _)
            | Self::DurableLog(server, _)
            | Self::Down(server)
            | Self::Halted(server) => visit_server(server),
            Self::Voters(server, others)
            | Self::Outgoing(server, others)
            | Self::Learners(server, others)
            | Self::ToLearn(server, others) => {
                visit_server(server);
                others.iter_mut().for_each(visit_server);
            }
            Self::Vote(server, other)
            | Self::LaterTerm(server, other)
            | Self::Follows(server, other)
            | Self::HoldsLogOf(server, other)
            | Self::KeepsUpWith(server, other)
            | Self::CommitsLogOf(server, other) => {
                visit_server(server);
                visit_server(other);
            }
            Self::Answer(client, _)
            | Self::Waiting(client)
            | Self::Unknown(client)
            | Self::Refused(client) => visit_client(client),
            Self::Not(condition) => condition.for_each_name(visit_server, visit_client),
            Self::Queued(Messages { from, to, .. }) | Self::Sent { from, to, .. } => {
                for end in [from, to].into_iter().flatten() {
                    end.visit(visit_server, visit_client);
                }
            }
            Self::NoLeader
            | Self::Converged
            | Self::UsualTraffic
            | Self::OutageAtMost(_)
            | Self::LoadEnded => (),
        }
    }
}
