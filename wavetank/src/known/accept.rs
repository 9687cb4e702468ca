//! Updates a file of known failures with the results of one command or test.
//!
//! Only what has run is changed: `explore` never removes a question, and `exam --only` touches only
//! the questions that it asks. No text that a person wrote is lost: when an entry is removed, its
//! reason and comments are moved to the end of the file.

use std::{
    fmt,
    fs::{self, File},
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use super::{
    Seen,
    file::{Entry, KnownFile},
};
use crate::{
    files::{
        io,
        mistake::{Mistake, Place, plainly},
    },
    report,
};

/// How often, and how many times, a locked file is tried again.
const LOCK_PAUSE: Duration = Duration::from_millis(20);
const LOCK_TRIES: u32 = 250;

/// How many entries an update has added and removed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    added: usize,
    removed: usize,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { added, removed } = *self;
        write!(f, "{added} added, {removed} removed")?;
        if 0 < added {
            f.write_str(". Review the new entries, give each a reason, and commit the file")?;
        }
        Ok(())
    }
}

/// Applies what was seen to the file on disk.
pub(super) fn update(opened: &KnownFile, seen: &Seen) -> Result<Change, Mistake> {
    let path = &opened.path;
    let unwritable = |reason: String| {
        let title = format!("cannot write {}: {reason}", path.display());
        Mistake::new(&path.display().to_string(), "", Place::whole(""), title, "")
    };
    let _lock = Lock::acquire(path).map_err(unwritable)?;
    // Another test, or the user, may have changed the file during the runs.
    let before = KnownFile::load(path, true, Arc::clone(&opened.questions))?;
    let mut file = before.clone();
    let change = apply(&mut file, seen);
    // An unchanged file keeps its layout.
    let is_new = fs::read_to_string(path).map_or(true, |text| text.trim().is_empty());
    if is_new || (&file.entries, &file.exam) != (&before.entries, &before.exam) {
        io::write(path, &file.to_text()).map_err(|error| unwritable(plainly(&error)))?;
    }
    Ok(change)
}

fn apply(file: &mut KnownFile, seen: &Seen) -> Change {
    let mut removed = 0;
    for mut entry in std::mem::take(&mut file.entries) {
        if seen.has_whole_exam {
            // The questions that this version no longer has.
            entry.questions.retain(|name| file.questions.names.contains(&name.as_str()));
        }
        if seen.shows_fix(&entry) {
            removed += 1;
            file.trailer.extend(entry.comments);
            let reason = entry
                .reason
                .lines()
                .map(|line| format!("// No longer needed ({}): {line}", entry.signature.check));
            file.trailer.extend(reason);
            continue;
        }
        entry.questions.retain(|name| !seen.clean_questions.contains(name));
        entry.scenarios.retain(|name| !seen.clean_scenarios.contains(name));
        file.entries.push(entry);
    }

    let kept = file.entries.len();
    for (signature, occurrences) in &seen.failures {
        let position =
            file.entries.iter().position(|entry| entry.signature == *signature).unwrap_or_else(|| {
                file.entries.push(Entry {
                    signature: signature.clone(),
                    reason: String::new(),
                    questions: Default::default(),
                    scenarios: Default::default(),
                    example: report::shortened(&occurrences.example),
                    comments: Vec::new(),
                });
                file.entries.len() - 1
            });
        file.entries[position].questions.extend(occurrences.questions.iter().cloned());
        file.entries[position].scenarios.extend(occurrences.scenarios.iter().cloned());
    }

    // After only some questions, the others may still be listed as an earlier version had them.
    let has_questions = file.entries.iter().any(|entry| !entry.questions.is_empty());
    if seen.has_whole_exam || (file.exam.is_none() && has_questions) {
        file.exam = Some(file.questions.fingerprint.clone());
    }
    Change { added: file.entries.len() - kept, removed }
}

/// Keeps other tests from updating the same file. They may run in other processes.
struct Lock(PathBuf);

impl Lock {
    #[expect(clippy::disallowed_methods, reason = "this waits for another process, outside any run")]
    fn acquire(file: &Path) -> Result<Self, String> {
        let mut path = file.as_os_str().to_owned();
        path.push(".lock");
        let path = PathBuf::from(path);
        for _ in 0..LOCK_TRIES {
            match File::create_new(&path) {
                Ok(_) => return Ok(Self(path)),
                Err(error) if error.kind() == ErrorKind::AlreadyExists => thread::sleep(LOCK_PAUSE),
                Err(error) => return Err(plainly(&error)),
            }
        }
        Err(format!("{} exists. If no other wavetank is running, delete it", path.display()))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // If this fails, the next update reports the file.
        _ = fs::remove_file(&self.0);
    }
}
