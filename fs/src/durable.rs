//! Renames real files so that the new name survives a power loss.
//!
//! A sync of a file does not cover its name, which is part of its folder. So every rename of a user's file, by the
//! command or by the server, goes through [`rename`]. Nothing here is simulated.

use std::{
    fs::{self, File},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

/// The folder that holds this file or folder.
pub fn folder_of(path: &Path) -> PathBuf {
    Path::new(".").join(path.parent().unwrap_or(path))
}

/// Whether a new name survives a power loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum NewName {
    /// Its folder was synced.
    Durable,
    /// Its folder may be written but not read, so it cannot be opened for a sync. Only a sync of the whole file
    /// system covers the name, and `std` has none.
    Unsynced,
}

/// Gives a finished file or folder its final name, in the same folder. After a power loss, that name
/// has its old content or all of the new one. If it is [durable](NewName::Durable), it has the new one.
///
/// # Errors
/// When the rename or a sync fails.
pub fn rename(finished: &Path, to: &Path) -> io::Result<NewName> {
    sync(finished)?;
    fs::rename(finished, to)?;
    match sync(&folder_of(to)) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(NewName::Unsynced),
        synced => synced.map(|()| NewName::Durable),
    }
}

/// Syncs a file or a folder.
///
/// # Errors
/// When it cannot be opened or synced.
pub fn sync(path: &Path) -> io::Result<()> {
    let is_unsupported =
        |error: &io::Error| matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported);
    // Windows has no sync for folders, and only syncs a file that is open for writing.
    if cfg!(windows) && path.is_dir() {
        return Ok(());
    }
    match File::options().read(true).write(cfg!(windows)).open(path).and_then(|opened| opened.sync_all()) {
        // Some network file systems have no sync for folders.
        Err(error) if is_unsupported(&error) && path.is_dir() => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), format!("cannot sync {}: {error}", path.display()))),
        Ok(()) => Ok(()),
    }
}
