//! The open obligations of all servers, and how long a server may take for each.
//!
//! Time alone proves little, because a server may be paused or wait for its disk. So an obligation is only
//! overdue if its server was awake for long enough, and has handled enough inputs.

use std::{collections::BTreeSet, ops::Range};

use wavetank_process::raft_core::{LogIndex, NodeId};

use super::{Step, requests::Request};
use crate::{
    checking::{
        checks::{CheckCounters, Moment},
        servers::Settings,
    },
    environment::time::Span,
};

/// The most election timeouts for which a leader may continue without a quorum. It checks its quorum
/// once in an election timeout, which may be random and up to twice as long. So it may take four
/// timeouts until it steps down. One more timeout is allowed.
pub(super) const DEAF_TIMEOUTS: u64 = 5;

/// The most election timeouts for which a learner may continue to lead. It may first try to transfer its leadership,
/// and give that up after two timeouts.
const DEMOTED_TIMEOUTS: u64 = 5;

/// The most election timeouts for which a voter may stay silent. Its timer runs for up to two, and some Rafts then
/// start it again if they have heard from the leader in the last one. Slower designs get no warning, because
/// a trial recognises them.
const SILENT_TIMEOUTS: u64 = 3;

/// A timer may start a tick late, and end a tick late.
const LATE_TICKS: u64 = 2;

/// The [rounds](super::requests) for which a request may stay open. The first began before the request. In
/// the second a forwarded read arrives, and the other two are for its confirmation and its answer.
const ROUNDS_TO_ANSWER: u64 = 4;

/// A leader may hold requests until it gives up a transfer, after at most two election timeouts.
const ROUNDS_OF_TRANSFER: u64 = 4;

/// The heartbeats after which a commit is overdue. A leader may commit at a heartbeat, or just after it.
const HEARTBEATS_TO_COMMIT: u64 = 2;

/// Requests may postpone the heartbeats of a leader. If it then commits nothing for this many election timeouts,
/// it starves.
const STARVED_TIMEOUTS: u64 = 10;

/// The election timeouts in which a leader with remote calls repeats one, and gets its reply.
const TIMEOUTS_TO_RETRY: u64 = 2;

/// What was known when a commit became late.
#[derive(Clone)]
pub(super) struct Late {
    /// The servers that had acknowledged the entry.
    pub(super) holders: BTreeSet<NodeId>,
    /// The numbers of the messages that were recent then.
    pub(super) messages: Range<u64>,
}

/// What a server has to do.
#[derive(Clone)]
pub(super) enum Duty {
    Commit(LogIndex, Option<Box<Late>>),
    Answer(Request),
    Campaign,
    StepDown,
    Resign,
}

impl Duty {
    pub(super) fn request(&self) -> Option<&Request> {
        if let Self::Answer(request) = self { Some(request) } else { None }
    }
}

#[derive(Clone)]
pub(super) struct Obligation {
    pub(super) server: NodeId,
    pub(super) duty: Duty,
    pub(super) began: Moment,
    /// The rounds in which the server could have answered, or the heartbeats at which it could have committed.
    pub(super) rounds: u64,
    /// Whether it can no longer become overdue, because it has been, or because a message is missing.
    pub(super) is_waived: bool,
}

impl Obligation {
    /// Returns whether the server has had enough opportunity.
    pub(super) fn is_overdue(&self, step: &Step<'_>, now: &Moment) -> bool {
        let Settings { tick, heartbeat, election_timeout: timeout, .. } = *step.settings;
        let waited = now.awake.saturating_sub(self.began.awake);
        let has_had_input = self.began.inputs < now.inputs;
        match self.duty {
            // Many Rafts commit in another task, or at their next tick.
            Duty::Commit(_, None) => step.rest.is_idle && has_had_input && tick < waited,
            // Heartbeats are counted, since a leader may have its own interval.
            Duty::Commit(_, Some(_)) => {
                let has_beaten = HEARTBEATS_TO_COMMIT <= self.rounds || timeout * STARVED_TIMEOUTS < waited;
                // A leader that may have abandoned a call without reading its reply needs the time for a retry.
                let has_read_replies = step.server.declared.visible().handled_messages;
                let least = if has_read_replies { heartbeat + tick } else { timeout * TIMEOUTS_TO_RETRY };
                step.rest.is_idle && has_beaten && least < waited
            }
            Duty::Answer(_) => {
                let has_transferred = Some(step.now.term) <= step.server.transfer_requested_in;
                let held = if has_transferred { ROUNDS_OF_TRANSFER } else { 0 };
                step.rest.is_idle && ROUNDS_TO_ANSWER + held <= self.rounds
            }
            Duty::Campaign => timeout * SILENT_TIMEOUTS + tick * LATE_TICKS < waited,
            Duty::StepDown => timeout * DEAF_TIMEOUTS < waited,
            Duty::Resign => timeout * DEMOTED_TIMEOUTS < waited,
        }
    }

