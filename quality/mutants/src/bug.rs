//! Reads bugs from files, and puts them into the sources. A file says what is wrong and which check
//! has to find it, and contains a diff.
//!
//! One copy of the sources contains all bugs, each behind a switch. So their changes must fit
//! together: only one of them may replace a line, and none may open a brace that it does not close.

use std::{collections::BTreeMap, fs, path::Path};

use crate::scratch::{Sources, at};

/// A bug that is put into the sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Bug {
    /// The file's name, without its extension.
    pub(crate) name: String,
    /// What is wrong, in two or three sentences.
    pub(crate) description: String,
    /// The expected result.
    pub(crate) expected: Expected,
    /// The scope in `scenarios/scopes/` in which an exhaustive search finds it, if the file names one.
    pub(crate) scope: Option<String>,
    /// Everything after the header.
    diff: String,
}

/// The expected result of exploring a bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Expected {
    /// One of these checks is the first to report a violation.
    FoundBy(Vec<String>),
    /// No check finds it. The text says why, and what would find it.
    NotFound(String),
    /// This bug is impossible here. The text says why.
    Impossible(String),
}

/// A change to one place of a file: the line, and the removed and added text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Edit {
    line: usize,
    removed: String,
    added: String,
}

impl Bug {
    /// Reads a bug from the text of its file.
    ///
    /// # Errors
    /// When the source, the expected result or the diff is missing, or when an impossible bug has a
    /// diff.
    fn parse(name: String, text: &str) -> Result<Self, String> {
        let (header, diff) = text.split_once("\n--- ").unwrap_or((text, ""));
        let (description, fields) = header.split_once("\n\n").unwrap_or((header, ""));
        let fields = fields.replace("\n  ", " ");
        let field = |key| fields.lines().find_map(|line| line.strip_prefix(key)).map(str::trim);
        let missing = |what: &str| format!("{name} lacks {what}");
        field("Source:").ok_or_else(|| missing("`Source: PAPER AND SECTION`"))?;
        let found_by = field("Found by:").map(|checks| {
            Expected::FoundBy(checks.split(',').map(|check| check.trim().to_owned()).collect())
        });
        let expected = found_by
            .or_else(|| field("Not found:").map(|why| Expected::NotFound(why.to_owned())))
            .or_else(|| field("Impossible:").map(|why| Expected::Impossible(why.to_owned())))
            .ok_or_else(|| missing("`Found by: CHECK`, `Not found: WHY` or `Impossible: WHY`"))?;
        if diff.is_empty() != matches!(expected, Expected::Impossible(_)) {
            return Err(missing("a diff, or has one although it is impossible"));
        }
        let diff = if diff.is_empty() { String::new() } else { format!("\n--- {diff}") };
        let scope = field("Scope:").map(str::to_owned);
        Ok(Self { name, description: description.replace('\n', " "), expected, scope, diff })
    }

    /// Whether a check is expected to find it.
    pub(crate) fn is_found(&self) -> bool {
        matches!(self.expected, Expected::FoundBy(_))
    }

    /// The switches that its diff uses.
    #[cfg(test)]
    pub(crate) fn switches(&self) -> Vec<&str> {
        let asked = self.diff.split("mistakes::made(\"").skip(1);
        asked.filter_map(|text| text.split('"').next()).collect()
    }

    /// A bug without a diff.
    #[cfg(test)]
    pub(crate) fn new(name: &str, expected: Expected) -> Self {
        let (name, description, diff) = (name.to_owned(), String::new(), String::new());
        Self { name, description, expected, scope: None, diff }
    }

