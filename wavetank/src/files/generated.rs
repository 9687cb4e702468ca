//! Writes scenarios under names that wavetank chooses, without overwriting a user's work.
//!
//! Users edit the scenarios in `found/`: they add notes, remove steps, or link to a copy in their
//! test suite. Each generated file therefore ends with a checksum of its text. A later run replaces a
//! file only if that checksum still matches, and otherwise picks another name.

use std::{
    fmt::Display,
    fs,
    hash::Hasher as _,
    path::{Path, PathBuf},
};

use wavetank_process::StateHasher;

use super::io;

/// The beginning of the last line. It is stored in users' files, so it must not change.
const STAMP: &str = "// wavetank does not overwrite this file once you edit it. Checksum: ";

/// Returns `text` followed by its checksum line.
pub(crate) fn stamped(text: &str) -> String {
    let text = text.trim_end();
    let mut hasher = StateHasher::default();
    hasher.write(text.as_bytes());
    format!("{text}\n{STAMP}{:08x}\n", hasher.finish() as u32)
}

/// The usual name of the scenario for a run that violates this check, without its extension.
pub(crate) fn stem(check: &str, run: impl Display) -> String {
    format!("{}-{run}", check.to_lowercase())
}

/// Returns the first of `path`, `NAME-2.ron`, `NAME-3.ron` and so on that may be written.
pub(crate) fn free_path(path: &Path) -> PathBuf {
    free_path_by(path, is_unedited_file)
}

/// The same with another rule for the files that may be replaced.
pub(crate) fn free_path_by(path: &Path, may_replace: impl Fn(&Path) -> bool) -> PathBuf {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let extension = path.extension().unwrap_or_default().to_string_lossy();
    let mut candidate = path.to_owned();
    for number in 2.. {
        if is_free(&candidate, &may_replace) {
            break;
        }
        candidate = path.with_file_name(format!("{stem}-{number}.{extension}"));
    }
    candidate
}

/// Returns `true` if there is no file at `path`, or one that may be replaced.
fn is_free(path: &Path, may_replace: impl Fn(&Path) -> bool) -> bool {
    // If the folder cannot be read, writing fails too, and reports why.
    let Ok(metadata) = fs::symlink_metadata(path) else { return true };
    // Only a user creates links, and their target may be anywhere.
    metadata.is_file() && may_replace(path)
}

pub(crate) fn is_unedited_file(path: &Path) -> bool {
    io::read(path, io::MAX_RUN_BYTES).is_ok_and(|text| is_unedited(&text))
}

fn is_unedited(file: &str) -> bool {
    file.rsplit_once(STAMP).is_some_and(|(text, _)| stamped(text) == file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_edit_is_noticed() {
        let file = stamped("Scenario(script: [settle])\n");
        assert!(is_unedited(&file));
        let edits = [
            format!("// my notes\n{file}"),
            format!("{file}// my notes\n"),
            file.replace("settle", "heal"),
            "Scenario(script: [settle])\n".to_owned(),
        ];
        for edited in edits {
            assert!(!is_unedited(&edited), "{edited}");
        }
    }
}
