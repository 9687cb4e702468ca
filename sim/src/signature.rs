//! Decides whether two violations are the same failure.
//!
//! A [`Signature`] compares violations of one build: the shrinker, the groups of an exploration and the
//! exam use it. A [`StableSignature`] compares violations across builds, for files of known failures.
//! It leaves out whatever an unrelated edit changes, such as line numbers.
//!
//! Neither proves that two violations have the same cause. Two bugs can break the same invariant in the
//! same way.

use std::{collections::BTreeSet, iter};

use serde::{Deserialize, Serialize};
use wavetank_engine::checking::{
    checks::{About, Panicked, Violation},
    names,
};
use wavetank_pipe::crash::legacy::{self, ANY, Fields};
use wavetank_process::log_line::{Rules, TIMEOUT, first_words};

const HUNG: &str = "hung";

/// The version of the file of known failures that has introduced [`Rules::Present`].
const VERSION: u64 = 4;

/// Only the first words of a message count. Later ones are often a dump of the state.
const MESSAGE_WORDS: usize = 12;

/// The same for the error of a library. That of a program counts in full, since it may end with its cause.
const ERROR_WORDS: usize = 24;

/// Identifies a violation independently of the servers, terms and indexes involved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signature {
    base: StableSignature,
    detail: Option<Box<str>>,
}

impl Signature {
    /// Returns the signature of a violation.
    pub fn of(violation: &Violation) -> Self {
        // A shorter run may reach the same bug in other circumstances, or from another caller.
        let stable = StableSignature::by(Rules::Present, violation).broadened();
        let stable = StableSignature { context: None, version: None, ..stable };
        // Within one build, the line identifies a crash better than its message does.
        let base = match &violation.about.panic {
            // The place of a hang comes from samples, so it may differ in a repetition of the same run.
            Some(_) if stable.kind.as_deref() == Some(HUNG) => StableSignature { at: None, ..stable },
            Some(panic) => StableSignature { at: Some(panic.place.clone()), message: None, ..stable },
            // The kind of a failed expectation is its step, which shrinking rewrites.
            None if violation.check == names::EXPECTATION => StableSignature { kind: None, ..stable },
            None => stable,
        };
        Self { base, detail: None }
    }

    /// Returns a signature that also includes the violation's detail. The shrinker uses it, because it
    /// must not turn one bug into another. Reports do not, because they would list one bug several times.
    pub(crate) fn detailed(violation: &Violation) -> Self {
        Self { detail: violation.about.detail.clone(), ..Self::of(violation) }
    }

    /// Returns the name of the check that found the violation.
    pub fn check(&self) -> &str {
        &self.base.check
    }
}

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
    /// The file in which the implementation crashed, and the function if the stack names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// The implementation's own words for a crash or a failed assertion, without numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub message: Option<String>,
    /// The function that called the one in `at`. This field and the next two narrow a signature: an entry
    /// without one of them [covers](Self::covers) all its values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// The circumstances, for a check or a kind that covers many bugs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub symptom: Option<String>,
    /// The words of the implementation's error. Unlike `message`, they are not cut short.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// What else tells this failure from similar ones, such as the lines before a crash. In an entry, the item `"*"`
    /// stands for any further items. An entry without this field is matched by the rules of earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<Vec<String>>,
    /// The rules that have produced the texts. An entry with a context and no version is matched by those of version 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The signature that those rules give the same violation.
    #[serde(skip)]
    of_version_3: Option<Box<Self>>,
    /// The signatures that still earlier releases gave it, the latest first.
    #[serde(skip)]
    earlier: Vec<Fields>,
}

/// Returns the implementation's own words for a violation, and its whole error.
fn own_words<'v>(violation: &'v Violation, about: &'v About) -> (Option<&'v str>, Option<&'v str>) {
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

