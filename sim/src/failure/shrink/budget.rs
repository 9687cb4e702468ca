//! Tries candidates in parallel, and charges their runs and events to the search budget.

use std::{ops::ControlFlow, sync::OnceLock};

use rayon::prelude::*;
use wavetank_engine::limits::cutoff::{self, Cutoff};
use wavetank_process::waiting::hangs;
use wavetank_runs::script::Script;

use super::{
    oracle::{Attempt, Failing, Shrunk, end_of_faults},
    simplicity::is_simpler,
};

/// How many candidates are tried in parallel. It is the same for any number of threads.
pub(crate) const BATCH: usize = 4;

/// A search waits this many events for a shorter script, times the square of its steps.
const PATIENCE_PER_SQUARED_STEP: u64 = 600;

/// It waits as if a script had at least this many steps, so that its settings get simpler too.
const LEAST_STEPS_TO_WAIT_FOR: u64 = 7;

/// An event of a Raft that can be copied is this many times as quick as one behind a pipe or on tokio.
const QUICK_EVENTS_FOR_ONE: u64 = 8;

/// Nine in ten random runs have shorter scripts. While the best script is longer, events count more, by the
/// square of its length: they are slower, and edits seldom get from there to a readable script.
const LONG_SCRIPT: u64 = 5_000;

/// A run in which a program hangs takes seconds, and few events. So a search ends after this many.
const MOST_HANGS: u64 = 24;

/// If the failure itself is a hang, each gain costs one. Such a hang counts as this many.
const WEIGHT_OF_WANTED_HANG: u64 = 8;

/// The most other failures that a search remembers.
const MOST_OTHERS: usize = 2;

/// Tries candidates in parallel, and returns the position and result of the first one for which
/// `attempt` returns `Some`. Later candidates may be skipped.
pub fn first<C: Sync, R: Send>(
    candidates: &[C],
    attempt: impl Fn(&C) -> Option<R> + Sync,
) -> Option<(usize, R)> {
    // A cutoff holds for one thread, so the others have to be given it.
    let cutoff = Cutoff::current();
    candidates.par_iter().enumerate().find_map_first(|(position, candidate)| {
        let result = cutoff.apply(|| attempt(candidate)).flatten()?;
        Some((position, result))
    })
}

/// The progress of a search.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress<'p> {
    /// The number of runs so far.
    pub runs: u64,
    /// The number of steps or inputs that remain.
    pub left: usize,
    /// The best result so far, if it is a script.
    pub script: Option<&'p Script>,
    /// The best result so far, if it is a recording.
    pub list: Option<&'p Shrunk>,
}

impl<'p> Progress<'p> {
    pub(super) fn of_script(script: &'p Script) -> Self {
        Self { left: script.steps.len(), script: Some(script), ..Self::default() }
    }

    pub(super) fn of_recording(recording: &'p Shrunk) -> Self {
        Self { left: recording.done.len(), list: Some(recording), ..Self::default() }
    }

    /// The steps or inputs of the best result, without the recovery phase. A script has only one step for that.
    fn length(&self) -> usize {
        self.list.and_then(|recording| end_of_faults(&recording.done)).unwrap_or(self.left)
    }
}

/// The budget for a search. Unlike a time limit, it gives the same result on every machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Approximately this many runs.
    Runs(u64),
    /// Approximately this many events, as counted for a slow implementation and a short run. The search
    /// ends sooner if it stops making progress.
    Events(u64),
}

/// Why a search has ended before it had tried everything.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ending {
    /// Its result has stayed the same for so long that a shorter one is unlikely.
    NoGain,
    /// It was interrupted, or has done all the work that it may do.
    Early,
}

/// How much work a search has done, and whether it may do more.
pub(crate) struct Budget<'b> {
    work: Work,
    /// How many events of this Raft count as one.
    events_for_one: u64,
    runs: u64,
    events: u64,
    /// What these events count in addition, because the best script was [long](LONG_SCRIPT).
    surcharge: u64,
    /// The length of the best script when the last batch began.
    length: u64,
    hangs: u64,
    /// The fewest steps so far, and after how many events the search had them.
    fewest_steps: usize,
    events_at_gain: u64,
    /// After a restart, the search waits for its next gain at least until this many events.
    patient_until: u64,
    /// Scripts that fail in another way than the run, the simplest for each signature.
    others: Vec<Failing>,
    go_on: &'b mut dyn FnMut(Progress<'_>) -> ControlFlow<()>,
    ending: Option<Ending>,
}

