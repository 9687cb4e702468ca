//! Compares what was seen with the file of known failures, and describes the result.

use std::collections::BTreeSet;

use serde::Serialize;
use wavetank_sim::{checking::names, signature::Signature};

use super::{
    accept::Change,
    file::{Entry, KnownFile},
    is_enabled, needs,
    seen::{Absorbed, Occurrences, Seen},
    tested::Difference,
    warnings::Location,
};
use crate::{
    evidence::{Evidence, Lack, Reason, Topic, Weight},
    report::{self, Line, Tone},
};

const ACCEPT: &str = "`--accept`, or WAVETANK_ACCEPT=1 in a test,";

/// The environment variable that turns the warning about a missing rate into an [`Objection`].
const REQUIRE_RATES: &str = "WAVETANK_REQUIRE_RATES";

/// The most distinct failures that are printed for one entry.
const SHOWN_ABSORBED: usize = 8;

/// The most places that are named for a new warning.
const SHOWN_PLACES: usize = 5;

/// Why runs do not pass although all their failures are known. Each has the text for the user.
#[derive(Clone, Debug)]
pub(crate) enum Objection {
    /// The result is a failure.
    TooFrequent(String),
    /// Known failures have left nothing tested, the exam tests less than when it was accepted, or the file says
    /// too little to tell known failures from new ones.
    Inconclusive(String),
}

impl Objection {
    pub(super) fn of(file: &KnownFile, seen: &Seen, accepts: bool) -> Option<Self> {
        if seen.has_tested_nothing() {
            let Seen { unserved, runs, .. } = seen;
            let unchanged = if accepts { ", and the file was not updated" } else { "" };
            return Some(Self::Inconclusive(format!(
                "known failures ended {unserved} of {runs} runs before their first successful operation, so \
                 almost nothing was tested{unchanged}. Run without the file of known failures to see the cause"
            )));
        }
        let increases = file.entries.iter().filter(|entry| !accepts && has_own_rate(entry, seen));
        let increases = increases.filter_map(|entry| increase(entry, file, seen)).collect::<Vec<_>>();
        if !increases.is_empty() {
            return Some(Self::TooFrequent(format!(
                "{}. A new bug may have the same signature: run without the file of known failures to see a \
                 report. If the increase is expected, {ACCEPT} records it",
                increases.join("; ")
            )));
        }
        if seen.is_comparison_interrupted {
            let path = file.path.display();
            let reason = format!("the exam ended before it was compared with {path}. Run it again");
            return Some(Self::Inconclusive(reason));
        }
        if accepts {
            return losses(file, seen).filter(|_| seen.refuses_losses).map(Self::Inconclusive);
        }
        let required_rates = || {
            missing_rates(file, seen, &format!("and {REQUIRE_RATES} is set"))
                .filter(|_| is_enabled(REQUIRE_RATES))
        };
        let reason = losses(file, seen).or_else(required_rates).or_else(|| possible_increase(file, seen));
        let unlisted = [unlisted_stalls, unlisted_questions, unlisted_scenarios, ambiguous_scenarios];
        reason.or_else(|| unlisted.iter().find_map(|describe| describe(file, seen))).map(Self::Inconclusive)
    }

    #[cfg(feature = "cli")]
    pub(crate) fn text(&self) -> &str {
        let (Self::TooFrequent(text) | Self::Inconclusive(text)) = self;
        text
    }
}

fn losses(file: &KnownFile, seen: &Seen) -> Option<String> {
    let losses = seen.difference.as_ref()?.losses()?;
    Some(format!(
        "the exam tests less than when {} was accepted. It has lost {losses}. Find the change that caused this. \
         If the loss is intended, {ACCEPT} records it",
        file.path.display()
    ))
}

/// Points out that a loss may go unnoticed, because the list of what was tested is missing, out of date or incomplete.
fn unguarded_losses(file: &KnownFile, seen: &Seen) -> Option<String> {
    let problem = match file.tested.get(&seen.examiner) {
        None => "does not list what this exam tests".to_owned(),
        Some(list) if *list != list.comparable(&file.questions) => {
            "lists what another version of the exam has tested".to_owned()
        }
        Some(_) => {
            let gain = seen.difference.as_ref()?.first_gain()?;
            format!("does not list all that this exam tests, such as {gain}")
        }
    };
    let path = file.path.display();
    Some(format!("{path} {problem}, so a lost feature or question may go unnoticed: {ACCEPT} updates it"))
}

