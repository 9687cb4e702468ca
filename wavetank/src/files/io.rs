//! Reads and writes text files. Reads are limited in size, and writes are atomic where the system
//! allows it.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    iter,
    path::{Path, PathBuf},
};

use tempfile::NamedTempFile;
use wavetank_process::fs::durable;

/// The most bytes of a scenario or a saved run. The longest random runs need a tenth of this.
pub(crate) const MAX_RUN_BYTES: u64 = 1 << 26;

/// Linux follows at most this many links.
const MAX_LINKS: usize = 41;

/// The permissions of a new file, before the umask is applied.
#[cfg(unix)]
const USUAL_MODE: u32 = 0o666;

/// Some editors begin UTF-8 with this.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The path that stands for standard input.
const STANDARD_INPUT: &str = "-";

/// Reads a file in UTF-8, or standard input if the path is `-`. All its line endings become `\n`.
///
/// # Errors
/// When the file cannot be read, has more than `most` bytes, or is not text.
pub(crate) fn read(path: &Path, most: u64) -> io::Result<String> {
    let bytes = read_bytes(path, most)?;
    let text = str::from_utf8(&bytes).map_err(|error| {
        let line = 1 + bytes[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count();
        not_utf8(line)
    })?;
    Ok(with_line_feeds(text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text)))
}

pub(crate) fn not_utf8(line: usize) -> io::Error {
    let problem = format!("line {line} is not UTF-8: save the file as uncompressed text in UTF-8");
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

/// Turns all line endings into `\n`.
pub(crate) fn with_line_feeds(text: &str) -> String {
    if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() }
}

/// Gives a text what [`read`] has removed from a file: its byte order mark, and the ending of its first line.
pub(crate) fn in_style_of(path: &Path, text: &str) -> String {
    // A pipe can be read only once.
    let before = if path.is_file() { fs::read_to_string(path).unwrap_or_default() } else { String::new() };
    let mark = if before.starts_with(BYTE_ORDER_MARK) { BYTE_ORDER_MARK } else { "" };
    let after_first_line = before.trim_start_matches(|letter| !matches!(letter, '\r' | '\n'));
    let ending = ["\r\n", "\r"].into_iter().find(|ending| after_first_line.starts_with(ending));
    format!("{mark}{}", text.replace('\n', ending.unwrap_or("\n")))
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
/// or the new one, unless it is a mount point. A link stands for its target, and a pipe or a device just
/// gets the text. For a user's file, call [`OutputKind::write`](super::output::OutputKind::write) instead.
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
    if before.is_some() {
        // The permissions do not show that a file is another user's, or is mounted read-only.
        File::options().write(true).open(&file)?;
    }
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(USUAL_MODE));
    // It is removed when it is dropped.
    let new = builder.suffix(".new").tempfile_in(durable::folder_of(&file));
    let mut new = match new {
        // The file is writable and its folder is not, so it is mounted from another file system.
        Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem && before.is_some() => {
            return text.map_or(Ok(()), |text| write_in_place(&file, text));
        }
        new => new?,
    };
    let Some(text) = text else { return Ok(()) };
    if let Some(permissions) = before {
        new.as_file().set_permissions(permissions)?;
    }
    new.as_file_mut().write_all(text.as_bytes())?;
    match durable::rename(new.path(), &file) {
        // No rename can replace a mount point, such as a file that is passed to a container.
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => overwrite(&file, text, new),
        // The file is whole after a power loss even if its name is unsynced, and no more is promised.
        renamed => renamed.map(drop),
    }
}

/// Writes a file in place. If that fails or is interrupted, `copy` remains with the whole text.
fn overwrite(path: &Path, text: &str, mut copy: NamedTempFile) -> io::Result<()> {
    write_in_place(path, text).map_err(|error| {
        copy.disable_cleanup(true);
        io::Error::other(format!("{error}. Its new content is in {}", copy.path().display()))
    })
}

fn write_in_place(path: &Path, text: &str) -> io::Result<()> {
    // Truncating first would give away the space that the file has on a full disk.
    let mut file = File::options().write(true).open(path)?;
    file.write_all(text.as_bytes())?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}
