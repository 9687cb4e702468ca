//! What a leader owes because of what it has heard, or has not heard, from its followers.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use litemap::LiteMap;
use wavetank_process::{
    Acknowledgement, Description, FollowerProgress, LocalTime, MessageKind, Observation, Promise,
    raft_core::{ConfChange, LogIndex, MemberChange, NodeId, Term},
};

use super::{
    Broken, Incoming, Progress, Step, Watched,
    obligations::{DEAF_TIMEOUTS, Duty, Late},
};
use crate::checking::{
    audit::DurableState,
    checks::{About, Fact, Moment, ObservedServer, has_inferred_messages},
    members::{Members, listed},
    rules::{self, Rule},
};

/// How many half election timeouts an [`Office`] looks back. A remote call may time out only after ten timeouts.
const HALVES_KEPT: usize = 24;

/// What a leader has learned in its term.
#[derive(Clone)]
pub(super) struct Office {
    /// Whether a reply has had a later term.
    is_superseded: bool,
    /// An entry of its term, usually the first.
    pub(super) own_entry: Option<LogIndex>,
    /// The highest index at which a follower has named an entry of another term, in an
    /// [`Acknowledgement::OwnLog`]. The leader may have a different entry there.
    foreign_entry: LogIndex,
    members: Arc<Members>,
    members_changed_at: Option<LocalTime>,
    /// Whether it is a learner among these members. A lookup at each step would be slow.
    is_learner: bool,
    pub(super) followers: LiteMap<NodeId, Follower>,
    /// When its present [round](super::requests) began, and where its log ended then.
    pub(super) round: (Moment, LogIndex),
    /// The same for moments that are half an election timeout apart, the oldest first.
    past: VecDeque<(Moment, LogIndex)>,
    last_heartbeat: LocalTime,
    /// Whether it has sent something that may be a heartbeat since its last step.
    has_sent_heartbeat: bool,
    /// Since when it has sent heartbeats at least twice in an election timeout.
    beats_since: LocalTime,
}

/// What a leader has learned from one server, since its members last changed.
#[derive(Clone, Copy, Default)]
pub(super) struct Follower {
    acknowledged: LogIndex,
    /// The last input that was a rejection, or a reply that the leader may not have read.
    doubtful: Option<u64>,
    /// Whether it has replied in the present round.
    pub(super) has_replied: bool,
    /// The match index that the leader has last reported, and in which event.
    reported: (LogIndex, u64),
}

impl Office {
    pub(super) fn new(step: &Step<'_>, now: Moment) -> Self {
        Self {
            is_learner: is_learner(step.server),
            is_superseded: false,
            own_entry: None,
            foreign_entry: LogIndex(0),
            members: Arc::clone(step.server.shared_members()),
            members_changed_at: None,
            followers: LiteMap::new(),
            round: (now, step.now.last.index),
            past: VecDeque::from([(now, LogIndex(0))]),
            last_heartbeat: now.clock,
            has_sent_heartbeat: false,
            beats_since: now.clock,
        }
    }

    pub(super) fn note_sent(&mut self, message: &Description, leader: &ObservedServer) {
        // Most Rafts send `AppendEntries` without entries instead.
        if message.is_named(MessageKind::Heartbeat) || message.is_named(MessageKind::AppendEntries) {
            self.has_sent_heartbeat = true;
            if self.last_heartbeat.after(leader.election_timeout.0 / 2) <= leader.clock {
                self.beats_since = leader.clock;
            }
            self.last_heartbeat = leader.clock;
        }
    }

    /// Notes what a follower acknowledges to this leader. When that arrives, the follower may have other entries.
    pub(super) fn note_addressed(&mut self, index: LogIndex, term: Term, follower: &ObservedServer) {
        let named_term = || follower.durable()?.term_at(index);
        if follower.semantics.acknowledgement == Acknowledgement::OwnLog && named_term() != Some(term) {
            self.foreign_entry = self.foreign_entry.max(index);
        }
    }

    /// Until when its last heartbeat shows that it runs.
    pub(super) fn beats_until(&self, step: &Step<'_>) -> LocalTime {
        self.last_heartbeat.after(step.server.election_timeout.0 / 2)
    }

