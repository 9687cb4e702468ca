//! Notices changes to the files that a command line names. A program may start again at any time, and then reads
//! them again.

use std::{
    fs,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use super::{
    imports::{EDITED, Hashes, UNKNOWN, hash_of},
    named_files, words_of,
};
use crate::command::{binaries, programs};

/// A file that is part of the digest of a build.
pub(super) struct NamedFile {
    path: PathBuf,
    pub(super) hash: u64,
    /// The one that has this hash.
    version: Option<Version>,
    /// Any other file may be one that the runs write, such as a log.
    is_code: bool,
}

/// The inode and the time of its last change. While these stay the same, a large file is not read again.
type Version = (u64, i64, i64);

fn version_of(path: &Path) -> Option<Version> {
    fs::metadata(path).ok().map(|file| (file.ino(), file.ctime(), file.ctime_nsec()))
}

impl NamedFile {
    pub(super) fn all_of(programs: &[String]) -> Vec<Self> {
        let services = binaries::among(programs);
        let of_services = Vec::from_iter(services.iter().flat_map(|service| service.named_files()));
        let read = |path: PathBuf| {
            let version = version_of(&path);
            let is_script = programs::interpreter_of(&path.to_string_lossy()).is_some();
            let is_code = is_script || programs::is_executable(&path) || of_services.contains(&path);
            Some(Self { hash: hash_of(&path)?, path, version, is_code })
        };
        named_files(programs).into_iter().filter_map(read).collect()
    }

    /// The entry for the files of a build, if the content has changed since the last call.
    pub(super) fn change(&mut self) -> Option<(String, u64)> {
        let version = version_of(&self.path);
        if version == self.version {
            return None;
        }
        self.version = version;
        let hash = if self.is_code { EDITED } else { UNKNOWN };
        (hash_of(&self.path) != Some(self.hash)).then(|| (self.path.display().to_string(), hash))
    }
}

/// The files in options such as `--config=FILE`, as they are now.
pub(super) fn files_of_options(program: &str) -> Hashes {
    let values = words_of(program).into_iter().filter_map(|word| Some(word.split_once('=')?.1.to_owned()));
    let files = values.filter(|value| Path::new(value).is_file());
    files.filter_map(|path| Some((path.clone(), hash_of(path)?))).collect()
}