impl<'b> Budget<'b> {
    pub(crate) fn new(work: Work, go_on: &'b mut dyn FnMut(Progress<'_>) -> ControlFlow<()>) -> Self {
        Self {
            work,
            events_for_one: 1,
            runs: 0,
            events: 0,
            surcharge: 0,
            length: 0,
            hangs: 0,
            fewest_steps: usize::MAX,
            events_at_gain: 0,
            patient_until: 0,
            others: Vec::new(),
            go_on,
            ending: None,
        }
    }

    /// Lets events count less, because this Raft is quick.
    pub(super) fn count_quick_events(&mut self) {
        self.events_for_one = QUICK_EVENTS_FOR_ONE;
    }

    pub(super) fn is_of_runs(&self) -> bool {
        matches!(self.work, Work::Runs(_))
    }

    pub(super) fn runs(&self) -> u64 {
        self.runs
    }

    pub(super) fn events(&self) -> u64 {
        self.events
    }

    pub(super) fn others(&self) -> &[Failing] {
        &self.others
    }

    /// Whether the search has had to end.
    pub(super) fn is_over(&self) -> bool {
        self.ending.is_some()
    }

    /// Whether more work might have found a shorter run.
    pub(super) fn has_ended_early(&self) -> bool {
        self.ending == Some(Ending::Early)
    }

    /// Counts a run that is made whatever is left.
    pub(super) fn count_run(&mut self, events: u64) {
        self.runs += 1;
        self.count_events(events);
    }

    /// Counts events without counting a run.
    pub(super) fn count_events(&mut self, events: u64) {
        self.events += events;
        let charged = events.saturating_mul(self.length.pow(2)) / LONG_SCRIPT.pow(2);
        self.surcharge += charged.saturating_sub(events);
    }

    pub(super) fn end_if_cut_off(&mut self) {
        if cutoff::has_come() {
            self.ending = Some(Ending::Early);
        }
    }

    /// Why the search has to end now, with a result of this many steps, if it has to.
    fn ending_with(&mut self, steps: usize) -> Option<Ending> {
        let most_events = match self.work {
            Work::Runs(most) => return (most <= self.runs).then_some(Ending::Early),
            Work::Events(most) => most,
        };
        if self.is_out_of_patience(steps) {
            return Some(Ending::NoGain);
        }
        let charged = (self.events + self.surcharge) / self.events_for_one;
        (most_events <= charged || MOST_HANGS <= self.hangs).then_some(Ending::Early)
    }

    fn weighted_events(&self) -> u64 {
        self.events / self.events_for_one
    }

    /// Notes that the result has this many steps, and returns whether it has had them for too long.
    pub(super) fn is_out_of_patience(&mut self, steps: usize) -> bool {
        let events = self.weighted_events();
        if steps < self.fewest_steps {
            self.fewest_steps = steps;
            self.events_at_gain = events;
            self.patient_until = 0;
        }
        // The longer a script is, the more a shorter one is worth.
        let steps = LEAST_STEPS_TO_WAIT_FOR.max(steps as u64);
        let patience = PATIENCE_PER_SQUARED_STEP.saturating_mul(steps.saturating_mul(steps));
        patience < events - self.events_at_gain && self.patient_until <= events
    }

    /// Gives a restarted search as many events to catch up as have been used so far, within the budget.
    pub(super) fn extend_patience(&mut self) {
        self.patient_until = 2 * self.weighted_events();
    }

    /// Like [`first`], but breaks if the search has to end. `best` is its result so far.
    pub(super) fn try_batch<C: Sync, R: Send>(
        &mut self,
        best: Progress<'_>,
        candidates: &[C],
        attempt: impl Fn(&C) -> Option<R> + Sync,
    ) -> ControlFlow<(), Option<(usize, R)>> {
        self.length = best.length() as u64;
        self.end_if_cut_off();
        self.ending = self.ending.or_else(|| self.ending_with(best.left));
        if !self.is_over() && (self.go_on)(Progress { runs: self.runs, ..best }).is_break() {
            self.ending = Some(Ending::Early);
        }
        if self.is_over() {
            return ControlFlow::Break(());
        }
        let noted = Vec::from_iter(candidates.iter().map(|candidate| (candidate, OnceLock::new())));
        let found = first(&noted, |(candidate, own_hangs)| {
            let before = hangs();
            let result = attempt(candidate);
            let weight = if result.is_some() { WEIGHT_OF_WANTED_HANG } else { 1 };
            _ = own_hangs.set(weight * (hangs() - before));
            result
        });
        // Only the runs that a single thread would have made count, or the result would depend on threads.
        let tried = match &found {
            Some((position, _)) => position + 1,
            None => candidates.len(),
        };
        self.runs += tried as u64;
        self.hangs += noted[..tried].iter().filter_map(|(_, own_hangs)| own_hangs.get()).sum::<u64>();
        ControlFlow::Continue(found)
    }

    /// Like [`try_batch`](Self::try_batch), for the first script that fails. Its events are counted too.
    pub(super) fn try_scripts<C: Sync>(
        &mut self,
        best: Progress<'_>,
        candidates: &[C],
        attempt: impl Fn(&C) -> Attempt + Sync,
    ) -> ControlFlow<(), Option<(usize, Failing)>> {
        let noted = candidates.iter().map(|candidate| (candidate, OnceLock::new())).collect::<Vec<_>>();
        let found = self.try_batch(best, &noted, |(candidate, note)| {
            let Attempt { failing, other, events } = attempt(candidate);
            _ = note.set((other, events));
            failing
        })?;
        let tried = found.as_ref().map_or(noted.len(), |(position, _)| position + 1);
        for (other, events) in noted.into_iter().take(tried).filter_map(|(_, note)| note.into_inner()) {
            // A script for an impossible cluster has no events, but the search must still end.
            self.count_events(events.max(1));
            if let Some(other) = other {
                self.note_other(other);
            }
        }
        ControlFlow::Continue(found)
    }

    fn note_other(&mut self, other: Failing) {
        let has_room = self.others.len() < MOST_OTHERS;
        match self.others.iter_mut().find(|known| known.signature == other.signature) {
            Some(known) if is_simpler(&other.script, &known.script) => *known = other,
            None if has_room => self.others.push(other),
            Some(_) | None => (),
        }
    }
}
