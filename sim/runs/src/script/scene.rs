//! A view of the cluster at one point in a script, used to evaluate conditions.

use std::ops::Range;

use wavetank_process::{ClientId, Observation, Role, raft_core::NodeId};

use super::{ClientName, RoleName, Server};
use wavetank_engine::{
    checking::{
        audit::DurableState,
        checks::{CampaignCounts, ObservedServer},
        members::{Members, Servers, listed},
    },
    cluster::{Cluster, Status, action::Demand},
    environment::{
        client::{Outage, Status as Operation},
        time::Span,
    },
};

/// The state that a condition can depend on: the cluster and the steps taken so far.
#[derive(Debug)]
pub struct Scene<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) past: &'a PastSteps,
}

/// What a condition can know about the steps taken so far.
#[derive(Debug, Default)]
pub(super) struct PastSteps {
    pub(super) last_crashed: Option<usize>,
    /// The position of the server that refused the last request for a change, and its reason.
    pub(super) refusal: Option<(usize, String)>,
    /// The traffic of each `run_for` step so far.
    pub(super) traffic: Vec<Traffic>,
    /// The counts of each server before the latest step that is not an expectation.
    campaigns: Vec<CampaignCounts>,
}

impl PastSteps {
    /// Starts counting campaigns anew. A role alone would hide one that begins and ends within a step.
    pub(super) fn watch_campaigns(&mut self, servers: &[ObservedServer]) {
        self.campaigns = servers.iter().map(|server| server.campaigns).collect();
    }
}

/// How many messages were sent in some time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Traffic {
    pub(super) messages: u64,
    pub(super) within: Span,
}

/// The reason why a condition does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Instead {
    /// The condition is false. The string describes the actual state.
    Otherwise(String),
    /// The condition is neither true nor false, for example because the server is down. Its
    /// negation does not hold either.
    Unjudged(String),
}

impl Instead {
    /// Returns the description.
    pub fn into_words(self) -> String {
        match self {
            Self::Otherwise(words) | Self::Unjudged(words) => words,
        }
    }
}

/// How answers show a missing value, and a form of it that is easier to type.
pub(super) const MISSING: &str = "∅";
pub(super) const MISSING_IN_ASCII: &str = "<none>";

/// `Ok` if a condition holds.
pub(super) type Evaluation = Result<(), Instead>;

/// Compares two values.
fn equal<T: PartialEq>(actual: T, expected: T, instead: impl FnOnce(T) -> String) -> Evaluation {
    if actual == expected { Ok(()) } else { Err(Instead::Otherwise(instead(actual))) }
}

impl<'a> Scene<'a> {
    /// Creates the scene for a cluster on which no step has been taken.
    pub fn of(cluster: &'a Cluster) -> Self {
        static NO_STEPS: PastSteps =
            PastSteps { last_crashed: None, refusal: None, traffic: Vec::new(), campaigns: Vec::new() };
        Self { cluster, past: &NO_STEPS }
    }

    /// The position of a server in the cluster, or why there is no such server.
    pub(super) fn find(&self, server: Server) -> Result<usize, Instead> {
        let servers = self.cluster.servers();
        let follows =
            |server: &ObservedServer| server.observation.is_some_and(|shown| shown.role == Role::Follower);
        match server {
            Server::Number(number) => {
                self.cluster.ids().position(|id| id.number() == number).ok_or("there is no such server")
            }
            Server::Leader => self.cluster.leader().ok_or("there is no leader"),
            Server::Follower => servers.iter().position(follows).ok_or("there is no follower"),
            Server::LastCrashed => self.past.last_crashed.ok_or("no server has crashed"),
        }
        .map_err(|words| Instead::Unjudged(words.to_owned()))
    }

    pub(super) fn server(&self, server: Server) -> Result<&ObservedServer, Instead> {
        self.find(server).map(|position| &self.cluster.servers()[position])
    }

    fn observation(&self, server: Server) -> Result<(NodeId, Observation), Instead> {
        let server = self.server(server)?;
        let unjudged = || Instead::Unjudged(format!("{} is not running", server.id));
        Ok((server.id, server.observation.ok_or_else(unjudged)?))
    }
}