    fn note_received(&mut self, incoming: &Incoming, step: &Step<'_>, now: Moment) {
        let Incoming { from, message, kind, .. } = incoming;
        let follower = self.followers.entry(*from).or_default();
        let is_reply = message.term == step.now.term && incoming.is_read_reply();
        follower.has_replied |= is_reply;
        self.is_superseded |= is_later_reply(message, step.now.term);
        match message.promise {
            Promise::Holds { index } if is_reply && self.foreign_entry < index => {
                follower.acknowledged = follower.acknowledged.max(index);
            }
            _ if *kind == MessageKind::AppendEntriesReply => follower.doubtful = Some(now.inputs),
            _ => (),
        }
        // The timer may have ended the call before the process read this reply.
        if step.server.is_timer_due() {
            follower.doubtful = Some(now.inputs);
        }
    }

    /// The leader has other members, so what they have acknowledged no longer counts.
    fn change_members(&mut self, step: &Step<'_>, before: &Observation) {
        self.members = Arc::clone(step.server.shared_members());
        self.members_changed_at = Some(step.rest.clock);
        self.is_learner = is_learner(step.server);
        // A server may be removed and added again in one event.
        let stays = |other| step.server.in_force(before, step.now).all(|members| members.contains(other));
        for (other, follower) in self.followers.iter_mut() {
            let reported = if stays(*other) { follower.reported } else { Default::default() };
            *follower = Follower { reported, ..Follower::default() };
        }
    }

    /// The lowest index that the leader may commit next, which must be of its own term.
    fn next_to_commit(&self, step: &Step<'_>) -> Option<LogIndex> {
        Some(self.own_entry?.max(step.now.commit.next()))
    }

    fn note_time(&mut self, step: &Step<'_>, now: Moment) {
        let half = step.server.election_timeout.0 / 2;
        if self.past.back().is_none_or(|(then, _)| then.clock.after(half) <= now.clock) {
            if HALVES_KEPT < self.past.len() {
                self.past.pop_front();
            }
            self.past.push_back((now, step.now.last.index));
        }
    }

    /// The next entry that the leader can commit, if it has not.
    fn uncommitted(&self, step: &Step<'_>) -> Option<LogIndex> {
        let index = self.next_to_commit(step)?;
        // Some leaders commit only what they have stored themselves.
        let stored = step.server.durable().map_or(step.now.last, |log| log.last());
        let holds =
            |id| id == step.server.id || self.followers.get(&id).is_some_and(|it| index <= it.acknowledged);
        let is_stored = stored.term == step.now.term && index <= stored.index;
        // A leader that has lost its vote is about to step down, and may leave the rest to its successor.
        let is_owed = is_stored && self.members.votes(step.server.id);
        (is_owed && self.members.is_quorum(holds) && step.has_settled_members()).then_some(index)
    }

    /// Whether the leader may have committed more than it shows.
    pub(super) fn may_hide_commit(&self, step: &Step<'_>) -> bool {
        // While its members change, its quorum is unknown.
        if !step.has_settled_members() {
            return true;
        }
        let Some(index) = self.next_to_commit(step) else { return false };
        let may_hold = |follower: &Follower| {
            // Some adapters do not describe what a reply acknowledges.
            let is_unknown = follower.acknowledged == LogIndex(0) && follower.doubtful.is_some();
            index <= follower.acknowledged || is_unknown
        };
        let agrees = |id| id == step.server.id || self.followers.get(&id).is_some_and(may_hold);
        self.members.is_commit_quorum(step.server.declared.setup.commit_quorum, agrees)
    }

