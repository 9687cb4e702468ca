//! Checks the Raft groups of a service, from the [facts](RaftFact) that its servers report.
//!
//! The simulator cannot read a service's disk or messages. So each `Member` rebuilds a log from the facts, and
//! the four checks of Figure 3 read that log as they read a library's. Promises are checked without knowing any
//! file format: a promise may only arrive once a write after the promised change is durable.
//!
//! Raft guarantees nothing once a member has lost its state. If a member was allowed to lose it, the group becomes
//! *exempt*: its members are no longer compared, and only the rules about a single member remain.

mod log;
mod breach;
mod configuration;
mod member;
mod past;
mod states;
mod acquaintance;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId, Term},
    service::{RaftFact, ReportedEntry, ReportedMembers, ReportedPromise},
};

use self::{acquaintance::Acquaintances, configuration::Configuration, member::Member};
pub(crate) use self::{
    breach::Loss,
    member::Moment,
    states::{Disagreement, ReportedStates},
};
use super::{
    BuiltIn, ElectionSafety, Fact, Finding, LeaderCompleteness, LogMatching, ObservedServer,
    StateMachineSafety,
};
use crate::checking::{
    members::Members,
    names,
    rules::{self, Rule},
};

/// A member may take this many election timeouts to apply a membership change that it has reported as committed.
const TIMEOUTS_TO_APPLY: u32 = 2;

/// Something that facts can disprove.
#[derive(Debug)]
pub struct Property {
    pub check: &'static str,
    /// The rule that allows a service to break it.
    pub rule: Option<&'static Rule>,
    /// Counts the facts that could have disproved it.
    pub counter: &'static str,
    pub claim: &'static str,
    /// Why a run may not have exercised it.
    pub lack: &'static str,
}

macro_rules! properties {
    ($($name:ident: $check:ident, $rule:expr, $counter:literal, $claim:literal, $lack:literal;)+) => {
        $(pub const $name: &Property =
            &Property { check: names::$check, rule: $rule, counter: $counter, claim: $claim, lack: $lack };)+
        pub const PROPERTIES: &[&Property] = &[$($name),+];
    };
}

properties! {
    ONE_LEADER: ELECTION_SAFETY, None, "facts_elections", "election safety", "no group had a second election";
    LOGS_MATCH: LOG_MATCHING, None, "facts_entries", "log matching", "no two members reported the same entry";
    LEADER_COMPLETE: LEADER_COMPLETENESS, None, "facts_successors", "leader completeness", "no election followed a commit";
    COMMITS_AGREE: STATE_MACHINE_SAFETY, None, "facts_commits", "equal commits", "no two members committed one index";
    SYNCED: PROMISES, Some(rules::WRITTEN_BEFORE_SENT), "facts_promises", "syncs before promises", "no promise arrived from a disk";
    PROMISE_KEPT: PROMISES, Some(rules::PROMISE_KEPT), "facts_restarts", "promises across restarts", "no restart followed a promise";
    TERM_KEPT: MONOTONIC, Some(rules::TERM_KEPT), "facts_terms", "terms never fall", "no term changed";
    VOTE_KEPT: MONOTONIC, Some(rules::VOTE_KEPT), "facts_votes", "votes are kept", "no promised vote arrived";
    COMMITTED_KEPT: MONOTONIC, Some(rules::COMMITTED_KEPT), "facts_removals", "committed entries are kept", "no entry was removed";
    CONTIGUOUS: MONOTONIC, Some(rules::LOG_CONTIGUOUS), "facts_appends", "logs without gaps", "no entry was appended";
    MEMBERS_AGREE: MEMBERSHIP, Some(rules::MEMBERS_AGREE), "facts_members", "equal configurations", "no two servers reported their members for one index";
}

