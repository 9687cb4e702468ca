//! Finds the scenarios in a folder, and whatever else in it looks like one.
//!
//! Subfolders are not run: they often hold scenarios that fail on purpose, or that belong to another test.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Something in a folder that looks like scenarios, but is not run with it.
pub(crate) struct LeftOut {
    pub(crate) path: PathBuf,
    pub(crate) reason: &'static str,
}

/// Returns the scenario files in a folder, sorted by name.
///
/// # Errors
/// Returns an error if the folder cannot be read.
pub fn files_in(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = entries(folder)?;
    paths.retain(|path| is_scenario(path));
    Ok(paths)
}

/// Returns what [`files_in`] leaves out, although it may be or contain a scenario.
///
/// # Errors
/// Returns an error if the folder cannot be read.
pub(crate) fn left_out_of(folder: &Path) -> io::Result<Vec<LeftOut>> {
    let left_out = |path: PathBuf| {
        let name = path.file_name()?.to_string_lossy().to_lowercase();
        let reason = if is_scenario(&path) {
            return None;
        } else if path.is_dir() {
            may_have_scenarios(&path).then_some("subfolders are only run if they are named too")?
        } else {
            name.contains(".ron").then_some("its name does not end in .ron")?
        };
        Some(LeftOut { path, reason })
    };
    Ok(entries(folder)?.into_iter().filter_map(left_out).collect())
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Whether a file has the extension of scenarios.
pub(crate) fn is_scenario(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("ron"))
}

fn may_have_scenarios(folder: &Path) -> bool {
    // Links may form a cycle.
    let has_some =
        |path: &PathBuf| is_scenario(path) || !path.is_symlink() && path.is_dir() && may_have_scenarios(path);
    entries(folder).map_or(true, |paths| paths.iter().any(has_some))
}
