//! Formats results: traces, and verdicts as JSON.

use std::time::Duration;

use crate::{exact_seed, known::Conclusion, warning::Warning};
use clap::builder::styling::Style;
use serde::{Serialize, Serializer};
use serde_json::value::{RawValue, to_raw_value};
use wavetank_sim::{
    cluster::event::{Event, What},
    random::run::{Inconclusive, Verdict},
};

use super::{
    exit::Exit,
    output::Output,
    style::{FAILED, HEADING, LOGGED, OPEN, PASSED},
};

pub(super) use crate::figures::{count, duration, number, rate};

/// A verdict in one word, with its colour.
pub(super) fn word(verdict: &Verdict) -> (Style, &'static str) {
    match verdict {
        Verdict::Pass => (PASSED, "passed"),
        Verdict::Fail(_) => (FAILED, "FAILED"),
        Verdict::Inconclusive(_) => (OPEN, "inconclusive"),
    }
}

/// An object in JSON. Its fields are written in the order in which they were added.
#[derive(Debug, Default)]
pub(super) struct Object(Vec<(&'static str, Box<RawValue>)>);

impl Object {
    /// Adds a field.
    pub(super) fn with(mut self, name: &'static str, value: impl Serialize) -> Self {
        self.0.push((name, to_raw_value(&value).expect("results have only names, numbers and texts")));
        self
    }

    /// Adds a field, if there is a value for it.
    pub(super) fn with_any(self, name: &'static str, value: Option<impl Serialize>) -> Self {
        match value {
            Some(value) => self.with(name, value),
            None => self,
        }
    }

    /// Adds a seed and [its exact form](exact_seed), if there is one.
    pub(super) fn with_seed(self, seed: impl Into<Option<u64>>) -> Self {
        let [number, text] = exact_seed::SEED;
        let seed = seed.into();
        self.with_any(number, seed).with_any(text, seed.map(|seed| seed.to_string()))
    }

    /// Adds a list, unless it is empty.
    pub(super) fn with_list(self, name: &'static str, values: &[impl Serialize]) -> Self {
        self.with_any(name, Some(values).filter(|values| !values.is_empty()))
    }

    /// Adds the summary of the known failures, if there is a file of them.
    pub(super) fn with_known(self, known: &Conclusion) -> Self {
        self.with_list("known_failures", &known.entries)
            .with_list("known_remarks", &known.remarks)
            .with_list("known_warnings", &known.warnings)
            .with_any("known_objection", known.objection.as_ref().map(|objection| objection.text()))
    }

    /// Adds why a search has not passed, if no question or run shows that.
    pub(super) fn with_objection(self, found: &crate::search::Findings) -> Self {
        self.with_any("objection", found.objection())
    }

    /// Adds the fields of a verdict.
    pub(super) fn with_verdict(self, verdict: &Verdict) -> Self {
        match verdict {
            Verdict::Pass => self.with("verdict", "pass"),
            Verdict::Fail(violation) => self.with("verdict", "fail").with("violation", violation.abridged()),
            Verdict::Inconclusive(reason) => self
                .with("verdict", "inconclusive")
                .with("reason", reason)
                .with_any("ended_by_host", verdict.is_ended_by_host().then_some(true)),
        }
    }
}

impl Serialize for Object {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(name, value)| (name, value)))
    }
}

/// Prints that there is nothing to `examine` in a run: it does not fail, or that is not known.
pub(super) fn no_failure(
    examine: &str,
    title: &str,
    verdict: &Verdict,
    warned: &[Warning],
    json: bool,
    output: &mut Output,
) {
    if json {
        output.json(&Object::default().with_verdict(verdict).with_list("warnings", warned));
        return;
    }
    warnings(output, warned);
    match verdict {
        Verdict::Inconclusive(reason) => {
            output.line(format_args!("nothing to {examine}: {title} is inconclusive: {reason}"));
        }
        _ => output.line(format_args!("nothing to {examine}: {title} does not fail")),
    }
}

/// Prints that a run was cut off before it was known whether there is something to `examine`.
pub(super) fn cut_off(examine: &str, title: &str, reason: &str, json: bool, output: &mut Output) -> Exit {
    let verdict =
        Verdict::Inconclusive(Inconclusive::Interrupted.because(format!("{reason} before the run finished")));
    no_failure(examine, title, &verdict, &[], json, output);
    Exit::Inconclusive
}

/// Prints a trace, with its important lines highlighted.
pub(super) fn trace(output: &mut Output, events: &[Event]) {
    if let Some(numbers) = Event::backdrop(events).and_then(|backdrop| backdrop.server_numbers()) {
        output.line(format_args!("in your code: {numbers}"));
    }
    for event in events.iter().filter(|event| event.what.has_line()) {
        let line = event.numbered();
        match event.what {
            What::Step { .. } => output.styled(HEADING, line, ""),
            What::Violation { .. } => output.styled_lines(FAILED, line),
            What::Warning { .. } => output.styled(OPEN, line, ""),
            What::Logged { .. } => output.styled(LOGGED, line, ""),
            _ => output.line(line),
        }
    }
}

/// Seconds as a JSON number, to the millisecond. This is the only output with fractions.
pub(super) fn seconds(duration: Duration) -> f64 {
    let milliseconds = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    Duration::from_millis(milliseconds).as_secs_f64()
}

/// Writes warnings, each with an empty line after it.
pub(super) fn warnings(output: &mut Output, warnings: &[Warning]) {
    for warning in warnings {
        output.report(&warning.lines());
    }
}
