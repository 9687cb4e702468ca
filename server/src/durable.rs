//! Makes new files and folders survive a power loss.

use std::{
    fs::{self, File},
    io,
    os::fd::AsFd as _,
    path::{self, Path},
};

use wavetank_process::fs::durable::sync;
pub(crate) use wavetank_process::fs::durable::{folder_of, rename};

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
