//! Observes a process after each event. Changes are added to the run's fingerprint and trace, and
//! are passed to the checks.

use std::{ops::Bound, sync::Arc};

use wavetank_process::{
    InForce, Observation, Process, Role, branches,
    raft_core::{EntryId, LogIndex, MemberChange, NodeId, Term},
};

use super::SimulatedServer;
use crate::{
    checking::{
        audit::{Auditor, DurableState},
        checks::{Configurations, Fact, Found, ObservedServer, ViolationDetails, with_unwritten_changes},
        members::Members,
        names,
    },
    cluster::{
        event::{self, What},
        panics,
        world::World,
    },
};

/// Once in this many events, the whole state of a process goes into the fingerprint. To compute the
/// digest of this state takes longer than most events. The inputs of the process are in the
/// fingerprint anyway.
const DIGEST_EVERY: u64 = 64;

impl SimulatedServer {
    /// Looks at the state of the process, and passes it to the fingerprint, the trace and the
    /// checks.
    pub(in crate::cluster) fn observe(&mut self, world: &mut World) {
        if !self.status().hears() {
            return;
        }
        let Some(now) = self.inspect_or_fail(world, |process| process.observe()) else { return };
        let observed = &mut world.observed[self.id];
        let before = observed.observe(now);
        observed.highest_commit = observed.highest_commit.max(now.commit);
        let has_changed = observed.log_changed || before != Some(now);
        world.contents.take_difference();
        if has_changed {
            self.note_change(world, before, now);
        } else if world.journal.keeps_trace() {
            // An observation does not show where the log begins.
            self.trace_compaction(world, now.last);
        }
        self.look_at_log(world, now.last);
        if world.journal.events().is_multiple_of(DIGEST_EVERY) {
            let digest = self.inspect(|process| Some(process.digest())).unwrap_or_default();
            world.journal.absorb(halves(digest));
        }
        match &before {
            Some(before) => self.check(world, &Fact::Observed { before, now: &now }),
            None => {
                world.observed[self.id].has_disk_fault = !self.disk.is_sound();
                let log = self.inspect_or_fail(world, |process| process.log());
                self.check(world, &Fact::Recovered { now: &now, log: log.as_ref() });
                self.file_history.interrupted = None;
            }
        }
        if !world.checker.is_bystander(self.id) {
            world.answers.note_state(&now);
        }
        while let Some(found) = world.check_answers(self.id, &now) {
            self.report(world, found);
        }
        if has_changed {
            world.observed[self.id].log_changed = false;
            self.expect_memory_ahead_of_disk(world, &now);
            world.check_refused_entries(self.id, &now);
        }
    }

    /// Reads something that the checks need. A panic fails the run.
    pub(super) fn inspect_or_fail<T>(
        &self,
        world: &mut World,
        read: impl FnOnce(&dyn Process) -> Option<T>,
    ) -> Option<T> {
        // As a result of `catch`, the value would be copied several times.
        let mut value = None;
        if let Err(panic) = panics::catch(|| value = self.inspect(read)) {
            self.violate_by(world, &panic);
        }
        value
    }

    /// Records the commit index of a process that is blocked on a file operation. The process is
    /// only observed after that operation, but a leader may have sent its new commit index already,
    /// and may crash first.
    pub(super) fn note_unshown_commit(&self, world: &mut World) {
        let observed = &mut world.observed[self.id];
        if observed.observation.is_some_and(|shown| shown.role != Role::Follower)
            && let Some(ahead) = self.inspect(|process| process.observe())
        {
            observed.highest_commit = observed.highest_commit.max(ahead.commit);
        }
    }

