//! The bug file format: a short description, a blank line, fields such as `Source: …`, and a
//! unified diff.

use std::{fs, path::Path};

use crate::scratch::{Sources, at};

/// The parts of such a file.
#[derive(Clone, Debug)]
pub(crate) struct Patch {
    pub(crate) description: String,
    /// A line for each field.
    fields: String,
    /// Empty if there is none.
    pub(crate) diff: String,
}

impl Patch {
    pub(crate) fn parse(text: &str) -> Self {
        let (header, diff) = text.split_at(text.find("\n--- ").unwrap_or(text.len()));
        let (description, fields) = header.split_once("\n\n").unwrap_or((header, ""));
        // A field goes on in lines that are indented.
        Self {
            description: description.replace('\n', " "),
            fields: fields.replace("\n  ", " "),
            diff: diff.to_owned(),
        }
    }

    /// The value of the field that begins with this key.
    pub(crate) fn field(&self, key: &str) -> Option<&str> {
        self.fields.lines().find_map(|line| line.strip_prefix(key)).map(str::trim)
    }
}

/// The names and the texts of all files of a directory, sorted by name.
///
/// # Errors
/// When one cannot be read.
pub(crate) fn read_all(directory: &Path) -> Result<Vec<(String, String)>, String> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).map_err(at(directory))? {
        let path = entry.map_err(at(directory))?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        files.push((name, fs::read_to_string(&path).map_err(at(&path))?));
    }
    files.sort();
    Ok(files)
}

/// A change to one place of a file: the line, and the removed and added text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) line: usize,
    pub(crate) removed: String,
    pub(crate) added: String,
}

/// The changes of a diff, each with its file. The lines of a hunk determine its place, and not the line
/// numbers above them.
///
/// # Errors
/// When these lines are not in the file, or are there more than once.
pub(crate) fn edits<'d>(diff: &'d str, sources: &Sources) -> Result<Vec<(&'d str, Edit)>, String> {
    let mut edits = Vec::new();
    for part in diff.split("\n--- a/").skip(1) {
        let file = part.split(['\t', '\n']).next().unwrap_or_default();
        let refuse = |reason: &str| format!("does not apply to {file}: {reason}");
        let text = sources.get(file).ok_or_else(|| refuse("file not found"))?;
        let text = String::from_utf8_lossy(text);
        let text: Vec<&str> = text.lines().collect();
        for hunk in part.split("\n@@").skip(1) {
            let hunk: Vec<(char, &str)> =
                hunk.lines().skip(1).filter_map(|line| Some((line.chars().next()?, &line[1..]))).collect();
            let old: Vec<&str> =
                hunk.iter().filter(|(mark, _)| *mark != '+').map(|(_, line)| *line).collect();
            let mut places = text.windows(old.len().max(1)).enumerate().filter(|(_, lines)| *lines == old);
            let place = places.next().map(|(place, _)| place);
            let more = places.count();
            let line = place.filter(|_| more == 0).ok_or_else(|| {
                let times = more + usize::from(place.is_some());
                refuse(&format!("found {times} matches for these lines, expected 1:\n{}", old.join("\n")))
            })?;
            edits.extend(places_of(&hunk, line).into_iter().map(|edit| (file, edit)));
        }
    }
    Ok(edits)
}

/// The changes that a hunk makes. Its first line is line `line` of the file.
fn places_of(hunk: &[(char, &str)], mut line: usize) -> Vec<Edit> {
    let mut edits = vec![Edit { line, ..Edit::default() }];
    for (mark, text) in hunk {
        let Some(edit) = edits.last_mut() else { break };
        match mark {
            '+' => edit.added.push_str(&format!("{text}\n")),
            '-' => edit.removed.push_str(&format!("{text}\n")),
            _ => {}
        }
        line += usize::from(*mark != '+');
        if !matches!(mark, '+' | '-') {
            edits.push(Edit { line, ..Edit::default() });
        }
    }
    edits.retain(|edit| !(edit.removed.is_empty() && edit.added.is_empty()));
    edits
}

/// Applies edits, which must be in order, to a text.
pub(crate) fn edited(text: &str, edits: &[(&str, Edit)]) -> Result<String, String> {
    let mut edits = edits.iter().peekable();
    let mut result = String::new();
    let mut removed = (0, "");
    // Lines may also be added after the last one.
    for (number, line) in text.lines().map(Some).chain([None]).enumerate() {
        while let Some((name, edit)) = edits.next_if(|(_, edit)| edit.line == number) {
            if !edit.removed.is_empty() {
                if number < removed.0 {
                    return Err(format!("{name} and {} both replace line {}", removed.1, number + 1));
                }
                removed = (number + edit.removed.lines().count(), name);
            }
            result.push_str(&edit.added);
        }
        if let Some(line) = line.filter(|_| removed.0 <= number) {
            result.push_str(line);
            result.push('\n');
        }
    }
    Ok(result)
}