/// Roles, terms and votes.
impl Scene<'_> {
    pub(super) fn leads(&self, server: Server) -> Evaluation {
        let expected = self.find(server)?;
        equal(self.cluster.leader(), Some(expected), |leader| match leader {
            Some(leader) => format!("the leader is {}", self.cluster.servers()[leader].id),
            None => "there is no leader".to_owned(),
        })
    }

    pub(super) fn nobody_leads(&self) -> Evaluation {
        match self.cluster.leading_server() {
            None => Ok(()),
            Some(leader) => Err(Instead::Otherwise(format!("{} is the leader", leader.id))),
        }
    }

    pub(super) fn plays(&self, server: Server, role: RoleName) -> Evaluation {
        let (id, shown) = self.observation(server)?;
        equal(shown.role, role.role(), |role| format!("{id} is a {}", role.name()))
    }

    pub(super) fn follows(&self, server: Server, leader: Server) -> Evaluation {
        self.plays(server, RoleName::Follower)?;
        let (id, shown) = self.observation(server)?;
        equal(shown.leader, Some(self.server(leader)?.id), |leader| match leader {
            Some(leader) => format!("{id} follows {leader}"),
            None => format!("{id} reports no leader"),
        })
    }

    pub(super) fn has_campaigned(&self, server: Server) -> Evaluation {
        let (id, _) = self.observation(server)?;
        let instead = |_| format!("{id} has been a follower since it started");
        equal(self.server(server)?.has_campaigned, true, instead)
    }

    fn campaigns_before_step(&self, server: Server) -> Result<CampaignCounts, Instead> {
        Ok(self.past.campaigns.get(self.find(server)?).copied().unwrap_or_default())
    }

    pub(super) fn has_begun_campaign(&self, server: Server) -> Evaluation {
        let (id, _) = self.observation(server)?;
        let has_begun = self.campaigns_before_step(server)?.begun < self.server(server)?.campaigns.begun;
        equal(has_begun, true, |_| format!("{id} began no campaign in the latest step"))
    }

    pub(super) fn has_lost_election(&self, server: Server) -> Evaluation {
        let (id, _) = self.observation(server)?;
        let has_lost = self.campaigns_before_step(server)?.lost < self.server(server)?.campaigns.lost;
        equal(has_lost, true, |_| format!("{id} lost no election in the latest step"))
    }

    pub(super) fn is_in_term(&self, server: Server, term: u64) -> Evaluation {
        let (id, shown) = self.observation(server)?;
        equal(shown.term.0, term, |term| format!("{id} is in t{term}"))
    }

    pub(super) fn is_in_later_term(&self, server: Server, other: Server) -> Evaluation {
        let (id, own) = self.observation(server)?;
        let (other, theirs) = self.observation(other)?;
        equal(theirs.term < own.term, true, |_| {
            format!("{id} is in {}, and {other} in {}", own.term, theirs.term)
        })
    }

    /// Whether a server has voted for this candidate, or for none.
    pub(super) fn has_voted(&self, server: Server, candidate: Option<Server>) -> Evaluation {
        let (id, shown) = self.observation(server)?;
        let expected = candidate.map(|candidate| self.server(candidate)).transpose()?.map(|server| server.id);
        equal(shown.vote, expected, |vote| match vote {
            Some(vote) => format!("{id} has voted for {vote} in {}", shown.term),
            None => format!("{id} has not voted in {}", shown.term),
        })
    }
}