    /// The state of the process or its log on the disk has changed.
    fn note_change(&mut self, world: &mut World, before: Option<Observation>, now: Observation) {
        let observed = &mut world.observed[self.id];
        observed.claimed_in_force = self.inspect(|process| process.configuration_in_force());
        let tally = &mut world.statistics.tally;
        tally.has_reported_members = tally.has_reported_members || observed.reports_members();
        let mut new_members = None;
        let is_restored = |shown: Observation| shown.machine_digest != Observation::NOT_RESTORED;
        let has_applied =
            |before: Observation| before.applied != now.applied || is_restored(before) != is_restored(now);
        if before.is_none_or(has_applied) {
            new_members = self.look_at_members(world, before.is_none(), &now);
            if world.journal.keeps_trace() && world.contents.has_room() && is_restored(now) {
                // A process may panic when it shows its state machine.
                let contents = self.inspect(|process| panics::catch(|| process.contents()).ok());
                world.contents.note(self.id, now.applied, contents.unwrap_or_default());
            }
        }
        if let Some(before) = before.filter(|before| is_restored(*before) && is_restored(now)) {
            // Until it has applied something, a server may report any digest.
            world.statistics.tally.has_state_changed |=
                0 < before.applied.0 && before.machine_digest != now.machine_digest;
        }
        if before != Some(now) {
            let [a, b] = halves(now.machine_digest);
            world.journal.absorb([self.id.number() - 1, a, b, now.commit.0, now.applied.0]);
        }
        if before.is_some_and(|before| (before.term, before.vote) != (now.term, now.vote)) {
            world.note_vote(&now);
        }
        let led = before.is_some_and(|before| before.role == Role::Leader && before.term == now.term);
        if now.role == Role::Leader && !led {
            world.count_election(self.id);
            world.observed[self.id].led.insert(now.term);
        }
        if !world.journal.keeps_trace() {
            return;
        }
        self.trace_state(world, before, now);
        if before.is_none_or(|before| before.last != now.last) {
            self.trace_log(world, now.last, before.is_none());
        } else {
            self.trace_compaction(world, now.last);
        }
        // A commit brings the new members, so the trace shows it first.
        if let Some(members) = new_members {
            world.note(None, || What::Members { server: self.id, members });
        }
    }

    /// Passes a fact about this server to the checks.
    pub(super) fn check(&self, world: &mut World, fact: &Fact<'_>) {
        let may_be_late = || self.may_be_late(world.observed[self.id].clock);
        if let Some(found) = world.checker.check(fact, self.id, &world.observed, may_be_late) {
            self.report(world, found);
        }
    }

    /// Records the violation that a check has found.
    #[cold]
    fn report(&self, world: &mut World, Found { check, details, is_warning }: Found) {
        let ViolationDetails { mut message, about } = *details;
        if let Some(rule) = about.rule.as_ref().filter(|_| is_warning) {
            return world.warn(rule, &message);
        }
        if !world.is_over()
            && let Some(now) = self.inspect(|process| process.observe())
            && let Some(shown) = &mut world.observed[self.id].observation
        {
            // The last decision of the process may be the reason for the violation, so the trace
            // shows it.
            let before = std::mem::replace(shown, now);
            self.trace_state(world, Some(before), now);
            if world.journal.keeps_trace() && before.last != now.last {
                self.trace_last_log(world, now.last);
            }
        }
        if check == names::STATE_MACHINE_SAFETY {
            let interrupted = self.file_history.interrupted.as_ref();
            message.extend(interrupted.map(|words| format!("; {} crashed before it {words}", self.id)));
            message.extend(world.contents.take_difference().map(|difference| format!(": {difference}")));
        }
        // The check has seen only the disk, and the reader would blame a missing sync.
        if check == names::PROMISES
            && let Some((now, acknowledged)) = world.observed[self.id].observation.zip(about.indexes.last())
            && now.last.index < *acknowledged
        {
            message += &format!("; {} itself reports that its log ends at {}", self.id, now.last);
        }
        world.violate(check, message, about.servers([self.id]));
    }

    fn trace_state(&self, world: &mut World, before: Option<Observation>, now: Observation) {
        let is_news = || before.is_none_or(|before| !event::changes(&before, &now).is_empty());
        if world.journal.keeps_trace() && is_news() {
            let clock = self.clock.skewed_reading(world.now(), world.options.tick);
            world.note(None, || What::State { server: self.id, before, now, clock });
        }
    }

    /// The process answers a client, so its state machine must have restored what the disk holds.
    pub(in crate::cluster) fn expect_restored(&self, world: &mut World) {
        let is_late = |shown: &Observation| shown.machine_digest == Observation::NOT_RESTORED;
        // It may have done so in this very event.
        if world.observed[self.id].observation.as_ref().is_some_and(is_late)
            && let Some(now) = self.inspect(|process| process.observe()).filter(is_late)
        {
            let message = format!(
                "{} responded to a client before restoring its state machine to index {}",
                self.id, now.applied
            );
            self.violate_recovery(world, "answered-before-restore", None, message);
        }
    }