/// What the checks have concluded from one fact.
#[derive(Clone, Default)]
pub(crate) struct Conclusions {
    pub(crate) findings: Vec<(&'static Property, Finding)>,
    /// Whether a promise has arrived that no member has reported.
    pub(crate) has_unknown_promise: bool,
}

impl Conclusions {
    fn add(&mut self, property: &'static Property, finding: Finding) {
        self.findings.push((property, finding));
    }
}

/// The server that reports a fact.
pub(crate) struct Reporter<'r> {
    pub(crate) server: NodeId,
    pub(crate) moment: Moment,
    pub(crate) uptime: Duration,
    pub(crate) election_timeout: Duration,
    /// Whether the service keeps all its groups in memory.
    pub(crate) in_memory: bool,
    /// Whether the service declares that it may lose what it has not synced.
    pub(crate) may_lose_state: bool,
    /// Returns why a change on a server cannot be durable yet, or `None` if it may be.
    pub(crate) lack: &'r dyn Fn(NodeId, Moment) -> Option<Loss>,
}

/// See the [module documentation](self).
#[derive(Clone, Default)]
pub(crate) struct Group {
    members: Vec<Member>,
    /// How the checks of Figure 3 see each member, in the same order.
    observed: Vec<ObservedServer>,
    checks: (ElectionSafety, LogMatching, LeaderCompleteness, StateMachineSafety),
    /// Each committed entry, with the term of the first member that has committed it.
    committed: BTreeMap<LogIndex, (EntryId, Term)>,
    /// The configuration at some applied indexes, and the first server that had it there.
    configurations: BTreeMap<LogIndex, (Arc<ReportedMembers>, NodeId)>,
    acquaintances: Acquaintances,
    /// Collects the conclusions from the fact that is being checked.
    conclusions: Conclusions,
    is_exempt: bool,
    /// The checks keep a record for every index up to this one.
    highest_index: LogIndex,
}

impl Group {
    /// Returns `None` if the reporting process has not said how its member started.
    pub(crate) fn check(&mut self, fact: &RaftFact, reporter: &Reporter<'_>) -> Option<Conclusions> {
        let position = self.members.iter().position(|member| member.server == reporter.server);
        match (fact, position) {
            (RaftFact::Started { .. }, known) => self.start(fact, known, reporter),
            // A server may clean up a group that it has not started.
            (RaftFact::Deleted {}, _) => self.excuse(reporter.server),
            // Its threads may continue for a moment, but nothing that they do is stored.
            (_, Some(position)) if self.members[position].is_deleted => (),
            (_, Some(position)) if self.members[position].is_running => self.follow(fact, position, reporter),
            _ => return None,
        }
        Some(std::mem::take(&mut self.conclusions))
    }

    /// Whether its members are no longer compared.
    pub(crate) fn is_exempt(&self) -> bool {
        self.is_exempt
    }

    pub(crate) fn highest_index(&self) -> LogIndex {
        self.highest_index
    }

    /// Returns for how many new indexes the checks will have to keep a record.
    pub(crate) fn note_indexes(&mut self, fact: &RaftFact) -> u64 {
        let before = self.highest_index;
        self.highest_index = before.max(fact.indexes().1);
        self.highest_index.0 - before.0
    }

    /// This server reports a fact that cannot be trusted.
    pub(crate) fn note_untrusted(&mut self, server: NodeId) {
        self.is_exempt = true;
        self.excuse(server);
    }

    /// The process of this server has ended.
    pub(crate) fn stop(&mut self, server: NodeId) {
        self.members.iter_mut().filter(|member| member.server == server).for_each(|it| it.is_running = false);
    }

    /// This server has lost power, and so its page cache.
    pub(crate) fn note_power_loss(&mut self, server: NodeId) {
        self.members
            .iter_mut()
            .filter(|member| member.server == server)
            .for_each(|it| it.has_lost_power = true);
    }

    /// This server's state is deleted or damaged, so its promises no longer bind it.
    pub(crate) fn excuse(&mut self, server: NodeId) {
        self.members.iter_mut().filter(|member| member.server == server).for_each(|it| it.is_deleted = true);
    }

