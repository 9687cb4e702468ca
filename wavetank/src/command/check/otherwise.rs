//! Checks whether reading a history with different options changes the verdict. History files do
//! not record the initial values of keys, and Jepsen's format leaves the meaning of a failed
//! comparison, a `nil` and a quoted number undefined.

use std::fmt;

use linearizability::{Verdict, formats::Order};
use serde::Serialize;

use super::{super::shell::quoted, doubt::Doubt, recorded::Recorded, taken::Taken};

/// A verdict that differs from the printed one.
#[derive(Debug, Serialize)]
pub(super) struct Otherwise {
    /// The options that lead to this verdict.
    options: Vec<String>,
    verdict: &'static str,
    #[serde(skip)]
    supposing: String,
    #[serde(skip)]
    event: Option<u64>,
}

/// Shows the command-line options.
impl fmt::Display for Otherwise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { options, verdict, supposing, event } = self;
        let options = options.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
        match event {
            None => {
                write!(
                    f,
                    "The verdict depends on how the file is read. If {supposing}, the verdict is \
                     {verdict}. Check with: {options}"
                )
            }
            Some(event) => {
                write!(f, "If {supposing}, there is a {verdict} at event {event}. Check with: {options}")
            }
        }
    }
}

impl Otherwise {
    /// Checks the other readings of a file for a different verdict. `judge` gives the verdict of a
    /// reading.
    pub(super) fn find(
        taken: &Taken,
        recorded: &dyn Recorded,
        verdict: &Verdict,
        doubt: Option<Doubt>,
        judge: impl Fn(&Taken) -> Option<Verdict>,
    ) -> Option<Self> {
        let recording = recorded.summary();
        let Taken { reading, initial, .. } = taken;
        let mut ways = vec![taken.clone()];
        let mut add = |option: &[&str], supposing: &str, change: &dyn Fn(&mut Taken)| {
            for mut way in ways.clone() {
                way.options.extend(option.iter().map(|word| (*word).to_owned()));
                way.supposing.push(supposing.to_owned());
                change(&mut way);
                ways.push(way);
            }
        };
        let first_bad = match verdict {
            Verdict::Unknown { .. } => return None,
            Verdict::Linearizable { .. } => {
                if !reading.failed_cas_compared && 0 < recording.unexplained_cas {
                    let supposing = "every failed `:cas` means that the comparison found a different value";
                    add(&["--strict-cas"], supposing, &|way| way.reading.failed_cas_compared = true);
                }
                None
            }
            Verdict::Violation(violation) => {
                if recording.mixes_quotes && !reading.ignores_quotes {
                    let supposing = "a quoted number equals the same number without quotes";
                    add(&["--ignore-quotes"], supposing, &|way| way.reading.ignores_quotes = true);
                }
                if initial.is_none()
                    && let Some(value) = recorded.initial()
                {
                    let supposing = format!("every key initially holds `{value}`");
                    add(&["--initial", &value], &supposing, &|way| way.initial = Some(value.clone()));
                }
                if 0 < recording.nil_reads && !reading.nil_is_unknown {
                    let supposing = "`:read nil` means that the value is unknown";
                    add(&["--nil-unknown"], supposing, &|way| way.reading.nil_is_unknown = true);
                }
                Some(violation.first_bad.0)
            }
        };
        let may_explain_violation = first_bad.is_some() && recording.order == Order::DoubtfulFile;
        if may_explain_violation || doubt == Some(Doubt::ViolationByTime) {
            add(&["--by-time"], "the events happened in timestamp order", &|way| way.by_time = true);
        }
        // An initial value is only a guess. It also explains a read that stands above its write.
        let (certain, guessed): (Vec<_>, Vec<_>) = ways.into_iter().partition(|way| way.initial == *initial);
        let mut later = None;
        for way in certain[1..].iter().chain(&guessed) {
            let (verdict, event) = match judge(way) {
                Some(Verdict::Linearizable { .. }) => ("linearizable", None),
                Some(Verdict::Violation(violation)) => ("violation", Some(violation.first_bad.0)),
                Some(Verdict::Unknown { .. }) | None => continue,
            };
            let supposing = way.supposing.join(", and ");
            let otherwise = Self { options: way.options.clone(), verdict, supposing, event };
            match (first_bad, event) {
                (Some(_), None) | (None, Some(_)) => return Some(otherwise),
                // Sorted events have other numbers.
                (Some(before), Some(event)) if before < event && !way.by_time => {
                    later = later.or(Some(otherwise));
                }
                _ => (),
            }
        }
        later
    }
}
