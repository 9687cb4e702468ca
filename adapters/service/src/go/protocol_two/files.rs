//! Performs the file operations of a process on its server's simulated disk.

use std::{
    ffi::OsStr,
    io::{self, ErrorKind},
    os::unix::{ffi::OsStrExt as _, fs::FileExt as _},
    panic::panic_any,
    path::Path,
};

use litemap::LiteMap;
use wavetank_process::{
    Unsupported,
    fs::{self, File},
};

use crate::{
    go::record::{Order, Record, Report},
    parts::take_number,
};

/// The flags of [`Report::Open`].
const MAY_CREATE: u64 = 1;
const MUST_CREATE: u64 = 2;
const TRUNCATES: u64 = 4;

/// The files and folders that a process has looked up, by their numbers. Descriptors, offsets and locks
/// stay in the process.
#[derive(Default)]
pub(super) struct OpenFiles(LiteMap<u64, File>);

impl OpenFiles {
    /// Performs an operation. Returns its result, unless the process does not wait for one.
    pub(super) fn serve(&mut self, operation: &Record<Report>) -> Option<Record<Order>> {
        let result = self.perform(operation);
        // The process has checked everything that could make these fail, and has gone on.
        if matches!(operation.kind, Report::Write | Report::Resize) {
            if let Err(error) = result {
                panic_any(Unsupported(format!(
                    "cannot be told that a write has failed ({error}). Build it again"
                )));
            }
            return None;
        }
        Some(result.unwrap_or_else(|error| Record::new(Order::Failed, errno(&error), 0, [])))
    }

    fn perform(
        &mut self,
        Record { kind, first, second, data }: &Record<Report>,
    ) -> io::Result<Record<Order>> {
        let succeeded = |data: Vec<u8>| Ok(Record::new(Order::Succeeded, 0, 0, data));
        let file = || self.0.get(first).ok_or(ErrorKind::InvalidInput);
        match kind {
            Report::Open => return self.open(path(data), *first),
            Report::List => return succeeded(list(path(data))?),
            Report::Read => {
                let wanted = take_number(&mut &data[..]).ok_or(ErrorKind::InvalidInput)?;
                let mut bytes = vec![0; wanted.min(file()?.metadata()?.len()) as usize];
                let count = file()?.read_at(&mut bytes, *second)?;
                bytes.truncate(count);
                return succeeded(bytes);
            }
            Report::CreateFolder => fs::create_dir(path(data))?,
            Report::Remove if *first == 0 => fs::remove_file(path(data))?,
            Report::Remove => fs::remove_dir(path(data))?,
            Report::Rename => {
                let (old, new) = data.split_at_checked(*first as usize).ok_or(ErrorKind::InvalidInput)?;
                fs::rename(path(old), path(new))?;
            }
            Report::Write => file()?.write_all_at(data, *second)?,
            Report::Resize => file()?.set_len(*second)?,
            Report::Sync if *second == 0 => file()?.sync_all()?,
            Report::Sync => file()?.sync_data()?,
            _ => return Err(ErrorKind::InvalidInput.into()),
        }
        succeeded(Vec::new())
    }

    fn open(&mut self, path: &Path, flags: u64) -> io::Result<Record<Order>> {
        let has = |flag: u64| flags & flag != 0;
        let is_folder = fs::metadata(path).is_ok_and(|found| found.is_dir());
        let file = match is_folder {
            true if has(MUST_CREATE) => return Err(ErrorKind::AlreadyExists.into()),
            true => File::open(path)?,
            false => File::options()
                .read(true)
                .write(true)
                .create(has(MAY_CREATE))
                .create_new(has(MUST_CREATE))
                .truncate(has(TRUNCATES))
                .open(path)?,
        };
        let number = file.node().expect("a process only runs with simulated files");
        let size = file.metadata()?.len();
        self.0.insert(number, file);
        Ok(Record::new(Order::Succeeded, number, size, Vec::from_iter(is_folder.then_some(1))))
    }
}

fn path(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}

fn list(folder: &Path) -> io::Result<Vec<u8>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.extend_from_slice(entry?.file_name().as_bytes());
        names.push(0);
    }
    Ok(names)
}

/// The number that Linux has for an error.
fn errno(error: &io::Error) -> u64 {
    const EIO: u64 = 5;
    match error.kind() {
        ErrorKind::NotFound => 2,
        ErrorKind::AlreadyExists => 17,
        ErrorKind::NotADirectory => 20,
        ErrorKind::IsADirectory => 21,
        ErrorKind::InvalidInput => 22,
        ErrorKind::DirectoryNotEmpty => 39,
        _ => EIO,
    }
}
