//! Ensures that only one process writes to a folder, and names that process to the others.

use std::{
    fs::{self, File},
    io::{self, Seek as _, Write as _},
    path::Path,
    process,
};

use super::{may_begin_with, problem};
use crate::{command::mistake::Mistake, files::lock::try_lock};

/// The name of the locked file. The file stays, and names the last process that held the lock.
const FILE: &str = "explored.lock";

/// How its content begins.
const OWNER: &str = "process ";

/// Whether a file is missing, or names a process as ours does. Only a user creates links.
fn is_ours(path: &Path) -> bool {
    let names_process = |bytes: Vec<u8>| {
        let has_number = bytes.get(OWNER.len()).is_none_or(|next| *next == 0 || next.is_ascii_digit());
        may_begin_with(&bytes, OWNER) && has_number
    };
    // If it cannot be read, opening it fails too, and reports why.
    !path.is_symlink() && fs::read(path).ok().is_none_or(names_process)
}

/// Locks a folder until the returned file is dropped.
///
/// # Errors
/// When another process holds the lock (the error names this process), or when the lock file cannot be
/// created.
pub(super) fn lock(folder: &Path) -> Result<File, Mistake> {
    let path = folder.join(FILE);
    if !is_ours(&path) {
        return Err(problem(folder, &format!("refusing to overwrite {FILE}: use a different folder")));
    }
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
    written.and_then(|()| writeln!(file, "{OWNER}{}{place}", process::id())).map_err(unwritable)?;
    Ok(file)
}
