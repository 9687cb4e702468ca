//! Ensures that only one process writes to a folder, and names that process to the others.

use std::{
    fs::{self, File},
    io::{self, Seek as _, Write as _},
    path::Path,
    process,
};

use crate::{command::mistake::Mistake, files::lock::try_lock};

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
    if !try_lock(&file) {
        let owner = fs::read_to_string(&path).unwrap_or_default();
        let owner = if owner.trim().is_empty() { "another process" } else { owner.trim() }.to_owned();
        return Err(Mistake::with_advice(
            format!("{} is in use: {owner} is writing to it", folder.display()),
            "wait for that process to exit and rerun this command to resume, or pass a different folder \
                 to --output",
        ));
    }
    let machine = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let machine = machine.trim();
    let place = if machine.is_empty() { String::new() } else { format!(" on {machine}") };
    let written = file.set_len(0).and_then(|()| file.rewind());
    written.and_then(|()| writeln!(file, "process {}{place}", process::id())).map_err(unwritable)?;
    Ok(file)
}
