//! Runs that consist of short terms. In ordinary runs, servers wait for timers and most events are
//! heartbeats. In these runs no time passes. A candidate that can win is elected by the few servers
//! it can reach, performs a few actions, and is cut off at an arbitrary point. Undelivered messages
//! may arrive in a later term.
//!
//! As a result, a few hundred events can reach states that take many thousands in ordinary runs,
//! such as logs that diverge across several terms, membership changes that are rolled back, and
//! replies from three leaders ago. The choices take the cluster state into account, because purely
//! random ones rarely elect a leader.
//!
//! Everything is done through [actions](wavetank_engine::action), so these runs are recorded, replayed and
//! shrunk like any other. The other faults in the budget only determine which kinds of actions can
//! occur.

use wavetank_process::{Control, raft_core::NodeId};

use super::{Budget, Fault, FaultKind, Turn, members};
use crate::steering::{Among, Steering};
use wavetank_engine::{
    cluster::{
        Cluster,
        action::{Action, Effect},
        position,
    },
    environment::{
        choices::{Choices, Site, labels},
        network::MessageId,
        order::sorted_by_key,
        time::Span,
    },
};

/// Something that happens during a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TermActivity {
    /// The leader appends a few commands, and no other server hears of them yet.
    Append,
    /// The leader commits a command with its group.
    Commit,
    /// The leader and its group exchange what they have sent in this term.
    Settle,
    /// All servers run, and all old messages arrive.
    Reunite,
    /// A server that believes to lead runs with one other server.
    Heartbeat,
    /// Some messages of one link arrive, and perhaps the replies.
    Hop,
    /// The messages of one link are lost.
    Drop,
    /// A message or its copy is held back, or one that was held arrives.
    Hold,
    /// A client reads from a server that believes to lead.
    Read,
    Change,
    Transfer,
    Snapshot,
    Crash,
    PowerLoss,
    /// The disk of a server stalls, or the one that has stalled goes on.
    Stall,
}

/// What happens in every run. `Hop` is listed twice, and so chosen twice as often.
const USUAL: [TermActivity; 7] = [
    TermActivity::Append,
    TermActivity::Commit,
    TermActivity::Settle,
    TermActivity::Reunite,
    TermActivity::Heartbeat,
    TermActivity::Hop,
    TermActivity::Hop,
];

/// How often each of the others is listed in a run. Some bugs hide when everything happens.
const WEIGHTS: [usize; 4] = [0, 1, 1, 3];

/// The most things that happen in a term.
const MAX_ACTIVITIES: u64 = 6;

/// One in this many runs ends with a recovery phase, which takes far more events than the terms.
const RECOVERY_ODDS: u64 = 12;

/// How often a candidate that can win campaigns.
const ELECTIONS: u64 = 4;

/// How many changes of members are tried until one is accepted. Many Rafts take only some kinds.
const CHANGE_ATTEMPTS: u64 = 4;

/// A disk that may complete this many requests does not stall.
const NO_STALL: u64 = 1_000_000;

const SITE: Site = Site::global(labels::FAULT_TERM);

/// How far a run of short terms has come.
#[derive(Debug, Default)]
pub(super) struct Terms {
    /// What may happen in this run.
    menu: Vec<TermActivity>,
    pub(super) recovers: bool,
    terms_left: u64,
    activities_left: u64,
    /// The candidate of the present term, and the servers that hear it.
    group: Vec<NodeId>,
    /// The last event before this term.
    began: u64,
    /// The candidates of all terms so far.
    candidates: Vec<NodeId>,
    stalled: Option<NodeId>,
}

impl Terms {
    /// Chooses the activities of a run, and removes the faults that they replace from its budget.
    pub(super) fn plan(budget: &mut Budget, cluster: &Cluster, choices: &mut Choices) -> Self {
        let possible = [
            (TermActivity::Drop, true),
            (TermActivity::Hold, !cluster.network().is_ordered()),
            (TermActivity::Read, true),
            (TermActivity::Change, 0 < budget.changes),
            (TermActivity::Transfer, 0 < budget.transfers),
            (TermActivity::Snapshot, cluster.takes_snapshots() && cluster.takes_requests()),
            (TermActivity::Crash, 0 < budget.crashes),
            (TermActivity::PowerLoss, 0 < budget.power_losses),
            (TermActivity::Stall, 0 < budget.slow_disks),
        ];
        let mut menu = USUAL.to_vec();
        for (activity, _) in possible.into_iter().filter(|(_, is_possible)| *is_possible) {
            menu.extend(std::iter::repeat_n(activity, *choices.pick(SITE, &WEIGHTS)));
        }
        let recovers = choices.chance(SITE, 1, RECOVERY_ODDS);
        // Only preemptions and the loss of a server work as in other runs.
        let Budget { events, short_terms, preemptions, .. } = *budget;
        let lost_servers = if recovers { budget.lost_servers } else { 0 };
        *budget = Budget { events, short_terms, preemptions, lost_servers, ..Budget::default() };
        Self { menu, recovers, terms_left: short_terms, ..Self::default() }
    }

