//! Small stores, right and wrong.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    path::{Path, PathBuf},
};

use power_loss::{Failure, Fault, FileSystem, PowerLoss, Report};

/// What a test finds.
pub(super) fn tried(test: &PowerLoss) -> Result<Report, Box<power_loss::Damaged>> {
    test.try_run().map_err(|failure| match failure {
        Failure::Damaged(damaged) => damaged,
        failure => panic!("{failure}"),
    })
}

/// Keeps each value in a file.
pub(super) struct Files(PathBuf);

impl Files {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        // An earlier process may have been killed before it did this.
        File::open(folder)?.sync_all()?;
        Ok(Self(folder.to_owned()))
    }

    pub(super) fn read(&mut self, key: &str) -> io::Result<Option<Vec<u8>>> {
        fs::exists(self.0.join(key))?.then(|| fs::read(self.0.join(key))).transpose()
    }

    /// Writes a file and gives it its name when it is complete.
    fn replace(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        let new = self.0.join("new");
        let mut file = File::create(&new)?;
        file.write_all(value)?;
        file.sync_all()?;
        fs::rename(new, self.0.join(key))
    }

    pub(super) fn replace_and_sync(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        self.replace(key, value)?;
        File::open(&self.0)?.sync_all()
    }

    /// The old value is gone before the new one is there.
    fn overwrite(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        let mut file = File::create(self.0.join(key))?;
        file.write_all(value)?;
        file.sync_all()?;
        File::open(&self.0)?.sync_all()
    }
}

#[test]
#[ignore = "needs FUSE"]
fn a_store_that_syncs_file_and_folder_passes() {
    let test = PowerLoss::new(Files::open, Files::replace_and_sync, Files::read).power_losses(80);
    let test = test.fault(Fault::Crash).fault(Fault::FullDisk);
    let result = tried(&test);
    let report = result.unwrap_or_else(|damaged| panic!("{damaged}"));
    assert!(80 <= report.power_losses && 0 < report.crashes && 0 < report.refused, "{report:?}");
}

#[test]
#[ignore = "needs FUSE"]
fn a_store_that_forgets_the_folder_is_found() {
    let found = tried(&PowerLoss::new(Files::open, Files::replace, Files::read));
    let damaged = found.expect_err("the folder was not synced");
    assert!(damaged.details.contains("holds nothing"), "{damaged}");
}

