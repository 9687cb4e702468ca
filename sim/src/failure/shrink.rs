//! Reduces a failing run to the few steps required to reproduce its violation.
//!
//! A run can be represented in two ways. Its *recording* lists every input to every server. A
//! [*script*](crate::script) consists of higher-level steps such as `settle`, each of which can
//! stand for many inputs. Scripts are easier to read, so the search operates on them:
//!
//! 1. The recording is converted to a script that reproduces the run exactly (`beginning.rs`).
//! 2. The search (`walk.rs`) proposes simpler scripts. One is kept if the *oracle* (`oracle.rs`)
//!    confirms that it still fails with the same [`Signature`].
//!
//! If no script reproduces the failure, the recording itself is reduced instead (`delta.rs`).
//!
//! A cluster that does not recover after its faults are healed violates liveness. Such a violation
//! is caused by time passing without a recovery, rather than by a particular step. In this case,
//! only the fault phase is reduced, and each candidate is followed by a recovery phase
//! (`recovery.rs`, `best.rs`).
//!
//! The search is limited by a *budget* of runs or events (`budget.rs`) rather than by time, and the
//! number of candidates in a batch does not depend on the number of threads. As a result, a given
//! run shrinks to the same script on every machine.

mod steps;
mod transcript;
mod rng;
mod settings;
mod oracle;
mod part;
mod edits;
mod simplicity;
mod budget;
mod delta;
mod outline;
mod retelling;
mod sketch;
mod best;
mod walk;
mod recovery;
mod beginning;
mod renumber;
#[cfg(feature = "services")]
mod black_box;

use std::{ops::ControlFlow, time::Duration};

use beginning::{Beginning, failing_recording};
pub(crate) use budget::Budget;
pub use budget::{Progress, Work, first};
pub(crate) use delta::without_needless_inputs;
use oracle::Failing;
pub use oracle::FailingRun;
pub(crate) use oracle::Oracle;
pub use oracle::{Shrunk, signature_of, violates};
use wavetank_engine::{
    checking::checks::{FailureCause, Violation},
    cluster::{Entry, MAX_EVENT, Subject},
    limits::cutoff::{self, Cutoff},
};
use wavetank_runs::{
    random::{run, swarm::RunOptions},
    script::{ScenarioCluster, Script, Step},
};

use crate::signature::{KeyFor, Signature};

/// How long after the cutoff a script may still be renumbered. A scenario cannot name high numbers, so
/// without this, a search that is interrupted could lose its result.
const TIME_TO_RENUMBER: Duration = Duration::from_millis(300);

/// The result of [`reduce`].
#[derive(Clone, Debug)]
pub struct Reduced {
    /// The simplest failing script found, or `None` if the failure can only be reproduced from a
    /// recording.
    pub script: Option<Script>,
    /// The recording of `script`. If there is no script, this contains the inputs that could not be
    /// removed from the run.
    pub shrunk: Shrunk,
    /// Whether the search was interrupted or ran out of budget.
    pub ended_early: bool,
}

/// A different failure that was encountered while shrinking.
#[derive(Clone, Debug)]
pub struct OtherFailure {
    pub violation: Violation,
    pub script: Script,
}

/// The result of [`reduce_run`].
#[derive(Clone, Debug)]
pub struct Searched {
    pub reduced: Reduced,
    /// Whether the script is a newly built run with the same signature, and not a reduction of the given
    /// run. It may then have a different cause.
    pub is_rebuilt: bool,
    /// Whether the steps mean the same to another Raft, such as the reference one.
    pub suits_other_rafts: bool,
    /// The failures with other signatures that the search has met.
    pub others: Vec<OtherFailure>,
}

