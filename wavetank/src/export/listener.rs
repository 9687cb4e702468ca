//! Runs a scenario step by step and extracts the actions applied to the servers from its trace.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_process::{
    Control, MessageKind, Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
};
use wavetank_sim::{
    cluster::{
        Cluster, Keep, Parcel, Subject,
        action::Action,
        event::{EntryWords, Event, Loss, Message, What},
    },
    environment::{
        kv::Command,
        time::{Span, Time},
    },
    random::run::Verdict,
    script::{Server, Step},
};

use super::act::{Act, Done, Log, SentMessage, State, kind_of};
use crate::{
    files::{mistake::Mistake, scenario::Scenario},
    play::player,
};

/// What was done in a scenario. The fields are those of a [`Schedule`](super::Schedule).
#[derive(Debug, Default)]
pub(super) struct Heard {
    pub(super) acts: Vec<Done>,
    pub(super) messages: Vec<SentMessage>,
    pub(super) states: Vec<BTreeMap<NodeId, State>>,
    pub(super) commands: BTreeMap<EntryId, String>,
    /// The verdict, if a step has ended the run.
    pub(super) ending: Option<Verdict>,
}

/// Plays a scenario up to its end, its violation or its recovery phase.
///
/// # Errors
/// When the implementation cannot begin with what is `given`.
pub(super) fn hear(scenario: &Scenario, subject: Subject<'_>) -> Result<Heard, Mistake> {
    let settings = scenario.cluster();
    let mut player = player(scenario, subject, Keep { trace: true, ..Keep::default() })?;
    let lease = settings.check_quorum.then(|| settings.tick * settings.election_timeout_ticks);
    let mut listener = Listener { lease, ..Listener::default() };
    if scenario.has_past() {
        listener.push(0, Act::Other, "the servers start with data on their disks");
    }
    if settings.by_hand.is_some() {
        listener.push(0, Act::Other, "disk requests and timers are scheduled manually by the scenario");
    }
    listener.catch_up(player.cluster());
    listener.note_states(player.cluster());
    for step in scenario.whole_script().steps {
        if player.cluster().violation().is_some() {
            break;
        }
        listener.is_skewing = step.all().iter().any(|step| matches!(step, Step::Skew { .. }));
        // Steps under `then` may be impossible.
        let is_taken = player.take(&step).is_ok();
        // `Act::Recover` already stands for the messages that this step drops.
        if step != Step::Recover {
            listener.catch_up(player.cluster());
        }
        if is_taken {
            listener.hear_step(&step, player.cluster().events());
        }
        listener.note_states(player.cluster());
    }
    Ok(Heard { ending: player.cluster().violation().cloned().map(Verdict::of_violation), ..listener.heard })
}

fn ends_a_server(step: &Step) -> bool {
    matches!(step, Step::Crash(_) | Step::Stop(_) | Step::LosePower(..))
}

#[derive(Debug, Default)]
struct Listener {
    heard: Heard,
    /// For how long a server refuses its vote after it has heard from a leader; `None` without CheckQuorum.
    lease: Option<Span>,
    /// How many events of the trace have been heard.
    events_heard: usize,
    /// How many of the cluster's messages have been noted, or were passed over.
    messages_heard: usize,
    /// The numbers of the messages that were sent in each event.
    sent_in: BTreeMap<u64, Vec<usize>>,
    /// When each server has last heard from a leader.
    last_contact: BTreeMap<NodeId, Time>,
    /// The events in which something was done to a server, or reached it. What it does in other events
    /// comes from its timers.
    prompted: BTreeSet<(u64, NodeId)>,
    shown: BTreeMap<NodeId, Observation>,
    /// The servers that have read their disks, and have not ended since.
    started: BTreeSet<NodeId>,
    /// The index up to which each log is discarded.
    bases: BTreeMap<NodeId, LogIndex>,
    /// Whether the current step is, or contains, a `skew`.
    is_skewing: bool,
}

impl Listener {
    fn push(&mut self, event: u64, act: Act, words: &str) {
        let step = self.heard.states.len();
        let shown = self.shown.clone();
        self.heard.acts.push(Done { act, event, step, words: words.to_owned(), leaders: Vec::new(), shown });
    }

