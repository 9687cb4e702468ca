//! Tests of what a crash leaves of the files of blocking code.

use std::{cell::RefCell, io::Write as _, path::Path, rc::Rc};

use wavetank_process::fs::{self, simulated};

use super::*;

impl Bench {
    /// Runs blocking code, and carries out all its operations.
    fn call<R>(&mut self, program: impl FnOnce() -> R) -> R {
        let files = Rc::new(RefCell::new(self.disk.process_files()));
        let (result, operations) = simulated::enter(&files, || {
            let result = program();
            let operations = std::iter::from_fn(|| simulated::take_operation(u64::MAX));
            (result, operations.collect::<Vec<_>>())
        });
        for operation in operations {
            self.last_id += 1;
            let id = RequestId(self.last_id);
            self.disk.submit_blocking(Time::ZERO, id, operation, 1, &mut quiet());
            // If this fails, the code was already told so.
            _ = self.disk.complete(id);
        }
        result
    }

    /// Cuts the power. Everything that was not synced has this fate.
    pub(super) fn lose_all(&mut self, fate: Fate) {
        let fates = Fates::new(vec![fate]).expect("there is one");
        self.disk.crash(Crash::PowerWith(fates), 1, &mut quiet());
    }

    pub(super) fn read(&mut self, name: &str) -> Option<String> {
        self.call(|| fs::read_to_string(name).ok())
    }
}

fn sync(path: &str) {
    fs::File::open(Path::new(path)).and_then(|file| file.sync_all()).expect("it is there");
}

#[test]
fn a_file_is_there_after_a_loss_of_power_once_its_folder_is_synced() {
    for (folder_is_synced, left) in [(false, None), (true, Some("a".to_owned()))] {
        let mut bench = Bench::new();
        bench.call(|| {
            fs::create_dir("log").expect("there is none");
            fs::write("log/1", "a").expect("there is a folder");
            sync("log/1");
            if folder_is_synced {
                sync("log");
            }
        });
        bench.lose_all(Fate::Lost);
        assert_eq!(bench.read("log/1"), left);
    }
}

#[test]
fn a_rename_or_removal_may_be_undone() {
    let mut bench = Bench::new();
    bench.call(|| {
        fs::write("old", "a").expect("there is room");
        fs::write("gone", "b").expect("there is room");
        ["old", "gone", ""].into_iter().for_each(sync);
        fs::rename("old", "new").expect("it is there");
        fs::remove_file("gone").expect("it is there");
    });
    assert_eq!(["old", "new", "gone"].map(|name| bench.read(name)), [None, Some("a".to_owned()), None]);
    bench.lose_all(Fate::Lost);
    let left = ["old", "new", "gone"].map(|name| bench.read(name));
    assert_eq!(left, [Some("a".to_owned()), None, Some("b".to_owned())]);
}

#[test]
fn a_folder_keeps_under_its_new_name_what_was_synced_under_the_old_one() {
    let mut bench = Bench::new();
    bench.call(|| {
        fs::create_dir("new").expect("there is none");
        fs::write("new/log", "a").expect("there is a folder");
        sync("new/log");
        fs::rename("new", "data").expect("it is there");
        ["data", ""].into_iter().for_each(sync);
    });
    bench.lose_all(Fate::Lost);
    assert_eq!(["data/log", "new/log"].map(|name| bench.read(name)), [Some("a".to_owned()), None]);
}

#[test]
fn a_folder_that_takes_the_place_of_a_removed_one_keeps_its_own_files() {
    let mut bench = Bench::new();
    bench.call(|| {
        for (folder, text) in [("old", "a"), ("new", "b")] {
            fs::create_dir(folder).expect("there is none");
            fs::write(format!("{folder}/x"), text).expect("there is a folder");
            [&format!("{folder}/x"), folder, ""].into_iter().for_each(sync);
        }
        fs::remove_dir_all("old").expect("it is there");
        fs::rename("new", "old").expect("it is there");
        sync("");
    });
    for fate in [Fate::Kept, Fate::Lost] {
        bench.lose_all(fate);
        assert_eq!(bench.read("old/x").as_deref(), Some("b"), "{fate:?}");
    }
}

#[test]
fn a_file_that_returns_after_a_kill_and_a_power_loss_has_its_synced_data() {
    let mut bench = Bench::new();
    bench.call(|| {
        for text in ["a", "b"] {
            fs::write("new", text).expect("there is room");
            sync("new");
            fs::rename("new", "vote").expect("it is there");
        }
    });
    bench.disk.crash(Crash::Process, 1, &mut quiet());
    // The first two changes of names reach the disk, and later ones do not.
    let fates = Fates::new(vec![Fate::Kept, Fate::Kept, Fate::Lost]).expect("there are some");
    bench.disk.crash(Crash::PowerWith(fates), 1, &mut quiet());
    assert_eq!(bench.read("vote").as_deref(), Some("a"));
}

