//! Decides whether two violations are the same failure.
//!
//! [`Signature::of`] reduces a violation to a key, and its [purpose](KeyFor) says how much the key keeps. Equal keys do not
//! prove that there is one bug, since two bugs can break the same invariant in the same way.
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
//!
//! `entry.rs` matches the entries of known failures, which may be broader than a key. `earlier.rs` has all that is
//! needed only for the entries of earlier versions.

mod texts;
mod entry;
mod earlier;

use std::fmt;

use serde::{Deserialize, Serialize};
use wavetank_engine::checking::checks::{CrashKind, FailureCause, StallDiagnosis, Violation};

use entry::ANY;
use texts::Texts;

/// What a signature is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyFor {
    /// For a file of known failures. The key survives an update of wavetank, and edits that move lines of the
    /// implementation.
    Storing,
    /// For the reports of a search. Each entry that `--accept` would add gets its own, and so does each crashing line.
    Grouping,
    /// For other runs of the same build, which may reach the bug in other circumstances, or have no trace.
    Comparing,
    /// Like `Comparing`, with the cause's [detail](FailureCause::detail). The shrinker must not turn one bug into another.
    Shrinking,
}

/// Identifies a violation independently of the servers, terms and indexes involved.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Signature {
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
    /// The words of the implementation's error. `message` has only the first few. This has more, and all
    /// of them if the cause has a context (see `texts.rs`).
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
    /// The version of the algorithm that has derived `message`, `error` and `context` from the
    /// implementation's output. `None` if the signature quotes no output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// What tells failures apart only within one build.
    #[serde(skip)]
    detail: Option<String>,
}

impl Signature {
    /// The current [`version`](Self::version). It is that of the first file format with these rules.
    pub const VERSION: u64 = 4;

    /// Returns the key of a violation. Only keys for the same purpose can be compared.
    pub fn of(violation: &Violation, purpose: KeyFor) -> Self {
        let cause = &violation.cause;
        let signature = Self::without_diagnosis(violation);
        match purpose {
            KeyFor::Storing => signature.with_diagnosis(cause),
            KeyFor::Grouping => Self { detail: exact_place(cause), ..signature.with_diagnosis(cause) },
            KeyFor::Comparing => signature.without_circumstances(cause),
            KeyFor::Shrinking => {
                Self { detail: cause.detail().map(str::to_owned), ..signature.without_circumstances(cause) }
            }
        }
    }

    /// Whether two violations [compare](KeyFor::Comparing) as equal, and no two diagnoses tell them apart.
    pub fn is_shared(one: &Violation, other: &Violation) -> bool {
        let diagnoses = [one, other].map(|violation| violation.cause.diagnosis());
        let may_agree =
            diagnoses.contains(&&StallDiagnosis::NotExamined) || diagnoses[0].name() == diagnoses[1].name();
        may_agree && Self::of(one, KeyFor::Comparing) == Self::of(other, KeyFor::Comparing)
    }

    /// Returns what any run shows of this failure, even one without a trace.
    fn without_diagnosis(violation: &Violation) -> Self {
        let Violation { check, cause, about, .. } = violation;
        let named = Self {
            check: check.clone(),
            rule: cause.rule().map(str::to_owned),
            kind: cause.kind().map(str::to_owned),
            at: cause.panic().map(texts::file_and_function),
            caller: cause.panic().and_then(|panic| panic.caller.clone()),
            symptom: cause.symptom().map(str::to_owned),
            after: about.after.clone(),
            ..Self::default()
        };
        if let Some(Texts { message, error, context }) = Texts::of(violation) {
            return Self {
                message,
                error: Some(error),
                context: Some(context),
                version: Some(Self::VERSION),
                ..named
            };
        }
        // An entry for the other wrong answers must not cover those that have a symptom.
        let empty_symptom = matches!(cause, FailureCause::Answer(_)).then(String::new);
        Self { symptom: named.symptom.or(empty_symptom), error: texts::empty_error(cause), ..named }
    }

    fn with_diagnosis(self, cause: &FailureCause) -> Self {
        match cause.diagnosis() {
            StallDiagnosis::NotExamined => self,
            StallDiagnosis::NotFound => Self { diagnosis: Some(String::new()), ..self },
            StallDiagnosis::Found { name, .. } => {
                // The kind of a failed expectation is its step, which the diagnosis does not replace.
                let kind = self.kind.filter(|_| matches!(cause, FailureCause::Step(_)));
                Self { diagnosis: Some(name.clone()), kind, symptom: None, error: None, ..self }
            }
        }
    }

    fn without_circumstances(self, cause: &FailureCause) -> Self {
        let Self { check, rule, kind, message, .. } = self;
        let core = Self { check, rule, kind, message, ..Self::default() };
        match (cause, exact_place(cause)) {
            // Within one build, the line identifies a crash better than its message does.
            (_, Some(place)) => Self { at: Some(place), message: None, ..core },
            // Shrinking rewrites the step.
            (FailureCause::Step(_), None) => Self { kind: None, ..core },
            (_, None) => core,
        }
    }
}

/// Returns the line of a crash. That of a hang comes from samples, so it may differ in a repetition of the same run.
fn exact_place(cause: &FailureCause) -> Option<String> {
    let panic = cause.panic().filter(|_| cause.crash_kind() != Some(&CrashKind::Hung))?;
    Some(panic.place.clone())
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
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

#[cfg(test)]
mod tests;