    /// `known` is the position of the server's previous member, if it had one.
    fn start(&mut self, fact: &RaftFact, mut known: Option<usize>, reporter: &Reporter<'_>) {
        let RaftFact::Started { id, term, vote, snapshot, entries, in_memory } = fact else { return };
        // The name of a deleted group may be used again.
        if self.members.iter().all(|member| member.is_deleted) {
            *self = Self { highest_index: self.highest_index, ..Self::default() };
            known = None;
        }
        if let Some(position) = known {
            self.complete_snapshot(*snapshot, position, reporter.moment);
        }
        let mut fresh = Member::new(reporter.server, id, *in_memory || reporter.in_memory, *term, vote);
        fresh.configuration = Configuration::at_start(self.highest_index);
        let position = known.unwrap_or(self.members.len());
        if known.is_none() {
            self.members.push(fresh.clone());
            self.observed.push(ObservedServer::new(reporter.server, &Arc::new(Members::default())));
        }
        let old_log = log::restart(&mut self.observed[position], *snapshot);
        let log = log::of(&mut self.observed[position]);
        for entry in entries.iter().filter(|entry| snapshot.index < entry.index) {
            self.is_exempt |= !log::append(log, entry, reporter.server, &mut self.conclusions);
        }

        let before = std::mem::replace(&mut self.members[position], fresh);
        // A new id means a new member. If the old member was deleted, the whole group may have been recreated.
        self.is_exempt |= before.is_deleted && before.id != *id;
        if known.is_some() && before.id == *id {
            let member = &mut self.members[position];
            let has_lost = member.has_less_than(&before) || !log::has(log, old_log.last());
            let may_lose = before.is_deleted || before.in_memory || reporter.may_lose_state;
            self.is_exempt |= has_lost && may_lose;
            member.has_past = before.has_past || before.is_deleted || before.in_memory;
            if !before.is_deleted && !before.in_memory {
                self.conclusions.add(PROMISE_KEPT, member.inherit(before, log));
            }
        }
        let now = self.observation(position, Role::Follower, LogIndex(0));
        self.observed[position].observation = Some(now);
        for fact in
            [Fact::Crashed, Fact::Wrote { kept: Some(LogIndex(0)) }, Fact::Recovered { now: &now, log: None }]
        {
            self.compare(&fact, position);
        }
    }

    /// A process may end after it has stored a received snapshot, and before it reports that. The snapshot has then
    /// replaced the entries that conflict with it.
    fn complete_snapshot(&mut self, recovered: EntryId, position: usize, moment: Moment) {
        let member = &self.members[position];
        let was_begun = member.begun_snapshot.is_some_and(|(begun, _)| begun == recovered);
        let is_unreported = log::of(&mut self.observed[position]).base.index < recovered.index;
        if was_begun && is_unreported && !member.is_deleted {
            self.install(recovered, position, moment);
        }
    }

    /// Applies a fact about a running member.
    fn follow(&mut self, fact: &RaftFact, position: usize, reporter: &Reporter<'_>) {
        // This comes first, because the fact may end the time for which the member had its configuration.
        self.compare_configuration(position, reporter);
        let Observation { role, commit, .. } = self.observed[position].observation.unwrap_or_default();
        let (member, log) = (&mut self.members[position], log::of(&mut self.observed[position]));
        match fact {
            RaftFact::State { term, vote, role } => {
                member.change_state(*term, vote, reporter.moment, &mut self.conclusions);
                self.observe(position, *role, commit);
            }
            RaftFact::Appended(entry) => self.append(entry, position, reporter.moment),
            RaftFact::Removed { from } => self.remove(*from, position),
            RaftFact::Committed { index } => self.observe(position, role, commit.max(*index)),
            RaftFact::Snapshot { index, term } if log.base.index < *index => {
                self.install(EntryId { index: *index, term: *term }, position, reporter.moment);
            }
            RaftFact::SnapshotBegun { index, term } => {
                member.begun_snapshot = Some((EntryId { index: *index, term: *term }, reporter.moment));
            }
            RaftFact::Members(members) => {
                self.acquaintances.add(&member.id, members);
                member.configuration.change(members, commit, reporter.uptime);
            }
            RaftFact::Promised { promise } => member.promise(promise, log),
            RaftFact::Arrived { from, promise } => self.receive(from, promise, reporter),
            _ => (),
        }
        let applied = self.observed[position].observation.unwrap_or_default().commit;
        if commit < applied {
            self.members[position].configuration.reach(applied, reporter.uptime);
        }
    }

