//! Matches and updates the entries of known failures that earlier versions have written. Elsewhere, only the loader and
//! [`LastOutput`] keep what such entries quote.
//!
//! An entry of file versions 1 to 3 has no `version`. It cannot be converted, because it stores only some words of its failure. Those often come from another
//! line than the one that today's signature quotes. So this module looks for them in the violation, and in the
//! [last output](LastOutput) of a crash. It parses no stacks, and no run depends on it.
//!
//! | entry | it stores | it matches if |
//! |---|---|---|
//! | without a `context` (versions 1 and 2) | the words of one line | the line that those versions quoted has these words |
//! | with a `context` (version 3) | the templates of several lines | each has occurred, and today's signature has no other |
//! | for a stall, without a `diagnosis` | the kind of the final state | the stall has that kind, whatever its diagnosis |
//! | for a service's promise, without a `kind` | the rule | its release could find that kind of violation |
//!
//! Words are compared in both directions, so `log not found` does not match `log file not found`.
//! `quality/logs/entries.jsonl` records what such entries must match.

mod words;

use wavetank_engine::checking::checks::{CrashKind, FailureCause, Violation};
use wavetank_process::{
    LastOutput,
    log_line::{TIMEOUT, level_of, root_cause, template_of},
    logging::Level,
};

use super::{
    Signature,
    entry::{ANY, allows},
    texts,
};
use words::{error_words, identifiers, is_same_template, message_words};

/// How many lines before the error of an exit version 3 has kept.
const LINES_BEFORE_ERROR: usize = 3;

/// A line names a failed assertion if it has all words of one of these groups.
const ASSERTION_WORDS: [&[&str]; 3] = [&["assert", "fail"], &["check failed"], &["what():"]];

/// The kinds of broken promises that earlier releases found in a service's facts, and reported without a kind.
const ONCE_UNNAMED_KINDS: [&str; 14] = [
    "term-not-synced",
    "vote-not-synced",
    "entries-not-synced",
    "snapshot-not-synced",
    "term-not-reported",
    "vote-not-reported",
    "entries-not-reported",
    "snapshot-not-reported",
    "term-lost",
    "vote-lost",
    "entries-lost",
    "snapshot-lost",
    "vote-withdrawn",
    "vote-changed",
];

impl Signature {
    /// Returns `true` if an earlier version has written this entry, and describes such a failure differently.
    pub fn is_outdated(&self, seen: &Self) -> bool {
        let has_texts =
            self.at.is_some() || self.message.is_some() || self.error.is_some() || self.context.is_some();
        let predates_texts = self.version.is_none() && seen.version.is_some() && has_texts;
        let predates_diagnosis = self.diagnosis.is_none() && seen.diagnosis.is_some();
        predates_texts || predates_diagnosis || self.predates_kind_of(seen)
    }

    /// Whether this entry is for the same rule, and from a release in which such a violation had no kind.
    fn predates_kind_of(&self, seen: &Self) -> bool {
        let was_unnamed = seen.kind.as_deref().is_some_and(|kind| ONCE_UNNAMED_KINDS.contains(&kind));
        was_unnamed && self.kind.is_none() && (&self.check, &self.rule) == (&seen.check, &seen.rule)
    }

    /// Returns the entry that replaces this outdated one for a failure. Each `"*"` is deliberate, and stays.
    #[must_use]
    pub fn updated_to(&self, seen: &Self) -> Self {
        let is_any = |own: &Option<String>| own.as_deref() == Some(ANY);
        let updated =
            |own: &Option<String>, seen: &Option<String>| if is_any(own) { own } else { seen }.clone();
        let any = ANY.to_owned();
        let context = match &self.context {
            Some(items) if items.contains(&any) => {
                let kept = seen.context.iter().flatten().filter(|item| items.contains(item));
                Some(kept.cloned().chain([any]).collect())
            }
            // Before there were contexts, the error had all that tells failures with one message apart.
            None if is_any(&self.error) => Some(vec![any]),
            _ => seen.context.clone(),
        };
        Self {
            at: updated(&self.at, &seen.at),
            caller: updated(&self.caller, &seen.caller),
            symptom: updated(&self.symptom, &seen.symptom),
            error: updated(&self.error, &seen.error),
            context,
            after: self.after.clone(),
            ..seen.clone()
        }
    }
}

