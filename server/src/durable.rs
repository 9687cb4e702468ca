//! Makes new files and folders survive a power loss.
//!
//! A sync of a file does not cover its name, which is part of its folder. Every rename of the server
//! therefore goes through [`rename`].

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    os::fd::AsFd as _,
    path::{self, Path, PathBuf},
};

/// The folder that holds this file or folder.
pub(crate) fn folder_of(path: &Path) -> PathBuf {
    Path::new(".").join(path.parent().unwrap_or(path))
}

/// Gives a finished file or folder its final name, in the same folder. After a power loss, that name
/// has its old content or all of the new one. Once this has returned, it has the new one.
///
/// # Errors
/// When the rename or a sync fails.
pub(crate) fn rename(finished: &Path, to: &Path) -> io::Result<()> {
    sync(finished)?;
    fs::rename(finished, to)?;
    sync(&folder_of(to))
}

/// Creates a folder and its missing parents.
///
/// # Errors
/// When a folder cannot be created or synced.
pub(crate) fn create_folder(folder: &Path) -> io::Result<()> {
    let folder = path::absolute(folder)?;
    let missing = Vec::from_iter(folder.ancestors().take_while(|folder| !folder.exists()));
    fs::create_dir_all(&folder)?;
    missing.into_iter().filter_map(Path::parent).try_for_each(sync)
}

/// Syncs the file to which the shell has redirected standard output, if there is one.
///
/// # Errors
/// When the sync fails.
pub(crate) fn sync_standard_output() -> io::Result<()> {
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    if output.metadata()?.is_file() {
        output.sync_all()?;
        // The name may be new too, and only the shell knows its folder.
        #[cfg(target_os = "linux")]
        rustix::fs::syncfs(&output)?;
    }
    Ok(())
}

fn sync(path: &Path) -> io::Result<()> {
    match File::open(path).and_then(|opened| opened.sync_all()) {
        // Some network file systems have no sync for folders.
        Err(error) if error.kind() == ErrorKind::InvalidInput && path.is_dir() => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), format!("cannot sync {}: {error}", path.display()))),
        Ok(()) => Ok(()),
    }
}
