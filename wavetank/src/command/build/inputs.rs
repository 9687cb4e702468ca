//! Decides which of the files that a program opens are its inputs, such as settings or a folder of Java classes.
//!
//! Every file that it reads is one, unless the program has changed it, or it belongs to the system or to a cache.
//! Those differ between machines that have the same build.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::{Path, PathBuf},
};

use wavetank_loader::opens::{self, Opened};
use wavetank_pipe::{end_programs, inspect_answerers, set_launcher};

use super::{ChangeTime, change_time, native};

/// The system's folders, apart from those for code.
const OF_SYSTEM: [&str; 7] = ["/dev", "/etc", "/proc", "/run", "/sys", "/usr/share", "/var/cache"];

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

    /// The inputs that were read since the last call, if they are new or changed.
    pub(super) fn take(&mut self) -> BTreeSet<PathBuf> {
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
        read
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
    let is_below_system = |path: &Path| {
        // The project itself may be in such a folder.
        let is_foreign = |folder: &&str| !(here.starts_with(folder) && path.starts_with(here));
        native::is_of_system(path)
            || OF_SYSTEM.into_iter().filter(is_foreign).any(|folder| path.starts_with(folder))
    };
    is_below_system(path) || fs::canonicalize(path).is_ok_and(|target| is_below_system(&target))
}
