//! Reduces a verdict to the parts that can be compared between runs.

use serde_json::Value;
use wavetank_sim::{checking::names, random::run::Verdict};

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
    EndedByHost,
}

impl Ending {
    pub(super) fn of(verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Pass => Self { kind: Kind::Pass, words: "passed".to_owned() },
            Verdict::Fail(violation) => Self::failure(&violation.check),
            Verdict::Inconclusive(doubt) => Self::inconclusive(&doubt.message, verdict.is_ended_by_host()),
        }
    }

    /// The verdict among the lines of a trace in JSON, if it is there.
    pub(super) fn of_trace(lines: &[Value]) -> Option<Self> {
        let line = lines.iter().rfind(|line| line["verdict"].is_string())?;
        let is_ended_by_host = line["ended_by_host"] == true;
        match line["verdict"].as_str()? {
            "pass" => Some(Self::of(&Verdict::Pass)),
            "fail" => line["violation"]["check"].as_str().map(Self::failure),
            // If a saved run has become another one, this verdict is about its file.
            "inconclusive" if line["expected_hash"].is_null() || is_ended_by_host => {
                Some(Self::inconclusive(line["reason"].as_str()?, is_ended_by_host))
            }
            _ => None,
        }
    }

    fn failure(check: &str) -> Self {
        Self { kind: Kind::Fail { check: check.to_owned() }, words: format!("FAILED: {check} violated") }
    }

    fn inconclusive(reason: &str, is_ended_by_host: bool) -> Self {
        let reason = reason.lines().next().unwrap_or_default();
        let kind = if is_ended_by_host { Kind::EndedByHost } else { Kind::Inconclusive };
        Self { kind, words: format!("inconclusive: {reason}") }
    }

    pub(super) fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind
    }

    pub(super) fn is_failure(&self) -> bool {
        matches!(self.kind, Kind::Fail { .. })
    }

    pub(super) fn is_ended_by_host(&self) -> bool {
        self.kind == Kind::EndedByHost
    }

    /// Whether a process has crashed, or has used something that is not simulated.
    pub(super) fn is_crash(&self) -> bool {
        matches!(&self.kind, Kind::Fail { check } if [names::PANIC, names::UNSUPPORTED].contains(&&**check))
    }

    pub(super) fn words(&self) -> &str {
        &self.words
    }
}
