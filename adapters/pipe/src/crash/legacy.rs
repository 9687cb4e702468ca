//! Frozen: the rules by which entries of earlier releases match, so that each keeps matching what it matched.
//!
//! The first part selects the line and the place that those releases took from a crash. Its result describes the crash
//! for files of version 2, and that result's [`former`](CrashInfo::former) field for the oldest of them. The second part
//! reduces such descriptions of any violation to [`Fields`], and compares them with an entry that has no `context`.

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use wavetank_process::{CrashCause, CrashInfo};

use super::{
    go_stack,
    messages::{LAST_MOMENT, PrintedLine},
    site::Site,
};
use crate::text::shortened;

const KEPT_LINES: usize = 400;
const SHORT_ERROR: usize = 200;
const WHOLE_ERROR: usize = 2_000;
const ASSERTION_WORDS: [&[&str]; 3] = [&["assert", "fail"], &["check failed"], &["what():"]];

const MESSAGE_WORDS: usize = 12;

/// The maximum number of words that are kept. It must reach the cause at the end of a wrapped
/// error, but anything longer is usually a state dump.
const MAX_WORDS: usize = 20;

/// The fields in which structured loggers put a message and its error. The others hold times, IDs and stacks.
const TEXT_FIELDS: [&str; 7] = ["msg", "message", "@message", "err", "error", "reason", "cause"];

/// In an entry of a file, this value of a narrowing field matches any value.
pub const ANY: &str = "*";

/// Describes a subprocess that has ended with this status.
pub(crate) fn of_standard_error(printed: &str, status: &str) -> CrashInfo {
    let lines = Vec::from_iter(printed.lines().filter(|line| !line.trim().is_empty()));
    of_lines(&lines).unwrap_or(CrashInfo { error: status.to_owned(), ..CrashInfo::default() })
}

/// Describes a binary that a signal has killed, by the present and the former names of two functions.
pub fn of_signal(signal: &str, [present, former]: [Vec<&str>; 2]) -> CrashInfo {
    let at = |own: &[&str]| CrashInfo {
        place: own.first().map(ToString::to_string),
        caller: own.get(1).filter(|name| !name.starts_with("0x")).map(ToString::to_string),
        error: signal.to_owned(),
        ..CrashInfo::default()
    };
    let function = present.first().filter(|name| name.starts_with("0x")).map(|_| present.join(" from "));
    CrashInfo { function, former: Some(Box::new(at(&former))), ..at(&present) }
}

/// The end of a service, before its log has been read.
#[derive(Debug)]
pub struct ServiceEnd<'e> {
    pub crash: &'e CrashInfo,
    pub has_exited: bool,
    pub may_be_panic: bool,
    pub log: &'e [PrintedLine<'e>],
    /// What the server has printed last during its last input.
    pub last_write: &'e str,
}

impl ServiceEnd<'_> {
    /// `cause` is what the end has turned out to be.
    pub fn describe(&self, cause: CrashCause) -> Option<Box<CrashInfo>> {
        let crash = self.read_log();
        match cause {
            // Only the oldest entries have these as crashes.
            CrashCause::Unsupported if crash.has_hung => Some(Box::new(crash)),
            CrashCause::Unsupported => crash.former,
            _ => Some(Box::new(crash)),
        }
    }

    fn read_log(&self) -> CrashInfo {
        let kept = &self.log[self.log.len().saturating_sub(KEPT_LINES)..];
        let last_moment = Vec::from_iter(kept.iter().filter(|it| it.age < LAST_MOMENT).map(|it| it.text));
        let mut crash = self.crash.former.as_deref().unwrap_or(self.crash).clone();
        if let Some(panic) = of_lines(&last_moment).filter(|it| self.may_be_panic && it.place.is_some()) {
            crash = panic;
        } else if self.has_exited && crash.error.is_empty() {
            explain_exit(&mut crash, &last_moment, kept.last().map_or(&self.crash.report, |line| line.text));
        } else if self.may_be_panic {
            explain_abort(&mut crash, &last_moment);
        }

        crash.is_of_client = self.crash.is_of_client;
        if crash.is_of_client {
            crash.former = crash.former.clone().or_else(|| Some(Box::new(crash.clone())));
        } else if self.has_exited
            && crash.place.is_none()
            && let Some(line) = self.last_write.trim().lines().next()
        {
            let line = line.chars().take(WHOLE_ERROR).collect();
            match &mut crash.former {
                Some(former) => former.whole_error = line,
                None => crash.whole_error = line,
            }
        }
        crash
    }
}