    fn push_message(&mut self, message: SentMessage) {
        self.sent_in.entry(message.sent).or_default().push(self.heard.messages.len());
        self.heard.messages.push(message);
    }

    /// The messages that were sent in an event, with their numbers.
    fn messages_of(&self, event: u64) -> impl Iterator<Item = (usize, &SentMessage)> {
        let numbers = self.sent_in.get(&event).into_iter().flatten();
        numbers.map(|number| (*number, &self.heard.messages[*number]))
    }

    fn number_of(&self, message: &SentMessage) -> Option<usize> {
        self.messages_of(message.sent).find(|(_, other)| *other == message).map(|(number, _)| number)
    }

    /// The acts of the present event, the last one first.
    fn acts_of(&mut self, event: u64) -> impl Iterator<Item = &mut Done> {
        self.heard.acts.iter_mut().rev().take_while(move |done| done.event == event)
    }

    /// Hears the steps of which a trace shows nothing.
    fn hear_step(&mut self, step: &Step, event: u64) {
        for step in step.all() {
            match step {
                Step::Recover => self.push(event, Act::Recover, ""),
                // Elsewhere, a server has written everything before its next act.
                Step::Together(steps) if steps.iter().any(ends_a_server) => {
                    self.push(event, Act::Other, "the server goes down before its disk request completes");
                }
                Step::Slow(server, time) => {
                    let server = if let Server::Number(number) = server {
                        format!("n{number}")
                    } else {
                        "a server".to_owned()
                    };
                    self.push(
                        event,
                        Act::Other,
                        &format!("from now on, each disk request on {server} takes {time}"),
                    );
                }
                // An exported test cannot lose a message at the moment when it is sent.
                Step::KeepDropping(_) => {
                    self.push(event, Act::Other, &format!("the rule `{step}` takes effect"));
                }
                // The trace has their actions, or the messages and timers that they decide about.
                Step::Campaign(..)
                | Step::Transfer { .. }
                | Step::ForgetLeader(..)
                | Step::Unreachable { .. }
                | Step::Update { .. }
                | Step::Change(..)
                | Step::Leave(..)
                | Step::Snapshot(..)
                | Step::Compact(..)
                | Step::Deliver(..)
                | Step::Redeliver(..)
                | Step::Drop(..)
                | Step::Duplicate(..)
                | Step::Hold(..)
                | Step::Release(..)
                | Step::KeepHolding(_)
                | Step::Lift(_)
                | Step::ResetCounts
                | Step::StartLoad { .. }
                | Step::StartOpenLoad { .. }
                | Step::StopLoad
                | Step::Delay { .. }
                | Step::Partition(..)
                | Step::Cut { .. }
                | Step::Mend { .. }
                | Step::Heal
                | Step::Crash(..)
                | Step::Stop(..)
                | Step::LosePower(..)
                | Step::Restart(..)
                | Step::ChangeVersion(..)
                | Step::Abandon(..)
                | Step::BackUp(..)
                | Step::Mistake(..)
                | Step::Correct(..)
                | Step::Pause(..)
                | Step::Preempt(..)
                | Step::Resume(..)
                | Step::Wake(..)
                | Step::Stall(..)
                | Step::Complete(..)
                | Step::Busy(..)
                | Step::Skew { .. }
                | Step::Fail(..)
                | Step::Fill(..)
                | Step::Tear(..)
                | Step::Rot(..)
                | Step::Terminate(..)
                | Step::Damage(..)
                | Step::MendDisk(..)
                | Step::Put(..)
                | Step::Get(..)
                | Step::Cas(..)
                | Step::Append(..)
                | Step::Ask { .. }
                | Step::Retry { .. }
                | Step::Choose(..)
                | Step::Together(..)
                | Step::RunFor(..)
                | Step::RunUntil { .. }
                | Step::RunUntilDisk { .. }
                | Step::Settle
                | Step::SettleAmong(..)
                | Step::Elect { .. }
                | Step::RunAmong { .. }
                | Step::Expect(..)
                | Step::ExpectRule(..) => (),
            }
        }
    }

