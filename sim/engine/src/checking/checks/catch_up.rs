//! Checks that lagging followers catch up (§5.3): a leader keeps replicating until they have its
//! entire log.

use std::{
    collections::BTreeSet,
    hash::{Hash, Hasher},
};

use litemap::LiteMap;

use wavetank_process::{
    Description, LocalTime, MessageKind, Observation, Promise, Role,
    raft_core::{LogIndex, NodeId, Term},
};

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer, Unhashed};
use crate::checking::{names, rules};

/// Checks that a leader sends entries or a snapshot, not just heartbeats, to a member that responds
/// but is missing entries. If the leader has discarded those entries and does not have a snapshot
/// yet, it must create one within twenty election timeouts.
///
/// Only replies from the leader's current term reflect a member's log. An older reply may refer to
/// entries that the member has since replaced, and a leader that counted them as replicated would
/// never send the new ones. A leader must therefore not send anything in response to an older
/// reply. This is only required of implementations that [declare
/// it](wavetank_process::Semantics::steps_down_as_etcd), because a Raft that sends one request at a
/// time may send its next request after any reply. Every implementation breaks the rule if an older
/// reply causes it to commit.
///
/// A leader may keep sending a snapshot after the member no longer needs it. In correct runs, this
/// lasts at most eight election timeouts. A Raft that transfers snapshots itself only gets a
/// warning. The leader is not at fault if most messages between the two servers are lost.
#[derive(Clone, Debug, Default)]
pub struct CatchUp {
    /// The reply of an earlier term that a leader has received last.
    outdated: Option<Outdated>,
    /// For each leader and each member that needs no snapshot: the chunks that the leader sends
    /// nevertheless.
    needless: LiteMap<(NodeId, NodeId), Needless>,
    /// For each leader and each member that lags: their exchange since the leader last sent
    /// anything but a heartbeat.
    silences: LiteMap<(NodeId, NodeId), Silence>,
    /// Whether any message was a `Heartbeat`. Otherwise heartbeats look like entries, and a leader
    /// that sends nothing else goes unnoticed.
    knows_heartbeats: bool,
    /// The servers that have sent a snapshot in the chunks of `Replica`.
    chunk_senders: BTreeSet<NodeId>,
}

impl Hash for CatchUp {
    /// Leaves out `outdated`, which matters only until the event is over that brought this reply, and
    /// silences without a heartbeat: without them, the next reply would begin one. Only counters
    /// depend on `knows_heartbeats`, and `chunk_senders` only matters after much time.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { outdated: _, needless, silences, knows_heartbeats: _, chunk_senders: _ } = self;
        needless.hash(state);
        silences.iter().filter(|(_, silence)| 0 < silence.heartbeats).for_each(|silence| silence.hash(state));
    }
}

/// A reply of an earlier term.
#[derive(Clone, Copy, Debug)]
struct Outdated {
    leader: NodeId,
    from: NodeId,
    term: Term,
    /// What the reply says of its sender.
    promise: Promise,
    /// The number of the leader's input that brought this reply.
    input: u64,
}

/// Chunks of snapshots that follow each other within an election timeout, by the leader's clock.
#[derive(Clone, Copy, Debug, Hash)]
struct Needless {
    since: LocalTime,
    last: LocalTime,
    /// All messages between the two since then. They matter only when much time has passed, and in model
    /// checking none does. If they were hashed, each exchange would lead to a new state.
    to_member: Unhashed<Traffic>,
    to_leader: Unhashed<Traffic>,
}

/// The messages of one link.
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

/// It is a violation if a leader sends this many heartbeats in a row, over at least this many
/// election timeouts. Making and saving a snapshot usually takes about ten heartbeats. But in
/// random runs, a disk may be so slow that this takes up to twelve election timeouts.
const MAX_HEARTBEATS: u64 = 100;
const MAX_TIMEOUTS: u64 = 20;