fn of_lines(lines: &[&str]) -> Option<CrashInfo> {
    let named = lines.iter().rposition(|line| names_an_error(line));
    let before_exit = go_stack::start_of_exit(lines).map(|start| start.saturating_sub(1));
    let (before, after) = lines.split_at(before_exit.or(named).or(lines.len().checked_sub(1))?);
    let (error, site) = match (after, after[0].split_once(" panicked at ")) {
        ([_, error, ..], Some((_, place))) => (*error, Some(Site::at(place.trim_end_matches(':')))),
        _ => {
            let of_python =
                Vec::from_iter(before.iter().rev().copied().filter(|it| it.starts_with("  File \"")));
            let site = Site::innermost(&of_python, after).or_else(|| Site::outside_helpers(after));
            (if after[0].starts_with("goroutine ") { "os.Exit" } else { after[0] }, site)
        }
    };
    let whole_error = shortened(error.trim(), WHOLE_ERROR);
    let error = shortened(&whole_error, SHORT_ERROR);
    let place = site.as_ref().map(|site| site.place.clone());
    let Site { function, caller, .. } = site.unwrap_or_default();
    Some(CrashInfo { place, function, caller, error, whole_error, ..CrashInfo::default() })
}

/// Whether this is the line in which one of the usual runtimes names an error.
fn names_an_error(line: &str) -> bool {
    let name = line.split([':', ' ']).next().unwrap_or_default();
    let is_exception = name.ends_with("Error") || name.ends_with("Exception");
    let is_panic = line.starts_with("panic: ") || line.starts_with("fatal error: ");
    is_exception || is_panic || line.contains(" panicked at ") || line.contains(": Assertion ")
}

fn is_error(line: &str) -> bool {
    has_error_level(line) || ["Error:", "error:", "fatal:"].iter().any(|start| line.starts_with(start))
}

fn has_error_level(line: &str) -> bool {
    line.contains("ERROR") || line.contains("FATAL")
}

fn explain_exit(crash: &mut CrashInfo, last_moment: &[&str], last: &str) {
    let errors = Vec::from_iter(last_moment.iter().copied().filter(|line| is_error(line)));
    let first = errors.iter().find(|line| has_error_level(line)).unwrap_or(&last);
    crash.former = Some(Box::new(CrashInfo { error: (*first).to_owned(), ..CrashInfo::default() }));

    let (latest, earlier) = errors.split_last().unwrap_or((&last, &[]));
    crash.error = (*latest).to_owned();
    let mut after_errors = last_moment.iter().rev().take_while(|line| !is_error(line) && !errors.is_empty());
    let context = after_errors.nth(1).or(earlier.last());
    let others = [last].into_iter().chain(context.copied()).filter(|line| line != latest);
    crash.whole_error = Vec::from_iter(others.chain([*latest])).join(" ");
}

fn explain_abort(crash: &mut CrashInfo, last_moment: &[&str]) {
    let is_assertion = |line: &str| {
        ASSERTION_WORDS.iter().any(|words| words.iter().all(|word| line.to_lowercase().contains(word)))
    };
    if let Some(assertion) = last_moment.iter().rfind(|line| is_assertion(line)) {
        crash.whole_error = (*assertion).to_owned();
        crash.function = None;
    } else if let Some(error) = last_moment.iter().rfind(|line| is_error(line)) {
        crash.whole_error = (*error).to_owned();
    }
}

