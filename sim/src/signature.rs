//! Decides whether two violations are the same failure.
//!
//! A [`Signature`] compares violations of one build: the shrinker, the groups of an exploration and the
//! exam use it. A [`StableSignature`] compares violations across builds, for files of known failures.
//! It leaves out whatever an unrelated edit changes, such as line numbers.
//!
//! Neither proves that two violations have the same cause. Two bugs can break the same invariant in the
//! same way.

mod error_words;

use serde::{Deserialize, Serialize};
use wavetank_engine::checking::{
    checks::{About, Panicked, Violation},
    names,
};

/// In an entry of a file, this value of a narrowing field matches any value.
const ANY: &str = "*";

const OUT_OF_MEMORY: &str = "out-of-memory";

/// Only the first words of a message count. Later ones are often a dump of the state.
const MESSAGE_WORDS: usize = 12;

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
        let stable = StableSignature::of(violation).broadened();
        // Within one build, the line identifies a crash better than its message does.
        let base = match &violation.about.panic {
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
    /// The words of the implementation's error. Unlike `message`, they include file names and the text of a
    /// log line in JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The signature that earlier releases gave the same violation.
    #[serde(skip)]
    former: Option<Box<Self>>,
}

impl StableSignature {
    /// Returns the stable signature of a violation.
    pub fn of(violation: &Violation) -> Self {
        let present = Self::from_parts(violation, &violation.about);
        // Some limits of the simulation used to be reported as crashes.
        let check = if violation.check == names::UNSUPPORTED { names::PANIC } else { &violation.check };
        let former = violation
            .about
            .former
            .as_ref()
            .map(|former| Self { check: check.to_owned(), ..Self::from_parts(violation, former) });
        Self { former: former.filter(|former| *former != present).map(Box::new), ..present }
    }

    fn from_parts(Violation { check, message, .. }: &Violation, about: &About) -> Self {
        let own_words = match (&about.panic, &about.clause) {
            (Some(panic), _) => Some(&*panic.error),
            (None, Some(invariant)) if about.is_self_reported => Some(&**invariant),
            (None, _) if about.reason.is_some() => about.reason.as_deref(),
            // A program may break the protocol, or fail without naming its invariant.
            (None, _) if about.is_self_reported || check == names::PANIC => message.lines().next(),
            (None, _) => None,
        };
        let whole_error =
            about.panic.as_ref().map(|panic| &*panic.whole_error).filter(|error| !error.is_empty());
        // An entry for the other violations of this check must not cover those that have a symptom.
        // Nor must a new entry cover the former signature of another violation.
        let no_symptom = (check == names::LINEARIZABILITY || about.former.is_some()).then_some("");
        let error = whole_error.or(about.error.as_deref()).or(own_words);
        // An anomaly has never had an `error`, so old entries with an empty one must not begin to cover it.
        let is_anomaly = check == names::LINEARIZABILITY && about.former.is_some();
        let no_error = (about.symptom.is_some() && !is_anomaly).then(String::new);
        Self {
            former: None,
            check: check.clone(),
            rule: about.rule.clone(),
            kind: about.kind.as_deref().map(str::to_owned),
            at: about.panic.as_ref().map(|panic| without_registers(&file_and_function(panic))),
            message: own_words.map(constant_words).filter(|words| !words.is_empty()),
            caller: about.panic.as_ref().and_then(|panic| panic.caller.clone()),
            symptom: about.symptom.as_deref().or(no_symptom).map(str::to_owned),
            // Without a value, an entry for this symptom would cover the same symptom with any error.
            error: error.map(error_words::of).or(no_error),
        }
    }

    /// Returns `true` if an entry with this signature applies to a violation with the signature `seen`.
    pub fn covers(&self, seen: &Self) -> bool {
        self.covers_present(seen) || seen.former.as_ref().is_some_and(|former| self.covers_present(former))
    }

