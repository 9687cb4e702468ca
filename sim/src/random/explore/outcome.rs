//! What a summary keeps of a run that has not passed.

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use wavetank_engine::{checking::checks::FailureCause, cluster::event::Fingerprint};
use wavetank_runs::random::run::{Inconclusive, Report, Verdict};

/// The information that a summary stores about a single run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Outcome {
    /// The run's seed.
    pub seed: u64,
    /// The result of the run.
    #[serde(flatten, serialize_with = "write_verdict", deserialize_with = "read_verdict")]
    pub verdict: Verdict,
    /// The fingerprint of all events in the run.
    #[serde(serialize_with = "to_text", deserialize_with = "from_text")]
    pub hash: Fingerprint,
    /// The number of events in the run.
    pub events: u64,
    /// The rules of the known failures after which the run continued. They must be allowed to repeat it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
}

impl Outcome {
    /// Returns the outcome of this seed's run, which was allowed to break these rules.
    pub fn of(seed: u64, report: &Report, after: &[String]) -> Self {
        let Report { hash, events, .. } = *report;
        Self { seed, verdict: report.verdict.clone(), hash, events, after: after.to_vec() }
    }

    /// Returns why the run has failed, if it has.
    pub fn cause(&self) -> Option<&FailureCause> {
        self.verdict.violation().map(|violation| &violation.cause)
    }

    /// Returns the name of the check that found a violation, if any.
    pub fn check(&self) -> Option<&str> {
        self.verdict.violation().map(|violation| violation.check.as_str())
    }
}

/// The JSON of an inconclusive verdict is only its message, so the reason has a field of its own.
#[derive(Serialize, Deserialize)]
struct StoredVerdict<V> {
    verdict: V,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    doubt: Option<Inconclusive>,
}

fn write_verdict<S: Serializer>(verdict: &Verdict, serializer: S) -> Result<S::Ok, S::Error> {
    StoredVerdict { verdict, doubt: verdict.inconclusive() }.serialize(serializer)
}

fn read_verdict<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Verdict, D::Error> {
    let stored = StoredVerdict::deserialize(deserializer)?;
    Ok(match (stored.verdict, stored.doubt) {
        (Verdict::Inconclusive(doubt), Some(reason)) => Verdict::Inconclusive(reason.because(doubt.message)),
        (verdict, _) => verdict,
    })
}

pub(super) fn to_text<S: Serializer>(hash: &Fingerprint, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(hash)
}

pub(super) fn from_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Fingerprint, D::Error> {
    u128::from_str_radix(&String::deserialize(deserializer)?, 16).map(Fingerprint).map_err(D::Error::custom)
}
