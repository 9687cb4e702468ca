//! The value of a figure, rounded so that an irrelevant change of timing rarely shows.

use std::fmt;

use serde::Serialize;

/// A number in millionths, which is a nanosecond for the figures in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "f64")]
pub(super) struct Amount(u128);

const ONE: u128 = 1_000_000;
const TENTH: u128 = ONE / 10;

/// A figure has changed if it has moved by more than one in this many parts.
const PARTS_OF_CHANGE: u128 = 4;

impl Amount {
    /// The quotient, with two significant digits and at most one decimal. It gets more digits if it would otherwise
    /// seem to be on the other side of its `limit`. `divisor` must not be 0.
    pub(super) fn of_ratio(dividend: u128, divisor: u128, limit: Option<Self>) -> Self {
        let rounded_to =
            |step: u128| Self((2 * ONE * dividend + divisor * step) / (2 * divisor * step) * step);
        let mut step = TENTH;
        while 100 * step <= rounded_to(step).0 {
            step *= 10;
        }
        let misleads =
            |shown: Self| limit.is_some_and(|limit| (limit < shown) != limit.is_below(dividend, divisor));
        while misleads(rounded_to(step)) {
            if step == 1 {
                // It exceeds the limit by less than half a millionth.
                return Self(rounded_to(step).0 + 1);
            }
            step /= 10;
        }
        rounded_to(step)
    }

    /// Whether this is less than the exact quotient.
    pub(super) fn is_below(self, dividend: u128, divisor: u128) -> bool {
        self.0.saturating_mul(divisor) < ONE * dividend
    }

    /// Whether this differs from an `old` value by more than a quarter of that. A single tenth may be only rounding.
    pub(super) fn has_changed_from(self, old: Self) -> bool {
        let difference = self.0.abs_diff(old.0);
        TENTH < difference && old.0 < difference.saturating_mul(PARTS_OF_CHANGE)
    }
}

#[expect(clippy::float_arithmetic, reason = "files and JSON have decimal numbers")]
impl From<f64> for Amount {
    fn from(number: f64) -> Self {
        Self((number * ONE as f64).round() as u128)
    }
}

#[expect(clippy::float_arithmetic, reason = "files and JSON have decimal numbers")]
impl From<Amount> for f64 {
    fn from(Amount(millionths): Amount) -> Self {
        millionths as Self / ONE as Self
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = crate::figures::number(u64::try_from(self.0 / ONE).unwrap_or(u64::MAX));
        match self.0 % ONE {
            0 => f.write_str(&whole),
            millionths => write!(f, "{whole}.{}", format!("{millionths:06}").trim_end_matches('0')),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ratio_has_two_significant_digits() {
        let cases = [
            (0, 7, "0"),
            (1, 30, "0"),
            (104, 100, "1"),
            (425, 100, "4.3"),
            (996, 100, "10"),
            (185, 10, "19"),
        ];
        for (dividend, divisor, text) in cases.into_iter().chain([(896, 1, "900"), (4_304, 1, "4,300")]) {
            assert_eq!(Amount::of_ratio(dividend, divisor, None).to_string(), text);
        }
    }

    #[test]
    fn a_limit_is_compared_as_it_is_written() {
        assert!(!Amount::from(4.24).is_below(422, 100));
        assert!(Amount::from(4.25).is_below(429, 100));
        assert!(!Amount::from(2.5).is_below(5, 2));
    }

    #[test]
    fn rounding_never_crosses_the_limit() {
        for (dividend, divisor, limit, text) in [
            (104, 1, 100.0, "104"),
            (105, 1, 108.0, "105"),
            (104, 1, 300.0, "100"),
            (426, 100, 4.28, "4.26"),
            (1, 30, 0.0, "0.03"),
            (10_000_001, 10_000_000, 1.0, "1.000001"),
        ] {
            assert_eq!(Amount::of_ratio(dividend, divisor, Some(limit.into())).to_string(), text);
        }
    }

    #[test]
    fn a_change_is_more_than_a_quarter_and_more_than_rounding() {
        let has_changed = |old: f64, new: f64| Amount::from(new).has_changed_from(old.into());
        assert!(has_changed(4.0, 5.1) && has_changed(4.0, 2.9) && has_changed(0.0, 0.2));
        assert!(!has_changed(4.0, 5.0) && !has_changed(4.0, 3.0) && !has_changed(0.1, 0.2));
    }
}
