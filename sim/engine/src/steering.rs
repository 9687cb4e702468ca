//! Drives a cluster based on its observed state, independently of the design of its Raft. It can
//! elect a chosen server, or run only a subset of the servers. The exam's test cases and runs with
//! short terms are built from these operations.
//!
//! Virtual time is stopped during these operations, so messages stay in flight until this module
//! delivers them. When a Raft is waiting for a timer, the clocks of individual servers jump
//! forward.
//!
//! Invariant: a leader's clock advances at least as far as any other server's clock. Otherwise, a
//! correct lease could outlive the promises made by the followers.

use wavetank_process::{Control, MessageKind, Observation, Role, raft_core::NodeId};

use crate::{
    cluster::{
        Cluster, Packet,
        action::{Action, Effect, Impossible},
        position,
    },
    environment::{
        network::{Endpoint, InFlight, MessageId},
        time::Span,
    },
};

/// A clock jumps by at least this part of an election timeout. Some Rafts want a timer for each tick.
const JUMPS_PER_TIMEOUT: u64 = 10;

/// For how many election timeouts a server may wait before it campaigns. Some ignore the settings.
const PATIENCE: u64 = 10;

/// How often a candidate and its voters exchange messages: for a pre-vote, for the vote, and once more.
const ELECTION_ROUNDS: u64 = 3;

/// Which servers run, and for how long.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Among<'s> {
    pub(crate) servers: &'s [NodeId],
    /// Messages of this event and earlier ones stay in flight.
    pub(crate) after: Option<u64>,
    /// How far the clocks of these servers may move.
    pub(crate) within: Span,
}

pub(crate) struct Steering<'a> {
    cluster: &'a mut Cluster,
}

impl<'a> Steering<'a> {
    pub(crate) fn of(cluster: &'a mut Cluster) -> Self {
        Self { cluster }
    }

    /// Carries out an action and its immediate consequences. Returns whether it was possible, and
    /// not refused.
    pub(crate) fn apply_at_once(&mut self, action: Action) -> bool {
        let applied = self.cluster.apply(action);
        self.cluster.settle_moment();
        !matches!(applied, Err(_) | Ok(Effect::Refused(_)))
    }

    /// Delivers the messages among some servers and all clients, the oldest first. Whenever none is
    /// left, time passes for these servers. Returns whether the goal was reached.
    ///
    /// # Errors
    /// When the servers send messages without end.
    pub(crate) fn run_among(
        &mut self,
        Among { servers, after, within }: Among<'_>,
        mut goal: impl FnMut(&Cluster) -> bool,
    ) -> Result<bool, Impossible> {
        let takes_part = |end: Endpoint| end.server().is_none_or(|server| servers.contains(&server));
        let arrives = |message: &&InFlight<Packet>| {
            let is_new = after.is_none_or(|after| after < message.id.event);
            is_new && !message.held && takes_part(message.from) && takes_part(message.to)
        };
        let mut passed = Span::ZERO;
        let mut deliveries = 0;
        while self.cluster.violation().is_none()
            && !self.cluster.scheduler().is_spinning()
            && !goal(self.cluster)
        {
            let next = self.cluster.network().in_flight().find(arrives).map(|message| message.id);
            if let Some(message) = next {
                self.deliver_or_lose(message);
                deliveries += 1;
                if self.cluster.scheduler().most_deliveries() <= deliveries {
                    self.move_leaders_clocks(servers, passed);
                    return Err(Impossible::NeverSettles(deliveries));
                }
                continue;
            }
            let Some(jump) = self.jump_to_timer(servers).filter(|_| passed < within) else { break };
            let jump = jump.min(within.saturating_sub(passed));
            self.move_clocks(servers, jump);
            passed += jump;
        }
        self.move_leaders_clocks(servers, passed);
        Ok(goal(self.cluster))
    }

