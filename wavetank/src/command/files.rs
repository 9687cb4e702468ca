//! Reads and writes files for the subcommands. Whether an output file can be written is found out before any work.

use std::{
    fs,
    io::Write as _,
    path::{Path, PathBuf},
};

use clap::builder::{PathBufValueParser, TypedValueParser};
use linearizability::printable::printable;

use super::mistake::Mistake;
pub(super) use crate::files::output::{FOLDER, FOLDER_FOR_LONG, OutputKind};
use crate::files::{generated, io, saved::SavedRun, scenario};

/// The implementations that a scenario or a saved run names. `None` for any other file.
fn implementations_in(path: &Path) -> Option<Vec<String>> {
    if let Ok(scenario) = scenario::load_script(path) {
        return Some(Vec::from_iter(scenario.implementation().map(str::to_owned)));
    }
    let text = io::read(path, io::MAX_RUN_BYTES).ok()?;
    SavedRun::parse("", &text).ok().map(|saved| saved.options.programs)
}

/// Returns `path`, with a suffix if a user has edited that scenario, or if it belongs to other implementations.
pub(super) fn free_scenario_path(path: &Path, implementations: &[String]) -> PathBuf {
    generated::free_path_by(path, |taken| {
        generated::is_unedited_file(taken)
            && implementations_in(taken).is_none_or(|named| named.is_empty() || named == implementations)
    })
}

/// Parses the name of a file that the command will write.
pub(super) fn written_file(kind: OutputKind) -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(move |path| {
        if let Some(refusal) = kind.refusal(&path) {
            return Err(format!(
                "{refusal}. This option takes an output path: pass a new file, or delete this one first"
            ));
        }
        // A missing folder can be created if a file could be created in its place.
        let missing = path.ancestors().take_while(|above| !above.as_os_str().is_empty() && !above.exists());
        let first_new = missing.last().filter(|_| awaits_folder(&path)).unwrap_or(&path);
        let tried = check_writable(first_new);
        tried.map(|()| path).map_err(|mistake| mistake.to_string())
    })
}

/// Whether a file belongs into the default folder, and that does not exist yet.
fn awaits_folder(path: &Path) -> bool {
    let is_usual = |folder: &Path| [FOLDER, FOLDER_FOR_LONG].map(Path::new).contains(&folder);
    path.parent().is_some_and(|folder| is_usual(folder) && !folder.exists())
}

/// Writes an HTML trace or report, and prints this label and its path. They go to standard error, because standard
/// output has to end with the verdict.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn write_page(label: &str, path: &Path, page: &str) -> Result<(), Mistake> {
    write(OutputKind::Page, path, page)?;
    _ = writeln!(anstream::stderr(), "{label}: {}", printable(&path.display().to_string()));
    Ok(())
}

/// Reads a text file of at most this many bytes.
///
/// # Errors
/// When the file cannot be read, is larger, or is not text.
pub(super) fn read_text(path: &Path, most: u64) -> Result<String, Mistake> {
    io::read(path, most).map_err(|source| Mistake::unreadable(path, &source))
}

/// Refuses to write to a file from which the text will be made, or to one file twice. Call this before
/// any work.
///
/// # Errors
/// When one of the files to write is one of those to read, or another one of those to write.
pub(super) fn assert_kept(read: &[impl AsRef<Path>], written: &[&Option<PathBuf>]) -> Result<(), Mistake> {
    let read = read.iter().filter_map(|path| fs::canonicalize(path).ok()).collect::<Vec<_>>();
    let mut earlier = Vec::new();
    for path in written.iter().copied().flatten() {
        let whole = whole_path(path);
        let shown = path.display();
        if read.contains(&whole) {
            return Err(Mistake::new(format!(
                "{shown} is an input and would be overwritten: choose a different output file"
            )));
        }
        let is_device = whole.exists() && !whole.is_file();
        if earlier.contains(&whole) && !is_device {
            return Err(Mistake::new(format!("two options would both write to {shown}: use separate files")));
        }
        earlier.push(whole);
    }
    Ok(())
}

/// The one spelling of a path, also if the file does not exist yet.
fn whole_path(path: &Path) -> PathBuf {
    let in_folder = || {
        let folder = fs::canonicalize(Path::new(".").join(path.parent()?)).ok()?;
        Some(folder.join(path.file_name()?))
    };
    fs::canonicalize(path).ok().or_else(in_folder).unwrap_or_else(|| path.to_owned())
}

/// Checks that a file can be written, without changing it.
///
/// # Errors
/// Returns an error if it cannot.
pub(super) fn check_writable(path: &Path) -> Result<(), Mistake> {
    io::try_out(path).map_err(|source| Mistake::unwritable(path, &source))
}

/// Like [`OutputKind::write`], and creates the default folder.
pub(super) fn write(kind: OutputKind, path: &Path, text: &str) -> Result<(), Mistake> {
    if let Some(folder) = path.parent().filter(|_| awaits_folder(path)) {
        fs::create_dir_all(folder).map_err(|source| Mistake::unwritable(path, &source))?;
    }
    kind.write(path, text).map_err(|source| Mistake::unwritable(path, &source))
}
