//! Reduces a verdict to the parts that can be compared between runs.

use serde_json::Value;
use wavetank_sim::random::run::Verdict;

/// How a run has ended.
#[derive(Debug)]
pub(super) struct Ending {
    kind: Kind,
    words: String,
}

/// A verdict without its message, which may have numbers of events and names of files.
#[derive(Debug, PartialEq, Eq)]
enum Kind {
    Pass,
    Fail { check: String },
    Inconclusive,
}

impl Ending {
    pub(super) fn of(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Pass => Self { kind: Kind::Pass, words: "passed".to_owned() },
            Verdict::Fail(violation) => Self::failure(&violation.check),
            Verdict::Inconclusive(doubt) => Self::inconclusive(&doubt.message),
        }
    }

    /// The verdict among the lines of a trace in JSON, if it is there.
    pub(super) fn of_trace(lines: &[Value]) -> Option<Self> {
        let line = lines.iter().rfind(|line| line["verdict"].is_string())?;
        match line["verdict"].as_str()? {
            "pass" => Some(Self::of(&Verdict::Pass)),
            "fail" => line["violation"]["check"].as_str().map(Self::failure),
            // If a saved run has become another one, this verdict is about its file.
            "inconclusive" if line["expected_hash"].is_null() => {
                line["reason"].as_str().map(Self::inconclusive)
            }
            _ => None,
        }
    }

    fn failure(check: &str) -> Self {
        Self { kind: Kind::Fail { check: check.to_owned() }, words: format!("FAILED: {check} violated") }
    }

    fn inconclusive(reason: &str) -> Self {
        let reason = reason.lines().next().unwrap_or_default();
        Self { kind: Kind::Inconclusive, words: format!("inconclusive: {reason}") }
    }

    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind
    }

    pub(super) fn is_failure(&self) -> bool {
        matches!(self.kind, Kind::Fail { .. })
    }

    pub(super) fn words(&self) -> &str {
        &self.words
    }
}