/// Describes the warnings that the file does not list, with one text for each rule.
fn unlisted_warnings(file: &KnownFile, seen: &Seen) -> Vec<String> {
    let describe = |(rule, places): (&str, Vec<Location>)| {
        let mut named = Vec::from_iter(places.iter().take(SHOWN_PLACES).map(Location::to_string));
        if let more @ 1.. = places.len() - named.len() {
            named.push(format!("and {more} more"));
        }
        format!("the rule {rule} is broken in {}", named.join(", "))
    };
    seen.warnings.missing_from(&file.warnings).into_iter().map(describe).collect()
}

fn has_own_rate(entry: &Entry, seen: &Seen) -> bool {
    entry.rates.iter().any(|rate| rate.search == seen.search)
}

/// Describes the increase if a failure has become far more frequent. The baseline is the rate
/// recorded for this search, or the newest rate if there is none.
fn increase(entry: &Entry, file: &KnownFile, seen: &Seen) -> Option<String> {
    let recorded = entry.rates.iter().find(|rate| rate.search == seen.search).or(entry.rates.last())?;
    let now = seen.rate(&entry.signature);
    (seen.has_sample() && now.exceeds(recorded, file.entries.len())).then(|| {
        format!(
            "the known failure {} has become far more frequent: {} of {} runs, compared with {} of {} when it \
             was accepted",
            entry.signature, now.hits, now.runs, recorded.hits, recorded.runs
        )
    })
}

/// Describes an increase over the rate of another search. A new bug may be its cause, or the other settings.
fn possible_increase(file: &KnownFile, seen: &Seen) -> Option<String> {
    let increase = unguarded(file, seen).into_iter().find_map(|entry| increase(entry, file, seen))?;
    Some(format!(
        "{increase}. That rate is from other settings or another version of wavetank, so this may or may not be \
         a new bug. Run this search on code that you trust: there, {ACCEPT} records its rates"
    ))
}

/// Describes a stall that has only matched entries without its diagnosis.
fn unlisted_stalls(file: &KnownFile, seen: &Seen) -> Option<String> {
    let stall = seen.unlisted_stalls.first()?;
    Some(format!(
        "{} has an entry for stalls like {stall}, but it does not name that diagnosis, so the cause may be a new bug. \
         Run without the file of known failures to see a report. If it is the known bug, {ACCEPT} records its diagnosis",
        file.path.display()
    ))
}

/// Describes the scenarios that have failed with the signature of an entry that lists none.
fn unlisted_scenarios(file: &KnownFile, seen: &Seen) -> Option<String> {
    let first = seen.unlisted_scenarios.first()?;
    Some(format!(
        "{} lacks {} with known signatures, such as {first}. A new bug may be the cause. Run without the file of known \
         failures to see a report. If it is the known bug, {ACCEPT} lists the scenario",
        file.path.display(),
        report::counted(seen.unlisted_scenarios.len() as u64, "failing scenario")
    ))
}

/// Describes a failing scenario that its entry lists only by a name, if another scenario has that name too.
fn ambiguous_scenarios(file: &KnownFile, seen: &Seen) -> Option<String> {
    seen.listed_without_folder.iter().find_map(|failed| {
        let other = seen.played_scenarios.iter().find(|other| other.name == failed.name && *other != failed)?;
        Some(format!(
            "{} lists a scenario without its folder, and may mean {other} instead of {failed}. Run without the file \
             of known failures to see a report. If it is the known bug, {ACCEPT} records the folder",
            file.path.display()
        ))
    })
}

/// Points out that an entry also excuses scenarios that have not run here.
fn missing_folders(file: &KnownFile, seen: &Seen) -> Option<String> {
    let first = seen.listed_without_folder.first()?;
    Some(format!(
        "{} lists the scenario {} without its folder, so it may have been accepted for another file with that name: \
         {ACCEPT} records the folder",
        file.path.display(),
        first.name
    ))
}

