//! Tells the checks when a Raft has finished a step, and whether anything hinders it.

use wavetank_process::{LocalTime, Observation, Role};

use super::SimulatedServer;
use crate::{
    checking::facts::{InternalFact, Rest},
    cluster::world::World,
};

impl SimulatedServer {
    /// The process has just been observed, and wants to run again at `deadline`.
    #[inline]
    pub(in crate::cluster) fn tell_rest(&self, world: &mut World, deadline: Option<LocalTime>) {
        let Some(Observation { role, commit, applied, .. }) = world.observed[self.id].observation else {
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
        let rest = Rest {
            clock,
            deadline,
            is_idle: !is_waiting && !has_fault,
            may_be_late: self.may_be_late(clock),
            followers: &followers,
        };
        world.tell(self.id, InternalFact::StepFinished(&rest));
    }
}
