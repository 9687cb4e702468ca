//! Makes a chosen server the leader.
//!
//! Users keep snapshots of the events of an election. So [`Steering::campaign`] never changes for a Raft
//! that it elects. What another design needs comes after it has failed, in [`Steering::elect`].
//!
//! One such design sends its messages in [batches](Sending::Batched), so time must pass before each of them.

use wavetank_process::{
    Control, MessageKind, Observation, Promise, Role,
    raft_core::{NodeId, Term},
};

use super::{Defeat, Sending, Steering};
use wavetank_engine::{
    cluster::{Packet, action::Action, position},
    environment::{network::InFlight, time::Span},
};

/// For how many election timeouts a server may wait before it campaigns. Some ignore the settings.
const PATIENCE: u64 = 10;

/// How often a candidate and its voters exchange messages: for a pre-vote, for the vote, and once more.
const ELECTION_ROUNDS: u64 = 3;

/// How often a server campaigns. Its voters may have to forget their leader first, and campaign
/// themselves meanwhile.
const ATTEMPTS: u64 = 5;

impl Steering<'_> {
    /// Makes a server win an election that only these voters hear. Stops at the moment when it leads.
    /// Older messages stay in flight.
    ///
    /// # Errors
    /// Returns the reason why it has not won.
    pub(crate) fn elect(&mut self, candidate: NodeId, voters: &[NodeId]) -> Result<(), Defeat> {
        let Err(defeat) = self.elect_despite_leaders(candidate, voters) else { return Ok(()) };
        // An inevitable defeat is no reason to doubt the way in which an earlier leader was elected.
        let is_explained = defeat.is_inevitable() && 0 < self.cluster.elections();
        if is_explained || self.sending == Sending::Batched || !self.finds_batches(candidate, voters) {
            return Err(defeat);
        }
        self.sending = Sending::Batched;
        // A Raft that only repeats its requests looks the same, until the batches make a difference.
        self.elect_despite_leaders(candidate, voters).inspect_err(|_| self.sending = Sending::Immediate)
    }

    /// Repeats a series of campaigns after removing each earlier leader that was in its way.
    fn elect_despite_leaders(&mut self, candidate: NodeId, voters: &[NodeId]) -> Result<(), Defeat> {
        let mut result = self.try_to_elect(candidate, voters);
        if let Err(Defeat::StillLeads) = result {
            self.depose_by_replies(candidate, voters);
            result = self.try_to_elect(candidate, voters);
        }
        if let Err(Defeat::RefusedByLeader(leader)) = result
            && self.term(leader) < self.term(candidate)
        {
            self.depose_by_replies(leader, &[candidate]);
            result = self.try_to_elect(candidate, voters);
        }
        if let Err(Defeat::Refused(refusers)) = &result {
            for voter in refusers {
                self.forget_unreported_leader(*voter);
            }
            result = self.try_to_elect(candidate, voters);
        }
        result
    }

    /// Like [`elect`](Self::elect), but gives up after the first series of campaigns.
    pub(crate) fn try_to_elect(&mut self, candidate: NodeId, voters: &[NodeId]) -> Result<(), Defeat> {
        let has_campaigned = self.campaign(candidate, voters, ATTEMPTS);
        if self.cluster.leader() == Some(position(candidate)) {
            // The next steps expect its first entries in flight.
            self.await_batch(candidate);
            Ok(())
        } else if has_campaigned {
            Err(Defeat::after_campaign(candidate, voters, self.cluster))
        } else {
            Err(Defeat::without_campaign(candidate, self.cluster))
        }
    }

    /// Makes a server campaign, up to this many times, and lets only these voters hear it. Stops at the
    /// moment when it leads. Returns whether it has campaigned at all.
    pub(crate) fn campaign(&mut self, candidate: NodeId, voters: &[NodeId], attempts: u64) -> bool {
        let mut has_campaigned = false;
        for attempt in 0..attempts {
            self.depose_stale_leader(candidate, voters);
            let began = self.cluster.events();
            if self.cluster.believes_to_lead(candidate) || !self.begin_election(candidate) {
                break;
            }
            has_campaigned = true;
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
        has_campaigned
    }

    /// Delivers the pre-vote requests that a server has sent since this event, and their replies. If it
    /// wins, only its vote requests are left in flight, as in a Raft without pre-votes.
    pub(crate) fn complete_pre_vote(&mut self, server: NodeId, began: u64) {
        let is_asking = |shown: Observation| matches!(shown.role, Role::Follower | Role::PreCandidate);
        if !self.cluster.shown(server).is_some_and(is_asking) {
            return;
        }
        // Some Rafts are followers again once they have asked for real votes.
        let promises_nothing = |request: &&InFlight<Packet>| {
            request.payload.description.as_ref().is_some_and(|request| request.promise == Promise::None)
        };
        let requests = self.sent_by(server, began).filter(promises_nothing);
        let receiver = |request: &InFlight<Packet>| self.cluster.ids().find(|id| request.to == (*id).into());
        let requests = requests.filter_map(|request| Some((request.id, receiver(request)?)));
        let mut requests = Vec::from_iter(requests);
        // The reply of a server in a later term would end the pre-vote.
        requests.sort_by_key(|(_, voter)| self.term(*voter));
        for (request, voter) in requests {
            if self.cluster.shown(server).is_some_and(is_asking) {
                let before = self.cluster.events();
                self.deliver_or_lose(request);
                self.deliver_new(voter, server, before);
            } else {
                self.apply_at_once(Action::Drop(request));
            }
        }
    }

    /// Makes a server begin an election: on request if it supports that, and otherwise by its timer.
    fn begin_election(&mut self, server: NodeId) -> bool {
        let Some(before) = self.cluster.shown(server) else { return false };
        // When asked to campaign, an implementation may skip a pre-vote that is in progress.
        let may_ask = self.cluster.takes_requests() && before.role != Role::PreCandidate;
        let began = self.cluster.events();
        if may_ask && self.apply_at_once(Action::Order { server, control: Control::Campaign }) {
            return self.has_campaigned(server, &before, began) || self.wait_for_election(server);
        }
        self.wait_for_election(server)
    }

    /// Lets time pass for one server until it begins an election. Returns whether it does.
    pub(crate) fn wait_for_election(&mut self, server: NodeId) -> bool {
        let began = self.cluster.events();
        // A pre-vote in the sender's own term looks like any periodic request of a follower. It is only
        // taken for a pre-vote if the server has done nothing else in all that time.
        self.wait_until(server, Self::has_campaigned) || self.unknown_requests(server, began).next().is_some()
    }

    /// Lets time pass for one server until it shows this sign of a campaign. Returns whether it does.
    fn wait_until(&mut self, server: NodeId, sign: fn(&Self, NodeId, &Observation, u64) -> bool) -> bool {
        let Some(before) = self.cluster.shown(server) else { return false };
        let began = self.cluster.events();
        let mut passed = Span::ZERO;
        let patience = self.cluster.election_timeout() * PATIENCE;
        while passed < patience
            && !sign(self, server, &before, began)
            && let Some(jump) = self.jump_to_timer(&[server])
        {
            // If the thread of its election timer is held, the next timer may be days away.
            let jump = jump.min(patience.saturating_sub(passed));
            self.move_clocks(&[server], jump);
            passed += jump;
        }
        self.move_leaders_clocks(&[server], passed);
        sign(self, server, &before, began)
    }

    /// Whether a server has begun an election since this event, at which it was in this state.
    fn has_campaigned(&self, server: NodeId, before: &Observation, event: u64) -> bool {
        // Whatever its name, only a pre-vote has a term that its sender has not entered.
        let is_pre_vote = |request: &Packet| {
            let terms = self.cluster.shown(server).zip(request.description.as_ref());
            terms.is_some_and(|(sender, request)| sender.term < request.term)
        };
        self.shows_campaign(server, before, event) || self.unknown_requests(server, event).any(is_pre_vote)
    }

    /// The same, but judged only by its role and the names of its messages.
    fn shows_campaign(&self, server: NodeId, before: &Observation, event: u64) -> bool {
        let Some(now) = self.cluster.shown(server) else { return false };
        let campaigns = now.role != Role::Follower;
        let has_changed = (now.role, now.term) != (before.role, before.term);
        // A repeated pre-vote changes no state, and some Rafts show none for the first.
        let asks = |message: &InFlight<Packet>| {
            campaigns || message.payload.known_kind() == MessageKind::RequestPreVote
        };
        campaigns && has_changed || self.sent_by(server, event).any(asks)
    }

    /// The messages in flight that a server has sent since this event.
    fn sent_by(&self, server: NodeId, event: u64) -> impl Iterator<Item = &InFlight<Packet>> {
        let in_flight = self.cluster.network().in_flight();
        in_flight.filter(move |message| message.from == server.into() && event < message.id.event)
    }

    /// Those of them that may be pre-votes under another name.
    fn unknown_requests(&self, server: NodeId, event: u64) -> impl Iterator<Item = &Packet> {
        let sent = self.sent_by(server, event).map(|message| &message.payload);
        sent.filter(|packet| packet.known_kind().may_hide_pre_vote())
    }

    /// Delivers what a candidate has sent since this event, and the replies, until it leads.
    fn ask_for_votes(&mut self, candidate: NodeId, voters: &[NodeId], began: u64) {
        for _ in 0..ELECTION_ROUNDS {
            if !self.cluster.believes_to_lead(candidate) {
                self.await_batch(candidate);
            }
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
        if before_requests < self.cluster.events() {
            self.await_batch(other);
        }
        self.deliver_new(other, asker, before_requests);
    }

    /// Lets a server send its next batch, if it is known to send in batches.
    fn await_batch(&mut self, server: NodeId) {
        if self.sending == Sending::Batched {
            self.tick_until_it_sends(server);
        }
    }

    /// Lets these servers send their next batches, if one of them campaigns. Returns whether they have sent anything.
    pub(super) fn continues_election(&mut self, servers: &[NodeId]) -> bool {
        let role = |server: &NodeId| Some(self.cluster.shown(*server)?.role);
        let campaigns = |role| matches!(role, Role::PreCandidate | Role::Candidate);
        if !servers.iter().filter_map(role).any(campaigns) {
            return false;
        }
        let before = self.cluster.events();
        let others = Vec::from_iter(servers.iter().filter(|server| !self.cluster.believes_to_lead(**server)));
        for server in &others {
            self.await_batch(**server);
        }
        others.into_iter().any(|server| self.sent_by(*server, before).next().is_some())
    }

    /// Lets time pass for one server until it sends anything, for at most a heartbeat interval. No time passes if its
    /// next timer is later than that.
    fn tick_until_it_sends(&mut self, server: NodeId) {
        let began = self.cluster.events();
        let tick = self.cluster.options().tick;
        for ticks_left in (1..=self.cluster.options().raft.heartbeat_ticks).rev() {
            let is_due = self.cluster.until_timer(position(server)).is_some_and(|it| it <= tick * ticks_left);
            if !is_due || self.sent_by(server, began).next().is_some() {
                return;
            }
            self.pass_time_alone(server, tick);
        }
    }

    /// Whether the requests or the replies of a lost election are still waiting for a tick. They are dropped.
    fn finds_batches(&mut self, candidate: NodeId, voters: &[NodeId]) -> bool {
        let mut is_found = false;
        for &server in [candidate].iter().chain(voters) {
            // A leader sends at its ticks in every design.
            if self.cluster.believes_to_lead(server) {
                continue;
            }
            let before = self.cluster.events();
            self.tick_until_it_sends(server);
            let sent_to = |to: NodeId| self.sent_by(server, before).filter(|it| it.to == to.into()).count();
            let to_others = self.cluster.ids().filter(|id| *id != candidate).map(sent_to).max().unwrap_or(0);
            // A voter may also begin its own election, which sends every server the same.
            is_found |= if server == candidate { 0 < to_others } else { to_others < sent_to(candidate) };
            self.drop_sent_by(server, before);
        }
        is_found
    }

    /// Deposes a leader of an old term, if one of these servers knows a later term.
    fn depose_stale_leader(&mut self, server: NodeId, others: &[NodeId]) {
        for other in others {
            if !self.cluster.believes_to_lead(server) || self.term(*other) <= self.term(server) {
                continue;
            }
            // Some Rafts do not answer a message of an earlier term, but all heed a request of a later one.
            let before = self.cluster.events();
            if self.cluster.believes_to_lead(*other) {
                self.pass_time_alone(*other, self.cluster.election_timeout() / 2);
            } else {
                self.begin_election(*other);
                self.await_batch(*other);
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
            self.wait_until(voter, Self::shows_campaign);
        }
        self.drop_sent_by(voter, before);
    }

    /// Deposes a leader of an old term by the replies to its heartbeats. With pre-votes, the other
    /// servers cannot do that by campaigning.
    fn depose_by_replies(&mut self, server: NodeId, others: &[NodeId]) {
        // A server of its own term would accept its entries.
        let informed =
            Vec::from_iter(others.iter().copied().filter(|other| self.term(server) < self.term(*other)));
        let before = self.cluster.events();
        let has_sent = |steering: &Self, server, _: &Observation, event| {
            steering.sent_by(server, event).next().is_some()
        };
        self.wait_until(server, has_sent);
        for other in informed {
            if self.cluster.believes_to_lead(server) {
                self.exchange(server, other, before);
            }
        }
        self.drop_sent_by(server, before);
    }

    /// Lets the timer of a follower fire. It may protect a leader until then, without reporting one.
    fn forget_unreported_leader(&mut self, voter: NodeId) {
        let shown = self.cluster.shown(voter);
        if shown.is_some_and(|shown| shown.role == Role::Follower && shown.leader.is_none()) {
            let before = self.cluster.events();
            self.wait_for_election(voter);
            self.drop_sent_by(voter, before);
        }
    }

    fn term(&self, server: NodeId) -> Option<Term> {
        self.cluster.shown(server).map(|shown| shown.term)
    }

    fn drop_sent_by(&mut self, server: NodeId, event: u64) {
        for message in Vec::from_iter(self.sent_by(server, event).map(|message| message.id)) {
            self.apply_at_once(Action::Drop(message));
        }
    }
}
