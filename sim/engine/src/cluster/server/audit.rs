//! Reads a server's disk whenever it changes, and passes the result to the checks.

use std::collections::BTreeMap;

use wavetank_process::{
    Process,
    disk::{FileName, Request},
    fs::disk::Operation,
    raft_core::LogIndex,
};

use super::SimulatedServer;
use crate::{
    checking::{
        audit::{Advance, Images},
        checks::{About, Fact},
        names,
    },
    cluster::{event::What, world::World},
    environment::disk::{self, SectorDisk},
};

/// The symptom of a server that could not start from its disk.
pub(in crate::cluster) const START_FAILS: &str = "start-fails";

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
            && let Some(written) = &mut world.observed[self.id].written
            && written.reads(file)
        {
            disk::overwrite(self.written_images.entry(file.clone()).or_default(), *offset, bytes);
            let advance = written.advance(&Written(&self.written_images, file));
            let is_unreadable = written.is_unreadable(file, *offset, bytes);
            let flaw = is_unreadable.then(|| written.flaw(bytes)).flatten();
            let legible = written.state().last();
            self.check_written(world, &advance);
            if is_unreadable {
                let flaw = flaw.map(|flaw| format!(", because {flaw}")).unwrap_or_default();
                let message = format!(
                    "{} wrote a record to `{}` that cannot be read back{flaw}: a restart would only recover \
                     the log up to {legible}",
                    self.id,
                    file.as_str()
                );
                self.violate_recovery(world, "record-unreadable", None, message);
            }
        }
    }

    /// Reads the files again after blocking code has changed them.
    pub(super) fn audit_written(&mut self, world: &mut World) {
        // The files of a database are not its log.
        if !self.software.program().keeps_state()
            && let Some(written) = &mut world.observed[self.id].written
            && let Some(incarnation) = &self.incarnation
        {
            let images = Cached(&self.disk, self.process());
            let advance = incarnation.sandbox.enter(|| written.advance(&images));
            self.check_written(world, &advance);
        }
    }

    /// Tells the checks that a log was written.
    fn check_written(&self, world: &mut World, advance: &Advance) {
        if 0 < advance.frames {
            world.observed[self.id].log_changed = true;
            let kept = advance.truncated_to.and_then(LogIndex::previous);
            self.check(world, &Fact::Wrote { kept });
        }
    }

    /// Checks that the process can restart if it is killed between two file operations. This is tried
    /// before and after each operation that removes something.
    pub(super) fn check_interruption(&mut self, world: &mut World, operation: &Operation) {
        let deletes = self.disk.deletes(operation);
        let follows_deletion = std::mem::replace(&mut self.running().has_just_deleted, deletes);
        if !deletes && !follows_deletion {
            return;
        }
        let Some(written) = &world.observed[self.id].written else { return };
        if let Err(reason) = written.try_start(&Cached(&self.disk, None)) {
            let (_, _, words) = self.disk.describe_operation(operation);
            self.check_legibility(world, Some(&reason), &format!("were killed before it {words}"));
        }
    }

    /// Reports a violation if the server could not start from its disk. A server must be able to
    /// start at any time.
    fn check_legibility(&self, world: &mut World, illegible: Option<&str>, happened: &str) {
        if let Some(reason) = illegible {
            let message = format!("if {} {happened}, it would fail to start: {reason}", self.id);
            self.violate_recovery(world, START_FAILS, Some(reason), message);
        }
    }

    pub(super) fn violate_recovery(
        &self,
        world: &mut World,
        symptom: &str,
        error: Option<&str>,
        message: String,
    ) {
        let about = About { symptom: Some(symptom.into()), error: error.map(Box::from), ..About::default() };
        world.violate(names::RECOVERY, message, about.servers([self.id]));
    }

    /// More of the server's state has become durable.
    pub(super) fn audit_durable(&mut self, world: &mut World) {
        let Some(durable) = &mut world.observed[self.id].durable else { return };
        let former_end = durable.state().last().index;
        let advance = durable.advance(&Durable(&self.disk, self.disk.synced()));
        if let Some(words) = durable.unsupported().map(str::to_owned) {
            return self.violate(world, names::UNSUPPORTED, words);
        }
        let state = durable.state();
        let (server, term, vote, base, last) = (self.id, state.term, state.vote, state.base, state.last());
        self.check_legibility(world, advance.illegible.as_deref(), "lost power now");
        if advance.frames == 0 {
            return;
        }
        world.statistics.tally.installed_snapshots += u64::from(former_end < base.index);
        world.note(None, || What::Durable { server, term, vote, base, last });
        self.trace_durable_log(world);
        world.observed[self.id].log_changed = true;
        self.check(world, &Fact::Persisted);
    }

    /// Reads the disk from the beginning. What was read before a crash is no longer valid.
    pub(super) fn audit_afresh(&mut self, world: &mut World) {
        let observed = &mut world.observed[self.id];
        observed.observation = None;
        let mut advance = Advance::default();
        if let Some(written) = &mut observed.written {
            self.written_images = self.disk.cached_images_with(&|file| written.reads(file));
            *written = written.fresh().into();
            advance = written.advance(&Cached(&self.disk, None));
        }
        if let Some(durable) = &mut observed.durable {
            *durable = durable.fresh().into();
            durable.advance(&Durable(&self.disk, None));
        }
        self.trace_durable_log(world);
        self.check_legibility(world, advance.illegible.as_deref(), "were booted now");
    }
}
