//! Runs a store's writes, simulates power losses, and checks the data that the store recovers.

use std::{
    io,
    num::NonZero,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread,
};

use crate::{
    damage::{Damage, Problem},
    disk::Disk,
    disks::Disks,
    fate::Fate,
    global_sync,
    items::{Expected, Items, ReadError},
    mounted::{Effects, Event, Schedule},
    notes::Note,
    process::{self, Again, LIMIT, Task},
    random::Random,
    recording::{End, Recording},
    report::Report,
    stopwatch::Stopwatch,
};

#[derive(Debug)]
pub(crate) struct Runner {
    disks: Disks,
    again: Again,
    last: AtomicU64,
    report: Mutex<Report>,
    forbids_global_sync: AtomicBool,
    has_seen_global_sync: AtomicBool,
}

/// What a process of the store did.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) events: Vec<Event>,
    pub(crate) effects: Effects,
    /// Why it ended, if it has not done its task.
    pub(crate) failure: Option<String>,
}

/// A power loss to try.
#[derive(Clone, Debug)]
pub(crate) struct Trial {
    pub(crate) after: usize,
    pub(crate) fate: Fate,
    /// Decides when the power is lost once more.
    pub(crate) seed: u64,
    /// The process is killed first, and another one opens the store before the power is lost.
    pub(crate) kills: bool,
}

/// What came of power losses, up to the first one that did damage.
type Found<T> = Result<T, Box<Damage>>;

impl Ran {
    /// What the process has found in the store, if it got so far.
    fn answer(&self) -> Option<&Result<Items, ReadError>> {
        self.events.iter().find_map(|event| match event {
            Event::Note(Note::Found(found)) => Some(found),
            _ => None,
        })
    }

    /// What the process did last, as far as it has said so.
    fn last_call(&self) -> String {
        let call = self.events.iter().rev().find_map(|event| match event {
            Event::Note(Note::Calls(function)) => Some(function.clone()),
            Event::Note(Note::Begins { what, .. }) => Some(what.clone()),
            _ => None,
        });
        call.unwrap_or_else(|| "the test function".to_owned())
    }

    pub(crate) fn has_noted(&self, note: &Note) -> bool {
        self.events.iter().any(|event| matches!(event, Event::Note(other) if other == note))
    }
}

impl Runner {
    pub(crate) fn new(disks: Disks, again: Again) -> Self {
        Self {
            disks,
            again,
            last: AtomicU64::new(0),
            report: Mutex::default(),
            forbids_global_sync: AtomicBool::new(false),
            has_seen_global_sync: AtomicBool::new(false),
        }
    }

    /// Whether a process that `work` runs [syncs a whole file system](global_sync). Such a process is killed.
    pub(crate) fn sees_global_sync(&self, work: impl FnOnce()) -> bool {
        self.has_seen_global_sync.store(false, Ordering::Relaxed);
        self.forbids_global_sync.store(true, Ordering::Relaxed);
        work();
        self.forbids_global_sync.store(false, Ordering::Relaxed);
        self.has_seen_global_sync.load(Ordering::Relaxed)
    }

    /// What was done so far.
    pub(crate) fn report(&self) -> MutexGuard<'_, Report> {
        self.report.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs a process of the store on a disk.
    pub(crate) fn run(&self, disk: Disk, task: &Task, faults: Schedule) -> io::Result<Ran> {
        let name = format!("disk-{}", self.last.fetch_add(1, Ordering::Relaxed));
        let folder = self.disks.insert(&name, disk, faults);
        let stopwatch = Stopwatch::start();
        let mut command = self.again.command(task);
        if self.forbids_global_sync.load(Ordering::Relaxed) {
            global_sync::ask_to_forbid(&mut command);
        }
        let (status, errors) = process::wait(command.current_dir(folder).spawn()?)?;
        self.has_seen_global_sync.fetch_or(global_sync::has_killed(status), Ordering::Relaxed);
        let (events, effects) = self.disks.take(&name);
        self.report().failed_syncs += effects.failed_syncs;
        self.report().refused += effects.refused;
        let mut ran = Ran { events, effects, failure: None };
        if !ran.has_noted(&Note::Done) {
            ran.failure = Some(if LIMIT <= stopwatch.elapsed() {
                format!("took longer than {} s in {}", LIMIT.as_secs(), ran.last_call())
            } else {
                process::failure(status, &errors, &ran.last_call())
            });
        }
        Ok(ran)
    }

