//! Reads and writes the file of known failures.
//!
//! ```text
//! KnownFailures(
//!     version: 6,
//!     exam: "5be1a9c07d3f4e21",
//!     failures: [
//!         (
//!             signature: (check: "FreshAnswers", rule: "answer-confirmed"),
//!             reason: "https://example.org/issues/12",
//!             questions: ["read-confirmed-by-old-reply"],
//!             cases: [("read-confirmed-by-old-reply", "the first case")],
//!         ),
//!     ],
//!     tested: {
//!         "wavetank exam": (
//!             grading: 1,
//!             features: ["snapshots"],
//!             questions: {"no-election": "3fa2c1d0"},
//!         ),
//!     },
//! )
//! ```
//!
//! People edit this file, so every comment is kept when it is written again. A comment within an
//! entry, above it or at the end of its last line stays with that entry. The file names no program.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
};

use ron::value::RawValue;
use serde::Deserialize;
use wavetank_sim::{
    checking::{checks::Violation, invariants, names},
    script::language,
    signature::StableSignature,
};

use super::{Questions, Source, rate::Rate, tested::TestedList};
use crate::files::{
    io,
    mistake::{self, Mistake, Place},
};

/// Version 1 has no rates, needs or narrowing fields, version 2 no contexts, the signatures of version 3
/// name no version, version 4 has no cases, and version 5 does not list what was tested. All are read in the same way.
const VERSION: u64 = 6;

/// The names of a question and of one of its cases.
pub(super) type Case = (String, String);

/// A file for a Raft that fails every question has a hundredth of this size.
const MAX_BYTES: u64 = 1 << 22;

const TITLE: &str = "invalid file of known failures";

const HEADER: [&str; 2] = [
    "// Known failures, which do not fail wavetank. Give each one a reason or a link.",
    "// Accepting new results updates this file, and keeps your reasons and comments.",
];

/// A file of known failures.
#[derive(Clone, Debug)]
pub(super) struct KnownFile {
    pub(super) path: PathBuf,
    /// The fingerprint of the questions for which the entries were accepted.
    pub(super) exam: Option<String>,
    pub(super) entries: Vec<Entry>,
    /// What each command or test has tested when its whole exam was accepted.
    pub(super) tested: BTreeMap<String, TestedList>,
    /// The comments before the first entry, and after the last one.
    header: Vec<String>,
    pub(super) trailer: Vec<String>,
    /// The questions of this version.
    pub(super) questions: Arc<Questions>,
}

/// One known failure.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Entry {
    pub(super) signature: StableSignature,
    #[serde(default)]
    pub(super) reason: String,
    #[serde(default)]
    pub(super) questions: BTreeSet<String>,
    /// The cases of those questions that fail. If a question has none here, all its cases may fail.
    #[serde(default)]
    pub(super) cases: BTreeSet<Case>,
    #[serde(default)]
    pub(super) scenarios: BTreeSet<String>,
    /// How often it occurred when it was accepted, for each search. The newest is last.
    #[serde(default)]
    pub(super) rates: Vec<Rate>,
    /// The faults without which it did not occur.
    #[serde(default)]
    pub(super) needs: Vec<String>,
    /// The message of one violation, for the reader. It is not compared.
    #[serde(default)]
    pub(super) example: String,
    #[serde(skip)]
    pub(super) comments: Vec<String>,
}

/// The version alone, so that a file of another version is recognised whatever else it contains.
#[derive(Deserialize)]
#[serde(rename = "KnownFailures")]
struct Versioned {
    version: u64,
}

#[derive(Deserialize)]
#[serde(rename = "KnownFailures", deny_unknown_fields)]
struct Fields<'s> {
    #[serde(rename = "version")]
    _version: u64,
    #[serde(default)]
    exam: Option<String>,
    #[serde(borrow)]
    failures: Vec<&'s RawValue>,
    #[serde(default)]
    tested: BTreeMap<String, TestedList>,
}

impl KnownFile {
    fn new(path: &Path, questions: Arc<Questions>) -> Self {
        let header = HEADER.map(str::to_owned).to_vec();
        Self {
            path: path.to_owned(),
            exam: None,
            entries: Vec::new(),
            tested: BTreeMap::new(),
            header,
            trailer: Vec::new(),
            questions,
        }
    }

