//! Reads and writes the file of known failures.
//!
//! ```text
//! KnownFailures(
//!     version: 7,
//!     exam: "5be1a9c07d3f4e21",
//!     failures: [
//!         (
//!             signature: (check: "FreshAnswers", rule: "answer-confirmed"),
//!             reason: "https://example.org/issues/12",
//!             questions: ["read-confirmed-by-old-reply"],
//!             cases: [("read-confirmed-by-old-reply", "the first case")],
//!         ),
//!     ],
//!     warnings: [
//!         (rule: "answer-prompt", question: "read-forwarded-twice-is-lost"),
//!     ],
//!     tested: {
//!         "wavetank exam": (
//!             grading: 1,
//!             features: ["snapshots"],
//!             questions: {"no-election": "3fa2c1d0"},
//!             failing: ["read-confirmed-by-old-reply"],
//!         ),
//!     },
//! )
//! ```
//!
//! People edit this file, so every comment is kept when it is written again. A comment within an
//! entry, a warning or a list, above it or at the end of its last line stays with it. The file names no program.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::{Arc, LazyLock},
};

use ron::value::RawValue;
use serde::{Deserialize, de::DeserializeOwned};
use wavetank_sim::{
    checking::{
        checks::{FailureCause, Violation},
        invariants,
    },
    script::language,
    signature::Signature,
};

use super::{
    Questions, Source, comments::Comments, rate::Rate, tested::TestedList, unique, warnings::WarningList,
};
use crate::files::{
    io,
    mistake::{Mistake, Place},
};

/// Version 1 has no rates, needs or narrowing fields, version 2 no contexts, the signatures of version 3
/// name no version, version 4 has no cases, version 5 does not list what was tested, and version 6 has no warnings
/// and no folders of scenarios. All are read in the same way.
const VERSION: u64 = 7;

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
    pub(super) warnings: WarningList,
    /// What each command or test has tested when its exam was accepted.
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
    pub(super) signature: Signature,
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
    #[serde(borrow, default)]
    warnings: Vec<&'s RawValue>,
    #[serde(borrow, default, deserialize_with = "unique::map")]
    tested: BTreeMap<String, &'s RawValue>,
}

