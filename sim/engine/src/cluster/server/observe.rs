//! Observes a process after each event. Changes are added to the run's fingerprint and trace, and
//! are passed to the checks.

use std::{ops::Bound, sync::Arc};

use wavetank_process::{
    Observation, Process, Role, branches,
    raft_core::{LogIndex, MemberChange},
};

use super::SimulatedServer;
use crate::{
    checking::{
        checks::{About, BrokenInvariant, FailureCause, has_applied_more},
        facts::{InternalFact, Sighting},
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
        let observed = &world.observed[self.id];
        let before = observed.observation;
        let has_changed = observed.has_log_changed() || before != Some(now);
        world.contents.take_difference();
        if has_changed {
            self.note_change(world, before, now);
        } else if world.journal.keeps_trace() {
            // An observation does not show where the log begins.
            self.trace_compaction(world, now.last);
        }
        if world.journal.events().is_multiple_of(DIGEST_EVERY) {
            let digest = self.inspect(|process| Some(process.digest())).unwrap_or_default();
            world.journal.absorb(halves(digest));
        }
        let is_new = before.is_none();
        let log = if is_new { self.inspect_or_fail(world, |process| process.log()) } else { None };
        let sighting =
            Sighting { before: before.as_ref(), now: &now, has_changed, recovered_log: log.as_ref() };
        self.tell(world, InternalFact::EventEnded(&sighting));
        if is_new {
            self.file_history.interrupted = None;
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
        if world.observed[self.id].observation.is_some_and(|shown| shown.role != Role::Follower)
            && let Some(ahead) = self.inspect(|process| process.observe())
        {
            world.tell(self.id, InternalFact::CommitsWhileBlocked(ahead.commit));
        }
    }

    /// The state of the process or its log on the disk has changed.
    fn note_change(&mut self, world: &mut World, before: Option<Observation>, now: Observation) {
        let former_members =
            world.journal.keeps_trace().then(|| self.traced_members(world, before.is_none()));
        self.tell(world, InternalFact::StateChanged(&now));
        let tally = &mut world.statistics.tally;
        tally.has_reported_members = tally.has_reported_members || world.observed[self.id].reports_members();
        let has_applied_more = has_applied_more(before.as_ref(), &now);
        if has_applied_more {
            self.count_membership_changes(world, &now);
            self.note_reported_state(world, &now);
            if world.journal.keeps_trace()
                && now.is_restored()
                && world.contents.wants(now.applied, now.machine_digest)
            {
                // A process may panic when it shows its state machine.
                let contents = self.inspect(|process| panics::catch(|| process.contents()).ok());
                world.contents.note(self.id, now.applied, now.machine_digest, contents.unwrap_or_default());
            }
        }
        if before != Some(now) {
            let [a, b] = halves(now.machine_digest);
            world.journal.absorb([self.id.number() - 1, a, b, now.commit.0, now.applied.0]);
        }
        if now.is_new_leader(before.as_ref()) {
            world.count_election(self.id);
        }
        if let Some(former_members) = former_members {
            self.trace_change(world, before, now);
            // A commit brings the new members, so the trace shows it first.
            let members = Arc::clone(world.observed[self.id].configurations.at(now.applied));
            if has_applied_more && members != former_members {
                world.note(None, || What::Members { server: self.id, members });
            }
        }
    }

    /// Notes whether the state machine ever changes. If not, its replicas are equal whatever they apply.
    fn note_reported_state(&self, world: &mut World, now: &Observation) {
        let tally = &mut world.statistics.tally;
        // Until it has applied something, a server may report any digest.
        if tally.has_state_changed || now.applied == LogIndex(0) || !now.is_restored() {
            return;
        }
        // A whole server that reports no state leaves its digest at 0.
        let observed_digest = Some(now.machine_digest).filter(|digest| *digest != 0);
        if let Some(state) = self.inspect(|process| process.reported_state()).or(observed_digest) {
            tally.has_state_changed = *tally.first_state.get_or_insert(state) != state;
        }
    }

    /// The members that the trace has last shown for this process. A new one begins with the founding members.
    fn traced_members(&self, world: &World, is_new: bool) -> Arc<Members> {
        let latest = world.observed[self.id].configurations.at(LogIndex(u64::MAX));
        Arc::clone(if is_new { world.observed.founding() } else { latest })
    }

    fn trace_change(&mut self, world: &mut World, before: Option<Observation>, now: Observation) {
        self.trace_state(world, before, now);
        if before.is_none_or(|before| before.last != now.last) {
            self.trace_log(world, now.last, before.is_none());
        } else {
            self.trace_compaction(world, now.last);
        }
    }

    pub(super) fn trace_state(&self, world: &mut World, before: Option<Observation>, now: Observation) {
        let is_news = || before.is_none_or(|before| !event::changes(&before, &now).is_empty());
        if world.journal.keeps_trace() && is_news() {
            let clock = self.clock.skewed_reading(world.now(), world.options.tick);
            world.note(None, || What::State { server: self.id, before, now, clock });
        }
    }

    /// The process answers a client, so its state machine must have restored what the disk holds.
    pub(in crate::cluster) fn expect_restored(&self, world: &mut World) {
        let is_late = |shown: &Observation| !shown.is_restored();
        // It may have done so in this very event.
        if world.observed[self.id].observation.as_ref().is_some_and(is_late)
            && let Some(now) = self.inspect(|process| process.observe()).filter(is_late)
        {
            let message = format!(
                "{} responded to a client before restoring its state machine to index {}",
                self.id, now.applied
            );
            let symptom = Some("answered-before-restore".to_owned());
            let cause = FailureCause::Invariant(BrokenInvariant { symptom, ..BrokenInvariant::default() });
            world.violate(names::RECOVERY, message, cause, About::default().servers([self.id]));
        }
    }

    /// Counts the changes of members that this server is the first to apply.
    fn count_membership_changes(&self, world: &mut World, now: &Observation) {
        let counted_to = world.statistics.count_changes_to(now.applied);
        let observed = &world.observed[self.id];
        if counted_to < now.applied
            && let Some(log) = observed.log_of_applied(now, self)
        {
            let new = log.changes.range((Bound::Excluded(counted_to), Bound::Included(now.applied)));
            let steps = new.flat_map(|(_, change)| &change.changes);
            let updates = steps.filter(|step| matches!(step, MemberChange::Update(_)));
            updates.for_each(|_| world.statistics.count(branches::MEMBER_UPDATED));
        }
        let changes = observed.configurations.iter().zip(observed.configurations.iter().skip(1));
        let tally = &mut world.statistics.tally;
        let mut new_changes = 0;
        for ((_, left), (_, entered)) in changes.filter(|(_, (from, _))| counted_to < *from) {
            tally.has_added_member |= entered.has_any_beyond(left);
            tally.has_removed_member |= left.has_any_beyond(entered);
            // A joint configuration and its end count as one change.
            new_changes += u64::from(entered.is_joint() || !left.is_joint());
        }
        for _ in 0..new_changes {
            world.count_membership_change(self.id);
        }
    }
}

/// A digest as two words, the lower one first.
pub(in crate::cluster) fn halves(digest: u128) -> [u64; 2] {
    let word = |shift: u32| u64::try_from(digest >> shift & u128::from(u64::MAX)).unwrap_or(0);
    [word(0), word(64)]
}
