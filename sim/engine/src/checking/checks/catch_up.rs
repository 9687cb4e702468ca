//! Checks that lagging followers catch up (§5.3): a leader keeps replicating until they have its
//! entire log. Each rule has a module with its own state, and this one passes the facts on.

mod laggards;
mod old_replies;
mod snapshots;
#[cfg(test)]
mod tests;

use wavetank_process::{MessageKind, raft_core::NodeId};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, Unhashed};
use crate::checking::names;
use laggards::Laggards;
use old_replies::OldReplies;
use snapshots::NeedlessSnapshots;

/// For how many election timeouts a leader may withhold entries, or send needless snapshots. In random runs, a slow
/// disk delays a snapshot by up to twelve, and a correct leader repeats one for up to eight.
const MAX_TIMEOUTS: u64 = 20;

/// A leader, and one of its followers.
type Pair = (NodeId, NodeId);

/// Checks that a leader serves a member that lags, ignores replies from earlier terms, and stops sending a snapshot
/// that is not needed.
#[derive(Clone, Debug, Default, Hash)]
pub struct CatchUp {
    snapshots: NeedlessSnapshots,
    laggards: Laggards,
    /// A reply matters only during the event that delivers it.
    old_replies: Unhashed<OldReplies>,
}

impl BuiltIn for CatchUp {
    const NAME: &str = names::CATCH_UP;
    const INVARIANT: &str = "a leader keeps sending entries or a snapshot until a lagging follower has \
        caught up, and then stops. It only uses replies from its current term to track a follower's log \
        (paper, §5.3).";
    const WANTS: &[FactKind] = &[FactKind::Received, FactKind::Sent, FactKind::Changed];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let Self { snapshots, laggards, old_replies: Unhashed(old_replies) } = self;
        let server = &cluster[position];
        match *fact {
            Fact::Received { from, message } => {
                let kind = message.known_kind();
                snapshots.note_arrived(from, server.id);
                if kind.is_reply_to_leader() {
                    old_replies.note_reply(server, from, message);
                }
                if kind.is_reply() {
                    laggards.check_reply(server, from, cluster)
                } else {
                    Finding::Unconcerned
                }
            }
            Fact::Sent { to, message } => {
                let kind = message.known_kind();
                snapshots.note_sent(server.id, to);
                laggards.note_sent((server.id, to), kind);
                match kind {
                    MessageKind::AppendEntries => old_replies.check_append(server, to),
                    _ if kind.has_snapshot() => snapshots.check_chunk(server, to, kind, cluster),
                    _ => Finding::Unconcerned,
                }
            }
            Fact::Observed { before, now } => old_replies.check_commit(server, before, now),
            _ => Finding::Unconcerned,
        }
    }
}
