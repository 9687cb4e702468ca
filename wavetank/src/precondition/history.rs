//! Scans a trace for the events that preconditions can refer to, and records the state of the
//! servers involved in each event.

use std::collections::BTreeMap;

use wavetank_process::{
    Control, Declaration, MessageKind, Observation, Role,
    raft_core::{EntryId, NodeId},
};
use wavetank_sim::{
    cluster::{
        action::{Action, Effect},
        event::{Event, Message, What},
    },
    environment::network::Endpoint,
    script::{EndpointName, Server},
};

use super::{MessageFilter, Precondition, Purpose, RelativeTerm, SenderState};

/// An event of the trace.
pub(super) struct Occurrence<'t> {
    /// The number of the event.
    pub(super) event: u64,
    detail: Detail<'t>,
}

enum Detail<'t> {
    Arrived(Transit<'t>),
    Lost(Transit<'t>),
    /// A subprocess has accepted a request to take a snapshot.
    Snapshotted(NodeId),
    /// A server's state has changed. `candidates` have sent it a vote request in its new term.
    Changed {
        server: NodeId,
        before: State,
        now: State,
        candidates: Vec<Endpoint>,
    },
}

/// A message, with the state of its sender when it left and of its receiver when it arrived or was lost.
struct Transit<'t> {
    message: &'t Message,
    /// The event in which it was sent.
    sent: u64,
    sender: State,
    receiver: State,
}

/// The state of a server, as far as the trace shows it. A client has the default state.
#[derive(Clone, Copy, Default)]
struct State {
    shown: Option<Observation>,
    /// The entry before the first one of the durable log.
    base: EntryId,
    /// The last entry of the durable log.
    last: EntryId,
}

impl State {
    fn role(self) -> Option<Role> {
        self.shown.map(|shown| shown.role)
    }
}

/// The states of each server so far, with the events that led to them.
#[derive(Default)]
struct States(BTreeMap<NodeId, Vec<(u64, State)>>);

impl States {
    fn after(&self, end: Endpoint, event: u64) -> State {
        let states = end.server().and_then(|server| self.0.get(&server));
        let latest = states.and_then(|states| states.iter().rfind(|(changed, _)| *changed <= event));
        latest.map_or_else(State::default, |(_, state)| *state)
    }
}

/// Returns the arrivals, losses and state changes in a trace, in order.
pub(super) fn of<'t>(trace: &'t [Event], declared: &Declaration) -> Vec<Occurrence<'t>> {
    let mut states = States::default();
    let mut vote_requests = Vec::<&Message>::new();
    let mut occurrences = Vec::new();
    for Event { event, cause, what, .. } in trace {
        let sent = cause.unwrap_or(*event);
        let transit = |message| Transit {
            message,
            sent,
            sender: states.after(message.from, sent),
            receiver: states.after(message.to, *event),
        };
        let detail = match what {
            What::Message(message) => {
                let transit = transit(message);
                if transit.has_purpose(Purpose::VoteRequest) {
                    vote_requests.push(message);
                }
                Detail::Arrived(transit)
            }
            What::Lost { message, .. } => Detail::Lost(transit(message)),
            &What::State { server, now, .. } => {
                let before = states.after(server.into(), *event);
                let requests = vote_requests.iter().filter(|request| {
                    request.to == server.into() && request.term.is_none_or(|term| term == now.term)
                });
                let candidates = requests.map(|request| request.from).collect();
                Detail::Changed { server, before, now: State { shown: Some(now), ..before }, candidates }
            }
            &What::Durable { server, base, last, .. } => {
                let before = states.after(server.into(), *event);
                Detail::Changed {
                    server,
                    before,
                    now: State { base, last, ..before },
                    candidates: Vec::new(),
                }
            }
            &What::Done {
                action: Action::Order { server, control: Control::Snapshot },
                effect: Effect::Done,
            } if !declared.visible().compaction => Detail::Snapshotted(server),
            _ => continue,
        };
        if let Detail::Changed { server, now, .. } = detail {
            states.0.entry(server).or_default().push((*event, now));
        }
        occurrences.push(Occurrence { event: *event, detail });
    }
    // A partition drops a message as it is sent, so the trace has the drop before the sender's new state.
    for occurrence in &mut occurrences {
        if let Detail::Lost(transit) = &mut occurrence.detail {
            transit.sender = states.after(transit.message.from, transit.sent);
        }
    }
    occurrences
}