    /// The rule that the leader breaks by staying without a quorum. The narrow one is only for a leader with frequent
    /// heartbeats. Known failures have either name.
    fn rule_for_deafness(&self, step: &Step<'_>) -> &'static Rule {
        let narrow = step.server.stance(rules::DEAF_LEADER_STEPS_DOWN);
        let wide = step.server.stance(rules::ISOLATED_LEADER_STEPS_DOWN);
        let deafness = step.server.election_timeout * DEAF_TIMEOUTS;
        let has_beaten =
            self.beats_since.after(deafness.0) < step.rest.clock && step.rest.clock < self.beats_until(step);
        let prefers_wide = wide.is_enforced && !narrow.has_stricter_form;
        if narrow.is_enforced || has_beaten && !prefers_wide {
            rules::DEAF_LEADER_STEPS_DOWN
        } else {
            rules::ISOLATED_LEADER_STEPS_DOWN
        }
    }

    /// Whether a report is consistent, and has the same match index as the last one.
    fn knows(&self, report: &FollowerProgress) -> bool {
        // There are too few followers for a binary search to pay.
        let follower = self.followers.iter().find(|(id, _)| **id == report.to);
        let before = follower.map_or(LogIndex(0), |(_, follower)| follower.reported.0);
        before == report.matched && report.next.is_none_or(|next| report.matched < next)
    }

    /// Checks the indexes that the leader reports for its members.
    fn check_reports(&mut self, step: &Step<'_>, before: &Observation, broken: &mut Vec<Broken>) {
        let may_have_left = leavers(step, before);
        for report in step.rest.followers.iter().filter(|report| report.to != step.server.id) {
            let is_new = may_have_left(report.to);
            if (!is_new && self.knows(report)) || !self.members.contains(report.to) {
                continue;
            }
            if is_new {
                self.followers.entry(report.to).or_default().reported = Default::default();
            } else if let Some(found) = self.check_indexes(report, step) {
                broken.push(found);
            }
        }
    }

    /// Compares what the leader reports about a follower with its last report.
    fn check_indexes(&mut self, report: &FollowerProgress, step: &Step<'_>) -> Option<Broken> {
        let FollowerProgress { to, matched, next } = *report;
        let (leader, term) = (step.server.id, step.now.term);
        let (before, event) = self.followers.get(&to).map(|follower| follower.reported).unwrap_or_default();
        let (rule, wrong) = match next {
            Some(next) if next <= matched => (
                rules::NEXT_ABOVE_MATCH,
                format!("a next index of {next}, which is not above its match index {matched}"),
            ),
            _ if matched < before => (
                rules::MATCH_KEPT,
                format!("a match index of {matched}, but it was {before} at event {event}"),
            ),
            _ if before < matched => {
                self.followers.entry(to).or_default().reported = (matched, step.event);
                return None;
            }
            _ => return None,
        };
        // One decrease breaks the rule once.
        self.followers.entry(to).or_default().reported = (matched, step.event);
        let message = format!("{leader}, the leader of {term}, reports that {to} has {wrong}");
        Some(Broken { rule, message, about: About::default().servers([to]).indexes([matched]) })
    }
}

fn is_learner(server: &ObservedServer) -> bool {
    server.members().contains(server.id) && !server.members().votes(server.id)
}

fn is_later_reply(message: &Description, term: Term) -> bool {
    term < message.term && message.known_kind().is_reply_to_leader()
}

/// Tells whether a follower may have been removed and added again since the leader's last step, even by a single
/// change.
fn leavers(step: &Step<'_>, before: &Observation) -> impl Fn(NodeId) -> bool {
    let is_whole = |log: &&DurableState| log.last() == step.now.last && log.base.index <= before.applied;
    let log = step.server.written().filter(is_whole);
    let last_change = log.and_then(|log| log.changes.last_key_value());
    let has_new_changes = last_change.is_some_and(|(index, _)| before.applied < *index);
    move |follower| {
        let Some(log) = log else { return step.server.declared.members_change };
        let removes =
            |(_, change): (_, &ConfChange)| change.changes.contains(&MemberChange::Remove(follower));
        has_new_changes && log.changes.range(before.applied.next()..).any(removes)
    }
}

impl Progress {
    /// Begins and ends a leader's obligations to commit and to step down, and checks the indexes that it reports.
    pub(super) fn check_leader(&mut self, step: &Step<'_>, before: &Observation) {
        let (id, now) = (step.server.id, step.now);
        let watched = &mut self.servers[step.position];
        let Some(office) = &mut watched.office else { return };
        if now.last.term == now.term {
            office.own_entry.get_or_insert(now.last.index);
        }
        office.note_time(step, watched.moment);
        if let Some(incoming) = &watched.message {
            office.note_received(incoming, step, watched.moment);
        } else if step.server.is_timer_due() && office.has_sent_heartbeat {
            let commits =
                self.obligations.of_server(step.position).filter(|it| matches!(it.duty, Duty::Commit(..)));
            commits.for_each(|commit| commit.rounds += 1);
        }
        office.has_sent_heartbeat = false;
        self.obligations
            .fulfil(step.position, |duty| matches!(duty, Duty::Commit(index, _) if *index <= now.commit));
        let members = step.server.shared_members();
        if !Arc::ptr_eq(members, &office.members) {
            office.change_members(step, before);
            self.obligations.excuse(step.position, |duty| {
                matches!(duty, Duty::Commit(..) | Duty::StepDown | Duty::Resign)
            });
        }
        if office.is_learner
            && !step.may_lead_without_vote()
            && step.has_settled_members()
            && !self.obligations.has(step.position, |duty| matches!(duty, Duty::Resign))
        {
            self.obligations.begin(step.position, id, Duty::Resign, watched.moment);
        }

        if step.rest.is_idle
            && let Some(index) = office.uncommitted(step)
            && !self.obligations.has(step.position, |duty| matches!(duty, Duty::Commit(..)))
        {
            self.obligations.begin(step.position, id, Duty::Commit(index, None), watched.moment);
        }
        if step.server.checks_quorum
            && !self.obligations.has(step.position, |duty| matches!(duty, Duty::StepDown))
            && members.votes(id)
        {
            self.obligations.begin(step.position, id, Duty::StepDown, watched.moment);
        }
        if !step.rest.followers.is_empty() {
            office.check_reports(step, before, &mut self.broken);
        }
    }

