//! A disk that uses real files.

use std::{
    collections::{BTreeMap, VecDeque, btree_map::Entry},
    fs::{self, File},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    path::{Component, Path, PathBuf},
};

use bytes::Bytes;

use crate::disk::{Disk, DiskError, DiskResult, FileName, Request, RequestId, Response};

/// A disk that stores its files in a single directory. Requests are executed synchronously when
/// they are submitted, so responses are available immediately.
///
/// A sync also makes the file's directory entry durable. This requires an operating system that can
/// open and sync a directory, such as Unix. On other systems, the first sync of each file fails.
#[derive(Debug)]
pub struct FileDisk {
    directory: PathBuf,
    files: BTreeMap<FileName, OpenFile>,
    answers: VecDeque<(RequestId, DiskResult)>,
}

#[derive(Debug)]
struct OpenFile {
    file: File,
    /// Whether the directory was synced since this process opened the file. That is necessary even
    /// if the file existed before: the process that created it may have died before it synced.
    entry_is_durable: bool,
}

impl FileDisk {
    /// Creates a disk backed by `directory`. The directory must already exist, and its creation
    /// must be durable.
    ///
    /// # Errors
    /// Returns an error if the path is not a directory, or if its metadata cannot be read.
    pub fn open(directory: impl Into<PathBuf>) -> io::Result<Self> {
        let directory = directory.into();
        if !fs::metadata(&directory)?.is_dir() {
            return Err(io::Error::from(io::ErrorKind::NotADirectory));
        }
        Ok(Self { directory, files: BTreeMap::new(), answers: VecDeque::new() })
    }

    fn read(&self, file: &FileName, offset: u64, most: u64) -> io::Result<Bytes> {
        let mut file = match File::open(self.path(file)?) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Bytes::new()),
            opened => opened?,
        };
        file.seek(SeekFrom::Start(offset))?;
        let mut bytes = Vec::new();
        file.take(most).read_to_end(&mut bytes)?;
        Ok(bytes.into())
    }

    fn write(&mut self, file: &FileName, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let OpenFile { file, entry_is_durable: _ } = self.opened(file, true)?;
        file.seek(SeekFrom::Start(offset))?;
        file.write_all(bytes)
    }

    fn sync(&mut self, file: &FileName) -> io::Result<()> {
        let directory = self.directory.clone();
        let OpenFile { file, entry_is_durable } = match self.opened(file, false) {
            // No write has completed, so there is nothing to make durable.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            opened => opened?,
        };
        file.sync_all()?;
        if !*entry_is_durable {
            File::open(directory)?.sync_all()?;
            *entry_is_durable = true;
        }
        Ok(())
    }

    /// Returns the open file. Opens it if necessary, and creates it if `create` allows that.
    fn opened(&mut self, file: &FileName, create: bool) -> io::Result<&mut OpenFile> {
        let path = self.path(file)?;
        match self.files.entry(file.clone()) {
            Entry::Occupied(opened) => Ok(opened.into_mut()),
            Entry::Vacant(vacant) => {
                let file = File::options().write(true).create(create).truncate(false).open(path)?;
                Ok(vacant.insert(OpenFile { file, entry_is_durable: false }))
            }
        }
    }

    /// The path of a file, which is always directly in the directory.
    fn path(&self, file: &FileName) -> io::Result<PathBuf> {
        let name = file.as_str();
        let mut components = Path::new(name).components();
        // The name must not be a root, a drive, `.` or `..`.
        let is_flat = matches!(components.next(), Some(Component::Normal(first)) if first == name);
        // Both separators are refused on all systems, so that a name means the same everywhere.
        if !is_flat || name.contains(['/', '\\']) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "expected a plain file name without a directory",
            ));
        }
        Ok(self.directory.join(name))
    }
}

