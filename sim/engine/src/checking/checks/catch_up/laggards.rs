//! The rule `laggard-served`: a leader sends entries or a snapshot, and not just heartbeats, to a member that responds
//! but lacks entries. If the leader has discarded those entries and has no snapshot yet, it must create one in time.

use std::hash::{Hash, Hasher};

use litemap::LiteMap;

use wavetank_process::{
    LocalTime, MessageKind, Role,
    raft_core::{LogIndex, NodeId},
};

use super::{Finding, MAX_TIMEOUTS, ObservedServer, Pair};
use crate::checking::rules;

/// It is a violation if a leader sends this many heartbeats in a row, over at least [`MAX_TIMEOUTS`]. Making and
/// saving a snapshot usually takes about ten heartbeats.
pub(super) const MAX_HEARTBEATS: u64 = 100;

#[derive(Clone, Debug, Default)]
pub(super) struct Laggards {
    /// For each leader and each member that lags: their exchange since the leader last sent
    /// anything but a heartbeat.
    silences: LiteMap<Pair, Silence>,
    /// Whether any message was a `Heartbeat`. Otherwise heartbeats look like entries, and a leader
    /// that sends nothing else goes unnoticed.
    knows_heartbeats: bool,
}

impl Hash for Laggards {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // Only counters depend on `knows_heartbeats`.
        let Self { silences, knows_heartbeats: _ } = self;
        // A silence without a heartbeat is as good as none, since the next reply would begin one.
        silences.iter().filter(|(_, silence)| 0 < silence.heartbeats).for_each(|silence| silence.hash(state));
    }
}

/// The replies and heartbeats between a leader and a member that lags.
#[derive(Clone, Debug, Hash)]
struct Silence {
    /// When the leader got the first reply, by its own clock.
    since: LocalTime,
    /// How many heartbeats were sent after a reply. Several replies between two heartbeats count as
    /// one, because a member that was paused sends them all at once.
    heartbeats: u64,
    /// Whether a reply has arrived since the last heartbeat.
    replied: bool,
}

impl Laggards {
    /// A server sends a message to another server.
    pub(super) fn note_sent(&mut self, pair: Pair, kind: MessageKind) {
        self.knows_heartbeats |= kind == MessageKind::Heartbeat;
        if kind != MessageKind::Heartbeat {
            self.silences.remove(&pair);
        } else if let Some(silence) = self.silences.get_mut(&pair) {
            silence.heartbeats += u64::from(silence.replied);
            silence.replied = false;
        }
    }

    /// A leader has received a reply.
    pub(super) fn check_reply(
        &mut self,
        leader: &ObservedServer,
        from: NodeId,
        cluster: &[ObservedServer],
    ) -> Finding {
        let pair = (leader.id, from);
        let Some((held, last)) = lag(leader, from, cluster) else {
            self.silences.remove(&pair);
            return Finding::Unconcerned;
        };
        let new_silence = Silence { since: leader.clock, heartbeats: 0, replied: false };
        let silence = self.silences.entry(pair).or_insert(new_silence);
        silence.replied = true;
        let deadline = silence.since.after((leader.election_timeout * MAX_TIMEOUTS).0);
        if silence.heartbeats < MAX_HEARTBEATS || leader.clock < deadline {
            return if self.knows_heartbeats { Finding::Holds } else { Finding::Trivial };
        }
        Finding::violated(format!(
            "{from} is responding, but leader {} only sends it heartbeats, although its log ends at index \
             {held} and the leader's ends at {last}",
            leader.id
        ))
        .at([held])
        .breaks(rules::LAGGARD_SERVED)
    }
}

/// The last indexes of a member's log and of its leader's log, if the member's log is shorter.
fn lag(leader: &ObservedServer, member: NodeId, cluster: &[ObservedServer]) -> Option<(LogIndex, LogIndex)> {
    let leading = leader.observation.filter(|shown| shown.role == Role::Leader)?;
    let following = cluster.iter().find(|server| server.id == member)?.observation?;
    let lags = following.last.index < leading.last.index && leader.members().contains(member);
    lags.then_some((following.last.index, leading.last.index))
}
