//! Options that control how an ambiguous history file is interpreted.

use linearizability::formats::jepsen::Reading;

use super::Arguments;

/// One way to read a history.
#[derive(Clone, Debug)]
pub(super) struct Taken {
    pub(super) reading: Reading,
    pub(super) initial: Option<String>,
    pub(super) by_time: bool,
    /// Sorts by time even if some timestamps are missing or go backwards.
    pub(super) by_known_times: bool,
    /// The options for this reading, beside those that were given.
    pub(super) options: Vec<String>,
    pub(super) supposing: Vec<String>,
}

impl Taken {
    /// The reading that was asked for.
    pub(super) fn of(arguments: &Arguments) -> Self {
        let Arguments { strict_cas, nil_unknown, ignore_quotes, ref initial, by_time, .. } = *arguments;
        let reading = Reading {
            failed_cas_compared: strict_cas,
            nil_is_unknown: nil_unknown,
            ignores_quotes: ignore_quotes,
        };
        Self {
            reading,
            initial: initial.clone(),
            by_time,
            by_known_times: false,
            options: Vec::new(),
            supposing: Vec::new(),
        }
    }

    /// The initial value of every key, spelt as this reading spells the values of the file.
    pub(super) fn initial(&self) -> Option<&str> {
        let initial = self.initial.as_deref()?;
        let bare = initial.trim_matches('"');
        Some(if self.reading.ignores_quotes && bare.parse::<f64>().is_ok() { bare } else { initial })
    }
}