/// Returns the message of an entry, masked by the rules that have produced `seen`.
pub(super) fn current_message(entry: &Signature, seen: &Signature) -> Option<String> {
    if entry.is_outdated(seen) { entry.message.as_deref().map(template_of) } else { entry.message.clone() }
}

/// Returns `true` if an earlier version would have accepted this violation with this entry.
pub(super) fn matches(entry: &Signature, violation: &Violation) -> bool {
    if entry.diagnosis.is_some() {
        return false;
    }
    let seen = Signature::without_diagnosis(violation);
    if entry.covers(&seen) {
        return true;
    }
    let has_later_fields = entry.version.is_some() || !entry.after.is_empty();
    if has_later_fields || (&entry.check, &entry.rule) != (&seen.check, &seen.rule) {
        return false;
    }
    if entry.predates_kind_of(&seen) {
        return entry.covers(&Signature { kind: None, symptom: None, error: None, ..seen });
    }
    let no_output = LastOutput::default();
    let output = match &violation.cause {
        FailureCause::Crash(crash) => crash.last_output.as_ref().unwrap_or(&no_output),
        _ => &no_output,
    };
    let occurrence = QuotedFailure { violation, seen, output };
    match &entry.context {
        Some(context) => occurrence.has_templates(entry, context),
        None => occurrence.has_words(entry) || occurrence.exceeds_memory_as_in(entry),
    }
}

/// What an entry without a version is compared with.
struct QuotedFailure<'v> {
    violation: &'v Violation,
    seen: Signature,
    /// It is empty unless a program has crashed.
    output: &'v LastOutput,
}

/// The texts from which versions 1 and 2 took `message` and `error`.
struct Quote<'v> {
    message: &'v str,
    error: Option<String>,
}

impl<'v> Quote<'v> {
    fn of_line(line: &'v str) -> Self {
        Self { message: line, error: Some(line.to_owned()) }
    }
}