    /// Makes a server campaign, up to this many times, and lets only these voters hear it. Stops at the
    /// moment when it leads, and returns whether it does. Older messages stay in flight.
    pub(crate) fn elect(&mut self, candidate: NodeId, voters: &[NodeId], attempts: u64) -> bool {
        for attempt in 0..attempts {
            self.depose_stale_leader(candidate, voters);
            let began = self.cluster.events();
            if self.cluster.believes_to_lead(candidate) || !self.begin_election(candidate) {
                break;
            }
            self.ask_for_votes(candidate, voters, began);
            if self.cluster.believes_to_lead(candidate) || attempt + 1 == attempts {
                break;
            }
            // Let time pass for the voters that may still protect an earlier leader. A candidate that
            // lost only because its term was too low wins its next election anyway.
            for voter in voters {
                self.make_ready_to_vote(*voter, candidate, attempt);
            }
        }
        self.cluster.leader() == Some(position(candidate))
    }

    /// Makes a server begin an election: by an order if it takes one, and otherwise by its timer.
    fn begin_election(&mut self, server: NodeId) -> bool {
        let Some(before) = self.cluster.shown(server) else { return false };
        // After an order, an implementation may skip the pre-vote that is under way.
        let may_order = self.cluster.takes_requests() && before.role != Role::PreCandidate;
        let began = self.cluster.events();
        if may_order && self.apply_at_once(Action::Order { server, control: Control::Campaign }) {
            return self.has_campaigned(server, &before, began) || self.wait_for_election(server);
        }
        self.wait_for_election(server)
    }

    /// Lets time pass for one server until it begins an election. Returns whether it does.
    pub(crate) fn wait_for_election(&mut self, server: NodeId) -> bool {
        let Some(before) = self.cluster.shown(server) else { return false };
        let began = self.cluster.events();
        let mut passed = Span::ZERO;
        let patience = self.cluster.election_timeout() * PATIENCE;
        while passed < patience
            && !self.has_campaigned(server, &before, began)
            && let Some(jump) = self.jump_to_timer(&[server])
        {
            // If the thread of its election timer is held, the next timer may be days away.
            let jump = jump.min(patience.saturating_sub(passed));
            self.move_clocks(&[server], jump);
            passed += jump;
        }
        self.move_leaders_clocks(&[server], passed);
        self.has_campaigned(server, &before, began)
    }

    /// Whether a server has begun an election since this event, at which it was in this state.
    fn has_campaigned(&self, server: NodeId, before: &Observation, event: u64) -> bool {
        let Some(now) = self.cluster.shown(server) else { return false };
        let campaigns = now.role != Role::Follower;
        let has_changed = (now.role, now.term) != (before.role, before.term);
        // A repeated pre-vote changes no state, and some Rafts show none for the first.
        let asks = |message: &InFlight<Packet>| {
            let is_new = message.from == server.into() && event < message.id.event;
            is_new && (campaigns || message.payload.known_kind() == MessageKind::RequestPreVote)
        };
        campaigns && has_changed || self.cluster.network().in_flight().any(asks)
    }

    /// Delivers what a candidate has sent since this event, and the replies, until it leads.
    fn ask_for_votes(&mut self, candidate: NodeId, voters: &[NodeId], began: u64) {
        for _ in 0..ELECTION_ROUNDS {
            for voter in voters {
                if self.cluster.believes_to_lead(candidate) {
                    return;
                }
                self.exchange(candidate, *voter, began);
            }
        }
    }

    /// Delivers what one server has sent another since this event, and then the replies.
    fn exchange(&mut self, asker: NodeId, other: NodeId, after: u64) {
        let before_requests = self.cluster.events();
        self.deliver_new(asker, other, after);
        self.deliver_new(other, asker, before_requests);
    }

    /// Deposes a leader of an old term, if one of these servers knows a later term.
    fn depose_stale_leader(&mut self, server: NodeId, others: &[NodeId]) {
        let term = |cluster: &Cluster, id| cluster.shown(id).map(|shown| shown.term);
        for other in others {
            if !self.cluster.believes_to_lead(server)
                || term(self.cluster, *other) <= term(self.cluster, server)
            {
                continue;
            }
            // Some Rafts do not answer a message of an earlier term, but all heed a request of a later one.
            let before = self.cluster.events();
            if self.cluster.believes_to_lead(*other) {
                self.pass_time_alone(*other, self.cluster.election_timeout() / 2);
            } else {
                self.begin_election(*other);
            }
            self.deliver_new(*other, server, before);
        }
    }