/// Describes the questions that have failed with a known signature, but that the file does not list.
fn unlisted_questions(file: &KnownFile, seen: &Seen) -> Option<String> {
    let mut unlisted = BTreeSet::new();
    for (signature, Occurrences { questions, cases, .. }) in &seen.failures {
        // The signature of an expectation is its step, which an update may have edited.
        let is_expectation = |signature: &Signature| signature.check == names::EXPECTATION;
        let is_alike = |entry: &&Entry| {
            seen.applies(&entry.signature, signature)
                || is_expectation(signature) && is_expectation(&entry.signature)
        };
        let alike = || file.entries.iter().filter(is_alike);
        unlisted
            .extend(questions.iter().filter(|name| !alike().any(|entry| entry.questions.contains(*name))));
        let new_cases =
            cases.iter().filter(|(name, case)| !alike().any(|entry| file.lists(entry, name, Some(case))));
        unlisted.extend(new_cases.map(|(name, _)| name));
    }
    let first = unlisted.first()?;
    Some(format!(
        "{} was accepted for another version of the exam, and lacks {} with known signatures, such as {first}. A \
         new bug may be the cause. Run the exam on code that you trust: there, {ACCEPT} updates the file",
        file.path.display(),
        report::counted(unlisted.len() as u64, "failing question")
    ))
}

/// One entry of the file, and what became of it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct EntryStatus {
    signature: Signature,
    reason: String,
    #[serde(flatten)]
    occurrences: Occurrences,
    /// Whether the entry's questions and scenarios no longer fail, and no seed has failed this way.
    is_fixed: bool,
    /// Whether it is outdated, or the signature of a failure that it has absorbed says more than its own.
    is_broad: bool,
    absorbed: Vec<Absorbed>,
}

/// The summary of the known failures of one command or test.
#[derive(Debug, Default)]
pub(crate) struct Conclusion {
    pub(crate) entries: Vec<EntryStatus>,
    pub(crate) remarks: Vec<String>,
    pub(crate) warnings: Vec<String>,
    pub(crate) objection: Option<Objection>,
}

impl Conclusion {
    /// `update` is the new file, if the results were accepted.
    pub(super) fn of(
        opened: &KnownFile,
        seen: &Seen,
        update: Option<(KnownFile, Change)>,
        accepts: bool,
    ) -> Self {
        let (updated, change) = update.unzip();
        let file = updated.as_ref().unwrap_or(opened);
        let entries = statuses(opened, seen, accepts);
        let path = file.path.display();

        let mut warnings = Vec::from_iter(file.entries.iter().filter_map(|entry| breadth(entry, file, seen)));
        let mut remarks = Vec::from_iter(went_on(seen).into_iter().chain(ended_early(seen)));
        remarks.extend(file.entries.iter().filter_map(|entry| how_to_avoid(entry, seen)));
        remarks.extend(near_misses(file, seen));
        let new_warnings = unlisted_warnings(opened, seen);
        if change.is_some() {
            remarks.extend(new_warnings.iter().map(|warning| format!("accepted a warning: {warning}")));
        } else {
            warnings.extend(new_warnings.iter().map(|warning| {
                format!("this may be new, since {path} does not list it: {warning}. If that is expected, {ACCEPT} lists it")
            }));
        }
        if let Some(change) = change {
            remarks.push(format!("{path}: {change}"));
            remarks.extend(change.removed);
            let losses =
                seen.difference.as_ref().and_then(Difference::losses).filter(|_| !seen.refuses_losses);
            remarks.extend(losses.map(|losses| format!("accepted the loss of {losses}")));
            remarks.extend(seen.unaccepted.iter().map(|new| format!("new, and not accepted: {new}")));
        } else if entries.iter().any(|entry| entry.is_fixed) {
            remarks.push(format!("{path} has entries that are no longer needed: {ACCEPT} removes them"));
        }
        if !accepts && seen.has_question && file.has_other_questions() {
            remarks.push(format!(
                "{path} was accepted for other questions than those of this version: accept again, with the \
                 whole exam, to update it"
            ));
        }
        warnings.extend(unguarded_losses(file, seen).filter(|_| !accepts && seen.has_question));
        warnings.extend(missing_folders(file, seen).filter(|_| !accepts));
        warnings.extend(unguarded_rates(file, seen).filter(|_| !accepts));
        Self { entries, remarks, warnings, objection: Objection::of(file, seen, accepts) }
    }

