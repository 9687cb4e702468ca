//! Applies actions that affect a single server, such as starting and stopping it.

use std::{collections::BTreeMap, iter, mem, sync::Arc};

use wavetank_process::{Input, Output, branches, disk::FileName, fs::disk::TOP, service::Instruction};

use super::{Incarnation, SimulatedServer, Status, disk_requests::BLOCKING, incarnation::BlockedInput};
use crate::{
    checking::facts::{Installation, InternalFact},
    cluster::{
        action::{Action, Applied, Effect, Impossible, possible},
        event::{Loss, UNDONE, What},
        implementation::Capability,
        server::Activity,
        world::World,
    },
    environment::{
        choices::Choices,
        disk::{Crash, DiskFault, Fates, SectorDisk},
        network::InFlight,
    },
};

impl SimulatedServer {
    /// Carries out the part of an action on this server that its process does not notice.
    pub(in crate::cluster) fn change(&mut self, world: &mut World, action: &Action) -> Applied {
        match *action {
            Action::Start(_) => {
                self.ensure_off(world)?;
                let would_forget =
                    0 < self.software.starts() && self.software.declared().setup.lacks_persistence;
                possible(!would_forget, Impossible::SavesNothing)?;
            }
            Action::ChangeVersion { version, .. } => self.change_version(world, version)?,
            Action::Crash(_) => return self.switch_off(world, Crash::Process),
            Action::Stop(_) => return self.stop(world),
            Action::LosePower { ref fate, .. } => {
                return self.switch_off(
                    world,
                    fate.as_ref().and_then(Fates::given).map_or(Crash::Power, Crash::PowerWith),
                );
            }
            Action::Terminate(_) => {
                possible(self.software.program().offers(Capability::Signals), Impossible::NoSignals)?;
                self.must_run()?;
                // Many services take a second signal as an order to exit immediately.
                possible(!self.is_terminating(), Impossible::Terminating)?;
                self.running().is_terminating = true;
                self.instruct(Instruction::Terminate);
            }
            Action::BackUp(_) => self.back_up(),
            Action::Correct(_) => self.correct(world)?,
            Action::Pause(_) => {
                self.must_run()?;
                self.running().status = Status::Paused;
            }
            Action::Preempt { ref place, .. } => self.preempt(place)?,
            Action::Resume(_) => {
                possible(self.status().hears(), Impossible::NotPaused)?;
                let held_threads = self.end_preemption(world);
                let is_paused = *self.status() == Status::Paused;
                possible(is_paused || held_threads.is_some(), Impossible::NotPaused)?;
                self.running().status = Status::Up;
                let waited = self.running().parked.len() as u64 + held_threads.unwrap_or(0);
                return Ok(Effect::Resumed { waited });
            }
            Action::Skew { forward, ppm, .. } => self.clock.skew(world.now(), forward, ppm)?,
            Action::SetDisk { ref options, .. } => self.disk.set_options(options.clone()),
            Action::BreakDisk { fault, .. } => {
                if let DiskFault::Rot(damage) = fault {
                    let unproven = world.observed[self.id].unproven().unwrap_or_default();
                    possible(!unproven.contains(&damage.offset()), Impossible::Unproven)?;
                }
                possible(self.break_disk(fault), Impossible::FaultInForce)?;
                if self.incarnation.is_none() {
                    // The next process may find other data than the last one left.
                    self.audit_afresh(world);
                }
            }
            Action::MendDisk(_) => possible(self.mend_disk(), Impossible::DiskWell)?,
            Action::Stall { after, .. } => self.stall(world, after)?,
            Action::Busy { ticks, .. } => {
                let most = world.options.raft.tuning.max_busy_ticks;
                let most =
                    most.filter(|_| !self.software.declared().keeps_state).ok_or(Impossible::NeverBusy)?;
                possible((1..=most).contains(&ticks), Impossible::BusyFor { most })?;
                self.demanded_busy_ticks = ticks;
            }
            ref other => unreachable!("{other:?} is not carried out"),
        }
        Ok(Effect::Done)
    }

    /// A copy of the disk as a process that started now would find it.
    pub(super) fn copy_of_disk(&self) -> SectorDisk {
        let mut copy = self.disk.after_kill();
        if let Some(files) = self.files() {
            copy.attributes.clone_from(&files.attributes);
        }
        copy
    }

    /// Installs another version of the implementation on a server that is off.
    fn change_version(&mut self, world: &mut World, version: u64) -> Result<(), Impossible> {
        self.ensure_off(world)?;
        self.software.install(version)?;
        // From now on, this version determines how the disk is read.
        self.tell_installation(world);
        self.audit_afresh(world);
        Ok(())
    }

    pub(in crate::cluster) fn tell_installation(&self, world: &mut World) {
        let options = Arc::clone(&world.options);
        let installation = Installation {
            declared: self.software.declared(),
            allowed: &options.allow,
            written: self.software.auditor(),
            durable: self.software.auditor(),
        };
        world.tell(self.id, InternalFact::Installed(installation));
    }

