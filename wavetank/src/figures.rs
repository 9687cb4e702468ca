//! Formats numbers and durations for people.

use std::time::Duration;

use thousands::Separable as _;

/// A number with separators: `7,962,311`.
pub(crate) fn number(number: u64) -> String {
    number.separate_with_commas()
}

/// A number and a noun, in the singular or the plural: `1 seed`, `2 seeds`.
pub(crate) fn count(number: u64, thing: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {thing}{plural}", self::number(number))
}

/// A duration: `340ms`, `21.4s`, `12m 05s`, `3h 12m`.
pub(crate) fn duration(duration: Duration) -> String {
    let (seconds, milliseconds) = (duration.as_secs(), duration.subsec_millis());
    match seconds {
        0 => format!("{milliseconds}ms"),
        1..60 => format!("{seconds}.{}s", milliseconds / 100),
        60..3_600 => format!("{}m {:02}s", seconds / 60, seconds % 60),
        _ => format!("{}h {:02}m", number(seconds / 3_600), seconds / 60 % 60),
    }
}

/// The number per second, rounded down.
pub(crate) fn rate(count: u64, duration: Duration) -> u64 {
    let nanoseconds = duration.as_nanos().max(1);
    u64::try_from(u128::from(count) * 1_000_000_000 / nanoseconds).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_grouped_from_the_right() {
        let cases = [(0, "0"), (999, "999"), (1_000, "1,000"), (12_345, "12,345"), (1_234_567, "1,234,567")];
        for (number, text) in cases {
            assert_eq!(super::number(number), text);
        }
        assert_eq!([0, 1, 2_000].map(|n| count(n, "seed")), ["0 seeds", "1 seed", "2,000 seeds"]);
    }

    #[test]
    fn durations_show_what_matters() {
        let cases = [
            (340, "340ms"),
            (1_000, "1.0s"),
            (59_999, "59.9s"),
            (725_000, "12m 05s"),
            (11_520_000, "3h 12m"),
        ];
        for (milliseconds, text) in cases {
            assert_eq!(duration(Duration::from_millis(milliseconds)), text);
        }
    }

    #[test]
    fn rates_need_no_time_to_have_passed() {
        assert_eq!(rate(300, Duration::from_millis(500)), 600);
        assert_eq!(rate(3, Duration::ZERO), 3_000_000_000);
    }
}
