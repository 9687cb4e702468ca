//! Tracks the syncs of a process that [does not wait](wavetank_process::Process::syncs_in_background) for them.

use wavetank_process::{
    disk::RequestId,
    fs::disk::{Operation, TOP},
};

use super::{BLOCKING, SimulatedServer};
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
    pub(super) in_flight: Vec<OpenSync>,
}

#[derive(Clone)]
pub(super) struct OpenSync {
    /// The id at the disk. These count down, so that they differ from the process's own ids.
    pub(super) id: RequestId,
    /// The id by which the process knows the sync.
    own_id: RequestId,
    began: Time,
    /// The position among the server's file operations, if the view records them.
    position: Option<usize>,
    /// The sync as the trace shows it at its end.
    pub(super) told: Option<What>,
}

impl SimulatedServer {
    /// Counts a sync, and returns whether the process waits for it.
    pub(super) fn begins_blocking_sync(&mut self) -> bool {
        self.syncs.begun += 1;
        let waits = self.process.as_ref().is_some_and(|process| process.waits_for_sync(self.syncs.begun));
        waits || !self.disk.syncs_in_background
    }

    pub(in crate::cluster) fn begun_syncs(&self) -> u64 {
        self.syncs.begun
    }

    /// Notes that a background sync begins, and returns its id at the disk.
    pub(super) fn open_sync(
        &mut self,
        world: &mut World,
        operation: &Operation,
        told: Option<What>,
    ) -> RequestId {
        let id = RequestId(BLOCKING.0 - self.syncs.begun);
        if let Some(What::File { file, .. }) = &told {
            let words = match operation {
                Operation::SyncFolder(TOP) => "begins to sync the root folder".to_owned(),
                Operation::SyncFolder(_) => format!("begins to sync the folder {file}"),
                _ => format!("begins to sync {file}"),
            };
            let beginning = What::File { server: self.id, operation: BEGIN_SYNC, file: file.clone(), words };
            world.note_beginning((self.id, id), beginning);
        }
        let own_id = RequestId(self.syncs.begun);
        let position = self.file_operations.len().checked_sub(1);
        self.syncs.in_flight.push(OpenSync { id, own_id, began: world.now, position, told });
        id
    }

    /// Notes that a request has ended, if it is a background sync. Returns the process's id for it.
    pub(super) fn close_sync(&mut self, world: &mut World, id: RequestId) -> Option<RequestId> {
        let position = self.syncs.in_flight.iter().position(|sync| sync.id == id)?;
        let sync = self.syncs.in_flight.remove(position);
        if let Some(done) = sync.told {
            world.note_end((self.id, id), self.with_fate_of_data(done));
        }
        if self.unfinished.is_none() {
            self.disk.free_released(&mut self.files.borrow_mut());
        }
        Some(sync.own_id)
    }

    /// When the file operation at this position began, if it is a background sync in flight.
    pub(in crate::cluster) fn start_of_sync(&self, position: usize) -> Option<Time> {
        let sync = self.syncs.in_flight.iter().find(|sync| sync.position == Some(position))?;
        self.status.hears().then_some(sync.began)
    }
}