    /// Reads a file. If `may_be_new`, a missing or blank file counts as one without entries.
    pub(super) fn load(
        path: &Path,
        may_be_new: bool,
        questions: impl Into<Arc<Questions>>,
    ) -> Result<Self, Mistake> {
        let name = path.display().to_string();
        let new = Self::new(path, questions.into());
        let lacks_entries = |problem: &str| {
            let title = format!(
                "{name} {problem}. To create it, run once with `--accept`, or in a test with WAVETANK_ACCEPT=1"
            );
            if may_be_new {
                Ok(new.clone())
            } else {
                Err(Mistake::new(&name, "", Place::whole(""), title, ""))
            }
        };
        match io::read(path, MAX_BYTES) {
            Err(error) if error.kind() == ErrorKind::NotFound => lacks_entries("does not exist"),
            Err(error) => Err(Mistake::unreadable(name.clone(), &error)),
            Ok(source) if source.trim().is_empty() => lacks_entries("is empty"),
            Ok(source) => new.clone().filled_from(&name, &source),
        }
    }

    fn filled_from(mut self, name: &str, source: &str) -> Result<Self, Mistake> {
        let whole = Place::whole(source);
        let syntax = |part, error| Mistake::syntax(name, source, part, TITLE, &error);
        let Versioned { version } = language().from_str(source).map_err(|error| syntax(whole, error))?;
        if !(1..=VERSION).contains(&version) {
            let advice = if VERSION < version { "update wavetank" } else { "move it away, and accept again" };
            let label = format!("this wavetank reads versions 1 to {VERSION}, not {version}: {advice}");
            return Err(Mistake::new(name, source, Place::find(source, whole, "version"), TITLE, label));
        }
        let Fields { exam, failures, tested, .. } =
            language().from_str(source).map_err(|error| syntax(whole, error))?;
        self.exam = exam;
        self.tested = tested;

        let mut comments = mistake::comments(source).peekable();
        let mut comments_before = |end: usize| {
            let before = std::iter::from_fn(|| comments.next_if(|comment| comment.start < end));
            before.map(|comment| comment.text(source).trim_end().to_owned()).collect::<Vec<_>>()
        };
        self.header = comments_before(Place::find(source, whole, "failures").start);
        let mut signatures = BTreeSet::new();
        let mut places = failures.iter().map(|raw| Place::of(source, raw.get_ron()).0).peekable();
        while let Some(place) = places.next() {
            let entry: Entry =
                language().from_str(place.text(source)).map_err(|error| syntax(place, error))?;
            let repeated = !signatures.insert(entry.signature.clone());
            let repeated = repeated
                .then(|| ("signature", "an earlier entry has this signature: merge the two".to_owned()));
            if let Some((word, label)) = repeated.or_else(|| self.invalid_word(&entry)) {
                return Err(Mistake::new(name, source, Place::find(source, place, word), TITLE, label));
            }
            let next = places.peek().map_or(source.len(), |next| next.start);
            let end_of_line = source[place.end..next].find('\n').map_or(next, |length| place.end + length);
            self.entries.push(Entry { comments: comments_before(end_of_line), ..entry });
        }
        self.trailer = comments_before(source.len());
        Ok(self)
    }

