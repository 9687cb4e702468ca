//! The state shared by all servers in a cluster: time, the network, random choices, the checks, and
//! the data recorded about the run.
//!
//! A server has access to the [`World`] while it [handles an
//! input](super::server::SimulatedServer::handle), but never modifies another server.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use litemap::LiteMap;

use wavetank_process::{
    Declaration, Description, OperatorMistake, Output, Service,
    disk::RequestId,
    raft_core::{LogIndex, NodeId, Term},
    service::Function,
    service_branches,
};

use super::{
    ClusterOptions, Keep, Packet, Parcel, Tally,
    answers::Answers,
    backdrop::{Annotation, Backdrop, Detail},
    campaigns::Campaigns,
    contents::Contents,
    dump,
    entry::{Entry, FIRST_ADDED},
    exchange::Arrivals,
    implementation::Implementation,
    live::LiveTrace,
    per_server::PerServer,
    queue::{Queue, Scheduled},
    service_state::{History, Outages, Roster, ServiceState, Setup, Statuses, Work},
    state_lines,
};

use crate::limits::debugger;
use crate::{
    checking::{
        checks::{self, About, CheckSet, ObservedServer, Violation},
        invariants,
        members::Members,
        names,
        refusals::Refusals,
    },
    cluster::event::{Event, Fingerprint, Loss, Message, What},
    environment::{
        choices::Choices,
        client::Recorder,
        network::{DropReason, Endpoint, InFlight, Network, NetworkCounters, Sent},
        shared::Shared,
        time::Time,
    },
};

/// A request to the disk of a server.
type ServerRequest = (NodeId, RequestId);

/// See the [module documentation](self).
pub(super) struct World {
    pub(super) options: Arc<ClusterOptions>,
    pub(super) now: Time,
    pub(super) queue: Queue,
    pub(super) choices: Choices,
    pub(super) network: Network<Packet>,
    /// What the network did to messages whose receiver was down. The network's own counters include
    /// this.
    pub(super) unnoticed: NetworkCounters,
    /// Every message that was ever in flight, if messages are kept.
    pub(super) messages: Option<Vec<InFlight<Packet>>>,
    /// Records the clients' operations, and checks their history.
    pub(super) recorder: Shared<dyn Recorder>,
    /// The servers, as the checks see them.
    pub(super) observed: PerServer<ObservedServer>,
    /// The members when the cluster began.
    pub(super) founding: Arc<Members>,
    /// `None` for a Raft.
    pub(super) declared_service: Option<&'static Service>,
    pub(super) service: ServiceState,
    /// Whether a Raft counts its log from 0, so that reports add its own indexes.
    pub(super) first_index_is_zero: bool,
    pub(super) campaigns: Campaigns,
    /// The log index up to which membership changes have been counted.
    pub(super) changes_counted: LogIndex,
    pub(super) checks: CheckSet,
    pub(super) answers: Answers,
    pub(super) refusals: Refusals,
    /// Mistakes of operators that are not corrected. The server itself keeps the disk and founding
    /// members that it had before.
    pub(super) mistakes: LiteMap<NodeId, Mistake>,
    /// Earlier states of the state machines, so that the trace can say how two servers differ.
    pub(super) contents: Contents,
    pub(super) arrivals: Arrivals,
    pub(super) violation: Option<Violation>,
    pub(super) events: u64,
    /// The number of the last event, as traces show it. Events that shrinking has
    /// [added](FIRST_ADDED) have long numbers, so traces show shorter ones.
    pub(super) shown_events: u64,
    /// The shown number of each event that is shown under another number.
    pub(super) shown_numbers: LiteMap<u64, u64>,
    pub(super) fingerprint: Fingerprint,
    /// The trace, if it is kept.
    pub(super) trace: Option<Vec<Event>>,
    pub(super) live: Option<LiveTrace>,
    /// The beginning of a disk request, if nothing has been added to the trace since.
    pub(super) beginning: Option<Box<(ServerRequest, Event)>>,
    /// The actions so far, if they are kept.
    pub(super) recording: Option<Vec<Entry>>,
    /// Whether a recording is played: then events come from its list of actions, and not from the
    /// queue.
    pub(super) is_manual: bool,
    /// After how many deliveries a cluster counts as one that never settles.
    pub(super) most_deliveries: u64,
    /// After how many events at one instant it counts as [spinning](super::Cluster::is_spinning), and whether it does.
    pub(super) most_events_at_once: u64,
    pub(super) is_spinning: bool,
    pub(super) tally: Tally,
    /// How often the processes have reached each rare branch of their code.
    pub(super) branches: BTreeMap<&'static str, u64>,
    /// The places at which threads can be held, in the order in which any server has come to them.
    pub(super) places: Vec<String>,
    /// Whether no more threads will be held in this run.
    pub(super) is_preemption_over: bool,
    /// A buffer, reused from event to event.
    pub(super) outputs: Vec<Output>,
}

