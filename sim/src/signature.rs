//! Decides whether two violations are the same failure. Used by the shrinker, by tests, by the
//! exam, and to group the failures found in an exploration.

use wavetank_engine::checking::{checks::Violation, names};

/// Identifies a violation independently of the servers, terms and indexes involved.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Signature {
    check: String,
    rule: Option<String>,
    clause: Option<Box<str>>,
    /// Where a process has crashed.
    place: Option<String>,
}

impl Signature {
    /// Returns the signature of a violation.
    pub fn of(Violation { check, message, about, .. }: &Violation) -> Self {
        // For a cluster that is stuck, it is chance which demand it misses first.
        let clause = about.clause.clone().filter(|_| check != names::LIVENESS);
        let place = match &about.panic {
            Some(panic) => Some(panic.place.clone()),
            // A program may end without a stack, or fail without naming its rule. Then only its words
            // tell where.
            None if check == names::PANIC || (about.is_self_reported && clause.is_none()) => {
                Some(without_numbers(message.lines().next().unwrap_or_default()))
            }
            None => None,
        };
        Self { check: check.clone(), rule: about.rule.clone(), clause, place }
    }

    /// Returns the name of the check that found the violation.
    pub fn check(&self) -> &str {
        &self.check
    }
}

/// The words of a line that have no digit, and so name no server, term or index.
fn without_numbers(line: &str) -> String {
    let words = line.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn signature(check: &str, message: &str, about: Value) -> Signature {
        let about = serde_json::from_value(about).unwrap();
        Signature::of(&Violation { about, ..Violation::new(check, 1, message.to_owned()) })
    }

    #[test]
    fn rules_and_clauses_tell_failures_apart_and_servers_do_not() {
        let of = |about| signature("Monotonic", "", about);
        assert_eq!(of(json!({"clause": "a", "servers": [1]})), of(json!({"clause": "a", "servers": [2]})));
        assert_ne!(of(json!({"clause": "a"})), of(json!({"clause": "b"})));
        assert_ne!(of(json!({"rule": "a"})), of(json!({})));
    }

    #[test]
    fn all_ways_to_be_stuck_are_one_failure() {
        let stuck = |clause| signature(names::LIVENESS, clause, json!({"clause": clause}));
        assert_eq!(stuck("a leader is elected"), stuck("clients are served"));
    }

    #[test]
    fn crashes_are_the_same_if_they_have_one_place() {
        let crash = |message, place| {
            let panic = json!({"message": message, "place": place, "is_program": false});
            signature(names::PANIC, message, json!({"panic": panic}))
        };
        assert_ne!(crash("x", "src/a.rs:3:5"), crash("x", "src/b.rs:7:9"));
        assert_eq!(crash("no key", "src/a.rs:3:5"), crash("no value", "src/a.rs:3:5"));
    }

    #[test]
    fn without_a_place_the_last_words_count() {
        let ended = |message| signature(names::PANIC, message, json!({}));
        assert_eq!(ended("n1: index 4 comes twice\nmore"), ended("n2: index 7 comes twice"));
        assert_ne!(ended("n1: index 4 comes twice"), ended("n1: index 4 is missing"));
        let asserted = |message| signature("Assertion", message, json!({"is_self_reported": true}));
        assert_ne!(asserted("n1: index 4 comes twice"), asserted("n1: index 4 is missing"));
    }
}