    /// Adds the objection to the record that decides the job's verdict.
    pub(crate) fn record_in(&self, evidence: &mut Evidence) {
        let lack = match &self.objection {
            Some(Objection::TooFrequent(reason)) => Lack::new(Weight::Failure, reason),
            Some(Objection::Inconclusive(reason)) => Lack::doubt(reason),
            None => return,
        };
        evidence.lacks(Topic::KnownFailure, "file", Reason::Other, lack);
    }

    /// Returns each entry with what it has absorbed, and remarks about the file.
    pub(crate) fn lines(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        if !self.entries.is_empty() {
            lines.push(Line::strong("known failures:"));
        }
        for entry in &self.entries {
            lines.extend([entry.line()].iter().chain(&entry.absorbed_lines()).flat_map(report::fitting));
        }
        lines.extend(self.remarks.iter().flat_map(|remark| report::paragraph(remark)));
        lines.extend(self.warnings.iter().flat_map(|warning| report::warning(warning)));
        lines
    }
}

/// Lists the entries of the file, and then the failures that it does not have yet.
fn statuses(file: &KnownFile, seen: &Seen, accepts: bool) -> Vec<EntryStatus> {
    let has = |entry: &Entry, signature| {
        if accepts { entry.fits(signature) } else { seen.applies(&entry.signature, signature) }
    };
    let unlisted = seen.failures.keys().filter(|new| !file.entries.iter().any(|entry| has(entry, new)));
    let unlisted = Vec::from_iter(unlisted.map(Entry::new));
    let failed_by_others = file.failed_by_others(&seen.examiner);
    let status = |entry: &Entry| EntryStatus {
        signature: entry.signature.clone(),
        reason: entry.reason.clone(),
        occurrences: seen.occurrences(&entry.signature),
        is_fixed: seen.shows_fix(entry) && entry.questions.is_disjoint(&failed_by_others),
        is_broad: is_broad(entry, seen),
        absorbed: seen.absorbed_by(&entry.signature),
    };
    file.entries.iter().chain(&unlisted).map(status).collect()
}

fn went_on(Seen { continued, runs, .. }: &Seen) -> Option<String> {
    (0 < *continued).then(|| format!("{continued} of {runs} random runs went on after a known failure"))
}

fn ended_early(Seen { failures, runs, .. }: &Seen) -> Option<String> {
    let ended = failures.values().map(|occurrences| occurrences.ended).sum::<u64>();
    (0 < ended).then(|| {
        format!("known failures ended {ended} of {runs} random runs early ({}%)", 100 * ended / runs)
    })
}

fn how_to_avoid(entry: &Entry, seen: &Seen) -> Option<String> {
    let hits = seen.occurrences(&entry.signature).ended;
    (!entry.needs.is_empty() && needs::ends_many(hits, seen.runs)).then(|| {
        format!(
            "{} needs {}: to get past it, also run with `--without {}`, or turn that off in a FaultModel",
            entry.signature,
            entry.needs.join(" or "),
            entry.needs.join(",")
        )
    })
}

fn is_broad(entry: &Entry, seen: &Seen) -> bool {
    seen.covered_by(&entry.signature).iter().any(|(signature, _)| !entry.fits(signature))
}

/// Warns of an entry that is outdated or covers more than was seen, and says how to narrow it.
fn breadth(entry: &Entry, file: &KnownFile, seen: &Seen) -> Option<String> {
    if seen.shows_outdated(entry) {
        let condition = if entry.has_tests() { " when its questions and scenarios run" } else { "" };
        return Some(format!(
            "the entry {} is from an earlier version, and may also match other bugs. {ACCEPT} updates it{condition}",
            entry.signature
        ));
    }
    let has_entry = |signature| file.entries.iter().any(|other| other.fits(signature));
    let advice =
        match seen.covered_by(&entry.signature).into_iter().all(|(signature, _)| has_entry(signature)) {
            true => "The file also has narrower entries, so you can delete this one".to_owned(),
            false => format!("{ACCEPT} adds narrower entries"),
        };
    is_broad(entry, seen).then(|| {
        format!(
            "the entry {} is broader than the signatures of its failures, and may also match other bugs. {advice}",
            entry.signature
        )
    })
}

