//! Liveness: what a cluster must achieve after all faults have been healed.

use std::fmt;

use wavetank_process::{
    Observation, Role,
    raft_core::{NodeId, Term},
};

use super::{Cluster, Status};
use crate::{
    checking::{
        checks::{self, About, ObservedServer},
        members::listed,
        names,
    },
    cluster::action::{Action, Demand},
    environment::client::Client,
};

/// Says in some form what is missing.
type Tell<'a, T> = &'a dyn Fn(fmt::Arguments<'_>) -> T;

impl Cluster {
    /// What the cluster still lacks to meet a demand, or `None` if the demand is met.
    pub fn missing(&self, demand: Demand) -> Option<String> {
        self.lacks(demand, &|words| words.to_string())
    }

    /// Whether the cluster meets a demand.
    pub(crate) fn meets(&self, demand: Demand) -> bool {
        self.lacks(demand, &|_| ()).is_none()
    }

    /// What the cluster still lacks to meet a demand, as `tell` puts it. The words are put together only
    /// if `tell` wants them.
    fn lacks<T>(&self, demand: Demand, tell: Tell<'_, T>) -> Option<T> {
        match demand {
            Demand::Answers => self.unanswered(tell).or_else(|| self.no_leader(tell)),
            Demand::Agreement => self.disagreement(false, tell),
            Demand::Settlement => {
                let joint = self.stays_joint();
                let joint = joint.then(|| tell(format_args!("a joint configuration has not been left")));
                let lost = || {
                    let server = self.lost_member()?;
                    Some(tell(format_args!("{server} is down for good, and still a member")))
                };
                joint.or_else(lost).or_else(|| self.disagreement(false, tell))
            }
            Demand::Service => self.unserved(tell).or_else(|| self.disagreement(true, tell)),
            Demand::Membership { server, belongs } => {
                let members = checks::leader(self.servers()).map(ObservedServer::members);
                let is_changed = members.is_some_and(|members| members.contains(server) == belongs);
                let wanted = if belongs { "become a member" } else { "be removed" };
                let unchanged = (!is_changed).then(|| {
                    tell(format_args!("{server} was to {wanted}, and the leader knows nothing of it"))
                });
                unchanged.or_else(|| self.disagreement(false, tell))
            }
            Demand::Applied(index) => {
                let members = checks::leader(self.servers()).map(ObservedServer::members);
                let mut servers = self.servers().iter();
                let late = servers.find(|server| {
                    members.is_none_or(|members| members.contains(server.id))
                        && server.observation.is_none_or(|shown| shown.applied < index)
                })?;
                let applied = late.observation.map_or_else(Default::default, |shown| shown.applied);
                Some(tell(format_args!("{} has applied {applied}, and was to catch up to {index}", late.id)))
            }
            Demand::Leadership(server) => {
                let leads = checks::leader(self.servers()).is_some_and(|leader| leader.id == server);
                (!leads)
                    .then(|| tell(format_args!("{server} does not lead, to whom a leader was to hand over")))
            }
            Demand::Leader => self.no_leader(tell),
            Demand::Replies(term) => {
                let leader = checks::leader(self.servers())?.observation?;
                let once = self.clients.iter().rev().take_while(|port| port.client.only().is_some());
                once.filter(|_| leader.term == term).find_map(|port| unreplied(&port.client, tell))
            }
            Demand::Rest { elections } => {
                let leaders = self.world.tally.elections;
                (elections < leaders).then(|| {
                    tell(format_args!(
                        "{leaders} leaders were elected, the last of them while all was well with the one there was"
                    ))
                })
            }
        }
    }

    /// Reports a violation of liveness unless a demand is met.
    pub(super) fn check_demand(&mut self, demand: Demand) {
        self.record(|| Action::Claim(demand));
        if let Some(missing) = self.missing(demand) {
            let rule = matches!(demand, Demand::Replies(_)).then_some("request-answered");
            if let Some((rule, leader)) = rule.zip(checks::leader(&self.world.observed))
                && !self.world.checks.breaks(rule, leader)
            {
                return;
            }
            let members = self.world.latest_members();
            let excused = self.servers().iter().filter(|server| members.contains(server.id));
            let excuses =
                excused.filter_map(|server| Some(format!("{} {}", server.id, self.excuse(server.id)?)));
            let excuse = match excuses.collect::<Vec<_>>().join(" and ") {
                none if none.is_empty() => "everything was mended long ago".to_owned(),
                excuses => format!("only {excuses}, and the others are a quorum"),
            };
            let message = format!("{missing}, though {excuse}\nin the end:{}", self.standing());
            let is_about_logs = !matches!(demand, Demand::Answers | Demand::Leader | Demand::Rest { .. })
                && self.unserved(&|_| ()).is_none();
            let behind = self.behind(true).filter(|_| is_about_logs);
            let leader = behind.and(checks::leader(self.servers()));
            let about = About::default().servers(behind.into_iter().chain(leader).map(|server| server.id));
            self.world.violate(names::LIVENESS, message, About { rule: rule.map(str::to_owned), ..about });
        }
    }

    /// The state of each server. Servers in the same state share a line.
    fn standing(&self) -> String {
        let mut standings = Vec::<(Vec<NodeId>, String)>::new();
        for (seen, server) in self.servers().iter().zip(&*self.simulated) {
            let standing = match (server.status(), seen.observation) {
                (Status::Down, _) => "down".to_owned(),
                (Status::Halted { reason }, _) => format!("halted ({reason})"),
                (_, None) => "starting".to_owned(),
                (_, Some(now)) => {
                    let following = now.leader.filter(|_| now.role == Role::Follower);
                    let role = following
                        .map_or(now.role.name().to_owned(), |leader| format!("follower of {leader}"));
                    let (term, last, applied) = (now.term, now.last, now.applied);
                    format!("{term} {role}, log to {last}, applied {applied}")
                }
            };
            match standings.iter_mut().find(|(_, other)| *other == standing) {
                Some((servers, _)) => servers.push(seen.id),
                None => standings.push((vec![seen.id], standing)),
            }
        }
        standings.iter().map(|(servers, standing)| format!("\n  {}: {standing}", listed(servers))).collect()
    }

    /// A member that is down. After a phase with faults, only permanently lost members are down.
    pub fn member_switched_off(&self) -> Option<NodeId> {
        let members = self.world.latest_members();
        let mut servers = self.servers().iter().zip(&*self.simulated);
        let off =
            servers.find(|(seen, server)| members.contains(seen.id) && *server.status() == Status::Down);
        off.map(|(seen, _)| seen.id)
    }

    /// Why nothing can be demanded of this server, if so.
    fn excuse(&self, server: NodeId) -> Option<String> {
        let server = &self.simulated[server];
        let is_off = *server.status() == Status::Down;
        let fault = server.lasting_fault.map(|fault| fault.to_string());
        fault.or_else(|| is_off.then(|| "is switched off".to_owned()))
    }

    /// Whether the leader is in a joint configuration that does not end by itself.
    pub fn stays_joint(&self) -> bool {
        let members = checks::leader(self.servers()).map(ObservedServer::members);
        members.is_some_and(|members| members.is_joint() && !members.leaves_by_itself)
    }

    /// The term of a leader that has appended nothing in it, if no client is about to write. Some
    /// leaders wait for a command (paper, Figure 2). Until one comes, they can neither commit what
    /// earlier leaders have left, nor remove what their followers have too much.
    pub(crate) fn waits_for_command(&self, demand: Demand) -> Option<Term> {
        let leader = checks::leader(self.servers()).filter(|leader| !leader.gives_up_as_etcd)?;
        let Observation { term, last, .. } = leader.observation?;
        let is_served = demand != Demand::Service || self.unserved(&|_| ()).is_none();
        let waits = last.term < term && is_served && self.clients.iter().all(|port| port.client.is_done());
        waits.then_some(term)
    }

    fn unanswered<T>(&self, tell: Tell<'_, T>) -> Option<T> {
        let open = self.clients.iter().map(|port| &port.client).find(|client| !client.is_idle())?;
        Some(tell(format_args!("{} still waits for an answer", open.id())))
    }

    fn no_leader<T>(&self, tell: Tell<'_, T>) -> Option<T> {
        self.leader().is_none().then(|| tell(format_args!("there is no leader")))
    }

    /// What is still missing for the last client that may ask any server, or for one of the later
    /// clients, which ask only one server.
    fn unserved<T>(&self, tell: Tell<'_, T>) -> Option<T> {
        let ports = self.clients.iter().rev();
        for port in ports.clone().take_while(|port| port.client.only().is_some()) {
            let client = &port.client;
            if port.was_refused_late {
                let (server, client) = (client.only()?, client.id());
                return Some(tell(format_args!(
                    "{server} refused a request of {client} only after an election timeout"
                )));
            }
            if let Some(missing) = unreplied(client, tell) {
                return Some(missing);
            }
        }
        let client = ports.map(|port| &port.client).find(|client| client.only().is_none())?;
        let counts = client.counts();
        if !client.is_done() {
            return Some(tell(format_args!(
                "{} has been answered {} times and waits",
                client.id(),
                counts.acknowledged
            )));
        }
        (0 < counts.abandoned + counts.refused).then(|| {
            let (abandoned, refused) = (counts.abandoned, counts.refused);
            tell(format_args!(
                "{} got no answer to {abandoned} requests and was refused {refused} times",
                client.id()
            ))
        })
    }

    /// What the members still disagree about. Removed servers do not count, and neither do those with a
    /// lasting fault. `some_off` says whether members may be switched off.
    fn disagreement<T>(&self, some_off: bool, tell: Tell<'_, T>) -> Option<T> {
        let leader = checks::leader(self.servers());
        let Some((leader, target)) = leader.and_then(|leader| Some((leader, leader.observation?))) else {
            return self.no_leader(tell).or_else(|| Some(tell(format_args!("the leader shows nothing"))));
        };
        let members = leader.members();
        if members.is_joint() && members.leaves_by_itself {
            return Some(tell(format_args!("the joint configuration of {members} has not ended")));
        }
        let server = self.behind(some_off)?;
        let (id, leader, last) = (server.id, leader.id, target.last);
        Some(match server.observation {
            None => tell(format_args!("{id} shows nothing")),
            Some(now) => tell(format_args!(
                "{id} has a log to {} and has applied {}, while the log of the leader {leader} ends at {last}",
                now.last, now.applied
            )),
        })
    }

    /// The first member that has not applied the same log as the leader.
    fn behind(&self, some_off: bool) -> Option<&ObservedServer> {
        let leader = checks::leader(self.servers())?;
        let (last, members) = (leader.observation?.last, leader.members());
        self.servers().iter().find(|server| {
            let agrees = |now: Observation| now.last == last && now.applied == last.index;
            let is_excused =
                self.is_faulty(server.id) || some_off && *self.simulated[server.id].status() == Status::Down;
            members.contains(server.id) && !is_excused && !server.observation.is_some_and(agrees)
        })
    }
}

/// What is missing for a client that asks one server, and does not retry.
fn unreplied<T>(client: &Client, tell: Tell<'_, T>) -> Option<T> {
    let server = client.only()?;
    let is_unanswered = !client.is_done() || 0 < client.counts().abandoned;
    is_unanswered.then(|| {
        tell(format_args!(
            "{server} has neither answered nor refused a request that {} sent once",
            client.id()
        ))
    })
}
