//! Updates a file of known failures with the results of one command or test.
//!
//! Only what has run is changed: `explore` never removes a question, and `exam --only` touches only
//! the questions that it asks. No text that a person wrote is lost: when an entry is removed, its
//! reason and comments are moved to the end of the file. An entry of an earlier version is replaced by the
//! current signatures of its failures, and they keep that text.

use std::{
    collections::BTreeSet,
    env, fmt,
    fs::{self, File},
    path::Path,
    sync::Arc,
    thread,
    time::Duration,
};

use wavetank_process::fs::durable;
use wavetank_sim::{
    checking::{checks::CrashKind, names},
    signature::Signature,
};

use super::{
    file::{Case, Entry, KnownFile},
    rate::Rate,
    seen::{Occurrences, Seen},
};
use crate::{
    files::{
        lock::try_lock,
        mistake::{Mistake, Place, plainly},
        output::OutputKind,
    },
    report,
};

/// The pause between attempts to take the lock, and the number of attempts.
const LOCK_PAUSE: Duration = Duration::from_millis(20);
const LOCK_TRIES: u32 = 250;

/// The maximum number of searches for which an entry keeps a rate. Several tests may share a file.
const MAX_RATES: usize = 16;

/// How many entries an update has added, removed, and brought to the current version.
#[derive(Clone, Debug)]
pub(super) struct Change {
    added: usize,
    /// A sentence about each removed entry.
    pub(super) removed: Vec<String>,
    updated: usize,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { added, updated, .. } = *self;
        write!(f, "{added} added, {} removed", self.removed.len())?;
        if 0 < updated {
            write!(f, ", {updated} updated to the current version")?;
        }
        if 0 < added {
            f.write_str(". Review the new entries, give each a reason, and commit the file")?;
        }
        Ok(())
    }
}

/// Applies what was seen to the file on disk, and returns the file as it is now.
pub(super) fn update(opened: &KnownFile, seen: &Seen) -> Result<(KnownFile, Change), Mistake> {
    let path = &opened.path;
    let unwritable = |reason: String| {
        let title = format!("cannot write {}: {reason}", path.display());
        Mistake::new(&path.display().to_string(), "", Place::whole(""), title, "")
    };
    let _lock = lock(path).map_err(unwritable)?;
    // Another test, or the user, may have changed the file during the runs.
    let before = KnownFile::load(path, true, Arc::clone(&opened.questions))?;
    let mut file = before.clone();
    let change = apply(&mut file, seen);
    // An unchanged file keeps its layout.
    let is_new = fs::read_to_string(path).map_or(true, |text| text.trim().is_empty());
    if is_new || !file.has_fields_of(&before) {
        let text = file.checked_text().map_err(unwritable)?;
        OutputKind::KnownFailures.write(path, &text).map_err(|error| unwritable(plainly(&error)))?;
    }
    Ok((file, change))
}

/// The crash of a client is a bug in the test, and says nothing about the server. Nor does a limit of wavetank.
pub(super) fn is_acceptable(signature: &Signature) -> bool {
    signature.kind.as_deref() != CrashKind::Client.name() && signature.check != names::UNSUPPORTED
}

fn apply(file: &mut KnownFile, seen: &Seen) -> Change {
    let removed = prune(file, seen);
    let updated = update_outdated(&mut file.entries, seen);
    let kept = file.entries.len();
    for (signature, occurrences) in seen.failures.iter().filter(|(signature, _)| is_acceptable(signature)) {
        let position = file.entries.iter().position(|entry| entry.fits(signature)).unwrap_or_else(|| {
            file.entries.push(new_entry(signature, seen, &file.entries));
            file.entries.len() - 1
        });
        if let Some(needs) = seen.needs.get(signature) {
            file.entries[position].needs.clone_from(needs);
        }
        file.entries[position].questions.extend(occurrences.questions.iter().cloned());
        file.entries[position].cases.extend(occurrences.cases.iter().cloned());
        for scenario in &occurrences.scenarios {
            // Its name alone would also excuse the scenarios of other folders.
            file.entries[position].scenarios.remove(&scenario.name);
            file.entries[position].scenarios.insert(scenario.path.clone());
        }
    }

    if seen.can_record_rates() {
        for entry in &mut file.entries {
            record_rate(entry, seen.rate(&entry.signature));
        }
    }

    // Only a complete exam replaces the fingerprint. After a partial one, the entries for the other
    // questions may still date from an earlier version.
    let has_questions = file.entries.iter().any(|entry| !entry.questions.is_empty());
    if seen.has_whole_exam || (file.exam.is_none() && has_questions) {
        file.exam = Some(String::clone(&file.questions.fingerprint));
    }
    update_warnings(file, seen);
    update_tested(file, seen);
    Change { added: file.entries.len() - kept, removed, updated }
}

