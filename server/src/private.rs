//! Keeps data folders and dumps from the other users of the machine.

use std::{
    fs::{self, File, Permissions},
    io,
    os::{fd::AsFd as _, unix::fs::PermissionsExt as _},
    path::Path,
};

use rustix::{fs::Mode, process::umask};

/// The permissions of the group and of all other users.
const OF_OTHERS: u32 = 0o077;

/// Gives only the owner access to the files and folders that this process creates.
pub(crate) fn restrict_new_files() {
    umask(Mode::RWXG | Mode::RWXO);
}

/// Gives only the owner access to an existing file or folder.
///
/// # Errors
/// When others have access, and this process may not change that.
pub(crate) fn restrict(path: &Path) -> io::Result<()> {
    let stricter = stricter(&fs::metadata(path)?.permissions());
    stricter.map_or(Ok(()), |permissions| fs::set_permissions(path, permissions))
}

/// Like [`restrict`], for a file to which the shell has redirected standard output.
///
/// # Errors
/// When others have access, and this process may not change that.
pub(crate) fn restrict_standard_output() -> io::Result<()> {
    let output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let metadata = output.metadata()?;
    // A terminal or a device is shared, and does not store the output.
    let stricter = stricter(&metadata.permissions()).filter(|_| metadata.is_file());
    stricter.map_or(Ok(()), |permissions| output.set_permissions(permissions))
}

/// These permissions without those of others; `None` if others have none.
fn stricter(permissions: &Permissions) -> Option<Permissions> {
    let mode = permissions.mode();
    (mode & OF_OTHERS != 0).then(|| Permissions::from_mode(mode & !OF_OTHERS))
}
