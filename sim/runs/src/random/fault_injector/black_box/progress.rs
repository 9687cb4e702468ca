//! Measures how far the run of a service has come.
//!
//! Most of a service's events are timers and TCP segments. If faults were planned by events, a slow start would
//! use them all up before the first write. So they are planned by what the cluster has achieved, in units
//! of about one event.

use wavetank_process::service::SETUP;

use wavetank_engine::{cluster::Cluster, environment::time::Time};

const PER_WRITE: u64 = 40;
const PER_ELECTION: u64 = 100;
const PER_RESTORED_SNAPSHOT: u64 = 100;
/// The progress per election timeout. Time counts too, so that fault injection ends even if the
/// cluster is stuck.
const PER_TIMEOUT: u64 = 80;

/// The faults begin after this many writes, or else after this many election timeouts.
const FIRST_WRITES: u64 = 3;
const FIRST_TIMEOUTS: u64 = 20;

/// The progress is at least the number of events divided by this. That bounds the cost of a service
/// with a fast ticker.
const EVENT_DIVISOR: u64 = 20;

#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Whether faults may strike before the first writes.
    pub(super) begins_early: bool,
    achieved: u64,
    counted: u64,
}

impl Progress {
    /// Notes what the last event has achieved. Nothing counts while planned faults have to wait.
    pub(super) fn update(&mut self, cluster: &Cluster, faults_wait: bool) {
        let writes = cluster.recorder().acknowledged_writes();
        let restored = cluster.as_service().restored_snapshots();
        let time = cluster.now().since(Time::ZERO).0 / (cluster.election_timeout().0 / PER_TIMEOUT).max(1);
        let achieved =
            writes * PER_WRITE + cluster.elections() * PER_ELECTION + restored * PER_RESTORED_SNAPSHOT + time;
        let first_timeouts =
            FIRST_TIMEOUTS + cluster.as_service().allowance_for(SETUP).0 / cluster.election_timeout().0;
        let is_early = self.begins_early && !cluster.as_service().delays_faults();
        let has_begun = is_early || FIRST_WRITES <= writes || first_timeouts * PER_TIMEOUT <= time;
        if has_begun && !faults_wait {
            self.counted += achieved - self.achieved;
        }
        if has_begun {
            self.counted = self.counted.max(cluster.events() / EVENT_DIVISOR);
        }
        self.achieved = achieved;
    }

    pub(super) fn counted(&self) -> u64 {
        self.counted
    }
}