impl Disk for FileDisk {
    fn submit(&mut self, id: RequestId, request: Request) {
        let (operation, file, result) = match request {
            Request::Read { file, offset, most } => {
                ("read", file.clone(), self.read(&file, offset, most).map(Response::Read))
            }
            Request::Write { file, offset, bytes } => {
                let result = self.write(&file, offset, &bytes).map(|()| Response::Written);
                ("write", file, result)
            }
            Request::Sync { file } => ("sync", file.clone(), self.sync(&file).map(|()| Response::Synced)),
        };
        let result = result.map_err(|error| DiskError { operation, file, reason: error.to_string() });
        self.answers.push_back((id, result));
    }

    fn poll(&mut self) -> Option<(RequestId, DiskResult)> {
        self.answers.pop_front()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(disk: &mut FileDisk, request: Request) -> DiskResult {
        disk.submit(RequestId(7), request);
        let (id, result) = disk.poll().expect("files answer at once");
        assert_eq!((id, disk.poll()), (RequestId(7), None));
        result
    }

    fn read(disk: &mut FileDisk, file: &str) -> DiskResult {
        answer(disk, Request::read(file.into()))
    }

    fn write(disk: &mut FileDisk, file: &str, offset: u64, bytes: &'static [u8]) -> DiskResult {
        answer(disk, Request::Write { file: file.into(), offset, bytes: Bytes::from_static(bytes) })
    }

    fn sync(disk: &mut FileDisk, file: &str) -> DiskResult {
        answer(disk, Request::Sync { file: file.into() })
    }

    #[test]
    fn written_data_is_read_by_the_next_process() {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = FileDisk::open(directory.path()).unwrap();
        assert_eq!(write(&mut disk, "log", 3, b"abc"), Ok(Response::Written));
        assert_eq!(write(&mut disk, "log", 4, b"x"), Ok(Response::Written));
        assert_eq!(sync(&mut disk, "log"), Ok(Response::Synced));
        let mut next = FileDisk::open(directory.path()).unwrap();
        assert_eq!(sync(&mut next, "log"), Ok(Response::Synced));
        assert_eq!(write(&mut next, "log", 0, b"_"), Ok(Response::Written));
        assert_eq!(read(&mut next, "log"), Ok(Response::Read(Bytes::from_static(b"_\0\0axc"))));
    }

    #[test]
    fn a_missing_file_reads_as_empty_and_is_not_created() {
        let directory = tempfile::tempdir().unwrap();
        let mut disk = FileDisk::open(directory.path()).unwrap();
        assert_eq!(read(&mut disk, "log"), Ok(Response::Read(Bytes::new())));
        assert_eq!(sync(&mut disk, "log"), Ok(Response::Synced));
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
    }

    #[test]
    fn names_outside_the_directory_are_refused() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("inner");
        fs::create_dir(&directory).unwrap();
        let mut disk = FileDisk::open(&directory).unwrap();
        for name in ["", ".", "..", "../log", "a/b", "/log", "a/", "./log", "a\\b", "..\\log"] {
            for result in [read(&mut disk, name), write(&mut disk, name, 0, b"x"), sync(&mut disk, name)] {
                let error = result.expect_err(name);
                assert_eq!(error.file, FileName::from(name));
                assert_eq!(error.reason, "expected a plain file name without a directory", "{name:?}");
            }
        }
        assert_eq!(fs::read_dir(parent.path()).unwrap().count(), 1);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
    }

    #[test]
    fn a_failure_says_what_failed() {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("log")).unwrap();
        let mut disk = FileDisk::open(directory.path()).unwrap();
        assert_eq!(read(&mut disk, "log").map_err(|error| error.operation), Err("read"));
        assert_eq!(write(&mut disk, "log", 0, b"x").map_err(|error| error.operation), Err("write"));
        assert_eq!(sync(&mut disk, "log").map_err(|error| error.operation), Err("sync"));
    }

    #[test]
    fn a_disk_needs_a_directory() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("file");
        fs::write(&file, b"").unwrap();
        assert!(FileDisk::open(&file).is_err());
        assert!(FileDisk::open(directory.path().join("absent")).is_err());
    }
}
