//! Names and functions from earlier releases, kept for backward compatibility. This crate does not
//! use them itself.
//!
//! Each submodule contains the old names for the public module of the same name, which re-exports
//! them.

use wavetank_process::disk::FileName;

use crate::{
    checking::checks::ObservedServer,
    cluster::{
        Cluster,
        event::What,
        implementation::{Implementation, is_piped},
    },
    environment::{choices::Choices, disk::SectorDisk},
    random::{fault_injector::FaultInjector, model::FaultModel, run::Run, swarm::RunOptions},
    script::{ScenarioCluster, Step},
};

pub(crate) mod checks {
    pub use crate::checking::checks::{ObservedServer as Watched, ViolationDetails as Breach};
}

pub(crate) mod cluster {
    pub use crate::cluster::{
        Cluster as Tank, ClusterOptions as TankOptions, Packet as Post, implementation as program,
    };
}

pub(crate) mod action {
    pub use crate::cluster::action::DiskRequestId as DiskAsked;
}

pub(crate) mod implementation {
    pub use crate::cluster::implementation::{
        Implementation as Program, UnknownImplementation as UnknownProgram,
    };
}

pub(crate) mod fault_injector {
    pub use crate::random::fault_injector::FaultInjector as Storm;
}

pub(crate) mod run {
    pub use crate::random::run::{
        RECOVERY_LIMIT as CALM_LIMIT, SHORT_RECOVERY_LIMIT as SHORT_CALM, check_history as judge_history,
    };
    use crate::{
        cluster::Cluster,
        random::run::{RECOVERY_LIMIT, Run, recovery_options},
    };

    /// Heals all faults. Returns `true` if the cluster gets stuck instead of recovering to a state
    /// in which it serves clients and all members have the same log.
    #[doc(hidden)]
    pub fn gets_stuck(cluster: Cluster) -> bool {
        let options = recovery_options(cluster.options(), false, false);
        let mut run = Run::recovering(cluster, options, RECOVERY_LIMIT, 0);
        while !run.is_resting() && run.step() {}
        run.cluster().violation().is_some()
    }
}

pub(crate) mod exhaustive {
    use std::collections::BTreeSet;

    use wavetank_process::raft_core::NodeId;

    use crate::cluster::{Cluster, Subject};

    /// Never treats servers as interchangeable, so the search covers every server.
    #[doc(hidden)]
    pub fn interchangeable<'a>(
        _: Cluster,
        _: impl Fn() -> Subject<'a>,
        _: &BTreeSet<NodeId>,
    ) -> Vec<Vec<NodeId>> {
        Vec::new()
    }
}

#[doc(hidden)]
impl Cluster {
    pub fn cluster(&self) -> &[ObservedServer] {
        self.servers()
    }

    pub fn begun_files(&self, server: usize) -> impl Iterator<Item = &FileName> {
        self.files_with_unsynced_start(server)
    }
}

#[doc(hidden)]
impl SectorDisk {
    pub fn begun_files(&self) -> impl Iterator<Item = &FileName> {
        self.files_with_unsynced_start()
    }
}

#[doc(hidden)]
impl FaultInjector {
    pub fn calm(&mut self, cluster: &mut Cluster) {
        self.end_faults(cluster);
    }
}

#[doc(hidden)]
impl FaultModel {
    pub fn calm() -> Self {
        Self::without_faults()
    }
}

#[doc(hidden)]
impl Run {
    pub fn tank(&self) -> &Cluster {
        self.cluster()
    }
}

#[doc(hidden)]
impl RunOptions {
    pub fn draw(program: &dyn Implementation, choices: &mut Choices) -> Self {
        Self::choose(program, choices)
    }

    pub fn draw_from(model: &FaultModel, program: &dyn Implementation, choices: &mut Choices) -> Self {
        Self::choose_from(model, program, choices)
    }
}

#[doc(hidden)]
impl ScenarioCluster {
    pub fn settings_for(&self, implementation: &str) -> Option<String> {
        let untold = is_piped(implementation).then(|| wavetank_pipe::untold_settings(implementation));
        self.settings_without(&untold.unwrap_or_default())
    }
}

#[doc(hidden)]
impl What {
    /// Returns the script step if this event is a step heading. A heading contains the source text
    /// of its step, and is parsed in the same way as a file.
    #[inline]
    pub fn step(&self) -> Option<Step> {
        match self {
            Self::Step { words: source } => source.parse().ok(),
            _ => None,
        }
    }
}
