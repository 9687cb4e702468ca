//! The signature that a file of known failures stores.
//!
//! | failure | what identifies it |
//! |---|---|
//! | a panic, an uncaught exception, `log.Fatal`, or an exit outside `main` | the error, the function and its caller, and what was logged with it |
//! | any other exit | the last errors in the log, or else its last lines |
//! | a bad memory access, or a hang | the function and its caller |
//! | an outage | the clients' error, and the function in which a server spins or waits for a lock |
//! | a forbidden log line, or an error of `Setup` or `Final` | the whole message |
//! | `Fail` or `Agree` | the user's kind or subject |
//! | a broken promise in a service's Raft | what was promised, and how it was lost |
//! | a wrong answer | its symptom |
//! | a stall of a Raft | its diagnosis, or else its kind |
//!
//! A Rust panic names no function, so its column counts instead, and in a crate from a registry also its
//! line.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use wavetank_engine::{
    checking::{
        checks::{Panicked, Violation},
        names,
    },
    environment::client::anomaly,
};
use wavetank_process::log_line::{first_words, mask, template_of};

/// In an entry, this value matches any value.
pub(super) const ANY: &str = "*";

/// Only the first words of a message count. Later ones are often a dump of the state.
const MESSAGE_WORDS: usize = 12;

/// The same for the error of a library. That of a program counts in full, since it may end with its cause.
const ERROR_WORDS: usize = 24;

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

/// A signature that survives an update of wavetank, and edits that move lines of the implementation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct StableSignature {
    /// The check that found the violation.
    pub check: String,
    /// The rule that was broken, if it has a name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// How the invariant was broken, if the check distinguishes several ways.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Where a cluster is stuck. It replaces `kind`, since one cause leaves a cluster in various states. It is empty
    /// if no cause was found, so that such an entry does not cover the stalls that have one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub diagnosis: Option<String>,
    /// The file in which the implementation crashed, and the function if the stack names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// The implementation's own words for a crash or a failed assertion, without numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The function that called the one in `at`. This field and the next two narrow a signature: an entry
    /// without one of them covers all its values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// The circumstances, for a check or a kind that covers many bugs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom: Option<String>,
    /// The words of the implementation's error. Unlike `message`, they are not cut short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What else tells this failure from similar ones, such as the lines before a crash. In an entry, the item `"*"`
    /// stands for any further items.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Vec<String>>,
    /// The rules of the known failures that came earlier in the run. An entry with these only covers runs that have
    /// broken them too, since its failure may be a mere consequence.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// The rules that have produced the texts. A signature without texts has none, nor has an entry of an earlier release.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
}

impl StableSignature {
    /// The current [`version`](Self::version). It is that of the first file format with these rules.
    pub const VERSION: u64 = 4;

    /// Returns the stable signature of a violation.
    pub fn of(violation: &Violation) -> Self {
        let undiagnosed = Self::without_diagnosis(violation);
        match violation.about.diagnosis.as_ref().map(|diagnosed| diagnosed.name.clone()) {
            Some(name) if !name.is_empty() => {
                // The kind of a failed expectation is its step, which the diagnosis does not replace.
                let kind = undiagnosed.kind.clone().filter(|_| violation.check == names::EXPECTATION);
                Self { diagnosis: Some(name), kind, symptom: None, error: None, ..undiagnosed }
            }
            diagnosis => Self { diagnosis, ..undiagnosed },
        }
    }

    /// Returns the signature that the violation had before stalls were told apart by their diagnoses.
    pub(super) fn without_diagnosis(violation: &Violation) -> Self {
        let Violation { check, about, .. } = violation;
        let without_texts = Self {
            check: check.clone(),
            rule: about.rule.clone(),
            kind: about.kind.as_deref().map(str::to_owned),
            diagnosis: None,
            at: about.panic.as_ref().map(|panic| without_registers(&file_and_function(panic))),
            caller: about.panic.as_ref().and_then(|panic| panic.caller.clone()),
            symptom: about.symptom.as_deref().map(str::to_owned),
            message: None,
            error: None,
            context: None,
            after: about.after.clone(),
            version: None,
        };
        let (words, error) = own_words(violation);
        if error.is_none() && about.context.is_none() {
            // An entry for the other violations of this check must not cover those that have a symptom.
            let empty_symptom = (check == names::LINEARIZABILITY).then(String::new);
            let symptom = without_texts.symptom.or(empty_symptom);
            return Self { symptom, error: empty_error(violation), ..without_texts };
        }
        // Where a line is cut depends on the lengths of its values.
        let words = if words.is_some_and(|words| words.ends_with('…')) { error } else { words };
        let error_words = if about.context.is_some() { usize::MAX } else { ERROR_WORDS };
        let position = about.panic.as_ref().and_then(|panic| position_in_rust(&panic.place));
        let context = about.context.iter().flatten().cloned().chain(position).chain(further_lines(violation));
        let template = |text, words| first_words(&template_of(text), words);
        Self {
            message: words.map(|it| template(it, MESSAGE_WORDS)).filter(|it| !it.is_empty()),
            // Without a value, an entry would cover any error.
            error: Some(template(error.unwrap_or_default(), error_words)),
            context: Some(context.collect()),
            version: Some(Self::VERSION),
            ..without_texts
        }
    }