    /// Hears everything that has happened since the last call.
    fn catch_up(&mut self, cluster: &Cluster) {
        self.note_messages(cluster);
        for event in &cluster.trace()[self.events_heard..] {
            self.hear(event, cluster);
        }
        self.events_heard = cluster.trace().len();
    }

    fn note_messages(&mut self, cluster: &Cluster) {
        let events = &cluster.trace()[self.events_heard..];
        for message in &cluster.messages()[self.messages_heard..] {
            let (Some(from), Some(to)) = (message.from.server(), message.to.server()) else { continue };
            let message = SentMessage {
                from,
                to,
                kind: kind_of(message.payload.kind()),
                sent: message.id.event,
                ended: None,
            };
            if !self.is_part_of_snapshot(&message, events) {
                self.push_message(message);
            }
        }
        self.messages_heard = cluster.messages().len();
    }

    /// For a library a snapshot is one message. Our replica sends it in chunks: the first ones at once, and
    /// further ones when an answer arrives.
    fn is_part_of_snapshot(&self, message: &SentMessage, events: &[Event]) -> bool {
        let is_answer = |event: &Event| {
            event.event == message.sent
                && matches!(&event.what, What::Message(message) if kind_of(message.message) == MessageKind::SnapshotChunkReply)
        };
        match message.kind {
            MessageKind::SnapshotChunkReply => true,
            MessageKind::InstallSnapshot => self.number_of(message).is_some() || events.iter().any(is_answer),
            _ => false,
        }
    }

    fn note_states(&mut self, cluster: &Cluster) {
        let mut states = self.heard.states.last().cloned().unwrap_or_default();
        for server in cluster.servers() {
            let Some(shown) = server.observation else {
                states.entry(server.id).and_modify(|state| state.is_up = false);
                continue;
            };
            let log = server.written().map(|written| Log {
                base: written.base,
                ends_of_terms: written.ends_of_terms(),
                changes: written.changes.clone(),
            });
            states.insert(server.id, State { shown, is_up: true, members: server.members().clone(), log });
        }
        self.heard.states.push(states);
    }

    fn hear(&mut self, event: &Event, cluster: &Cluster) {
        match &event.what {
            What::Refused { from: None, reason, .. } => self.hear_refusal(event, reason),
            What::Done { action, .. } => self.hear_action(event, action),
            What::Message(message) if message.from.server().is_none() => {
                self.hear_request(event, message, cluster);
            }
            What::Message(message) => self.hear_message(event, message, None),
            What::Lost { message, reason } => self.hear_message(event, message, Some(*reason)),
            What::State { server, before, now, .. } => self.hear_state(event, *server, before.as_ref(), now),
            What::Entries { server, kept, entries, is_own: true, .. } => {
                self.hear_entries(event, *server, *kept, entries);
            }
            What::Durable { server, base, .. } => {
                self.prompted.insert((event.event, *server));
                if self.bases.insert(*server, base.index).is_some_and(|before| before < base.index) {
                    self.push(event.event, Act::Compact(*server, base.index), "");
                }
            }
            What::Halted { server, .. } => _ = self.started.remove(server),
            // A server that panics has not shown its entry.
            What::Violation { .. } => _ = self.take_as_proposed(event.event),
            // What the servers do by themselves, and what is only for readers.
            What::Remark { .. }
            | What::Step { .. }
            | What::Members { .. }
            | What::Reached { .. }
            | What::Opened { .. }
            | What::Logged { .. }
            | What::Entries { .. }
            | What::File { .. }
            | What::Refused { .. }
            | What::Preempted { .. }
            | What::Reported { .. }
            | What::Warning { .. }
            | What::GaveUp { .. } => (),
        }
    }