/// Shrinks a run that violates `check`, using up to roughly `most_runs` runs.
///
/// The search can be stopped by `go_on`, or by the [current cutoff](cutoff::Cutoff::current), which
/// can also interrupt a run in progress. In both cases, the best result so far is returned. Returns
/// `None` if the recording does not violate the check, or if replaying it was interrupted.
pub fn reduce<'a>(
    options: &RunOptions,
    subject: &(dyn Fn() -> Subject<'a> + Sync),
    check: &str,
    recording: &[Entry],
    most_runs: u64,
    go_on: &mut dyn FnMut(Progress<'_>) -> ControlFlow<()>,
) -> Option<Reduced> {
    let options = &scripted(options);
    let oracle = Oracle::new(options, subject, check, run::RECOVERY_LIMIT);
    search(recording, None, &oracle, &mut Budget::new(Work::Runs(most_runs), go_on))
        .map(|searched| searched.reduced)
}

/// Like [`reduce`], but accepts any kind of budget, and also returns the other failures encountered
/// during the search.
pub fn reduce_run(
    run: &FailingRun<'_, '_>,
    work: Work,
    go_on: &mut dyn FnMut(Progress<'_>) -> ControlFlow<()>,
) -> Option<Searched> {
    let options = &scripted(&recovery::with_same_steps(run.options, run.recording));
    let signature = Signature::of(run.violation, KeyFor::Shrinking);
    let mut oracle = Oracle::new(options, run.subject, &signature.check, run::RECOVERY_LIMIT)
        .only(&signature)
        .stuck_as_in(run.violation);
    oracle.reference = Some(run.reference);
    // A scenario was written to show one anomaly. Without its first write, a stale read would look like a
    // lost write. The script of a service may come from a seed.
    let is_scenario = run.script.is_some() && Method::of(run.subject).builds_other_runs;
    if is_scenario && matches!(run.violation.cause, FailureCause::Answer(_)) {
        oracle.symptom = run.violation.cause.symptom();
    }
    let budget = &mut Budget::new(work, go_on);
    if oracle.has_quick_events() {
        budget.count_quick_events();
    }
    let searched = search(run.recording, run.script, &oracle, budget)?;
    let confirmed = |other: &Failing| {
        let oracle = Oracle::new(options, run.subject, &other.signature.check, run::RECOVERY_LIMIT);
        let Failing { violation, script, .. } =
            oracle.only(&other.signature).attempt(&other.script).failing?;
        Some(OtherFailure { violation, script })
    };
    Some(Searched { others: budget.others().iter().filter_map(confirmed).collect(), ..searched })
}

/// Returns a script that fails in the same way as the run of this seed, if the implementation is a service.
pub fn script_of_seed(run: &FailingRun<'_, '_>, seed: u64) -> Option<Script> {
    (Method::of(run.subject).script_of_seed)(run, seed)
}

/// The same cluster, without random faults, and with the recovery phase of a scenario.
fn scripted(options: &RunOptions) -> RunOptions {
    run::scripted(options.programs.clone(), options.cluster.clone())
}

/// Searches for the simplest script, or else for the shortest recording.
pub(crate) fn search(
    recording: &[Entry],
    given: Option<&Script>,
    oracle: &Oracle<'_, '_>,
    budget: &mut Budget<'_>,
) -> Option<Searched> {
    // Only a damaged file has such numbers, and no event could follow them.
    if recording.iter().any(|input| MAX_EVENT < input.event) {
        return None;
    }
    let oracle = oracle.for_faults_of(recording);
    let Beginning { oracle, given, whole, played } = Beginning::find(recording, given, oracle, budget);
    let signature = whole.as_ref().map(|whole| whole.signature.clone());
    let oracle = &signature.as_ref().map_or(oracle, |signature| oracle.only(signature));

    let simplify = Method::of(oracle.subject).simplify;
    let simplified = whole.map(|whole| simplify(&whole, &oracle.stuck_like(&whole), budget));
    let simplest = simplified.map(|simplified| match given {
        Some(given) if given.script.steps.len() < simplified.script.steps.len() => given,
        Some(_) | None => simplified,
    });
    let is_rebuilt = simplest.as_ref().is_some_and(|simplest| simplest.is_rebuilt);
    let script = simplest.map(|simplest| simplest.script);

    // Callers get a recording in any case.
    let of_script = script.as_ref().and_then(|script| recording_of(script, recording.len(), oracle));
    let failing = of_script.or(played).or_else(|| failing_recording(recording, oracle));
    budget.end_if_cut_off();
    let shrunk = match (&script, failing) {
        (Some(_), Some(failing)) => failing,
        // There was no time to record the script, or its recording is longer than that of the run.
        (Some(_), None) => Shrunk::of(oracle.options, recording.to_vec()),
        // An input takes the time of its server with it. With a clock that lags, a correct lease fails too.
        (None, Some(failing)) if oracle.has_leases() => failing,
        (None, Some(failing)) => without_needless_inputs(failing, oracle, budget),
        // The failure does not happen again: the implementation is not deterministic, or the time is over.
        (None, None) => return None,
    };
    let shrunk = Shrunk { runs: budget.runs(), ..shrunk };
    let reduced = Reduced { script, shrunk, ended_early: budget.has_ended_early() };
    Some(Searched {
        suits_other_rafts: Method::of(oracle.subject).suits_other_rafts,
        reduced,
        is_rebuilt,
        others: Vec::new(),
    })
}

/// The parts of shrinking that depend on what an implementation shows.
struct Method {
    /// Builds the first script, unless that is done from the recording.
    script_of_seed: fn(&FailingRun<'_, '_>, u64) -> Option<Script>,
    simplify: fn(&Failing, &Oracle<'_, '_>, &mut Budget<'_>) -> Failing,
    /// Whether to search for another run with the same failure, if the recording cannot be replayed.
    builds_other_runs: bool,
    /// Whether each attempt starts new processes.
    starts_processes: bool,
    /// See [`Searched::suits_other_rafts`].
    suits_other_rafts: bool,
}

impl Method {
    fn of<'a>(subject: &dyn Fn() -> Subject<'a>) -> Self {
        match subject().programs[0].declaration().service {
            #[cfg(feature = "services")]
            Some(_) => black_box::METHOD,
            _ => Self {
                script_of_seed: |_, _| None,
                simplify: simplify_raft,
                builds_other_runs: true,
                starts_processes: false,
                suits_other_rafts: true,
            },
        }
    }
}

fn simplify_raft(whole: &Failing, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Failing {
    let simplest = walk::simplest(whole, oracle, budget);
    let script = with_low_numbers(simplest.script, oracle);
    // If the failure needs what `recover` orders, these orders become steps.
    let longer = if cutoff::has_come() { None } else { recovery::written_out(&script, oracle) };
    Failing { script: longer.filter(simplicity::is_readable).unwrap_or(script), ..simplest }
}

/// The script with servers and clients that are numbered from 1, as far as it still fails then.
fn with_low_numbers(script: Script, oracle: &Oracle<'_, '_>) -> Script {
    let with_clients = renumber::clients(script.clone());
    let with_both = renumber::servers(with_clients.clone());
    // A failure may depend on the order of servers.
    let renumber = || [with_both, with_clients].into_iter().find(|script| oracle.fails_as_written(script));
    let renumbered = Cutoff::current().delayed(TIME_TO_RENUMBER).enter(renumber);
    renumbered.unwrap_or(script)
}

/// The shortest failing recording of a script, if it has at most this many inputs.
fn recording_of(script: &Script, most_inputs: usize, oracle: &Oracle<'_, '_>) -> Option<Shrunk> {
    // With manual scheduling (`by_hand`), `settle` is one input instead of many. The disks then wait for a first
    // `settle`.
    let manual = Script {
        cluster: ScenarioCluster { by_hand: Some(Vec::new()), ..script.cluster.clone() },
        steps: [&[Step::Settle], &script.steps[..]].concat(),
    };
    let recordings = [script, &manual].into_iter().filter_map(|script| oracle.recording_of(script));
    let short_enough = recordings.filter(|recording| recording.done.len() <= most_inputs);
    short_enough.min_by_key(|recording| recording.done.len())
}

#[cfg(test)]
mod tests;
