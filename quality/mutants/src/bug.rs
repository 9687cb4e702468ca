//! Reads bug files and applies them to the sources. Each file contains a description of the bug,
//! the check that is expected to detect it, and a diff.
//!
//! All bugs are applied to a single copy of the sources, each behind a switch, so their diffs must
//! be compatible. No two bugs may replace the same line, and a bug must close every brace it opens.

use std::{collections::BTreeMap, path::Path};

use crate::{
    patch::{self, Edit, Patch, edited},
    scratch::Sources,
};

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

impl Bug {
    /// Reads a bug from the text of its file.
    ///
    /// # Errors
    /// When the source, the expected result or the diff is missing, or when an impossible bug has a
    /// diff.
    fn parse(name: String, text: &str) -> Result<Self, String> {
        let patch = Patch::parse(text);
        let field = |key| patch.field(key);
        let missing = |what: &str| format!("{name} is missing {what}");
        field("Source:").ok_or_else(|| missing("`Source: PAPER AND SECTION`"))?;
        let found_by = field("Found by:").map(|checks| {
            Expected::FoundBy(checks.split(',').map(|check| check.trim().to_owned()).collect())
        });
        let expected = found_by
            .or_else(|| field("Not found:").map(|why| Expected::NotFound(why.to_owned())))
            .or_else(|| field("Impossible:").map(|why| Expected::Impossible(why.to_owned())))
            .ok_or_else(|| missing("`Found by: CHECK`, `Not found: WHY` or `Impossible: WHY`"))?;
        if patch.diff.is_empty() != matches!(expected, Expected::Impossible(_)) {
            return Err(missing("a diff, or has a diff but is marked `Impossible:`"));
        }
        let scope = field("Scope:").map(str::to_owned);
        Ok(Self { name, description: patch.description.clone(), expected, scope, diff: patch.diff.clone() })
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

    /// A bug of another Raft that is compiled into the same copy.
    pub(crate) fn of_other_raft(name: &str, patch: &Patch) -> Self {
        let Patch { description, diff, .. } = patch.clone();
        Self {
            name: name.to_owned(),
            description,
            expected: Expected::FoundBy(Vec::new()),
            scope: None,
            diff,
        }
    }

    /// Its changes, each with its file.
    ///
    /// # Errors
    /// When they do not fit the file, or would not fit beside those of other bugs.
    fn edits<'a>(&'a self, sources: &Sources) -> Result<Vec<(&'a str, Edit)>, String> {
        let edits = patch::edits(&self.diff, sources)?;
        let braces =
            |text: &str| text.matches('{').count().cast_signed() - text.matches('}').count().cast_signed();
        let open = edits.iter().find(|(_, edit)| braces(&edit.added) != braces(&edit.removed));
        if let Some((file, Edit { added, .. })) = open {
            return Err(format!("does not apply to {file}: this change has unbalanced braces:\n{added}"));
        }
        Ok(edits)
    }
}

/// Reads all bugs of a directory, sorted by name.
///
/// # Errors
/// When the directory cannot be read, or a file lacks its header.
pub(crate) fn read_all(directory: &Path) -> Result<Vec<Bug>, String> {
    patch::read_all(directory)?.into_iter().map(|(name, text)| Bug::parse(name, &text)).collect()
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
        let changed = edited(&correct, &edits).map_err(|reason| format!("cannot patch {file}: {reason}"))?;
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
    fn a_header_is_parsed() {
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
            assert!(
                matches!(&refused, Err(error) if error.starts_with("a is missing ")),
                "{text:?}: {refused:?}"
            );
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
        assert_eq!(refused, "cannot patch x/src/a.rs: same and one both replace line 2");
    }

    #[test]
    fn a_patch_that_does_not_apply_is_refused() {
        for (diff, reason) in [
            ("@@ -1 +1 @@\n-5\n+five\n", "found 0 matches"),
            ("@@ -1 +1 @@\n-1\n+if {\n", "unbalanced braces"),
        ] {
            let refused = put_in(&sources(), &[bug("a", diff)]).expect_err("it does not fit");
            assert!(refused.contains(reason) && refused.starts_with("a does not apply"), "{refused}");
        }
    }
}
