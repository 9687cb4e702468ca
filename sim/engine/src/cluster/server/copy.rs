//! Copying of simulated servers.

use std::{cell::RefCell, rc::Rc, sync::Arc};

use super::SimulatedServer;
use crate::environment::shared::Fork;

impl Fork for SimulatedServer {
    /// A copy. `None` if the process cannot be copied.
    fn fork(&self) -> Option<Rc<Self>> {
        let process = match &self.process {
            Some(process) => Some(self.with_files(|| process.fork())?),
            None => None,
        };
        Some(Rc::new(Self {
            versions: Arc::clone(&self.versions),
            program: Arc::clone(&self.program),
            declared: Rc::clone(&self.declared),
            boot: self.boot.clone(),
            status: self.status.clone(),
            process,
            disk: self.disk.clone(),
            asked: self.asked.clone(),
            clock: self.clock,
            files: Rc::new(RefCell::new(self.files.borrow().clone())),
            unfinished: self.unfinished.clone(),
            syncs: self.syncs.clone(),
            remains: self.remains.clone(),
            interrupted: self.interrupted.clone(),
            parked: self.parked.clone(),
            preemptions: self.preemptions.clone(),
            written_images: self.written_images.clone(),
            backup: self.backup.clone(),
            before_mistake: self.before_mistake.clone(),
            refusal: self.refusal.clone(),
            logs: self.logs.clone(),
            log_limit: self.log_limit.clone(),
            file_operations: self.file_operations.clone(),
            notices: self.notices.clone(),
            log_lines: self.log_lines.clone(),
            ..*self
        }))
    }
}
