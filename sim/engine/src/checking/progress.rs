//! Checks throughout a run that each server does what it has to do.
//!
//! A retry or the next election repairs many bugs before the recovery phase could notice them. So this check
//! keeps an [obligation](obligations) for each thing that a server owes, from the event that begins it until the
//! server fulfils it, something excuses it, or it is overdue:
//!
//! | obligation | begins when | is excused by |
//! |---|---|---|
//! | [commit](leader) | a quorum has acknowledged an entry of the leader's term | the end of the term, new members, a lost message |
//! | [answer](requests) | a request reaches a leader | the end of the term, a lost message |
//! | [campaign](elections) | a voter's election timer may have restarted | the next such event |
//! | [step down](leader) | a leader has last heard from a quorum | the next contact, new members |
//! | [resign](leader) | a leader has become a learner | new members |
//! | [take over](transfers) | `TimeoutNow` reaches a voter with the whole log | a later term, a lost message |
//! | [forward](leaderless) | a request reaches a server without a leader | the client's next request |
//!
//! The rules have these time limits:
//!
//! - `commit-prompt`: one tick and one more input, once the leader has also stored the entry.
//! - `acknowledged-committed`: two of the leader's heartbeats, or ten election timeouts if it sends none. At least
//!   two election timeouts if the leader may abandon a call (see `Visible::handled_messages`).
//!   If enforced, one tick.
//! - `stable-leader-answers`: about two election timeouts in which a quorum keeps replying, or four after a
//!   transfer. They count from the leader's first commit in its term.
//! - `voter-campaigns`: three election timeouts, for a voter with a non-empty log. The rule does not apply if
//!   followers normally wait for more than two, as in openraft.
//! - `learner-steps-down`: five election timeouts after the leader has applied the change, unless it has
//!   declared `removed_leader_stays`.
//! - `successor-campaigns`: two election timeouts without a later term.
//! - `leaderless-answers`: two election timeouts in which the server knows a leader again.
//! - `isolated-leader-steps-down`: five election timeouts.
//!
//! A reply to a retry counts only if it comes from the same server. `only-voters-campaign` excuses a server that
//! gets `TimeoutNow` from a leader which counts it as a voter.
//!
//! A crash excuses all obligations of its server. Three rules need no waiting, and are checked here because they
//! share the state: only voters campaign, [only leaders commit](commits), and a leader's indexes for its followers
//! are consistent.
//!
//! None of this state distinguishes the states of a [search](crate::exhaustive).

mod obligations;
mod transit;
mod leader;
mod requests;
mod elections;
mod transfers;
mod leaderless;
mod commits;

use std::mem;

use wavetank_process::{
    Description, LocalTime, MessageKind, Observation, Promise, Role,
    raft_core::{LogIndex, NodeId, Term},
};

use self::{
    leader::Office,
    leaderless::HeldRequest,
    obligations::{Duty, Obligation, Obligations},
    requests::Request,
    transfers::Successor,
    transit::Transit,
};
use super::{
    checks::{About, CheckCounters, Moment, ObservedServer, Overdue},
    facts::{Receipt, Rest},
    rules::Rule,
    servers::Settings,
};
use crate::environment::{client::Recorder, network::MessageId, time::Span};

/// A server that has carried out everything that an input has caused.
pub(super) struct Step<'a> {
    pub(super) server: &'a ObservedServer,
    pub(super) position: usize,
    pub(super) cluster: &'a [ObservedServer],
    pub(super) now: &'a Observation,
    /// The number of the event, as reports show it.
    pub(super) event: u64,
    pub(super) rest: &'a Rest<'a>,
    pub(super) settings: &'a Settings,
    pub(super) recorder: &'a dyn Recorder,
}

impl Step<'_> {
    /// Whether a leader that has lost its vote may continue to lead.
    fn may_lead_without_vote(&self) -> bool {
        self.server.semantics.removed_leader_stays || self.settings.removed_leader_stays
    }

    fn has_settled_members(&self) -> bool {
        has_settled_members(self.server, self.now)
    }
}