impl CatchUp {
    /// A leader has received a reply.
    fn note_reply(&mut self, leader: &ObservedServer, from: NodeId, cluster: &[ObservedServer]) -> Finding {
        let pair = (leader.id, from);
        let Some((held, last)) = lag(leader, from, cluster) else {
            self.silences.remove(&pair);
            return Finding::Unconcerned;
        };
        let begins = Silence { since: leader.clock, heartbeats: 0, replied: false };
        let silence = self.silences.entry(pair).or_insert(begins);
        silence.replied = true;
        let ends = silence.since.after((leader.election_timeout * MAX_TIMEOUTS).0);
        if silence.heartbeats < MAX_HEARTBEATS || leader.clock < ends {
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

    /// A server receives a reply, perhaps of an earlier term.
    fn note_outdated(&mut self, server: &ObservedServer, from: NodeId, reply: &Description) {
        let Description { term, promise, .. } = *reply;
        let is_old = |shown: &Observation| shown.role == Role::Leader && term < shown.term;
        // If a timer is due, the leader may act for another reason.
        if !server.is_timer_due() && server.observation.as_ref().is_some_and(is_old) {
            let input = server.inputs + 1;
            self.outdated = Some(Outdated { leader: server.id, from, term, promise, input });
        }
    }

    /// The reply of an earlier term that a leader is handling.
    fn present_reply(&self, server: &ObservedServer) -> Option<Outdated> {
        self.outdated.filter(|reply| reply.leader == server.id && reply.input == server.inputs)
    }

    /// The state of a server has changed. No design lets an older reply commit entries.
    fn check_commit(&self, server: &ObservedServer, before: &Observation, now: &Observation) -> Finding {
        let Some(reply) = self.present_reply(server) else { return Finding::Unconcerned };
        let is_acknowledged = matches!(reply.promise, Promise::Holds { index } if now.commit <= index);
        if now.commit <= before.commit || !is_acknowledged {
            return Finding::Unconcerned;
        }
        Finding::violated(format!(
            "{} committed index {} based on a stale reply from its earlier term {}: {} may have replaced \
             those entries since then",
            server.id, now.commit, reply.term, reply.from
        ))
        .with([reply.from])
        .in_terms([reply.term])
        .at([now.commit])
        .breaks(rules::OLD_REPLY_IGNORED)
    }

    /// A server sends entries, or asks for a reply to them.
    fn check_append(&self, server: &ObservedServer, to: NodeId) -> Finding {
        let reply = self
            .present_reply(server)
            .filter(|reply| reply.from == to && server.semantics.steps_down_as_etcd);
        let Some(reply) = reply else { return Finding::Unconcerned };
        Finding::violated(format!(
            "{} sent entries to {to} in response to a stale reply from its earlier term {}: {to} may have \
             replaced its entries since then",
            server.id, reply.term
        ))
        .in_terms([reply.term])
        .breaks(rules::OLD_REPLY_IGNORED)
    }

    /// A server sends a snapshot, or a part of one, in a message of this kind.
    fn check_chunk(
        &mut self,
        server: &ObservedServer,
        to: NodeId,
        kind: MessageKind,
        cluster: &[ObservedServer],
    ) -> Finding {
        if kind == MessageKind::SnapshotChunk {
            self.chunk_senders.insert(server.id);
        }
        let pair = (server.id, to);
        let leads = server.observation.is_some_and(|shown| shown.role == Role::Leader);
        let begin = server.written().map(|log| log.base.index).filter(|_| leads);
        let receiver = cluster.iter().find(|other| other.id == to).and_then(|other| other.observation);
        // Without an auditor, it is not known what the leader could send instead.
        let applied = receiver.map(|shown| shown.applied);
        let Some(applied) = applied.filter(|applied| begin.is_some_and(|begin| begin <= *applied)) else {
            self.needless.remove(&pair);
            return Finding::Unconcerned;
        };
        let none = Unhashed::default();
        let begins = Needless { since: server.clock, last: server.clock, to_member: none, to_leader: none };
        let needless = self.needless.entry(pair).or_insert(begins);
        if needless.last.after(server.election_timeout.0) < server.clock {
            *needless = begins;
        }
        needless.last = server.clock;
        let is_unheard = needless.to_member.0.is_mostly_lost() || needless.to_leader.0.is_mostly_lost();
        if is_unheard || server.clock < needless.since.after((server.election_timeout * MAX_TIMEOUTS).0) {
            return Finding::Holds;
        }
        Finding::violated(format!(
            "{} keeps sending snapshots to {to}, although {to} has applied up to index {applied} and the \
             leader's log contains all later entries",
            server.id
        ))
        .at([applied])
        .breaks(rules::SNAPSHOT_NEEDED)
        .failing_if(self.chunk_senders.contains(&server.id))
    }

    /// Counts a message on this link, if one of its ends sends the other needless snapshots.
    fn count(&mut self, from: NodeId, to: NodeId, add: fn(&mut Traffic)) {
        if let Some(needless) = self.needless.get_mut(&(from, to)) {
            add(&mut needless.to_member.0);
        }
        if let Some(needless) = self.needless.get_mut(&(to, from)) {
            add(&mut needless.to_leader.0);
        }
    }

    /// A server sends a message to another server.
    fn note_sent(&mut self, pair: (NodeId, NodeId), kind: MessageKind) {
        self.knows_heartbeats |= kind == MessageKind::Heartbeat;
        if kind != MessageKind::Heartbeat {
            self.silences.remove(&pair);
        } else if let Some(silence) = self.silences.get_mut(&pair) {
            silence.heartbeats += u64::from(silence.replied);
            silence.replied = false;
        }
    }
}

/// The last indexes of a member's log and of its leader's log, if the member's log is shorter.
fn lag(leader: &ObservedServer, member: NodeId, cluster: &[ObservedServer]) -> Option<(LogIndex, LogIndex)> {
    let leading = leader.observation.filter(|shown| shown.role == Role::Leader)?;
    let following = cluster.iter().find(|server| server.id == member)?.observation?;
    let lags = following.last.index < leading.last.index && leader.members().contains(member);
    lags.then_some((following.last.index, leading.last.index))
}

impl BuiltIn for CatchUp {
    const NAME: &str = names::CATCH_UP;
    const INVARIANT: &str = "a leader keeps sending entries or a snapshot until a lagging follower has \
        caught up, and then stops. It only uses replies from its current term to track a follower's log \
        (paper, §5.3).";
    const WANTS: &[FactKind] = &[FactKind::Received, FactKind::Sent, FactKind::Changed];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        match fact {
            Fact::Sent { to, .. } => self.count(server.id, *to, |traffic| traffic.sent += 1),
            Fact::Received { from, .. } => self.count(*from, server.id, |traffic| traffic.arrived += 1),
            _ => (),
        }
        match fact {
            Fact::Received { from, message } => {
                let kind = message.known_kind();
                // These count only in the term of the leader.
                if kind.is_reply_to_leader() {
                    self.note_outdated(server, *from, message);
                }
                if kind.is_reply() { self.note_reply(server, *from, cluster) } else { Finding::Unconcerned }
            }
            Fact::Sent { to, message } => {
                let kind = message.known_kind();
                self.note_sent((server.id, *to), kind);
                match kind {
                    MessageKind::AppendEntries => self.check_append(server, *to),
                    _ if kind.has_snapshot() => self.check_chunk(server, *to, kind, cluster),
                    _ => Finding::Unconcerned,
                }
            }
            Fact::Observed { before, now } => self.check_commit(server, before, now),
            _ => Finding::Unconcerned,
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::{
        Description, Promise,
        raft_core::{EntryId, MemberChange},
    };

    use super::*;
    use crate::{
        checking::checks::testing::{
            acknowledgement, change, cluster, compacted, node, observation, reconfigured,
        },
        environment::time::Span,
    };

    fn message(kind: &'static str) -> Description {
        Description { kind, term: Term(1), promise: Promise::None }
    }

    /// A cluster in which n1 leads with a log to index 5, and n2 has a log to index `last`.
    fn lagging(last: u64) -> Vec<ObservedServer> {
        let mut cluster = cluster(3);
        let shown = |role, last| Observation {
            last: EntryId::new(1, last),
            applied: LogIndex(1),
            ..observation(role, 1)
        };
        cluster[0].observation = Some(shown(Role::Leader, 5));
        cluster[1].observation = Some(shown(Role::Follower, last));
        cluster
    }

    /// n1 sends n2 a message of this kind, and n2 sends this many replies.
    fn exchange(
        check: &mut CatchUp,
        cluster: &[ObservedServer],
        kind: &'static str,
        replies: u64,
    ) -> Finding {
        let sent = Fact::Sent { to: node(2), message: &message(kind) };
        assert!(!matches!(check.check(&sent, 0, cluster), Finding::Violated(_)), "{kind}");
        let reply = Fact::Received { from: node(2), message: &message("HeartbeatReply") };
        (0..replies).map(|_| check.check(&reply, 0, cluster)).last().unwrap_or(Finding::Unconcerned)
    }

    /// n1 sends n2 a message of this kind and then `count` heartbeats, and n2 replies to each.
    fn heartbeats_after(
        check: &mut CatchUp,
        cluster: &mut [ObservedServer],
        kind: &'static str,
        count: u64,
    ) -> Finding {
        let first = exchange(check, cluster, kind, 1);
        let timeouts = cluster[0].election_timeout * MAX_TIMEOUTS;
        cluster[0].clock = cluster[0].clock.after(timeouts.0);
        (0..count).map(|_| exchange(check, cluster, "Heartbeat", 1)).last().unwrap_or(first)
    }

    #[test]
    fn a_member_that_lags_and_is_sent_only_heartbeats_is_a_violation() {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
        let finding = heartbeats_after(&mut check, &mut cluster, "AppendEntries", MAX_HEARTBEATS - 1);
        assert_eq!(finding, Finding::Holds);
        let expected = "n2 is responding, but leader n1 only sends it heartbeats, although its log ends at \
                        index 3 and the leader's ends at 5";
        assert_eq!(
            exchange(&mut check, &cluster, "Heartbeat", 1),
            Finding::violated(expected).at([LogIndex(3)]).breaks(rules::LAGGARD_SERVED)
        );
    }

    #[test]
    fn a_slow_disk_may_take_a_while_for_a_snapshot() {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
        for _ in 0..2 * MAX_HEARTBEATS {
            assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
        }
        let timeouts = cluster[0].election_timeout * MAX_TIMEOUTS;
        cluster[0].clock = cluster[0].clock.after(timeouts.0 - 1);
        assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
        cluster[0].clock = cluster[0].clock.after(1);
        assert_ne!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
    }

    #[test]
    fn an_append_or_a_snapshot_chunk_resets_the_heartbeat_count() {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(3));
        for kind in ["AppendEntries", "SnapshotChunk", "AppendEntries"] {
            let finding = heartbeats_after(&mut check, &mut cluster, kind, MAX_HEARTBEATS - 1);
            assert_eq!(finding, Finding::Holds, "{kind}");
        }
    }

    #[test]
    fn a_heartbeat_counts_once_if_it_has_any_replies() {
        let (mut check, cluster) = (CatchUp::default(), lagging(3));
        assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 2 * MAX_HEARTBEATS), Finding::Holds);
        for _ in 0..2 * MAX_HEARTBEATS {
            exchange(&mut check, &cluster, "Heartbeat", 0);
        }
        assert_eq!(exchange(&mut check, &cluster, "Heartbeat", 1), Finding::Holds);
    }