    /// Returns `true` if an entry with this signature applies to all violations with the signature `seen`.
    /// That is unknown for an [outdated](Self::is_outdated) entry, which only [matches](Self::matches) violations.
    pub fn covers(&self, seen: &Self) -> bool {
        let has_context = self.context.as_ref().is_none_or(|context| {
            let mut wanted = BTreeSet::from_iter(context.iter().map(String::as_str));
            let found = BTreeSet::from_iter(seen.context.iter().flatten().map(String::as_str));
            if wanted.remove(ANY) { wanted.is_subset(&found) } else { wanted == found }
        });
        let mut narrowing = self.narrowing().into_iter().zip(seen.narrowing());
        !self.is_outdated(seen)
            && self.resembles(seen)
            && has_context
            && narrowing.all(|(own, seen)| allows(own, seen))
    }

    /// Returns `true` if this entry differs from `seen` at most in the fields that narrow a signature.
    pub fn resembles(&self, seen: &Self) -> bool {
        let has_place = self.at.as_deref() == Some(ANY) || self.at == seen.at;
        let message = match self.is_outdated(seen) {
            true => self.message.as_deref().map(template_of),
            false => self.message.clone(),
        };
        let is_of_same_kind = (&self.check, &self.rule, &self.kind) == (&seen.check, &seen.rule, &seen.kind);
        let has_causes = self.after.iter().all(|rule| seen.after.contains(rule));
        is_of_same_kind
            && self.diagnosis == seen.diagnosis
            && has_causes
            && has_place
            && message == seen.message
    }

    /// Returns `true` if an earlier version has written this entry, and describes such a failure differently.
    pub fn is_outdated(&self, seen: &Self) -> bool {
        let has_texts =
            self.at.is_some() || self.message.is_some() || self.error.is_some() || self.context.is_some();
        let predates_texts = self.version.is_none() && seen.version.is_some() && has_texts;
        let predates_diagnosis = self.diagnosis.is_none() && seen.diagnosis.is_some();
        predates_texts || predates_diagnosis || self.predates_kind_of(seen)
    }

    /// Whether this entry is for the same rule, and from a release in which such a violation had no kind.
    pub(super) fn predates_kind_of(&self, seen: &Self) -> bool {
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

    /// Returns `true` if this signature lacks a field that would narrow it to `seen`. A `"*"` is deliberate, and does
    /// not count.
    pub fn omits_fields_of(&self, seen: &Self) -> bool {
        let mut narrowing = self.narrowing().into_iter().zip(seen.narrowing());
        let lacks_context = self.context.is_none() && seen.context.as_ref().is_some_and(|it| !it.is_empty());
        lacks_context || narrowing.any(|(own, seen)| own.is_none() && seen.is_some())
    }

    fn narrowing(&self) -> [&Option<String>; 3] {
        [&self.caller, &self.symptom, &self.error]
    }
}

impl std::fmt::Display for StableSignature {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            check, rule, kind, diagnosis, at, message, caller, symptom, error, context, after, ..
        } = self;
        f.write_str(check)?;
        rule.iter()
            .chain(kind)
            .chain(diagnosis)
            .chain(symptom)
            .filter(|name| !name.is_empty())
            .try_for_each(|name| write!(f, "/{name}"))?;
        if diagnosis.as_deref() == Some("") {
            f.write_str(" without a diagnosis")?;
        }
        at.iter().try_for_each(|at| write!(f, " in {at}"))?;
        caller.iter().try_for_each(|caller| write!(f, " from {caller}"))?;
        let error = error.as_ref().filter(|error| !["", ANY].contains(&error.as_str()));
        error.or(message.as_ref()).iter().try_for_each(|words| write!(f, " \"{words}\""))?;
        context
            .iter()
            .filter(|it| !it.is_empty())
            .try_for_each(|items| write!(f, " [{}]", items.join("; ")))?;
        if after.is_empty() { Ok(()) } else { write!(f, " after {}", after.join(", ")) }
    }
}

