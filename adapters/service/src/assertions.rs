//! Reads the local output of the Antithesis SDK, which has the same format in every language.
//!
//! The SDK writes a line when an assertion first holds, and another one when it first fails.

use serde::Deserialize;
use serde_json::Value;
use wavetank_process::{
    counter::Counter,
    lack::Lack,
    service::Notice,
    service_branches::{ASSERTION_UNREADABLE, ASSERTIONS_ON},
};

/// The SDK's own assertion, which only concerns Antithesis's platform.
const NEEDS_CGO: &str = "Go application under test compiled with CGO enabled";

#[derive(Default, Deserialize)]
#[serde(default)]
struct Line {
    antithesis_sdk: Option<Value>,
    antithesis_assert: Option<Assertion>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Assertion {
    id: String,
    assert_type: String,
    /// `false` if the line only says that the assertion exists.
    hit: bool,
    must_hit: bool,
    condition: bool,
    location: Location,
    details: Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Location {
    file: String,
    begin_line: u64,
}

impl Assertion {
    fn is_violated(&self) -> bool {
        match self.assert_type.as_str() {
            "always" => self.hit && !self.condition,
            "reachability" => self.hit && !self.must_hit,
            _ => false,
        }
    }

    fn notices(self) -> Vec<Notice> {
        if self.is_violated() {
            // Folders differ between builds.
            let file = self.location.file.rsplit('/').next().unwrap_or_default();
            let details =
                format!("at {file}:{}, with the details {}", self.location.begin_line, self.details);
            return vec![Notice::FailedAssertion { name: self.id, details }];
        }
        match (self.must_hit, self.hit && self.condition) {
            (false, _) => Vec::new(),
            (true, false) => vec![Notice::Incremented(Counter::AssertionWanted(self.id))],
            (true, true) => vec![Notice::Incremented(Counter::AssertionHeld(self.id))],
        }
    }
}

/// Puts `null` for the numbers that the SDK for C++ prints although JSON lacks them.
fn without_bare_words(line: &str) -> String {
    let mut line = line.to_owned();
    for before in [":", ": ", ",", ", ", "["] {
        for word in ["nan", "-nan", "inf", "-inf"] {
            line = line.replace(&format!("{before}{word}"), &format!("{before}null"));
        }
    }
    line
}

/// Ignores the lines of other kinds, such as guidance and events.
pub(crate) fn notices(line: &str) -> Vec<Notice> {
    match serde_json::from_str(line).or_else(|_| serde_json::from_str(&without_bare_words(line))) {
        Ok(Line { antithesis_assert: Some(assertion), .. }) if assertion.id != NEEDS_CGO => {
            [vec![Notice::Counted(ASSERTIONS_ON)], assertion.notices()].concat()
        }
        Ok(Line { antithesis_sdk: Some(_), .. }) => vec![Notice::Counted(ASSERTIONS_ON)],
        Err(error) if !line.trim().is_empty() => vec![
            Notice::Counted(ASSERTION_UNREADABLE),
            Notice::Lack(Lack::doubt("an assertion cannot be read, and may have failed").with_detail(error)),
        ],
        _ => Vec::new(),
    }
}