/// Describes a violation by the fields of a signature, but leaves its texts as they are.
fn verbatim(violation: &Violation, about: &About) -> Fields {
    let (words, error) = own_words(violation, about);
    Fields {
        check: violation.check.clone(),
        rule: about.rule.clone(),
        kind: about.kind.as_deref().map(str::to_owned),
        at: about.panic.as_ref().map(|panic| legacy::without_registers(&file_and_function(panic))),
        message: words.map(str::to_owned),
        caller: about.panic.as_ref().and_then(|panic| panic.caller.clone()),
        symptom: about.symptom.as_deref().map(str::to_owned),
        error: error.map(str::to_owned),
    }
}

fn earlier_signatures(violation: &Violation) -> Vec<Fields> {
    let about = &violation.about;
    // A description without a context has not changed, or was saved by an earlier release.
    let latest = about.former.as_deref().filter(|_| about.context.is_some());
    let latest = latest.or(about.of_version_3.as_deref()).unwrap_or(about);
    let descriptions = iter::successors(Some(latest), |about| about.former.as_deref());
    legacy::signatures(&Vec::from_iter(descriptions.map(|about| verbatim(violation, about))))
}

impl StableSignature {
    /// Returns the stable signature of a violation.
    pub fn of(violation: &Violation) -> Self {
        let of_version_3 = Some(Box::new(Self::by(Rules::Version3, violation)));
        Self { of_version_3, earlier: earlier_signatures(violation), ..Self::by(Rules::Present, violation) }
    }

    fn by(rules: Rules, violation: &Violation) -> Self {
        let earlier = violation.about.of_version_3.as_deref().filter(|_| rules == Rules::Version3);
        let about = earlier.unwrap_or(&violation.about);
        let (words, error) = own_words(violation, about);
        if error.is_none() && about.context.is_none() {
            // There is no text to reduce, so the signature is the same as in earlier releases.
            return Self::from_fields(earlier_signatures(violation).remove(0));
        }
        // Where a line is cut depends on the lengths of its values.
        let words = if words.is_some_and(|words| words.ends_with('…')) { error } else { words };
        let error_words = if about.context.is_some() { usize::MAX } else { ERROR_WORDS };
        let position = about.panic.as_ref().and_then(|panic| position_in_rust(&panic.place));
        let panic = about.panic.as_ref().filter(|panic| !panic.is_program && rules == Rules::Present);
        let further_lines = panic.and_then(|panic| further_lines(&panic.message));
        let context = about.context.iter().flatten().cloned().chain(position).chain(further_lines);
        let template = |text, words| first_words(&rules.template_of(text), words);
        Self {
            message: words.map(|it| template(it, MESSAGE_WORDS)).filter(|it| !it.is_empty()),
            // Without a value, an entry would cover any error.
            error: Some(template(error.unwrap_or_default(), error_words)),
            context: Some(context.collect()),
            version: (rules == Rules::Present).then_some(VERSION),
            ..Self::from_fields(verbatim(violation, about))
        }
    }

    fn from_fields(Fields { check, rule, kind, at, message, caller, symptom, error }: Fields) -> Self {
        let (context, version, of_version_3, earlier) = Default::default();
        Self {
            check,
            rule,
            kind,
            at,
            message,
            caller,
            symptom,
            error,
            context,
            version,
            of_version_3,
            earlier,
        }
    }