    /// Begins a term, or performs one activity in it. Returns `false` after the last term.
    pub(super) fn step<'t>(&'t mut self, turn: Turn<'t>) -> bool {
        turn.cluster.settle_moment();
        let mut step = TermStep { terms: self, turn };
        if 0 < step.terms.activities_left {
            step.terms.activities_left -= 1;
            let activity = *step.turn.choices.pick(SITE, &step.terms.menu);
            step.perform(activity);
        } else if 0 < step.terms.terms_left {
            step.terms.terms_left -= 1;
            step.begin_term();
        } else {
            step.end();
            return false;
        }
        step.turn.with_fault(FaultKind::Preemption, Fault::after_event);
        true
    }
}

/// What one step works on. Actions that are impossible at their moment are left out.
struct TermStep<'t> {
    terms: &'t mut Terms,
    turn: Turn<'t>,
}

/// Choices.
impl TermStep<'_> {
    fn percent(&mut self, share: u64) -> bool {
        self.turn.choices.chance(SITE, share, 100)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.turn.choices.choose(SITE, bound)
    }

    fn pick<T: Copy>(&mut self, among: &[T]) -> Option<T> {
        self.turn.choices.pick_if_any(SITE, among).copied()
    }

    fn servers(&self, fits: impl Fn(NodeId) -> bool) -> Vec<NodeId> {
        self.turn.cluster.ids().filter(|id| fits(*id)).collect()
    }

    fn any_server(&mut self) -> NodeId {
        self.turn.choices.pick(SITE, self.turn.cluster.servers()).id
    }

    /// The candidate of this term. It may have lost.
    fn leader(&self) -> NodeId {
        self.terms.group[0]
    }

    fn leader_or_any(&mut self) -> NodeId {
        if self.percent(50) { self.leader() } else { self.any_server() }
    }

    /// A server that takes itself for the leader, of this term or of an earlier one.
    fn claimant(&mut self) -> NodeId {
        let claimants = self.servers(|id| self.turn.cluster.believes_to_lead(id));
        self.pick(&claimants).unwrap_or(self.leader())
    }

    /// The messages between servers that are held, or those that are not.
    fn messages(&self, held: bool) -> Vec<(NodeId, NodeId, MessageId)> {
        let messages = self.turn.cluster.network().in_flight().filter(|message| message.held == held);
        messages
            .filter_map(|message| Some((message.from.server()?, message.to.server()?, message.id)))
            .collect()
    }

    fn on_link(&self, from: NodeId, to: NodeId) -> Vec<MessageId> {
        let messages = self.turn.cluster.network().on_link(from.into(), to.into());
        messages.filter(|message| !message.held).map(|message| message.id).collect()
    }
}

