//! Tracks the syncs of a process that [does not wait](wavetank_process::ServiceProcess::syncs_in_background) for them.

use wavetank_process::{
    disk::RequestId,
    fs::disk::{Operation, TOP},
};

use super::{Activity, SimulatedServer, disk_requests::BLOCKING};
use crate::{
    cluster::{
        event::{BEGIN_SYNC, What},
        world::World,
    },
    environment::time::Time,
};

/// The background syncs of one process.
#[derive(Clone, Default)]
pub(super) struct Syncs {
    begun: u64,
    in_flight: Vec<OpenSync>,
    /// The file or folder of the last one, if the process waits for it.
    blocking: Option<u64>,
}

#[derive(Clone)]
struct OpenSync {
    /// The id at the disk. These count down, so that they differ from the process's own ids.
    id: RequestId,
    /// The id by which the process knows the sync.
    own_id: RequestId,
    node: u64,
    began: Time,
    /// The position among the server's file operations, if the view records them.
    position: Option<usize>,
    /// The sync as the trace shows it at its end.
    trace_event: Option<What>,
}

impl Syncs {
    pub(super) fn last_trace_event(&self) -> Option<&What> {
        self.in_flight.last()?.trace_event.as_ref()
    }
}

impl SimulatedServer {
    /// Counts a sync, and returns whether the process waits for it.
    pub(super) fn begins_blocking_sync(&mut self, node: u64) -> bool {
        self.running().syncs.begun += 1;
        let service = self.process().and_then(|process| process.as_service());
        let waits = service.is_some_and(|service| service.waits_for_sync(self.begun_syncs()));
        let is_blocking = waits || !self.disk.syncs_in_background;
        self.running().syncs.blocking = is_blocking.then_some(node);
        is_blocking
    }

    /// Notes that the operation has ended for which the process waits.
    pub(super) fn end_blocking_operation(&mut self, world: &mut World, is_ok: bool) {
        if let Some(node) = self.running().syncs.blocking.take().filter(|_| is_ok) {
            self.notify_view(Activity::EndedSync { node, later: 0 }, world);
        }
    }

    /// The number of syncs that the present process has begun.
    pub fn begun_syncs(&self) -> u64 {
        self.incarnation.as_ref().map_or(0, |incarnation| incarnation.syncs.begun)
    }

    /// Notes that a background sync begins, and returns its id at the disk.
    pub(super) fn open_sync(
        &mut self,
        world: &mut World,
        operation: &Operation,
        trace_event: Option<What>,
    ) -> RequestId {
        let id = RequestId(BLOCKING.0 - self.begun_syncs());
        if let Some(What::File { file, .. }) = &trace_event {
            let words = match operation {
                Operation::SyncFolder(TOP) => "begins to sync the root folder".to_owned(),
                Operation::SyncFolder(_) => format!("begins to sync the folder {file}"),
                _ => format!("begins to sync {file}"),
            };
            let beginning = What::File { server: self.id, operation: BEGIN_SYNC, file: file.clone(), words };
            world.journal.note_beginning(world.now(), (self.id, id), beginning);
        }
        let own_id = RequestId(self.begun_syncs());
        let position = self.file_operations().len().checked_sub(1);
        self.running().syncs.in_flight.push(OpenSync {
            id,
            own_id,
            node: operation.synced_node().expect("only syncs run in the background"),
            began: world.now(),
            position,
            trace_event,
        });
        id
    }

    /// Notes that a request has ended, if it is a background sync. Returns the process's id for it.
    pub(super) fn close_sync(&mut self, world: &mut World, id: RequestId, is_ok: bool) -> Option<RequestId> {
        let position = self.running().syncs.in_flight.iter().position(|sync| sync.id == id)?;
        let sync = self.running().syncs.in_flight.remove(position);
        if let Some(done) = sync.trace_event {
            world.journal.note_end(world.now(), (self.id, id), self.with_fate_of_data(done));
        }
        self.free_closed_files();
        if is_ok {
            let later = self.begun_syncs() - sync.own_id.0;
            self.notify_view(Activity::EndedSync { node: sync.node, later }, world);
        }
        Some(sync.own_id)
    }

    /// Completes the background syncs in flight immediately, without telling the process.
    pub(super) fn finish_syncs(&mut self, world: &mut World) {
        for sync in std::mem::take(&mut self.running().syncs.in_flight) {
            if self.disk.complete(sync.id).is_ok() {
                let later = self.begun_syncs() - sync.own_id.0;
                self.notify_view(Activity::EndedSync { node: sync.node, later }, world);
            }
        }
    }

    /// When the file operation at this position began, if it is a background sync in flight.
    pub(super) fn start_of_sync(&self, position: usize) -> Option<Time> {
        let in_flight = &self.incarnation.as_ref()?.syncs.in_flight;
        let sync = in_flight.iter().find(|sync| sync.position == Some(position))?;
        self.status().hears().then_some(sync.began)
    }
}
