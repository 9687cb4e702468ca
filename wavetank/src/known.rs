//! Known failures: violations that a user has reviewed and accepted, so that only new ones fail CI.
//!
//! A file lists the [stable signature](StableSignature) of each known failure (`file.rs`). A [`Gate`]
//! holds that file while one command or test runs. It decides which violations are known, counts them
//! for the summary, and updates the file if the user accepts the results (`accept.rs`).
//!
//! A known failure ends its own run, but is not shrunk, explained or counted as a failure.
//!
//! What a signature excuses depends on where the violation occurs:
//!
//! - In a random run or a scenario, the signature is enough.
//! - In a question of the exam, the entry must also list the question. A question that passed before
//!   therefore cannot hide behind the signature of another bug.
//! - A failed expectation of a scenario must be listed too, because many scenarios have the same one.
//!
//! The second rule would break every file when an update of wavetank adds or edits a question. So the
//! file records a fingerprint of the questions. While that differs, the signature is enough there too.

mod file;
mod accept;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
};

use serde::Serialize;
use wavetank_sim::{
    checking::{checks::Violation, names},
    random::{explore::Summary, run::Verdict},
    signature::StableSignature,
};

use crate::{
    files::mistake::Mistake,
    report::{self, Line, Tone},
};
pub use file::rewrite_known_failures;
use file::{Entry, KnownFile};

/// Where a violation occurred.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source<'a> {
    Question(&'a str),
    /// A scenario, by its file name without the extension.
    Scenario(&'a str),
    Seed(u64),
}

/// The questions of the exam in this version of wavetank.
#[derive(Debug)]
pub(crate) struct Questions {
    pub(crate) names: Vec<&'static str>,
    /// Changes if a question is added or removed, or its steps change.
    pub(crate) fingerprint: String,
}

/// Decides which violations are known. The default has no file, and knows none.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    file: Option<KnownFile>,
    /// Whether every violation counts as known, and is added to the file at the end.
    accepts: bool,
    seen: Mutex<Seen>,
}

/// What one command or test has observed.
#[derive(Debug, Default)]
struct Seen {
    failures: BTreeMap<StableSignature, Occurrences>,
    /// The questions that passed.
    clean_questions: BTreeSet<String>,
    clean_scenarios: BTreeSet<String>,
    /// Whether all questions of the exam have run.
    has_whole_exam: bool,
    runs: u64,
}

/// Where one known failure has occurred.
#[derive(Clone, Debug, Default, Serialize)]
struct Occurrences {
    questions: BTreeSet<String>,
    scenarios: BTreeSet<String>,
    seeds: u64,
    first_seed: Option<u64>,
    /// The first line of one violation's message.
    #[serde(skip)]
    example: String,
}

/// One entry of the file, and what became of it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Standing {
    signature: StableSignature,
    reason: String,
    #[serde(flatten)]
    occurrences: Occurrences,
    /// Whether the entry's questions and scenarios no longer fail, and no seed has failed this way.
    is_fixed: bool,
}

impl Gate {
    /// Opens a file of known failures. If the results are to be accepted, the file need not exist.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is invalid.
    pub(crate) fn open(path: &Path, accepts: bool, questions: Questions) -> Result<Self, Mistake> {
        Ok(Self { file: Some(KnownFile::load(path, accepts, questions)?), accepts, seen: Mutex::default() })
    }

    /// Returns `true` if this violation does not count as a failure.
    pub(crate) fn excuses(&self, violation: &Violation, source: Source<'_>) -> bool {
        let Some(file) = &self.file else { return false };
        // After these, none of the other results can be trusted.
        if [names::DETERMINISM, names::UNSUPPORTED].contains(&&*violation.check) {
            return false;
        }
        let signature = StableSignature::of(violation);
        self.accepts || file.entries.iter().any(|entry| file.matches(entry, &signature, source))
    }

    /// Returns `true` if this question is known to fail, in whichever way.
    pub(crate) fn lists_question(&self, name: &str) -> bool {
        self.file.iter().flat_map(|file| &file.entries).any(|entry| entry.questions.contains(name))
    }

    /// Like [`excuses`](Self::excuses), and counts the violation for the summary if it is known.
    pub(crate) fn admits(&self, violation: &Violation, source: Source<'_>) -> bool {
        if !self.excuses(violation, source) {
            return false;
        }
        let mut seen = self.seen();
        let occurrences = seen.failures.entry(StableSignature::of(violation)).or_default();
        if occurrences.example.is_empty() {
            violation.message.lines().next().unwrap_or_default().clone_into(&mut occurrences.example);
        }
        match source {
            Source::Question(name) => _ = occurrences.questions.insert(name.to_owned()),
            Source::Scenario(name) => _ = occurrences.scenarios.insert(name.to_owned()),
            Source::Seed(seed) => {
                occurrences.seeds += 1;
                occurrences.first_seed.get_or_insert(seed);
            }
        }
        true
    }

    /// Records that a question or a scenario has passed.
    pub(crate) fn note_clean(&self, source: Source<'_>) {
        match source {
            Source::Question(name) => _ = self.seen().clean_questions.insert(name.to_owned()),
            Source::Scenario(name) => _ = self.seen().clean_scenarios.insert(name.to_owned()),
            Source::Seed(_) => (),
        }
    }

    /// Records that every question of the exam has run.
    pub(crate) fn note_whole_exam(&self) {
        self.seen().has_whole_exam = true;
    }