    /// The finding when n1, which leads t1, receives a reply of `term`, handles `inputs` other
    /// inputs, and then sends entries to n2.
    fn reacts(term: u64, is_timer_due: bool, inputs: u64) -> Finding {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
        let reply = Description { term: Term(term), ..message("AppendEntriesReply") };
        cluster[0].deadline = is_timer_due.then_some(cluster[0].clock);
        check.check(&Fact::Received { from: node(2), message: &reply }, 0, &cluster);
        cluster[0].inputs += inputs;
        check.check(&Fact::Sent { to: node(2), message: &message("AppendEntries") }, 0, &cluster)
    }

    #[test]
    fn a_leader_that_reacts_to_a_reply_of_an_earlier_term_is_a_violation() {
        assert!(matches!(reacts(0, false, 1), Finding::Violated(_)));
        assert_eq!(reacts(1, false, 1), Finding::Unconcerned, "of its own term");
        assert_eq!(reacts(0, true, 1), Finding::Unconcerned, "a heartbeat may be due");
        assert_eq!(reacts(0, false, 2), Finding::Unconcerned, "because of a later input");
    }

    #[test]
    fn a_commit_on_a_reply_of_an_earlier_term_is_a_violation_whatever_is_declared() {
        for steps_down_as_etcd in [false, true] {
            let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
            cluster[0].semantics.steps_down_as_etcd = steps_down_as_etcd;
            check.check(&Fact::Received { from: node(2), message: &acknowledgement(0, 5) }, 0, &cluster);
            cluster[0].inputs += 1;
            let at = |commit| Observation { commit: LogIndex(commit), ..observation(Role::Leader, 1) };
            let finding = check.check(&Fact::Observed { before: &at(1), now: &at(5) }, 0, &cluster);
            assert!(matches!(finding, Finding::Violated(_)), "{steps_down_as_etcd}");
        }
    }

