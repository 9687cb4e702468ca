//! Decides whether two violations are the same failure.
//!
//! A [`Signature`] compares violations of one build: the shrinker, the groups of an exploration and the
//! exam use it. A [`StableSignature`] compares violations across builds, for files of known failures.
//! It leaves out whatever an unrelated edit changes, such as line numbers.
//!
//! Neither proves that two violations have the same cause. Two bugs can break the same invariant in the
//! same way.

use serde::{Deserialize, Serialize};
use wavetank_engine::checking::{
    checks::{Panicked, Violation},
    names,
};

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
        let stable = StableSignature::of(violation);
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
}

impl StableSignature {
    /// Returns the stable signature of a violation.
    pub fn of(Violation { check, message, about, .. }: &Violation) -> Self {
        let own_words = match (&about.panic, &about.clause) {
            (Some(panic), _) => Some(&*panic.error),
            (None, Some(invariant)) if about.is_self_reported => Some(&**invariant),
            (None, _) if about.reason.is_some() => about.reason.as_deref(),
            // A program may break the protocol, or fail without naming its invariant.
            (None, _) if about.is_self_reported || check == names::PANIC => message.lines().next(),
            (None, _) => None,
        };
        Self {
            check: check.clone(),
            rule: about.rule.clone(),
            kind: about.kind.as_deref().map(str::to_owned),
            at: about.panic.as_ref().map(|panic| file_and_function(panic)),
            message: own_words.map(constant_words).filter(|words| !words.is_empty()),
        }
    }
}

impl std::fmt::Display for StableSignature {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { check, rule, kind, at, message } = self;
        f.write_str(check)?;
        rule.iter().chain(kind).try_for_each(|name| write!(f, "/{name}"))?;
        at.iter().try_for_each(|at| write!(f, " in {at}"))?;
        message.iter().try_for_each(|message| write!(f, " \"{message}\""))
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
    fn without_a_place_the_last_words_count() {
        let ended = |message| signature(names::PANIC, message, json!({}));
        assert_eq!(ended("n1: index 4 comes twice\nmore"), ended("n2: index 7 comes twice"));
        assert_ne!(ended("n1: index 4 comes twice"), ended("n1: index 4 is missing"));
        let asserted = |message| signature("Assertion", message, json!({"is_self_reported": true}));
        assert_ne!(asserted("n1: index 4 comes twice"), asserted("n1: index 4 is missing"));
        let halted = |reason| signature(names::HALT, "n1 halted", json!({"reason": reason}));
        assert_ne!(halted("entry 4 is missing"), halted("entry 4 is corrupt"));
    }
}
