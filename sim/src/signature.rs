//! Tells the failures of one bug from those of another, before anything is shrunk.

use wavetank_sim::checking::{
    checks::{Panicked, Violation},
    names,
};

/// How many words of a message say what has happened. Later ones tend to give details.
const FIRST_WORDS: usize = 4;

/// What a violation is like. Those of one kind probably have one cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailureKind<'v> {
    pub(crate) check: &'v str,
    /// Words of the message, without names and numbers.
    words: Vec<&'v str>,
    /// The place in the source, which tells one panic from another.
    place: Option<&'v str>,
}

impl<'v> FailureKind<'v> {
    pub(crate) fn of(violation: &'v Violation) -> Self {
        let check = &*violation.check;
        let panic = violation.about.panic.as_deref();
        let words = match (check, panic) {
            // It is chance which condition or which operation fails first.
            (names::LIVENESS | names::LINEARIZABILITY, _) => Vec::new(),
            (_, Some(Panicked { is_program: false, .. })) => Vec::new(),
            // The first line says what a program has done wrong.
            (names::PANIC, _) => plain_words(violation.message.lines().next().unwrap_or_default()).collect(),
            _ => plain_words(&violation.message).take(FIRST_WORDS).collect(),
        };
        Self { check, words, place: panic.map(|panic| &*panic.place) }
    }

    /// The kind that has all violations of a check.
    pub(crate) fn of_check(check: &'v str) -> Self {
        Self { check, words: Vec::new(), place: None }
    }
}

/// The words of a text that have no digit, and so name no server, term or index.
fn plain_words(text: &str) -> impl Iterator<Item = &str> {
    text.split_whitespace().filter(|word| !word.contains(|letter: char| letter.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn are_alike(check: &str, messages: [&str; 2]) -> bool {
        let [one, other] = messages.map(|message| Violation::new(check, 1, message.to_owned()));
        FailureKind::of(&one) == FailureKind::of(&other)
    }

    /// A panic, as an exploration has saved it.
    fn panic(message: &str, place: &str) -> Violation {
        let panic = serde_json::json!({"message": message, "place": place, "is_program": false});
        let mut violation = Violation::new("Panic", 1, message.to_owned());
        violation.about.panic = serde_json::from_value(panic).unwrap();
        violation
    }

    #[test]
    fn failures_are_alike_if_they_differ_only_in_names_and_numbers() {
        assert!(are_alike("Liveness", ["there is no leader", "c1 waits for an answer"]));
        assert!(are_alike("Votes", ["n1 took back its vote in t3", "n2 took back its vote in t5"]));
        assert!(!are_alike("Votes", ["n1 took back its vote in t3", "n1 voted twice in t3"]));
    }

    #[test]
    fn panics_are_alike_if_they_have_one_place() {
        assert_ne!(
            FailureKind::of(&panic("x", "src/a.rs:3:5")),
            FailureKind::of(&panic("x", "src/b.rs:7:9"))
        );
        assert_eq!(
            FailureKind::of(&panic("no key", "src/a.rs:3:5")),
            FailureKind::of(&panic("no value", "src/a.rs:3:5"))
        );
    }
}
