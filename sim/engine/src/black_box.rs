//! Turns a service into an implementation, with its own clients and capabilities.
//!
//! The simulator cannot read a service's terms, log or messages, so it treats the service as a black box.
//! Each layer of the simulator keeps its code for that in a module named `black_box`.

mod writes;
mod clients;

use std::sync::Arc;

use wavetank_process::{
    BlackBox, Boot, Declaration, Description, MessageKind, Process, Promise, Service, raft_core::Term,
};

use crate::{
    cluster::implementation::{Audit, Capability, Counts, Evidence, Implementation},
    environment::{client::Recorder, time::Span},
};
use clients::Clients;

/// Returns the implementation whose servers run this service.
pub fn implementation(black_box: Arc<dyn BlackBox>) -> Arc<dyn Implementation> {
    let mut declaration = Declaration::default();
    let service = black_box.declare(&mut declaration);
    declaration.service = Some(service);
    declaration.setup.lacks_learners = true;
    declaration.setup.never_reuses_ids = true;
    Arc::new(ServiceImplementation { black_box, service, declaration })
}

struct ServiceImplementation {
    black_box: Arc<dyn BlackBox>,
    service: Service,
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

    fn handles_disk_errors(&self) -> bool {
        false
    }

    fn hears_of_failed_syncs(&self) -> bool {
        self.service.has_failing_syncs
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn offers(&self, capability: Capability) -> bool {
        match capability {
            Capability::Restarts => true,
            Capability::MembershipChanges => self.declaration.members_change,
            Capability::FailedSyncs => self.service.has_failing_syncs,
            Capability::Preemption => self.declaration.is_preemptible,
            _ => false,
        }
    }

    fn evidence(&self, counts: Counts<'_>) -> Option<Evidence> {
        let name = crate::checking::names::STATE_MACHINE_SAFETY;
        let have_compared_states = counts.checks.get(name).is_some_and(|check| 0 < check.non_trivial);
        let Service { stale_reads, early_writes, has_status, .. } = self.service;
        let mut checked = vec!["no crash", "every member recovers"];
        let mut unchecked = Vec::new();
        match (stale_reads, early_writes) {
            (false, false) => checked.push("the history is linearizable"),
            (true, _) => {
                checked.push("reads return written values, and agree in the end");
                unchecked.push("linearizability (StaleReads)");
            }
            (false, true) => checked.push("reads are linearizable"),
        }
        match early_writes {
            true => unchecked.push("lost writes (EarlyWrites)"),
            false => checked.push("no acknowledged write is lost"),
        }
        match (has_status, have_compared_states) {
            (true, true) => checked.push("the states in Status are equal at equal indexes"),
            (true, false) => unchecked.push("equal states (no two servers reported a State for one index)"),
            (false, _) => unchecked.push("equal states (no Status)"),
        }
        unchecked.push("Raft's own invariants, which a service does not show");
        let [checked, unchecked] =
            [checked, unchecked].map(|list| list.into_iter().map(String::from).collect());
        Some(Evidence {
            checked,
            unchecked,
            warnings: Vec::new(),
            explained_checks: vec![name],
            own_warning: self.black_box.warning(),
        })
    }

    fn recorder(&self) -> Option<Box<dyn Recorder>> {
        Some(Box::new(Clients::new(self.service)))
    }
}