    /// Returns a word at which an entry is invalid, and a label for it.
    fn invalid_word<'e>(&self, entry: &'e Entry) -> Option<(&'e str, String)> {
        if let Some(rule) = &entry.signature.rule
            && invariants::find(rule).is_err()
        {
            return Some((rule, "there is no such rule: correct it, or remove the entry".to_owned()));
        }
        if entry.signature.version.is_some_and(|version| version != StableSignature::VERSION) {
            let current = StableSignature::VERSION;
            return Some((
                "version",
                format!("a signature has `version: {current}`, or none: accept its failure again"),
            ));
        }
        if !entry.rates.iter().all(Rate::is_valid) {
            return Some(("rates", "a rate needs at least one run, and no more hits than runs".to_owned()));
        }
        // Another version of wavetank may have had other questions.
        let is_unknown = |name: &&String| !self.questions.has(name) && !self.has_other_questions();
        let question = entry.questions.iter().find(is_unknown)?;
        Some((question, "the exam has no such question: correct it, or remove it".to_owned()))
    }

    /// Returns `true` if the entries were accepted with a version of wavetank that had other questions.
    pub(super) fn has_other_questions(&self) -> bool {
        self.exam.as_ref().is_some_and(|exam| *exam != *self.questions.fingerprint)
    }

    /// Returns `true` if the entry excuses this violation.
    pub(super) fn matches(&self, entry: &Entry, violation: &Violation, source: Source<'_>) -> bool {
        let is_same = entry.signature.matches(violation);
        let is_expectation = violation.check == names::EXPECTATION;
        match source {
            Source::Seed(_) => is_same,
            Source::Scenario(name) => is_same && (!is_expectation || entry.scenarios.contains(name)),
            Source::Question(name, case) if !self.has_other_questions() => {
                is_same && self.lists(entry, name, case)
            }
            // The signature of an expectation is its step, which the update may have edited.
            Source::Question(name, _) if is_expectation => {
                entry.signature.check == violation.check && entry.questions.contains(name)
            }
            Source::Question(..) => is_same,
        }
    }

    /// Returns `true` if an entry applies to this case of a question. With two bugs, a case shows only one of them,
    /// so it is enough that any entry has the case.
    pub(super) fn lists(&self, entry: &Entry, question: &str, case: Option<&str>) -> bool {
        let is_meant = |(name, listed): &Case| name == question && Some(listed.as_str()) == case;
        let has_case =
            !entry.has_cases_of(question) || self.entries.iter().flat_map(|it| &it.cases).any(is_meant);
        entry.questions.contains(question) && has_case
    }

    /// Returns the text of the file, after reading it back.
    ///
    /// # Errors
    /// Returns the reason if that text cannot be read, or says anything else than this.
    pub(super) fn checked_text(&self) -> Result<String, String> {
        let text = self.to_text();
        let refusal =
            |problem: &str| format!("the new text {problem}, so the file is unchanged. Edit it by hand");
        if MAX_BYTES < text.len() as u64 {
            return Err(refusal(&format!("would be larger than {} MiB", MAX_BYTES >> 20)));
        }
        let read = Self::new(&self.path, Arc::clone(&self.questions)).filled_from("", &text);
        let read = read.map_err(|_| refusal("would be invalid"))?;
        let trailer = |file: &Self| Vec::from_iter(file.trailer.iter().map(|it| it.trim_end().to_owned()));
        let is_same =
            read.has_fields_of(self) && read.header == self.header && trailer(&read) == trailer(self);
        if is_same { Ok(text) } else { Err(refusal("would change an entry or a comment")) }
    }

    /// Returns `true` if two files are the same, apart from the comments outside their entries.
    pub(super) fn has_fields_of(&self, other: &Self) -> bool {
        (&self.exam, &self.entries, &self.tested) == (&other.exam, &other.entries, &other.tested)
    }

    /// Returns the text of the file.
    fn to_text(&self) -> String {
        let mut text = indented("", &self.header) + &format!("KnownFailures(\n    version: {VERSION},\n");
        if let Some(exam) = &self.exam {
            _ = writeln!(text, "    exam: {exam:?},");
        }
        let entries = self.entries.iter().map(Entry::to_text).collect::<String>();
        _ = writeln!(text, "    failures: [\n{entries}    ],");
        // These lists are long, so they follow the part that people edit.
        if !self.tested.is_empty() {
            text += "    tested: {\n";
            for (examiner, list) in &self.tested {
                let fields = indented(&" ".repeat(12), &list.lines());
                _ = writeln!(text, "        {examiner:?}: (\n{fields}        ),");
            }
            text += "    },\n";
        }
        text + ")\n" + &indented("", &self.trailer)
    }
}

/// Reads the text of a file, and returns the text that an update would write. This is for fuzzing.
///
/// # Errors
/// Returns the error message if the text is invalid.
pub fn rewrite_known_failures(source: &str) -> Result<String, String> {
    let fingerprints = BTreeMap::from([("no-write", "0".to_owned())]);
    let questions = Questions { fingerprints, fingerprint: LazyLock::new(|| "0".to_owned()) };
    let file = KnownFile::new(Path::new("known.ron"), questions.into()).filled_from("known.ron", source);
    file.map(|file| file.to_text()).map_err(|error| error.to_string())
}

