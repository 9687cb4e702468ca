//! Finds out which files of code a program behind the pipe loads, beyond those in its command line.
//!
//! A program may append their paths to the file that `WAVETANK_CODE_FILES` names. For Python and Node.js, a module
//! that the interpreter loads first keeps a second list. So imports count wherever they come from and whenever they
//! happen, and other files in the same folders do not. Linux shows the executables, libraries and jars of any process,
//! and the other [inputs](super::inputs) that it reads.
//!
//! That list makes the code known only if the process that answers has loaded the module. This is the innermost
//! process that has the program's standard output open. Finding it needs Linux. On other systems, any process of the
//! program that loads the module counts, and the code of a compiled program is unknown.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use tempfile::TempDir;
use wavetank_pipe::{
    FirstItem, HostProcess, inspect_answerers, service_version, set_first_items, take_loaded_code,
    watch_loaded_code,
};

use super::{
    ChangeTime, change_time, digest_of_file,
    inputs::{Inputs, ReadFiles},
    native::{self, Compiled},
};
use crate::command::mistake::Mistake;

pub(super) const VARIABLE: &str = "WAVETANK_CODE_FILES";

const FOR_PYTHON: &str = include_str!("../../../embedded/imports/sitecustomize.py");
const FOR_NODE: &str = include_str!("../../../embedded/imports/preload.cjs");

/// The name of the list that those two modules write, in their folder.
const MODULES: &str = "modules";

/// The hash of a file whose content at the time of the runs is not known. No file has it.
pub(super) const UNKNOWN: u64 = 0;

/// The hash of a file that processes have loaded in two versions.
pub(super) const EDITED: u64 = 1;

/// The hashes of files, by their paths.
pub(super) type Hashes = BTreeMap<String, u64>;

/// While this exists, programs report their code.
pub(super) struct Imports {
    folder: TempDir,
    /// When the watch began, by the clock of files.
    start: ChangeTime,
    /// What programs list by themselves.
    listed: List,
    /// What the modules for Python and Node.js list.
    modules: List,
    /// The executables, libraries and jars so far, each with the time of the version that was hashed.
    native: BTreeMap<PathBuf, Option<ChangeTime>>,
    /// `None` unless the other files that programs read are watched.
    inputs: Option<Inputs>,
    /// `None` until the list is read for the first time.
    loaded: Option<Hashes>,
    /// The host's files that were read up to the last call of [`loaded`](Self::loaded).
    pub(super) host_files: Hashes,
}

/// A file to which processes append paths.
struct List {
    file: File,
    /// The beginning of a line that is still being written.
    unread: Vec<u8>,
}

pub(super) fn hash_of(path: impl AsRef<Path>) -> Option<u64> {
    digest_of_file(path.as_ref()).ok().map(|digest| digest as u64)
}

impl Imports {
    /// Begins to watch. Call this before any program starts.
    ///
    /// # Errors
    /// Returns an error if no temporary folder can be written.
    pub(super) fn watch() -> Result<Self, Mistake> {
        Self::in_new_folder().map_err(|source| Mistake::unwritable(&env::temp_dir(), &source))
    }

    fn in_new_folder() -> io::Result<Self> {
        let folder = TempDir::with_prefix("wavetank-imports-")?;
        let [list, modules, for_python, for_node] =
            ["list", MODULES, "sitecustomize.py", "preload.cjs"].map(|name| folder.path().join(name));
        let (listed, modules) = (List::create(&list)?, List::create(&modules)?);
        fs::write(for_python, FOR_PYTHON)?;
        fs::write(&for_node, FOR_NODE)?;
        let start = change_time(&list)?;
        let first = |variable, item, separator| FirstItem { variable, item, separator };
        set_first_items(vec![
            first(VARIABLE, list.display().to_string(), None),
            first("PYTHONPATH", folder.path().display().to_string(), Some(':')),
            first("NODE_OPTIONS", format!("--require \"{}\"", for_node.display()), Some(' ')),
        ]);
        watch_loaded_code(true);
        Ok(Self {
            folder,
            start,
            listed,
            modules,
            native: BTreeMap::new(),
            inputs: None,
            loaded: None,
            host_files: Hashes::new(),
        })
    }

