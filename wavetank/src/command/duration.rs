//! Parses human-readable durations.

use std::time::Duration;

/// The most digits of a number. `humantime` panics at the very end of its range.
const MAX_DIGITS: usize = 18;

/// Parses a duration above zero: `90s`, `30m`, `1h30m`, `1 h 30 min`.
pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    parse_any_duration(text)
        .filter(|time| !time.is_zero())
        .ok_or_else(|| "expected a duration greater than zero, such as 90s, 30m or 1h30m".to_owned())
}

/// Parses a duration that may be zero: `0` or `0s`.
pub(super) fn parse_limit(text: &str) -> Result<Duration, String> {
    parse_any_duration(text).ok_or_else(|| "expected a duration such as 5s or 1m30s, or 0 to skip".to_owned())
}

fn parse_any_duration(text: &str) -> Option<Duration> {
    if text.split(|letter: char| !letter.is_ascii_digit()).any(|number| MAX_DIGITS < number.len()) {
        return None;
    }
    // Units may have capitals. For `humantime`, `M` would be a month.
    humantime::parse_duration(&text.trim().to_lowercase()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_people_write_them() {
        for (text, seconds) in [
            ("90s", 90),
            ("30m", 1_800),
            ("8h", 28_800),
            ("1h30m", 5_400),
            ("1h 30m", 5_400),
            (" 1 H 30 min ", 5_400),
            ("2h0m5s", 7_205),
            ("1d12h", 129_600),
            ("90 minutes", 5_400),
            ("2 hrs 1 MIN 3 secs", 7_263),
            ("1.5h", 5_400),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_secs(seconds)), "{text}");
            assert_eq!(parse_limit(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        for text in [
            "",
            " ",
            "8",
            "h",
            "-1s",
            "+1s",
            "1h30",
            "8 moons",
            "18446744073709551615s 1000000000ns",
            "18446744073709551615h",
        ] {
            assert!(parse_duration(text).is_err() && parse_limit(text).is_err(), "{text}");
        }
        assert!(parse_duration("0s").is_err() && parse_duration("0").is_err());
        assert_eq!((parse_limit("0"), parse_limit("0m")), (Ok(Duration::ZERO), Ok(Duration::ZERO)));
    }
}
