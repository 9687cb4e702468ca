//! Queries about the final period of a run in which the cluster is stuck.

use wavetank_engine::{
    cluster::{
        action::Action,
        backdrop::{End, HealthyServer},
        event::{Event, Loss, Message, What},
    },
    environment::time::{Span, Time},
};
use wavetank_process::{
    MessageKind, Observation, Promise, Role,
    raft_core::{LogIndex, NodeId, Term},
};

/// A period has at most this many election timeouts. Before them, the cluster may have made progress.
pub(super) const MAX_TIMEOUTS: u64 = 10;

/// In fewer election timeouts than this, a correct cluster may make no progress.
const MIN_TIMEOUTS: u64 = 3;

/// The events from some moment to the end of a run.
#[derive(Clone, Copy)]
pub(super) struct Period<'t> {
    pub(super) trace: &'t [Event],
    /// The position of its first event.
    first: usize,
    begin: Time,
    until: Time,
    pub(super) end: &'t End,
    /// The shortest election timeout.
    pub(super) timeout: Span,
}

impl<'t> Period<'t> {
    /// The last timeouts of a run, after its last step and the last action on its healthy servers.
    /// `deadline` is the time until which that step has waited.
    pub(super) fn last(trace: &'t [Event], deadline: Option<Time>) -> Option<Self> {
        let backdrop = Event::backdrop(trace)?;
        let end = backdrop.end.as_ref()?;
        let timeout = backdrop.election_timeout;
        // The time of a cluster stays at its last event, also if a step has waited for longer.
        let is_quiet_until = |deadline: &Time| end.next_event.is_none_or(|next| *deadline < next);
        let until = deadline.filter(is_quiet_until).unwrap_or(end.time);
        let begin = Time(until.0.saturating_sub((timeout * MAX_TIMEOUTS).as_nanos()));
        let first = trace.partition_point(|event| event.time < begin);
        let period = Self { trace, first, begin, until, end, timeout };
        Some(period.after_last(|what| match what {
            What::Step { .. } => true,
            // Orders and lasting faults are repeated while a cluster is stuck.
            What::Done { action: Action::Order { .. }, .. } => false,
            What::Done { action, .. } => action.servers().into_iter().all(|id| period.healthy(id).is_some()),
            _ => false,
        }))
    }

    /// What is left of this period after the last such event.
    pub(super) fn after_last(self, is_wanted: impl Fn(&What) -> bool) -> Self {
        let place = self.events().iter().rposition(|event| is_wanted(&event.what));
        place.map_or(self, |place| self.since(self.first + place))
    }

    /// The period after the event at this position, however long ago that is.
    pub(super) fn since(self, place: usize) -> Self {
        Self { first: place + 1, begin: self.trace[place].time, ..self }
    }

    pub(super) fn length(&self) -> Span {
        self.until.since(self.begin)
    }

    pub(super) fn is_long(&self) -> bool {
        self.timeout * MIN_TIMEOUTS <= self.length()
    }

    /// A span in words, as election timeouts.
    pub(super) fn timeouts(&self, span: Span) -> String {
        let tenths = span.as_nanos().saturating_mul(10) / self.timeout.as_nanos().max(1);
        format!("{}.{} election timeouts", tenths / 10, tenths % 10)
    }

    pub(super) fn events(&self) -> &'t [Event] {
        &self.trace[self.first..]
    }

    /// The events, each with its position in the trace.
    pub(super) fn numbered(&self) -> impl Iterator<Item = (usize, &'t Event)> + use<'t> {
        (self.first..).zip(self.events())
    }

    /// The events in this much time before the one at `end`, each with its position, the latest first.
    pub(super) fn before(
        &self,
        end: usize,
        span: Span,
    ) -> impl Iterator<Item = (usize, &'t Event)> + use<'t> {
        let time = self.trace[end].time;
        self.trace[..end].iter().enumerate().rev().take_while(move |(_, event)| time.since(event.time) < span)
    }

    /// Whether the consequences of an event have had time to show.
    pub(super) fn is_old(&self, event: &Event) -> bool {
        event.time + self.timeout <= self.until
    }
}

/// Messages.
impl<'t> Period<'t> {
    /// The messages on a link that have arrived.
    pub(super) fn arrived(&self, from: NodeId, to: NodeId) -> Vec<&'t Message> {
        let messages = self.events().iter().filter_map(arrival);
        messages.filter(|message| (message.from, message.to) == (from.into(), to.into())).collect()
    }

    /// The messages on a link that have arrived, or were lost.
    pub(super) fn sent(&self, from: NodeId, to: NodeId) -> Vec<&'t Message> {
        let messages = self.events().iter().filter_map(|event| event.what.message());
        messages.filter(|message| (message.from, message.to) == (from.into(), to.into())).collect()
    }

    /// The positions in the trace of the last request on a link, and of the last reply. The request is the one
    /// before that reply.
    pub(super) fn last_exchange(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = usize> {
        let last = |end: usize, ends: (NodeId, NodeId), is_reply: bool| {
            let is_wanted = |message: &Message| {
                (message.from, message.to) == (ends.0.into(), ends.1.into())
                    && message.known_kind().is_reply() == is_reply
            };
            (self.first..end).rfind(|place| arrival(&self.trace[*place]).is_some_and(is_wanted))
        };
        let reply = last(self.trace.len(), (to, from), true);
        let sent = reply.and_then(|reply| self.trace[reply].cause);
        let end = self.trace.partition_point(|event| sent.is_none_or(|sent| event.event <= sent));
        last(end, (from, to), false).into_iter().chain(reply)
    }

    /// The reason that a server has given, if this event shows its refusal of a client's request.
    pub(super) fn reason_for_refusal(&self, event: &Event) -> Option<&'t str> {
        Event::backdrop(self.trace)?.reason_for_refusal(event)
    }

    /// Whether a server gets an answer from another one that has at least this term. A request for a vote does not
    /// count, since it may be a pre-vote, whose term must not be adopted.
    pub(super) fn learns_term(&self, server: NodeId, from: NodeId, term: Term) -> bool {
        self.arrived(from, server)
            .into_iter()
            .any(|message| !asks_for_vote(message) && Some(term) <= message.term)
    }

    /// Whether a server sends any server, healthy or not, a message that may be a request for a vote or a
    /// pre-vote. A message with an unknown name may be one.
    pub(super) fn may_ask_for_votes(&self, server: NodeId) -> bool {
        self.events().iter().filter_map(|event| event.what.message()).any(|message| {
            let is_to_peer = message.from == server.into() && message.to.server().is_some();
            is_to_peer && (asks_for_vote(message) || message.known_kind() == MessageKind::Other)
        })
    }

    /// Whether a server sends another one anything that may be an answer. Refusals may have any name.
    pub(super) fn answers(&self, from: NodeId, to: NodeId) -> bool {
        self.sent(from, to).into_iter().any(|message| !asks_for_vote(message))
    }

    /// Whether no message between two servers was dropped, or met a cut link.
    pub(super) fn connects(&self, one: NodeId, other: NodeId) -> bool {
        !self.events().iter().any(|event| match &event.what {
            What::Lost { message, reason: Loss::Cut | Loss::CutUnderWay | Loss::Dropped } => {
                let ends = [message.from, message.to];
                ends.contains(&one.into()) && ends.contains(&other.into())
            }
            _ => false,
        })
    }

    /// Whether a server gets a message of a leader that may be the leader of its term.
    pub(super) fn hears_leader(&self, server: NodeId) -> bool {
        let term = self.first_state(server).term;
        let arrived = self.events().iter().filter_map(arrival);
        arrived.filter(|message| message.to == server.into()).any(|message| {
            let kind = message.known_kind();
            (kind.is_of_leader() || kind.has_snapshot()) && Some(term) <= message.term
        })
    }
}

