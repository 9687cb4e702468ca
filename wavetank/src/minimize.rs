//! Turns a failing run into the contents of a report. Tests, warnings and all subcommands share
//! this code.
//!
//! [`minimize`] performs four steps, all within a single [`Limit`]:
//!
//! 1. The simulator [shrinks](crate::sim::shrink) the run to a script.
//! 2. The script is converted to a scenario and run to produce an [`Account`] of what happens
//!    (`found.rs`).
//! 3. Each fault is removed in turn to find out which ones the failure requires (`needs.rs`). For a service,
//!    the last ones are also made milder (`trigger.rs`).
//! 4. The scenario is run on `raft-core` to find the steps that are only possible because of the
//!    bug.
//!
//! Running the result can take seconds with a slow implementation, so the search stops early enough
//! to leave time for it. If there is still not enough time, the steps are reported without their
//! effects.

mod found;
mod needs;
mod trigger;
mod limit;

use std::{
    cell::LazyCell,
    ops::ControlFlow,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use wavetank_process::Integration;
use wavetank_sim::{
    checking::checks::{About, FailureCause, Violation},
    cluster::{
        Subject,
        event::{Event, What},
        implementation::Implementation,
    },
    environment::time::Time,
    failure::shrink::{self, OtherFailure, Progress, Reduced, Searched, Work},
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{run::Report, swarm::RunOptions},
    script::Script,
};

pub use found::{Account, Found, find};
pub(crate) use limit::{Effort, Limit};
pub(crate) use wavetank_sim::failure::shrink::FailingRun;

use crate::{
    files::scenario::{Scenario, text},
    play,
};

/// How long after the cutoff the result may still be played.
const TIME_TO_DESCRIBE: Duration = Duration::from_millis(800);

/// How long after that it may still be played on the correct implementation.
const TIME_FOR_CORE: Duration = Duration::from_millis(300);

/// A run in which a program hangs takes seconds. So the search for needed faults ends after this many.
const MOST_HANGS: u64 = 3;

/// A binary runs only about 1,000 events a second. With this part of the usual work, it gets at most 400 runs.
const BINARY_WORK_DIVISOR: u64 = 2;

/// A scenario with more steps is worth more time, if its shrinking has ended early.
pub(crate) const MANY_STEPS: usize = 20;

/// About how many [lines](Account::lines) an account has.
pub(crate) const ACCOUNT_LINES: usize = 11;

/// A shrunk run, and what happens in it.
#[derive(Clone, Debug)]
pub(crate) struct ShrunkFailure {
    pub(crate) found: Found,
    pub(crate) account: Account,
    /// Whether the steps are a newly built run, and not a reduction of the original one.
    pub(crate) is_rebuilt: bool,
    /// Failures with other signatures that the search has met.
    pub(crate) others: Vec<OtherFailure>,
}

impl ShrunkFailure {
    /// Describes a scenario that was shrunk earlier. `None` if it does not fail.
    pub(crate) fn of_scenario<'a>(mut scenario: Scenario, subject: impl Fn() -> Subject<'a>) -> Option<Self> {
        let program = &subject().programs[0];
        scenario.untold_settings = program.declaration().untold_settings.clone();
        let options = scenario.run_options(vec![program.name().to_owned()]);
        let shrunk = shrink::Shrunk { options, done: Vec::new(), runs: 0, is_minimal: false };
        let found = Found { shrunk, scenario: Some(scenario), runs: 0, ended_early: false };
        let mut account = found.describe(subject(), ACCOUNT_LINES)?;
        account.trigger = found.trigger(&account, &subject);
        account.needs = found.needed_faults(&account, subject, || ControlFlow::Continue(()));
        Some(Self { found, account, is_rebuilt: false, others: Vec::new() })
    }
}