    /// Opens the store on a disk, and compares what it holds.
    pub(crate) fn open(
        &self,
        disk: &Disk,
        expected: &Expected,
    ) -> io::Result<Result<(Items, Vec<Event>), Problem>> {
        let read = || self.run(disk.clone(), &Task::Read, Schedule::default());
        let mut ran = read()?;
        if ran.answer().is_none() {
            // The process may have been killed for lack of memory, so it gets another chance.
            ran = read()?;
        }
        let items = match ran.answer() {
            Some(Ok(items)) => items.clone(),
            Some(Err(error)) => return Ok(Err(Problem::Unreadable(error.clone()))),
            None => return Ok(Err(Problem::Ends(ran.failure.unwrap_or_default()))),
        };
        Ok(match expected.check(&items) {
            Ok(()) => Ok((items, ran.events)),
            Err(difference) => Err(Problem::Lost(difference)),
        })
    }

    /// Loses power once, opens the store, and loses power again while or after it recovers. Returns how the
    /// process has ended that has written, and the store. Nothing if it does not open, and may say so,
    /// because a sync has failed before.
    fn examine(&self, recording: &Recording, trial: &Trial) -> io::Result<Found<Option<(End, Recording)>>> {
        let had_failed_sync = recording.has_failed_sync(trial.after);
        let damage = |problem, processes: &[(&Recording, End)], disk: Disk, expected| {
            if had_failed_sync && matches!(problem, Problem::Unreadable(ReadError::DoesNotOpen(_))) {
                self.report().declared_damaged += 1;
                return Ok(Ok(None));
            }
            let processes =
                processes.iter().map(|(recording, end)| ((*recording).clone(), end.clone())).collect();
            Ok(Err(Box::new(Damage { problem, processes, disk, expected })))
        };
        let (mut disk, expected) = recording.at(trial.after);
        let mut end = End { after: trial.after, fate: None };
        if !trial.kills {
            end.fate = Some(self.lose_power(&mut disk, trial.fate.clone()));
        }
        let opened = self.open(&disk, &expected)?;
        if trial.kills && trial.after < recording.events.len() {
            self.report().crashes += 1;
        }
        let (items, events) = match opened {
            Ok(opened) => opened,
            Err(problem) => return damage(problem, &[(recording, end)], disk, expected),
        };
        let had_failed_sync = trial.kills && had_failed_sync;
        let recovery = Recording { disk, expected, had_failed_sync, events };
        let moments = recovery.moments();
        let last = recovery.events.len();
        let recovered = |items| {
            let (disk, expected) = (recovery.at(last).0, Expected::exactly(items));
            Ok(Ok(Some((end.clone(), Recording { disk, expected, had_failed_sync, events: Vec::new() }))))
        };
        if moments.len() == 1 && !trial.kills {
            // Opening has changed nothing, so there is nothing more to lose.
            return recovered(&items);
        }
        let mut random = Random::new(trial.seed, 0);
        let is_at_end = trial.kills || random.below(2) == 0;
        let after = if is_at_end { last } else { moments[random.below(moments.len() as u64) as usize] };
        let (mut disk, _) = recovery.at(after);
        let fate = if trial.kills { trial.fate.clone() } else { Fate::seeded(trial.seed) };
        let second = End { after, fate: Some(self.lose_power(&mut disk, fate)) };
        let expected = if is_at_end { Expected::exactly(&items) } else { recovery.expected.clone() };
        match self.open(&disk, &expected)? {
            Ok(_) => recovered(&items),
            Err(problem) => {
                let problem = match problem {
                    Problem::Lost(difference) if is_at_end => Problem::Changed(difference.details),
                    problem => problem,
                };
                damage(problem, &[(recording, end), (&recovery, second)], disk, expected)
            }
        }
    }

    fn lose_power(&self, disk: &mut Disk, mut fate: Fate) -> Vec<u32> {
        self.report().power_losses += 1;
        disk.lose_power(&mut fate);
        fate.taken
    }

    /// Tries many power losses, several at once. Returns the stores that have recovered, each with the end
    /// of the process before.
    ///
    /// # Errors
    /// When a process cannot be started.
    pub(crate) fn examine_all(
        &self,
        recording: &Recording,
        trials: &[Trial],
    ) -> io::Result<Found<Vec<(End, Recording)>>> {
        let mut recovered = Vec::new();
        // They do not all take the same time, so there are more than processors.
        let at_once = 2 * thread::available_parallelism().map_or(1, NonZero::get);
        for trials in trials.chunks(at_once) {
            let found: Vec<_> = thread::scope(|scope| {
                let examine = |trial| scope.spawn(move || self.examine(recording, trial));
                let workers: Vec<_> = trials.iter().map(examine).collect();
                workers.into_iter().map(|worker| worker.join().expect("a worker does not panic")).collect()
            });
            for found in found {
                match found? {
                    Ok(store) => recovered.extend(store),
                    Err(damage) => return Ok(Err(damage)),
                }
            }
        }
        Ok(Ok(recovered))
    }

    /// The damage that one power loss does, if it does any.
    pub(crate) fn damage(&self, recording: &Recording, trial: Trial) -> Option<Box<Damage>> {
        self.examine_all(recording, &[trial]).ok()?.err()
    }
}