    /// Whether this fact shows a leader that steps down within its term, for a reason that `StepDown` cannot see. A
    /// leader that declares `steps_down_as_etcd` has no such reason.
    pub(in crate::checking) fn excuses_step_down(
        &self,
        fact: &Fact<'_>,
        position: usize,
        server: &ObservedServer,
    ) -> bool {
        let stays_in_term = matches!(fact, Fact::Observed { before, now } if before.term == now.term);
        stays_in_term && !server.semantics.steps_down_as_etcd && self.may_step_down(position, server)
    }

    /// Whether this server leads, and may have a reason to step down although replies arrive. A leader with remote
    /// calls discards a reply that comes late, or after an earlier call has failed. Some leaders step down for a later
    /// term without entering it.
    fn may_step_down(&self, position: usize, server: &ObservedServer) -> bool {
        let Watched { office: Some(office), shown: Some(shown), message, .. } = &self.servers[position]
        else {
            return false;
        };
        if office.is_superseded || message.as_ref().is_some_and(|it| is_later_reply(&it.message, shown.term))
        {
            return true;
        }
        let Some(((long_ago, _), (lately, _))) = office.past.front().zip(office.past.back()) else {
            return false;
        };
        let is_recent = |time: LocalTime| server.clock < time.after(server.election_timeout.0 * 2);
        // With new members it may count anew, so the time until their first replies is like a silence.
        let half_timeout = server.election_timeout.0 / 2;
        if office.members_changed_at.is_some_and(|changed| is_recent(changed.after(half_timeout))) {
            return true;
        }
        let is_undisturbed = |other: NodeId| {
            let was_silent =
                server.contacts.follower(other).and_then(|it| it.silence_end).is_some_and(is_recent);
            !was_silent
                && self.transit.has_delivered([server.id, other], &(long_ago.messages..lately.messages))
        };
        !office.members.is_quorum(|other| other == server.id || is_undisturbed(other))
    }

    /// Describes a leader that has not heard from a quorum since `began`. If it has, its obligation begins again
    /// at that contact. To find this out after each message would be slow.
    pub(super) fn deaf_leader(&mut self, step: &Step<'_>, began: Moment) -> Option<Broken> {
        let (server, id) = (step.server, step.server.id);
        let Some(office) = &self.servers[step.position].office else { return None };
        let is_contact = |moment: &Moment| {
            let last_heard = |other| server.contacts.follower(other).map(|it| it.sign_of_life.inputs);
            let is_heard = |other| other == id || Some(moment.inputs) <= last_heard(other);
            began.inputs < moment.inputs
                && office.members.is_commit_quorum(server.declared.setup.commit_quorum, is_heard)
        };
        let signs_of_life = server.contacts.followers().iter().map(|it| it.sign_of_life);
        // A lone voter is always in contact with itself.
        let moments = signs_of_life.chain([self.servers[step.position].moment]);
        let contact = moments.filter(is_contact).max_by_key(|moment| moment.inputs);
        // It stays in force either way, since a leader that breaks the wide rule may break the narrow one later.
        self.obligations.excuse(step.position, |duty| matches!(duty, Duty::StepDown));
        self.obligations.begin(step.position, id, Duty::StepDown, contact.unwrap_or(began));
        if contact.is_some() {
            return None;
        }
        Some(Broken {
            rule: office.rule_for_deafness(step),
            message: format!(
                "{id} is still the leader of {}, although it has not heard from a majority of {} for \
                 {DEAF_TIMEOUTS} election timeouts",
                step.now.term, office.members
            ),
            about: About::default(),
        })
    }