/// A whole signature of an earlier release. Today's `StableSignature` has the same fields, and a context.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fields {
    pub check: String,
    pub rule: Option<String>,
    pub kind: Option<String>,
    pub at: Option<String>,
    pub message: Option<String>,
    pub caller: Option<String>,
    pub symptom: Option<String>,
    pub error: Option<String>,
}

impl Fields {
    pub fn covers(&self, seen: &Self) -> bool {
        let is_covered =
            |(own, seen): (Option<&str>, Option<&str>)| own.is_none_or(|own| own == ANY || Some(own) == seen);
        (&self.check, &self.rule, &self.kind) == (&seen.check, &seen.rule, &seen.kind)
            && self.message == seen.message
            && (self.at.as_deref() == Some(ANY) || self.at.as_deref().map(without_registers) == seen.at)
            && self.narrowing().zip(seen.narrowing()).all(is_covered)
    }

    pub fn lacks_field_of(&self, seen: &Self) -> bool {
        self.narrowing().zip(seen.narrowing()).any(|(own, seen)| own.is_none() && seen.is_some())
    }

    fn narrowing(&self) -> impl Iterator<Item = Option<&str>> {
        [&self.caller, &self.symptom, &self.error].into_iter().map(Option::as_deref)
    }

    pub fn words<'f>(&'f self, context: &'f [String]) -> BTreeSet<&'f str> {
        let texts = [&self.at, &self.message, &self.caller, &self.symptom, &self.error].into_iter().flatten();
        texts
            .chain(context)
            .flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric()))
            .filter(|word| 1 < word.len())
            .collect()
    }
}

/// Turns the descriptions of a violation, in which texts are verbatim, into signatures. The latest is first.
pub fn signatures(descriptions: &[Fields]) -> Vec<Fields> {
    let reduce = |(age, description)| signature(description, descriptions.get(age + 1));
    let mut signatures = Vec::from_iter(descriptions.iter().enumerate().take(2).map(reduce));
    // Some limits of the simulation used to be reported as crashes.
    if let Some(oldest) = signatures.get_mut(1).filter(|it| it.check == "Unsupported") {
        "Panic".clone_into(&mut oldest.check);
    }
    signatures
}

fn signature(description: &Fields, former: Option<&Fields>) -> Fields {
    let Fields { check, message, symptom, error, .. } = description;
    let is_of_history = check == "Linearizability";
    // An entry for the other violations of this check must not cover those that have a symptom.
    // Nor must an entry cover the oldest signature of another violation.
    let no_symptom = (is_of_history || former.is_some()).then(String::new);
    // An anomaly has never had an `error`, so old entries with an empty one must not begin to cover it.
    let is_anomaly = is_of_history && former.is_some();
    let no_error = (symptom.is_some() && !is_anomaly).then(String::new);
    Fields {
        message: message.as_deref().map(message_words).filter(|words| !words.is_empty()),
        symptom: symptom.clone().or(no_symptom),
        error: error.as_deref().map(error_words).or(no_error),
        ..description.clone()
    }
}

/// All signatures of one violation.
#[derive(Debug)]
pub struct Seen<'s> {
    pub present: Fields,
    pub context: Option<&'s [String]>,
    /// The result of [`signatures`]. It is empty for a signature that was read from a file.
    pub earlier: &'s [Fields],
}

pub fn covers(entry: &Fields, seen: &Seen<'_>) -> bool {
    let mut candidates = seen.earlier.iter().chain(seen.context.is_none().then_some(&seen.present));
    candidates.any(|seen| entry.covers(seen) || is_memory_limit(entry, seen))
}

/// In files of version 1, exceeding the memory limit is a crash at the allocation that happened to fail.
fn is_memory_limit(entry: &Fields, seen: &Fields) -> bool {
    let says_so =
        |message: &String| message.contains("out of memory") || message.contains("cannot allocate memory");
    let is_such_entry =
        entry.check == "Panic" && entry.error.is_none() && entry.message.as_ref().is_some_and(says_so);
    is_such_entry && seen.kind.as_deref() == Some("out-of-memory")
}

