//! Watches whether the requests that a question makes have their effect.
//!
//! A Raft may accept a request for a snapshot or a membership change, and then do nothing. The rest of the question
//! would pass without testing its rule. Campaigns and transfers are not watched here, since many questions expect a
//! correct Raft to drop one. A [trial](wavetank_sim::trial) finds a Raft that drops them all.

use wavetank_process::{
    Declaration,
    raft_core::{ConfChange, LogIndex, NodeId},
};
use wavetank_sim::{
    cluster::Cluster,
    script::{Player, Server, Step},
};

use super::vacuity::NO_EFFECT;
use crate::files::{
    mistake::{Mistake, Place},
    scenario::{Scenario, Scripted},
};

/// The effect of a request, with the state before it.
pub(super) enum Effect {
    /// The server's log begins after this index.
    Compaction(NodeId, LogIndex),
    /// A log has another change than these, or more changes than this have been applied.
    Change(Vec<(LogIndex, ConfChange)>, u64),
}

impl Effect {
    /// The effect that this step should have, if it is a request whose effect can be observed.
    pub(super) fn of(step: &Step, player: &Player, declared: &Declaration) -> Option<Self> {
        let cluster = player.cluster();
        match step {
            // With this setting, a snapshot need not shorten a log.
            Step::Snapshot(_) if 0 < cluster.options().raft.snapshots.keep_entries_behind_snapshot => None,
            // The trial covers this case.
            Step::Snapshot(_) | Step::Compact(_) if !declared.visible().compaction => None,
            Step::Snapshot(named) | Step::Compact(named) => {
                let server = cluster.ids().find(|id| Server::from(*id) == *named)?;
                Some(Self::Compaction(server, cluster.compacted_to(server)?))
            }
            Step::Change(change) if !change.even_if_refused => {
                let has_logs = cluster.servers().iter().any(|server| server.written().is_some());
                has_logs.then(|| Self::Change(written_changes(cluster).collect(), cluster.tally().changes))
            }
            _ => None,
        }
    }

    fn has_happened(&self, cluster: &Cluster) -> bool {
        match self {
            Self::Compaction(server, before) => Some(*before) < cluster.compacted_to(*server),
            Self::Change(written, applied) => {
                *applied < cluster.tally().changes
                    || written_changes(cluster).any(|it| !written.contains(&it))
            }
        }
    }

    fn absence(&self) -> String {
        match self {
            Self::Compaction(server, _) => {
                format!("{server} accepted the request, but did not compact its log")
            }
            Self::Change(..) => "a membership change was accepted, but no server appended it".to_owned(),
        }
    }
}

fn written_changes(cluster: &Cluster) -> impl Iterator<Item = (LogIndex, ConfChange)> {
    let logs = cluster.servers().iter().filter_map(|server| server.written());
    logs.flat_map(|log| log.changes.clone())
}

/// The accepted requests of a run that have had no effect so far.
#[derive(Default)]
pub(super) struct Awaited(Vec<(Place, Effect)>);

impl Awaited {
    /// Call this after each step, with the effect that it should have.
    pub(super) fn after_step(&mut self, scripted: &Scripted, effect: Option<Effect>, player: &Player) {
        let accepted = effect.filter(|_| !player.was_refused());
        self.0.extend(accepted.map(|effect| (scripted.place, effect)));
        self.0.retain(|(_, effect)| !effect.has_happened(player.cluster()));
    }

    /// Returns the error for the first request that had no effect.
    pub(super) fn unmet(&self, question: &Scenario) -> Option<Mistake> {
        let (place, effect) = self.0.first()?;
        Some(question.mistake(*place, NO_EFFECT, effect.absence()))
    }
}
