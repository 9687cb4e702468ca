//! Plays faults that consist of several stages, each of which waits for the cluster to react.
//!
//! Many bugs need three or four things in the right order, such as a pause, an election, a write and a read.
//! Independent faults would take millions of runs to line up like that. An *episode* lines them up. It uses
//! only ordinary actions, so it is recorded, shrunk and replayed like any other fault.
//!
//! An episode acts between events, and never at the instant of one. So a scenario that waits for the same
//! time gives the same run.
//!
//! When all faults are healed, an episode is dropped with its remaining stages. `Turn::heal` then restores the
//! links, repairs the disks, and resumes or restarts the servers.

use std::collections::VecDeque;

use bytes::Bytes;
use wavetank_process::{raft_core::NodeId, service::OwnRequest};

use super::{
    FaultKind, Strike, Turn,
    schedule::running,
    turn::{crashes_non_follower, is_effective_crash},
};
use wavetank_engine::{
    cluster::{
        Cluster,
        action::{Action, Effect},
        position,
    },
    environment::{
        choices::{Site, labels},
        client,
        odds::Percent,
        time::{Span, Time},
    },
};

pub(super) const SITE: Site = Site::of(labels::FAULT_SERVICE, 1);

/// The time between an event and an episode's reaction to it.
const REACTION: Span = Span::from_micros(1);

/// How many election timeouts a fault waits for a new leader.
pub(super) const SUCCESSION_TIMEOUTS: u64 = 4;

/// How often a write is tried. Each attempt takes up to half an election timeout.
const ATTEMPTS: u64 = 12;

