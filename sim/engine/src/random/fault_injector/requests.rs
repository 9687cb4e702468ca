//! Requests that an operator or the transport library issues in response to a fault.
//!
//! | fault | request |
//! |---|---|
//! | the leader crashes or pauses | the other servers forget this leader, or one of them campaigns |
//! | a link is cut | the sender is notified that the receiver is unreachable |
//! | a disk is full | the server takes a snapshot and compacts its log |
//!
//! A server may refuse any of these requests. They are considered part of the fault and are not
//! counted separately.
//!
//! Random runs must exercise every operation that an implementation supports. When you add an
//! operation, add a request for it here unless something else already triggers it. Then add a line
//! to `wavetank/tests/seeds/random.rs` or `wavetank/tests/programs/any_language.rs` that verifies
//! that the operation took effect.

use wavetank_process::{Control, Role, raft_core::NodeId};

use super::{Fault, FaultKind};
use crate::{
    cluster::{Cluster, action::Action},
    environment::choices::{Choices, Site, labels},
};

/// Chooses the requests that follow this fault.
pub(super) fn choose(
    kind: FaultKind,
    victim: usize,
    fault: &Fault,
    cluster: &Cluster,
    choices: &mut Choices,
) -> Vec<Action> {
    if !cluster.takes_requests() {
        return Vec::new();
    }
    let site = Site::of(labels::FAULT_REQUEST, kind as u64);
    let servers = || cluster.servers().iter().map(|server| server.id);
    let server = cluster.servers()[victim].id;
    let others = || servers().filter(move |id| *id != server);
    // Only followers are asked to campaign. An implementation may skip the pre-vote after such a
    // request. If a pre-vote were already under way, this would look like a violation.
    let follows = |id: &NodeId| {
        let shown =
            cluster.servers().iter().find(|server| server.id == *id).and_then(|server| server.observation);
        shown.is_some_and(|shown| shown.role == Role::Follower)
    };
    let order = |(server, control): (NodeId, Control)| Action::Order { server, control };
    let requests: Vec<(NodeId, Control)> = match kind {
        FaultKind::Crash | FaultKind::PowerLoss | FaultKind::Pause if cluster.leader() == Some(victim) => {
            match choices.choose(site, 4) {
                0 | 1 => Vec::new(),
                2 => others().map(|id| (id, Control::ForgetLeader)).collect(),
                _ => others().find(follows).map(|id| (id, Control::Campaign)).into_iter().collect(),
            }
        }
        FaultKind::Partition | FaultKind::OneWayCut if choices.chance(site, 1, 2) => {
            let cuts = fault.actions.iter().filter_map(|action| match action {
                Action::Cut { from, to } => Some((*from, Control::Unreachable(*to))),
                _ => None,
            });
            cuts.collect()
        }
        FaultKind::FullDisk if takes_snapshots(cluster) && choices.chance(site, 1, 2) => {
            vec![(server, Control::Snapshot), (server, Control::Compact)]
        }
        _ => Vec::new(),
    };
    requests.into_iter().map(order).collect()
}

/// Whether servers take snapshots in this run. Otherwise an implementation may have none.
fn takes_snapshots(cluster: &Cluster) -> bool {
    let options = &cluster.options().raft.snapshots;
    options.snapshot_every_entries.is_some() || options.snapshot_every_bytes.is_some()
}
