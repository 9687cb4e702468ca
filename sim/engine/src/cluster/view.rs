//! The interface through which the engine sees a cluster.
//!
//! A Raft shows its terms, logs and members, and a black box shows at most a status. The cluster
//! does not know which of the two it runs. `raft_view.rs` and `black_box.rs` implement the interface.
//!
//! A view never changes. What the servers have shown is kept in the [`World`].

use std::collections::BTreeMap;

use wavetank_process::{Control, Service, raft_core::NodeId};

use super::{
    Cluster, Moment,
    action::{Action, Applied, Demand, Impossible},
    server::{Activity, SimulatedServer},
    world::World,
};
use crate::{
    checking::checks::{About, CheckCounters, FailureCause},
    environment::disk::FileDamage,
};

/// See the [module documentation](self).
pub(super) trait View {
    /// Returns what the implementation has declared, if it is a service.
    fn service(&self) -> Option<&'static Service> {
        None
    }

    // Who the members are.

    /// Returns the servers that a new client is configured with.
    fn contacts(&self, world: &World) -> Vec<NodeId> {
        self.members(world)
    }

    /// Returns the servers that are known to be members now.
    fn members(&self, world: &World) -> Vec<NodeId>;

    /// Returns the leader that was elected last.
    fn leader(&self, world: &World) -> Option<NodeId>;

    fn may_run(&self, _server: NodeId, _: &World) -> bool {
        true
    }

    /// Whether a process may exit although it has no disk error and has got no signal.
    fn may_exit(&self, _: &SimulatedServer, _: &World) -> bool {
        false
    }

    /// Records an operator's request, or returns why it does not reach the server.
    fn admit(&self, _request: &Control, _to: &SimulatedServer, _: &mut World) -> Result<(), String> {
        Ok(())
    }

    /// Carries out an action that ends a process, if the cluster has to survive that.
    fn end_process(&self, action: &Action, server: &mut SimulatedServer, world: &mut World) -> Applied {
        server.change(world, action)
    }

    /// Damages a server's disk, if the cluster has to survive that.
    fn damage(&self, _: &FileDamage, _: &mut SimulatedServer, _: &mut World) -> Result<(), Impossible> {
        Err(Impossible::NoMinority)
    }

    // What was observed.

    /// Passes an activity of a server to the fingerprint, the trace and the checks.
    fn observe(&self, activity: Activity<'_>, server: &mut SimulatedServer, world: &mut World);

    /// Observes a process that waits for nothing of its last input, and sets its timer.
    fn finish_input(&self, server: &mut SimulatedServer, world: &mut World) {
        self.observe(Activity::FinishedInput, server, world);
        server.reschedule(world);
    }

    fn check_counters(&self, world: &World) -> BTreeMap<String, CheckCounters>;

    /// Returns the entry in the timeline for an action that is about to be applied, if one is kept.
    fn moment(&self, _action: &dyn Fn() -> Action, _cluster: &Cluster) -> Option<Moment> {
        None
    }

    // What recovery still lacks.

    fn meets(&self, demand: Demand, cluster: &Cluster) -> bool;

    /// Describes why a demand is not met. This is slower than [`meets`](Self::meets).
    fn missing(&self, demand: Demand, cluster: &Cluster) -> Option<String>;

    /// Reports a violation of liveness unless a demand is met.
    fn check_demand(&self, demand: Demand, cluster: &mut Cluster);

    // How to describe it.

    /// Describes the state of the servers, for a violation of this check.
    fn describe(&self, check: &str, cause: &FailureCause, about: &About, world: &World) -> Vec<String>;

    /// Adds the final state to the trace, from which a report finds out where progress has stopped.
    fn finish_trace(&self, cluster: &mut Cluster);

    /// Completes the open dump. Only a service has one.
    fn finish_dump(&self, _: &mut Cluster) {}
}
