//! Frozen: the rules by which entries of earlier releases match, so that each keeps matching what it matched.
//!
//! Such an entry has no `context`. It is compared with the signatures that those releases would have given a
//! violation. If they described the violation in another way, [`About::former`] has that description.

use std::collections::BTreeSet;

use serde_json::{Map, Value};
use wavetank_engine::checking::{
    checks::{About, Violation},
    names,
};

use super::{ANY, StableSignature, own_words};

const MESSAGE_WORDS: usize = 12;

/// The maximum number of words that are kept. It must reach the cause at the end of a wrapped
/// error, but anything longer is usually a state dump.
const MAX_WORDS: usize = 20;

/// The fields in which structured loggers put a message and its error. The others hold times, IDs and stacks.
const TEXT_FIELDS: [&str; 7] = ["msg", "message", "@message", "err", "error", "reason", "cause"];

/// Returns the earlier signatures of a violation, the latest first.
pub(super) fn signatures(violation: &Violation) -> Vec<StableSignature> {
    let about = &violation.about;
    // A description without a context has not changed, or was saved by an earlier release.
    let latest = about.former.as_deref().filter(|_| about.context.is_some()).unwrap_or(about);
    // Some limits of the simulation used to be reported as crashes.
    let check = if violation.check == names::UNSUPPORTED { names::PANIC } else { &violation.check };
    let oldest = latest
        .former
        .iter()
        .map(|about| StableSignature { check: check.to_owned(), ..signature(violation, about) });
    [signature(violation, latest)].into_iter().chain(oldest).collect()
}

pub(super) fn signature(violation: &Violation, about: &About) -> StableSignature {
    let (words, error) = own_words(violation, about);
    let is_of_history = violation.check == names::LINEARIZABILITY;
    // An entry for the other violations of this check must not cover those that have a symptom.
    // Nor must an entry cover the oldest signature of another violation.
    let no_symptom = (is_of_history || about.former.is_some()).then_some("");
    // An anomaly has never had an `error`, so old entries with an empty one must not begin to cover it.
    let is_anomaly = is_of_history && about.former.is_some();
    let no_error = (about.symptom.is_some() && !is_anomaly).then(String::new);
    StableSignature {
        message: words.map(message_words).filter(|words| !words.is_empty()),
        symptom: about.symptom.as_deref().or(no_symptom).map(str::to_owned),
        error: error.map(error_words).or(no_error),
        ..StableSignature::without_words(violation, about)
    }
}

pub(super) fn covers(entry: &StableSignature, seen: &StableSignature) -> bool {
    // A signature that was read from a file has no earlier ones.
    let mut candidates = seen.earlier.iter().chain(seen.context.is_none().then_some(seen));
    candidates.any(|seen| entry.covers_fields(seen) || is_memory_limit(entry, seen))
}

/// In files of version 1, exceeding the memory limit is a crash at the allocation that happened to fail.
fn is_memory_limit(entry: &StableSignature, seen: &StableSignature) -> bool {
    let says_so =
        |message: &String| message.contains("out of memory") || message.contains("cannot allocate memory");
    let is_such_entry =
        entry.check == names::PANIC && entry.error.is_none() && entry.message.as_ref().is_some_and(says_so);
    is_such_entry && seen.kind.as_deref() == Some("out-of-memory")
}

/// Whether today's signature has a field or a word that the entry lacks.
pub(super) fn is_broader(entry: &StableSignature, seen: &StableSignature) -> bool {
    let latest = seen.earlier.first().unwrap_or(seen);
    let is_outdated = covers(entry, seen) && !entry.covers_fields(latest);
    let is_deliberate = entry.error.as_deref() == Some(ANY);
    is_outdated
        || entry.lacks_field_of(latest)
        || !is_deliberate && !all_words(seen).is_subset(&all_words(latest))
}

fn all_words(signature: &StableSignature) -> BTreeSet<&str> {
    let StableSignature { at, message, caller, symptom, error, context, .. } = signature;
    let texts = [at, message, caller, symptom, error].into_iter().flatten().chain(context.iter().flatten());
    texts
        .flat_map(|text| text.split(|letter: char| !letter.is_alphanumeric()))
        .filter(|word| 1 < word.len())
        .collect()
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

pub(super) fn error_words(error: &str) -> String {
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
