//! Leadership transfers. One of them may be stalled until its leader is deposed, and that leader then returns.
//!
//! In a Raft with threads, a transfer is a task that waits for other tasks, and may outlive its
//! term. What it leaves behind only matters when the same server leads again. Independent faults
//! rarely get there, so the first transfer that such a Raft accepts goes through each [`Stage`].
//!
//! Other faults wait meanwhile, because a restart would remove what the transfer has left behind.

use wavetank_process::{Control, branches, raft_core::NodeId};

use super::{Fault, FaultKind, FaultTimer, Phase, Proof, QuietPeriod, Strike, Turn, Watch, partition};
use crate::random::model::UnlistedKind;
use wavetank_engine::{
    cluster::{
        Cluster,
        action::{Action, Effect},
    },
    environment::{
        choices::{Site, labels},
        time::Time,
    },
};

const KIND: FaultKind = FaultKind::Transfer;

/// How long the target is cut off, as a multiple of the longest election timeout.
const STALL_TIMEOUTS: u64 = 3;

/// How long it may take to depose the leader or to bring it back, in the same unit.
const STAGE_TIMEOUTS: u64 = 8;

enum Stage {
    /// The target is cut off, and the operator keeps repeating the request.
    Stalling,
    /// The leader is cut off instead, until it is deposed. The requests continue.
    Deposing,
    /// The operator keeps asking the successor to transfer leadership back.
    Returning,
    /// The leader is back. If it never serves clients, this stage lasts until the recovery phase.
    Serving(QuietPeriod),
}

struct StalledTransfer {
    /// The server that was asked for the transfer.
    server: NodeId,
    target: NodeId,
    stage: Stage,
    stage_began: Time,
    next_request: Time,
}

/// The target of a transfer that was not refused immediately. A busy server may still refuse it later.
struct Transferee {
    id: NodeId,
    /// How many transfers the cluster had accepted before this one was requested.
    accepted_before: u64,
}

impl Transferee {
    /// Call this before making the request.
    fn new(id: NodeId, cluster: &Cluster) -> Self {
        Self { id, accepted_before: accepted_transfers(id, cluster) }
    }

    /// A repeated request keeps the count of the first one, because only the first may be accepted.
    fn note_in(self, latest: &mut Option<Self>) {
        if latest.as_ref().is_none_or(|earlier| earlier.id != self.id) {
            *latest = Some(self);
        }
    }

    /// Whether the target leads, and a transfer was accepted since the request. Without one, it won by chance.
    fn has_taken_over(&self, turn: &Turn<'_>) -> bool {
        turn.leader() == Some(self.id) && self.accepted_before < accepted_transfers(self.id, turn.cluster)
    }
}

/// Transfers to all targets share one count.
fn accepted_transfers(target: NodeId, cluster: &Cluster) -> u64 {
    cluster.branches().get(branches::accepted(&Control::Transfer(target))).copied().unwrap_or(0)
}

#[derive(Default)]
pub(super) struct Transfers {
    /// The target of the last transfer, until the next election.
    transferee: Option<Transferee>,
    has_stalled: bool,
    stalled: Option<StalledTransfer>,
}

impl Fault for Transfers {
    fn strike(&mut self, turn: &mut Turn<'_>, target: NodeId, _: Phase) -> Option<Strike> {
        let server = turn.leader().filter(|leader| *leader != target)?;
        // Sometimes the leader does not hear that it is deposed.
        let is_deaf = !turn.cluster.options().is_without(FaultKind::OneWayCut.name())
            && turn.choices.chance(Site::of(labels::FAULT_PARTITION, server.number()), 1, 4);
        let transferee = Transferee::new(target, turn.cluster);
        let answer = turn.inject(KIND, Action::Order { server, control: Control::Transfer(target) });
        if answer == Some(Effect::Done) {
            transferee.note_in(&mut self.transferee);
            self.try_to_stall(turn, target);
        }
        let mut inbound = partition::links_of(server, turn.cluster);
        inbound.retain(|(_, to)| *to == server);
        let is_cut = is_deaf && turn.inject_all(KIND, partition::cut(&inbound));
        let has_struck = answer.is_some() || is_cut;
        if has_struck && is_deaf {
            turn.set_timer(
                FaultTimer::new(KIND, partition::mend(&inbound), Proof::Elsewhere, turn.cluster),
                2,
            );
        }
        has_struck.then_some(Strike::Applied)
    }