    fn hear_action(&mut self, event: &Event, action: &Action) {
        match action {
            // What is compacted is an act of its own.
            Action::Order { control: Control::Snapshot | Control::Compact, .. } => return,
            // Steps such as `elect` and `wake` move clocks only to fire timers, which are acts of their own.
            Action::Skew { .. } if !self.is_skewing => return,
            Action::Skew { .. } => return self.push(event.event, Act::Skew, &event.what.to_string()),
            Action::Cut { from, to } => {
                match self.heard.acts.last_mut() {
                    Some(Done { act: Act::Cut(links), .. }) => links.push((*from, *to)),
                    _ => self.push(event.event, Act::Cut(vec![(*from, *to)]), ""),
                }
                return;
            }
            Action::Order { control: Control::Campaign, .. } => self.end_leases(event),
            Action::Crash(server) | Action::Stop(server) | Action::LosePower { server, .. } => {
                self.last_contact.remove(server);
                self.started.remove(server);
            }
            _ => (),
        }
        self.prompted.extend(action.servers().into_iter().map(|server| (event.event, server)));
        self.push(event.event, Act::Do(action.clone()), &event.what.to_string());
    }

    /// A server refuses the order that it has just got. Each library does that in its own way, if at all.
    fn hear_refusal(&mut self, event: &Event, reason: &str) {
        if let Some(order) =
            self.acts_of(event.event).find(|done| matches!(done.act, Act::Do(Action::Order { .. })))
        {
            order.act = Act::Other;
            order.words += &format!(", and refuses: {reason}");
        }
    }

    /// A client's request arrives. It counts as ignored, until its entry shows up.
    fn hear_request(&mut self, event: &Event, message: &Message, cluster: &Cluster) {
        let Some(server) = message.to.server() else { return };
        self.prompted.insert((event.event, server));
        let sent = event.cause.unwrap_or(event.event);
        let earlier = cluster.messages().partition_point(|old| old.id.event < sent);
        let mut sent_then = cluster.messages()[earlier..].iter().take_while(|old| old.id.event == sent);
        let request = sent_then.find_map(|old| match &old.payload.parcel {
            Parcel::Request { bytes, .. } if old.from == message.from => Some(bytes),
            _ => None,
        });
        let recorder = cluster.recorder();
        let command = request.and_then(|bytes| recorder.request(bytes).ok()).unwrap_or_default();
        let is_read = matches!(request.and_then(|bytes| recorder.command(bytes)), Some(Command::Get { .. }));
        let leads = self.shown.get(&server).is_some_and(|shown| shown.role == Role::Leader);
        let forwards =
            |kind| self.messages_of(event.event).any(|(_, sent)| sent.from == server && sent.kind == kind);
        let act = if forwards(MessageKind::Propose) {
            Act::Propose(server, command)
        } else if forwards(MessageKind::ReadIndex) || (is_read && leads) {
            Act::Read(server)
        } else {
            Act::Ignore(server, command)
        };
        self.push(event.event, act, "");
    }

    /// Makes a proposal of the request that has arrived in this event, if there is one. Returns its command.
    fn take_as_proposed(&mut self, event: u64) -> Option<String> {
        self.acts_of(event).find_map(|done| {
            let Act::Ignore(server, command) = done.act.clone() else { return None };
            done.act = Act::Propose(server, command.clone());
            Some(command)
        })
    }

    /// A leader appends entries after the index `kept`.
    fn hear_entries(&mut self, event: &Event, leader: NodeId, kept: LogIndex, entries: &[EntryWords]) {
        let command =
            self.take_as_proposed(event.event).or_else(|| self.forwarded_command(event.event, leader));
        if let (Some(command), Some(first)) = (command, entries.first()) {
            self.heard.commands.insert(EntryId { term: first.term, index: LogIndex(kept.0 + 1) }, command);
        }
    }

    /// The command that has reached a server in this event, if another one has forwarded it.
    fn forwarded_command(&self, event: u64, server: NodeId) -> Option<String> {
        // The acts are recent, so the search starts at the end.
        let acts = || self.heard.acts.iter().rev();
        let of_event = acts().skip_while(|done| done.event != event).take_while(|done| done.event == event);
        let mut arrived = of_event.filter_map(|done| match done.act {
            Act::Deliver(number) => Some(self.heard.messages[number]),
            _ => None,
        });
        let message = arrived.find(|message| message.kind == MessageKind::Propose && message.to == server)?;
        let from_client = acts().find_map(|done| match &done.act {
            Act::Propose(_, command) if done.event == message.sent => Some(command.clone()),
            _ => None,
        });
        // A server that leads no more forwards it once again.
        from_client.or_else(|| self.forwarded_command(message.sent, message.from))
    }

