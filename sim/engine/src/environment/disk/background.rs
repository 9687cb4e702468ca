//! Syncs that block only one thread of a process, so that other operations overtake them.
//!
//! What such a sync covers, and whether it fails, is fixed when it begins. The syncs in flight can therefore
//! complete in any order.

use wavetank_process::{
    disk::{DiskError, DiskResult, RequestId, Response},
    fs::disk::{BROKEN, FileOperation, Operation},
};

use super::{DiskOperation, File, Guarantees, SectorDisk, blocking::name_of};
use crate::environment::time::{Span, Time};

/// A sync in flight.
#[derive(Clone, Copy, Debug)]
pub(super) struct BackgroundSync {
    pub(super) id: RequestId,
    node: u64,
    completes: Time,
    /// The last change of the content that this makes durable. `None` if it writes no content.
    covered_edits: Option<u64>,
    /// The start and the end of the bytes that it covers, unless it covers all.
    range: Option<(u64, u64)>,
    /// The last directory change that this may make durable.
    covered_names: u64,
    writes_journal: bool,
    is_data_only: bool,
    pub(super) reports_error: bool,
}

impl SectorDisk {
    /// Begins an operation that syncs `node`, and returns its completion time.
    pub(super) fn begin_sync(&mut self, id: RequestId, node: u64, operation: &Operation, due: Time) -> Time {
        let mut sync = BackgroundSync {
            id,
            node,
            completes: due,
            covered_edits: None,
            range: None,
            covered_names: self.names.changes(),
            writes_journal: false,
            is_data_only: false,
            reports_error: false,
        };
        if let Operation::File(_, operation) = operation {
            let last_change = self.name_sync.last_covered_change(node, &self.names, self.options.strict);
            sync.covered_names = last_change.unwrap_or(sync.covered_names);
            self.begin_file_sync(&mut sync, operation);
        }
        // A sync also waits for what earlier ones are still writing.
        for earlier in self.syncs.iter().filter(|earlier| earlier.node == node) {
            sync.completes = sync.completes.max(earlier.completes + Span::from_nanos(1));
            sync.writes_journal |= earlier.writes_journal && !sync.is_data_only;
        }
        self.syncs.push(sync);
        sync.completes
    }

    fn begin_file_sync(&mut self, sync: &mut BackgroundSync, operation: &FileOperation) {
        self.counters.requests += 1;
        let file = self.files.entry(name_of(sync.node)).or_insert_with(File::of_blocking_code);
        let last = file.content.last();
        file.owes_error = false;
        if let FileOperation::SyncRange { start, end, .. } = *operation {
            sync.range = Some((start, end));
        }
        if let FileOperation::Sync { is_data_only } | FileOperation::SyncRange { is_data_only, .. } =
            *operation
        {
            let has_journal = self.options.strict == Some(Guarantees::Ext4);
            sync.writes_journal = has_journal && file.content.writes_journal(is_data_only);
            sync.is_data_only = is_data_only;
        } else {
            sync.reports_error = true;
            self.counters.failed += 1;
        }
        if *operation != FileOperation::FailedSync {
            sync.covered_edits = Some(last);
            return;
        }
        // Apply the failure now and not on completion: it has already taken effect in the process's
        // view of its files, and later writes build on that.
        self.faults.strike(DiskOperation::Sync, false);
        if let Some(covered) = promised_edits(&self.syncs, sync.node) {
            file.content.sync(covered, self.options.strict);
        }
        file.fail_sync(last, self.options.file_system.failed_syncs, &mut self.counters);
    }

    /// Completes the sync at this position among those in flight.
    pub(super) fn complete_sync(&mut self, position: usize) -> DiskResult {
        let sync = self.syncs.remove(position);
        let name = name_of(sync.node);
        let mut guarantees = self.options.strict;
        if let Some(covered) = sync.covered_edits
            && let Some(file) = self.files.get_mut(&name)
        {
            match sync.range {
                Some((start, end)) => file.content.sync_range(covered, start..end, guarantees),
                None => file.content.sync(covered, guarantees),
            }
            guarantees = self.guarantees_for_own_name();
        }
        self.durable_changes += 1;
        self.synced = None;
        if sync.reports_error {
            return Err(DiskError {
                operation: DiskOperation::Sync.name(),
                file: name,
                reason: BROKEN.to_owned(),
            });
        }
        self.names.sync_up_to(
            sync.covered_names,
            sync.node,
            guarantees,
            sync.writes_journal,
            sync.is_data_only,
        );
        Ok(Response::Synced)
    }
}

/// The last change of a file that a sync in flight is going to make durable. A later failure must not take
/// the changes up to this one away, so they are written first.
pub(super) fn promised_edits(syncs: &[BackgroundSync], file: u64) -> Option<u64> {
    syncs.iter().filter(|sync| sync.node == file).filter_map(|sync| sync.covered_edits).max()
}