    fn after_election(&mut self, turn: &mut Turn<'_>) {
        if self.transferee.take().is_some_and(|transferee| transferee.has_taken_over(turn)) {
            turn.counters.of(KIND).effective += 1;
        }
    }

    fn after_event(&mut self, turn: &mut Turn<'_>) -> Watch {
        let leader = turn.leader();
        self.stalled = self.stalled.take().and_then(|stalled| stalled.advance(turn));
        let Some(stalled) = &mut self.stalled else { return Watch::Idle };
        let to = match stalled.stage {
            Stage::Stalling | Stage::Deposing => stalled.target,
            Stage::Returning => stalled.server,
            Stage::Serving(_) => return Watch::Exclusive,
        };
        if let Some(server) = leader.filter(|_| stalled.next_request <= turn.cluster.now()) {
            // The leader may refuse while an earlier transfer is in progress.
            let request = Action::Order { server, control: Control::Transfer(to) };
            let transferee = Transferee::new(to, turn.cluster);
            if turn.cluster.apply(request) == Ok(Effect::Done) {
                transferee.note_in(&mut self.transferee);
            }
            stalled.next_request = turn.cluster.now() + turn.duration(KIND, 1);
        }
        Watch::Exclusive
    }
}

impl Transfers {
    fn try_to_stall(&mut self, turn: &mut Turn<'_>, target: NodeId) {
        let Some(leader) = turn.cluster.leading_server() else { return };
        let applies = turn.cluster.is_preemptible()
            && 0 < turn.budget.partitions
            && !turn.cluster.options().is_without(UnlistedKind::StalledTransfer.name())
            && !self.has_stalled
            && leader.members().is_quorum(|id| id != target);
        if !applies {
            return;
        }
        self.stalled = Some(StalledTransfer {
            server: leader.id,
            target,
            stage: Stage::Stalling,
            stage_began: turn.cluster.now(),
            next_request: turn.cluster.now(),
        });
        self.has_stalled = true;
        turn.counters.of(UnlistedKind::StalledTransfer).fired += 1;
        turn.heal();
        partition::isolate(turn, target);
    }
}

impl StalledTransfer {
    /// Enters the next stage if it is due. Returns `None` when the fault is over.
    fn advance(self, turn: &mut Turn<'_>) -> Option<Self> {
        let leads = turn.leader() == Some(self.server);
        let timeouts = if matches!(self.stage, Stage::Stalling) { STALL_TIMEOUTS } else { STAGE_TIMEOUTS };
        let limit = turn.cluster.options().longest_election_timeout() * timeouts;
        let is_late = self.stage_began + limit <= turn.cluster.now();
        let stage = match &self.stage {
            Stage::Stalling | Stage::Deposing if !leads => {
                turn.heal();
                Stage::Returning
            }
            Stage::Stalling if is_late => {
                turn.heal();
                partition::isolate(turn, self.server);
                Stage::Deposing
            }
            Stage::Returning if leads => {
                turn.counters.count_optional(UnlistedKind::StalledTransfer);
                Stage::Serving(QuietPeriod::beginning(turn.cluster))
            }
            Stage::Deposing | Stage::Returning if is_late => {
                turn.heal();
                return None;
            }
            Stage::Serving(period) if !leads || period.has_recovered(turn.cluster) => return None,
            _ => return Some(self),
        };
        Some(Self { stage, stage_began: turn.cluster.now(), ..self })
    }
}