/// Versions 1 and 2.
impl QuotedFailure<'_> {
    fn has_words(&self, entry: &Signature) -> bool {
        let has_words = |Quote { message, error }: &Quote<'_>| {
            let error = error.as_deref().map(error_words);
            let error = error.or_else(|| texts::empty_error(&self.violation.cause));
            entry.message == message_words(message)
                && (allows(&entry.error, &error) || self.is_timeout(entry))
        };
        self.has_place(entry) && self.has_symptom(entry) && self.quotes(entry).iter().any(has_words)
    }

    /// Returns the texts that such an entry would have for this failure. Version 2 has changed its choice once.
    fn quotes(&self, entry: &Signature) -> Vec<Quote<'_>> {
        let (message, error) = texts::own_words(self.violation);
        let error = self.client_error().or(error);
        let own = Quote { message: message.unwrap_or_default(), error: error.map(str::to_owned) };
        let lines = &self.output.lines;
        let recent = &lines[lines.len().saturating_sub(self.output.recent)..];
        let Some(last) = lines.last().filter(|_| self.is_plain_crash()) else { return vec![own] };

        let [later, earlier] = match &entry.at {
            None if self.output.is_exit_of_service => quotes_of_exit(recent, last),
            None => return vec![Quote::of_line(self.headline().map_or(last, |line| &lines[line]))],
            Some(_) if own.message.starts_with("SIG") => quotes_of_signal(own.message, recent),
            Some(_) => return vec![self.headline().map_or(own, |line| Quote::of_line(&lines[line]))],
        };
        // The later choice came with an empty symptom, so that it does not match the earlier text of another failure.
        if entry.symptom.as_deref() == Some("") { vec![later] } else { vec![later, earlier] }
    }

    /// Returns the position of the last line in which a runtime names an error, unless a Go program has exited after it.
    fn headline(&self) -> Option<usize> {
        let lines = &self.output.lines;
        if lines.iter().any(|line| line.starts_with("os.Exit(")) {
            return None;
        }
        let position = lines.iter().rposition(|line| LastOutput::names_an_error(line))?;
        // Rust prints its message on the next line.
        let is_of_rust = lines[position].contains(" panicked at ") && position + 1 < lines.len();
        Some(position + usize::from(is_of_rust))
    }

    /// Whether a program has ended by itself, and has not exceeded a limit.
    fn is_plain_crash(&self) -> bool {
        matches!(self.violation.cause.crash_kind(), Some(CrashKind::Panicked | CrashKind::Exited))
    }

    fn has_place(&self, entry: &Signature) -> bool {
        let has_kind = entry.kind == self.seen.kind;
        match (CrashKind::named(entry.kind.as_deref()), &entry.at) {
            // These versions did not look for the place of a hang, nor for a stack before most exits of services.
            (CrashKind::Hung, None) => has_kind,
            (CrashKind::Exited, None) if self.output.is_exit_of_service => self.is_plain_crash(),
            (_, Some(at)) if !self.has_same_place(entry) => {
                has_kind && (self.has_innermost_function(entry) || self.has_skipped_frame(at, entry))
            }
            _ => has_kind && self.has_same_place(entry),
        }
    }

    /// Whether the entry names a printed frame that today's signature skips: one of a library, of a deferred function,
    /// or of an exception that wraps the first cause.
    fn has_skipped_frame(&self, at: &str, entry: &Signature) -> bool {
        let lines = &self.output.lines;
        let panic = self.violation.cause.panic();
        let place = panic.and_then(|panic| lines.iter().position(|line| line.contains(&panic.place)));
        let Some((headline, place)) = self.headline().zip(place) else { return false };
        let caller = entry.caller.as_deref().filter(|caller| *caller != ANY).unwrap_or_default();
        if entry.at == self.seen.at {
            // Python prints the caller's frame two lines earlier, and its source text next. Other runtimes
            // print the caller on the next line.
            if lines[place].trim_start().starts_with("File \"") {
                let frame = place.checked_sub(2).map(|line| &lines[line]);
                return frame.and_then(|frame| identifiers(frame).last()) == Some(caller);
            }
            let frame = lines.get(place + 1).filter(|line| line.starts_with([' ', '\t']));
            return frame.is_some_and(|frame| identifiers(frame).any(|name| name == caller));
        }
        // Skipped frames are printed between the error and today's place.
        let between = lines.get(headline.min(place) + 1..headline.max(place)).unwrap_or_default();
        is_named_in(between, at) && is_named_in(lines, caller)
    }

    fn has_symptom(&self, entry: &Signature) -> bool {
        // These versions did not read the key again, so the first answer alone gave the symptom.
        let first_answer = self.seen.context.iter().flatten().next().map(String::as_str);
        let symptom = match first_answer.filter(|_| matches!(self.violation.cause, FailureCause::Answer(_))) {
            Some("no value" | "misplaced or missing appends") => Some("lost-write".to_owned()),
            Some("an older value" | "a deleted value") => Some("stale-read".to_owned()),
            _ => self.seen.symptom.clone(),
        };
        match entry.symptom.as_deref() {
            // Entries had an empty symptom before anomalies had names.
            Some("") => symptom.is_none_or(|it| it.is_empty() || texts::is_anomaly(&self.violation.cause)),
            _ => allows(&entry.symptom, &symptom),
        }
    }

    /// In version 1, exceeding the memory limit is a crash at the allocation that happened to fail.
    fn exceeds_memory_as_in(&self, entry: &Signature) -> bool {
        let message = entry.message.as_deref().unwrap_or_default();
        let says_so = message.contains("out of memory") || message.contains("cannot allocate memory");
        says_so && entry.error.is_none() && self.violation.cause.crash_kind() == Some(&CrashKind::OutOfMemory)
    }
}

