//! Passes each step of a Raft to the [check of progress](crate::checking::progress), and reports what it finds.

use wavetank_process::Role;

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
    pub(in crate::cluster) fn check_progress(&self, world: &mut World) {
        let server = &world.observed[self.id];
        let (Some(now), Some(incarnation)) = (server.observation, &self.incarnation) else { return };
        if incarnation.blocked.is_some() || world.is_over() {
            return;
        }
        let is_waiting =
            self.next_request().is_some() || 0 < incarnation.parked.len() || now.applied < now.commit;
        let has_fault = !self.disk.is_sound() || incarnation.is_terminating;
        let mut followers = match now.role {
            Role::Leader => {
                self.inspect_or_fail(world, |process| Some(process.progress())).unwrap_or_default()
            }
            _ => Vec::new(),
        };
        // They may come from a hash map, and the first violation ends the run.
        followers.sort_unstable_by_key(|follower| follower.to);
        let clock = self.clock.read(world.now());
        let step = Step {
            server: &world.observed[self.id],
            position: position(self.id),
            cluster: &world.observed,
            now,
            event: world.journal.shown_events(),
            clock,
            deadline: self.deadline(),
            is_idle: !is_waiting && !has_fault,
            may_be_late: self.may_be_late(clock),
            followers,
            tick: world.options.tick,
            heartbeat: world.options.tick * world.options.raft.heartbeat_ticks,
            recorder: &*world.recorder,
        };
        for Broken { rule, message, about } in world.checker.progress.check(&step) {
            let found = rules::find(rule).expect("it is one of the rules");
            let check = found.check;
            if !world.checker.excuses(check) && world.checker.breaks(rule, &world.observed[self.id]) {
                let about =
                    About { rule: Some(rule.to_owned()), clause: Some(found.as_clause().into()), ..about };
                world.violate(check, message, about.servers([self.id]).terms([now.term]));
            }
        }
    }
}
