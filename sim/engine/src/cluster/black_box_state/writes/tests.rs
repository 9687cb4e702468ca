//! Runs file operations on a simulated disk, and asks whether a change before them can be durable.

use wavetank_process::{disk::RequestId, fs::disk::TOP};

use super::*;
use crate::environment::{
    choices::Choices,
    disk::{DiskOptions, FailedSyncs, FileSystem, NameSync},
    time::Time,
};

const PAGE: u64 = 4_096;
const SYNC: FileOperation = FileOperation::Sync { is_data_only: false };

/// A server whose files `log` and `other` are durable, and whose Raft has just changed its state.
struct Bench {
    disk: SectorDisk,
    writes: Writes,
    change: Moment,
}

fn entry(name: &str) -> Entry {
    (TOP, name.into())
}

impl Bench {
    fn new() -> Self {
        let file_system = FileSystem { failed_syncs: FailedSyncs::Forgotten, ..FileSystem::default() };
        let mut disk = SectorDisk::new(DiskOptions { file_system, ..DiskOptions::default() });
        disk.syncs_in_background = true;
        disk.name_sync = NameSync::Always;
        let mut bench = Self { disk, writes: Writes::default(), change: Moment::default() };
        for name in ["log", "other"] {
            bench.create(name).write(name).apply(name, SYNC);
        }
        bench.change = bench.writes.now(0);
        bench
    }

    fn run(&mut self, operation: Operation) -> &mut Self {
        let synced = operation.synced_node();
        self.writes.begin(&operation, &self.disk);
        self.disk.submit_blocking(Time::default(), RequestId(1), operation, 1, &mut Choices::quiet());
        if let (Ok(_), Some(node)) = (self.disk.complete(RequestId(1)), synced) {
            self.writes.end_sync(node, 0, &self.disk);
        }
        self
    }

    fn apply(&mut self, name: &str, operation: FileOperation) -> &mut Self {
        self.run(Operation::File(node_at(&entry(name), &self.disk).unwrap(), operation))
    }

    fn write(&mut self, name: &str) -> &mut Self {
        self.apply(name, FileOperation::Edit(Edit::Write(0, vec![7].into())))
    }

    fn create(&mut self, name: &str) -> &mut Self {
        self.run(Operation::Name(Naming::Create(entry(name), false)))
    }

    fn rename(&mut self, old: &str, new: &str) -> &mut Self {
        self.run(Operation::Name(Naming::Rename(entry(old), entry(new), Rename::Replace)))
    }

    fn sync_folder(&mut self) -> &mut Self {
        self.run(Operation::SyncFolder(TOP))
    }

    fn lack(&self) -> Option<Loss> {
        self.writes.lack(self.change)
    }
}

#[test]
fn a_change_needs_the_sync_of_a_file_that_was_written_since() {
    let mut bench = Bench::new();
    assert_eq!(bench.write("log").lack(), Some(Loss::NotSynced));
    assert_eq!(bench.apply("other", SYNC).lack(), Some(Loss::OtherFileSynced));
    assert_eq!(bench.sync_folder().lack(), Some(Loss::OtherFileSynced));
    assert_eq!(bench.apply("log", SYNC).lack(), None);
}

#[test]
fn a_sync_before_the_write_does_not_count() {
    assert_eq!(Bench::new().apply("log", SYNC).write("log").lack(), Some(Loss::OtherFileSynced));
}

#[test]
fn other_files_may_stay_unsynced() {
    assert_eq!(Bench::new().write("other").write("log").apply("log", SYNC).write("other").lack(), None);
}

#[test]
fn a_sync_must_cover_the_written_page() {
    let page = |number| FileOperation::SyncRange {
        start: number * PAGE,
        end: (number + 1) * PAGE,
        is_data_only: true,
    };
    let mut bench = Bench::new();
    assert_eq!(bench.write("log").apply("log", page(1)).lack(), Some(Loss::OtherFileSynced));
    assert_eq!(bench.apply("log", page(0)).lack(), None);
}

#[test]
fn a_second_sync_does_not_write_what_a_failed_one_has_dropped() {
    let mut bench = Bench::new();
    bench.write("log").apply("log", FileOperation::FailedSync);
    assert_eq!(bench.apply("log", SYNC).lack(), Some(Loss::OtherFileSynced));
    assert_eq!(bench.write("log").apply("log", SYNC).lack(), None);
}

#[test]
fn a_replacement_needs_a_sync_of_its_content_and_of_its_name() {
    let mut bench = Bench::new();
    bench.create("new").write("new").apply("new", SYNC).rename("new", "log");
    assert_eq!(bench.lack(), Some(Loss::RenameNotSynced));
    assert_eq!(bench.sync_folder().lack(), None);

    let mut bench = Bench::new();
    bench.create("new").write("new").rename("new", "log").sync_folder();
    assert_eq!(bench.lack(), Some(Loss::OtherFileSynced));
}

#[test]
fn the_sync_of_a_renamed_file_covers_its_name_unless_it_replaces_another() {
    let lack = |name, name_sync| {
        let mut bench = Bench::new();
        bench.disk.name_sync = name_sync;
        bench.create("new").write("new").rename("new", name).apply(name, SYNC);
        (bench.lack(), bench.disk.names().unsynced())
    };
    assert_eq!(lack("log", NameSync::UnlessReplacing), (Some(Loss::RenameNotSynced), 1));
    assert_eq!(lack("unused", NameSync::UnlessReplacing), (None, 0));
    assert_eq!(lack("log", NameSync::Always), (None, 0));
}

#[test]
fn a_synced_log_may_be_rotated_without_a_sync() {
    assert_eq!(Bench::new().write("log").apply("log", SYNC).rename("log", "other").lack(), None);
}

#[test]
fn a_rename_may_commit_what_was_written_before_the_change() {
    let mut bench = Bench::new();
    assert_eq!(bench.rename("other", "snapshot").lack(), Some(Loss::NotSynced));
    assert_eq!(bench.sync_folder().lack(), None);
}

#[test]
fn a_new_file_that_is_synced_before_it_is_written_stores_nothing() {
    let mut bench = Bench::new();
    bench.create("state").apply("state", SYNC).write("state").sync_folder();
    assert!(bench.lack().is_some());
    assert!(bench.apply("state", SYNC).lack().is_none());
}