/// Version 3.
impl QuotedFailure<'_> {
    fn has_templates(&self, entry: &Signature, context: &[String]) -> bool {
        let seen = &self.seen;
        let is_alike = entry.kind == seen.kind && allows(&entry.symptom, &seen.symptom);
        let has_place = self.has_same_place(entry) || self.has_innermost_function(entry);
        if !is_alike || !has_place {
            return false;
        }
        let is_listed = |text: &str| context.iter().any(|item| is_same_template(item, text));

        // Where it knows the function, today's signature may take its error from a line of the entry's context.
        let has_other_error = || {
            let error = self.last_error_line().map(template_of).unwrap_or_default();
            let is_explained = seen.error.as_deref().is_none_or(|it| it.is_empty() || is_listed(it));
            self.knows_function() && is_explained && has_texts(entry, Some(&error), &error)
        };
        if !self.has_own_error(entry) && !has_other_error() {
            return false;
        }

        let seen_context = seen.context.as_deref().unwrap_or_default();
        let omitted = self.omitted_lines();
        let has_occurred = |item: &String| {
            let mut texts = seen_context.iter().chain(&seen.error).chain(&omitted);
            item == ANY || texts.any(|text| is_same_template(item, text))
        };
        let is_foreseen = |text: &String| {
            let is_error = entry.error.as_ref().is_some_and(|error| is_same_template(error, text));
            let is_any = context.iter().any(|item| item == ANY);
            is_any
                || is_listed(text)
                || is_error
                || self.is_later_addition(text)
                || self.is_too_early(text, is_listed)
        };
        context.iter().all(has_occurred) && seen_context.iter().all(is_foreseen)
    }

    fn has_own_error(&self, entry: &Signature) -> bool {
        let error = self.client_error().map(template_of).or_else(|| self.seen.error.clone());
        let error = if self.is_timeout(entry) { entry.error.clone() } else { error };
        has_texts(entry, self.seen.message.as_deref(), &error.unwrap_or_default())
    }

    /// Returns the line that version 3 took as the error of an exit.
    fn last_error_line(&self) -> Option<&str> {
        let lines = &self.output.lines;
        match lines.iter().position(|line| line.starts_with("goroutine ")) {
            // A Go service prints its stack directly after its fatal error.
            Some(stack) => lines[..stack].last(),
            None => lines.iter().rfind(|line| level_of(line) == Some(Level::Error)).or(lines.last()),
        }
        .map(String::as_str)
    }

    fn knows_function(&self) -> bool {
        self.seen.at.is_some() || self.seen.context.iter().flatten().any(|item| item.starts_with("in "))
    }

    /// Returns the templates that today's signature may leave out, since it knows the function that has failed.
    fn omitted_lines(&self) -> Vec<String> {
        if !self.knows_function() {
            return Vec::new();
        }
        let functions = format!("in {}", self.output.functions.join(" from "));
        self.output.lines.iter().map(|line| template_of(line)).chain([functions]).collect()
    }

    /// Whether version 3 left out this line of an exit, because it is no error and enough listed lines follow it.
    fn is_too_early(&self, template: &str, is_listed: impl Fn(&str) -> bool) -> bool {
        let lines = &self.output.lines;
        let Some(position) = lines.iter().rposition(|line| template_of(line) == template) else {
            return false;
        };
        let later = lines[position..].iter().filter(|line| is_listed(&template_of(line))).count();
        self.seen.at.is_none()
            && level_of(&lines[position]) != Some(Level::Error)
            && LINES_BEFORE_ERROR <= later
    }

    /// Whether version 3 had no such item in its contexts.
    fn is_later_addition(&self, item: &str) -> bool {
        let names_function = item.starts_with("in ") || item.starts_with("through ");
        names_function && !self.output.functions.is_empty()
            || texts::further_lines(&self.violation.cause).is_some_and(|lines| lines == item)
    }
}

