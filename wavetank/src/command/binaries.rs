//! Reads the files that describe server binaries, and notices when a binary has changed since a failure was saved.

use std::{
    io::Write as _,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
};

use linearizability::printable::printable;
use ron::extensions::Extensions;
use wavetank_process::BlackBox as _;
use wavetank_service::{BinaryService, FileHash, Problem, ServiceFile};
use wavetank_sim::cluster::implementation::UPGRADED_TO;

use super::{duration::parse_duration, mistake::Mistake, programs, ron_file::RonFile};
use crate::files::{
    io,
    mistake::{self, Place},
};

/// The most bytes of a service file, and of a template.
const MAX_BYTES: u64 = 1 << 20;

const USUAL_ELECTION_TIMEOUT: &str = "1s";

/// The beginnings of the comments with a hash and a path, for the first version and for that after an upgrade.
/// They are stored in users' files, so they must not change.
const HASH_COMMENTS: [&str; 2] = ["// server file: ", "// upgraded server file: "];

static KNOWN: Mutex<Vec<Arc<BinaryService>>> = Mutex::new(Vec::new());

fn has_extension(name: &str) -> bool {
    Path::new(name).extension().is_some_and(|extension| extension.eq_ignore_ascii_case("ron"))
}

/// Whether an argument is a service file. If it is certain to name an implementation, so is any RON file of
/// unknown kind, even a missing one, so that its errors are shown.
pub(super) fn is_service_file(name: &str, is_implementation: bool) -> bool {
    let path = Path::new(name);
    // A command line may end with such a file too.
    if !has_extension(name) || !path.is_file() {
        return is_implementation && has_extension(name) && programs::is_missing_path(name);
    }
    let kind = io::read(path, MAX_BYTES).ok().and_then(|text| RonFile::of(&text));
    kind.map_or(is_implementation && !programs::is_executable(path), |kind| kind == RonFile::Service)
}

fn read(path: &str) -> Result<BinaryService, Mistake> {
    const TITLE: &str = "invalid service file";
    if !wavetank_loader::IS_SUPPORTED {
        return Err(Mistake::new(format!("cannot run {path}: binaries need Linux on x86-64")));
    }
    let read_text = |path: &Path| io::read(path, MAX_BYTES);
    let text = read_text(Path::new(path)).map_err(|error| Mistake::unreadable(Path::new(path), &error))?;
    let whole = Place::whole(&text);
    let invalid = |Problem { near, message }| {
        Mistake::Service(mistake::Mistake::new(path, &text, Place::find(&text, whole, &near), TITLE, message))
    };
    let file = ron::Options::default()
        .with_default_extension(Extensions::IMPLICIT_SOME)
        .from_str::<ServiceFile>(&text)
        .map_err(|error| Mistake::Service(mistake::Mistake::syntax(path, &text, whole, TITLE, &error)))?;
    let election_timeout = parse_duration(file.election_timeout.as_deref().unwrap_or(USUAL_ELECTION_TIMEOUT));
    let election_timeout = election_timeout.map_err(|_| {
        let message = "expected a duration such as \"1s\" or \"300ms\"".to_owned();
        invalid(Problem { near: "election_timeout".to_owned(), message })
    })?;
    let service = BinaryService::new(path, file, election_timeout, &read_text).map_err(invalid)?;
    service.try_client().map_err(|problem| Mistake::new(format!("cannot run {path}: {problem}")))?;
    Ok(service)
}

fn known(name: &str) -> Option<Arc<BinaryService>> {
    KNOWN
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .iter()
        .find(|service| service.name() == name)
        .cloned()
}

/// Returns the service with this name, or `None` if the name is a command line.
///
/// # Errors
/// Returns an error if the file is invalid, or its client cannot start.
pub(super) fn named(name: &str) -> Result<Option<Arc<BinaryService>>, Mistake> {
    if known(name).is_none() && is_service_file(name, true) {
        let service = Arc::new(read(name)?);
        KNOWN.lock().unwrap_or_else(PoisonError::into_inner).push(service);
    }
    Ok(known(name))
}

/// Returns each binary among these implementations, with the beginning of its comments.
fn versions(programs: &[String]) -> impl Iterator<Item = (Arc<BinaryService>, &str)> {
    let names = programs.iter().flat_map(|name| name.split(UPGRADED_TO));
    names.zip(HASH_COMMENTS).filter_map(|(name, comment)| Some((known(name)?, comment)))
}

/// Returns the binaries among these implementations.
pub(super) fn among(programs: &[String]) -> Vec<Arc<BinaryService>> {
    versions(programs).map(|(service, _)| service).collect()
}

/// Adds the hashes of the executables, libraries and other mounted files to a scenario or a saved run.
pub(super) fn with_hashes(mut text: String, programs: &[String]) -> String {
    for (service, comment) in versions(programs) {
        text.extend(service.used_files().iter().map(|file| format!("{comment}{}\n", file.encode())));
    }
    text
}

/// Names each file whose hash in the text of a scenario or a saved run is out of date.
pub(super) fn note_changed_files(file: &str, text: &str, programs: &[String]) {
    for (service, comment) in versions(programs) {
        for saved in text.lines().filter_map(|line| FileHash::decode(line.trim().strip_prefix(comment)?)) {
            let path = &saved.path;
            let change = match service.hash_of(path) {
                None => "is missing now",
                Some(now) if now == saved => continue,
                Some(_) => "differs now",
            };
            let note = format!("note: {file} was saved with {path}, which {change}, so the run may differ");
            // If standard error is closed, the run still has its result.
            _ = writeln!(anstream::stderr(), "{}", printable(&note));
        }
    }
}