    /// Puts files on the disk before the first start.
    pub(in crate::cluster) fn install(&mut self, world: &mut World, files: &BTreeMap<FileName, Vec<u8>>) {
        for (name, image) in files {
            self.disk.install(name.clone(), image.clone());
        }
        self.audit_afresh(world);
    }

    /// Makes sure that the server is off. If it has halted, it is switched off. This fails if it runs
    /// or is permanently lost.
    pub(in crate::cluster) fn ensure_off(&mut self, world: &mut World) -> Result<(), Impossible> {
        possible(!self.is_lost, Impossible::Abandoned)?;
        match self.status() {
            Status::Up | Status::Paused => return Err(Impossible::Running),
            Status::Down => (),
            Status::Halted { .. } => {
                self.switch_off(world, Crash::Process)?;
                self.announce_crash(world);
            }
        }
        Ok(())
    }

    /// Starts the server.
    pub(in crate::cluster) fn boot(&mut self, world: &mut World) {
        world.tell(self.id, InternalFact::Started);
        self.orphaned_sockets = None;
        self.disk.begin_process();
        self.incarnation = Some(Incarnation::start(self.disk.process_files(), || self.software.start()));
        self.handle(world, Input::Start);
    }

    /// Lets the process finish its operations on files and close them, and ends it.
    fn stop(&mut self, world: &mut World) -> Applied {
        self.must_run()?;
        self.orphan_sockets();
        let incarnation = self.incarnation.as_mut().ok_or(Impossible::NotRunning)?;
        let closed = incarnation.sandbox.end_process();
        let BlockedInput { waits_for, later_outputs, .. } = incarnation.blocked.take().unwrap_or_default();
        let begun = later_outputs.into_iter().filter_map(|output| match output {
            Output::File(operation) => Some(operation),
            _ => None,
        });
        let closing = iter::from_fn(|| incarnation.sandbox.files.borrow_mut().take_operation(u64::MAX));
        let remaining = Vec::from_iter(begun.chain(closing));
        // The view follows each operation, because it must know which writes remain unsynced.
        self.finish_syncs(world);
        if waits_for.is_some() {
            // A failure has been reported to the process already.
            let is_ok = self.disk.complete(BLOCKING).is_ok();
            self.end_blocking_operation(world, is_ok);
        }
        for operation in remaining {
            self.notify_view(Activity::BeganFileOperation(&operation), world);
            let synced = operation.synced_node();
            self.disk.submit_blocking(world.now(), BLOCKING, operation, 0, &mut Choices::quiet());
            let is_ok = self.disk.complete(BLOCKING).is_ok();
            if let Some(node) = synced.filter(|_| is_ok) {
                self.notify_view(Activity::EndedSync { node, later: 0 }, world);
            }
        }
        if let Err(panic) = closed
            && !self.has_seen_disk_error()
        {
            self.violate_by(world, &panic);
        }
        self.switch_off(world, Crash::Process)
    }

    /// Ends the process and all its disk requests. After a loss of power, each unsynced sector is
    /// kept, lost or torn.
    fn switch_off(&mut self, world: &mut World, crash: Crash) -> Applied {
        possible(self.incarnation.is_some(), Impossible::DownAlready)?;
        self.notify_view(Activity::Crashes, world);
        let has_lost_power = !matches!(crash, Crash::Process);
        if has_lost_power {
            self.orphaned_sockets = None;
        } else {
            self.orphan_sockets();
        }
        let mut ended = self.incarnation.take().ok_or(Impossible::DownAlready)?;
        world.tell(self.id, InternalFact::SwitchedOff);
        // What destructors of the process write has no effect: the next process gets its files from
        // the disk.
        _ = ended.sandbox.end_process();
        self.disk.attributes = mem::take(&mut ended.sandbox.files.borrow_mut().attributes);
        if has_lost_power && let Some(root) = self.disk.attributes.get_mut(&TOP) {
            root.boot_seed = None;
        }
        for InFlight { id, from, payload, .. } in world.network.end_connections(self.id) {
            world.note_lost(
                id.event,
                [from, id.to],
                &payload,
                Loss::CutUnderWay,
                Some(self.software.program()),
            );
        }
        if ended.waits_for_file_operation() && self.software.declared().keeps_state {
            world.statistics.count(branches::STATE_INTERRUPTED);
        }
        self.file_history.interrupted = ended.operation_in_progress();
        let report = self.disk.crash(crash, self.id.number(), &mut world.choices);
        world.statistics.tally.lossy_crashes += u64::from(0 < report.bytes_lost);
        world.journal.absorb([0, self.id.number() - 1, report.bytes_lost]);
        self.notify_view(Activity::SwitchedOff { has_lost_power }, world);
        Ok(Effect::Crashed(report))
    }

    /// Lets the peers and the checks notice a crash, once it has been counted as an event.
    pub(in crate::cluster) fn announce_crash(&mut self, world: &mut World) {
        for (file, words) in self.disk.undone.iter_mut().flat_map(mem::take) {
            world.note(None, || What::File { server: self.id, operation: UNDONE, file, words });
        }
        self.send_last_messages(world);
        self.audit_afresh(world);
        self.tell(world, InternalFact::Crashed);
    }
}
