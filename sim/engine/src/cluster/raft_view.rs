//! The view of a Raft that shows its terms, logs and members.
//!
//! `server/observe.rs` reads that state after each event, and `demand.rs` decides from it whether the cluster
//! has recovered.

use std::collections::BTreeMap;

use wavetank_process::raft_core::NodeId;

use super::{
    Cluster,
    action::Demand,
    backdrop::{End, HealthyServer},
    view::View,
    world::World,
};
use crate::{
    checking::checks::{self, CheckCounters, ObservedServer},
    environment::client,
};

pub(super) struct RaftView;

impl View for RaftView {
    /// Until the members have changed, an operator also lists the spares.
    fn contacts(&self, world: &World) -> Vec<NodeId> {
        if *world.latest_members() != *world.founding {
            return self.members(world);
        }
        world.observed.iter().map(|server| server.id).collect()
    }

    fn members(&self, world: &World) -> Vec<NodeId> {
        let members = world.latest_members();
        world.observed.iter().map(|server| server.id).filter(|id| members.contains(*id)).collect()
    }

    fn leader(&self, world: &World) -> Option<NodeId> {
        checks::leader(&world.observed).map(|leader| leader.id)
    }

    fn check_counters(&self, world: &World) -> BTreeMap<String, CheckCounters> {
        world.checks.counters()
    }

    fn meets(&self, demand: Demand, cluster: &Cluster) -> bool {
        cluster.lacks(demand, &|_| ()).is_none()
    }

    fn missing(&self, demand: Demand, cluster: &Cluster) -> Option<String> {
        cluster.lacks(demand, &|words| words.to_string())
    }

    fn check_demand(&self, demand: Demand, cluster: &mut Cluster) {
        cluster.report_unmet(demand);
    }

    fn end(&self, cluster: &Cluster) -> Option<End> {
        let healthy = |server: &ObservedServer| {
            if cluster.is_faulty(server.id) || !cluster.simulated[server.id].is_unhindered() {
                return None;
            }
            Some(HealthyServer {
                id: server.id,
                state: server.observation?,
                members: server.members().clone(),
                durable: server.durable().cloned(),
            })
        };
        let clients = cluster.clients.iter().map(|port| &port.client);
        let refused =
            clients.filter(|client| matches!(client.status(), Some(client::Status::Refused { .. })));
        Some(End {
            time: cluster.now(),
            next_event: cluster.next_event(),
            healthy: cluster.servers().iter().filter_map(healthy).collect(),
            refused: refused.map(client::Client::id).collect(),
        })
    }
}
