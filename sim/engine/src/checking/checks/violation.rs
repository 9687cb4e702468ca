//! A violation: what has failed, why, and who is involved.

mod json;

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{About, FailureCause};
use crate::checking::{
    names,
    rules::{self, Rule},
};
use json::{JsonCause, JsonViolation};

/// A violation of an invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "JsonViolation", into = "JsonViolation")]
pub struct Violation {
    /// The check that found the violation.
    pub check: String,
    /// The event after which the violation was found.
    pub event: u64,
    /// A description of the violation.
    pub message: String,
    /// Why the run has failed.
    pub cause: FailureCause,
    /// The servers, terms and indexes involved.
    pub about: About,
}

impl Violation {
    /// Creates a violation that does not involve any particular server. Its cause has no details.
    pub fn new(check: &str, event: u64, message: String) -> Self {
        let cause = JsonCause::default().into_cause(check);
        Self { check: check.to_owned(), event, message, cause, about: About::default() }
    }

    /// Returns the broken rule, if it is one that can be allowed.
    pub fn rule(&self) -> Option<&'static Rule> {
        let name = match &self.cause {
            FailureCause::Answer(answer) => answer.refusal_rule.as_deref(),
            cause => cause.rule(),
        };
        rules::find(name?).ok()
    }

    /// Returns `true` if something has not happened, which cannot be attributed to a single event.
    pub fn is_inaction(&self) -> bool {
        names::is_about_inaction(&self.check)
    }

    /// Returns the form for a JSON report, without the long fields that the message repeats.
    pub fn abridged(&self) -> impl Serialize {
        JsonViolation::from(self.clone()).abridged()
    }

    /// Attaches the peer message that violated the invariant.
    pub fn add_sent(&mut self, sent: String) {
        self.message += &sent_line(&sent);
        self.about.sent = Some(sent);
    }

    /// Returns the description of the violation without the [offending message](About::sent).
    pub fn finding(&self) -> &str {
        let line = self.about.sent.as_deref().map(sent_line).unwrap_or_default();
        self.message.strip_suffix(&line).unwrap_or(&self.message)
    }
}

/// The prefix of the line in a violation's description that shows the offending message.
pub const SENT: &str = "with this message: ";

fn sent_line(sent: &str) -> String {
    format!("\n{SENT}{sent}")
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} violated at event {}: {}", self.check, self.event, self.message)?;
        // This check finds that something does not happen, so the state is all there is to see.
        if matches!(self.cause, FailureCause::Stall(_)) && !self.about.state.is_empty() {
            f.write_str("\nfinal state:")?;
            self.about.state.iter().try_for_each(|line| write!(f, "\n  {line}"))?;
        }
        Ok(())
    }
}