/// What an operator has done wrong with a server.
#[derive(Clone, Default)]
pub(super) struct Mistake {
    pub(super) kinds: BTreeSet<OperatorMistake>,
    /// Whether the server has promised something, led, or answered a client since the mistake.
    pub(super) has_taken_part: bool,
}

/// If a cluster has not settled after this many deliveries, it never does.
const MAX_DELIVERIES: u64 = 20_000;

/// The most messages in flight. Correct clusters never have a tenth of this.
const MAX_UNDER_WAY: usize = 50_000;

impl World {
    pub(super) fn new(
        options: ClusterOptions,
        observed: PerServer<ObservedServer>,
        founding: Arc<Members>,
        recorder: Box<dyn Recorder>,
        (declaration, checks): (&Declaration, CheckSet),
        choices: Choices,
        keep: Keep,
    ) -> Self {
        let has_setup = declaration.service.is_some_and(|service| service.has(Function::Setup));
        let has_repeated_changes = declaration.service.is_some_and(|service| service.repeated_changes);
        let service = ServiceState {
            roster: Roster::new(options.servers(), Arc::clone(&founding), has_repeated_changes),
            statuses: Statuses::default(),
            history: History::default(),
            outages: Outages::default(),
            work: Work::default(),
            places: LiteMap::new(),
            unseen_damage: Vec::new(),
            setup: if has_setup { Setup::Wanted { turn: 0, failures: 0 } } else { Setup::Done },
        };
        Self {
            now: Time::ZERO,
            queue: Queue::default(),
            choices,
            network: Network::new(options.network.clone()),
            unnoticed: NetworkCounters::default(),
            messages: keep.messages.then(Vec::new),
            recorder: recorder.into(),
            founding,
            declared_service: declaration.service,
            service,
            first_index_is_zero: declaration.vocabulary.first_index_is_zero,
            campaigns: Campaigns::default(),
            changes_counted: LogIndex(0),
            checks,
            answers: Answers::of(observed.len()),
            refusals: Refusals::default(),
            observed,
            mistakes: LiteMap::new(),
            contents: Contents::default(),
            arrivals: Arrivals::default(),
            violation: None,
            events: 0,
            shown_events: 0,
            shown_numbers: LiteMap::new(),
            fingerprint: Fingerprint::default(),
            trace: keep.trace.then(Vec::new),
            live: keep.trace.then(LiveTrace::claim).flatten(),
            beginning: None,
            recording: keep.recording.then(Vec::new),
            is_manual: false,
            most_deliveries: MAX_DELIVERIES,
            most_events_at_once: u64::MAX,
            is_spinning: false,
            tally: Tally::default(),
            branches: BTreeMap::new(),
            places: Vec::new(),
            is_preemption_over: false,
            outputs: Vec::new(),
            options: Arc::new(options),
        }
    }

    pub(super) fn schedule(&mut self, time: Time, what: Scheduled) {
        if !self.is_manual {
            self.queue.push(time, what);
        }
    }

    pub(super) fn move_to(&mut self, time: Time) {
        self.now = self.now.max(time);
    }

    pub(super) fn count_event(&mut self) {
        self.events += 1;
        let recorded = if self.events < FIRST_ADDED { self.events } else { 0 };
        self.shown_events = recorded.max(self.shown_events + 1);
        if self.keeps_trace() && self.events != self.shown_events {
            self.shown_numbers.insert(self.events, self.shown_events);
        }
        debugger::pass(self.shown_events);
    }

    pub(super) fn keeps_trace(&self) -> bool {
        self.trace.is_some()
    }

    /// Adds something that has happened to the trace, if the trace is kept. `cause` is the event
    /// that led to this, if it was another one.
    pub(super) fn note(&mut self, cause: Option<u64>, what: impl FnOnce() -> What) {
        if self.keeps_trace() {
            self.add_to_trace(cause, what());
        }
    }

    fn add_to_trace(&mut self, cause: Option<u64>, what: What) {
        self.push_event(cause, what);
        if let (Some(live), Some(trace)) = (&mut self.live, &self.trace) {
            live.update(trace);
        }
    }

    fn push_event(&mut self, cause: Option<u64>, what: What) {
        let Some(trace) = &mut self.trace else { return };
        trace.extend(self.beginning.take().map(|beginning| beginning.1));
        let cause = cause.map(|cause| self.shown_numbers.get(&cause).copied().unwrap_or(cause));
        trace.push(Event { event: self.shown_events, time: self.now, cause, what });
    }

    /// Notes that a request begins. The trace shows this only if something else comes before its end.
    pub(super) fn note_beginning(&mut self, request: ServerRequest, what: What) {
        self.push_event(None, what);
        self.beginning = self.trace.as_mut().and_then(Vec::pop).map(|event| Box::new((request, event)));
    }

