//! Tracks how far elections get, so that a cluster without a leader can be classified.
//!
//! The final state of such a cluster is only one moment of an election that repeats itself. The
//! furthest stage that its recent elections have reached does not depend on that moment.

use wavetank_process::{Observation, Role};

use crate::{
    checking::{checks::ObservedServer, members::Members},
    environment::time::Time,
};

/// The last times at which an election reached each stage.
#[derive(Clone, Copy, Default)]
pub(crate) struct Campaigns {
    started: Option<Time>,
    had_majority: Option<Time>,
}

impl Campaigns {
    /// Notes that one of `servers` has changed its term or its vote, and is now in the state `voter`.
    pub(super) fn note(
        &mut self,
        voter: &Observation,
        servers: &[ObservedServer],
        members: &Members,
        now: Time,
    ) {
        if voter.role == Role::Candidate {
            self.started = Some(now);
        }
        let votes_alike = |server: &ObservedServer| {
            server.observation.is_some_and(|other| (other.term, other.vote) == (voter.term, voter.vote))
        };
        let agrees = |id| servers.iter().any(|server| server.id == id && votes_alike(server));
        if voter.vote.is_some() && members.is_quorum(agrees) {
            self.had_majority = Some(now);
        }
    }

    /// Names the furthest stage that an election has reached since this time.
    pub(crate) fn furthest_stage(self, since: Time, servers: &[ObservedServer]) -> &'static str {
        let is_recent = |time: Option<Time>| time.is_some_and(|time| since <= time);
        let mut roles = servers.iter().filter_map(|server| Some(server.observation?.role));
        if is_recent(self.had_majority) {
            "majority-voted"
        } else if is_recent(self.started) {
            "votes-requested"
        } else if roles.any(|role| role == Role::PreCandidate) {
            "pre-votes-requested"
        } else {
            "no-campaign"
        }
    }
}