    fn covers_present(&self, seen: &Self) -> bool {
        // In files of version 1, exceeding the memory limit is a crash at the allocation that happened to fail.
        if seen.kind.as_deref() == Some(OUT_OF_MEMORY) && self.is_old_crash_without_memory() {
            return true;
        }
        let is_covered =
            |(own, seen): (Option<&str>, Option<&str>)| own.is_none_or(|own| own == ANY || Some(own) == seen);
        (&self.check, &self.rule, &self.kind) == (&seen.check, &seen.rule, &seen.kind)
            && self.message == seen.message
            && self.at.as_deref().map(without_registers) == seen.at
            && self.narrowing_fields(seen).all(is_covered)
    }

    /// Returns this signature without the fields that narrow it.
    #[must_use]
    pub fn broadened(&self) -> Self {
        Self { caller: None, symptom: None, error: None, former: None, ..self.clone() }
    }

    fn is_old_crash_without_memory(&self) -> bool {
        let says_so = |message: &String| {
            message.contains("out of memory") || message.contains("cannot allocate memory")
        };
        self.check == names::PANIC && self.error.is_none() && self.message.as_ref().is_some_and(says_so)
    }

    /// Returns `true` if this signature lacks a field that would narrow it to `seen`. Files of
    /// version 1 have such entries.
    pub fn omits_fields_of(&self, seen: &Self) -> bool {
        let is_outdated = self.covers(seen) && !self.covers_present(seen);
        is_outdated || self.narrowing_fields(seen).any(|(own, seen)| own.is_none() && seen.is_some())
    }

    fn narrowing_fields<'s>(
        &'s self,
        other: &'s Self,
    ) -> impl Iterator<Item = (Option<&'s str>, Option<&'s str>)> {
        let fields = |it: &'s Self| [&it.caller, &it.symptom, &it.error].map(Option::as_deref);
        fields(self).into_iter().zip(fields(other))
    }
}

impl std::fmt::Display for StableSignature {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { check, rule, kind, at, message, caller, symptom, error, former: _ } = self;
        f.write_str(check)?;
        rule.iter()
            .chain(kind)
            .chain(symptom)
            .filter(|name| !name.is_empty())
            .try_for_each(|name| write!(f, "/{name}"))?;
        at.iter().try_for_each(|at| write!(f, " in {at}"))?;
        caller.iter().try_for_each(|caller| write!(f, " from {caller}"))?;
        // The message reads better, since it has its punctuation.
        let in_message = message.as_deref().map(error_words::of).unwrap_or_default();
        let longer = error.as_ref().filter(|error| ![&in_message, "", ANY].contains(&error.as_str()));
        longer.or(message.as_ref()).iter().try_for_each(|words| write!(f, " \"{words}\""))
    }
}

fn has_digit(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns the first words of a message that cannot be a server, a term, an index or a path.
fn constant_words(message: &str) -> String {
    let is_constant =
        |word: &&str| word.contains(char::is_alphabetic) && !has_digit(word) && !word.contains('/');
    message.split_whitespace().filter(is_constant).take(MESSAGE_WORDS).collect::<Vec<_>>().join(" ")
}

/// Removes the addresses that Go adds to each frame after a fatal error. Files of version 1 may contain them.
fn without_registers(at: &str) -> String {
    let is_register = |word: &&str| ["fp=", "sp=", "pc="].iter().any(|name| word.starts_with(name));
    at.split(' ').filter(|word| !is_register(word)).collect::<Vec<_>>().join(" ")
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

        let of_version_1 = StableSignature { caller: None, error: None, ..entry.clone() };
        assert_eq!(of_version_1.message.as_deref(), Some("open no such file"));
        assert!(of_version_1.covers(&other_file) && of_version_1.covers(&other_caller));
        assert!(of_version_1.omits_fields_of(&other_file));

        let any_error = StableSignature { error: Some(ANY.to_owned()), ..entry };
        assert!(any_error.covers(&other_file) && !any_error.covers(&other_caller));
        assert!(!any_error.omits_fields_of(&other_file));
    }

    #[test]
    fn an_old_entry_for_the_memory_limit_still_matches() {
        let seen =
            StableSignature::of(&violation(names::PANIC, "", json!({"kind": OUT_OF_MEMORY, "reason": ""})));
        let old =
            |error| StableSignature { error: None, ..StableSignature::of(&crash(error, "/my/main.go:3")) };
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
