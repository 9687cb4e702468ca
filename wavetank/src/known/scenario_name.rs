//! Names a scenario in a file of known failures.
//!
//! Scenarios in different folders may have the same file name, so the file lists their paths. Each is relative to the
//! file's own folder, and stays valid in another checkout or working directory. Files before version 7 list only the
//! names, which match in any folder.

use std::{
    collections::BTreeSet,
    fmt, iter,
    path::{Path, PathBuf},
};

use serde::Serialize;
use wavetank_process::fs::durable;

/// A scenario or one of its variants. JSON has only its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(transparent)]
pub(crate) struct ScenarioName {
    /// The file name without the extension, and the variant.
    pub(super) name: String,
    /// The same after its folder. This begins with `./` or `../`, unlike any name.
    #[serde(skip)]
    pub(super) path: String,
}

impl ScenarioName {
    /// Returns the case with this name in the file `scenario`, as the file `known` lists it.
    pub(super) fn new(name: &str, scenario: &Path, known: &Path) -> Self {
        let folder = relative(&real_folder(scenario), &real_folder(known));
        Self { name: name.to_owned(), path: format!("{folder}/{name}") }
    }

    /// A property test is listed like a scenario, and has no folder.
    pub(super) fn of_property(test: &str) -> Self {
        Self { name: test.to_owned(), path: test.to_owned() }
    }

    /// Returns `true` if an item of an entry's `scenarios` may mean this one.
    pub(super) fn is_named_by(&self, item: &str) -> bool {
        item == self.path || item == self.name
    }

    pub(super) fn is_in(&self, items: &BTreeSet<String>) -> bool {
        items.iter().any(|item| self.is_named_by(item))
    }
}

impl fmt::Display for ScenarioName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)
    }
}

/// Resolves links, so that all ways to name a folder give the same path.
fn real_folder(file: &Path) -> PathBuf {
    let folder = durable::folder_of(file);
    folder.canonicalize().unwrap_or(folder)
}

/// Returns the way from `base` to `folder`, with the same separator on every system.
fn relative(folder: &Path, base: &Path) -> String {
    let shared = iter::zip(folder, base).take_while(|(one, other)| one == other).count();
    let upwards = match base.iter().count() - shared {
        0 => vec!["."],
        levels => vec![".."; levels],
    };
    let downwards = folder.iter().skip(shared).map(|name| name.to_string_lossy());
    Vec::from_iter(upwards.into_iter().map(Into::into).chain(downwards)).join("/")
}
