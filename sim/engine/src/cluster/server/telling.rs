//! Passes facts about a server to the checks, which may then ask its process for more.
//!
//! A violation gets what only the server knows: its last state, and what a crash has interrupted.

use wavetank_process::{
    LocalTime,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice},
};

use super::SimulatedServer;
use crate::{
    checking::{
        checks::{Found, Inspector, STATE_LOST, ViolationDetails},
        facts::InternalFact,
        names,
    },
    cluster::world::World,
};

impl Inspector for SimulatedServer {
    fn configuration(&self) -> Option<Configuration> {
        self.inspect(|process| process.configuration())
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        self.inspect(|process| process.configuration_in_force())
    }

    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        self.inspect(|process| process.log_behind(index))
    }

    fn may_be_late(&self, clock: LocalTime) -> bool {
        Self::may_be_late(self, clock)
    }
}

impl SimulatedServer {
    /// Passes a fact about this server to the checks, and records what they find.
    #[inline(always)]
    pub(super) fn tell(&self, world: &mut World, fact: InternalFact<'_>) {
        world.pass(self.id, fact, Some(self));
        if world.checker.has_findings() {
            self.record_findings(world);
        }
    }

    #[cold]
    #[inline(never)]
    pub(super) fn record_findings(&self, world: &mut World) {
        for mut found in world.checker.take_findings() {
            let ends_run = found.warning.is_none() && !world.is_over() && !world.checker.excuses(found.check);
            if ends_run {
                self.show_last_state(world);
                self.complete(&mut found, world);
            }
            world.record(found);
        }
    }

    /// The last decision of the process may be the reason for a violation, so the trace shows it.
    fn show_last_state(&self, world: &mut World) {
        let Some(before) = world.observed[self.id].observation else { return };
        let Some(now) = self.inspect(|process| process.observe()) else { return };
        world.pass(self.id, InternalFact::UncheckedState(&now), None);
        self.trace_state(world, Some(before), now);
        if world.journal.keeps_trace() && before.last != now.last {
            self.trace_last_log(world, now.last);
        }
    }

    /// Adds what the check could not see to the message of a violation.
    fn complete(&self, found: &mut Found, world: &mut World) {
        let ViolationDetails { message, cause, about, .. } = &mut *found.details;
        match found.check {
            names::STATE_MACHINE_SAFETY => {
                let interrupted = self.file_history.interrupted.as_ref();
                message.extend(interrupted.map(|words| format!("; {} crashed before it {words}", self.id)));
                message.extend(world.contents.take_difference().map(|difference| format!(": {difference}")));
            }
            // The check has seen only the disk, and the reader would blame a missing sync.
            names::PROMISES => {
                if let Some((now, acknowledged)) =
                    world.observed[self.id].observation.zip(about.indexes.last())
                    && now.last.index < *acknowledged
                {
                    *message += &format!("; {} itself reports that its log ends at {}", self.id, now.last);
                }
            }
            names::RECOVERY if cause.kind() == Some(STATE_LOST) && !self.disk.is_sound() => {
                *message += ", or refuse to start";
            }
            _ => (),
        }
    }
}
