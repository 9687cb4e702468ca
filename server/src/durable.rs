//! Makes new files and folders survive a power loss.

use std::{
    fs::{self, File},
    io,
    os::fd::AsFd as _,
    path::{self, Path},
};

pub(crate) use wavetank_process::fs::durable::folder_of;
use wavetank_process::fs::durable::{self, NewName, sync};

/// Gives a finished file or folder its final name, which then survives a power loss.
///
/// # Errors
/// When the rename or a sync fails.
pub(crate) fn rename(finished: &Path, to: &Path) -> io::Result<()> {
    match durable::rename(finished, to)? {
        NewName::Durable => Ok(()),
        NewName::Unsynced => sync_file_system(&File::open(to)?),
    }
}

/// Makes a name durable whose folder cannot be opened.
#[cfg(target_os = "linux")]
fn sync_file_system(file: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(file)?)
}

#[cfg(not(target_os = "linux"))]
fn sync_file_system(_file: &File) -> io::Result<()> {
    Err(io::Error::other(
        "it may not survive a power loss, because its folder cannot be read: choose another folder",
    ))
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
        // The name may be new too.
        #[cfg(target_os = "linux")]
        match fs::read_link("/proc/self/fd/1").and_then(|file| File::open(folder_of(&file)).map(|_| file)) {
            Ok(file) => sync(&folder_of(&file))?,
            // The shell may see a folder that this process cannot, as with `sudo -u` or in a container.
            Err(_) => sync_file_system(&output)?,
        }
    }
    Ok(())
}

/// Whether something is mounted at this path, so that no [`rename`] can replace it.
#[cfg(target_os = "linux")]
pub(crate) fn is_mount_point(path: &Path) -> bool {
    use rustix::fs::{AtFlags, CWD, StatxAttributes, StatxFlags, statx};

    let found = statx(CWD, path, AtFlags::empty(), StatxFlags::empty());
    found.is_ok_and(|found| found.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn is_mount_point(_path: &Path) -> bool {
    false
}
