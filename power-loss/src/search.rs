//! Searches for a failure by running seeds in sequence.
//!
//! The first seeds make one to four writes to an empty folder and cut the power at each point in
//! turn, both keeping and discarding all unsynced data. This keeps the first failure short. Later
//! seeds make more writes, choose the power-loss points and the surviving data at random, and
//! continue from the state that the store recovered.

use crate::{
    failure::{Damaged, Failure},
    global_sync,
    implementation::Recorder,
    mounted::Schedule,
    place::Place,
    plan::{self, Plan},
    play::{every_moment, moments, play, record, some_moments},
    random::Random,
    recording::Recording,
    reduce::reduce,
    report::Report,
    runner::Runner,
};

/// The most power losses of a seed, not counting those during recoveries.
const TRIALS: usize = 20;

/// The number of seeds that are tried to let each fault have an effect.
const PATIENCE: u64 = 50;

/// Tests the store at a place. `tell` gets the number of power losses so far.
pub(crate) fn search(
    plan: &Plan,
    runner: &Runner,
    place: &Place,
    mut tell: impl FnMut(u64),
) -> Result<Report, Failure> {
    try_without_faults(plan, runner)?;
    *runner.report() = Report { seed: plan.seed, ..Report::default() };
    loop {
        let report = *runner.report();
        let idle = report.idle(&plan.faults).filter(|_| plan.seed.is_none());
        let has_patience = idle.is_some() && report.seeds < PATIENCE;
        if plan.power_losses.max(1) <= report.power_losses && !has_patience {
            return match idle {
                Some(fault) => Err(Failure::Idle { fault, report }),
                None => Ok(report),
            };
        }
        // The power losses of a seed are the same, however many there are in total. If there is only
        // one seed, others follow in each round.
        let (seed, round) = plan.seed.map_or((report.seeds, 0), |seed| (seed, report.seeds));
        let stages = plan::stages(plan, seed);
        let choose_trials = |stage: usize, recording: &Recording, random: &mut Random| {
            let moments = moments(plan, recording);
            if plan::is_systematic(seed) {
                every_moment(&moments, recording, TRIALS, random)
            } else {
                some_moments(&moments, recording, TRIALS / stages.len(), stages[stage].kills, random)
            }
        };
        let play_seed = || {
            let mut random = Random::new(seed, u64::MAX - 1 - round);
            play(plan, runner, &stages, &mut random, choose_trials)
        };
        if let Some(found) = play_seed()? {
            if runner.sees_global_sync(|| drop(play_seed())) {
                return Err(Failure::Unusable(global_sync::UNSUPPORTED.to_owned()));
            }
            let damage = reduce(plan, runner, seed, stages, found);
            return Err(Failure::Damaged(Box::new(Damaged::new(seed, &damage, place, &plan.variables))));
        }
        runner.report().seeds += 1;
        tell(runner.report().power_losses);
    }
}

/// Writes, and reads with another process. What fails now has nothing to do with power: most often
/// it is a mistake in the test.
fn try_without_faults(plan: &Plan, runner: &Runner) -> Result<(), Failure> {
    let writes = Recorder { seed: 0, numbers: (1..=5).collect(), closes: true };
    let recording = record(runner, &Recording::empty(plan.file_system), &writes, Schedule::default())?;
    if recording.moments().len() == 1 {
        let reason = "nothing was written to the folder passed to `open`. Does the store use another folder?";
        return Err(Failure::Unusable(reason.to_owned()));
    }
    let (disk, expected) = recording.at(recording.events.len());
    let Err(problem) = runner.open(&disk, &expected)? else { return Ok(()) };
    let (problem, details) = problem.describe();
    Err(Failure::Unusable(format!("even without a power loss, {problem}: {details}")))
}
