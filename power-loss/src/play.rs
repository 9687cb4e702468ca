//! Runs a store's writes and chooses the points at which power is lost.

use crate::{
    damage::Damage,
    failure::Failure,
    fate::Fate,
    implementation::Recorder,
    mounted::{Effects, Event, Schedule},
    notes::Note,
    plan::{Plan, Stage},
    process::Task,
    random::Random,
    recording::{End, Recording},
    runner::{Runner, Trial},
};

/// A failure, and the processes that have led to it.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) before: Vec<(Recording, End)>,
    pub(crate) damage: Box<Damage>,
}

/// Lets one process after the other write, and tries power losses in each. `choose` gets the number
/// of the stage. The next process goes on with a store that has survived one of them.
pub(crate) fn play(
    plan: &Plan,
    runner: &Runner,
    stages: &[Stage],
    random: &mut Random,
    choose: impl Fn(usize, &Recording, &mut Random) -> Vec<Trial>,
) -> Result<Option<Found>, Failure> {
    let mut store = Recording::empty(plan.file_system);
    let mut before = Vec::new();
    for (index, stage) in stages.iter().enumerate() {
        let recording = record(runner, &store, &stage.writes, stage.faults.clone())?;
        let trials = if stage.keeps_power && index + 1 < stages.len() {
            let after = recording.events.len();
            vec![Trial { after, fate: Fate::everything(), seed: 0, kills: true }]
        } else {
            choose(index, &recording, random)
        };
        let mut recovered = match runner.examine_all(&recording, &trials)? {
            Ok(recovered) if recovered.is_empty() => break,
            Ok(recovered) => recovered,
            Err(damage) => return Ok(Some(Found { before, damage })),
        };
        let chosen = random.below(recovered.len() as u64) as usize;
        let (end, next) = recovered.swap_remove(chosen);
        store = next;
        before.push((recording, end));
    }
    Ok(None)
}

/// Lets a store write, and records what it does.
pub(crate) fn record(
    runner: &Runner,
    store: &Recording,
    writes: &Recorder,
    faults: Schedule,
) -> Result<Recording, Failure> {
    let ran = runner.run(store.disk.clone(), &Task::Write(writes.clone()), faults)?;
    if !ran.has_noted(&Note::Reached) {
        let how = ran.failure.unwrap_or_default();
        return Err(Failure::Unusable(format!(
            "the subprocess that runs the store did not reach this test: it {how}\n\
             Call `run` on the test function's thread. If the function contains an earlier power-loss test, \
             do not inspect its results until after this call."
        )));
    }
    if ran.effects == Effects::default() && !store.had_failed_sync {
        let error = ran.events.iter().find_map(|event| match event {
            Event::Note(Note::Found(Err(error))) => Some(format!("the store failed to open: {error}")),
            Event::Note(Note::Failed(error)) => Some(format!("a write failed: {error}")),
            _ => None,
        });
        let end = ran.failure.as_ref().map(|failure| format!("the store's process {failure}"));
        let is_idle = !ran.has_noted(&Note::Acknowledged);
        if let Some(wrong) = error.or(end).or(is_idle.then(|| "the store made no writes".to_owned())) {
            return Err(Failure::Unusable(format!("{wrong}, even though no disk fault had occurred")));
        }
    }
    Ok(Recording { events: ran.events, ..store.clone() })
}

/// When power may be lost.
pub(crate) fn moments(plan: &Plan, recording: &Recording) -> Vec<usize> {
    let first = if plan.skips_creation { recording.first_answer() } else { 0 };
    recording.moments().into_iter().filter(|moment| first <= *moment).collect()
}

/// Every moment, with nothing that was not synced, with everything, and with a part of it. If that
/// is too much, the moments after syncs and answers come first.
pub(crate) fn every_moment(
    moments: &[usize],
    recording: &Recording,
    limit: usize,
    random: &mut Random,
) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (index, after) in moments.iter().copied().enumerate() {
        let follows_sync = recording.follows_sync(after);
        // Without a sync or an answer in between, the disk has the same as a moment ago.
        if follows_sync || index == 0 {
            trials.push((follows_sync, after, Fate::given(&[])));
        }
        trials.push((follows_sync, after, Fate::everything()));
        trials.push((false, after, Fate::seeded(random.below(u64::MAX))));
    }
    trials.sort_by_cached_key(|(follows_sync, ..)| (!follows_sync, random.below(u64::MAX)));
    trials.truncate(limit);
    trials.sort_by_key(|(_, after, _)| *after);
    let trial = |(_, after, fate)| Trial { after, fate, seed: random.below(u64::MAX), kills: false };
    trials.into_iter().map(trial).collect()
}

/// Some moments, half of them after a sync or an answer. After a failed sync, half of the processes
/// are killed first: what the next one reads may be only in memory.
pub(crate) fn some_moments(
    all: &[usize],
    recording: &Recording,
    count: usize,
    kills: bool,
    random: &mut Random,
) -> Vec<Trial> {
    let after_syncs: Vec<_> = all.iter().copied().filter(|moment| recording.follows_sync(*moment)).collect();
    let mut trials: Vec<_> = (0..count.max(1))
        .map(|_| {
            let moments =
                if random.below(2) == 0 && !after_syncs.is_empty() { &after_syncs[..] } else { all };
            let after = moments[random.below(moments.len() as u64) as usize];
            let fate = match random.below(4) {
                0 => Fate::given(&[]),
                _ => Fate::seeded(random.below(u64::MAX)),
            };
            let kills = random.below(2) == 0 && recording.has_failed_sync(after) || kills;
            Trial { after, fate, seed: random.below(u64::MAX), kills }
        })
        .collect();
    trials.sort_by_key(|trial| trial.after);
    trials
}
