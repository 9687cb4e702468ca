//! Per-run fault counters.

use serde::{Deserialize, Serialize};

use crate::{
    cluster::{Cluster, action::Action},
    environment::disk::DiskCounters,
};

/// Counts how often a fault was planned, was injected, and took effect.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FaultCounters {
    /// The number of times the fault was planned. For a rate-based fault, this is the number of
    /// runs with a nonzero rate.
    pub armed: u64,
    /// The number of times the fault was injected.
    pub fired: u64,
    /// The number of times the fault took effect.
    pub effective: u64,
}

impl FaultCounters {
    /// The counters of a fault that takes effect whenever it is injected.
    pub(super) fn of_effects(struck: u64) -> Self {
        Self { armed: u64::from(0 < struck), fired: struck, effective: struck }
    }

    /// Adds another run's counters.
    pub fn add(&mut self, other: Self) {
        let Self { armed, fired, effective } = other;
        self.armed += armed;
        self.fired += fired;
        self.effective += effective;
    }
}

/// What shows that a fault took effect.
#[derive(Clone, Copy, Debug)]
pub(super) enum Proof {
    /// The actions that begin the fault, or a change of the cluster that is counted elsewhere.
    AtOnce,
    /// This number has grown since the fault struck. The function gets the counters of the disk of
    /// the server that the fault struck.
    Growth(fn(&Cluster, DiskCounters) -> u64),
    /// There is a new leader, and a message that was held is released.
    Released,
    /// Inputs have waited for a process that resumes.
    Resumed,
}

impl Proof {
    /// The number that has to grow. `ends` are the actions that end the fault, and name its server.
    pub(super) fn count(self, ends: &[Action], cluster: &Cluster) -> u64 {
        let id = ends.first().and_then(|end| end.servers().first().copied());
        let place = cluster.servers().iter().position(|server| Some(server.id) == id);
        let disk = place.map(|place| cluster.disk_counters(place)).unwrap_or_default();
        match self {
            Self::Growth(count) => count(cluster, disk),
            Self::Released => cluster.tally().elections,
            Self::AtOnce | Self::Resumed => 0,
        }
    }
}
