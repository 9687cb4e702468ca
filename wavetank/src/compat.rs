//! Names of earlier releases. Programs that use them keep working, and nothing in this crate does.
//!
//! Each module here has the old names of the public module that it is named after, which exports them.

use std::sync::Arc;

use wavetank_sim::cluster::{Subject, implementation::Implementation};

use crate::{
    harness::Harness,
    minimize::{Account, Found},
};

pub(crate) mod root {
    pub use wavetank_process::logging;
    pub use wavetank_sim::{
        action, audit, chance, choices, clock, cluster, disk, event, exhaustive, explain, explore,
        fault_injector, invariants, members, network, program, run, shrink, stopwatch, storm, story, swarm,
        tank, time,
    };

    pub use crate::files::{mistake, page, saved};
}

pub(crate) mod harness {
    pub use crate::harness::MinimalScenario as Short;
}

pub(crate) mod scenario {
    pub use wavetank_sim::script::{
        ClientOperation as Call, EndpointName as Party, ScenarioCluster as Cluster,
    };

    pub use crate::play::play_expecting as play_claiming;
}

#[doc(hidden)]
impl Harness {
    pub fn program(program: Arc<dyn Implementation>) -> Self {
        Self::implementation(program)
    }
}

#[doc(hidden)]
impl Found {
    pub fn tell(&self, subject: Subject<'_>, most: usize) -> Option<Account> {
        self.describe(subject, most)
    }
}
