//! The implementation that is installed on a server, and the parameters with which it starts.

use std::{ops::RangeInclusive, sync::Arc};

use wavetank_process::{Boot, Declaration, Process, RaftOptions, Settings, raft_core::NodeId};

use crate::{
    checking::{audit::Auditor, checks::SharedAuditor, invariants},
    cluster::{
        ClusterOptions,
        action::{Impossible, possible},
        implementation::{Audit, Implementation},
        launcher,
        self_audit::SelfAudit,
    },
    environment::time::Span,
};

/// The initial voters and learners with which a server is configured.
pub(super) type Founders = (Vec<NodeId>, Vec<NodeId>);

#[derive(Clone)]
pub struct Software {
    /// The implementation as it was given, with all its versions.
    versions: Arc<dyn Implementation>,
    /// The installed version: its number, its implementation, and what that declares.
    version: u64,
    current: Arc<dyn Implementation>,
    declared: Arc<Declaration>,
    /// The parameters of the next start.
    boot: Boot,
    /// The settings that the run has chosen. Each version takes those that it knows.
    settings: Settings,
    tick: Span,
}

impl Software {
    pub(super) fn new(id: NodeId, versions: Arc<dyn Implementation>, options: &ClusterOptions) -> Self {
        let current = versions.version(1).unwrap_or_else(|| Arc::clone(&versions));
        let declared = Arc::new(current.declaration().clone());
        for rule in declared.semantics.deviations.keys() {
            if let Err(unknown) = invariants::find(rule) {
                panic!("{} declares an invalid deviation: {unknown}", current.name());
            }
        }
        let boot = Boot {
            program: current.name().to_owned(),
            id,
            voters: options.voter_ids().collect(),
            learners: options.learner_ids().collect(),
            incarnation: 0,
            seed: 0,
            options: RaftOptions {
                settings: declared.settings_with(&options.settings),
                ..options.raft.clone()
            },
        };
        let settings = options.settings.clone();
        Self { versions, version: 1, current, declared, boot, settings, tick: options.tick }
    }

    pub fn program(&self) -> &dyn Implementation {
        &*self.current
    }

    pub(crate) fn declared(&self) -> &Arc<Declaration> {
        &self.declared
    }

    /// The installed version, and those to which the server may change next.
    pub(crate) fn versions(&self) -> (u64, RangeInclusive<u64>) {
        (self.version, self.versions.next_versions(self.version))
    }

    pub(super) fn install(&mut self, version: u64) -> Result<(), Impossible> {
        possible(self.versions().1.contains(&version), Impossible::NoSuchVersion(version))?;
        self.version = version;
        self.current = self.versions.version(version).unwrap_or_else(|| Arc::clone(&self.versions));
        self.declared = self.current.declaration().clone().into();
        self.boot.program = self.current.name().to_owned();
        self.boot.options.settings = self.declared.settings_with(&self.settings);
        Ok(())
    }

    pub(super) fn start(&mut self) -> Box<dyn Process> {
        let process = launcher::launch(&*self.current, self.boot.clone(), self.tick);
        self.boot.incarnation += 1;
        process
    }

    /// How often it has been started.
    pub(crate) fn starts(&self) -> u64 {
        self.boot.incarnation
    }

    pub(super) fn founders(&self) -> Founders {
        (self.boot.voters.clone(), self.boot.learners.clone())
    }

    pub(super) fn set_founders(&mut self, founders: Founders) {
        (self.boot.voters, self.boot.learners) = founders;
    }

    /// The auditor that reads the disk for the checks.
    pub(super) fn auditor(&self) -> Option<SharedAuditor> {
        let auditor: Box<dyn Auditor> = match self.current.audit() {
            Audit::By(auditor) => auditor,
            Audit::ByItself => {
                Box::new(SelfAudit::new(Arc::clone(&self.current), self.boot.clone(), self.tick))
            }
            Audit::No => return None,
        };
        Some(auditor.into())
    }
}