/// All versions.
impl QuotedFailure<'_> {
    fn has_same_place(&self, entry: &Signature) -> bool {
        // Files of version 1 may contain the addresses that Go prints after a fatal error.
        let at = entry.at.as_deref().map(texts::without_registers);
        (at.as_deref() == Some(ANY) || at == self.seen.at) && allows(&entry.caller, &self.seen.caller)
    }

    /// Whether the entry names the top of an unwound stack. Today's place skips functions that only end the program.
    fn has_innermost_function(&self, entry: &Signature) -> bool {
        let (Some(at), [function, callers @ ..]) = (&entry.at, &self.output.functions[..]) else {
            return false;
        };
        // Earlier releases left out the path of a package, and the methods of a C++ template.
        let name = function.rsplit('/').next().unwrap_or(function);
        let mut prefixes = name.match_indices("::").map(|(end, _)| &name[..end]).chain([name]);
        let has_name = prefixes.any(|prefix| identifiers(prefix).eq(identifiers(at)));
        has_name && allows(&entry.caller, &callers.first().cloned())
    }

    /// Returns the part of the clients' error in an outage that earlier versions kept.
    fn client_error(&self) -> Option<&str> {
        let FailureCause::Stall(stuck) = &self.violation.cause else { return None };
        stuck.outage.error.as_ref()?.lines().next()?.rsplit(": ").next()
    }

    /// Whether the clients have timed out in both. The violation no longer has the wording of that.
    fn is_timeout(&self, entry: &Signature) -> bool {
        self.client_error() == Some(TIMEOUT)
            && entry.error.as_deref().is_some_and(|it| root_cause(it) == TIMEOUT)
    }
}

/// Compares an entry of version 3 with the templates of a message and an error.
fn has_texts(entry: &Signature, message: Option<&str>, error: &str) -> bool {
    let has_message =
        words::is_same_message(entry.message.as_deref().unwrap_or_default(), message.unwrap_or_default());
    has_message && entry.error.as_ref().is_none_or(|own| own == ANY || is_same_template(own, error))
}

fn quotes_of_exit<'v>(recent: &'v [String], last: &'v String) -> [Quote<'v>; 2] {
    let errors = Vec::from_iter(recent.iter().filter(|line| is_error(line)));
    let first = errors.iter().find(|line| has_error_level(line)).unwrap_or(&last);

    // The later choice is the latest error, after the last line and one more.
    let (latest, earlier_errors) = errors.split_last().unwrap_or((&last, &[]));
    let mut after_errors = recent.iter().rev().take_while(|line| !is_error(line) && !errors.is_empty());
    let another = after_errors.nth(1).or(earlier_errors.last().copied());
    let others = [last].into_iter().chain(another).filter(|line| line != latest);
    let error = Vec::from_iter(others.chain([*latest]).map(String::as_str)).join(" ");
    [Quote { message: latest, error: Some(error) }, Quote::of_line(first)]
}

fn quotes_of_signal<'v>(signal: &'v str, recent: &[String]) -> [Quote<'v>; 2] {
    let is_assertion = |line: &&String| {
        ASSERTION_WORDS.iter().any(|words| words.iter().all(|word| line.to_lowercase().contains(word)))
    };
    let reason = recent.iter().rfind(is_assertion).or(recent.iter().rfind(|line| is_error(line)));
    let error = reason.filter(|_| signal == "SIGABRT").map_or(signal, String::as_str);
    [Quote { message: signal, error: Some(error.to_owned()) }, Quote::of_line(signal)]
}

fn is_named_in(lines: &[String], names: &str) -> bool {
    let printed = Vec::from_iter(lines.iter().flat_map(|line| identifiers(line)));
    identifiers(names).all(|name| printed.contains(&name))
}

fn is_error(line: &str) -> bool {
    has_error_level(line) || ["Error:", "error:", "fatal:"].iter().any(|start| line.starts_with(start))
}

fn has_error_level(line: &str) -> bool {
    line.contains("ERROR") || line.contains("FATAL")
}