/// Elections.
impl TermStep<'_> {
    fn begin_term(&mut self) {
        if !self.terms.group.is_empty() && self.percent(25) {
            let leader = self.leader();
            let sent = self.messages(false).into_iter().filter(|(from, ..)| *from == leader);
            self.turn.cluster.apply_possible(sent.map(|(.., message)| Action::Drop(message)));
        }
        let candidate = self.choose_candidate();
        let voters = self.choose_voters(candidate);
        let attempts = if self.turn.cluster.can_win(candidate, |_| true) { ELECTIONS } else { 1 };
        self.terms.began = self.turn.cluster.events();
        let elections = self.turn.cluster.elections();
        Steering::of(self.turn.cluster).campaign(candidate, &voters, attempts);
        let counter = self.turn.counters.of(FaultKind::ShortTerm);
        counter.fired += 1;
        counter.effective += u64::from(elections < self.turn.cluster.elections());

        let term = |id| self.turn.cluster.shown(id).map(|shown| shown.term);
        let heard = voters.into_iter().filter(|voter| term(*voter) == term(candidate));
        self.terms.group = [candidate].into_iter().chain(heard).collect();
        self.terms.candidates.push(candidate);
        self.terms.activities_left = self.below(MAX_ACTIVITIES + 1);
        if self.terms.candidates.len() == 1 && self.percent(60) {
            self.perform(TermActivity::Reunite);
        } else if self.percent(50) {
            self.perform(TermActivity::Settle);
        }
    }

    /// Mostly a server that can win, and often one that has led before.
    fn choose_candidate(&mut self) -> NodeId {
        let votes = |id| self.turn.cluster.servers()[position(id)].members().votes(id);
        let followers = self.servers(|id| votes(id) && !self.turn.cluster.believes_to_lead(id));
        let winners = self.servers(|id| followers.contains(&id) && self.turn.cluster.can_win(id, |_| true));
        let again = self.servers(|id| winners.contains(&id) && self.terms.candidates.contains(&id));
        let among = match self.below(10) {
            0 => followers,
            1..=4 if !again.is_empty() => again,
            _ => winners,
        };
        let last = self.terms.candidates.last().copied();
        self.pick(&among).or(last).unwrap_or_else(|| self.any_server())
    }

    /// The other servers, in the order in which they hear the candidate until it leads. Leaders are
    /// mostly last, so that they go on without knowing of it.
    fn choose_voters(&mut self, candidate: NodeId) -> Vec<NodeId> {
        let mut others = self.servers(|id| id != candidate);
        for place in 1..others.len() {
            others.swap(place, self.below(place as u64 + 1) as usize);
        }
        if self.percent(70) {
            return sorted_by_key(others, |id| self.turn.cluster.believes_to_lead(*id).into());
        }
        others
    }

    /// Ends the stall of a disk and all preemptions, and lets the messages arrive that are still held.
    fn end(&mut self) {
        if self.terms.stalled.is_some() {
            self.stall();
        }
        for server in self.servers(|id| self.turn.cluster.server(id).held_threads().is_some()) {
            Steering::of(self.turn.cluster).apply_at_once(Action::Resume(server));
        }
        let releases = self.messages(true).into_iter().map(|(.., message)| Action::Release(message));
        self.turn.cluster.apply_possible(releases);
        if !self.terms.recovers {
            self.run(&self.servers(|_| true), None, Span::ZERO);
        }
    }
}

