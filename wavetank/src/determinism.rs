//! Explains a run that is not deterministic.
//!
//! Two hashes alone tell a user nothing. So the run is repeated with traces, which show the violation
//! that it may have, and the first event in which the two runs differ.

use wavetank_process::Observation;
use wavetank_sim::{
    checking::{checks::Violation, names},
    cluster::{
        event::{Event, What},
        with_digests,
    },
    random::run::Verdict,
};

/// Why runs differ, and what to do.
pub(crate) const CAUSES: &str = "\
The implementation uses randomness that is not derived from its `seed`, reads a clock, or depends on \
hash map order. Failures cannot be reproduced or shrunk until it depends only on its inputs.";

/// The verdict and the trace of one run.
pub(crate) type Traced = (Verdict, Vec<Event>);

/// What is known about a run that differed when it was repeated.
#[derive(Clone, Debug)]
pub(crate) struct Divergence {
    /// Where two runs first differ, unless the further runs were equal.
    pub(crate) difference: Option<String>,
    /// A violation that one of the runs had.
    pub(crate) violation: Option<Violation>,
}

impl Divergence {
    /// `seen` is a violation that one of the run's executions had, which may never occur again. `run` runs it
    /// again with a trace.
    pub(crate) fn find(seen: Option<&Violation>, run: impl Fn() -> Option<Traced>) -> Self {
        let (verdict, difference) = compare(run).unzip();
        let violation = seen.or(verdict.as_ref().and_then(Verdict::violation)).cloned();
        Self { difference: difference.flatten(), violation }
    }

    /// The likely causes, and what was found.
    pub(crate) fn explanation(&self) -> String {
        format!("{CAUSES}{}", findings(self.difference.as_deref(), self.violation.as_ref()))
    }

    /// The violation of the run with this title.
    pub(crate) fn as_violation(&self, title: &str) -> Violation {
        let message = format!("{title} is not deterministic\n{}", self.explanation());
        Violation::new(names::DETERMINISM, 0, message)
    }
}

/// Describes the parts of a [`Divergence`], each after a line break.
pub(crate) fn findings(difference: Option<&str>, violation: Option<&Violation>) -> String {
    let violated = violation.map(|violation| {
        format!("The run also violates {}: {}", violation.check, violation.finding().trim_end())
    });
    let found = difference.into_iter().chain(violated.as_deref());
    found.flat_map(|text| ["\n", text]).collect()
}

/// Calls `run` twice. Returns the first verdict, and a description of where the runs differ.
fn compare(run: impl Fn() -> Option<Traced>) -> Option<(Verdict, Option<String>)> {
    let ((verdict, first), (_, second)) = run().zip(run())?;
    let in_hidden_data = || {
        let ((_, first), (_, second)) = with_digests(|| run().zip(run()))?;
        first_difference(&first, &second)
    };
    Some((verdict, first_difference(&first, &second).or_else(in_hidden_data)))
}

/// Describes the first event in which two traces differ.
fn first_difference(first: &[Event], second: &[Event]) -> Option<String> {
    // Log lines may contain addresses or times, and never affect a run.
    let decides = |event: &&Event| event.what.is_in_json() && !matches!(event.what, What::Logged { .. });
    let mut pairs = first.iter().filter(decides).zip(second.iter().filter(decides));
    let (one, other) = pairs.find(|(one, other)| one != other)?;
    let event = one.event;
    Some(match (&one.what, &other.what) {
        (What::State { server, now, .. }, What::State { now: then, .. })
            if differ_only_in_digest(now, then) =>
        {
            format!(
                "The runs first differ at event {event}: {server} has applied the same entries, up to index {}, \
                 but its state machine has a different state. Look for a clock, a random number or a hash map \
                 in `apply`, `restore` and `digest`.",
                now.applied
            )
        }
        _ => format!("The runs first differ at event {event}:\n  first run:  {one}\n  second run: {other}"),
    })
}

fn differ_only_in_digest(one: &Observation, other: &Observation) -> bool {
    one != other && *one == Observation { machine_digest: one.machine_digest, ..*other }
}
