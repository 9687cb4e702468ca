//! Shrinks a run within a time limit, for tests and for the command.
//!
//! After the search, its result is played again to tell what happens in it. With a slow implementation
//! that may take longer than the limit allows. Then the steps are reported without their consequences.

use std::{ops::ControlFlow, time::Duration};

use super::{Account, Found, only_program, text};
use crate::{
    checks::{About, Violation},
    cluster::cutoff::Cutoff,
    event::{Event, What},
    run::{Entry, Subject},
    scenario::Script,
    shrink::{self, Progress, Reduced},
    swarm::RunOptions,
    time::Time,
};

/// How long after the cutoff the result may still be played.
const TIME_TO_DESCRIBE: Duration = Duration::from_millis(800);

/// How long after that it may still be played on the correct implementation.
const TIME_FOR_CORE: Duration = Duration::from_millis(300);

/// A failing run, and the limits for shrinking it.
pub(crate) struct Search<'s, 'a> {
    pub(crate) options: &'s RunOptions,
    pub(crate) subject: &'s (dyn Fn() -> Subject<'a> + Sync),
    pub(crate) violation: &'s Violation,
    pub(crate) recording: &'s [Entry],
    /// About how many runs the search may take.
    pub(crate) runs: u64,
    pub(crate) cutoff: &'s Cutoff,
    /// About how many lines the account may have.
    pub(crate) lines: usize,
}

impl Search<'_, '_> {
    /// Shrinks the run, and describes the result. `None` if the recording does not fail in the same
    /// way, or was cut off before that was known.
    pub(crate) fn run(&self, mut progress: impl FnMut(Progress<'_>)) -> Option<(Found, Account)> {
        let Self { options, subject, violation, recording, runs, cutoff, lines } = *self;
        let go_on = &mut |so_far: Progress<'_>| {
            progress(so_far);
            ControlFlow::Continue(())
        };
        let check = &violation.check;
        let reduced = cutoff.enter(|| shrink::reduce(options, subject, check, recording, runs, go_on))?;
        let played = cutoff.delayed(TIME_TO_DESCRIBE).apply(|| {
            let found = Found::of(reduced.clone(), subject(), check);
            found.describe(subject(), lines).map(|account| (found, account))
        });
        let (mut found, account) = played.unwrap_or_else(|| self.unplayed(reduced))?;
        let for_core = || Some(found.scenario.as_ref()?.possible_for_core(subject()));
        if let Some(scenario) = cutoff.delayed(TIME_FOR_CORE).apply(for_core) {
            found.scenario = scenario;
        }
        Some((found, account))
    }

    /// The result of a search, without playing it. The search has seen that its script fails.
    fn unplayed(&self, Reduced { script, shrunk, .. }: Reduced) -> Option<(Found, Account)> {
        let script = script.filter(Script::has_names)?;
        let check = &self.violation.check;
        let story = format!("These steps violate {check}.");
        let scenario =
            text::scenario(&story, only_program(&shrunk.options), check, &script, script.steps.len())?;
        let trace = script.steps.iter().map(|step| Event {
            event: 0,
            time: Time::ZERO,
            cause: None,
            what: What::Step { words: text::written(step) },
        });
        let message = format!(
            "{}\nThat is what the whole run did. There was no time left to see what the steps below do",
            self.violation.message.trim_end()
        );
        let violation = Violation { message, about: About::default(), ..self.violation.clone() };
        let found = Found { runs: shrunk.runs, shrunk, scenario: Some(scenario), ended_early: true };
        Some((found, Account::of(violation, trace.collect(), 0, self.lines)))
    }
}