/// What happens in a term.
impl TermStep<'_> {
    fn perform(&mut self, activity: TermActivity) {
        let leader = self.leader();
        let group = self.terms.group.clone();
        let this_term = Some(self.terms.began);
        match activity {
            TermActivity::Append => {
                for _ in 0..=self.below(3) {
                    self.send_request(leader, false);
                }
            }
            TermActivity::Commit => {
                self.send_request(leader, false);
                self.replicate(leader, &group, this_term);
            }
            TermActivity::Settle => self.replicate(leader, &group, this_term),
            TermActivity::Reunite => self.run(&self.servers(|_| true), None, self.heartbeat()),
            TermActivity::Heartbeat => {
                let claimant = self.claimant();
                let other = self.any_server();
                let pair = self.servers(|id| id == claimant || id == other);
                self.run(&pair, Some(self.turn.cluster.events()), self.heartbeat());
            }
            TermActivity::Hop => self.hop(),
            TermActivity::Drop => {
                let Some((from, to, _)) = self.pick(&self.messages(false)) else { return };
                self.turn.cluster.apply_possible(self.on_link(from, to).into_iter().map(Action::Drop));
            }
            TermActivity::Hold => self.hold(),
            TermActivity::Read => self.read(),
            TermActivity::Change => self.change(),
            TermActivity::Transfer => {
                let control = Control::Transfer(self.any_server());
                self.inject(FaultKind::Transfer, Action::Order { server: leader, control });
            }
            TermActivity::Snapshot => {
                let server = self.leader_or_any();
                for control in [Control::Snapshot, Control::Compact] {
                    Steering::of(self.turn.cluster).apply_at_once(Action::Order { server, control });
                }
            }
            TermActivity::Crash => self.restart(FaultKind::Crash, Action::Crash),
            TermActivity::PowerLoss => {
                self.restart(FaultKind::PowerLoss, |server| Action::LosePower { server, fate: None });
            }
            TermActivity::Stall => self.stall(),
        }
    }

    fn heartbeat(&self) -> Span {
        self.turn.cluster.options().heartbeat_interval()
    }

    /// Lets some servers run for this time. Messages up to the event `after` stay in flight.
    fn run(&mut self, servers: &[NodeId], after: Option<u64>, within: Span) {
        // Servers that never stop answering each other are cut off like all others.
        _ = Steering::of(self.turn.cluster).run_among(Among { servers, after, within }, |_| false);
    }

    /// Lets a leader and some servers exchange their messages. If it has not committed its log then, it
    /// gets time for a heartbeat: some leaders send entries only with that.
    fn replicate(&mut self, leader: NodeId, servers: &[NodeId], after: Option<u64>) {
        self.run(servers, after, Span::ZERO);
        let waits = self.turn.cluster.shown(leader).is_some_and(|shown| shown.commit < shown.last.index);
        if waits && self.turn.cluster.believes_to_lead(leader) {
            self.run(servers, after, self.heartbeat());
        }
    }

    /// A client sends an operation to a server. One that waits for no answer is preferred.
    fn send_request(&mut self, to: NodeId, is_read: bool) {
        let all = (0..self.turn.cluster.clients()).collect::<Vec<_>>();
        let idle = all
            .iter()
            .copied()
            .filter(|place| self.turn.cluster.client(*place).is_idle())
            .collect::<Vec<_>>();
        let Some(place) = self.pick(if idle.is_empty() { &all } else { &idle }) else { return };
        let client = self.turn.cluster.client(place).id();
        let command = self.turn.cluster.choose_operation(place, is_read);
        let before = self.turn.cluster.events();
        Steering::of(self.turn.cluster).apply_at_once(Action::Ask { client, command, to });
        self.run(&[to], Some(before), Span::ZERO);
    }

    fn hop(&mut self) {
        let Some((from, to, one)) = self.pick(&self.messages(false)) else { return };
        let messages = if self.percent(35) { self.on_link(from, to) } else { vec![one] };
        Steering::of(self.turn.cluster).deliver_each(messages);
        if self.percent(40) {
            let replies = self.on_link(to, from);
            Steering::of(self.turn.cluster).deliver_each(replies);
        }
    }

    fn hold(&mut self) {
        if self.percent(50)
            && let Some((.., message)) = self.pick(&self.messages(true))
        {
            _ = self.turn.cluster.apply(Action::Release(message));
            return Steering::of(self.turn.cluster).deliver_or_lose(message);
        }
        let Some((from, to, _)) = self.pick(&self.messages(false)) else { return };
        let repeats = 0 < self.turn.cluster.options().network.duplicate_permille;
        for message in self.on_link(from, to) {
            if repeats {
                _ = self.turn.cluster.apply(Action::Duplicate(message));
            }
            self.inject(FaultKind::Hold, Action::Hold(message));
        }
    }

    fn read(&mut self) {
        let server = self.claimant();
        let before = self.turn.cluster.events();
        self.send_request(server, true);
        for (_, to, message) in self.messages(false) {
            if to == server && self.percent(30) {
                Steering::of(self.turn.cluster).deliver_or_lose(message);
            }
        }
        // It hears some of those that know of no later term.
        let term = |id| self.turn.cluster.shown(id).map(|shown| shown.term);
        let mut unaware = self.servers(|id| term(id) <= term(server));
        unaware.retain(|id| *id == server || self.percent(75));
        self.run(&unaware, Some(before), Span::ZERO);
    }

    fn change(&mut self) {
        let server = if self.percent(75) { self.leader() } else { self.claimant() };
        let before = self.turn.cluster.events();
        for _ in 0..CHANGE_ATTEMPTS {
            let change = members::choose_change(server, self.turn.cluster, self.turn.choices);
            let Some(change) = change else { continue };
            let control = Control::Change(change.clone());
            if self.inject(FaultKind::Change, Action::Order { server, control }) {
                self.turn.operator.note_joining(&change, self.turn.cluster);
                self.turn.operator.note_change(self.turn.cluster);
                break;
            }
        }
        // One more server hears the leader. It may be the one that joins.
        let other = self.any_server();
        if !self.terms.group.contains(&other) {
            self.terms.group.push(other);
        }
        if self.percent(40) {
            self.run(&self.servers(|id| id == server || id == other), Some(before), Span::ZERO);
        }
    }

    fn restart(&mut self, kind: FaultKind, end: impl Fn(NodeId) -> Action) {
        // Only a disk that stalls has anything to lose.
        let server = self.terms.stalled.take().unwrap_or_else(|| self.leader_or_any());
        self.inject(kind, end(server));
        _ = self.turn.undo(Action::Start(server));
        self.turn.cluster.settle_moment();
    }

    fn stall(&mut self) {
        let action = match self.terms.stalled.take() {
            Some(server) => Action::Stall { server, after: NO_STALL },
            None => {
                let server = self.leader_or_any();
                self.terms.stalled = Some(server);
                Action::Stall { server, after: self.below(3) }
            }
        };
        Steering::of(self.turn.cluster).apply_at_once(action);
    }

    /// Carries out the action of a fault, and counts it. Returns whether it was done.
    fn inject(&mut self, kind: FaultKind, action: Action) -> bool {
        let is_done = !matches!(self.turn.inject(kind, action), None | Some(Effect::Refused(_)));
        self.turn.counters.of(kind).fired += u64::from(is_done);
        self.turn.cluster.settle_moment();
        is_done
    }
}