impl KnownFile {
    fn new(path: &Path, questions: Arc<Questions>) -> Self {
        let header = HEADER.map(str::to_owned).to_vec();
        Self {
            path: path.to_owned(),
            exam: None,
            entries: Vec::new(),
            warnings: WarningList::new(),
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
        let Fields { exam, failures, warnings, tested, .. } =
            language().from_str(source).map_err(|error| syntax(whole, error))?;
        self.exam = exam;

        let place_of = |raw: &&RawValue| Place::of(source, raw.get_ron()).0;
        let mut comments = Comments::of(source);
        let mut signatures = BTreeSet::new();
        let places = Vec::from_iter(failures.iter().map(place_of));
        for (&place, comments) in places.iter().zip(comments.take_for("failures", &places)) {
            let entry: Entry = read_item(name, source, place)?;
            let repeated = !signatures.insert(entry.signature.clone());
            let repeated = repeated
                .then(|| ("signature", "an earlier entry has this signature: merge the two".to_owned()));
            if let Some((word, label)) = repeated.or_else(|| self.invalid_word(&entry)) {
                return Err(Mistake::new(name, source, Place::find(source, place, word), TITLE, label));
            }
            self.entries.push(Entry { comments, ..entry });
        }

        let places = Vec::from_iter(warnings.iter().map(place_of));
        for (&place, comments) in places.iter().zip(comments.take_for("warnings", &places)) {
            self.warnings.entry(read_item(name, source, place)?).or_default().extend(comments);
        }

        let mut lists = Vec::from_iter(tested.into_iter().map(|(examiner, raw)| (examiner, place_of(&raw))));
        lists.sort_by_key(|(_, place)| place.start);
        let places = Vec::from_iter(lists.iter().map(|(_, place)| *place));
        for ((examiner, place), comments) in lists.into_iter().zip(comments.take_for("tested", &places)) {
            let mut list: TestedList = read_item(name, source, place)?;
            list.comments = comments;
            self.tested.insert(examiner, list);
        }
        (self.header, self.trailer) = comments.split_at("failures");
        Ok(self)
    }

    /// Returns a word at which an entry is invalid, and a label for it.
    fn invalid_word<'e>(&self, entry: &'e Entry) -> Option<(&'e str, String)> {
        if let Some(rule) = &entry.signature.rule
            && invariants::find(rule).is_err()
        {
            return Some((rule, "there is no such rule: correct it, or remove the entry".to_owned()));
        }
        if entry.signature.version.is_some_and(|version| version != Signature::VERSION) {
            let current = Signature::VERSION;
            return Some((
                "version",
                format!("a signature has `version: {current}`, or none: accept its failure again"),
            ));
        }
        if !entry.rates.iter().all(Rate::is_valid) {
            return Some(("rates", "a rate needs at least one run, and no more hits than runs".to_owned()));
        }
        let mut searches = BTreeSet::new();
        if !entry.rates.iter().all(|rate| searches.insert(&rate.search)) {
            return Some(("rates", "two rates have the same `search`: remove one of them".to_owned()));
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
        let is_expectation = matches!(violation.cause, FailureCause::Step(_));
        match source {
            Source::Seed(_) => is_same,
            Source::Scenario(scenario) => {
                let is_open = entry.scenarios.is_empty() && !is_expectation;
                is_same && (is_open || scenario.is_in(&entry.scenarios))
            }
            // Each case has its own gate, so no summary could make a doubtful stall inconclusive.
            Source::Property(_) => entry.may_list(violation, source) && entry.has_diagnosis_of(violation),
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

    /// Returns the questions that have failed in the accepted exams of the other tests that share this file.
    pub(super) fn failed_by_others(&self, examiner: &str) -> BTreeSet<String> {
        let others = self.tested.iter().filter(|(name, _)| *name != examiner);
        others.flat_map(|(_, list)| list.failing.iter().flatten().cloned()).collect()
    }

    /// Returns `true` if the entries list this question for another test, and not for this one.
    pub(super) fn only_others_fail(&self, question: &str, examiner: &str) -> bool {
        let own_failures = self.tested.get(examiner).and_then(|list| list.failing.as_ref());
        own_failures.is_some_and(|own| !own.contains(question))
            && self.failed_by_others(examiner).contains(question)
            && !self.has_other_questions()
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
        (&self.exam, &self.entries) == (&other.exam, &other.entries)
            && (&self.warnings, &self.tested) == (&other.warnings, &other.tested)
    }

    /// Returns the text of the file.
    fn to_text(&self) -> String {
        let mut text = indented("", &self.header) + &format!("KnownFailures(\n    version: {VERSION},\n");
        if let Some(exam) = &self.exam {
            _ = writeln!(text, "    exam: {exam:?},");
        }
        let entries = self.entries.iter().map(Entry::to_text).collect::<String>();
        _ = writeln!(text, "    failures: [\n{entries}    ],");
        let margin = " ".repeat(8);
        if !self.warnings.is_empty() {
            text += "    warnings: [\n";
            for (warning, comments) in &self.warnings {
                _ = writeln!(text, "{}{margin}{}", indented(&margin, comments), warning.to_text());
            }
            text += "    ],\n";
        }
        // These lists are long, so they follow the part that people edit.
        if !self.tested.is_empty() {
            text += "    tested: {\n";
            for (examiner, list) in &self.tested {
                let fields = indented(&" ".repeat(12), &list.lines());
                text += &indented(&margin, &list.comments);
                _ = writeln!(text, "{margin}{examiner:?}: (\n{fields}{margin}),");
            }
            text += "    },\n";
        }
        text + ")\n" + &indented("", &self.trailer)
    }
}

/// Reads the item at a place in the file with this name and source.
fn read_item<Item: DeserializeOwned>(name: &str, source: &str, place: Place) -> Result<Item, Mistake> {
    language()
        .from_str(place.text(source))
        .map_err(|error| Mistake::syntax(name, source, place, TITLE, &error))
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
    pub(super) fn new(signature: &Signature) -> Self {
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
    pub(super) fn fits(&self, signature: &Signature) -> bool {
        self.signature.covers(signature) && !self.signature.omits_fields_of(signature)
    }

    /// Returns `true` if an update may list this failed question or scenario here without accepting a new failure.
    pub(super) fn may_list(&self, violation: &Violation, source: Source<'_>) -> bool {
        let is_listed = match source {
            Source::Question(name, _) => self.questions.contains(name),
            Source::Scenario(scenario) => scenario.is_in(&self.scenarios),
            Source::Property(test) => self.scenarios.contains(test),
            Source::Seed(_) => true,
        };
        // Unrelated questions and scenarios have the same expectations.
        let is_specific = !matches!(violation.cause, FailureCause::Step(_));
        self.signature.matches(violation) && (is_specific || is_listed)
    }

    /// Returns `true` if this entry and a violation have the same diagnosis, or neither names one.
    pub(super) fn has_diagnosis_of(&self, violation: &Violation) -> bool {
        self.signature.diagnosis.as_deref().filter(|name| !name.is_empty())
            == violation.cause.diagnosis().name()
    }

    pub(super) fn has_tests(&self) -> bool {
        !self.questions.is_empty() || !self.scenarios.is_empty()
    }

    pub(super) fn has_cases_of(&self, question: &str) -> bool {
        self.cases.iter().any(|(name, _)| name == question)
    }

    fn to_text(&self) -> String {
        let Signature {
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
