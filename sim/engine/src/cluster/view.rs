//! The interface through which the engine sees a cluster.
//!
//! A Raft shows its terms, logs and members, and a black box shows at most a status. The rest of the engine
//! does not know which of the two it runs. `raft_view.rs` and `black_box.rs` implement the interface.
//!
//! A view is called with the [`World`] that holds it, so it keeps its own state in cells.

use std::{any::Any, collections::BTreeMap, rc::Rc};

use wavetank_process::{Control, fs::disk::Operation, raft_core::NodeId, service::Notice};

use super::{
    Cluster, Moment,
    action::{Action, Demand, Impossible},
    backdrop::End,
    server::SimulatedServer,
    world::World,
};
use crate::{
    checking::checks::{About, CheckCounters},
    environment::disk::FileDamage,
};

/// Something that a server has done, or that was done to it.
#[derive(Clone, Copy)]
pub(super) enum Activity<'a> {
    /// The server was created, and has not started yet.
    Created,
    /// The process has carried out everything that an input caused.
    FinishedInput,
    /// The process is about to get one of these inputs.
    GetsStartOrRequest,
    AnsweredClient,
    BeganFileOperation(&'a Operation),
    Notified(&'a Notice),
    /// The process has reached this coverage point.
    Reached(&'static str),
    /// The server is permanently lost.
    Abandoned,
    SwitchedOff {
        has_lost_power: bool,
    },
}

/// See the [module documentation](self).
pub(super) trait View: Any {
    /// Returns a view with the same state, for a copy of the cluster.
    fn fork(&self) -> Rc<dyn View>;

    // Who the members are.

    /// Returns the servers that a new client is configured with.
    fn contacts(&self, world: &World) -> Vec<NodeId> {
        self.members(world)
    }

    /// Returns the servers that are known to be members now.
    fn members(&self, world: &World) -> Vec<NodeId>;

    /// Returns the leader that was elected last.
    fn leader(&self, world: &World) -> Option<NodeId>;

    fn may_run(&self, _server: NodeId) -> bool {
        true
    }

    /// Records an operator's request, or returns why it does not reach the server.
    fn admit(&self, _request: &Control, _to: &SimulatedServer) -> Result<(), &'static str> {
        Ok(())
    }

    /// Damages a server's disk, if the cluster has to survive that.
    fn damage(&self, _: &FileDamage, _: &mut SimulatedServer, _: &mut World) -> Result<(), Impossible> {
        Err(Impossible::NoMinority)
    }

    // What was observed.

    /// Passes what a server shows to the fingerprint, the trace and the checks.
    fn observe(&self, activity: Activity<'_>, server: &mut SimulatedServer, world: &mut World);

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

    /// Returns lines on the state of the servers that explain a violation.
    fn describe(&self, check: &str, about: &About, world: &World) -> Vec<String>;

    /// Returns the final state from which a report finds out where progress has stopped.
    fn end(&self, _cluster: &Cluster) -> Option<End> {
        None
    }
}