    /// Its changes, each with its file. The lines of a hunk determine its place, and not the line
    /// numbers above them.
    ///
    /// # Errors
    /// When these lines are not in the file, or are there more than once.
    fn edits<'a>(&'a self, sources: &Sources) -> Result<Vec<(&'a str, Edit)>, String> {
        let mut edits = Vec::new();
        for part in self.diff.split("\n--- a/").skip(1) {
            let file = part.split(['\t', '\n']).next().unwrap_or_default();
            let refuse = |reason: &str| format!("does not fit {file}: {reason}");
            let text = sources.get(file).ok_or_else(|| refuse("there is no such file"))?;
            let text = String::from_utf8_lossy(text);
            let text: Vec<&str> = text.lines().collect();
            for hunk in part.split("\n@@").skip(1) {
                let hunk: Vec<(char, &str)> = hunk
                    .lines()
                    .skip(1)
                    .filter_map(|line| Some((line.chars().next()?, &line[1..])))
                    .collect();
                let old: Vec<&str> =
                    hunk.iter().filter(|(mark, _)| *mark != '+').map(|(_, line)| *line).collect();
                let mut places =
                    text.windows(old.len().max(1)).enumerate().filter(|(_, lines)| *lines == old);
                let place = places.next().map(|(place, _)| place);
                let more = places.count();
                let line = place.filter(|_| more == 0).ok_or_else(|| {
                    let times = more + usize::from(place.is_some());
                    refuse(&format!("these lines stand there {times} times:\n{}", old.join("\n")))
                })?;
                edits.extend(places_of(&hunk, line).into_iter().map(|edit| (file, edit)));
            }
        }
        let braces =
            |text: &str| text.matches('{').count().cast_signed() - text.matches('}').count().cast_signed();
        let open = edits.iter().find(|(_, edit)| braces(&edit.added) != braces(&edit.removed));
        if let Some((file, Edit { added, .. })) = open {
            return Err(format!(
                "does not fit {file}: a brace is opened and not closed, or the other way round:\n{added}"
            ));
        }
        Ok(edits)
    }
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

/// Reads all bugs of a directory, sorted by name.
///
/// # Errors
/// When the directory cannot be read, or a file lacks its header.
pub(crate) fn read_all(directory: &Path) -> Result<Vec<Bug>, String> {
    let mut bugs = Vec::new();
    for entry in fs::read_dir(directory).map_err(at(directory))? {
        let path = entry.map_err(at(directory))?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let text = fs::read_to_string(&path).map_err(at(&path))?;
        bugs.push(Bug::parse(name, &text)?);
    }
    bugs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(bugs)
}

/// Puts all of these bugs into the sources, each behind its switch.
///
/// # Errors
/// When a bug does not fit the sources, or another bug.
pub(crate) fn put_in(sources: &Sources, bugs: &[Bug]) -> Result<Sources, String> {
    let mut edits: BTreeMap<&str, Vec<(&str, Edit)>> = BTreeMap::new();
    for bug in bugs {
        let changes = bug.edits(sources).map_err(|error| format!("{} {error}", bug.name))?;
        for (file, edit) in changes {
            edits.entry(file).or_default().push((&bug.name, edit));
        }
    }
    let mut wrong = sources.clone();
    for (file, mut edits) in edits {
        edits.sort_by_key(|(_, edit)| edit.line);
        let correct = String::from_utf8_lossy(&sources[file]).into_owned();
        let changed = edited(&correct, &edits).map_err(|reason| format!("does not fit {file}: {reason}"))?;
        wrong.insert(file.to_owned(), changed.into_bytes());
        let manifest = manifest(sources, file);
        if let Some(text) = manifest.and_then(|manifest| wrong.get_mut(manifest)) {
            let plain = String::from_utf8_lossy(text).into_owned();
            if !plain.contains("\nmistakes") {
                *text =
                    plain.replacen("[dependencies]", "[dependencies]\nmistakes.workspace = true", 1).into();
            }
        }
    }
    Ok(wrong)
}

/// The manifest of the package that a file belongs to.
fn manifest<'a>(sources: &'a Sources, file: &str) -> Option<&'a String> {
    let folders = file.rmatch_indices('/').map(|(end, _)| &file[..end]);
    folders
        .map(|folder| sources.get_key_value(&format!("{folder}/Cargo.toml")))
        .find_map(|found| Some(found?.0))
}

