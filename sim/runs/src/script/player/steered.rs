//! The steps that [steer](crate::steering) a cluster, and so adapt to the design of its Raft.

use wavetank_engine::{cluster::Cluster, environment::time::Span};

use super::{Played, Player, possible};
use crate::{
    script::{Condition, Scene, Server, Step, sight},
    steering::{Among, Sending, Steering},
};

/// For how many election timeouts `run_among` waits for its condition.
const TIMEOUTS_AMONG: u64 = 5;

impl Player {
    pub(super) fn elect(&mut self, server: Server, by: &[Server], may_lose: bool) -> Played {
        let candidate = self.scene().id(server)?;
        let mut voters = self.scene().named_or_all(by)?;
        voters.retain(|voter| *voter != candidate);
        let mut steering = Steering::knowing(&mut self.cluster, self.sending);
        let result = if may_lose && !self.insists {
            steering.try_to_elect(candidate, &voters)
        } else {
            steering.elect(candidate, &voters)
        };
        self.sending = steering.sending;
        let Err(defeat) = result else { return Ok(()) };
        let played = possible(may_lose, &format!("{candidate} was not elected: {defeat}"));
        self.defeat = Some(defeat).filter(|_| self.cluster.violation().is_none());
        played
    }

    pub(super) fn run_among(&mut self, servers: &[Server], until: Option<&Condition>) -> Played {
        until.and_then(sight::futile_wait).map_or(Ok(()), |why| possible(false, why))?;
        let servers = &self.scene().named_or_all(servers)?;
        let timeout = self.cluster.election_timeout();
        let within = if until.is_some() { timeout * TIMEOUTS_AMONG } else { timeout * 3 / 4 };
        let holds = |cluster: &Cluster| {
            let scene = Scene { cluster, past: &self.past };
            until.is_some_and(|condition| sight::holds(condition, &scene))
        };
        let mut steering = Steering::knowing(&mut self.cluster, self.sending);
        let ran = steering.run_among(Among { servers, after: None, within }, holds);
        ran.map_err(|endless| self.scene().cannot(&endless))?;
        until.map_or(Ok(()), |condition| self.expect(condition))
    }

    /// Delivers all messages. That completes the elections in progress, even if they need batches.
    pub(super) fn settle(&mut self) -> Played {
        self.single_action(&Step::Settle)?;
        if self.sending == Sending::Immediate || self.is_manual {
            return Ok(());
        }
        let servers = &Vec::from_iter(self.cluster.ids());
        let mut steering = Steering::knowing(&mut self.cluster, self.sending);
        let ran = steering.run_among(Among { servers, after: None, within: Span::ZERO }, |_| false);
        ran.map_err(|endless| self.scene().cannot(&endless))?;
        Ok(())
    }
}
