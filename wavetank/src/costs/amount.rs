//! The value of a figure, rounded so that an irrelevant change of timing rarely shows.

use std::fmt;

use serde::Serialize;

/// A number in tenths.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "f64")]
pub(super) struct Amount(u64);

/// A figure has changed if it has moved by more than one in this many parts.
const PARTS_OF_CHANGE: u64 = 4;

impl Amount {
    /// The quotient, with two significant digits and at most one decimal. `divisor` must not be 0.
    pub(super) fn of_ratio(dividend: u128, divisor: u128) -> Self {
        let in_steps_of = |tenths: u128| (20 * dividend + divisor * tenths) / (2 * divisor * tenths);
        let mut step = 1;
        while 100 <= in_steps_of(step) {
            step *= 10;
        }
        Self(u64::try_from(in_steps_of(step) * step).unwrap_or(u64::MAX))
    }

    /// Whether this is less than the exact quotient.
    pub(super) fn is_below(self, dividend: u128, divisor: u128) -> bool {
        u128::from(self.0).saturating_mul(divisor) < 10 * dividend
    }

    /// Whether this differs from an `old` value by more than a quarter of that. A single tenth may be only rounding.
    pub(super) fn has_changed_from(self, old: Self) -> bool {
        let difference = self.0.abs_diff(old.0);
        1 < difference && old.0 < difference.saturating_mul(PARTS_OF_CHANGE)
    }
}

#[expect(clippy::float_arithmetic, reason = "files and JSON have decimal numbers")]
impl From<f64> for Amount {
    fn from(number: f64) -> Self {
        Self((number * 10.0).round() as u64)
    }
}

#[expect(clippy::float_arithmetic, reason = "files and JSON have decimal numbers")]
impl From<Amount> for f64 {
    fn from(Amount(tenths): Amount) -> Self {
        tenths as Self / 10.0
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let whole = crate::figures::number(self.0 / 10);
        match self.0 % 10 {
            0 => f.write_str(&whole),
            tenths => write!(f, "{whole}.{tenths}"),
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
            assert_eq!(Amount::of_ratio(dividend, divisor).to_string(), text);
        }
    }

    #[test]
    fn a_limit_is_compared_with_the_exact_value() {
        assert!(!Amount::from(108.0).is_below(105, 1), "105 is shown as 110");
        assert!(Amount::from(101.0).is_below(104, 1), "104 is shown as 100");
        assert!(!Amount::from(2.5).is_below(5, 2));
    }

    #[test]
    fn a_change_is_more_than_a_quarter_and_more_than_rounding() {
        let has_changed = |old: f64, new: f64| Amount::from(new).has_changed_from(old.into());
        assert!(has_changed(4.0, 5.1) && has_changed(4.0, 2.9) && has_changed(0.0, 0.2));
        assert!(!has_changed(4.0, 5.0) && !has_changed(4.0, 3.0) && !has_changed(0.1, 0.2));
    }
}