/// Applies edits, which must be in order, to a text.
fn edited(text: &str, edits: &[(&str, Edit)]) -> Result<String, String> {
    let mut edits = edits.iter().peekable();
    let mut result = String::new();
    let mut removed = (0, "");
    // Lines may also be added after the last one.
    for (number, line) in text.lines().map(Some).chain([None]).enumerate() {
        while let Some((name, edit)) = edits.next_if(|(_, edit)| edit.line == number) {
            if !edit.removed.is_empty() {
                if number < removed.0 {
                    return Err(format!("{name} and {} replace line {}", removed.1, number + 1));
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

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "It is wrong.\nVery.\n\nFound by: Votes, Panic\nSource: section 5.2\n";

    fn bug(name: &str, diff: &str) -> Bug {
        Bug::parse(name.to_owned(), &format!("{HEADER}\n--- a/x/src/a.rs\n+++ b/x/src/a.rs\n{diff}"))
            .expect("it is one")
    }

    fn sources() -> Sources {
        let files =
            [("x/src/a.rs", "1\n2\n3\n4\n"), ("x/Cargo.toml", "[dependencies]\n"), ("Cargo.toml", "")];
        files.map(|(name, text)| (name.to_owned(), text.as_bytes().to_vec())).into()
    }

    #[test]
    fn a_header_is_taken_apart() {
        let bug = bug("a", "@@ -1 +1 @@\n-1\n+one\n");
        assert_eq!(bug.description, "It is wrong. Very.");
        assert_eq!(bug.expected, Expected::FoundBy(vec!["Votes".to_owned(), "Panic".to_owned()]));
        let text = "It is wrong.\n\nImpossible: there is\n  no such thing.\nSource: x\n";
        let impossible = Bug::parse("a".to_owned(), text).expect("it is one");
        assert_eq!(impossible.expected, Expected::Impossible("there is no such thing.".to_owned()));
    }

    #[test]
    fn an_incomplete_header_is_refused() {
        for text in
            ["", "It is wrong.\n", "Wrong.\n\nFound by: Votes\n", "Wrong.\n\nFound by: Votes\nSource: x\n"]
        {
            let refused = Bug::parse("a".to_owned(), text);
            assert!(matches!(&refused, Err(error) if error.starts_with("a lacks ")), "{text:?}: {refused:?}");
        }
    }

    #[test]
    fn bugs_are_put_in_side_by_side() {
        let one = bug("one", "@@ -1,2 +1,2 @@\n 1\n-2\n+two\n 3\n+{}\n@@ -4 +4 @@\n 4\n+end\n");
        let other = bug("other", "@@ -2 +2 @@\n 2\n+more\n 3\n");
        let both = put_in(&sources(), &[one.clone(), other]).expect("they fit");
        let text = |name: &str| String::from_utf8_lossy(&both[name]).into_owned();
        assert_eq!(text("x/src/a.rs"), "1\ntwo\nmore\n3\n{}\n4\nend\n");
        assert_eq!(text("x/Cargo.toml"), "[dependencies]\nmistakes.workspace = true\n");
        let refused =
            put_in(&sources(), &[one.clone(), Bug { name: "same".to_owned(), ..one }]).expect_err("no");
        assert_eq!(refused, "does not fit x/src/a.rs: same and one replace line 2");
    }

    #[test]
    fn what_does_not_fit_is_refused() {
        for (diff, reason) in [
            ("@@ -1 +1 @@\n-5\n+five\n", "stand there 0 times"),
            ("@@ -1 +1 @@\n-1\n+if {\n", "a brace is opened"),
        ] {
            let refused = put_in(&sources(), &[bug("a", diff)]).expect_err("it does not fit");
            assert!(refused.contains(reason) && refused.starts_with("a does not fit"), "{refused}");
        }
    }
}
