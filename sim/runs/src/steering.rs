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

mod defeat;
mod election;

use wavetank_process::raft_core::NodeId;

pub use defeat::Defeat;

use wavetank_engine::{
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

/// An election needs this many batches: the requests and the replies, for a pre-vote and for the vote.
const BATCHES_PER_ELECTION: u64 = 4;

/// Which servers run, and for how long.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Among<'s> {
    pub(crate) servers: &'s [NodeId],
    /// Messages of this event and earlier ones stay in flight.
    pub(crate) after: Option<u64>,
    /// How far the clocks of these servers may move.
    pub(crate) within: Span,
}

/// When a Raft sends the messages that an input causes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sending {
    /// As soon as its writes are durable. This is assumed until an election disproves it.
    Immediate,
    /// At a later tick, within a heartbeat interval.
    Batched,
}

pub(crate) struct Steering<'a> {
    cluster: &'a mut Cluster,
    /// The caller can keep this for its next election.
    pub(crate) sending: Sending,
}

impl<'a> Steering<'a> {
    pub(crate) fn of(cluster: &'a mut Cluster) -> Self {
        Self::knowing(cluster, Sending::Immediate)
    }

    pub(crate) fn knowing(cluster: &'a mut Cluster, sending: Sending) -> Self {
        Self { cluster, sending }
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
        let mut late_batches = 0;
        // Responses are sent later, so each search continues after the last delivered message. Otherwise
        // servers that flood the network would make it skip thousands of messages for each delivery.
        let mut last = None;
        while self.cluster.violation().is_none()
            && !self.cluster.scheduler().is_spinning()
            && !goal(self.cluster)
        {
            let next = self.cluster.network().in_flight_after(last).find(arrives).map(|message| message.id);
            if let Some(message) = next {
                last = Some(message.original());
                self.deliver_or_lose(message);
                deliveries += 1;
                if self.cluster.scheduler().most_deliveries() <= deliveries {
                    self.move_leaders_clocks(servers, passed);
                    return Err(Impossible::NeverSettles(deliveries));
                }
                continue;
            }
            // Without batches, the end of the time never interrupts an election.
            if within <= passed && late_batches < BATCHES_PER_ELECTION && self.continues_election(servers) {
                late_batches += 1;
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
