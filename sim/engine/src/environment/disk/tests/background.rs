//! Tests of syncs that other operations overtake.

use wavetank_process::fs::{
    disk::{Naming, TOP},
    simulated::disk::Files,
};

use super::*;

pub(super) const KINDS: [Option<Guarantees>; 3] =
    [None, Some(Guarantees::AsDocumented), Some(Guarantees::Ext4)];

/// Uses a disk as the kernel of a service does.
pub(super) struct Kernel {
    pub(super) bench: Bench,
    pub(super) files: Files,
}

impl Kernel {
    pub(super) fn new(strict: Option<Guarantees>) -> Self {
        let mut bench = Bench::new();
        bench.disk.options.strict = strict;
        bench.disk.syncs_in_background = true;
        bench.disk.has_holes = true;
        Self::on(bench)
    }

    pub(super) fn on(bench: Bench) -> Self {
        let mut files = bench.disk.process_files();
        files.allow_large_files();
        Self { bench, files }
    }

    /// Submits the operations so far, and completes all but the syncs.
    pub(super) fn submit(&mut self) {
        while let Some(operation) = self.files.take_operation(u64::MAX) {
            self.bench.last_id += 1;
            let id = RequestId(self.bench.last_id);
            let blocks = operation.synced_node().is_none();
            self.bench.disk.submit_blocking(Time::ZERO, id, operation, SERVER, &mut quiet());
            if blocks {
                self.bench.disk.complete(id).unwrap();
            }
        }
        self.bench.disk.free_released(&mut self.files);
    }

    pub(super) fn create(&mut self, name: &str) -> u64 {
        let file = self.files.name(Naming::Create((TOP, name.into()), false)).unwrap();
        self.submit();
        file
    }

    pub(super) fn edit(&mut self, file: u64, edit: Edit) {
        self.files.edit(file, edit).unwrap();
        self.submit();
    }

    fn begin_sync(&mut self, node: u64) -> RequestId {
        _ = self.files.sync(node, false);
        self.submit();
        RequestId(self.bench.last_id)
    }

    pub(super) fn sync(&mut self, node: u64) {
        let id = self.begin_sync(node);
        self.bench.disk.complete(id).unwrap();
        self.bench.disk.free_released(&mut self.files);
    }
}

#[test]
fn a_sync_covers_only_what_came_before_it() {
    for strict in KINDS {
        let mut kernel = Kernel::new(strict);
        let log = kernel.create("log");
        kernel.edit(log, Edit::Write(0, "a".into()));
        let first = kernel.begin_sync(log);
        let of_folder = kernel.begin_sync(TOP);
        kernel.edit(log, Edit::Write(0, "b".into()));
        let second = kernel.begin_sync(log);
        kernel.edit(log, Edit::Write(0, "c".into()));
        kernel.create("late");
        for (completed, left) in [(&[of_folder, first][..], "a"), (&[second, first, of_folder], "b")] {
            let mut bench = kernel.bench.clone();
            for id in completed {
                bench.disk.complete(*id).unwrap();
            }
            bench.lose_all(Fate::Lost);
            assert_eq!([bench.read("log"), bench.read("late")], [Some(left.to_owned()), None], "{strict:?}");
        }
    }
}

#[test]
fn a_failure_spares_what_an_earlier_sync_covers() {
    for failed_syncs in [FailedSyncs::Retried, FailedSyncs::Forgotten, FailedSyncs::Reverted] {
        for is_write_back in [false, true] {
            let mut kernel = Kernel::new(None);
            kernel.bench.disk.options.file_system.failed_syncs = failed_syncs;
            kernel.files = kernel.bench.disk.process_files();
            let log = kernel.create("log");
            kernel.sync(TOP);
            kernel.edit(log, Edit::Write(0, "a".into()));
            let good = kernel.begin_sync(log);
            kernel.files.set_failing(!is_write_back, is_write_back);
            kernel.edit(log, Edit::Write(0, "b".into()));
            let bad = kernel.begin_sync(log);
            let Kernel { mut bench, files } = kernel;
            bench.disk.complete(good).unwrap();
            assert_eq!(bench.read("log").unwrap().as_bytes(), files.read(log, 0, 1));
            assert!(bench.disk.owes_error());
            assert!(bench.disk.clone().complete(bad).is_err());
            bench.lose_all(Fate::Lost);
            assert_eq!(bench.read("log").as_deref(), Some("a"), "{failed_syncs:?} {is_write_back}");
        }
    }
}