/// Removes the questions, cases and scenarios that no longer fail, and the entries that only they have needed.
/// Returns a sentence about each of those entries.
fn prune(file: &mut KnownFile, seen: &Seen) -> Vec<String> {
    let mut removed = Vec::new();
    // What this Raft passes says nothing about the Rafts of other tests.
    let kept = file.failed_by_others(&seen.examiner);
    for mut entry in std::mem::take(&mut file.entries) {
        let had_tests = entry.has_tests();
        if seen.has_whole_exam {
            entry.questions.retain(|name| file.questions.has(name));
        }
        let is_fixed = seen.shows_fix(&entry) && entry.questions.is_disjoint(&kept);
        entry.questions.retain(|name| kept.contains(name) || !seen.has_stopped_failing(name));
        prune_cases(&mut entry, seen, &kept);
        entry.scenarios.retain(|item| !seen.is_clean_scenario(item));

        // A question that is not reached proves no fix, so random runs may still need the entry.
        let is_unused = had_tests && !entry.has_tests() && !seen.has_hits(&entry);
        if !is_fixed && !is_unused {
            file.entries.push(entry);
            continue;
        }
        let Entry { signature, reason, comments, .. } = entry;
        let why = if is_fixed { "it no longer fails" } else { "its questions are no longer reached" };
        let with_reason =
            if reason.is_empty() { String::new() } else { format!(". Its reason was: {reason}") };
        removed.push(format!("removed {signature}, because {why}{with_reason}"));
        file.trailer.extend(comments);
        file.trailer
            .extend(reason.lines().map(|line| format!("// No longer needed ({}): {line}", signature.check)));
    }
    removed
}

/// Adds the warnings that have occurred, and removes those whose question or scenario has run without them.
fn update_warnings(file: &mut KnownFile, seen: &Seen) {
    for (warning, comments) in std::mem::take(&mut file.warnings) {
        let is_unknown = warning.question.as_ref().is_some_and(|name| !file.questions.has(name));
        if seen.warnings.shows_fix(&warning) || is_unknown && seen.has_whole_exam {
            file.trailer.extend(comments);
        } else {
            file.warnings.insert(warning, comments);
        }
    }
    seen.warnings.add_to(&mut file.warnings);
}

/// Adds what the exam has gained to its list, removes what it has lost, and records which questions fail.
fn update_tested(file: &mut KnownFile, seen: &Seen) {
    let Some(difference) = seen.difference.as_ref().filter(|_| seen.has_question) else { return };
    let list = file.tested.entry(seen.examiner.clone()).or_default();
    list.add_gains(difference, &file.questions);
    if !seen.refuses_losses {
        list.remove_losses(difference);
    }
    if seen.has_whole_exam {
        list.failing.get_or_insert_default();
    }
    if let Some(failing) = &mut list.failing {
        failing.retain(|name| file.questions.has(name) && !seen.has_stopped_failing(name));
        failing.extend(seen.failures.values().flat_map(|occurrences| occurrences.questions.iter().cloned()));
    }
}

/// Removes the cases that have passed or are not reached, unless their question is `kept`. A question goes with its
/// last case, or the entry would match all the others.
fn prune_cases(entry: &mut Entry, seen: &Seen, kept: &BTreeSet<String>) {
    let before = entry.clone();
    entry.cases.retain(|(question, _)| entry.questions.contains(question));
    let has_stopped_failing =
        |case: &Case| seen.clean_cases.contains(case) || seen.unreached_cases.contains(case);
    entry.cases.retain(|case @ (question, _)| kept.contains(question) || !has_stopped_failing(case));
    for name in &before.questions {
        if before.has_cases_of(name) && !entry.has_cases_of(name) {
            entry.questions.remove(name);
        }
    }
}