    pub(super) fn note_end(&mut self, request: ServerRequest, what: What) {
        self.beginning.take_if(|beginning| beginning.0 == request);
        self.add_to_trace(None, what);
    }

    /// Returns what the trace says about the run as a whole, if a trace is kept.
    pub(super) fn backdrop(&mut self) -> Option<&mut Backdrop> {
        match &mut self.trace.as_mut()?.first_mut()?.what {
            What::Opened { backdrop } => Some(Arc::make_mut(backdrop)),
            _ => None,
        }
    }

    /// Adds a detail to the current event, if a trace is kept.
    pub(super) fn annotate(&mut self, detail: Detail) {
        let annotation = Annotation { event: self.shown_events, time_ns: self.now.0, detail };
        if let Some(backdrop) = self.backdrop() {
            backdrop.annotations.push(annotation);
        }
    }

    /// Counts something that is too frequent for the trace.
    pub(super) fn count(&mut self, name: &'static str) {
        *self.branches.entry(name).or_default() += 1;
    }

    /// Counts a coverage point, and adds it to the trace.
    pub(super) fn reach(&mut self, server: NodeId, branch: &'static str) {
        self.count(branch);
        self.note(None, || What::Reached { server, branch });
    }

    /// Records a violation. Only the first one counts.
    pub(super) fn violate(&mut self, check: &str, message: String, mut about: About) {
        if self.violation.is_none() && !excuses(&self.mistakes, check) {
            about.state = self.describe(check, &about);
            self.note(None, || What::Violation { check: check.to_owned(), message: message.clone() });
            self.violation =
                Some(Violation { check: check.to_owned(), event: self.shown_events, message, about });
        }
    }

    /// Describes the servers that the violation names, and the leader. If it names none, or says that
    /// something has not happened, the other servers follow. If a quorum is missing, the other voters follow.
    pub(super) fn describe(&self, check: &str, about: &About) -> Vec<String> {
        if let Some(service) = self.declared_service {
            return self.describe_service(check, service);
        }
        let leader = checks::leader(&self.observed).map(|leader| leader.id);
        let is_concerned =
            |server: &&ObservedServer| about.servers.contains(&server.id) || Some(server.id) == leader;
        let (mut shown, others): (Vec<_>, Vec<_>) = self.observed.iter().partition(is_concerned);
        if about.servers.is_empty() || names::is_about_inaction(check) {
            let is_spare = |server: &ObservedServer| {
                let is_untouched = server.observation.is_some_and(|now| now.term == Term(0));
                is_untouched && !self.latest_members().contains(server.id)
            };
            shown.extend(others.into_iter().filter(|server| !is_spare(server)));
        } else if names::counted_reply(check).is_some() {
            let counts = |id| shown.iter().any(|server| server.members().votes(id));
            let uncounted = others.into_iter().filter(|server| counts(server.id)).collect::<Vec<_>>();
            shown.extend(uncounted);
        }
        state_lines::of(&shown, &self.founding, self.first_index_is_zero)
    }

    /// Checks the answers that clients have got since the last call. An answer that is not
    /// linearizable ends the run.
    pub(super) fn check_history(&mut self) {
        if let Some(story) = self.recorder.judge() {
            let about = match self.recorder.symptom() {
                Some(symptom) => About { symptom: Some(symptom.into()), ..About::default() },
                None => About::of_anomaly(self.recorder.anomaly()),
            };
            self.violate(names::LINEARIZABILITY, story, about);
        }
    }

    /// The members according to the server that has applied the most entries, even if it is down
    /// now. Applied entries are committed.
    pub(super) fn latest_members(&self) -> &Members {
        let latest = self.observed.iter().map(|server| server.configurations.latest());
        latest.max_by_key(|(known_to, _)| *known_to).map_or(&*self.founding, |(_, members)| members)
    }
}

/// Services.
impl World {
    pub(super) fn is_damaged(&self, server: NodeId) -> bool {
        self.service.roster.damaged.contains(&server)
    }

    /// An exploration lists the warning in its summary, and a scenario below its verdict.
    pub(super) fn warn(&mut self, warning: &str) {
        self.count(service_branches::interned(&[service_branches::WARNING, warning].concat()));
        if let Some(backdrop) = self.backdrop() {
            backdrop.warnings.insert(warning.to_owned());
        }
    }

    pub(super) fn service_members(&self) -> Vec<NodeId> {
        let mut members = self.service.roster.members();
        // A damaged server that runs may lead, so clients still need it.
        members.retain(|id| !self.is_damaged(*id) || self.observed[*id].hears);
        members
    }