/// Points out the new failures that may be a known bug in other circumstances.
fn near_misses(file: &KnownFile, seen: &Seen) -> Vec<String> {
    let is_near = |new: &&Signature| file.entries.iter().any(|entry| entry.signature.resembles(new));
    let remark = |new| {
        format!(
            "the new failure {new} differs from a known one only in its `caller`, `symptom`, `error` or `context`. \
             If it is the same bug, accept it, or replace what differs with \"*\""
        )
    };
    seen.new_failures.iter().filter(is_near).map(remark).collect()
}

/// Returns the failures that have no recorded rate for this search.
fn unguarded<'a>(file: &'a KnownFile, seen: &Seen) -> Vec<&'a Entry> {
    // An entry without any rate may come only from questions or scenarios.
    let needs_rate = |entry: &Entry| !entry.rates.is_empty() || 0 < seen.occurrences(&entry.signature).seeds;
    let is_unguarded = |entry: &&Entry| seen.has_sample() && needs_rate(entry) && !has_own_rate(entry, seen);
    file.entries.iter().filter(is_unguarded).collect()
}

/// If rates are missing, describes that, with its `consequence` and what to do.
fn missing_rates(file: &KnownFile, seen: &Seen, consequence: &str) -> Option<String> {
    let count = unguarded(file, seen).len() as u64;
    let advice = match seen.can_record_rates() {
        true => format!("{ACCEPT} records the rates"),
        false => "to compare rates, merge only the results of one search by this version".to_owned(),
    };
    (0 < count).then(|| {
        format!(
            "{} has no rate for {} with this version of wavetank and these settings, {consequence}: {advice}",
            file.path.display(),
            report::counted(count, "failure")
        )
    })
}

/// Warns about failures that have no recorded rate for this search.
fn unguarded_rates(file: &KnownFile, seen: &Seen) -> Option<String> {
    // If rates are required, the objection reports this.
    missing_rates(file, seen, "so an increase may go unnoticed").filter(|_| !is_enabled(REQUIRE_RATES))
}

/// An entry as HTML reports and Markdown summaries show it.
#[cfg(feature = "cli")]
#[derive(Serialize)]
pub(crate) struct KnownFailure {
    pub(crate) has_occurred: bool,
    pub(crate) status: Line,
    reason: String,
    example: Option<String>,
    command: Option<String>,
}

impl EntryStatus {
    /// `replay` returns the command for a seed that gets past these rules.
    #[cfg(feature = "cli")]
    pub(crate) fn summary(&self, replay: impl Fn(u64, &[String]) -> String) -> KnownFailure {
        KnownFailure {
            has_occurred: !self.absorbed.is_empty(),
            status: self.line(),
            reason: self.reason.clone(),
            example: self.absorbed.first().map(|absorbed| report::shortened(&absorbed.example)),
            command: self.occurrences.first_seed.map(|seed| replay(seed, &self.signature.after)),
        }
    }

    /// Lists signatures, which show how failures differ. If the entry itself says as much, an example adds more.
    fn absorbed_lines(&self) -> Vec<Line> {
        let line = |text: String| Line::new(Tone::Plain, format!("{:<17}", "    absorbed"), text);
        let describe = |Absorbed { signature, example, seeds }: &Absorbed| {
            let seeds = if 0 < *seeds { report::counted(*seeds, "seed") + ": " } else { String::new() };
            let is_described = self.absorbed.len() == 1 && !self.is_broad;
            line(seeds + &if is_described { report::shortened(example) } else { signature.to_string() })
        };
        let mut lines = Vec::from_iter(self.absorbed.iter().take(SHOWN_ABSORBED).map(describe));
        if let more @ 1.. = self.absorbed.len() - lines.len() {
            lines.push(line(format!("{more} more, which `--json` lists")));
        }
        lines
    }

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