    /// Says since when it is open, as a sentence.
    pub(super) fn age(&self, now: &Moment) -> String {
        const MICROSECOND: u64 = 1_000;
        let time = Span::from_micros(now.clock.0.saturating_sub(self.began.clock.0) / MICROSECOND);
        let inputs = now.inputs - self.began.inputs;
        format!(
            "This obligation began at event {}, and has been open for {time}, in which {} handled {inputs} input{}",
            self.began.event,
            self.server,
            if inputs == 1 { "" } else { "s" }
        )
    }
}

/// The open obligations of all servers. There are few: two for each server, and one for each waiting client.
#[derive(Clone, Default)]
pub(super) struct Obligations {
    /// By the position of the server that owes them, since each step searches those of its server several times.
    open: Vec<Vec<Obligation>>,
    /// An obligation counts as exercised if it is fulfilled.
    counters: CheckCounters,
}

impl Obligations {
    pub(super) fn of(servers: usize) -> Self {
        Self { open: vec![Vec::new(); servers], ..Self::default() }
    }

    pub(super) fn counters(&self) -> CheckCounters {
        self.counters
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Obligation> {
        self.open.iter().flatten()
    }

    pub(super) fn of_server(&mut self, position: usize) -> impl Iterator<Item = &mut Obligation> {
        self.open[position].iter_mut()
    }

    pub(super) fn has(&self, position: usize, is_meant: impl Fn(&Duty) -> bool) -> bool {
        self.open[position].iter().any(|obligation| is_meant(&obligation.duty))
    }

    pub(super) fn begin(&mut self, position: usize, server: NodeId, duty: Duty, began: Moment) {
        self.counters.evaluations += 1;
        self.open[position].push(Obligation { server, duty, began, rounds: 0, is_waived: false });
    }

    /// Lets the open obligations of this kind count as new ones.
    pub(super) fn begin_again(&mut self, position: usize, is_meant: impl Fn(&Duty) -> bool, began: Moment) {
        for obligation in self.open[position].iter_mut().filter(|it| is_meant(&it.duty)) {
            self.counters.evaluations += 1;
            obligation.began = began;
            obligation.rounds = 0;
            obligation.is_waived = false;
        }
    }

    pub(super) fn fulfil(&mut self, position: usize, is_meant: impl Fn(&Duty) -> bool) {
        let before = self.open[position].len();
        self.excuse(position, is_meant);
        self.counters.non_trivial += (before - self.open[position].len()) as u64;
    }

    pub(super) fn excuse(&mut self, position: usize, is_meant: impl Fn(&Duty) -> bool) {
        self.open[position].retain(|obligation| !is_meant(&obligation.duty));
    }

    /// Notes that these requests are answered, whichever leader owes them.
    pub(super) fn fulfil_requests(&mut self, is_meant: impl Fn(&Request) -> bool) {
        for position in 0..self.open.len() {
            self.fulfil(position, |duty| duty.request().is_some_and(&is_meant));
        }
    }

    pub(super) fn excuse_requests(&mut self, is_meant: impl Fn(&Request) -> bool) {
        for position in 0..self.open.len() {
            self.excuse(position, |duty| duty.request().is_some_and(&is_meant));
        }
    }

    /// Excuses what a server owes, and the answers to the reads that it has forwarded.
    pub(super) fn excuse_all_of(&mut self, position: usize, server: NodeId) {
        self.open[position].clear();
        self.excuse_requests(|request| request.server == server);
    }

    /// Whether [`take_overdue`](Self::take_overdue) would return anything, which it rarely does.
    pub(super) fn has_overdue(&self, position: usize, is_overdue: impl Fn(&Obligation) -> bool) -> bool {
        self.open[position].iter().any(|it| !it.is_waived && is_overdue(it))
    }

    /// Returns the obligations of a server that are overdue for the first time. They stay open.
    pub(super) fn take_overdue(
        &mut self,
        position: usize,
        is_overdue: impl Fn(&Obligation) -> bool,
    ) -> Vec<Obligation> {
        let mut overdue = Vec::new();
        for obligation in self.of_server(position).filter(|it| !it.is_waived && is_overdue(it)) {
            obligation.is_waived = true;
            overdue.push(obligation.clone());
        }
        overdue
    }
}