#[test]
fn a_file_that_was_cut_off_may_have_its_old_length() {
    for (fate, left) in [(Fate::Lost, "abcdef"), (Fate::Kept, "abXY")] {
        let mut bench = Bench::new();
        bench.call(|| {
            fs::write("log", "abcdef").expect("there is room");
            ["log", ""].into_iter().for_each(sync);
            let mut log = fs::File::options().append(true).open("log").expect("it is there");
            log.set_len(2).and_then(|()| log.write_all(b"XY")).expect("it is open");
        });
        bench.lose_all(fate);
        assert_eq!(bench.read("log").as_deref(), Some(left));
    }
}

/// Blocking code gets its results at once. They must agree with the disk when its operations are
/// carried out there.
#[test]
fn a_failed_sync_is_reported_to_the_caller() {
    for (failed_syncs, read, durable) in [
        (FailedSyncs::Retried, "new", "new"),
        (FailedSyncs::Forgotten, "new", "old"),
        (FailedSyncs::Reverted, "old", "old"),
    ] {
        for operation in [DiskOperation::Sync, DiskOperation::WriteBack] {
            let mut bench = on(FileSystem { failed_syncs, ..FileSystem::default() });
            bench.call(|| {
                fs::write("log", "old").expect("there is room");
                ["log", ""].into_iter().for_each(sync);
            });
            bench.disk.order(DiskFault::Fail(operation));
            bench.call(|| {
                let mut log = fs::File::options().write(true).open("log").expect("it is there");
                log.write_all(b"new").expect("there is room");
                assert!(log.sync_all().is_err(), "{operation:?}");
                assert_eq!(fs::read_to_string("log").expect("it is there"), read, "{failed_syncs:?}");
                log.sync_all().expect("it fails once");
            });
            assert_eq!(bench.read("log").as_deref(), Some(read), "{failed_syncs:?}");
            assert!(!bench.disk.waits(DiskFault::Fail(operation)), "{operation:?}");
            bench.lose_all(Fate::Lost);
            assert_eq!(bench.read("log").as_deref(), Some(durable), "{failed_syncs:?}");
        }
    }
}

#[test]
fn a_file_that_is_new_shares_nothing_with_one_that_was_never_written() {
    let mut bench = Bench::new();
    bench.call(|| fs::File::create("a").map(drop)).expect("there is room");
    bench.call(|| fs::write("b", "b")).expect("there is room");
    assert_eq!(["a", "b"].map(|name| bench.read(name)), [Some(String::new()), Some("b".to_owned())]);
}

#[test]
fn a_strict_disk_may_keep_a_file_that_was_being_written_again() {
    let mut bench = Bench::new();
    let strict = Some(Guarantees::Ext4);
    bench.disk.set_options(DiskOptions { strict, ..DiskOptions::default() });
    bench.call(|| {
        fs::write("log", "old content").expect("there is room");
        ["log", ""].into_iter().for_each(sync);
        fs::File::create("log").expect("it is emptied");
    });
    let file = bench.disk.files.keys().next().expect("there is one").clone();
    bench.submit(Request::Write { file, offset: 0, bytes: b"new".as_slice().into() });
    // The mildest choice is that everything survives.
    bench.disk.crash(Crash::Power, SERVER, &mut quiet());
    assert_eq!(bench.read("log").as_deref(), Some("new"));
}

/// ext4 writes its journal, and with it all names, if the file's own metadata has changed.
#[test]
fn on_ext4_a_sync_of_old_pages_alone_keeps_no_names() {
    for (cuts, is_data_only, left) in
        [(false, true, None), (false, false, Some("b")), (true, true, Some("b")), (true, false, Some("b"))]
    {
        let mut bench = Bench::new();
        let strict = Some(Guarantees::Ext4);
        bench.disk.set_options(DiskOptions { strict, ..DiskOptions::default() });
        bench.call(|| {
            fs::write("log", "aaaa").expect("there is room");
            fs::write("old", "b").expect("there is room");
            ["log", "old", ""].into_iter().for_each(sync);
            fs::rename("old", "new").expect("it is there");
            let mut log = fs::File::options().write(true).open("log").expect("it is there");
            if cuts { log.set_len(2) } else { log.write_all(b"cccc") }.expect("there is room");
            if is_data_only { log.sync_data() } else { log.sync_all() }.expect("nothing fails");
        });
        bench.lose_all(Fate::Lost);
        assert_eq!(bench.read("new").as_deref(), left, "{cuts} {is_data_only}");
    }
}