/// The configuration that a server has applied.
impl Scene<'_> {
    fn members(&self, server: Server) -> Result<(NodeId, &Members), Instead> {
        let (id, _) = self.observation(server)?;
        Ok((id, self.server(server)?.members()))
    }

    /// Whether exactly these servers belong to this part of the configuration.
    pub(super) fn has_members(
        &self,
        server: Server,
        part: fn(&Members) -> &Servers,
        expected: &[Server],
    ) -> Evaluation {
        let (id, members) = self.members(server)?;
        let expected = expected.iter().map(|server| self.server(*server).map(|server| server.id));
        let expected = expected.collect::<Result<Servers, _>>()?;
        equal(part(members), &expected, |_| {
            format!("for {id} the members are {members}, not {}", listed(&expected))
        })
    }

    /// Lists a part of the configuration, unless it is the whole.
    pub(super) fn about_members(
        &self,
        server: Server,
        name: &str,
        part: fn(&Members) -> &Servers,
    ) -> Option<String> {
        let (_, members) = self.members(server).ok()?;
        if part(members).is_empty() {
            return Some(format!("there are no {name}"));
        }
        let has_parts = members.is_joint() || !members.learners.is_empty();
        has_parts.then(|| format!("the {name} are {}", listed(part(members))))
    }

    pub(super) fn has_usual_traffic(&self) -> Evaluation {
        let [first, .., last] = &self.past.traffic[..] else {
            return Err(Instead::Unjudged("this needs two `run_for` steps to compare".to_owned()));
        };
        let scaled = |of: &Traffic, by: &Traffic| u128::from(of.messages) * u128::from(by.within.0);
        equal(scaled(last, first).div_ceil(2) <= scaled(first, last), true, |_| {
            format!(
                "{} messages were sent in {}, compared with {} in {} at first",
                last.messages, last.within, first.messages, first.within
            )
        })
    }

    pub(super) fn has_configuration(&self, server: Server, is_expected: fn(&Members) -> bool) -> Evaluation {
        let (id, members) = self.members(server)?;
        equal(is_expected(members), true, |_| format!("for {id} the members are {members}"))
    }

    /// Whether a server refused the last request for a change, for this reason.
    pub(super) fn has_refused(&self, server: Server, expected: &str) -> Evaluation {
        let id = self.server(server)?.id;
        let position = self.find(server)?;
        let refusal =
            self.past.refusal.as_ref().filter(|(by, _)| *by == position).map(|(_, reason)| reason.as_str());
        equal(refusal, Some(expected), |refusal| match refusal {
            Some(reason) => format!("{id} has refused: {reason}"),
            None => format!("{id} has not refused a request"),
        })
    }
}

/// Logs.
impl Scene<'_> {
    pub(super) fn has_committed(&self, server: Server, is_expected: impl Fn(u64) -> bool) -> Evaluation {
        let (id, shown) = self.observation(server)?;
        equal(is_expected(shown.commit.0), true, |_| format!("the commit index of {id} is {}", shown.commit))
    }

    pub(super) fn has_applied(&self, server: Server, is_expected: impl Fn(u64) -> bool) -> Evaluation {
        let (id, shown) = self.observation(server)?;
        equal(is_expected(shown.applied.0), true, |_| {
            format!("the applied index of {id} is {}", shown.applied)
        })
    }

    /// Whether the entries of a server's log have these terms. `read` gives the log at this `place`.
    pub(super) fn has_log(
        &self,
        server: Server,
        place: &str,
        read: fn(&ObservedServer) -> Option<&DurableState>,
        expected: &[u64],
    ) -> Evaluation {
        let server = self.server(server)?;
        let state =
            read(server).ok_or_else(|| Instead::Unjudged("the simulator cannot read its disk".to_owned()))?;
        let terms = state.log.iter().map(|entry| entry.term.0).collect::<Vec<_>>();
        equal(&*terms, expected, |terms| {
            format!("the entries{place} of {} have the terms {terms:?}", server.id)
        })
    }

    pub(super) fn holds_log_of(&self, server: Server, other: Server) -> Evaluation {
        let (other, Observation { last, .. }) = self.observation(other)?;
        let server = self.server(server)?;
        let holds = server.holds(server.durable(), last);
        equal(holds, true, |_| format!("{} lacks {last}, the last entry of {other}", server.id))
    }

    pub(super) fn commits_log_of(&self, server: Server, other: Server) -> Evaluation {
        let (_, Observation { last, .. }) = self.observation(other)?;
        self.has_committed(server, |commit| last.index.0 <= commit)
    }

    pub(super) fn keeps_up_with(&self, server: Server, other: Server) -> Evaluation {
        let (id, own) = self.observation(server)?;
        let (other, theirs) = self.observation(other)?;
        // Two logs that end in the same term are both a beginning of that term's leader's log (paper, §5.3).
        let keeps_up = own.last.term == theirs.last.term && theirs.commit <= own.last.index;
        equal(keeps_up, true, |_| {
            format!(
                "the log of {id} ends at {}, and that of {other} at {}, with commit index {}",
                own.last, theirs.last, theirs.commit
            )
        })
    }

    pub(super) fn has_converged(&self) -> Evaluation {
        self.cluster.missing(Demand::Agreement).map_or(Ok(()), |words| Err(Instead::Otherwise(words)))
    }
}