    /// The last finding when n1 sends n2, which has applied `applied`, a chunk of a snapshot in each of 30
    /// periods of this length. The log of n1 begins after 3.
    fn chunks(applied: u64, period: Span) -> Finding {
        snapshots("SnapshotChunk", applied, period, None)
    }

    /// The same for messages of this kind. Each is answered, unless its receiver is the `deaf` server.
    fn snapshots(kind: &'static str, applied: u64, period: Span, deaf: Option<NodeId>) -> Finding {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
        compacted(&mut cluster[0], EntryId::new(1, 3), true, &[1, 1]);
        cluster[1].observation.as_mut().expect("it follows").applied = LogIndex(applied);
        let chunk = message(kind);
        let reply = message("SnapshotChunkReply");
        let mut send = || {
            cluster[0].clock = cluster[0].clock.after(period.0);
            if deaf != Some(node(2)) {
                check.check(&Fact::Received { from: node(1), message: &chunk }, 1, &cluster);
                check.check(&Fact::Sent { to: node(1), message: &reply }, 1, &cluster);
            }
            if deaf.is_none() {
                check.check(&Fact::Received { from: node(2), message: &reply }, 0, &cluster);
            }
            check.check(&Fact::Sent { to: node(2), message: &chunk }, 0, &cluster)
        };
        (0..30).map(|_| send()).last().expect("there are some")
    }