impl Entry {
    pub(super) fn new(signature: &StableSignature) -> Self {
        Self {
            signature: signature.clone(),
            reason: String::new(),
            questions: BTreeSet::new(),
            cases: BTreeSet::new(),
            scenarios: BTreeSet::new(),
            rates: Vec::new(),
            needs: Vec::new(),
            example: String::new(),
            comments: Vec::new(),
        }
    }

    /// Returns `true` if no narrower entry is needed for a violation with this signature.
    pub(super) fn fits(&self, signature: &StableSignature) -> bool {
        self.signature.covers(signature) && !self.signature.omits_fields_of(signature)
    }

    /// Returns `true` if an update may list this failed question here without accepting a new failure.
    pub(super) fn may_list(&self, question: &str, violation: &Violation) -> bool {
        // Unrelated questions have the same expectations.
        let is_specific = violation.check != names::EXPECTATION;
        self.signature.matches(violation) && (is_specific || self.questions.contains(question))
    }

    pub(super) fn has_tests(&self) -> bool {
        !self.questions.is_empty() || !self.scenarios.is_empty()
    }

    pub(super) fn has_cases_of(&self, question: &str) -> bool {
        self.cases.iter().any(|(name, _)| name == question)
    }

    fn to_text(&self) -> String {
        let StableSignature {
            check,
            rule,
            kind,
            diagnosis,
            at,
            message,
            caller,
            symptom,
            error,
            context,
            after,
            version,
            ..
        } = &self.signature;
        let optional = [
            ("rule", rule),
            ("kind", kind),
            ("diagnosis", diagnosis),
            ("symptom", symptom),
            ("at", at),
            ("caller", caller),
            ("message", message),
            ("error", error),
        ];
        let optional =
            optional.iter().filter_map(|(name, value)| Some(format!(", {name}: {:?}", value.as_ref()?)));
        let optional = optional.chain(context.iter().map(|items| format!(", context: {items:?}")));
        let optional = optional.chain((!after.is_empty()).then(|| format!(", after: {after:?}")));
        let optional = optional.chain(version.map(|version| format!(", version: {version}")));
        let mut fields = vec![
            format!("signature: (check: {check:?}{}),", optional.collect::<String>()),
            format!("reason: {:?},", self.reason),
        ];
        if !self.example.is_empty() {
            fields.push(format!("example: {:?},", self.example));
        }
        if !self.needs.is_empty() {
            fields.push(format!("needs: {:?},", self.needs));
        }
        let rate =
            |Rate { hits, runs, search }: &Rate| format!("(hits: {hits}, runs: {runs}, search: {search:?})");
        let quoted =
            |names: &BTreeSet<String>| names.iter().map(|name| format!("{name:?}")).collect::<Vec<_>>();
        let lists = [
            ("rates", self.rates.iter().map(rate).collect()),
            ("questions", quoted(&self.questions)),
            ("cases", self.cases.iter().map(|case| format!("{case:?}")).collect()),
            ("scenarios", quoted(&self.scenarios)),
        ];
        // One item on each line keeps diffs small.
        for (field, items) in lists {
            if !items.is_empty() {
                fields.push(format!("{field}: ["));
                fields.extend(items.iter().map(|item| format!("    {item},")));
                fields.push("],".to_owned());
            }
        }
        let margin = " ".repeat(8);
        let fields = indented(&" ".repeat(12), &fields);
        format!("{}{margin}(\n{fields}{margin}),\n", indented(&margin, &self.comments))
    }
}

fn indented(margin: &str, lines: &[String]) -> String {
    lines.iter().map(|line| format!("{margin}{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_reads_back_differently_is_refused() {
        let questions =
            Arc::new(Questions { fingerprints: BTreeMap::new(), fingerprint: LazyLock::new(String::new) });
        let with_trailer = |comment: String| KnownFile {
            trailer: vec![comment],
            ..KnownFile::new(Path::new("known.ron"), Arc::clone(&questions))
        };
        assert!(with_trailer("/* a /* b */ */".to_owned()).checked_text().is_ok());
        for (comment, problem) in [
            ("/* a /* b */".to_owned(), "would be invalid"),
            ("/* a */ /* b */".to_owned(), "would change"),
            ("/".repeat(MAX_BYTES as usize), "would be larger"),
        ] {
            assert!(with_trailer(comment).checked_text().unwrap_err().contains(problem), "{problem}");
        }
    }
}