/// Returns the next stages, given the server that the episode is about.
pub(super) type Plan = fn(&mut Turn<'_>, NodeId) -> Vec<Stage>;

/// The stages that send requests need an exclusive episode of a service.
#[derive(Debug)]
pub(super) enum Stage {
    /// The action is skipped if it is impossible, for example because another fault has taken its server down.
    Do(Action),
    Sleep(Span),
    /// Waits for at most this time.
    Await(Goal, Span),
    /// Sends a write of a new key, without waiting for the answer.
    Write(NodeId),
    /// Sends a read of the key that was written last.
    Read(NodeId),
    /// Sends a request for one of the service's own operations.
    Call(NodeId, OwnRequest<'static>),
    /// Writes until a server other than `except` acknowledges.
    Commit {
        except: Option<NodeId>,
        attempt: u64,
    },
    /// The episode has taken effect if this goal is met now.
    Proof(Goal),
    Then(Plan, NodeId),
    /// Follows the plan only if this goal is met now.
    If(Goal, Plan, NodeId),
}

impl Stage {
    pub(super) fn commit(except: Option<NodeId>) -> Self {
        Self::Commit { except, attempt: 0 }
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Goal {
    /// The last request was acknowledged or refused.
    Answered,
    Acknowledged,
    LeaderOtherThan(NodeId),
    /// A thread of this server is held.
    Held(NodeId),
    /// This server has begun more than this number of syncs.
    Synced(NodeId, u64),
    /// The same for all its file operations.
    UsedFiles(NodeId, usize),
    /// This server has applied more than this index.
    #[cfg(feature = "services")]
    Applied(NodeId, wavetank_process::raft_core::LogIndex),
    /// The cluster has restored more than this number of snapshots.
    #[cfg(feature = "services")]
    Restored(u64),
    /// Any other condition on a server.
    Custom(fn(&Cluster, NodeId) -> bool, NodeId),
}

/// Episodes use a client that sends nothing by itself. Only the run of a service has one.
fn own_client(cluster: &Cluster) -> Option<usize> {
    cluster.options().clients.iter().rposition(|client| client.operations == 0)
}

impl Goal {
    fn is_met(self, cluster: &Cluster) -> bool {
        let answer = || cluster.client(own_client(cluster)?).status();
        match self {
            Self::Answered => answer() != Some(&client::Status::Open),
            Self::Acknowledged => matches!(answer(), Some(client::Status::Done(_))),
            Self::LeaderOtherThan(old) => cluster.leader().is_some_and(|leader| leader != position(old)),
            Self::Held(server) => cluster.server(server).held_threads().is_some_and(|held| !held.is_empty()),
            Self::Synced(server, before) => before < cluster.server(server).begun_syncs(),
            Self::UsedFiles(server, before) => before < cluster.server(server).file_operations().len(),
            Self::Custom(condition, server) => condition(cluster, server),
            #[cfg(feature = "services")]
            Self::Applied(server, before) => {
                cluster.shown(server).is_some_and(|shown| before < shown.applied)
            }
            #[cfg(feature = "services")]
            Self::Restored(before) => before < cluster.as_service().restored_snapshots(),
        }
    }
}

impl Turn<'_> {
    pub(super) fn timeout(&self) -> Span {
        self.cluster.election_timeout()
    }

    pub(super) fn latency(&self) -> Span {
        self.cluster.options().network.latency_mean
    }

    pub(super) fn await_successor(&self, leader: NodeId) -> Stage {
        Stage::Await(Goal::LeaderOtherThan(leader), self.timeout() * SUCCESSION_TIMEOUTS)
    }

    /// Heals all faults, so that this plan for a Raft has a working cluster to itself.
    pub(super) fn undisturbed(&mut self, plan: Plan) -> Strike {
        self.heal();
        Strike::ExclusiveEpisode(plan)
    }

    pub(super) fn happens(&mut self, Percent(percent): Percent) -> bool {
        self.choices.chance(SITE, percent, 100)
    }

    pub(super) fn sleep_up_to(&mut self, most: Span) -> Stage {
        Stage::Sleep(REACTION + Span(self.choices.range(SITE, 0, most.0)))
    }

    /// Returns the running servers other than this one, beginning with a random one.
    pub(super) fn others(&mut self, except: Option<NodeId>) -> Vec<NodeId> {
        let mut others = running(self.cluster).filter(|id| Some(*id) != except).collect::<Vec<_>>();
        let first = self.choices.choose(SITE, others.len().max(1) as u64);
        others.rotate_left(first as usize);
        others
    }

    fn ask(&mut self, to: NodeId, is_read: bool) {
        let Some(place) = own_client(self.cluster) else { return };
        let command = self.cluster.choose_operation(place, is_read);
        self.send(to, command);
    }

    fn send(&mut self, to: NodeId, command: Bytes) {
        let Some(place) = own_client(self.cluster) else { return };
        let client = self.cluster.client(place).id();
        // This fails if a violation has ended the run.
        _ = self.cluster.apply(Action::Ask { client, command, to });
    }

    fn commit(&mut self, except: Option<NodeId>, attempt: u64) -> Vec<Stage> {
        let has_client = own_client(self.cluster).is_some();
        if !has_client || attempt == ATTEMPTS || 0 < attempt && Goal::Acknowledged.is_met(self.cluster) {
            return Vec::new();
        }
        // The known leader may be cut off, so every other attempt goes to any server.
        let leader = self.leader().filter(|leader| Some(*leader) != except && attempt.is_multiple_of(2));
        let Some(to) = leader.or_else(|| self.others(except).pop()) else { return Vec::new() };
        vec![
            Stage::Write(to),
            Stage::Await(Goal::Acknowledged, self.timeout() / 2),
            Stage::Commit { except, attempt: attempt + 1 },
        ]
    }
}

#[derive(Debug)]
struct Episode {
    kind: FaultKind,
    /// Whether all other faults wait for its end.
    is_exclusive: bool,
    has_taken_effect: bool,
    /// When it continues.
    due: Time,
    awaited: Option<Goal>,
    stages: VecDeque<Stage>,
}

impl Episode {
    /// Is called after each event.
    fn watch(&mut self, cluster: &Cluster) {
        if self.awaited.take_if(|goal| goal.is_met(cluster)).is_some() {
            self.due = self.due.min(cluster.now() + REACTION);
        }
    }

    /// Plays the stages up to the next wait. Returns `false` if the episode is over.
    fn advance(&mut self, turn: &mut Turn<'_>) -> bool {
        while let Some(stage) = self.stages.pop_front() {
            match stage {
                Stage::Do(action) => self.apply(action, turn),
                Stage::Write(to) => turn.ask(to, false),
                Stage::Read(to) => turn.ask(to, true),
                Stage::Call(to, request) => turn.send(to, request.encode()),
                Stage::Proof(goal) => self.has_taken_effect |= goal.is_met(turn.cluster),
                Stage::Commit { except, attempt } => self.insert(turn.commit(except, attempt)),
                Stage::Then(plan, server) => self.insert(plan(turn, server)),
                Stage::If(goal, plan, server) if goal.is_met(turn.cluster) => self.insert(plan(turn, server)),
                Stage::If(..) => (),
                Stage::Sleep(span) => return self.wait(None, span, turn.cluster),
                Stage::Await(goal, span) => return self.wait(Some(goal), span, turn.cluster),
            }
        }
        false
    }

    fn apply(&mut self, action: Action, turn: &mut Turn<'_>) {
        let ends_role = crashes_non_follower(&action, turn.cluster);
        let Ok(effect) = turn.cluster.apply(action.clone()) else { return };
        if let Action::ChangeVersion { .. } = action {
            turn.counters.count_upgrade();
        }
        let is_effective = match (self.kind, action, effect) {
            (FaultKind::Pause, _, Effect::Resumed { waited }) => 0 < waited,
            (FaultKind::Stop, Action::Terminate(_), _)
            | (FaultKind::RottenDisk, Action::Damage { .. }, _) => true,
            (kind, _, effect) => is_effective_crash(kind, &effect, ends_role),
        };
        if is_effective {
            self.has_taken_effect = true;
            turn.tactics.note_fault(self.kind, turn.cluster);
        }
    }

    fn insert(&mut self, stages: Vec<Stage>) {
        stages.into_iter().rev().for_each(|stage| self.stages.push_front(stage));
    }

    fn wait(&mut self, goal: Option<Goal>, span: Span, cluster: &Cluster) -> bool {
        self.awaited = goal;
        self.due = cluster.now() + span;
        self.watch(cluster);
        true
    }
}

/// The episodes in progress.
#[derive(Debug, Default)]
pub(super) struct Episodes(Vec<Episode>);

impl Episodes {
    pub(super) fn begin(
        &mut self,
        kind: FaultKind,
        plan: Plan,
        victim: NodeId,
        is_exclusive: bool,
        now: Time,
    ) {
        let mut stages = VecDeque::from_iter(is_exclusive.then(|| Stage::commit(None)));
        stages.push_back(Stage::Then(plan, victim));
        let due = now + REACTION;
        self.0.push(Episode { kind, is_exclusive, has_taken_effect: false, due, awaited: None, stages });
    }

    pub(super) fn has_exclusive(&self) -> bool {
        self.0.iter().any(|episode| episode.is_exclusive)
    }

    /// Is called after each event.
    pub(super) fn watch(&mut self, cluster: &Cluster) {
        self.0.iter_mut().for_each(|episode| episode.watch(cluster));
    }
}

impl Turn<'_> {
    /// Lets an episode continue, if that comes before anything else. Returns whether one did.
    pub(super) fn advance_episode(&mut self) -> bool {
        let first = self.episodes.0.iter().map(|episode| episode.due).zip(0..).min();
        let Some((due, index)) = first else { return false };
        let others = [self.cluster.next_event(), self.timers.next_deadline()];
        if others.into_iter().flatten().any(|other| other < due) {
            return false;
        }
        self.cluster.run_to(due);
        let mut episode = self.episodes.0.remove(index);
        let had_taken_effect = episode.has_taken_effect;
        let continues = episode.advance(self);
        self.counters.of(episode.kind).effective += u64::from(episode.has_taken_effect && !had_taken_effect);
        if continues {
            self.episodes.0.push(episode);
        }
        true
    }
}