impl Occurrence<'_> {
    /// Returns `true` if this is the event that a precondition describes.
    pub(super) fn is(&self, wanted: &Precondition) -> bool {
        match (&self.detail, wanted) {
            (Detail::Arrived(transit), Precondition::Arrives(filter))
            | (Detail::Lost(transit), Precondition::IsLost(filter)) => transit.matches(filter),
            (
                Detail::Snapshotted(server),
                Precondition::Compacts(named) | Precondition::CompactsAll(named),
            ) => *named == Server::from(*server),
            (Detail::Changed { server, before, now, candidates }, _) => {
                let server = Server::from(*server);
                match *wanted {
                    Precondition::Becomes(named, role) => {
                        named == server && before.role() != now.role() && now.role() == Some(role.role())
                    }
                    Precondition::Considers(named, candidate) => {
                        let term = |state: &State| state.shown.map(|shown| shown.term);
                        let is_named =
                            |end: &Endpoint| EndpointName::of(*end) == EndpointName::Server(candidate);
                        // A server that campaigns by itself may also enter the candidate's term.
                        let has_followed = term(before) < term(now) && now.role() == Some(Role::Follower);
                        named == server && has_followed && candidates.iter().any(is_named)
                    }
                    Precondition::Appends(named) => named == server && before.last.index < now.last.index,
                    Precondition::Compacts(named) => named == server && before.base.index < now.base.index,
                    Precondition::CompactsAll(named) => {
                        named == server && before.base.index < now.base.index && now.base == now.last
                    }
                    _ => false,
                }
            }
            _ => false,
        }
    }
}

impl Transit<'_> {
    fn matches(&self, filter: &MessageFilter) -> bool {
        filter.message.is_none_or(|purpose| self.has_purpose(purpose))
            && filter.from.is_none_or(|from| from == EndpointName::of(self.message.from))
            && filter.to.is_none_or(|to| to == EndpointName::of(self.message.to))
            && filter.role.is_none_or(|role| self.receiver.role() == Some(role.role()))
            && filter.term.is_none_or(|term| self.has_term(term))
            && filter.sent_with.is_none_or(|state| self.was_sent_with(state))
    }

    /// Decides by the message's kind. If the implementation has its own name for that kind, the sender's
    /// role decides instead.
    fn has_purpose(&self, purpose: Purpose) -> bool {
        let kind = self.message.known_kind();
        let Some(sender) = self.sender.shown.filter(|_| self.message.to.server().is_some()) else {
            return false;
        };
        let is_unknown_from = |role| kind == MessageKind::Other && sender.role == role;
        let may_be_reply =
            kind == MessageKind::OtherReply || (kind == MessageKind::Other && sender.role != Role::Leader);
        let answers_candidate = kind == MessageKind::RequestVoteReply || may_be_reply;
        let has_voted = sender.vote == self.message.to.server();
        // Whatever its name, only a pre-vote has a term that a follower has not entered.
        let asks_about_later_term = sender.role == Role::Follower
            && kind.may_hide_pre_vote()
            && self.message.term.is_some_and(|term| sender.term < term);
        match purpose {
            Purpose::PreVoteRequest => {
                kind == MessageKind::RequestPreVote
                    || is_unknown_from(Role::PreCandidate)
                    || asks_about_later_term
            }
            Purpose::VoteRequest => kind == MessageKind::RequestVote || is_unknown_from(Role::Candidate),
            Purpose::ElectionRequest => {
                self.has_purpose(Purpose::PreVoteRequest) || self.has_purpose(Purpose::VoteRequest)
            }
            Purpose::Vote => answers_candidate && has_voted,
            Purpose::VoteOrPreVote => {
                // The sender of a refused pre-vote may have voted for its receiver in an earlier election.
                let is_vote =
                    self.has_purpose(Purpose::Vote) && self.receiver.role() == Some(Role::Candidate);
                is_vote || kind == MessageKind::RequestPreVoteReply
            }
            Purpose::VoteRefusal => answers_candidate && !has_voted,
            Purpose::Append => kind.is_of_leader() || is_unknown_from(Role::Leader),
            Purpose::Snapshot => kind.has_snapshot() || is_unknown_from(Role::Leader),
            Purpose::Reply => kind.is_reply() || may_be_reply,
        }
    }

    fn has_term(&self, relative: RelativeTerm) -> bool {
        let term = self.message.term.or(self.sender.shown.map(|shown| shown.term));
        term.zip(self.receiver.shown).is_some_and(|(term, receiver)| match relative {
            RelativeTerm::Earlier => term < receiver.term,
            RelativeTerm::Same => term == receiver.term,
            RelativeTerm::Later => receiver.term < term,
        })
    }

    fn was_sent_with(&self, state: SenderState) -> bool {
        let (Some(sender), Some(receiver)) = (self.sender.shown, self.receiver.shown) else { return false };
        match state {
            SenderState::ShorterLog => self.sender.last.index < self.receiver.last.index,
            SenderState::SameLog => self.sender.last == self.receiver.last,
            SenderState::LowerCommit => sender.commit < receiver.commit,
            SenderState::OnlyOldEntries => self.sender.last.term < receiver.term,
        }
    }
}
