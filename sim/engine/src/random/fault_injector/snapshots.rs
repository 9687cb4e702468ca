//! Injects a power loss on a follower that has received a snapshot but not yet made it durable.
//!
//! The leader may already have been told that the snapshot arrived, while the follower restarts
//! without it. This window is short and many runs never reach it, so a power loss that waited
//! for it would often never be injected. Instead, a power loss that was planned for later is
//! brought forward, which keeps the total number of faults unchanged.
//!
//! Some other runs bring a stray request forward, and ask that follower to campaign. This stands
//! for an election timeout during the write, which would take both a slow disk and a silent leader.

use wavetank_process::{Control, Role};

use super::{Fault, FaultCounters, FaultInjector, FaultKind, Planned, Proof};
use crate::{
    cluster::{
        Cluster, Status,
        action::{Action, Applied, Impossible},
        position,
    },
    environment::{
        choices::{Site, labels},
        disk::Fate,
    },
    random::model::unlisted::{EARLY_CAMPAIGN, LOST_SNAPSHOT},
};

impl FaultInjector {
    /// In half of the runs, cuts the power of the first server that is seen to install a snapshot.
    /// Otherwise it may ask that server to campaign. Returns whether a fault struck now.
    pub(super) fn strike_at_snapshot(&mut self, cluster: &mut Cluster) -> bool {
        if self.has_seen_snapshot {
            return false;
        }
        let Some(victim) = (0..cluster.servers().len()).find(|&place| is_installing(cluster, place)) else {
            return false;
        };
        self.has_seen_snapshot = true;
        if !self.choices.chance(Site::global(labels::FAULT_SNAPSHOT), 1, 2) {
            return self.ask_to_campaign(victim, cluster);
        }
        if self.planned.iter().all(|fault| fault.kind != FaultKind::PowerLoss) {
            return false;
        }
        let server = cluster.servers()[victim].id;
        let fault = Fault {
            actions: vec![Action::LosePower { server, fate: Some(Fate::Lost.into()) }],
            end: vec![Action::Start(server)],
            within: 4,
            proof: Proof::AtOnce,
        };
        if !self.carry_out(FaultKind::PowerLoss, fault, cluster) {
            return false;
        }
        self.take_last(FaultKind::PowerLoss);
        // What a leader wrongly believes about this follower is forgotten with the next election. So
        // the follower has to catch up before further faults strike.
        if let Some(quiet_period) = self.take_last(FaultKind::Lull) {
            self.planned.push_front(Planned { event: 0, ..quiet_period });
        }
        true
    }

    /// May use a planned stray request to ask this server to campaign. Returns whether it did.
    fn ask_to_campaign(&mut self, victim: usize, cluster: &mut Cluster) -> bool {
        let server = cluster.servers()[victim].id;
        let order = Action::Order { server, control: Control::Campaign };
        let is_asked = cluster.shown(server).is_some_and(|shown| shown.role == Role::Follower)
            && self.planned.iter().any(|fault| fault.kind == FaultKind::StrayRequest)
            && self.choices.chance(Site::global(labels::FAULT_SNAPSHOT), 1, 3)
            && !cluster.options().is_without(EARLY_CAMPAIGN)
            && cluster.apply(order).is_ok();
        if is_asked {
            self.take_last(FaultKind::StrayRequest);
            self.counter(FaultKind::StrayRequest).fired += 1;
            self.counters.entry(EARLY_CAMPAIGN).or_default().add(FaultCounters::of_effects(1));
        }
        is_asked
    }

    /// Takes the last fault of this kind out of the plan.
    fn take_last(&mut self, kind: FaultKind) -> Option<Planned> {
        let last = self.planned.iter().rposition(|fault| fault.kind == kind)?;
        self.planned.remove(last)
    }

    /// Carries out an action of a fault. Counts it if it cuts the power of a server that installs a
    /// snapshot, whether on purpose or by chance.
    pub(super) fn apply(&mut self, action: Action, cluster: &mut Cluster) -> Applied {
        let victim = match &action {
            Action::LosePower { server, .. } if is_installing(cluster, position(*server)) => {
                position(*server)
            }
            _ => return cluster.apply(action),
        };
        if cluster.options().is_without(LOST_SNAPSHOT) {
            // The power loss stays planned, and strikes at another moment.
            return Err(Impossible::Gone);
        }
        let base = |cluster: &Cluster| cluster.servers()[victim].written().map(|log| log.base);
        let installed = base(cluster);
        let effect = cluster.apply(action)?;
        let lost = u64::from(base(cluster) != installed);
        let counted = FaultCounters { armed: lost, fired: 1, effective: lost };
        self.counters.entry(LOST_SNAPSHOT).or_default().add(counted);
        Ok(effect)
    }
}

/// Whether a server has replaced its log by a snapshot, and this is not durable yet.
fn is_installing(cluster: &Cluster, place: usize) -> bool {
    let server = &cluster.servers()[place];
    let (Some(written), Some(durable)) = (server.written(), server.durable()) else { return false };
    // A snapshot of its own would cover only entries that the server holds.
    let is_received = durable.base.index < written.base.index && !durable.contains(written.base);
    is_received && *cluster.status(place) == Status::Up
}
