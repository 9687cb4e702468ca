//! The rule `snapshot-needed`: a leader stops sending snapshots to a member that can continue from the leader's log.
//!
//! A Raft that transfers snapshots itself only gets a warning. The leader is not at fault if most messages between the
//! two servers are lost.

use std::collections::BTreeSet;

use litemap::LiteMap;

use wavetank_process::{
    LocalTime, MessageKind, Role,
    raft_core::{LogIndex, NodeId},
};

use super::{Finding, MAX_TIMEOUTS, ObservedServer, Pair, Unhashed};
use crate::checking::rules;

#[derive(Clone, Debug, Default, Hash)]
pub(super) struct NeedlessSnapshots {
    /// For each leader and each member that needs no snapshot: the chunks that the leader sends nevertheless.
    streaks: LiteMap<Pair, Streak>,
    /// The servers that have sent a snapshot in the chunks of `Replica`. Like [`Traffic`], this matters only after
    /// much time.
    chunk_senders: Unhashed<BTreeSet<NodeId>>,
}

/// Chunks of snapshots that follow each other within an election timeout, by the leader's clock.
#[derive(Clone, Copy, Debug, Hash)]
struct Streak {
    since: LocalTime,
    last: LocalTime,
    to_member: Unhashed<Traffic>,
    to_leader: Unhashed<Traffic>,
}

/// All messages on one link during a streak. They matter only when much time has passed, and in model checking none
/// does. If they were hashed, each exchange would lead to a new state.
#[derive(Clone, Copy, Debug, Default)]
struct Traffic {
    sent: u64,
    arrived: u64,
}

impl Traffic {
    fn is_mostly_lost(self) -> bool {
        self.arrived < self.sent / 2
    }
}

impl NeedlessSnapshots {
    pub(super) fn note_sent(&mut self, from: NodeId, to: NodeId) {
        self.count(from, to, |traffic| traffic.sent += 1);
    }

    pub(super) fn note_arrived(&mut self, from: NodeId, to: NodeId) {
        self.count(from, to, |traffic| traffic.arrived += 1);
    }

    /// Counts a message on this link, if one of its ends sends the other needless snapshots.
    fn count(&mut self, from: NodeId, to: NodeId, add: fn(&mut Traffic)) {
        if let Some(streak) = self.streaks.get_mut(&(from, to)) {
            add(&mut streak.to_member.0);
        }
        if let Some(streak) = self.streaks.get_mut(&(to, from)) {
            add(&mut streak.to_leader.0);
        }
    }

    /// A server sends a snapshot, or a part of one, in a message of this kind.
    pub(super) fn check_chunk(
        &mut self,
        server: &ObservedServer,
        to: NodeId,
        kind: MessageKind,
        cluster: &[ObservedServer],
    ) -> Finding {
        if kind == MessageKind::SnapshotChunk {
            self.chunk_senders.0.insert(server.id);
        }
        let pair = (server.id, to);
        let Some(applied) = applied_within_log(server, to, cluster) else {
            self.streaks.remove(&pair);
            return Finding::Unconcerned;
        };
        let none = Unhashed::default();
        let new_streak = Streak { since: server.clock, last: server.clock, to_member: none, to_leader: none };
        let streak = self.streaks.entry(pair).or_insert(new_streak);
        if streak.last.after(server.election_timeout.0) < server.clock {
            *streak = new_streak;
        }
        streak.last = server.clock;
        let is_unheard = streak.to_member.0.is_mostly_lost() || streak.to_leader.0.is_mostly_lost();
        let deadline = streak.since.after((server.election_timeout * MAX_TIMEOUTS).0);
        if is_unheard || server.clock < deadline {
            return Finding::Holds;
        }
        Finding::violated(format!(
            "{} keeps sending snapshots to {to}, although {to} has applied up to index {applied} and the \
             leader's log contains all later entries",
            server.id
        ))
        .at([applied])
        .breaks(rules::SNAPSHOT_NEEDED)
        .failing_if(self.chunk_senders.0.contains(&server.id))
    }
}

/// A member's applied index, if its leader's log has all later entries.
fn applied_within_log(
    leader: &ObservedServer,
    member: NodeId,
    cluster: &[ObservedServer],
) -> Option<LogIndex> {
    let leads = leader.observation?.role == Role::Leader;
    // Without an auditor, it is not known what the leader could send instead.
    let base = leader.written()?.base.index;
    let applied = cluster.iter().find(|server| server.id == member)?.observation?.applied;
    (leads && base <= applied).then_some(applied)
}
