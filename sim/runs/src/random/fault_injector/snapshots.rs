//! Power losses, especially on a follower that has received a snapshot but not yet made it durable.
//!
//! The leader may already have been told that the snapshot arrived, while the follower restarts
//! without it. This window is short and many runs never reach it, so a power loss that waited
//! for it would often never be injected. Instead, a power loss that was planned for later is
//! brought forward, which keeps the total number of faults unchanged.
//!
//! Some other runs bring a stray request forward, and ask that follower to campaign. This stands
//! for an election timeout during the write, which would take both a slow disk and a silent leader.

use wavetank_process::{Control, Role, raft_core::NodeId};

use super::{Fault, FaultCounters, FaultKind, Phase, Strike, Turn, Watch, processes::restart_after};
use crate::random::model::UnlistedKind;
use wavetank_engine::{
    checking::checks::ObservedServer,
    cluster::{
        Cluster, Status,
        action::{Action, Effect},
        position,
    },
    environment::{
        choices::{Site, labels},
        disk::Fate,
    },
};

const SITE: Site = Site::global(labels::FAULT_SNAPSHOT);

#[derive(Default)]
pub(super) struct PowerLosses {
    has_seen_snapshot: bool,
}

impl Fault for PowerLosses {
    fn strike(&mut self, _: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        Some(restart_after(Action::LosePower { server, fate: None }, server))
    }

    /// Strikes the first server that is seen to install a snapshot.
    fn after_event(&mut self, turn: &mut Turn<'_>) -> Watch {
        if self.has_seen_snapshot {
            return Watch::Idle;
        }
        let installing = turn.cluster.servers().iter().find(|server| is_installing(turn.cluster, server));
        let Some(server) = installing.map(|server| server.id) else { return Watch::Active };
        self.has_seen_snapshot = true;
        let strike = if turn.choices.chance(SITE, 1, 2) { cut_power } else { ask_to_campaign };
        if strike(turn, server) { Watch::Exclusive } else { Watch::Idle }
    }
}

/// Uses a planned power loss on this server, if there is one. Returns whether it did.
fn cut_power(turn: &mut Turn<'_>, server: NodeId) -> bool {
    let kind = FaultKind::PowerLoss;
    let strike = restart_after(Action::LosePower { server, fate: Some(Fate::Lost.into()) }, server);
    let has_struck = turn.schedule.has(kind) && turn.begin(kind, server, strike);
    if has_struck {
        turn.schedule.take_last(kind);
        turn.counters.of(kind).fired += 1;
        // What a leader wrongly believes about this follower is forgotten with the next election. So
        // the follower has to catch up before further faults strike.
        turn.schedule.bring_forward(FaultKind::Lull);
    }
    has_struck
}

/// May use a planned stray request to ask this server to campaign. Returns whether it did.
fn ask_to_campaign(turn: &mut Turn<'_>, server: NodeId) -> bool {
    let has_struck = turn.cluster.shown(server).is_some_and(|state| state.role == Role::Follower)
        && turn.schedule.has(FaultKind::StrayRequest)
        && turn.choices.chance(SITE, 1, 3)
        && !turn.cluster.options().is_without(UnlistedKind::EarlyCampaign.name())
        && turn.cluster.apply(Action::Order { server, control: Control::Campaign }).is_ok();
    if has_struck {
        turn.schedule.take_last(FaultKind::StrayRequest);
        turn.counters.of(FaultKind::StrayRequest).fired += 1;
        turn.counters.of(UnlistedKind::EarlyCampaign).add(FaultCounters::of_effects(1));
    }
    has_struck
}

/// Applies an action of a fault. Counts it if it cuts the power of a server that installs a
/// snapshot, whether on purpose or by chance.
pub(super) fn apply(turn: &mut Turn<'_>, action: Action) -> Option<Effect> {
    let victim = match action {
        Action::LosePower { server, .. }
            if is_installing(turn.cluster, &turn.cluster.servers()[position(server)]) =>
        {
            position(server)
        }
        _ => return turn.cluster.apply(action).ok(),
    };
    if turn.cluster.options().is_without(UnlistedKind::LostSnapshot.name()) {
        // The power loss stays planned, and strikes at another moment.
        return None;
    }
    let base = |cluster: &Cluster| cluster.servers()[victim].written().map(|log| log.base);
    let installed = base(turn.cluster);
    let effect = turn.cluster.apply(action).ok()?;
    let lost = u64::from(base(turn.cluster) != installed);
    turn.counters.of(UnlistedKind::LostSnapshot).add(FaultCounters {
        armed: lost,
        fired: 1,
        effective: lost,
    });
    Some(effect)
}

/// Whether a server has replaced its log by a snapshot, and this is not durable yet.
#[inline]
fn is_installing(cluster: &Cluster, server: &ObservedServer) -> bool {
    let Some(base) = server.written().map(|log| log.base).filter(|base| 0 < base.index.0) else {
        return false;
    };
    // A snapshot of its own would cover only entries that the server holds.
    let is_received = server.durable().is_some_and(|log| log.base.index < base.index && !log.contains(base));
    is_received && *cluster.status(position(server.id)) == Status::Up
}