    /// Reports an adapter that shows another term or vote than its Raft has in memory. This is
    /// certain if the disk already has a newer one. Without this report, other checks would blame
    /// the Raft.
    fn expect_memory_ahead_of_disk(&self, world: &mut World, now: &Observation) {
        let Some(DurableState { term, vote, .. }) = world.observed[self.id].written() else { return };
        if (now.term, now.vote.is_some()) < (*term, vote.is_some()) {
            let state = |term: Term, vote: Option<NodeId>| {
                format!(
                    "{term} and {}",
                    vote.map_or("no vote".to_owned(), |vote| format!("a vote for {vote}"))
                )
            };
            let (shown, written) = (state(now.term, now.vote), state(*term, *vote));
            let message = format!("{} reports {shown}, but has already written {written}", self.id);
            self.violate(world, names::OBSERVATION, message);
        }
    }
}

/// Members.
impl SimulatedServer {
    /// Reads the whole log, if changes of members take effect when they are appended.
    fn look_at_log(&self, world: &mut World, last: EntryId) {
        let ObservedServer { semantics, written, appended, .. } = &mut world.observed[self.id];
        if semantics.configuration == InForce::WhenAppended
            && let Some(written) = written
        {
            appended.read(written.state(), &world.founding, last.index);
            let in_memory =
                self.inspect(|process| with_unwritten_changes(written.state(), process, last, last.index));
            appended.read_unwritten(in_memory.as_ref(), &world.founding, last.index);
        }
    }

    /// Updates the members after more entries were applied. Returns them if they have changed.
    fn look_at_members(&self, world: &mut World, recovered: bool, now: &Observation) -> Option<Arc<Members>> {
        let applied = now.applied;
        let observed = &mut world.observed[self.id];
        if recovered {
            observed.configurations = Configurations::founding(Arc::clone(&world.founding));
        }
        let before = Arc::clone(observed.configurations.at(LogIndex(u64::MAX)));
        observed.claimed = self.inspect(|process| process.configuration());
        // Only the durable log has shown each entry that was also appended in this event.
        for auditor in [observed.durable.as_deref(), observed.written.as_deref()].into_iter().flatten() {
            observed.configurations.read_compacted(auditor, applied);
        }
        // The log in the cache may already begin after the applied index, with a snapshot that is
        // being written. Then the durable log still has the entries.
        let logs = [observed.written.as_deref(), observed.durable.as_deref()].into_iter().flatten();
        let log = logs.map(Auditor::state).find(|log| log.base.index <= applied);
        let in_memory = self.inspect(|process| with_unwritten_changes(log?, process, now.last, applied));
        let log = in_memory.as_ref().or(log);
        match (log, &observed.claimed) {
            (Some(log), _) => observed.configurations.read(log, applied),
            (None, Some(reported)) if observed.written.is_none() => {
                observed.configurations.believe(reported, applied);
                observed.appended.believe(reported);
            }
            // Two snapshots may become durable at the same moment. Then no log has the changes between
            // them, and the process may already report the members of the second one. The members are
            // unknown until that one is applied.
            (None, _) => (),
        }
        let counted_to = world.statistics.count_changes_to(applied);
        // A joint configuration and its end count as one change.
        let changes = observed.configurations.iter().zip(observed.configurations.iter().skip(1));
        let counted = changes.filter(|((_, left), (from, entered))| {
            counted_to < *from && (entered.is_joint() || !left.is_joint())
        });
        let new_changes = counted.count();
        if let Some(log) = log.filter(|_| counted_to < applied) {
            let new = log.changes.range((Bound::Excluded(counted_to), Bound::Included(applied)));
            let steps = new.flat_map(|(_, change)| &change.changes);
            let updates = steps.filter(|step| matches!(step, MemberChange::Update(_)));
            updates.for_each(|_| world.statistics.count(branches::MEMBER_UPDATED));
        }
        let now = observed.configurations.at(applied);
        let new_members = (*now != before).then(|| Arc::clone(now));
        for _ in 0..new_changes {
            world.count_membership_change(self.id);
        }
        new_members
    }
}

/// A digest as two words, the lower one first.
pub(in crate::cluster) fn halves(digest: u128) -> [u64; 2] {
    let word = |shift: u32| u64::try_from(digest >> shift & u128::from(u64::MAX)).unwrap_or(0);
    [word(0), word(64)]
}