/// Shrinks a run that was made with these options and has a recording. A service is shrunk from its `seed`, and a
/// scenario from its `script`. `None` if there is nothing to explain, or [`minimize`] has no result.
pub(crate) fn of_report<'a>(
    whole: &Report,
    options: &RunOptions,
    subject: &(dyn Fn() -> Subject<'a> + Sync),
    seed: Option<u64>,
    script: Option<&Script>,
    limit: &Limit,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Option<ShrunkFailure> {
    let violation = whole.verdict.violation()?;
    let programs = subject().programs;
    if limit.cutoff.is_due() || is_wrong_from_the_start(whole, programs) {
        return None;
    }
    let mut limit = limit.clone();
    if let Work::Events(events) = &mut limit.work
        && programs.iter().any(|program| is_binary(&**program))
    {
        *events /= BINARY_WORK_DIVISOR;
    }
    let reference = &wavetank_built_in::reference();
    let run = FailingRun { reference, options, subject, violation, recording: &whole.recording, script };
    let of_service = seed.and_then(|seed| limit.cutoff.enter(|| shrink::script_of_seed(&run, seed)));
    minimize(&FailingRun { script: script.or(of_service.as_ref()), ..run }, &limit, progress)
}

/// Whether this is a server binary, or an upgrade with one.
pub(crate) fn is_binary(program: &dyn Implementation) -> bool {
    let is_one = |version: &dyn Implementation| version.declaration().integration == Integration::Binary;
    is_one(program) || program.version(2).is_some_and(|new| is_one(&*new))
}

/// Whether an implementation in another process crashes before there is a leader. Then its first
/// answers are wrong. The violation already shows them, and shrinking would start the process anew
/// for each of many runs.
pub(crate) fn is_wrong_from_the_start(whole: &Report, programs: &[Arc<dyn Implementation>]) -> bool {
    whole.verdict.violation().is_some_and(|violation| matches!(violation.cause, FailureCause::Crash(_)))
        && programs.iter().any(|program| program.declaration().integration.shares_subprocess())
        && whole.tally.elections == 0
}

/// Shrinks a run, and describes the result. `None` if its recording does not fail in the same way, or was
/// cut off before that was known.
pub(crate) fn minimize(
    run: &FailingRun<'_, '_>,
    limit: &Limit,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Option<ShrunkFailure> {
    let FailingRun { subject, violation, .. } = *run;
    let check = &violation.check;
    let Limit { work, cutoff, end, .. } = limit;
    let stopwatch = Stopwatch::start();
    let time_of_play = Arc::new(OnceLock::new());
    let go_on = &mut |so_far: Progress<'_>| {
        // The search has played the whole run when it first tells its progress.
        time_of_play.get_or_init(|| stopwatch.elapsed());
        progress(so_far);
        ControlFlow::Continue(())
    };
    let Searched { reduced, is_rebuilt, others, suits_other_rafts } =
        limit.of_search(&time_of_play).enter(|| shrink::reduce_run(run, *work, go_on))?;

    let hangs_before = wavetank_process::waiting::hangs();
    // Describing the steps matters more than finding the required faults, so it may use the time
    // reserved for that search.
    let played = limit.of_replay.as_ref().unwrap_or(end).delayed(TIME_TO_DESCRIBE).apply(|| {
        let found = Found::of(reduced.clone(), subject(), check);
        let account = found.describe(subject(), ACCOUNT_LINES)?;
        Some((found, account))
    });
    let (mut found, mut account) = played.unwrap_or_else(|| unplayed(reduced, violation))?;
    let has_hung = hangs_before < wavetank_process::waiting::hangs();
    let until_hangs = || {
        if wavetank_process::waiting::hangs() - hangs_before <= MOST_HANGS {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    };
    if !has_hung {
        account.trigger = limit.of_replay.as_ref().unwrap_or(end).enter(|| found.trigger(&account, subject));
    }
    account.needs = end.enter(|| found.needed_faults(&account, subject, until_hangs));
    account.needs.extend(end.enter(|| found.needed_retry(violation, run.recording, subject())));

    if let Some(scenario) = found.scenario.as_ref().filter(|_| suits_other_rafts)
        && let Some(for_any_raft) =
            cutoff.delayed(TIME_FOR_CORE).apply(|| scenario.possible_for_core(subject()))
    {
        found.scenario = Some(for_any_raft);
    }
    if let (Some(scenario), [only]) = (&mut found.scenario, subject().programs) {
        let untold = only.declaration().untold_settings.clone();
        let look = || unread_settings(scenario, untold.clone(), subject);
        // Each hang would be waited for again.
        let unread = if has_hung { None } else { cutoff.delayed(TIME_FOR_CORE).apply(look) };
        scenario.untold_settings = unread.unwrap_or(untold);
    }
    Some(ShrunkFailure { found, account, is_rebuilt, others })
}

/// Shrinks a run with the default settings, for use by tools that benchmark the shrinker. The
/// search stops as soon as `enough` or fewer steps remain.
pub fn minimize_as_usual(run: &FailingRun<'_, '_>, enough: usize) -> Option<Found> {
    let is_short = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&is_short);
    let limit = Effort::Usual.limit(&Cutoff::when(move || seen.load(Ordering::Relaxed)));
    let progress = &mut |Progress { left, .. }: Progress<'_>| {
        is_short.fetch_or(left <= enough, Ordering::Relaxed);
    };
    minimize(run, &limit, progress).map(|shrunk_failure| shrunk_failure.found)
}

/// The settings of a scenario without which it is the same run.
fn unread_settings<'a>(
    scenario: &Scenario,
    untold: Vec<&'static str>,
    subject: impl Fn() -> Subject<'a>,
) -> Vec<&'static str> {
    let hash = |scenario: &Scenario| play::play(scenario, subject()).hash;
    let whole = LazyCell::new(|| hash(scenario));
    play::options::unread_settings(scenario, untold, |plainer| hash(plainer) == *whole)
}

/// The result of a search, without playing it. The search has seen that its script fails.
fn unplayed(Reduced { script, shrunk, .. }: Reduced, violation: &Violation) -> Option<(Found, Account)> {
    let script = script.filter(Script::has_names)?;
    let check = &violation.check;
    let story = format!("These steps violate {check}.");
    let implementation = found::only_program(&shrunk.options);
    let scenario = text::scenario(&story, implementation, check, &script, script.steps.len())?;
    let trace = script.steps.iter().map(|step| What::heading_of(step, step.to_string()));
    let trace = trace.map(|what| Event { event: 0, time: Time::ZERO, cause: None, what });
    let message = format!(
        "{}\nThere was no time left to replay the steps below, so their effects are not shown. They fail in the \
         same way, but this message is from the original run, and may name other servers and values",
        violation.finding().trim_end()
    );
    let about = About { state: violation.about.state.clone(), ..About::default() };
    let violation = Violation { message, about, ..violation.clone() };
    let account = Account::of(violation, trace.collect(), 0);
    let found = Found { runs: shrunk.runs, shrunk, scenario: Some(scenario), ended_early: true };
    Some((found, account))
}

#[cfg(test)]
mod tests;
