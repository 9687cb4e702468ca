//! Passes the requests of a process to its disk, and returns the answers.

use litemap::LiteMap;
use wavetank_process::{
    Input,
    disk::{Request, RequestId},
    fs::disk::Operation,
};

use super::{Activity, SimulatedServer, incarnation::BlockedInput};
use crate::{
    cluster::{
        action::{DiskRequestId, Impossible, possible},
        event::What,
        scheduler::{Scheduled, Timer},
        world::World,
    },
    environment::time::Time,
};

/// The id of file operations. A process waits for one of them at a time, and numbers its other requests
/// itself, from 1.
pub(super) const BLOCKING: RequestId = RequestId(u64::MAX);

#[derive(Clone, Default)]
pub(super) struct DiskRequests {
    /// The requests that the disk has not answered, each with its id at the disk.
    open: LiteMap<DiskRequestId, RequestId>,
    /// How many more requests the disk carries out before it stalls. `None` if it is not to stall.
    stalls_after: Option<u64>,
}

impl SimulatedServer {
    /// The requests that the disk has not answered, in order.
    pub(crate) fn open_requests(&self) -> impl Iterator<Item = DiskRequestId> {
        self.incarnation.iter().flat_map(|incarnation| incarnation.disk_requests.open.keys().copied())
    }

    pub fn next_request(&self) -> Option<DiskRequestId> {
        self.incarnation.as_ref()?.disk_requests.open.keys().next().copied()
    }

    /// Whether the process runs, and its disk is not stalled.
    pub(in crate::cluster) fn is_unhindered(&self) -> bool {
        self.is_up() && self.incarnation.as_ref().is_some_and(|it| it.disk_requests.stalls_after.is_none())
    }

    /// Forgets the timer and a stall, because nothing is scheduled while a recording is played.
    pub(in crate::cluster) fn forget_timers(&mut self) {
        if let Some(incarnation) = &mut self.incarnation {
            incarnation.timer = Timer::default();
            incarnation.disk_requests.stalls_after = None;
        }
    }

    pub(super) fn submit_request(&mut self, world: &mut World, id: RequestId, request: Request) {
        self.audit_write(world, &request);
        let due = self.disk.submit(world.now(), id, request, self.id.number(), &mut world.choices);
        self.expect_answer(world, id, due);
    }

    /// Returns what the process now waits for, unless the operation runs in the background.
    pub(super) fn begin_file_operation(
        &mut self,
        world: &mut World,
        operation: Operation,
    ) -> Option<BlockedInput> {
        self.adapt_disk();
        let mut trace_event = world.journal.keeps_trace().then(|| {
            let (operation, file, words) = self.disk.describe_operation(&operation);
            What::File { server: self.id, operation, file, words }
        });
        self.check_interruption(world, &operation);
        self.notify_view(Activity::BeganFileOperation(&operation), world);
        let blocks = operation.synced_node().is_none_or(|node| self.begins_blocking_sync(node));
        let id = if blocks { BLOCKING } else { self.open_sync(world, &operation, trace_event.take()) };
        let due = self.disk.submit_blocking(world.now(), id, operation, self.id.number(), &mut world.choices);
        let waits_for = Some(self.expect_answer(world, id, due));
        blocks.then(|| BlockedInput { waits_for, trace_event, ..BlockedInput::default() })
    }

    /// Tells the disk how the process uses it. A process may not know this before its first input.
    pub(super) fn adapt_disk(&mut self) {
        if let Some(process) = self.process() {
            self.disk.syncs_in_background = process.as_service().is_some_and(|it| it.syncs_in_background());
            self.disk.has_holes = self.files().is_some_and(|files| files.allows_large_files());
        }
    }

    /// Lets the disk free the deleted files that the process has closed, unless it has operations left to do.
    pub(super) fn free_closed_files(&mut self) {
        if let Some(incarnation) = self.incarnation.as_ref().filter(|it| it.blocked.is_none()) {
            self.disk.free_released(&mut incarnation.sandbox.files.borrow_mut());
        }
    }

    /// Names a request by the event in which it was made, and schedules its answer unless the disk stalls.
    fn expect_answer(&mut self, world: &mut World, id: RequestId, due: Time) -> DiskRequestId {
        let DiskRequests { open, stalls_after } = &mut self.running().disk_requests;
        let event = world.journal.events();
        let first = open.find_index(&DiskRequestId { event, nth: 0 }).unwrap_or_else(|place| place);
        let request = DiskRequestId { event, nth: (open.len() - first) as u32 };
        open.insert(request, id);
        match stalls_after {
            Some(0) => return request,
            Some(left) => *left -= 1,
            None => (),
        }
        world.scheduler.schedule(due, Scheduled::Answer { server: self.id, request });
        request
    }

    /// Lets the disk carry out `after` more requests. Requests that already wait come first.
    pub(super) fn stall(&mut self, world: &mut World, after: u64) -> Result<(), Impossible> {
        self.must_run()?;
        let DiskRequests { open, stalls_after } = &mut self.running().disk_requests;
        let released = if *stalls_after == Some(0) { after.min(open.len() as u64) } else { 0 };
        *stalls_after = Some(after - released);
        for request in self.open_requests().take(released as usize) {
            world.scheduler.schedule(world.now(), Scheduled::Answer { server: self.id, request });
        }
        Ok(())
    }

    /// Whether the disk can answer this request now.
    pub(in crate::cluster) fn may_answer(&self, request: DiskRequestId) -> Result<(), Impossible> {
        let incarnation = self.incarnation.as_ref().filter(|it| it.status.hears());
        let open = &incarnation.ok_or(Impossible::NotRunning)?.disk_requests.open;
        let id = open.get(&request).ok_or(Impossible::NotAsked)?;
        possible(self.disk.may_complete(*id), Impossible::NotItsTurn)
    }

    /// The disk has completed a request, and the process gets the answer.
    pub(in crate::cluster) fn disk_answers(&mut self, world: &mut World, request: DiskRequestId) {
        let Some(mut id) = self.running().disk_requests.open.remove(&request) else { return };
        let durable_changes = self.disk.durable_changes();
        let result = self.disk.complete(id);
        let blocked = self.running().blocked.as_mut().filter(|blocked| blocked.waits_for == Some(request));
        let is_awaited = blocked.is_some();
        if let Some(BlockedInput { waits_for, trace_event, .. }) = blocked {
            *waits_for = None;
            if let Some(done) = trace_event.take() {
                world.note(None, || self.with_fate_of_data(done));
            }
            self.end_blocking_operation(world, result.is_ok());
        } else if let Some(own_id) = self.close_sync(world, id, result.is_ok()) {
            id = own_id;
        } else if let Err(error) = &result {
            world.note(None, || self.with_fate_of_data(self.failure(error)));
        }
        if durable_changes < self.disk.durable_changes() {
            self.audit_durable(world);
        }
        if !is_awaited {
            self.handle(world, Input::Disk { id, result });
        } else if self.is_up() {
            self.catch_up(world);
        }
    }
}