    fn compare_configuration(&mut self, position: usize, reporter: &Reporter<'_>) {
        let margin = TIMEOUTS_TO_APPLY * reporter.election_timeout;
        let server = reporter.server;
        while let Some((index, own)) =
            self.members[position].configuration.take_settled(reporter.uptime, margin)
        {
            let (other, first) =
                self.configurations.entry(index).or_insert((Arc::clone(&own), server)).clone();
            let finding = if self.is_exempt || own == other && first == server {
                Finding::Trivial
            } else if own == other {
                Finding::Holds
            } else {
                let [own, other] = [own, other].map(|members| self.describe_members(&members));
                let message = format!(
                    "{server} has {own} after it has applied index {index}, but {first} had {other} there"
                );
                Finding::violated(message).with([first]).at([index])
            };
            self.conclusions.add(MEMBERS_AGREE, finding);
        }
    }

    fn append(&mut self, entry: &ReportedEntry, position: usize, moment: Moment) {
        let log = log::of(&mut self.observed[position]);
        if entry.index <= log.base.index || log::has_same(log, entry) {
            return;
        }
        self.remove(entry.index, position);
        let member = &mut self.members[position];
        self.is_exempt |=
            !log::append(log::of(&mut self.observed[position]), entry, member.server, &mut self.conclusions);
        member.note_stored(entry.id(), moment);
        self.compare(&Fact::Wrote { kept: Some(LogIndex(entry.index.0 - 1)) }, position);
    }

    /// Removes entries. A later leader may overwrite those that were acknowledged, unless they are committed.
    fn remove(&mut self, from: LogIndex, position: usize) {
        let (member, observed) = (&mut self.members[position], &mut self.observed[position]);
        let log = log::of(observed);
        if log.last().index < from {
            return;
        }
        if !self.is_exempt {
            // A leader of an earlier term may still overwrite it, as in Figure 8.
            let known = self.committed.range(from..).filter(|(_, (_, term))| *term <= member.term);
            let lost = known.map(|(_, (entry, _))| *entry).find(|entry| log.contains(*entry));
            self.conclusions
                .add(COMMITTED_KEPT, lost.map_or(Finding::Holds, |entry| member.lose_committed(entry)));
        }
        log::remove(log, from);
        let last = log.last();
        member.note_removal(last);
        if let Some(shown) = &mut observed.observation {
            shown.commit = shown.commit.min(last.index);
        }
    }

    fn install(&mut self, last: EntryId, position: usize, moment: Moment) {
        let Observation { role, commit, .. } = self.observed[position].observation.unwrap_or_default();
        if log::of(&mut self.observed[position]).contains(last) {
            // The entries are compared before they are gone.
            self.observe(position, role, commit.max(last.index));
        } else {
            self.remove(last.index, position);
            let member = &mut self.members[position];
            let begun = member.begun_snapshot.filter(|(begun, _)| *begun == last);
            member.note_stored(last, begun.map_or(moment, |(_, moment)| moment));
        }
        log::compact(log::of(&mut self.observed[position]), last);
        self.compare(&Fact::Wrote { kept: None }, position);
        self.observe(position, role, commit);
    }

    fn receive(&mut self, from: &str, promise: &ReportedPromise, reporter: &Reporter<'_>) {
        let Some(sender) = self.members.iter_mut().find(|member| member.id == from) else {
            self.conclusions.has_unknown_promise = true;
            return;
        };
        sender.check_arrival(promise, reporter.server, reporter.lack, &mut self.conclusions);
    }

    fn observation(&mut self, position: usize, role: Role, commit: LogIndex) -> Observation {
        let log = log::of(&mut self.observed[position]);
        let commit = commit.max(log.base.index);
        Observation {
            term: self.members[position].term,
            role,
            last: log.last(),
            commit,
            applied: commit,
            machine_digest: Observation::NOT_RESTORED,
            ..Observation::default()
        }
    }