/// Whether all designs agree on the server's members, because its log has no change that is not applied.
fn has_settled_members(server: &ObservedServer, shown: &Observation) -> bool {
    let Observation { last, applied, .. } = *shown;
    let Some(log) = server.written() else {
        return last.index <= applied || !server.declared.members_change;
    };
    let last_change = log.changes.last_key_value().map_or(LogIndex(0), |(index, _)| *index);
    log.last() == last && last_change.max(log.base.index) <= applied
}

/// A rule that a server has broken.
#[derive(Clone)]
pub(super) struct Broken {
    pub(super) rule: &'static Rule,
    pub(super) message: String,
    pub(super) about: About,
}

/// A message that a process is handling.
#[derive(Clone)]
pub(super) struct Incoming {
    pub(super) from: NodeId,
    pub(super) message: Description,
    kind: MessageKind,
    /// See [`Receipt::is_discarded`].
    is_discarded: bool,
}

impl Incoming {
    /// Whether it is a reply to a leader that still waits for it.
    pub(super) fn is_read_reply(&self) -> bool {
        self.kind.is_reply_to_leader() && !self.is_discarded
    }
}

/// What is known about the running process of a server.
#[derive(Clone, Default)]
struct Watched {
    /// Its last step, and its state after it.
    moment: Moment,
    shown: Option<Observation>,
    /// The time from that step up to this reading of its clock counts against its obligations.
    awake_until: LocalTime,
    /// The message or the request that it is handling.
    message: Option<Incoming>,
    request: Option<Request>,
    /// Whether it has sent something with which it may restart its election timer.
    may_have_restarted_timer: bool,
    /// The last term in which a leader that counts it as a voter has told it to take over.
    transfer_target_in: Option<Term>,
    /// How many messages all servers had sent when it got the order that has made it a `successor`.
    urged_at_message: u64,
    successor: Option<Successor>,
    held: Option<HeldRequest>,
    /// Where its log ended when it last got a message as a leader.
    last_when_heard: LogIndex,
    /// Until its first step: whether the process before it has crashed in a step in which it may have committed.
    follows_unseen_commit: bool,
    office: Option<Office>,
}

impl Watched {
    /// Forgets the input of a step, and notes for how long the process will now be awake.
    #[inline]
    fn end_step(&mut self, step: &Step<'_>) {
        let awake_until = match &self.office {
            _ if step.rest.may_be_late => None,
            // A process that is paused, or whose clock jumps, may drop the ticks after its deadline.
            _ if step.rest.is_idle => Some(step.rest.deadline.unwrap_or(LocalTime(u64::MAX))),
            // A leader that sends heartbeats runs its timers, even if its disk is busy.
            Some(office) => step.rest.deadline.map(|deadline| deadline.min(office.beats_until(step))),
            None => None,
        };
        self.awake_until = awake_until.unwrap_or_default();
        self.message = None;
        self.request = None;
        self.may_have_restarted_timer = false;
    }
}

/// See the [module documentation](self).
#[derive(Clone, Default)]
pub(super) struct Progress {
    /// By the server's position.
    servers: Vec<Watched>,
    obligations: Obligations,
    transit: Transit,
    /// The highest index that any server has committed, or may have committed without showing it yet.
    possible_commit: LogIndex,
    /// What the present step has found. It is empty between two steps.
    broken: Vec<Broken>,
}

impl Progress {
    pub(super) fn of(servers: usize) -> Self {
        Self {
            servers: vec![Watched::default(); servers],
            obligations: Obligations::of(servers),
            ..Self::default()
        }
    }

    pub(super) fn counters(&self) -> CheckCounters {
        self.obligations.counters()
    }

    /// The message that the server at `position` has handled since its last step, unless it has refused that.
    pub(super) fn handled_message(&self, position: usize) -> Option<&Incoming> {
        self.servers[position].message.as_ref()
    }

    /// The moment at which the server at `position` finishes a step, when its clock shows this.
    #[inline]
    pub(super) fn moment(
        &self,
        position: usize,
        server: &ObservedServer,
        clock: LocalTime,
        event: u64,
    ) -> Moment {
        let Watched { moment: last_step, awake_until, .. } = &self.servers[position];
        let waited = server.clock.min(*awake_until).0.saturating_sub(last_step.clock.0);
        Moment {
            event,
            clock,
            awake: last_step.awake + Span(waited),
            inputs: server.inputs,
            messages: self.transit.sent(),
        }
    }