    /// Whether all the code of a program is reported. This starts the program once more.
    pub(super) fn covers(&self, program: &str) -> bool {
        let lengths = || [self.listed.length(), self.modules.length()];
        let [listed, modules] = lengths();
        let compiled = Compiled::of(program);
        if service_version(program).is_some() {
            // A service does not answer lines, and cannot start other executables.
            return compiled.is_some();
        }
        if listed == 0 && modules == 0 && compiled.is_none() {
            return false;
        }
        let list = self.modules.file.metadata();
        let shows_code = |process: &HostProcess| {
            let is_reporting = list.as_ref().is_ok_and(|list| process.has_open(list));
            is_reporting || compiled.as_ref().is_some_and(|compiled| compiled.is_run_by(process))
        };
        // A wrapper may hand over to a program that reports nothing, or relay the answers of one.
        let is_answerer_known = inspect_answerers(program, |answerer| {
            let is_known = |helper: &HostProcess| shows_code(helper) || native::is_compiled_helper(helper);
            shows_code(answerer) && answerer.with_descendants().iter().all(is_known)
        });
        let [listed_now, modules_now] = lengths();
        let is_known = if cfg!(target_os = "linux") { is_answerer_known } else { modules < modules_now };
        is_known || listed < listed_now
    }

    /// Also reports the other files that these programs read from now on. Returns whether that is possible.
    pub(super) fn watch_inputs(&mut self, programs: &[&str]) -> bool {
        self.inputs = Inputs::watch(programs, self.start, 0 < self.listed.length());
        self.inputs.is_some()
    }

    /// Whether a file is as it was before any program started.
    fn is_untouched(&self, path: &Path) -> bool {
        change_time(path).is_ok_and(|time| time <= self.start)
    }

    /// The executables, libraries and jars that processes have had since the last call, if they are new or changed.
    fn new_native_code(&mut self, is_first_call: bool) -> BTreeSet<PathBuf> {
        // A program that lists its sources may build them at each start, as `cargo run` does. So what it has loaded
        // is left out of the digest, and what it has built is left out altogether.
        let may_build = 0 < self.listed.length();
        if may_build && is_first_call {
            return BTreeSet::new();
        }
        let mut paths = take_loaded_code();
        paths.extend(native::own_libraries());
        paths.retain(|path| {
            let is_built = may_build && !self.native.contains_key(path) && !self.is_untouched(path);
            if native::is_of_system(path) || is_built {
                return false;
            }
            // Every run shows the same files, which may be large.
            let version = change_time(path).ok();
            self.native.insert(path.clone(), version) != Some(version)
        });
        paths
    }

    fn note_host_file(&mut self, path: &Path) {
        let Some(now) = hash_of(path) else { return };
        let name = path.to_string_lossy().into_owned();
        let hash = match self.host_files.get(&name) {
            Some(&before) if before == now => now,
            Some(_) => EDITED,
            None if self.is_untouched(path) => now,
            None => UNKNOWN,
        };
        self.host_files.insert(name, hash);
    }

    /// All files that were loaded so far. Make the first call as soon as a program has started.
    pub(super) fn loaded(&mut self) -> &Hashes {
        let is_first_call = self.loaded.is_none();
        let mut loaded = self.loaded.take().unwrap_or_default();
        let here = env::current_dir().unwrap_or_default();
        let mut paths = self.new_native_code(is_first_call);
        paths.extend(self.listed.new_paths().into_iter().chain(self.modules.new_paths()));
        let ReadFiles { inputs, of_host } = self.inputs.as_mut().map(Inputs::take).unwrap_or_default();
        of_host.iter().for_each(|path| self.note_host_file(path));
        paths.extend(inputs.into_iter().filter(|path| !path.starts_with(self.folder.path())));
        for path in paths {
            // Another machine may have the same project in another folder.
            let name = path.strip_prefix(&here).unwrap_or(&path).to_string_lossy().into_owned();
            let now = hash_of(&path);
            let hash = match loaded.get(&name) {
                Some(&before) if before == UNKNOWN || now == Some(before) => before,
                Some(_) => EDITED,
                None if is_first_call || self.is_untouched(&path) => now.unwrap_or(UNKNOWN),
                // A block of runs may lie between a late import and this call, and the edit may have come last.
                None => UNKNOWN,
            };
            loaded.insert(name, hash);
        }
        self.loaded.insert(loaded)
    }
}

impl List {
    fn create(path: &Path) -> io::Result<Self> {
        Ok(Self { file: File::create_new(path)?, unread: Vec::new() })
    }

    fn length(&self) -> u64 {
        self.file.metadata().map_or(0, |file| file.len())
    }

    fn new_paths(&mut self) -> BTreeSet<PathBuf> {
        // After an error, the next call continues at the same place.
        _ = self.file.read_to_end(&mut self.unread);
        let whole = self.unread.iter().rposition(|byte| *byte == b'\n').map_or(0, |last| last + 1);
        let lines = Vec::from_iter(self.unread.drain(..whole));
        let paths = lines.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        paths.map(|line| PathBuf::from(OsStr::from_bytes(line))).collect()
    }
}

impl Drop for Imports {
    fn drop(&mut self) {
        set_first_items(Vec::new());
        watch_loaded_code(false);
    }
}
