//! Shows a server's files to the checks whenever they change.

use std::collections::BTreeMap;

use wavetank_process::{
    Process,
    disk::{FileName, Request},
    fs::disk::Operation,
};

use super::SimulatedServer;
use crate::{
    checking::{
        audit::{DurableState, Images},
        facts::{FileWrite, InternalFact},
    },
    cluster::{event::What, world::World},
    environment::disk::{self, SectorDisk},
};

/// The files that a process has written, one of them just now.
struct Written<'a>(&'a BTreeMap<FileName, Vec<u8>>, &'a FileName);

impl Images for Written<'_> {
    fn image(&self, file: &FileName) -> &[u8] {
        self.0.image(file)
    }

    fn may_have_changed(&self, file: &FileName) -> bool {
        self.1 == file
    }

    fn disk(&self) -> SectorDisk {
        self.0.disk()
    }
}

/// The part of the files that would certainly survive a loss of power. If a single file was synced since
/// the last time, it is named.
struct Durable<'a>(&'a SectorDisk, Option<&'a FileName>);

impl Images for Durable<'_> {
    fn image(&self, file: &FileName) -> &[u8] {
        self.0.durable(file)
    }

    fn may_have_changed(&self, file: &FileName) -> bool {
        self.1.is_none_or(|synced| synced == file)
    }

    fn disk(&self) -> SectorDisk {
        self.0.after_power_loss()
    }
}

/// The files as a process that started now would find them. Also the process that has written them,
/// if it still runs.
struct Cached<'a>(&'a SectorDisk, Option<&'a dyn Process>);

impl Images for Cached<'_> {
    fn image(&self, file: &FileName) -> &[u8] {
        self.0.cached(file)
    }

    fn disk(&self) -> SectorDisk {
        self.0.after_kill()
    }

    fn program(&self) -> Option<&dyn Process> {
        self.1
    }
}

impl SimulatedServer {
    /// The process makes a disk request. If this writes to a file that the auditor reads, the
    /// checks see the new state.
    pub(super) fn audit_write(&mut self, world: &mut World, request: &Request) {
        if let Request::Write { file, offset, bytes } = request
            && world.observed[self.id].reads(file)
        {
            disk::overwrite(self.written_images.entry(file.clone()).or_default(), *offset, bytes);
            let write =
                FileWrite { file, offset: *offset, bytes, files: &Written(&self.written_images, file) };
            self.tell(world, InternalFact::Writes(&write));
        }
    }

    /// Reads the files again after blocking code has changed them.
    pub(super) fn audit_written(&mut self, world: &mut World) {
        // The files of a database are not its log.
        if !self.software.declared().keeps_state
            && let Some(incarnation) = &self.incarnation
        {
            let files = Cached(&self.disk, self.process());
            incarnation.sandbox.enter(|| world.pass(self.id, InternalFact::ChangedFiles(&files), Some(self)));
            if world.checker.has_findings() {
                self.record_findings(world);
            }
        }
    }

    /// Checks that the process can restart if it is killed between two file operations. This is tried
    /// before and after each operation that removes something.
    pub(super) fn check_interruption(&mut self, world: &mut World, operation: &Operation) {
        let deletes = self.disk.deletes(operation);
        let follows_deletion = std::mem::replace(&mut self.running().has_just_deleted, deletes);
        if deletes || follows_deletion {
            let next_operation = &|| {
                let (_, _, words) = self.disk.describe_operation(operation);
                words
            };
            world.tell(
                self.id,
                InternalFact::MayBeKilled { files: &Cached(&self.disk, None), next_operation },
            );
        }
    }

    /// A sync has ended, so more of the server's state may be durable.
    pub(super) fn audit_durable(&mut self, world: &mut World) {
        let server = self.id;
        let Some(former_end) = world.observed[server].durable().map(|log| log.last().index) else { return };
        let former_changes = world.observed[server].log_changes;
        world.tell(server, InternalFact::Synced(&Durable(&self.disk, self.disk.synced())));
        let observed = &world.observed[server];
        let Some(log) = observed.durable().filter(|_| observed.log_changes != former_changes) else { return };
        let DurableState { term, vote, base, .. } = *log;
        let last = log.last();
        world.statistics.tally.installed_snapshots += u64::from(former_end < base.index);
        world.note(None, || What::Durable { server, term, vote, base, last });
        self.trace_durable_log(world);
        self.tell(world, InternalFact::Persisted);
    }

    /// Reads the disk from the beginning. What was read before a crash is no longer valid.
    pub(super) fn audit_afresh(&mut self, world: &mut World) {
        let observed = &world.observed[self.id];
        self.written_images = self.disk.cached_images_with(&|file| observed.reads(file));
        let reset = InternalFact::DiskReset {
            cached: &Cached(&self.disk, None),
            durable: &Durable(&self.disk, None),
        };
        world.pass(self.id, reset, None);
        // The trace shows the log before a violation that concerns it.
        self.trace_durable_log(world);
        world.record_findings();
    }
}
