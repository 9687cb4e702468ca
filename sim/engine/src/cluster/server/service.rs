//! Observes the process of a service, which shows at most whether it leads and what it has applied.

use wavetank_process::{Complaint, Observation, Role, branches, fs::disk::Operation, raft_core::Term};

use super::{SimulatedServer, observe::halves};
use crate::{
    checking::checks::Fact,
    cluster::{event::What, world::World},
};

/// What the trace says when a server reports that it leads.
const BECOMES_LEADER: &str = "becomes_leader";

impl SimulatedServer {
    /// Passes the status of the process to the fingerprint, the trace and the checks.
    pub(super) fn observe_service(&mut self, world: &mut World) {
        let Some(process) = self.process.as_ref().filter(|_| self.status.hears()) else { return };
        world.fingerprint.absorb(halves(process.digest()));
        let Some(mut now) = process.observe() else { return };
        let before = world.observed[self.id].observation;
        // A service reports no term. The number of its election tells the newer of two leaders.
        now.term = match before.filter(|before| before.role == Role::Leader) {
            _ if now.role != Role::Leader => Term(0),
            Some(led) => led.term,
            None => {
                world.tally.elections += 1;
                world.note(None, || What::Reached { server: self.id, branch: BECOMES_LEADER });
                Term(world.tally.elections)
            }
        };
        world.observed[self.id].observation = Some(now);
        if before == Some(now) {
            return;
        }
        // The status already contains the state as text, so this is cheap enough to do without a trace.
        if world.contents.has_room() && now.machine_digest != Observation::NOT_RESTORED {
            world.contents.note(self.id, now.applied, process.contents());
        }
        // The status is a sample, and the state may have changed in any way since the last one.
        self.check(world, &Fact::Recovered { now: &now, log: None });
    }

    pub(in crate::cluster) fn complaint(&self) -> Option<Complaint> {
        self.process.as_ref()?.complaint().cloned()
    }

    /// Whether the operator of a service has asked for the removal of this server.
    pub(super) fn is_leaving_service(&self) -> bool {
        self.is_retired && self.declared.service.is_some()
    }

    pub(super) fn note_file_operation(&mut self, operation: &Operation) {
        let (kind, path, _) = self.disk.describe_operation(operation);
        self.file_operations.push(format!("{kind} {}", without_numbers(&path)));
    }

    /// The position, in [`file_operations`](Self::file_operations), of the one that is in progress.
    pub(in crate::cluster) fn pending_file_operation(&self) -> Option<usize> {
        self.unfinished.as_ref()?.waits_for?;
        self.file_operations.len().checked_sub(1)
    }
}

impl World {
    /// Notes that a service has confirmed a membership change, if the name of this branch says so.
    pub(super) fn confirm_change(&mut self, branch: &str) {
        let change = match branch {
            branches::VOTER_ADDED => &mut self.joining,
            branches::MEMBER_REMOVED => &mut self.leaving,
            _ => return,
        };
        if let Some(change) = change.as_mut().filter(|change| !change.is_confirmed) {
            change.is_confirmed = true;
            self.tally.changes += 1;
        }
    }
}

/// Replaces each decimal or hexadecimal number in a path with `*`, so that all snapshots have one name.
fn without_numbers(path: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let mut name = String::new();
    for part in path.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        let stem = match word.find(|letter: char| letter.is_ascii_digit()) {
            Some(_) if word.chars().all(|letter| letter.is_ascii_hexdigit()) => "",
            Some(first_digit) => &word[..first_digit],
            None => {
                name += part;
                continue;
            }
        };
        name.extend([stem, "*", &part[word.len()..]]);
    }
    name
}

#[cfg(test)]
mod tests {
    #[test]
    fn numbers_in_a_path_are_replaced_and_words_are_kept() {
        let name = super::without_numbers("n1.etcd/db/00a2-face7.snap.tmp384");
        assert_eq!(name, "n*.etcd/db/*-*.snap.tmp*");
    }
}