/// Whether today's signature has a field or a word that the entry lacks.
pub fn is_broader(entry: &Fields, seen: &Seen<'_>) -> bool {
    let latest = seen.earlier.first().unwrap_or(&seen.present);
    let is_outdated = covers(entry, seen) && !entry.covers(latest);
    let is_deliberate = entry.error.as_deref() == Some(ANY);
    let lacks_words = !seen.present.words(seen.context.unwrap_or_default()).is_subset(&latest.words(&[]));
    is_outdated || entry.lacks_field_of(latest) || lacks_words && !is_deliberate
}

/// Removes the addresses that Go adds to each frame after a fatal error. Files of version 1 may contain them.
pub fn without_registers(at: &str) -> String {
    let is_register = |word: &&str| ["fp=", "sp=", "pc="].iter().any(|name| word.starts_with(name));
    at.split(' ').filter(|word| !is_register(word)).collect::<Vec<_>>().join(" ")
}

fn has_digit(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns the first words of a message that cannot be a server, a term, an index or a path.
fn message_words(message: &str) -> String {
    let is_constant =
        |word: &&str| word.contains(char::is_alphabetic) && !has_digit(word) && !word.contains('/');
    message.split_whitespace().filter(is_constant).take(MESSAGE_WORDS).collect::<Vec<_>>().join(" ")
}

pub fn error_words(error: &str) -> String {
    let text = text_of_json(error).unwrap_or_else(|| error.to_owned());
    let mut words = Vec::new();
    for word in
        text.split([' ', '\t', '\n', '"', '\'', '`', '(', '=']).map(without_folders).flat_map(constant_words)
    {
        // Skip repeated words, because a list of servers or entries has a different length in each run.
        if words.len() < MAX_WORDS && !words.contains(&word) {
            words.push(word);
        }
    }
    words.join(" ")
}

fn text_of_json(line: &str) -> Option<String> {
    let fields = serde_json::from_str::<Map<String, Value>>(line).ok()?;
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let texts = TEXT_FIELDS.iter().filter_map(|name| fields.get(*name)).map(text).collect::<Vec<_>>();
    (!texts.is_empty()).then(|| texts.join(" "))
}

/// The folders of an absolute path may differ between machines, so only its last name counts.
fn without_folders(word: &str) -> &str {
    let Some(path) = word.strip_prefix('/') else { return word };
    path.rsplit('/').find(|name| constant_words(name).next().is_some()).unwrap_or_default()
}

/// Returns the words of a text without numbers, IDs and single letters. `segment12` becomes `segment`.
fn constant_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter_map(|word| {
        let stem = word.trim_end_matches(|letter: char| letter.is_ascii_digit());
        let is_hexadecimal = stem != word && stem.chars().all(|letter| letter.is_ascii_hexdigit());
        (1 < stem.len() && !has_digit(stem) && !is_hexadecimal).then_some(stem)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_are_kept_and_values_are_not() {
        for (error, words) in [
            ("open data/wal/segment12.log: EOF", "open data wal segment log EOF"),
            ("open /my/checkout/snap/0007: denied", "open snap denied"),
            ("2026/01/01 00:00:05 n2: member 8e9e05c5 (ab12) has index 7", "member has index"),
            ("voters [node1 node2 node3]", "voters node"),
            (
                r#"{"time":"2026-01-01T00:00:10Z","id":"xQ","msg":"wal corrupt","err":"EOF"}"#,
                "wal corrupt EOF",
            ),
            (r#"{"t":1,"what":"wal corrupt"}"#, "what wal corrupt"),
            (r#"time=2026-01-01T00:00:10Z level=ERROR msg="peer lost""#, "time level ERROR msg peer lost"),
        ] {
            assert_eq!(super::error_words(error), words);
        }
    }
}
