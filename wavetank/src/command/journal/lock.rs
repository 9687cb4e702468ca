//! A file lock that ensures only one process writes to a folder. The operating system releases the
//! lock when the process exits, even if it crashes.

use std::{
    fs::{self, File},
    io::{self, Seek as _, Write as _},
    path::Path,
    process,
};

use fs4::fs_std::FileExt;

use crate::command::mistake::Mistake;

/// The name of the locked file. The file stays, and names the last process that held the lock.
const FILE: &str = "explored.lock";

/// Locks a folder, which is created if necessary, until the returned file is dropped.
///
/// # Errors
/// When another process holds the lock (the error names this process), or when the folder or the lock
/// file cannot be created.
pub(super) fn lock(folder: &Path) -> Result<File, Mistake> {
    fs::create_dir_all(folder).map_err(|source| Mistake::unwritable(folder, &source))?;
    let path = folder.join(FILE);
    let unwritable = |source: io::Error| Mistake::unwritable(&path, &source);
    let opened = File::options().read(true).write(true).create(true).truncate(false).open(&path);
    let mut file = opened.map_err(unwritable)?;
    // The full path avoids a conflict with a method that later versions of the standard library
    // have.
    match FileExt::try_lock_exclusive(&file) {
        Ok(true) => (),
        Ok(false) => {
            let owner = fs::read_to_string(&path).unwrap_or_default();
            let owner = if owner.trim().is_empty() { "another process" } else { owner.trim() }.to_owned();
            return Err(Mistake::with_advice(
                format!("{} is in use: {owner} is writing to it", folder.display()),
                "wait for that process to exit and rerun this command to resume, or pass a different folder \
                 to --output",
            ));
        }
        // Some shared file systems support no locks. They can still be used.
        Err(_) => return Ok(file),
    }
    let machine = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let machine = machine.trim();
    let place = if machine.is_empty() { String::new() } else { format!(" on {machine}") };
    let written = file.set_len(0).and_then(|()| file.rewind());
    written.and_then(|()| writeln!(file, "process {}{place}", process::id())).map_err(unwritable)?;
    Ok(file)
}