/// Replaces each outdated entry that has matched by current ones, in its place. Returns the number of those entries.
fn update_outdated(entries: &mut Vec<Entry>, seen: &Seen) -> usize {
    let updatable = Vec::from_iter(entries.iter().filter(|entry| can_be_updated(entry, seen)).cloned());
    for Entry { signature, .. } in &updatable {
        let Some(position) = entries.iter().position(|entry| entry.signature == *signature) else { continue };
        let outdated = entries.remove(position);
        let mut end = position;
        let mut heir = None;
        for (failure, _) in seen.covered_by(&outdated.signature) {
            let signature = outdated.signature.updated_to(failure);
            let existing = entries.iter().position(|entry| entry.fits(failure));
            let current = existing.unwrap_or_else(|| {
                let example = report::shortened(&seen.failures[failure].example);
                entries.insert(end, Entry { example, ..Entry::new(&signature) });
                end += 1;
                end - 1
            });
            inherit_reason(&mut entries[current], &outdated);
            heir.get_or_insert_with(|| entries[current].signature.clone());
        }
        if let Some(heir) = entries.iter_mut().find(|entry| Some(&entry.signature) == heir.as_ref()) {
            inherit_records(heir, outdated);
        }
    }
    updatable.len()
}

/// A question, a scenario or a seed that has not run may fail with another current signature, and still needs the
/// old entry.
fn can_be_updated(entry: &Entry, seen: &Seen) -> bool {
    let Occurrences { questions, scenarios, .. } = seen.occurrences(&entry.signature);
    // A random run has no expectations, although every entry gets a rate.
    let is_of_seeds =
        entry.signature.check != names::EXPECTATION && (!entry.rates.is_empty() || !entry.has_tests());
    seen.shows_outdated(entry)
        && (!is_of_seeds || 0 < seen.runs)
        && entry.questions.is_subset(&questions)
        && entry.scenarios.iter().all(|item| scenarios.iter().any(|scenario| scenario.is_named_by(item)))
}

fn inherit_reason(heir: &mut Entry, outdated: &Entry) {
    if heir.reason.is_empty() {
        heir.reason.clone_from(&outdated.reason);
    } else if !heir.reason.contains(&outdated.reason) {
        heir.reason = format!("{}; {}", heir.reason, outdated.reason);
    }
}

/// Moves what only one of the current entries takes over. An old rate is an upper bound for each of them.
fn inherit_records(heir: &mut Entry, outdated: Entry) {
    heir.comments.extend(outdated.comments);
    if heir.rates.is_empty() {
        heir.rates = outdated.rates;
    }
    if heir.needs.is_empty() {
        heir.needs = outdated.needs;
    }
}

/// Returns the entry for a new signature. It takes over the reason of a broader entry, or of an outdated one that
/// may have been written for it.
fn new_entry(signature: &Signature, seen: &Seen, entries: &[Entry]) -> Entry {
    let broader = entries.iter().find(|entry| seen.applies(&entry.signature, signature));
    let is_similar = |entry: &&Entry| {
        let has_message = entry.signature.message.is_some();
        has_message && entry.signature.is_outdated(signature) && entry.signature.resembles(signature)
    };
    let source = broader.or_else(|| entries.iter().find(is_similar));
    Entry {
        reason: source.map(|entry| entry.reason.clone()).unwrap_or_default(),
        example: report::shortened(&seen.failures[signature].example),
        ..Entry::new(signature)
    }
}

fn record_rate(entry: &mut Entry, rate: Rate) {
    // A few seeds must not replace a better measurement, unless they contradict it.
    let is_better = |old: &Rate| rate.runs < old.runs && !rate.exceeds(old, 1) && !old.exceeds(&rate, 1);
    if entry.rates.iter().any(|old| old.search == rate.search && is_better(old)) {
        return;
    }
    entry.rates.retain(|old| old.search != rate.search);
    entry.rates.push(rate);
    entry.rates.drain(..entry.rates.len().saturating_sub(MAX_RATES));
}

/// Keeps other tests from updating the same file. The folder is locked, because an update replaces the file.
#[expect(clippy::disallowed_methods, reason = "this waits for another process, outside any run")]
fn lock(file: &Path) -> Result<File, String> {
    let folder = if cfg!(windows) {
        // It cannot lock a folder, so one file stands for all of them.
        File::create(env::temp_dir().join("wavetank-known-failures.lock"))
    } else {
        File::open(durable::folder_of(file))
    };
    let folder = folder.map_err(|error| plainly(&error))?;
    for _ in 0..LOCK_TRIES {
        if try_lock(&folder) {
            return Ok(folder);
        }
        thread::sleep(LOCK_PAUSE);
    }
    Err("another process keeps its folder locked. Try again when that has ended".to_owned())
}
