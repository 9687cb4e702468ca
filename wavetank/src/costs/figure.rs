//! One figure of a workload: its average over the runs, and the rule that it breaks.

use std::fmt;

use serde::{Serialize, Serializer, ser::SerializeMap as _};
use wavetank_sim::checking::rules::{self, Rule};

use super::{amount::Amount, meter::Reading};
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Value {
    Measured(Amount),
    /// In at least one run, a follower has not caught up.
    Never,
    /// In at least one run, it was still catching up when the wait ended.
    Late,
    /// The reason why at least one run does not show it.
    Unseen(&'static str),
}

/// The ratio of the sums, or else the first reading that is no ratio.
fn sum(readings: &[Reading]) -> Reading {
    let (mut dividends, mut divisors) = (0, 0);
    for reading in readings {
        let Reading::Ratio(dividend, divisor) = reading else { return *reading };
        dividends += dividend;
        divisors += divisor;
    }
    Reading::Ratio(dividends, divisors)
}

impl Value {
    fn of(reading: Reading) -> Self {
        match reading {
            Reading::Ratio(dividend, divisor) => Self::Measured(Amount::of_ratio(dividend, divisor)),
            Reading::Never => Self::Never,
            Reading::Late => Self::Late,
            Reading::Unseen(reason) => Self::Unseen(reason),
        }
    }

    pub(super) fn amount(self) -> Option<Amount> {
        if let Self::Measured(amount) = self { Some(amount) } else { None }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Measured(amount) => amount.fmt(f),
            Self::Never => f.write_str("never"),
            Self::Late => f.write_str("too slow"),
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
            Self::Never => fields.serialize_entry("reason", "never")?,
            Self::Late => fields.serialize_entry("reason", "too slow")?,
            Self::Unseen(reason) => fields.serialize_entry("reason", reason)?,
        }
        fields.end()
    }
}

impl Figure {
    pub(super) fn of(PlannedFigure { measure, minimum, limit }: PlannedFigure, readings: &[Reading]) -> Self {
        let total = sum(readings);
        let value = Value::of(total);
        let limit = limit.map(Amount::from);
        let rule = rule_of_limit(measure);
        // The rounded value could be on the other side of the limit.
        let breaks = match total {
            Reading::Ratio(dividend, divisor) => {
                limit.filter(|limit| limit.is_below(dividend, divisor)).map(|_| rule)
            }
            Reading::Never => Some(rules::CATCH_UP_COMPLETES),
            Reading::Late => Some(rule),
            Reading::Unseen(_) => None,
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
        match (self.value, self.limit.filter(|_| self.breaks.is_some())) {
            (Value::Unseen(reason), _) => Some(reason.to_owned()),
            (Value::Never | Value::Late, _) => Some("still behind when the wait ends".to_owned()),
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