pub(super) fn arrival(event: &Event) -> Option<&Message> {
    if let What::Message(message) = &event.what { Some(message) } else { None }
}

/// The index up to which a message acknowledges the leader's entries.
pub(super) fn acknowledged(message: &Message) -> Option<LogIndex> {
    if let Promise::Holds { index } = message.promise { Some(index) } else { None }
}

pub(super) fn asks_for_vote(message: &Message) -> bool {
    matches!(message.known_kind(), MessageKind::RequestVote | MessageKind::RequestPreVote)
}

/// Servers.
impl<'t> Period<'t> {
    pub(super) fn healthy(&self, server: NodeId) -> Option<&'t HealthyServer> {
        self.end.healthy.iter().find(|healthy| healthy.id == server)
    }

    /// The other healthy servers that are connected to this one, and are members in its configuration.
    pub(super) fn peers(&self, server: &HealthyServer) -> Vec<&'t HealthyServer> {
        let others = self.end.healthy.iter().filter(|other| other.id != server.id);
        others
            .filter(|other| server.members.contains(other.id) && self.connects(server.id, other.id))
            .collect()
    }

    /// Whether a server is a majority together with those of its peers that agree.
    pub(super) fn has_majority(
        &self,
        server: &HealthyServer,
        agrees: impl Fn(&HealthyServer) -> bool,
    ) -> bool {
        let peers = self.peers(server);
        server
            .members
            .is_quorum(|id| id == server.id || peers.iter().any(|peer| peer.id == id && agrees(peer)))
    }

    /// The leader of the latest term, among those that are connected to a majority.
    pub(super) fn leader(&self) -> Option<&'t HealthyServer> {
        let leaders = self.end.healthy.iter().filter(|server| server.state.role == Role::Leader);
        leaders.filter(|leader| self.has_majority(leader, |_| true)).max_by_key(|leader| leader.state.term)
    }

    /// The state of a server when the period begins, except for its log.
    pub(super) fn first_state(&self, server: NodeId) -> Observation {
        states(&self.trace[..self.first], server).next_back().copied().unwrap_or_default()
    }

    /// The position of the event in which a server last began or ceased to lead.
    pub(super) fn last_change_of_office(&self, id: NodeId) -> Option<usize> {
        let is_own = |what: &What| matches!(what, What::State { server, .. } if *server == id);
        self.trace.iter().rposition(|event| is_own(&event.what) && changes_leadership(&event.what))
    }

    /// The last index of a server's log when the period begins.
    pub(super) fn first_log_end(&self, id: NodeId) -> LogIndex {
        let end = self.trace[..self.first].iter().rev().find_map(|event| match &event.what {
            What::Entries { server, durable: false, kept, entries, .. } if *server == id => {
                Some(LogIndex(kept.0 + entries.len() as u64))
            }
            _ => None,
        });
        end.unwrap_or_default()
    }

    pub(super) fn changes_log(&self, id: NodeId) -> bool {
        let is_change =
            |what: &What| matches!(what, What::Entries { server, durable: false, .. } if *server == id);
        self.events().iter().any(|event| is_change(&event.what))
    }
}

pub(super) fn changes_leadership(what: &What) -> bool {
    let What::State { before: Some(before), now, .. } = what else { return false };
    [before.role, now.role].contains(&Role::Leader) && (before.role, before.term) != (now.role, now.term)
}

/// The states that a server enters in these events.
pub(super) fn states(events: &[Event], id: NodeId) -> impl DoubleEndedIterator<Item = &Observation> {
    events.iter().filter_map(move |event| match &event.what {
        What::State { server, now, .. } if *server == id => Some(now),
        _ => None,
    })
}