    fn describe_service(&self, check: &str, service: &Service) -> Vec<String> {
        // Without a status there is nothing to list. Only the steps in the report show which
        // servers are running.
        let mut lines =
            state_lines::statuses(if service.has(Function::Status) { &self.observed } else { &[] });
        lines.extend(
            self.branches
                .keys()
                .filter(|name| name.starts_with(service_branches::WARNING))
                .map(ToString::to_string),
        );
        // List the features that were not simulated. If a process has ended, its own message
        // already lists them.
        if ![names::PANIC, names::UNSUPPORTED].contains(&check) {
            let gaps = self.branches.keys().filter_map(|name| name.strip_prefix(service_branches::REFUSED));
            lines.extend(service_branches::line_about_gaps(&Vec::from_iter(gaps.map(str::to_owned))));
        }
        lines
    }
}

/// Mistakes of operators.
impl World {
    /// Whether a server was started with a mistake, and has not taken part so far. The checks do
    /// not look at such a server.
    pub(super) fn is_bystander(&self, server: NodeId) -> bool {
        self.mistakes.get(&server).is_some_and(|mistake| !mistake.has_taken_part)
    }
}

/// Whether a violation of this check does not count, because a mistake has not been corrected.
pub(super) fn excuses(mistakes: &LiteMap<NodeId, Mistake>, check: &str) -> bool {
    !mistakes.is_empty() && invariants::is_excused(check)
}

/// Messages.
impl World {
    /// Sends a message. `sender` is the implementation of the server that sends it, or `None` for a
    /// client.
    pub(super) fn send(
        &mut self,
        ends: [Endpoint; 2],
        parcel: Parcel,
        description: Option<Description>,
        sender: Option<&dyn Implementation>,
    ) {
        let [from, to] = ends;
        if let Some(server) = from.server() {
            self.answers.leaving(server, self.events);
        }
        if self.keeps_trace()
            && let (Parcel::Peer(bytes), Some(from), Some(to)) = (&parcel, from.server(), to.server())
        {
            dump::update(|dump| dump.messages.push((self.now, [from, to], bytes.clone())));
        }
        let packet = Packet { parcel, description };
        let lost = self.keeps_trace().then(|| packet.clone());
        let before = self.network.counters();
        let sent = self.network.send((self.events, self.now), ends, packet, &mut self.choices);
        self.count_unnoticed(to, before);
        if let (Some(messages), Sent::InFlight { message: (id, _), .. }) = (&mut self.messages, &sent) {
            messages.extend(self.network.message(*id).cloned());
        }
        for (id, due) in sent.in_flight() {
            self.schedule(due, Scheduled::Arrival(id));
        }
        // While a recording is played, messages stay in flight until an action delivers them.
        if MAX_UNDER_WAY < self.network.len() && from.server().is_some() && !self.is_manual {
            let message = format!(
                "{from} sent another message with {MAX_UNDER_WAY} already in flight: servers are sending \
                 messages faster than they can be received"
            );
            return self.violate(names::FLOOD, message, About::default().servers(from.server()));
        }
        if let (Sent::Dropped(reason), Some(packet)) = (sent, lost) {
            let reason = match reason {
                DropReason::Cut => Loss::Cut,
                DropReason::Lost => Loss::Lost,
                DropReason::QueueFull => Loss::QueueFull,
            };
            self.note_lost(self.events, ends, &packet, reason, sender);
        }
    }

    /// Counts what the network has done to a message to this endpoint, if the receiver is down.
    /// `before` are the network's counters before that.
    pub(super) fn count_unnoticed(&mut self, to: Endpoint, before: NetworkCounters) {
        if !self.hears(to) {
            self.unnoticed.add(self.network.counters().since(before));
        }
    }

    /// Whether a message reaches its receiver. A process may send to a server that does not exist.
    pub(super) fn hears(&self, endpoint: Endpoint) -> bool {
        endpoint.server().is_none_or(|server| self.observed.of(server).is_some_and(|seen| seen.hears))
    }

    /// A message as the trace shows it.
    pub(super) fn described(
        &self,
        [from, to]: [Endpoint; 2],
        packet: &Packet,
        sender: Option<&dyn Implementation>,
    ) -> Message {
        let words = packet.words(&*self.recorder, |bytes| {
            sender.map_or_else(|| "(a client's message)".to_owned(), |sender| sender.render(bytes))
        });
        let term = packet.description.as_ref().map(|description| description.term);
        Message { from, to, message: packet.kind(), term, words }
    }

    pub(super) fn note_lost(
        &mut self,
        cause: u64,
        ends: [Endpoint; 2],
        packet: &Packet,
        reason: Loss,
        sender: Option<&dyn Implementation>,
    ) {
        if self.keeps_trace() {
            let message = self.described(ends, packet, sender);
            self.note(Some(cause), || What::Lost { message, reason });
        }
    }
}