/// The folder of a log is synced after the first record, if at all: ext4 writes all names with each
/// sync.
#[test]
#[ignore = "needs FUSE"]
fn a_log_whose_name_is_not_synced_passes_on_ext4() {
    let open = |folder: &Path| Log::open(folder, false, true);
    let test = PowerLoss::new(open, Log::write, Log::read).file_system(FileSystem::Ext4).power_losses(80);
    let result = tried(&test);
    result.unwrap_or_else(|damaged| panic!("{damaged}"));
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_whose_name_is_not_synced_is_found() {
    let test = PowerLoss::new(|folder| Log::open(folder, false, true), Log::write, Log::read);
    let found = tried(&test);
    let damaged = found.expect_err("its name is not durable");
    assert!(damaged.to_string().contains("lost: new name log"), "{damaged}");
}

#[test]
#[ignore = "needs FUSE"]
fn a_value_that_is_replaced_in_place_is_torn() {
    let test = PowerLoss::new(Files::open, Files::overwrite, Files::read).variable("CARGO_PKG_NAME");
    let found = tried(&test);
    let damaged = found.expect_err("the old value is gone before the new one is there");
    let told = damaged.to_string();
    println!("{told}");
    assert!(told.contains("POWER LOSS") && told.contains("CARGO_PKG_NAME=power-loss cargo test"), "{told}");
    // The shortest way needs one write, or two if it takes an old value.
    assert!(damaged.steps.iter().filter(|step| step.starts_with("write ")).count() <= 2, "{told}");
    assert!(damaged.folder.join("store").is_dir());
}

/// A log of records: key, length of the value, value.
struct Log {
    file: File,
    values: BTreeMap<String, Vec<u8>>,
    is_synced: bool,
    has_failed: bool,
}

impl Log {
    fn open(folder: &Path, syncs_name: bool, is_synced: bool) -> io::Result<Self> {
        let mut file = File::options().read(true).append(true).create(true).open(folder.join("log"))?;
        if syncs_name {
            File::open(folder)?.sync_all()?;
        }
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mut values = BTreeMap::new();
        let (mut rest, mut whole) = (&bytes[..], 0);
        while let Some((head, value)) = rest.split_at_checked(13) {
            let (key, numbers) = head.split_at(5);
            let number =
                |range: std::ops::Range<usize>| u32::from_le_bytes(numbers[range].try_into().unwrap());
            let Some((value, next)) = value.split_at_checked(number(0..4) as usize) else { break };
            if number(4..8) != sum(key, value) {
                break;
            }
            values.insert(String::from_utf8_lossy(key).into_owned(), value.to_vec());
            (rest, whole) = (next, whole + 13 + value.len() as u64);
        }
        file.set_len(whole)?;
        file.sync_all()?;
        Ok(Self { file, values, is_synced, has_failed: false })
    }

    fn write(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        let numbers = [value.len() as u32, sum(key.as_bytes(), value)].map(u32::to_le_bytes);
        self.file.write_all(&[key.as_bytes(), &numbers.concat(), value].concat())?;
        if self.is_synced {
            self.file.sync_data()?;
        }
        Ok(())
    }

    /// Writes nothing more after an error.
    fn write_or_halt(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        if self.has_failed {
            return Err(io::Error::other("halted"));
        }
        let written = self.write(key, value);
        self.has_failed = written.is_err();
        written
    }

    fn read(&mut self, key: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(self.values.get(key).cloned())
    }
}

fn sum(key: &[u8], value: &[u8]) -> u32 {
    key.iter().chain(value).fold(7, |sum: u32, byte| sum.wrapping_mul(31).wrapping_add((*byte).into()))
}

fn log(is_synced: bool) -> PowerLoss {
    PowerLoss::new(move |folder| Log::open(folder, true, is_synced), Log::write, Log::read)
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_passes_if_it_is_synced() {
    log(true).power_losses(80).run();
    // Without FUSE, `run` returns too.
    super::mount("after-a-log", 0);
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_is_found_if_it_is_not_synced() {
    let found = tried(&log(false));
    let damaged = found.expect_err("it is never synced");
    assert!(damaged.details.contains("holds nothing"), "{damaged}");
}

/// Each record has whole pages: the key, a line end, the value, and zeros. It trusts the length of
/// the log: no page of it can be without data.
#[test]
#[ignore = "needs FUSE"]
fn a_log_that_trusts_its_length_is_found_on_ext4() {
    const RECORD: usize = 4 * 4096;
    let open = |folder: &Path| {
        let log = File::options().read(true).append(true).create(true).open(folder.join("log"))?;
        File::open(folder)?.sync_all()?;
        log.set_len(log.metadata()?.len() / RECORD as u64 * RECORD as u64)?;
        io::Result::Ok(log)
    };
    let write = |log: &mut File, key: &str, value: &[u8]| {
        let mut record = [key.as_bytes(), b"\n", value].concat();
        record.resize(RECORD, 0);
        log.write_all(&record)?;
        log.sync_data()
    };
    let read = |log: &mut File, key: &str| {
        let mut bytes = Vec::new();
        log.rewind()?;
        log.read_to_end(&mut bytes)?;
        let records = bytes.chunks_exact(RECORD);
        let mut found = None;
        for record in records {
            let text = std::str::from_utf8(record).map_err(io::Error::other)?.trim_end_matches('\0');
            let (name, value) = text.split_once('\n').ok_or(io::Error::other("a record is empty"))?;
            found = (name == key).then(|| value.to_owned()).or(found);
        }
        io::Result::Ok(found)
    };
    let test = PowerLoss::new(open, write, read).file_system(FileSystem::Ext4).power_losses(2_000);
    let found = tried(&test);
    let told = found.expect_err("a new page reads as zeros").to_string();
    assert!(told.contains("a record is empty") || told.contains("holds"), "{told}");
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_that_goes_on_after_a_failed_sync_is_found() {
    let found = tried(&log(true).fault(Fault::FailedSync).power_losses(2_000));
    let damaged = found.expect_err("later records stand behind a hole");
    assert!(damaged.to_string().contains("fails to sync log"), "{damaged}");
}

/// The record is only in memory. The next process reads it there, syncs, and reports it.
#[test]
#[ignore = "needs FUSE"]
fn a_log_that_trusts_what_it_reads_after_a_failed_sync_is_found() {
    let test = PowerLoss::new(|folder| Log::open(folder, true, true), Log::write_or_halt, Log::read);
    let found = tried(&test.fault(Fault::FailedSync).power_losses(2_000));
    let told = found.expect_err("nothing has written the record again").to_string();
    println!("{told}");
    assert!(told.contains("fails to sync log"), "{told}");
    // The next process has opened the store before the power failed.
    assert!(told.contains("KILLED") || told.contains("the process ends"), "{told}");
}

#[test]
#[ignore = "needs FUSE"]
fn a_log_that_halts_after_a_failed_sync_and_writes_again_what_it_reads_passes() {
    let open = |folder: &Path| {
        let path = folder.join("log");
        if path.exists() {
            let bytes = fs::read(&path)?;
            File::options().write(true).open(&path)?.write_all(&bytes)?;
        }
        Log::open(folder, true, true)
    };
    let test = PowerLoss::new(open, Log::write_or_halt, Log::read);
    let result = tried(&test.fault(Fault::FailedSync).power_losses(150));
    let report = result.unwrap_or_else(|damaged| panic!("{damaged}"));
    assert!(0 < report.failed_syncs, "{report:?}");
}

/// What is written after the disk has room again stands behind the first part of a record.
#[test]
#[ignore = "needs FUSE"]
fn a_log_that_leaves_half_a_record_on_a_full_disk_is_found() {
    // Each record begins in one page and ends in another one.
    const MORE: [u8; 5_000] = [0; 5_000];
    let write = |log: &mut Log, key: &str, value: &[u8]| log.write(key, &[value, &MORE].concat());
    let read = |log: &mut Log, key: &str| {
        let value = log.read(key)?;
        io::Result::Ok(value.map(|value| value[..value.len() - MORE.len()].to_vec()))
    };
    let test = PowerLoss::new(|folder| Log::open(folder, true, true), write, read);
    let found = tried(&test.fault(Fault::FullDisk).power_losses(2_000));
    let told = found.expect_err("later records stand behind the remains").to_string();
    assert!(told.contains("No space left"), "{told}");
}

/// Remembers in a file of its own that a sync has failed.
struct Marked(Files);

impl Marked {
    fn write(&mut self, key: &str, value: &[u8]) -> io::Result<()> {
        let written = self.0.replace_and_sync(key, value);
        if written.is_err() {
            self.0.replace_and_sync("failed", b"")?;
        }
        written
    }

    fn check(&self) -> io::Result<()> {
        if self.0.0.join("failed").exists() { Err(io::Error::other("a sync has failed")) } else { Ok(()) }
    }
}

/// After a failed sync a store may refuse to open. If it opens, it has to hold everything.
#[test]
#[ignore = "needs FUSE"]
fn only_a_store_that_does_not_open_may_say_that_it_is_damaged() {
    let open = |folder: &Path| Files::open(folder).map(Marked);
    let open_checked = move |folder: &Path| open(folder).and_then(|store| store.check().map(|()| store));
    let read = |store: &mut Marked, key: &str| store.0.read(key);
    let read_checked = move |store: &mut Marked, key: &str| store.check().and_then(|()| read(store, key));
    let refuses = PowerLoss::new(open_checked, Marked::write, read).fault(Fault::FailedSync);
    let opens = PowerLoss::new(open, Marked::write, read_checked).fault(Fault::FailedSync);
    let [refuses, opens] = [refuses, opens].map(|test| tried(&test.power_losses(110)));
    let report = refuses.unwrap_or_else(|damaged| panic!("{damaged}"));
    assert!(0 < report.declared_damaged, "{report:?}");
    let told = opens.expect_err("reading fails").to_string();
    assert!(told.contains("cannot be read"), "{told}");
}