    fn hear_message(&mut self, event: &Event, message: &Message, loss: Option<Loss>) {
        let (Some(from), Some(to)) = (message.from.server(), message.to.server()) else { return };
        let kind = kind_of(message.message);
        let sent = event.cause.unwrap_or(event.event);
        // A trace shows that a timer has fired only by the messages that it has caused.
        match kind {
            MessageKind::Heartbeat if self.prompted.insert((sent, from)) => {
                self.push(sent, Act::Beat(from), "");
            }
            MessageKind::RequestPreVote | MessageKind::RequestVote if self.prompted.insert((sent, from)) => {
                self.campaign(event, sent, from);
            }
            _ => (),
        }
        if loss.is_none() {
            self.prompted.insert((event.event, to));
            if matches!(
                kind,
                MessageKind::AppendEntries | MessageKind::Heartbeat | MessageKind::InstallSnapshot
            ) {
                self.last_contact.insert(to, event.time);
            }
            // The log that a snapshot replaces is not discarded by an act.
            if kind == MessageKind::InstallSnapshot {
                self.bases.remove(&to);
            }
        }
        let is_early = loss.is_none() && !self.started.contains(&to);
        let remark = if is_early { " (the receiver is still starting and may ignore this)" } else { "" };
        let words = format!("{}{remark}", message.words);
        let under_way = SentMessage { from, to, kind, sent, ended: None };
        // The cluster does not keep what is lost when it is sent.
        if loss == Some(Loss::Cut) && kind != MessageKind::SnapshotChunkReply {
            self.push_message(under_way);
        }
        match (self.number_of(&under_way), loss) {
            (Some(number), loss) => {
                self.heard.messages[number].ended = Some(event.event);
                let act = loss.map_or(Act::Deliver(number), |loss| Act::Lose(number, loss));
                self.push(event.event, act, &words);
            }
            // A further part of a snapshot, or a copy that is lost.
            (None, _) if matches!(kind, MessageKind::InstallSnapshot | MessageKind::SnapshotChunkReply) => (),
            (None, Some(_)) => (),
            (None, None) => {
                self.push(
                    event.event,
                    Act::Other,
                    &format!("{to} receives a duplicate from {from}: {words}"),
                );
            }
        }
    }

    /// The election timer of a server has fired in the event of this number.
    fn campaign(&mut self, event: &Event, number: u64, server: NodeId) {
        self.end_leases(event);
        let campaign = Action::Order { server, control: Control::Campaign };
        self.push(number, Act::Do(campaign), &format!("the election timer on {server} fires"));
    }

    /// Before an election: notes which servers have not heard from a leader for so long that they vote.
    fn end_leases(&mut self, event: &Event) {
        let Some(lease) = self.lease else { return };
        for (server, contact) in self.last_contact.clone() {
            if contact + lease <= event.time {
                self.last_contact.remove(&server);
                self.push(event.event, Act::Miss(server), "");
            }
        }
    }

    fn hear_state(&mut self, event: &Event, server: NodeId, before: Option<&Observation>, now: &Observation) {
        self.shown.insert(server, *now);
        self.started.insert(server);
        let role_before = before.map(|before| before.role);
        // Nothing has reached the server, so a timer has changed it.
        if let Some(role_before) = role_before
            && self.prompted.insert((event.event, server))
        {
            match (role_before, now.role) {
                (Role::Leader, Role::Follower) => self.push(event.event, Act::StepDown(server), ""),
                (Role::Leader, _) | (_, Role::Follower) => (),
                _ => self.campaign(event, event.event, server),
            }
        }
        // A server that campaigns or leads waits for no leader.
        if now.role != Role::Follower {
            self.last_contact.remove(&server);
        }
        let Some(last) = self.heard.acts.last_mut() else { return };
        last.shown.clone_from(&self.shown);
        if now.role == Role::Leader && role_before != Some(Role::Leader) {
            last.leaders.push((server, now.term));
        }
    }
}