    /// Moves the known failures of these runs from `failed` to `known`, and counts them. Call this once for
    /// each run.
    pub(crate) fn set_aside(&self, summary: &mut Summary) {
        self.seen().runs += summary.runs();
        retain_new(summary, |violation, source| self.admits(violation, source));
    }

    /// Like [`set_aside`](Self::set_aside), for a copy of a summary that is still growing.
    pub(crate) fn preview(&self, summary: &Summary) -> Summary {
        let Summary { first_seed, passed, known, events, .. } = *summary;
        let failed = summary.failed.clone();
        let inconclusive = summary.inconclusive.clone();
        let mut copy =
            Summary { first_seed, passed, known, events, failed, inconclusive, ..Summary::default() };
        retain_new(&mut copy, |violation, source| self.excuses(violation, source));
        copy
    }

    /// Updates the file if the results are accepted. Returns the summary.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub(crate) fn finish(&self) -> Result<Conclusion, Mistake> {
        let Some(file) = &self.file else { return Ok(Conclusion::default()) };
        let seen = self.seen();
        let change = self.accepts.then(|| accept::update(file, &seen)).transpose()?;
        let standing = |signature: &StableSignature, entry: Option<&Entry>| Standing {
            signature: signature.clone(),
            reason: entry.map(|entry| entry.reason.clone()).unwrap_or_default(),
            occurrences: seen.failures.get(signature).cloned().unwrap_or_default(),
            is_fixed: entry.is_some_and(|entry| seen.shows_fix(entry)),
        };
        let listed = file.entries.iter().map(|entry| standing(&entry.signature, Some(entry)));
        let is_unlisted =
            |seen: &&StableSignature| file.entries.iter().all(|entry| entry.signature != **seen);
        let standings = listed.chain(seen.failures.keys().filter(is_unlisted).map(|new| standing(new, None)));
        let standings = standings.collect::<Vec<_>>();

        let path = file.path.display();
        let mut remarks = Vec::new();
        let ended_early = standings.iter().map(|standing| standing.occurrences.seeds).sum::<u64>();
        if 0 < ended_early {
            let runs = seen.runs;
            let percent = 100 * ended_early / runs.max(ended_early);
            remarks
                .push(format!("known failures ended {ended_early} of {runs} random runs early ({percent}%)"));
        }
        if let Some(change) = change {
            remarks.push(format!("{path}: {change}"));
        } else if standings.iter().any(|standing| standing.is_fixed) {
            remarks
                .push(format!("{path} has entries that are no longer needed: `--accept`, or WAVETANK_ACCEPT=1 in a test, removes them"));
        }
        if !self.accepts && file.has_other_questions() && !seen.clean_questions.is_empty() {
            remarks.push(format!(
                "{path} was accepted for other questions than those of this version, so its entries match any \
                 question: accept again to update it"
            ));
        }
        Ok(Conclusion { standings, remarks })
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn retain_new(summary: &mut Summary, is_known: impl Fn(&Violation, Source<'_>) -> bool) {
    let all = summary.failed.len();
    summary.failed.retain(|outcome| match &outcome.verdict {
        Verdict::Fail(violation) => !is_known(violation, Source::Seed(outcome.seed)),
        Verdict::Pass | Verdict::Inconclusive(_) => true,
    });
    summary.known += (all - summary.failed.len()) as u64;
}

impl Seen {
    /// Returns `true` if all questions and scenarios of an entry have run, and its failure has not
    /// occurred. Passing seeds prove nothing, since a failure may be rare.
    fn shows_fix(&self, entry: &Entry) -> bool {
        let has_tests = !entry.questions.is_empty() || !entry.scenarios.is_empty();
        has_tests
            && entry.questions.is_subset(&self.clean_questions)
            && entry.scenarios.is_subset(&self.clean_scenarios)
            && !self.failures.contains_key(&entry.signature)
    }
}

/// The summary of the known failures of one command or test.
#[derive(Debug, Default)]
pub(crate) struct Conclusion {
    pub(crate) standings: Vec<Standing>,
    pub(crate) remarks: Vec<String>,
}

impl Conclusion {
    /// Returns one line for each known failure, and remarks about the file.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        if !self.standings.is_empty() {
            lines.push(Line::strong("known failures:"));
        }
        lines.extend(self.standings.iter().flat_map(|standing| report::fitting(&standing.line())));
        lines.extend(self.remarks.iter().flat_map(|remark| report::paragraph(remark)));
        lines
    }
}

impl Standing {
    fn line(&self) -> Line {
        let Occurrences { questions, scenarios, seeds, first_seed, .. } = &self.occurrences;
        let count = |number: u64, thing: &str| (0 < number).then(|| report::counted(number, thing));
        let seeds =
            count(*seeds, "seed").zip(*first_seed).map(|(seeds, first)| format!("{seeds} (first: {first})"));
        let places =
            [count(questions.len() as u64, "question"), count(scenarios.len() as u64, "scenario"), seeds];
        let places = places.into_iter().flatten().collect::<Vec<_>>().join(", ");
        let (tone, word, details) = match (self.is_fixed, places.is_empty()) {
            (true, _) => (Tone::Passed, "fixed", "no longer needed"),
            (false, true) => (Tone::Plain, "not seen", "did not occur this time"),
            (false, false) => (Tone::Open, "known", &*places),
        };
        Line::new(tone, format!("  {word:<15}"), format!("{}: {details}", self.signature))
    }
}