    /// Returns the signature of the same violation that has the rules of this entry.
    fn counterpart<'s>(&self, seen: &'s Self) -> &'s Self {
        seen.of_version_3.as_deref().filter(|_| self.version.is_none()).unwrap_or(seen)
    }

    fn words(&self) -> BTreeSet<String> {
        let context = self.context.as_deref().unwrap_or_default();
        self.fields().words(context).into_iter().map(str::to_owned).collect()
    }

    fn fields(&self) -> Fields {
        let Self { check, rule, kind, at, message, caller, symptom, error, .. } = self.clone();
        Fields { check, rule, kind, at, message, caller, symptom, error }
    }

    fn as_seen(&self) -> legacy::Seen<'_> {
        legacy::Seen { present: self.fields(), context: self.context.as_deref(), earlier: &self.earlier }
    }

    /// Returns `true` if an entry with this signature applies to a violation with the signature `seen`.
    pub fn covers(&self, seen: &Self) -> bool {
        let Some(context) = &self.context else { return legacy::covers(&self.fields(), &seen.as_seen()) };
        let seen = self.counterpart(seen);
        let mut wanted = BTreeSet::from_iter(context.iter().map(String::as_str));
        let found = BTreeSet::from_iter(seen.context.iter().flatten().map(String::as_str));
        let has_context = if wanted.remove(ANY) { wanted.is_subset(&found) } else { wanted == found };
        has_context && self.fields().covers(&seen.fields())
    }

    /// Returns this signature without the fields that narrow it.
    #[must_use]
    pub fn broadened(&self) -> Self {
        let context = self.context.as_ref().map(|_| vec![ANY.to_owned()]);
        Self { caller: None, symptom: None, error: None, context, ..self.as_entry() }
    }

    /// Returns the part of this signature that a file stores.
    #[must_use]
    pub fn as_entry(&self) -> Self {
        Self { of_version_3: None, earlier: Vec::new(), ..self.clone() }
    }

    /// Returns `true` if this signature lacks something that would narrow it to `seen`. Entries of earlier
    /// releases often do. A `"*"` is deliberate, and does not count.
    pub fn omits_fields_of(&self, seen: &Self) -> bool {
        let Some(context) = &self.context else { return legacy::is_broader(&self.fields(), &seen.as_seen()) };
        let counterpart = self.counterpart(seen);
        let known_words = counterpart.words();
        let is_deliberate = self.error.iter().chain(context).any(|text| text == ANY);
        let lacks_words = seen.words().iter().any(|word| word != TIMEOUT && !known_words.contains(word));
        self.fields().lacks_field_of(&counterpart.fields()) || lacks_words && !is_deliberate
    }
}

impl std::fmt::Display for StableSignature {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { check, rule, kind, at, message, caller, symptom, error, context, .. } = self;
        f.write_str(check)?;
        rule.iter()
            .chain(kind)
            .chain(symptom)
            .filter(|name| !name.is_empty())
            .try_for_each(|name| write!(f, "/{name}"))?;
        at.iter().try_for_each(|at| write!(f, " in {at}"))?;
        caller.iter().try_for_each(|caller| write!(f, " from {caller}"))?;
        let error = error.as_ref().filter(|error| !["", ANY].contains(&error.as_str()));
        // An earlier entry's message reads better than its error, since it has its punctuation.
        let longer =
            error.filter(|error| message.as_ref().is_none_or(|it| **error != legacy::error_words(it)));
        longer.or(message.as_ref()).iter().try_for_each(|words| write!(f, " \"{words}\""))?;
        context.iter().filter(|it| !it.is_empty()).try_for_each(|items| write!(f, " [{}]", items.join("; ")))
    }
}