    /// The server at `position` is about to handle a message. Its next [step](Self::check) draws the conclusions.
    #[inline]
    pub(super) fn note_received(
        &mut self,
        position: usize,
        receipt: &Receipt<'_>,
        cluster: &[ObservedServer],
    ) {
        let Receipt { from, message, kind, is_discarded, .. } = *receipt;
        let server = &cluster[position];
        let watched = &mut self.servers[position];
        watched.message = Some(Incoming { from, message: message.clone(), kind, is_discarded });
        let has_chosen = |other: &ObservedServer| other.id == from && other.members().votes(server.id);
        if kind == MessageKind::TimeoutNow && cluster.iter().any(has_chosen) {
            watched.transfer_target_in = server.observation.map(|shown| shown.term.max(message.term));
            if watched.successor.is_none() {
                watched.urged_at_message = self.transit.sent();
            }
        }
    }

    /// The server at `position` sends a message.
    #[inline]
    pub(super) fn note_sent(
        &mut self,
        position: usize,
        to: NodeId,
        message: &Description,
        cluster: &[ObservedServer],
    ) {
        let server = &cluster[position];
        let watched = &mut self.servers[position];
        match &mut watched.office {
            Some(office) => office.note_sent(message, server),
            None => watched.may_have_restarted_timer |= elections::may_restart_timer_by_sending(message),
        }
        if watched.held.is_some() {
            watched.note_possible_forwarding(message);
        }
        self.note_forwarding(position, to, message, cluster);
        if let Promise::Holds { index } = message.promise
            && let Some(receiver) = cluster.iter().position(|other| other.id == to)
            && let Some(office) = &mut self.servers[receiver].office
        {
            office.note_addressed(index, message.term, server);
        }
    }

    #[cold]
    pub(super) fn note_crash(&mut self, position: usize, server: &ObservedServer) {
        let watched = &mut self.servers[position];
        *watched = Watched {
            moment: Moment { inputs: server.inputs, ..Moment::default() },
            follows_unseen_commit: watched.may_have_unseen_commit(server),
            ..Watched::default()
        };
        self.obligations.excuse_all_of(position, server.id);
    }

    /// A server has sent a message to another. It has no id if the network has dropped it.
    #[inline]
    pub(super) fn note_departure(&mut self, ends: [NodeId; 2], id: Option<MessageId>) {
        self.transit.add(ends, id);
    }

    /// A message reaches a server that is not paused.
    #[inline]
    pub(super) fn note_arrival(&mut self, id: MessageId) {
        self.transit.remove(id);
    }

    /// The server has refused the message that it is handling.
    pub(super) fn note_refused_message(&mut self, position: usize) {
        self.servers[position].message = None;
    }

    /// Begins and ends the obligations of a server, and returns the rules that it has broken, if any.
    #[inline]
    pub(super) fn check(&mut self, step: &Step<'_>) -> Option<Vec<Broken>> {
        let moment = self.moment(step.position, step.server, step.rest.clock, step.event);
        let watched = &mut self.servers[step.position];
        watched.moment = moment;
        let before = watched.shown.replace(*step.now);
        let before = before.as_ref();

        // A voter may get no input at all while it is silent, and this one may restart its timer. So that comes first.
        let is_silent = |it: &Obligation| matches!(it.duty, Duty::Campaign) && it.is_overdue(step, &moment);
        if watched.office.is_none() && self.obligations.has_overdue(step.position, is_silent) {
            self.accuse_all(is_silent, step, before);
        }

        let standing = |shown: &Observation| (shown.role, shown.term, shown.leader);
        if before.map(standing) != Some(standing(step.now)) {
            self.change_standing(step, before);
        }
        if step.now.role == Role::Leader {
            self.check_leader(step, before.unwrap_or(step.now));
            self.count_round(step);
            self.note_leaders_commit(step);
        } else {
            self.check_non_leader(step, before);
        }
        if let Some(follower) = before.filter(|before| before.role == Role::Follower)
            && step.now.role != Role::Follower
            // The target of a transfer may not have learned yet that it is a voter.
            && self.servers[step.position].transfer_target_in < Some(follower.term)
        {
            self.broken.extend(elections::check_candidate(step, follower));
        }

        let watched = &mut self.servers[step.position];
        watched.end_step(step);
        // A process that is hindered, or that has a timer due, is not accused yet.
        let can_act = step.rest.clock < watched.awake_until;
        let is_overdue = |obligation: &Obligation| obligation.is_overdue(step, &moment);
        if can_act && self.obligations.has_overdue(step.position, is_overdue) {
            self.accuse_all(is_overdue, step, before);
        }
        (!self.broken.is_empty()).then(|| mem::take(&mut self.broken))
    }