    #[test]
    fn endless_unneeded_snapshots_are_a_violation() {
        let timeout = cluster(1)[0].election_timeout;
        assert!(matches!(chunks(3, timeout), Finding::Violated(_)));
        assert_eq!(chunks(2, timeout), Finding::Unconcerned, "it is needed");
        assert_eq!(chunks(3, timeout / 2), Finding::Holds, "not for long");
        assert_eq!(chunks(3, timeout * 2), Finding::Holds, "each is a new one");
    }

    #[test]
    fn a_leader_may_repeat_a_snapshot_while_it_or_its_replies_are_lost() {
        let timeout = cluster(1)[0].election_timeout;
        for deaf in [node(1), node(2)] {
            assert_eq!(snapshots("SnapshotChunk", 3, timeout, Some(deaf)), Finding::Holds, "{deaf}");
        }
    }

    #[test]
    fn a_raft_that_sends_its_own_snapshots_without_end_gets_a_warning() {
        let timeout = cluster(1)[0].election_timeout;
        let is_certain = |kind| match snapshots(kind, 3, timeout, None) {
            Finding::Violated(details) => details.about.is_certain,
            other => panic!("{other:?}"),
        };
        assert_eq!(rules::SNAPSHOT_NEEDED.level, rules::Level::Warns);
        assert!(!is_certain("InstallSnapshot"));
        assert!(is_certain("SnapshotChunk"));
    }

    #[test]
    fn any_snapshot_counts_as_needed_if_logs_are_unreadable() {
        let (mut check, mut cluster) = (CatchUp::default(), lagging(5));
        cluster[0].written = None;
        let sent = Fact::Sent { to: node(2), message: &message("SnapshotChunk") };
        assert_eq!(check.check(&sent, 0, &cluster), Finding::Unconcerned);
    }

    #[test]
    fn up_to_date_servers_and_non_members_need_not_be_sent_entries() {
        let mut removed = lagging(3);
        reconfigured(&mut removed[0], &[(1, change(&[MemberChange::Remove(node(2))]))], 1);
        for mut cluster in [lagging(5), removed] {
            let mut check = CatchUp::default();
            let finding = heartbeats_after(&mut check, &mut cluster, "AppendEntries", 2 * MAX_HEARTBEATS);
            assert_eq!(finding, Finding::Unconcerned);
        }
    }
}
