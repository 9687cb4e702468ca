//! The election timer and the heartbeat timer, for a Raft that counts no ticks itself.

use super::input::{Context, Input};

/// One countdown: to the next heartbeat of a leader, or to the next election of any other server.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Timers {
    heartbeat_ticks: u64,
    is_leader: bool,
    ticks_left: u64,
}

impl Timers {
    pub(super) fn start<M>(heartbeat_ticks: u64, is_leader: bool, context: &mut Context<M>) -> Self {
        let ticks = if is_leader { heartbeat_ticks } else { context.election_timeout() };
        Self { heartbeat_ticks, is_leader, ticks_left: ticks.max(1) }
    }

    pub(super) fn ticks_left(&self) -> u64 {
        self.ticks_left
    }

    /// Returns the timeout that is due, once, however much time has passed.
    pub(super) fn advance<M>(&mut self, ticks: u64, context: &mut Context<M>) -> Option<Input<M>> {
        if ticks < self.ticks_left {
            self.ticks_left -= ticks;
            return None;
        }
        *self = Self::start(self.heartbeat_ticks, self.is_leader, context);
        Some(if self.is_leader { Input::HeartbeatTimeout } else { Input::ElectionTimeout })
    }

    /// Follows what an input has done.
    pub(super) fn update<M>(&mut self, is_leader: bool, context: &mut Context<M>) {
        let is_reset = std::mem::take(&mut context.has_reset_timer) && !is_leader;
        if is_reset || is_leader != self.is_leader {
            *self = Self::start(self.heartbeat_ticks, is_leader, context);
        }
    }
}