    /// Lets time pass for a server that has not voted for a candidate. It may protect a leader that it has
    /// heard lately: for an election timeout, or in some Rafts until its own timer fires.
    fn make_ready_to_vote(&mut self, voter: NodeId, candidate: NodeId, attempt: u64) {
        let Some(shown) = self.cluster.shown(voter) else { return };
        let own = self.cluster.shown(candidate).map(|shown| shown.term);
        // Before a pre-vote has succeeded, a vote in this term is one of an earlier election.
        let is_asking = self.cluster.shown(candidate).is_some_and(|shown| shown.role == Role::Candidate);
        let has_voted = is_asking && shown.vote == Some(candidate) && Some(shown.term) == own;
        let has_rival = Some(shown.term) == own && shown.leader.is_none() && attempt == 0;
        if has_voted || has_rival {
            return;
        }
        let before = self.cluster.events();
        if attempt == 0 || shown.leader.is_none() || shown.role == Role::Leader {
            self.pass_time_alone(voter, self.cluster.election_timeout());
        } else {
            self.wait_for_election(voter);
        }
        let sent = self.cluster.network().in_flight().filter(|message| message.from == voter.into());
        let new = sent.filter(|message| before < message.id.event).map(|message| message.id);
        for message in new.collect::<Vec<_>>() {
            self.apply_at_once(Action::Drop(message));
        }
    }

    /// Lets this much time pass for one server.
    fn pass_time_alone(&mut self, server: NodeId, time: Span) {
        self.move_clocks(&[server], time);
        self.move_leaders_clocks(&[server], time);
    }

    /// Delivers what was sent on a link after this event.
    fn deliver_new(&mut self, from: NodeId, to: NodeId, after: u64) {
        let sent = self.cluster.network().on_link(from.into(), to.into());
        let new = sent.filter(|message| after < message.id.event && !message.held).map(|message| message.id);
        self.deliver_each(new.collect());
    }

    /// Delivers these messages in order. Those that cannot arrive are lost.
    pub(crate) fn deliver_each(&mut self, messages: Vec<MessageId>) {
        for message in messages {
            self.deliver_or_lose(message);
        }
    }

    /// Delivers a message. If it cannot arrive, it is lost, as it would be at its due time.
    pub(crate) fn deliver_or_lose(&mut self, message: MessageId) {
        if !self.apply_at_once(Action::Deliver(message)) {
            self.cluster.forget_message(message);
        }
    }

    /// How far the clocks of these servers have to jump for a timer to fire. `None` if none will.
    fn jump_to_timer(&self, servers: &[NodeId]) -> Option<Span> {
        let nearest = servers.iter().filter_map(|server| self.cluster.until_timer(position(*server))).min();
        let least = self.cluster.election_timeout() / JUMPS_PER_TIMEOUT;
        nearest.filter(|_| self.cluster.violation().is_none()).map(|nearest| nearest.max(least))
    }

    /// Moves the clocks of these servers, and fires the timers that are due then.
    fn move_clocks(&mut self, servers: &[NodeId], forward: Span) {
        for &server in servers {
            let ppm = self.cluster.drift_ppm(position(server));
            // A jump by nothing is refused.
            _ = self.cluster.apply(Action::Skew { server, forward, ppm });
        }
        self.cluster.settle_moment();
    }

    /// Keeps the invariant above, after the clocks of these servers have moved by this time.
    fn move_leaders_clocks(&mut self, moved: &[NodeId], time: Span) {
        if time == Span::ZERO {
            return;
        }
        let leaders =
            self.cluster.ids().filter(|id| !moved.contains(id) && self.cluster.believes_to_lead(*id));
        self.move_clocks(&leaders.collect::<Vec<_>>(), time);
    }
}
