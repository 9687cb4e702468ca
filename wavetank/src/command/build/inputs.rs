//! Decides which of the files that a program opens are its inputs, such as settings or a folder of Java classes.
//!
//! Every file that it reads is one, unless the program has changed it, or it belongs to the system or to a cache.
//! Those differ between machines that have the same build.
//!
//! Some folders, such as /etc, have the files of both the system and the program. These are the *host's files*: a search
//! resumes only while they are unchanged, but its shards need not agree on them.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::{Path, PathBuf},
};

use wavetank_loader::opens::{self, Opened};
use wavetank_pipe::{end_programs, inspect_answerers, set_launcher};

use super::{ChangeTime, change_time, native};

/// The system's folders apart from those for code, and the files that differ in each container of one image or change
/// with every installed package.
const OF_SYSTEM: [&str; 10] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/cache",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/ld.so.cache",
    "/etc/machine-id",
    "/etc/resolv.conf",
];

/// The folders with the host's files.
const OF_HOST: [&str; 2] = ["/etc", "/usr/share"];

/// The names of folders in which tools keep their own state.
const CACHES: [&str; 3] = [".cache", ".git", "__pycache__"];

/// The beginning of the name of the folder in which each JVM looks at the counters of the others.
const JVM_COUNTERS: &str = "hsperfdata_";

/// The file that marks any other cache, by the Cache Directory Tagging Specification.
const CACHE_TAG: &str = "CACHEDIR.TAG";

/// While this exists, the kernel reports the files of programs.
pub(super) struct Inputs {
    /// When the search began, by the clock of files.
    start: ChangeTime,
    /// Whether the command may build the program. Build tools keep their state in hidden folders.
    may_build: bool,
    /// The files that programs may have written.
    writable: BTreeSet<PathBuf>,
    /// The inputs so far, each with the time of the version that was returned.
    versions: BTreeMap<PathBuf, Option<ChangeTime>>,
}

#[derive(Default)]
pub(super) struct ReadFiles {
    pub(super) inputs: BTreeSet<PathBuf>,
    pub(super) of_host: BTreeSet<PathBuf>,
}

impl Inputs {
    /// Begins to watch, and starts each program once more. Returns `None` if that fails, as with one that needs `sudo`.
    ///
    /// The programs must have run before. A daemon that one starts, such as a build server, would otherwise inherit the
    /// watch, and could not open files after the search.
    pub(super) fn watch(programs: &[&str], start: ChangeTime, may_build: bool) -> Option<Self> {
        if !opens::is_available() {
            return None;
        }
        end_programs();
        set_launcher(Some(opens::spawn));
        let inputs = Self { start, may_build, writable: BTreeSet::new(), versions: BTreeMap::new() };
        programs.iter().all(|program| inspect_answerers(program, |_| true)).then_some(inputs)
    }

    /// The files that were read since the last call, if they are new or changed.
    pub(super) fn take(&mut self) -> ReadFiles {
        let Opened { mut read, written } = opens::take();
        self.writable.extend(written);
        // Temporary files would pile up.
        self.writable.retain(|path| read.contains(path) || path.exists());
        let here = env::current_dir().unwrap_or_default();
        read.retain(|path| {
            let version = change_time(path).ok();
            let is_output = self.writable.contains(path) && version.is_none_or(|time| self.start < time);
            if is_output || is_of_system(path, &here) || self.is_in_cache(path, &here) {
                return false;
            }
            // Every process reads the same files, which may be large.
            self.versions.insert(path.clone(), version) != Some(version)
        });
        let (of_host, inputs) = read.into_iter().partition(|path| is_below(&OF_HOST, path, &here));
        ReadFiles { inputs, of_host }
    }

    fn is_in_cache(&self, path: &Path, here: &Path) -> bool {
        // The project itself may be in a cache.
        let mut folders = path.ancestors().skip(1).take_while(|folder| !here.starts_with(folder));
        folders.any(|folder| {
            let name = folder.file_name().unwrap_or_default().to_string_lossy();
            let is_of_build_tool = self.may_build && name.starts_with('.');
            let is_known = CACHES.contains(&&*name) || name.starts_with(JVM_COUNTERS);
            is_of_build_tool || is_known || folder.join(CACHE_TAG).exists()
        })
    }
}

impl Drop for Inputs {
    fn drop(&mut self) {
        set_launcher(None);
    }
}

fn is_of_system(path: &Path, here: &Path) -> bool {
    with_target(path).any(|path| native::is_of_system(&path)) || is_below(&OF_SYSTEM, path, here)
}

fn is_below(folders: &[&str], path: &Path, here: &Path) -> bool {
    with_target(path).any(|path| {
        // The project itself may be in such a folder.
        let is_foreign = |folder: &&&str| !(here.starts_with(folder) && path.starts_with(here));
        folders.iter().filter(is_foreign).any(|folder| path.starts_with(folder))
    })
}

/// A path, and the one to which its links lead.
fn with_target(path: &Path) -> impl Iterator<Item = PathBuf> {
    [path.to_owned()].into_iter().chain(fs::canonicalize(path))
}