    /// A server has a new role, term or leader, which excuses all that it has owed.
    fn change_standing(&mut self, step: &Step<'_>, before: Option<&Observation>) {
        self.obligations.excuse_all_of(step.position, step.server.id);
        if before.is_none() {
            self.note_recovered_log(step);
        }
        let watched = &mut self.servers[step.position];
        if step.now.role == Role::Leader {
            watched.office = Some(Office::new(step, watched.moment));
            watched.held = None;
            watched.successor = None;
            return;
        }
        watched.office = None;
        if before.is_some_and(|before| before.role == Role::Leader) {
            // It may have committed more just before it stepped down.
            self.note_leaders_commit(step);
        }
    }

    #[inline]
    fn check_non_leader(&mut self, step: &Step<'_>, before: Option<&Observation>) {
        self.watch_election_timer(step, before);
        if self.is_first_commit(step.now.commit) {
            self.check_first_commit(step, before);
        }
        let Some(before) = before else { return };
        let watched = &mut self.servers[step.position];
        if watched.transfer_target_in == Some(step.now.term)
            && let Some(Incoming { from, message, .. }) = &watched.message
            && message.is_named(MessageKind::TimeoutNow)
        {
            let (from, term) = (*from, message.term);
            self.begin_succession(step, before, from, term);
        } else if let Some(request) = watched.request.take() {
            self.hold_request(step, before, request);
        }
        if let Some(successor) = self.servers[step.position].successor {
            self.watch_succession(step, successor);
        }
        if self.servers[step.position].held.is_some() {
            self.watch_held_request(step);
        }
    }

    /// Adds the obligations of a server that are overdue for the first time to `broken`.
    #[cold]
    fn accuse_all(
        &mut self,
        is_overdue: impl Fn(&Obligation) -> bool,
        step: &Step<'_>,
        before: Option<&Observation>,
    ) {
        for obligation in self.obligations.take_overdue(step.position, is_overdue) {
            let broken = self.accuse(&obligation, step, before);
            self.broken.extend(broken);
        }
    }

    /// Describes an obligation that is overdue, unless a closer look excuses it.
    #[cold]
    fn accuse(
        &mut self,
        obligation: &Obligation,
        step: &Step<'_>,
        before: Option<&Observation>,
    ) -> Option<Broken> {
        // A message without a description may be any of those that fulfil or excuse an obligation.
        if step.cluster.iter().any(|server| server.is_mute) {
            return None;
        }
        let Broken { rule, message, about } = match &obligation.duty {
            Duty::Commit(index, None) => self.late_commit(step, *index, obligation.began)?,
            Duty::Commit(index, Some(late)) => self.missing_commit(step, *index, late)?,
            Duty::StepDown => self.deaf_leader(step, obligation.began)?,
            Duty::Resign => leader::leading_learner(step),
            Duty::Answer(request) => request.unanswered(step),
            Duty::Campaign => elections::silent_voter(step, before?),
        };
        let message = format!("{message}. {}", obligation.age(&self.servers[step.position].moment));
        // The leader owes the answer to a forwarded read, but the client waits for the server that it has asked.
        let server =
            if let Duty::Answer(request) = &obligation.duty { request.server } else { obligation.server };
        let overdue = Some(Box::new(Overdue { server, since_event: obligation.began.event }));
        Some(Broken { rule, message, about: About { overdue, ..about } })
    }
}
