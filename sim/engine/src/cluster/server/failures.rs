//! Handles failed disk requests and adds them to the trace.
//!
//! Blocking code runs ahead of its disk, so a call returns before the disk has executed it. When
//! the code requests a sync, its simulated files must therefore already know whether the sync will
//! fail.

use std::iter;

use wavetank_process::{
    HaltReason, Output,
    disk::DiskError,
    fs::{disk::FailedSyncs, simulated},
};

use super::{
    SimulatedServer,
    panics::{self, Panic},
};
use crate::{
    cluster::{
        event::{FAILED_READ, FAILED_SYNC, FAILED_WRITE, What},
        world::World,
    },
    environment::disk::{DiskFault, DiskOperation},
};

impl SimulatedServer {
    /// Injects a disk fault. `false` if the disk already has this fault.
    pub(in crate::cluster) fn break_disk(&mut self, fault: DiskFault) -> bool {
        let is_new = self.disk.order(fault);
        self.report_failures();
        is_new
    }

    /// Mends the disk. `false` if there was nothing to mend.
    pub(in crate::cluster) fn mend_disk(&mut self) -> bool {
        let is_mended = self.disk.mend();
        self.report_failures();
        is_mended
    }

    /// Whether data could not be written back, and the process has not got this error yet. It halts
    /// when it gets the error. Blocking code may have got the error already, and halts when its
    /// earlier operations are done.
    pub fn owes_disk_error(&self) -> bool {
        let Some(incarnation) = &self.incarnation else { return false };
        let files = incarnation.sandbox.files.borrow();
        let is_parked = self.disk.syncs_in_background && incarnation.parked.has_disk_error();
        let is_ahead_of_disk = incarnation.blocked.is_some() && files.has_failed();
        is_parked || is_ahead_of_disk || self.disk.owes_error() || files.owes_error()
    }

    /// A request that has failed, for the trace.
    pub(super) fn failure(&self, DiskError { operation, file, .. }: &DiskError) -> What {
        let failed = match *operation {
            name if name == DiskOperation::Read.name() => FAILED_READ,
            name if name == DiskOperation::Sync.name() => FAILED_SYNC,
            _ => FAILED_WRITE,
        };
        let words = format!("fails to {operation} {file}");
        What::File { server: self.id, operation: failed, file: file.to_string(), words }
    }

    /// The same event. If it is a failed sync, it says what becomes of the data.
    pub(super) fn with_fate_of_data(&self, mut event: What) -> What {
        if let What::File { operation: FAILED_SYNC, words, .. } = &mut event {
            *words += match self.disk.options().file_system.failed_syncs {
                FailedSyncs::Retried => "",
                FailedSyncs::Forgotten => {
                    ": reads still return the unwritten data, but later syncs will not persist it"
                }
                FailedSyncs::Reverted => ": the unwritten data is lost",
            };
        }
        event
    }

    fn report_failures(&self) {
        let Some(incarnation) = &self.incarnation else { return };
        let mut files = incarnation.sandbox.files.borrow_mut();
        let [sync, write_back] = self.disk.will_fail();
        files.set_failing(sync, write_back);
        files.is_full = self.disk.is_full();
    }

    /// A process has panicked. This is allowed if a sync has failed or its operator has made a
    /// mistake, because the process must then stop. A service may also exit when it is removed, and
    /// end in any way when it is damaged.
    /// The panic counts as a halt, after everything that the process did before. Any other panic is
    /// returned.
    pub(super) fn excuse(
        &mut self,
        panic: Panic,
        world: &World,
        outputs: &mut Vec<Output>,
    ) -> Result<(), Panic> {
        let has_left = self.may_exit(world) && panic.crash().is_some_and(|crash| crash.has_exited);
        let may_end = match panic.crash() {
            _ if panic.is_limitation() => false,
            _ if world.service.is_damaged(self.id) => true,
            // A hang or memory exhaustion is not an acceptable way to stop, except after an
            // operator error, when nothing is guaranteed.
            Some(crash) if panics::exceeded_limit(crash).is_some() => self.is_mistaken(),
            _ => self.has_seen_disk_error() || self.is_mistaken() || has_left,
        };
        if !may_end {
            return Err(panic);
        }
        self.orphan_sockets();
        self.adapt_disk();
        let sandbox = &mut self.running().sandbox;
        // The destructors of the process may panic again.
        _ = sandbox.end_process();
        let last_operations = iter::from_fn(|| simulated::take_operation(u64::MAX));
        sandbox.enter(|| outputs.extend(last_operations.map(Output::File)));
        outputs.push(Output::Halt { reason: HaltReason::Other(panic.message_for("it")) });
        Ok(())
    }
}
