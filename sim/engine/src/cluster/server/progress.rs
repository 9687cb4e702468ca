//! Passes each step of a Raft to the [check of progress](crate::checking::progress), and reports what it finds.

use wavetank_process::{LocalTime, Observation, Role, raft_core::Term};

use super::SimulatedServer;
use crate::{
    checking::{
        checks::About,
        progress::{Broken, Step},
        rules,
    },
    cluster::{position, world::World},
};

impl SimulatedServer {
    /// Checks the obligations of a process that has just been observed.
    pub(in crate::cluster) fn check_progress(&self, world: &mut World, deadline: Option<LocalTime>) {
        let Some(Observation { role, term, commit, applied, .. }) = world.observed[self.id].observation
        else {
            return;
        };
        let Some(incarnation) = &self.incarnation else { return };
        if incarnation.blocked.is_some() || world.is_over() {
            return;
        }
        let is_waiting = self.next_request().is_some() || 0 < incarnation.parked.len() || applied < commit;
        let has_fault = !self.disk.is_sound() || incarnation.is_terminating;
        let mut followers = match role {
            Role::Leader => {
                self.inspect_or_fail(world, |process| Some(process.progress())).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        // They may come from a hash map, and the first violation ends the run.
        followers.sort_unstable_by_key(|follower| follower.to);
        let clock = self.clock.read(world.now());
        let server = &world.observed[self.id];
        let step = Step {
            server,
            position: position(self.id),
            cluster: &world.observed,
            now: server.observation.as_ref().expect("it has just been read"),
            event: world.journal.shown_events(),
            clock,
            deadline,
            is_idle: !is_waiting && !has_fault,
            may_be_late: self.may_be_late(clock),
            may_lead_without_vote: server.semantics.removed_leader_stays
                || world.options.raft.tuning.removed_leader_stays,
            followers: &followers,
            tick: world.options.tick,
            heartbeat: world.options.tick * world.options.raft.heartbeat_ticks,
            recorder: &*world.recorder,
        };
        if let Some(broken) = world.checker.progress.check(&step) {
            self.report_broken(world, broken, term);
        }
    }

    #[cold]
    fn report_broken(&self, world: &mut World, broken: Vec<Broken>, term: Term) {
        for Broken { rule, message, about } in broken {
            let found = rules::find(rule).expect("it is one of the rules");
            let check = found.check;
            if !world.checker.excuses(check) && world.breaks(rule, self.id, &message) {
                let about =
                    About { rule: Some(rule.to_owned()), clause: Some(found.as_clause().into()), ..about };
                world.violate(check, message, about.servers([self.id]).terms([term]));
            }
        }
    }
}