/// Servers and clients.
impl Scene<'_> {
    pub(super) fn has_status(&self, server: Server, expected: impl FnOnce(&Status) -> bool) -> Evaluation {
        let position = self.find(server)?;
        let id = self.cluster.servers()[position].id;
        let status = self.cluster.status(position);
        if expected(status) {
            return Ok(());
        }
        Err(Instead::Otherwise(match status {
            Status::Up => format!("{id} is up"),
            Status::Paused => format!("{id} is paused"),
            Status::Down => format!("{id} is down"),
            Status::Halted { reason } => format!("{id} has halted: {reason}"),
        }))
    }

    /// The positions of the background clients, which follow those that the cluster began with.
    pub(super) fn background(&self) -> Range<usize> {
        self.cluster.options().clients.len()..self.cluster.clients()
    }

    pub(super) fn has_load_ended(&self) -> Evaluation {
        if self.background().is_empty() {
            return Err(Instead::Unjudged("no step has started a load".to_owned()));
        }
        // This is asked after every event, and the newest clients usually end last.
        let mut clients = self.background().rev().map(|position| self.cluster.client(position));
        let busy = clients.find(|client| !client.is_done());
        busy.map_or(Ok(()), |client| Err(Instead::Otherwise(format!("{} has not finished", client.id()))))
    }

    pub(super) fn has_outage_at_most(&self, limit: Span) -> Evaluation {
        let clients = self.background().map(|position| self.cluster.client(position));
        let outages =
            clients.filter_map(|client| Some((client.longest_outage(self.cluster.now())?, client.id())));
        let Some((Outage { length, since }, id)) = outages.max() else {
            let advice = "no background client has sent a request: use `start_load()`, and let time pass";
            return Err(Instead::Unjudged(advice.to_owned()));
        };
        equal(length <= limit, true, |_| {
            format!("{id} has waited for {length}, from {since} to {}", since + length)
        })
    }

    /// Says more about the outcome of a client's last request.
    pub(super) fn about_outcome(&self, name: ClientName) -> Option<String> {
        let client = self.cluster.client(self.cluster.find_client(ClientId(name.0)).ok()?);
        match client.status()? {
            Operation::Done(answer) => {
                let is_missing = self.cluster.recorder().answer(answer).ok()?.contains(MISSING);
                is_missing.then(|| format!("you can write {MISSING} as {MISSING_IN_ASCII}"))
            }
            Operation::Refused { leader } => {
                let (server, time) = client.last_refusal()?;
                let leader =
                    leader.map_or("no leader".to_owned(), |leader| format!("{leader} as the leader"));
                Some(format!("it was sent to {server}, and the refusal at {time} named {leader}"))
            }
            Operation::Open | Operation::TimedOut => None,
        }
    }

    /// Whether a client's last request has the expected outcome.
    pub(super) fn came_out(&self, name: ClientName, expected: impl FnOnce(&Operation) -> bool) -> Evaluation {
        let id = ClientId(name.0);
        let unknown = |_| Instead::Unjudged(format!("there is no {id}"));
        let position = self.cluster.find_client(id).map_err(unknown)?;
        // Without a request, a negation such as `not(waiting(c2))` would hold whatever the servers do.
        let silent = || Instead::Unjudged(format!("{id} has not sent a request"));
        let status = self.cluster.client(position).status().ok_or_else(silent)?;
        if expected(status) {
            return Ok(());
        }
        Err(Instead::Otherwise(match status {
            Operation::Open => format!("{id} is still waiting for an answer"),
            Operation::Done(answer) => match self.cluster.recorder().answer(answer) {
                Ok(words) => format!("{id} got the answer {words:?}"),
                Err(error) => format!("{id} got an answer that cannot be decoded: {error}"),
            },
            Operation::Refused { .. } => format!("{id}'s request was refused"),
            Operation::TimedOut => format!("{id}'s request timed out"),
        }))
    }
}