    /// Describes a leader that has not committed an entry that it can commit. A leader with remote calls may
    /// not read a reply if the call has timed out, or if an earlier call to that follower has failed. So only
    /// prompt acknowledgements on an undisturbed link count.
    pub(super) fn late_commit(&mut self, step: &Step<'_>, index: LogIndex, began: Moment) -> Option<Broken> {
        let id = step.server.id;
        let office = self.servers[step.position].office.as_ref()?;
        let (long_ago, _) = office.past.front()?;
        let (lately, last_then) = office.past.iter().nth_back(1).or(office.past.back())?;
        let has_acknowledged = |(other, follower): &(&NodeId, &Follower)| {
            index <= follower.acknowledged
                && follower.doubtful < Some(lately.inputs)
                && self.transit.has_delivered([id, **other], &(long_ago.messages..began.messages))
        };
        let followers = office.followers.iter().filter(has_acknowledged).map(|(other, _)| *other);
        let holders = BTreeSet::from_iter(followers.chain([id]));
        if index <= *last_then || !office.members.is_quorum(|other| holders.contains(&other)) {
            return None;
        }
        // An inferred acknowledgement does not prove that the leader knows of the entry.
        let is_certain = !step.cluster.iter().any(|server| server.has_inferred_messages);
        // If the rule for a missing commit is enforced by its name, a late one breaks it too.
        if step.server.stance(rules::ACKNOWLEDGED_COMMITTED).is_enforced && is_certain {
            return Some(uncommitted(rules::ACKNOWLEDGED_COMMITTED, step, index, &holders));
        }
        let broken = uncommitted(rules::COMMIT_PROMPT, step, index, &holders);
        // The leader may yet commit at a heartbeat.
        let late = Late { holders, messages: long_ago.messages..self.transit.sent() };
        for commit in
            self.obligations.of_server(step.position).filter(|it| matches!(it.duty, Duty::Commit(..)))
        {
            commit.duty = Duty::Commit(index, Some(Box::new(late.clone())));
            commit.is_waived = false;
        }
        is_certain.then_some(broken)
    }

    /// Describes a leader whose heartbeats have passed without a commit that was late already. By now it shows
    /// whether an earlier message was lost, and may have held up the acknowledgements behind it.
    pub(super) fn missing_commit(&self, step: &Step<'_>, index: LogIndex, late: &Late) -> Option<Broken> {
        let id = step.server.id;
        let office = self.servers[step.position].office.as_ref()?;
        let is_undisturbed = |other: &NodeId| {
            // An inferred acknowledgement may be a reply that is followed by the real one.
            let is_inferred = has_inferred_messages(*other, step.cluster);
            let (round, _) = office.round;
            let end = if is_inferred { round.messages.max(late.messages.end) } else { late.messages.end };
            self.transit.has_delivered([id, *other], &(late.messages.start..end))
        };
        let holders = BTreeSet::from_iter(late.holders.iter().copied().filter(is_undisturbed));
        let is_owed = office.members.is_quorum(|other| holders.contains(&other));
        is_owed.then(|| uncommitted(rules::ACKNOWLEDGED_COMMITTED, step, index, &holders))
    }
}

/// Describes a leader that has been demoted, and has not stepped down.
pub(super) fn leading_learner(step: &Step<'_>) -> Broken {
    let message = format!(
        "{} is still the leader of {}, although it has applied the change that makes it a learner of {}",
        step.server.id,
        step.now.term,
        step.server.members()
    );
    let remedy = "if the library leaves it to the application to stop such a leader, declare \
                  `removed_leader_stays` in `semantics`";
    Broken {
        rule: rules::LEARNER_STEPS_DOWN,
        message,
        about: About { remedy: Some(remedy.into()), ..About::default() },
    }
}

/// Describes a leader that has not committed an entry, although these servers hold it.
fn uncommitted(rule: &'static Rule, step: &Step<'_>, index: LogIndex, holders: &BTreeSet<NodeId>) -> Broken {
    let message = format!(
        "{}, the leader of {}, has not committed its entry at index {index}, although it knows that {} hold it, \
         which is a majority of {}",
        step.server.id,
        step.now.term,
        listed(holders),
        step.server.members()
    );
    Broken { rule, message, about: About::default().servers(holders.iter().copied()).indexes([index]) }
}
