//! One figure of a workload: its average over the runs, and the rule that it breaks.

use std::fmt;

use serde::{Serialize, Serializer, ser::SerializeMap as _};
use wavetank_sim::checking::rules::{self, Rule};

use super::{
    amount::Amount,
    reading::{Lag, Reading},
};
use crate::files::scenario::costs::{Measure, PlannedFigure};

#[derive(Clone, Debug, Serialize)]
pub(super) struct Figure {
    pub(super) name: String,
    #[serde(flatten)]
    pub(super) value: Value,
    pub(super) minimum: Option<Amount>,
    pub(super) limit: Option<Amount>,
    /// The rule that the value breaks, even if the implementation is allowed to.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "by_name")]
    pub(super) breaks: Option<&'static Rule>,
    /// The rule of a limit that could not be checked, because the value was not observed.
    #[serde(skip)]
    pub(super) unchecked: Option<&'static Rule>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn by_name<S: Serializer>(rule: &Option<&Rule>, serializer: S) -> Result<S::Ok, S::Error> {
    rule.map(|rule| rule.name).serialize(serializer)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Measured(Amount),
    /// In at least one run, a follower was still behind when the wait ended.
    Behind(Lag),
    /// The reason why at least one run does not show it.
    Unseen(String),
}

/// The ratio of the sums. If a reading is no ratio: the worst lag, or else the first reason.
fn sum(readings: &[Reading]) -> Reading {
    let lag = |reading: &Reading| if let Reading::Behind(lag) = reading { Some(*lag) } else { None };
    if let Some(worst) = readings.iter().filter_map(lag).max() {
        return Reading::Behind(worst);
    }
    let (mut dividends, mut divisors) = (0, 0);
    for reading in readings {
        let Reading::Ratio(dividend, divisor) = reading else { return *reading };
        dividends += dividend;
        divisors += divisor;
    }
    Reading::Ratio(dividends, divisors)
}

impl Value {
    pub(super) fn amount(&self) -> Option<Amount> {
        if let Self::Measured(amount) = self { Some(*amount) } else { None }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Measured(amount) => amount.fmt(f),
            Self::Behind(Lag::Slow) => f.write_str("too slow"),
            Self::Behind(Lag::UnderLoad | Lag::InTransfer | Lag::Stuck) => f.write_str("never"),
            Self::Unseen(_) => f.write_str("not observed"),
        }
    }
}

/// JSON has a number in `value`, or else `null` there and a `reason`.
impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(None)?;
        fields.serialize_entry("value", &self.amount())?;
        match self {
            Self::Measured(_) => (),
            Self::Behind(_) => fields.serialize_entry("reason", &self.to_string())?,
            Self::Unseen(reason) => fields.serialize_entry("reason", reason)?,
        }
        fields.end()
    }
}

impl Figure {
    /// `unmet` describes a precondition that one of the runs has not met. That makes a workload cheaper, so it takes
    /// back a value within its limit, but hides none that breaks a rule.
    pub(super) fn of(planned: PlannedFigure, readings: &[Reading], unmet: Option<&str>) -> Self {
        let PlannedFigure { measure, minimum, limit } = planned;
        let limit = limit.map(Amount::from);
        let rule = rule_of_limit(measure);
        let (value, breaks) = match sum(readings) {
            Reading::Ratio(dividend, divisor) => {
                let is_exceeded = limit.is_some_and(|limit| limit.is_below(dividend, divisor));
                (Value::Measured(Amount::of_ratio(dividend, divisor, limit)), is_exceeded.then_some(rule))
            }
            Reading::Behind(lag) => {
                let broken = match lag {
                    Lag::Slow => rule,
                    Lag::UnderLoad | Lag::InTransfer => rules::CATCH_UP_COMPLETES,
                    Lag::Stuck => rules::IDLE_CATCH_UP,
                };
                (Value::Behind(lag), Some(broken))
            }
            Reading::Unseen(reason) => (Value::Unseen(reason.to_owned()), None),
        };
        let value = match unmet {
            Some(unmet) if breaks.is_none() => Value::Unseen(unmet.to_owned()),
            _ => value,
        };
        let unchecked = (limit.is_some() && matches!(value, Value::Unseen(_))).then_some(rule);
        Self {
            name: measure.to_string(),
            value,
            minimum: minimum.map(Amount::from),
            limit,
            breaks,
            unchecked,
        }
    }

    /// What a reader must know about the value, if anything.
    pub(super) fn remark(&self) -> Option<String> {
        match (&self.value, self.limit.filter(|_| self.breaks.is_some())) {
            (Value::Unseen(reason), _) => Some(reason.clone()),
            (Value::Behind(Lag::Stuck), _) => Some("stays behind even without load or faults".to_owned()),
            (Value::Behind(Lag::InTransfer), _) => Some(
                "may be stuck: its snapshot is still being sent long after the load has ended".to_owned(),
            ),
            (Value::Behind(_), _) => Some("still behind when the wait ends".to_owned()),
            (Value::Measured(_), limit) => limit.map(|limit| format!("above the limit of {limit}")),
        }
    }
}

fn rule_of_limit(measure: Measure) -> &'static Rule {
    match measure {
        Measure::Time | Measure::WriteLatency | Measure::ReadLatency => rules::LATENCY_BOUNDED,
        Measure::CatchUp(_) => rules::CATCH_UP_BOUNDED,
        Measure::Messages
        | Measure::MessagesWith(_)
        | Measure::MessagesPerRequest
        | Measure::MessagesPerHeartbeat => rules::MESSAGES_BOUNDED,
        Measure::Copies | Measure::CopiesTo(_) | Measure::Snapshots => rules::COPIES_BOUNDED,
        Measure::DiskOperations | Measure::DiskOperationsPerRequest => rules::DISK_USE_BOUNDED,
        Measure::Failover | Measure::NewTerms | Measure::DeposedLeaders => rules::ELECTIONS_BOUNDED,
    }
}
