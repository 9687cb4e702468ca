//! Makes sure that a dump replaces nothing but an earlier dump that has not been changed.

use std::{
    fs, io,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use wavetank_process::StateHasher;

/// This file has the fingerprint of all others.
const SEAL: &str = ".wavetank-dump";

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    Ok(paths)
}

/// Follows no links.
fn fingerprint(folder: &Path) -> io::Result<String> {
    let mut hasher = StateHasher::default();
    let mut left = entries(folder)?;
    left.retain(|path| !path.ends_with(SEAL));
    while let Some(path) = left.pop() {
        let status = path.symlink_metadata()?;
        hasher.add(&(path.strip_prefix(folder).ok(), status.len(), status.mtime(), status.mtime_nsec()));
        if status.is_dir() {
            left.extend(entries(&path)?);
        }
    }
    Ok(format!("{:032x}\n", hasher.digest()))
}

pub(super) fn check(folder: &Path) -> io::Result<()> {
    if !folder.exists() || entries(folder)?.is_empty() {
        return Ok(());
    }
    match fs::read_to_string(folder.join(SEAL)) {
        Ok(seal) if seal == fingerprint(folder)? => Ok(()),
        Ok(_) => Err(io::Error::other("it has an earlier dump that was changed since")),
        Err(_) => Err(io::Error::other("it has other contents")),
    }
}

/// Empties or creates the folder, and calls `fill`.
pub(super) fn replace(folder: &Path, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    // A path such as `new/../old` leads to an existing folder only after this.
    fs::create_dir_all(folder)?;
    let folder = &folder.canonicalize()?;
    check(folder)?;
    for path in entries(folder)? {
        if path.is_dir() {
            fs::remove_dir_all(path)?;
        } else {
            fs::remove_file(path)?;
        }
    }
    // An incomplete dump may be replaced too.
    let filled = fill(folder);
    filled.and(fingerprint(folder).and_then(|seal| fs::write(folder.join(SEAL), seal)))
}
