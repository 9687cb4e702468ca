//! Defines the events that the model checker explores.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{ClientId, Control, Role, raft_core::NodeId};

use super::delivery::arrivals;
use crate::script::{Scene, Step};
use wavetank_engine::{
    checking::checks::ObservedServer,
    cluster::{Cluster, action::Action, position},
    environment::disk::{Fate, Fates},
};

/// The name of [`Possibility::campaign`].
pub(super) const CAMPAIGN: &str = "campaign";

/// The events that can occur during a search, in addition to message deliveries.
#[derive(Debug, Default)]
pub struct Scope {
    /// The additional events, each with a limit on how often it can occur.
    pub options: Vec<Possibility>,
    /// The maximum number of power losses. These can also occur while disk requests are in flight.
    pub power_losses: u8,
    /// The maximum number of times a disk can be slow, so that other events occur before some of
    /// its requests complete.
    pub slow_disks: u8,
    /// Whether messages between two servers are delivered in order and without loss. Otherwise they
    /// may be delivered in any order or not at all.
    pub in_order: bool,
    /// Whether the cluster must recover once no further events are possible, as at the end of a
    /// random run.
    pub recovers: bool,
    /// Whether to try independent steps in every order. This is slower and is intended for tests.
    pub every_order: bool,
}

/// What can happen before a disk has answered everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Interruption {
    /// The server loses its power, and starts again.
    PowerLoss,
    /// The other answers come later.
    SlowDisk,
}

impl Scope {
    /// Adds slow disks and the loss of power to the options, if the scope has them.
    pub(super) fn complete(mut self) -> Self {
        if 0 < self.slow_disks {
            // A disk becomes slow during another step.
            self.options.push(Possibility::new("slow_disk", self.slow_disks, |_, _| Vec::new()));
        }
        if 0 < self.power_losses {
            self.options.push(Possibility::restart(self.power_losses));
        }
        // Whether nothing more can happen is known only if everything was tried.
        self.every_order |= self.recovers;
        self
    }

    /// The place of an interruption among the options of a [complete](Self::complete) scope.
    pub(super) fn place_of(&self, interruption: Interruption) -> Option<usize> {
        let may_lose_power = 0 < self.power_losses;
        match interruption {
            Interruption::PowerLoss => may_lose_power.then(|| self.options.len() - 1),
            Interruption::SlowDisk => {
                (0 < self.slow_disks).then(|| self.options.len() - 1 - usize::from(may_lose_power))
            }
        }
    }
}

type ActionsNow = Arc<dyn Fn(&Cluster, u8) -> Vec<Action> + Send + Sync>;

/// An event that can occur at any point, a limited number of times.
#[derive(Clone)]
pub struct Possibility {
    /// The name shown in the results.
    pub name: String,
    /// The maximum number of times the event can occur in one run.
    pub times: u8,
    /// Returns the actions that can currently trigger the event in a cluster. The second argument
    /// is the number of times the event has already occurred.
    pub actions: ActionsNow,
}

impl fmt::Debug for Possibility {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.times)
    }
}

impl Possibility {
    /// Creates an event that is triggered by the given actions.
    pub fn new(
        name: impl Into<String>,
        times: u8,
        actions: impl Fn(&Cluster, u8) -> Vec<Action> + Send + Sync + 'static,
    ) -> Self {
        Self { name: name.into(), times, actions: Arc::new(actions) }
    }

    /// Creates an event that performs a scenario step once. The step must correspond to a single
    /// action.
    pub fn step(name: impl Into<String>, step: Step) -> Self {
        Self::new(name, 1, move |cluster, _| Scene::of(cluster).action(&step).into_iter().collect())
    }

    /// Triggers an election timeout on any server that is not a leader. No time passes on the other
    /// servers.
    pub fn campaign(times: u8) -> Self {
        Self::new(CAMPAIGN, times, |cluster, _| {
            let others = running(cluster).filter(|server| !leads(server));
            others.map(|server| Action::Order { server: server.id, control: Control::Campaign }).collect()
        })
    }

    /// Fires the next timer on any server. Time only passes on that server.
    pub fn wake(times: u8) -> Self {
        Self::new("wake", times, |cluster, _| {
            let waiting = |server: &&ObservedServer| cluster.until_timer(position(server.id)).is_some();
            running(cluster).filter(waiting).map(|server| Action::Wake(server.id)).collect()
        })
    }

    /// Duplicates a message.
    pub fn duplicate(times: u8) -> Self {
        Self::new("duplicate", times, |cluster, _| {
            arrivals(cluster, false).into_iter().map(Action::Duplicate).collect()
        })
    }

    /// Drops a message. This is only useful with ordered delivery, since otherwise any message may
    /// already go undelivered.
    pub fn drop(times: u8) -> Self {
        Self::new("drop", times, |cluster, _| {
            arrivals(cluster, false).into_iter().map(Action::Drop).collect()
        })
    }

    /// Delivers a message ahead of earlier ones, when delivery is otherwise ordered.
    pub fn overtake(times: u8) -> Self {
        Self::new("overtake", times, |cluster, _| {
            let first = arrivals(cluster, true);
            let others = arrivals(cluster, false).into_iter().filter(|message| !first.contains(message));
            others.map(Action::Deliver).collect()
        })
    }

    /// Sends a client request to a leader, possibly a deposed one. Each occurrence uses a new
    /// client, starting with `first`.
    pub fn ask(
        name: &str,
        times: u8,
        first: ClientId,
        request: impl Fn(u8) -> Bytes + Send + Sync + 'static,
    ) -> Self {
        Self::new(name, times, move |cluster, before| {
            let client = ClientId(first.0 + u64::from(before));
            let ask =
                |server: &ObservedServer| Action::Ask { client, command: request(before), to: server.id };
            running(cluster).filter(leads).map(ask).collect()
        })
    }

    /// A server loses its power when its disk has answered everything, and starts again at once.
    pub(super) fn restart(times: u8) -> Self {
        Self::new("lose_power", times, |cluster, _| {
            running(cluster).map(|server| power_loss(server.id)).collect()
        })
    }
}

/// A loss of power in which nothing survives that was not synced.
pub(super) fn power_loss(server: NodeId) -> Action {
    Action::LosePower { server, fate: Fates::new(vec![Fate::Lost]) }
}

fn running(cluster: &Cluster) -> impl Iterator<Item = &ObservedServer> {
    cluster.servers().iter().filter(|server| cluster.is_up(server.id))
}

fn leads(server: &&ObservedServer) -> bool {
    server.observation.is_some_and(|shown| shown.role == Role::Leader)
}