/// Returns the template of the lines after the first in a panic's message, such as the causes of an error.
fn further_lines(message: &str) -> Option<String> {
    let is_value = |line: &str| ["left:", "right:"].iter().any(|side| line.trim_start().starts_with(side));
    let lines = message.lines().skip(1).take_while(|line| !is_value(line) && !line.ends_with("backtrace:"));
    let template = Rules::Present.mask(&Vec::from_iter(lines).join(" "));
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

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn violation(check: &str, message: &str, about: Value) -> Violation {
        let about = serde_json::from_value(about).unwrap();
        Violation { about, ..Violation::new(check, 1, message.to_owned()) }
    }

    fn signature(check: &str, message: &str, about: Value) -> Signature {
        Signature::of(&violation(check, message, about))
    }

    fn crash(error: &str, place: &str) -> Violation {
        let panic = json!({"message": "a report", "error": error, "place": place, "is_program": false});
        violation(names::PANIC, "a report", json!({"panic": panic}))
    }

    fn of_version_2(signature: &StableSignature) -> StableSignature {
        StableSignature::from_fields(signature.earlier[0].clone())
    }

    #[test]
    fn rules_and_kinds_tell_failures_apart_and_servers_and_wording_do_not() {
        let of = |about| signature(names::LIVENESS, "", about);
        assert_eq!(of(json!({"kind": "a", "servers": [1]})), of(json!({"kind": "a", "servers": [2]})));
        assert_eq!(of(json!({"kind": "a", "clause": "one"})), of(json!({"kind": "a", "clause": "two"})));
        assert_ne!(of(json!({"kind": "no-leader"})), of(json!({"kind": "member-lacks-entries"})));
        assert_ne!(of(json!({"rule": "a"})), of(json!({})));
    }

    #[test]
    fn a_detail_only_counts_for_shrinking() {
        let stuck = |detail| violation(names::LIVENESS, "", json!({"kind": "no-leader", "detail": detail}));
        let one = stuck("no-campaign");
        let other = stuck("majority-voted");
        assert_eq!(Signature::of(&one), Signature::of(&other));
        assert_ne!(Signature::detailed(&one), Signature::detailed(&other));
    }

    #[test]
    fn within_a_build_crashes_are_the_same_if_they_have_one_place() {
        let of = |error, place| Signature::of(&crash(error, place));
        assert_ne!(of("x", "src/a.rs:3:5"), of("x", "src/a.rs:7:9"));
        assert_eq!(of("no key", "src/a.rs:3:5"), of("no value", "src/a.rs:3:5"));
    }

    #[test]
    fn across_builds_a_crash_is_named_by_its_file_function_and_message() {
        for (frame, expected) in [
            ("/my/raft-0.7.0/src/log/mod.rs:3:5", "log/mod.rs"),
            ("/my code/raft@v1.7/raft.go:1412 +0x1d", "raft.go"),
            ("/my/raft.go:14 +0x1d fp=0xc1 sp=0xc0 pc=0x4a", "raft.go"),
            ("Server.step (/my code/raft.js:12:3)", "Server.step raft.js"),
            ("File \"/my code/raft.py\", line 12, in on_vote", "raft.py on_vote"),
            ("io.raft.Node.handle(Node.java:64)", "io.raft.Node.handle Node.java"),
        ] {
            assert_eq!(StableSignature::of(&crash("", frame)).at.as_deref(), Some(expected));
        }
        let mut in_go = crash("", "/my/raft.go:120 +0x1d");
        in_go.about.panic.as_mut().unwrap().function = Some("countVote".to_owned());
        assert_eq!(StableSignature::of(&in_go).at.as_deref(), Some("raft.go countVote"));
        let of = |error, place| StableSignature::of(&crash(error, place));
        assert_eq!(of("index 4 is not in [1 2]", "a.rs:3:5"), of("index 17 is not in []", "a.rs:9:5"));
        assert_ne!(of("no key", "a.rs:3:5"), of("no value", "a.rs:3:5"));
    }

    #[test]
    fn panics_with_one_message_in_one_rust_file_differ_by_their_position() {
        let of =
            |place: &str| StableSignature::of(&crash("called `Option::unwrap()` on a `None` value", place));
        let entry = of("src/log.rs:30:17");
        let moved = of("src/log.rs:34:17");
        let other = of("src/log.rs:80:41");
        assert!(entry.covers(&moved) && !entry.covers(&other));
        assert!(of_version_2(&entry).covers(&other) && of_version_2(&entry).omits_fields_of(&other));

        let published = |home, line| of(&format!("{home}/registry/src/index/raft-0.7.0/src/log.rs:{line}:9"));
        assert!(published("/a", 30).covers(&published("/b", 30)));
        assert!(!published("/a", 30).covers(&published("/a", 80)));
    }

    #[test]
    fn a_shared_helper_is_told_apart_by_its_caller_and_error_unless_the_entry_is_broad() {
        let of = |error, caller: &str| {
            let mut violation = crash(error, "/my/must.go:3 +0x1d");
            violation.about.panic.as_mut().unwrap().caller = Some(caller.to_owned());
            StableSignature::of(&violation)
        };
        let entry = of("open data/wal: no such file", "load");
        let other_file = of("open data/snapshot: no such file", "load");
        let other_caller = of("open data/wal: no such file", "compact");
        assert!(entry.covers(&entry) && !entry.covers(&other_file) && !entry.covers(&other_caller));

        let of_version_1 = StableSignature { caller: None, error: None, ..of_version_2(&entry) };
        assert_eq!(of_version_1.message.as_deref(), Some("open no such file"));
        assert!(of_version_1.covers(&other_file) && of_version_1.covers(&other_caller));
        assert!(of_version_1.omits_fields_of(&other_file));

        let any_error = StableSignature { error: Some(ANY.to_owned()), ..of_version_2(&entry) };
        assert!(any_error.covers(&other_file) && !any_error.covers(&other_caller));
        assert!(!any_error.omits_fields_of(&other_file));
    }

    #[test]
    fn a_context_must_be_equal_unless_the_entry_has_a_wildcard() {
        let of = |context: &[&str]| {
            StableSignature::of(&violation(names::PANIC, "", json!({"reason": "bye", "context": context})))
        };
        let seen = of(&["no metrics", "no port"]);
        assert!(of(&["no port", "no metrics"]).covers(&seen) && of(&["no port", ANY]).covers(&seen));
        assert!(!of(&["no port"]).covers(&seen) && !of(&["bad log", ANY]).covers(&seen));

        let earlier = of_version_2(&seen);
        assert!(earlier.covers(&seen) && earlier.omits_fields_of(&seen));
        assert!(earlier.covers(&of(&[])) && !earlier.omits_fields_of(&of(&[])));
    }

    #[test]
    fn an_entry_is_matched_by_the_rules_that_have_produced_it() {
        let of = |reason| StableSignature::of(&violation(names::HALT, "", json!({"reason": reason})));
        let [bare, term, commit] = ["violated", "violated term=3", "violated commit=9"].map(of);
        assert!(term.covers(&term) && !term.covers(&commit) && !bare.covers(&term));

        let entry = json!({"check": names::HALT, "message": "violated", "error": "violated", "context": []});
        let of_version_3: StableSignature = serde_json::from_value(entry).unwrap();
        assert!([&bare, &term, &commit].iter().all(|seen| of_version_3.covers(seen)));
        assert!(of_version_3.omits_fields_of(&term) && !of_version_3.omits_fields_of(&bare));
    }

    #[test]
    fn all_lines_of_a_panic_count_except_compared_values() {
        let of = |message: &str| {
            let mut violation = crash("cannot open", "a.rs:3:5");
            violation.about.panic.as_mut().unwrap().message = format!("cannot open\n{message}");
            StableSignature::of(&violation).as_entry()
        };
        assert_ne!(of("Caused by:\n  disk full"), of("Caused by:\n  bad checksum"));
        assert_eq!(of("  left: Leader\n right: None"), of("  left: Candidate\n right: None"));
    }

    #[test]
    fn an_old_entry_for_the_memory_limit_still_matches() {
        let seen =
            StableSignature::of(&violation(names::PANIC, "", json!({"kind": "out-of-memory", "reason": ""})));
        let old = |error| StableSignature {
            error: None,
            ..of_version_2(&StableSignature::of(&crash(error, "/my/main.go:3")))
        };
        assert!(old("fatal error: runtime: out of memory").covers(&seen));
        assert!(!old("fatal error: concurrent map writes").covers(&seen));
    }

    #[test]
    fn a_crash_without_a_location_is_identified_by_its_last_output() {
        let ended = |message| signature(names::PANIC, message, json!({}));
        assert_eq!(ended("n1: index 4 comes twice\nmore"), ended("n2: index 7 comes twice"));
        assert_ne!(ended("n1: index 4 comes twice"), ended("n1: index 4 is missing"));
        let asserted = |message| signature("Assertion", message, json!({"is_self_reported": true}));
        assert_ne!(asserted("n1: index 4 comes twice"), asserted("n1: index 4 is missing"));
        let halted = |reason| signature(names::HALT, "n1 halted", json!({"reason": reason}));
        assert_ne!(halted("entry 4 is missing"), halted("entry 4 is corrupt"));
    }
}
