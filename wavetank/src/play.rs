//! Runs scenarios. The [`Player`] executes the steps, and this module maps a failing step to its
//! location in the file.
//!
//! Every complete run is a `Playback`: it starts a cluster, takes the steps of `script` and of `then`, and ends with
//! the recovery phase, if there is one. A pass only counts if the steps have had their effect. The entry points differ
//! in what they return, and in how they take a step of `script`:
//!
//! | function | used for |
//! |---|---|
//! | [`play`] | the [`Outcome`] of a scenario as it is written |
//! | [`play_with`] | the same with another journal, or with a function that takes or watches the steps |
//! | [`play_to_report`] | the [`Report`] that other kinds of runs have too |
//! | [`ask`] | a question of the exam |
//! | [`set_up`] | only the script, as the beginning of model checking |

mod start;
mod steps;
mod situation;
mod vacuity;
mod playback;
mod effects;
mod question;
pub(crate) mod altered;
pub(crate) mod options;

use wavetank_sim::{
    cluster::{
        Cluster, Journal, Keep, Subject, Tally,
        event::{Event, Fingerprint},
    },
    random::run::{Inconclusive, Report, Verdict},
    script::{Failure, Player},
};

use crate::files::{
    mistake::{Cause, Mistake},
    scenario::{Scenario, Scripted},
};
use playback::Playback;
pub(crate) use question::{QuestionRun, ask};
pub(crate) use start::{check_cluster, player};
use steps::{EarlyEnd, TakeStep};
pub(crate) use steps::{as_written, take_step};

/// Keeps only the trace.
pub(crate) const TRACE: Keep = Keep { trace: true, recording: false, messages: false };

/// The result of running a scenario.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The verdict, or an error if the script is invalid, for example because a step cannot be
    /// executed.
    pub verdict: Result<Verdict, Mistake>,
    /// The source text of the skipped steps. A step is skipped if the cluster was already in the
    /// requested state, if its file operation or preemption point was never reached, or if it is listed
    /// under `then` and could not be executed.
    pub passed_over: Vec<String>,
    /// All events of the run, with each step included as a heading.
    pub trace: Vec<Event>,
    /// The number of events in the run.
    pub events: u64,
    /// The fingerprint of the run.
    pub hash: Fingerprint,
}

impl Outcome {
    /// Nothing was played, because the file has a mistake.
    pub(crate) fn refused(mistake: Mistake) -> Self {
        Self {
            verdict: Err(mistake),
            passed_over: Vec::new(),
            trace: Vec::new(),
            events: 0,
            hash: Fingerprint::default(),
        }
    }
}

/// Runs a scenario and returns its outcome.
///
/// A subject lasts for one run, so this leaves out the scenario's `variants`. To run them too, pass
/// each of its [cases](Scenario::cases).
pub fn play(scenario: &Scenario, subject: Subject<'_>) -> Outcome {
    play_with(scenario, subject, TRACE.into(), &mut as_written).0
}

/// Like [`play`], but `take` takes the steps of `script`. Also returns the counters of the run, which include its
/// warnings.
pub(crate) fn play_with(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: Journal,
    take: TakeStep<'_>,
) -> (Outcome, Tally) {
    match Playback::of(scenario, subject, journal, take) {
        Ok(Playback { verdict, passed_over, report: Report { trace, events, hash, tally, .. } }) => {
            let verdict = verdict.or_else(inconclusive_if_endless);
            (Outcome { verdict, passed_over, trace, events, hash }, tally)
        }
        Err(mistake) => (Outcome::refused(mistake), Tally::default()),
    }
}

/// What becomes of a step that cannot be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipping {
    /// It is a mistake in the script.
    Never,
    /// It is skipped, because the script was generated without knowing the state of the cluster.
    Impossible,
}

/// Plays a scenario like any other run. Also returns the positions of the steps that `skipping` has skipped.
///
/// # Errors
/// When the script has a mistake, such as a step that cannot be taken.
pub(crate) fn play_to_report(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: Journal,
    skipping: Skipping,
) -> Result<(Report, Vec<usize>), Mistake> {
    let mut skipped = Vec::new();
    let mut take = |player: &mut Player, position, Scripted { step, .. }: &Scripted| match skipping {
        Skipping::Never => take_step(player, step),
        // Unlike `take_step`, this skips a refused `campaign` instead of waiting for an election timeout.
        // For a Raft that takes no operator requests, the script has `elect`.
        Skipping::Impossible => match player.take(step) {
            Err(Failure::Step(_)) => {
                skipped.push(position);
                Ok(())
            }
            played => played,
        },
    };
    let Playback { verdict, report, .. } = Playback::of(scenario, subject, journal, &mut take)?;
    Ok((Report { verdict: verdict.or_else(inconclusive_if_endless)?, ..report }, skipped))
}

/// Plays the script of a scenario, and returns the cluster at its end. If the script has ended the run,
/// returns the verdict instead.
///
/// # Errors
/// When the script has a mistake, such as a step that cannot be taken.
pub(crate) fn set_up(
    scenario: &Scenario,
    subject: Subject<'_>,
    keep: Keep,
) -> Result<Result<Cluster, Verdict>, Mistake> {
    let mut player = player(scenario, subject, keep)?;
    match steps::take_script(scenario, &mut player, &mut as_written) {
        None => Ok(Ok(player.into_cluster())),
        Some(EarlyEnd::Verdict(verdict)) => Ok(Err(*verdict)),
        Some(EarlyEnd::Error(mistake)) => inconclusive_if_endless(mistake).map(Err),
    }
}

/// Messages that never stop are no error in the script. As in a random run, they leave the run without a verdict.
fn inconclusive_if_endless(mistake: Mistake) -> Result<Verdict, Mistake> {
    match mistake.cause {
        Cause::Endless => {
            Ok(Verdict::Inconclusive(Inconclusive::EventLimit.because(mistake.without_level())))
        }
        Cause::File | Cause::Refusal => Err(mistake),
    }
}
