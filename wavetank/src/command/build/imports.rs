//! Finds out which files of code a program behind the pipe loads, beyond those in its command line.
//!
//! A program may append their paths to the file that `WAVETANK_CODE_FILES` names. For Python and Node.js, a module
//! that the interpreter loads first keeps a second list. So imports count wherever they come from and whenever they
//! happen, and other files in the same folders do not.
//!
//! That list makes the code known only if the process that answers has loaded the module. This is the innermost
//! process that has the program's standard output open. Finding it needs Linux. On other systems, any process of the
//! program that loads the module counts.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::{ffi::OsStrExt as _, fs::MetadataExt as _},
    path::{Path, PathBuf},
};

use tempfile::TempDir;
use wavetank_pipe::{FirstItem, answers_with_open, set_first_items};

use super::digest_of_file;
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
    /// `None` until the list is read for the first time.
    loaded: Option<Hashes>,
}

/// A file to which processes append paths.
struct List {
    file: File,
    /// The beginning of a line that is still being written.
    unread: Vec<u8>,
}

type ChangeTime = (i64, i64);

pub(super) fn hash_of(path: impl AsRef<Path>) -> Option<u64> {
    digest_of_file(path.as_ref()).ok().map(|digest| digest as u64)
}

/// Unlike the time of modification, this cannot be set, and a rename updates it too.
fn change_time(path: &Path) -> io::Result<ChangeTime> {
    fs::metadata(path).map(|file| (file.ctime(), file.ctime_nsec()))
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
        Ok(Self { folder, start, listed, modules, loaded: None })
    }

    /// Whether all the code of a program is reported. This starts the program once more.
    pub(super) fn covers(&self, program: &str) -> bool {
        let lengths = || [self.listed.length(), self.modules.length()];
        let [listed, modules] = lengths();
        if listed == 0 && modules == 0 {
            return false;
        }
        // A wrapper may run a Python script first, and then a program that reports nothing.
        let is_answerer_reporting = answers_with_open(program, &self.folder.path().join(MODULES));
        let [listed_now, modules_now] = lengths();
        let has_modules =
            if cfg!(target_os = "linux") { is_answerer_reporting } else { modules < modules_now };
        has_modules || listed < listed_now
    }

    /// Whether a file is as it was before any program started.
    fn is_untouched(&self, path: &Path) -> bool {
        change_time(path).is_ok_and(|time| time <= self.start)
    }

    /// All files that were loaded so far. Make the first call as soon as a program has started.
    pub(super) fn loaded(&mut self) -> &Hashes {
        let is_first_call = self.loaded.is_none();
        let mut loaded = self.loaded.take().unwrap_or_default();
        let here = env::current_dir().unwrap_or_default();
        for path in &self.listed.new_paths() | &self.modules.new_paths() {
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
    }
}
