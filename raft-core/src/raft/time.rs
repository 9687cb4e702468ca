//! Time and timers. The core measures time in ticks and never reads a clock.

use super::Raft;
use crate::{
    error::TimeoutError,
    event::Event,
    id::{NodeId, Ticks},
    quorum::VoteResult,
    role::{Role, RoleKind},
};

impl Raft {
    /// Advances time by one tick.
    pub fn tick(&mut self) {
        self.advance(Ticks(1));
    }

    /// Advances time by several ticks in one call. Use this to skip to the [next
    /// timeout](Self::ticks_until_timeout), or to catch up on the ticks missed during a pause.
    ///
    /// Every tick is counted. Otherwise, a paused leader's lease would outlast the period for which
    /// voters withhold their votes. The leader would also keep its role without hearing from any
    /// follower, despite check-quorum. However, a timer that expired several times fires only once,
    /// because there is no point in repeating missed heartbeats or elections. Only the quorum check
    /// may run twice.
    ///
    /// Deliver ticks before any messages and requests that arrived after them. Late ticks would
    /// shorten the period for which a vote is withheld, and extend a lease.
    pub fn advance(&mut self, ticks: Ticks) {
        // A timer that is not in use may run for any length of time, so the sum saturates.
        let count = |elapsed: &mut Ticks| elapsed.0 = elapsed.0.saturating_add(ticks.0);
        self.vote_withheld.0 = self.vote_withheld.0.saturating_sub(ticks.0);
        count(&mut self.election_elapsed);
        self.age_forwarded_reads(ticks);
        if let Role::Leader(leader) = &mut self.role {
            count(&mut leader.heartbeat_elapsed);
            if self.config.keeps_lease() {
                count(&mut leader.clock);
            }
            self.fire_leader_timers(ticks);
        } else if self.election_timeout.is_some_and(|timeout| timeout <= self.election_elapsed)
            && self.is_promotable()
        {
            self.election_elapsed = Ticks(0);
            // If the election cannot start now, it is tried again after the next timeout.
            let _ = self.campaign();
        }
        self.assert_invariants();
    }

    /// Returns the number of ticks until the next timer fires, which is at least 1. Returns `None`
    /// if no timer is running. That is the case when no forwarded read is pending and this replica
    /// is either not a voter or still waiting for its [election
    /// timeout](Self::wants_election_timeout).
    pub fn ticks_until_timeout(&self) -> Option<Ticks> {
        let until = |due: Ticks, elapsed: Ticks| due.0.saturating_sub(elapsed.0).max(1);
        if let Role::Leader(leader) = &self.role {
            let heartbeat = until(self.config.heartbeat_interval, leader.heartbeat_elapsed);
            return Some(Ticks(heartbeat.min(until(self.config.election_timeout, self.election_elapsed))));
        }
        let timeout = self.election_timeout.filter(|_| self.is_promotable());
        let election = timeout.map(|timeout| Ticks(until(timeout, self.election_elapsed)));
        let read = self.forwarded_reads.first().map(|(_, left)| *left);
        election.into_iter().chain(read).min()
    }

    /// Returns `true` if the election timer was reset and needs a new timeout. The timer starts
    /// once the driver supplies the timeout.
    pub fn wants_election_timeout(&self) -> bool {
        self.election_timeout.is_none() && self.role() != RoleKind::Leader
    }

    /// Sets the election timeout. To make split votes rare (§3.4), the driver should choose it at
    /// random between T and 2T - 1 ticks, where T is
    /// [`election_timeout`](crate::Config::election_timeout).
    ///
    /// # Errors
    /// Returns an error if the timeout is outside that range.
    pub fn set_election_timeout(&mut self, timeout: Ticks) -> Result<(), TimeoutError> {
        let base = self.config.election_timeout;
        if timeout < base || 2 * base.0 <= timeout.0 {
            return Err(TimeoutError { given: timeout, base });
        }
        if self.wants_election_timeout() {
            self.election_elapsed = Ticks(0);
        }
        self.election_timeout = Some(timeout);
        Ok(())
    }

    fn fire_leader_timers(&mut self, passed: Ticks) {
        let (timeout, interval) = (self.config.election_timeout.0, self.config.heartbeat_interval.0);
        let timeouts = self.election_elapsed.0 / timeout;
        self.election_elapsed.0 %= timeout;
        // After a pause, the first check counts the servers that were heard from before it. The
        // second check finds no servers, and a third would not find any either.
        for _ in 0..timeouts.min(2) {
            let successor = self.successor();
            if self.config.check_quorum {
                self.check_quorum();
            }
            if self.config.retry_automatic_leave {
                self.leave_joint_automatically();
            }
            // The time for a transfer of the leadership is over.
            let has_failed = self.abort_transfer();
            if self.config.hand_over_slow_disk {
                // After a pause, the answers of the disk are still to come.
                self.check_disk(successor, has_failed, timeout <= passed.0);
            }
        }
        if let Role::Leader(leader) = &mut self.role
            && interval <= leader.heartbeat_elapsed.0
        {
            leader.heartbeat_elapsed.0 %= interval;
            self.broadcast_heartbeat();
        }
    }

    /// Steps down unless a quorum was heard from since the last check (§6.2).
    fn check_quorum(&mut self) {
        let this = self.config.id;
        let Role::Leader(leader) = &mut self.role else { return };
        let active = self
            .configuration
            .voters()
            .vote_result(|voter| Some(leader.member(voter).is_some_and(|progress| progress.recently_active)));
        for (id, progress) in leader.members.iter_mut() {
            progress.recently_active = id == this;
        }
        if active != VoteResult::Won {
            self.record(Event::QuorumLost { term: self.term() });
            self.become_follower(self.term(), None);
        }
    }

    /// The voter that has most of the log, among those that were heard from since the last quorum
    /// check.
    fn successor(&self) -> Option<NodeId> {
        let voters = self.peers().filter(|(id, _)| self.configuration.is_voter(*id));
        let heard = voters.filter(|(_, progress)| progress.is_recently_active());
        heard.max_by_key(|(_, progress)| progress.matched()).map(|(id, _)| id)
    }

    /// Hands over to `successor` if something that was committed at the last check still cannot be
    /// applied, because it is not durable here. Steps down if such a transfer has just failed.
    fn check_disk(&mut self, successor: Option<NodeId>, has_failed: bool, was_paused: bool) {
        let (commit, applicable) = (self.log.commit(), self.log.applicable(self.config.apply_before_durable));
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.commit_at_check <= applicable {
            leader.commit_at_check = commit;
            return;
        }
        if was_paused {
            return;
        }
        self.record(Event::DiskHangs { durable: self.log.durable() });
        if has_failed {
            self.become_follower(self.term(), None);
        } else if let Some(to) = successor {
            // It is a voter, and this server leads.
            let _ = self.transfer_leadership(to);
        }
    }
}