    /// Shows the checks that a member has this role and this commit index now.
    fn observe(&mut self, position: usize, role: Role, commit: LogIndex) {
        let now = self.observation(position, role, commit);
        let before = self.observed[position].observation.replace(now).unwrap_or_default();
        let log = log::of(&mut self.observed[position]);
        for index in
            (before.commit.next().max(log.base.index).0..=now.commit.min(now.last.index).0).map(LogIndex)
        {
            if let Some(term) = log.term_at(index) {
                self.committed.entry(index).or_insert((EntryId { term, index }, now.term));
            }
        }
        self.compare(&Fact::Observed { before: &before, now: &now }, position);
    }

    /// Runs the checks of Figure 3.
    fn compare(&mut self, fact: &Fact<'_>, position: usize) {
        if self.is_exempt {
            return;
        }
        let (elections, logs, leaders, commits) = &mut self.checks;
        let matching = match logs.check(fact, position, &self.observed) {
            // Some services begin each log with a snapshot whose entries never existed.
            Finding::Violated(details) if details.cause.kind() == Some(super::log_matching::UNKNOWN_BASE) => {
                logs.check(&Fact::Wrote { kept: None }, position, &self.observed)
            }
            finding => finding,
        };
        self.conclusions.add(ONE_LEADER, elections.check(fact, position, &self.observed));
        self.conclusions.add(LOGS_MATCH, matching);
        self.conclusions.add(LEADER_COMPLETE, leaders.check(fact, position, &self.observed));
        self.conclusions.add(COMMITS_AGREE, commits.check(fact, position, &self.observed));
    }

    /// Whether the facts show that these servers may belong to different groups: two of them have no member in common,
    /// or any two running members have the same id.
    pub(crate) fn may_be_separate(&self, servers: &BTreeSet<NodeId>) -> bool {
        let is_active = |member: &Member| member.is_running && !member.is_deleted;
        let are_separate = |one: &Member, other: &Member| {
            if one.id == other.id {
                return is_active(one) && is_active(other);
            }
            let are_named = servers.contains(&one.server) && servers.contains(&other.server);
            are_named && self.acquaintances.are_strangers(&one.id, &other.id)
        };
        let members = || self.members.iter();
        members().any(|one| members().any(|other| one.server < other.server && are_separate(one, other)))
    }

    /// Returns the server with this id, or else the id itself.
    pub(crate) fn name_of(&self, id: &str) -> String {
        let member = self.members.iter().find(|member| member.id == id);
        member.map_or_else(|| format!("{id:?}"), |member| member.server.to_string())
    }

    /// Returns a text such as `voters (n1 n2), learners (n3)`.
    pub(crate) fn describe_members(
        &self,
        ReportedMembers { voters, outgoing, learners }: &ReportedMembers,
    ) -> String {
        let mut parts = Vec::new();
        for (role, ids) in [("voters", voters), ("outgoing voters", outgoing), ("learners", learners)] {
            let mut names = Vec::from_iter(ids.iter().map(|id| self.name_of(id)));
            names.sort();
            parts.extend((!names.is_empty()).then(|| format!("{role} ({})", names.join(" "))));
        }
        if parts.is_empty() { "no members".to_owned() } else { parts.join(", ") }
    }

    /// Describes each member in a line.
    pub(crate) fn state(&self) -> Vec<String> {
        let describe = |(member, observed): (&Member, &ObservedServer)| {
            let Observation { role, commit, .. } = observed.observation.unwrap_or_default();
            let role = if member.is_running { role.name() } else { "down" };
            let vote = if member.vote.is_empty() {
                "no vote".to_owned()
            } else {
                format!("vote {}", self.name_of(&member.vote))
            };
            let log = observed.written().map(log::outline).unwrap_or_default();
            format!("{}: {} {role}, {vote}, commit {commit}, {log}", member.server, member.term)
        };
        let mut lines = Vec::from_iter(self.members.iter().zip(&self.observed).map(describe));
        lines.sort();
        lines
    }
}

#[cfg(all(test, feature = "services"))]
mod tests;
