//! Turns a service into an implementation, with its own clients and capabilities.
//!
//! The simulator cannot read a service's terms, log or messages, so it treats the service as a black box.
//! Each layer of the simulator keeps its code for that in a module named `black_box`.

mod writes;
mod operations;
mod clients;
#[cfg(test)]
mod refusal_tests;

use std::sync::Arc;

use wavetank_process::{
    BlackBox, Boot, Declaration, Description, MessageKind, Process, Promise, Service,
    raft_core::Term,
    service::{Call, Function, Objection, Settings},
};

pub(crate) use clients::Clients;
use wavetank_engine::{
    cluster::implementation::{Audit, Capability, Implementation},
    environment::{client::Recorder, time::Span},
};

/// Returns the implementation whose servers run this service.
pub fn implementation(black_box: Arc<dyn BlackBox>) -> Arc<dyn Implementation> {
    let mut declaration = Declaration::default();
    let service = black_box.declare(&mut declaration);
    declaration.service = Some(service);
    declaration.settings.clone_from(&service.settings);
    declaration.handles_disk_errors = false;
    declaration.hears_of_failed_syncs = service.failing_syncs;
    declaration.setup.lacks_learners = true;
    declaration.setup.never_reuses_ids = true;
    Arc::new(ServiceImplementation { black_box, service, declaration })
}

struct ServiceImplementation {
    black_box: Arc<dyn BlackBox>,
    service: &'static Service,
    declaration: Declaration,
}

impl Implementation for ServiceImplementation {
    fn name(&self) -> &str {
        self.black_box.name()
    }

    fn boot(&self, boot: Boot, _tick: Span) -> Box<dyn Process> {
        self.black_box.boot(boot)
    }

    fn describe(&self, _bytes: &[u8]) -> Option<Description> {
        Some(Description { kind: MessageKind::Tcp.name(), term: Term(0), promise: Promise::None })
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.black_box.render(bytes)
    }

    fn audit(&self) -> Audit {
        Audit::No
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn offers(&self, capability: Capability) -> bool {
        match capability {
            Capability::Restarts | Capability::LateMessages => true,
            Capability::VisibleLeader => self.service.has(Function::Status),
            Capability::Failover => !self.service.no_failover,
            Capability::MembershipChanges => self.declaration.members_change,
            Capability::FailedSyncs => self.declaration.hears_of_failed_syncs,
            Capability::Preemption => self.declaration.is_preemptible,
            Capability::Signals | Capability::Shutdowns => true,
            Capability::FullDisks => self.service.full_disks,
            Capability::Corruption => {
                self.service.flipped_bits || self.service.truncated_files || self.service.lost_disks
            }
            _ => false,
        }
    }

    fn check_history(&self, history: &[Call], settings: &Settings) -> Option<Objection> {
        self.black_box.check(history, &self.service.settings_with(settings))
    }

    fn warning(&self) -> Option<String> {
        self.black_box.warning()
    }

    fn recorder(&self) -> Option<Box<dyn Recorder>> {
        Some(Box::new(Clients::new(self.service)))
    }
}