/// Whether a narrowing field of an entry allows the value that was seen.
pub(super) fn allows(own: &Option<String>, seen: &Option<String>) -> bool {
    own.as_deref().is_none_or(|own| own == ANY) || own == seen
}

/// Returns the implementation's own words for a violation, and its whole error.
pub(super) fn own_words(violation: &Violation) -> (Option<&str>, Option<&str>) {
    let about = &violation.about;
    let words = match (&about.panic, &about.clause) {
        (Some(panic), _) => Some(&*panic.error),
        (None, Some(invariant)) if about.is_self_reported => Some(&**invariant),
        (None, _) if about.reason.is_some() => about.reason.as_deref(),
        // A program may break the protocol, or fail without naming its invariant.
        (None, _) if about.is_self_reported || violation.check == names::PANIC => {
            violation.message.lines().next()
        }
        (None, _) => None,
    };
    let whole_error = about.panic.as_ref().map(|panic| &*panic.whole_error).filter(|error| !error.is_empty());
    (words, whole_error.or(about.error.as_deref()).or(words))
}

pub(super) fn is_anomaly(violation: &Violation) -> bool {
    let symptom = violation.about.symptom.as_deref();
    violation.check == names::LINEARIZABILITY && symptom.is_some_and(|it| anomaly::ALL.contains(&it))
}

/// Returns the `error` of a violation that has none. It is empty if others with this symptom may have one.
pub(super) fn empty_error(violation: &Violation) -> Option<String> {
    (violation.about.symptom.is_some() && !is_anomaly(violation)).then(String::new)
}

/// Returns the template of the lines after the first in the panic of a library, such as the causes of an error.
pub(super) fn further_lines(violation: &Violation) -> Option<String> {
    let Panicked { message, .. } = violation.about.panic.as_deref().filter(|panic| !panic.is_program)?;
    let is_value = |line: &str| ["left:", "right:"].iter().any(|side| line.trim_start().starts_with(side));
    let lines = message.lines().skip(1).take_while(|line| !is_value(line) && !line.ends_with("backtrace:"));
    let template = mask(&Vec::from_iter(lines).join(" "));
    (!template.is_empty()).then(|| first_words(&template, ERROR_WORDS))
}

/// Rust names no function, so only their positions tell apart the panics of one file. Edits elsewhere in the file
/// change a line but not a column, and nobody edits a published crate.
fn position_in_rust(place: &str) -> Option<String> {
    let (path, position) = place.split_once(".rs:")?;
    let (line, column) = position.split_once(':')?;
    let is_published = path.contains("/registry/src/");
    Some(if is_published { format!("line {line}, column {column}") } else { format!("column {column}") })
}

/// Reduces a stack frame to the names in it. Folders differ between machines, and lines between edits.
fn file_and_function(Panicked { place, function, .. }: &Panicked) -> String {
    // Rust names no function, and many of its files have the same name. So the path within the crate counts.
    if let Some((path, _)) = place.split_once(".rs:")
        && let Some((_, module)) = path.rsplit_once("src/")
    {
        return format!("{module}.rs");
    }
    // Python quotes the path, and node puts it in brackets. Either may contain spaces.
    let parts = place.split(['(', ')', '"']).filter_map(|part| part.rsplit('/').next());
    let words = parts.flat_map(|part| part.split([' ', ',', ':']));
    let is_name = |word: &&str| word.starts_with(|first: char| first.is_alphabetic() || first == '_');
    let is_filler = |word: &&str| ["File", "line", "in"].contains(word);
    let names = words.filter(is_name).filter(|word| !is_filler(word));
    names.chain(function.as_deref()).collect::<Vec<_>>().join(" ")
}

/// Removes the addresses that Go adds to each frame after a fatal error.
pub(super) fn without_registers(at: &str) -> String {
    let is_register = |word: &&str| ["fp=", "sp=", "pc="].iter().any(|name| word.starts_with(name));
    at.split(' ').filter(|word| !is_register(word)).collect::<Vec<_>>().join(" ")
}
