//! Reads and writes text files. Reads are limited in size, and writes are atomic.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    iter,
    path::{Path, PathBuf},
    process,
};

use super::text;

/// The most bytes of a scenario or a saved run. The longest random runs need a tenth of this.
pub(crate) const MAX_RUN_BYTES: u64 = 1 << 26;

/// Linux follows at most this many links.
const MAX_LINKS: usize = 41;

/// The path that stands for standard input.
const STANDARD_INPUT: &str = "-";

/// Reads a text file, or standard input if the path is `-`, [in any common encoding](super::text). All its line endings become `\n`.
///
/// # Errors
/// When the file cannot be read, has more than `most` bytes, or is not text.
pub(crate) fn read(path: &Path, most: u64) -> io::Result<String> {
    text::decode(read_bytes(path, most)?)
}

/// Like [`read`], for a file that need not be text.
pub(crate) fn read_bytes(path: &Path, most: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if path.as_os_str() == STANDARD_INPUT {
        io::stdin().take(most + 1).read_to_end(&mut bytes)?;
    } else {
        File::open(path)?.take(most + 1).read_to_end(&mut bytes)?;
    }
    if most < bytes.len() as u64 {
        let problem = format!("the file is larger than {} MiB", most >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, problem));
    }
    Ok(bytes)
}

/// Replaces the content of a file. After a crash at any moment, the file has either its old content
/// or the new one. A link stands for its target, and a pipe or a device just gets the text. For a user's
/// file, call [`OutputKind::write`](super::output::OutputKind::write) instead.
///
/// # Errors
/// When the file cannot be written.
pub(crate) fn write(path: &Path, text: &str) -> io::Result<()> {
    replace(path, Some(text))
}

/// Writes a new file. A link counts as a file, even if it leads nowhere.
///
/// # Errors
/// When the file exists, or cannot be written.
#[cfg(feature = "cli")]
pub(crate) fn create(path: &Path, text: &str) -> io::Result<()> {
    let written = File::create_new(path)?.write_all(text.as_bytes());
    if written.is_err() {
        // Half a file would stand in the way of the next attempt.
        _ = fs::remove_file(path);
    }
    written
}

/// Finds out whether [`write`] would work now, and changes nothing.
///
/// # Errors
/// When the file cannot be written.
#[cfg(feature = "cli")]
pub(crate) fn try_out(path: &Path) -> io::Result<()> {
    replace(path, None)
}

/// Follows links, also to a file that does not exist yet.
fn target_of(path: &Path) -> PathBuf {
    let next = |link: &PathBuf| Some(link.parent()?.join(fs::read_link(link).ok()?));
    iter::successors(Some(path.to_owned()), next).take(MAX_LINKS).last().unwrap_or_default()
}

fn replace(path: &Path, text: Option<&str>) -> io::Result<()> {
    let file = target_of(path);
    // A link to a pipe or to a deleted file opens, although its target has no path.
    if path.exists() && !file.is_file() {
        return match text {
            Some(text) => fs::write(path, text),
            None if path.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
            None => Ok(()),
        };
    }
    if file.is_symlink() {
        return Err(io::Error::other("its links form a loop"));
    }
    let before = fs::metadata(&file).ok().map(|before| before.permissions());
    if before.as_ref().is_some_and(fs::Permissions::readonly) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    let (beside, mut new) = create_beside(&file)?;
    let Some(text) = text else { return fs::remove_file(&beside) };
    let mut fill = || {
        before.clone().map_or(Ok(()), |permissions| new.set_permissions(permissions))?;
        new.write_all(text.as_bytes())?;
        new.sync_all()?;
        fs::rename(&beside, &file)
    };
    let written = fill();
    // This makes the rename durable. Some file systems cannot sync a folder.
    _ = File::open(Path::new(".").join(file.with_file_name(""))).and_then(|folder| folder.sync_all());
    if written.is_err() {
        _ = fs::remove_file(&beside);
    }
    written
}

/// Creates a file in the same folder, under a name that is free.
fn create_beside(file: &Path) -> io::Result<(PathBuf, File)> {
    let mut number = u64::from(process::id());
    loop {
        let mut name = file.file_name().unwrap_or_default().to_owned();
        name.push(format!(".{number}.new"));
        let beside = file.with_file_name(name);
        match File::create_new(&beside) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
            created => return Ok((beside, created?)),
        }
    }
}
