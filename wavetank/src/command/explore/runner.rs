//! Runs the seeds of an exploration. Stops early if the implementation hangs, turns out to be
//! nondeterministic or fails even without faults, since further runs would be useless.

use std::{
    collections::{BTreeMap, BTreeSet},
    slice,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use wavetank_service::coverage::{self, Coverage};
use wavetank_sim::{
    cluster::{Keep, implementation::Implementation},
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::run::{self, Report, Verdict},
};

use crate::{
    command::{diagnosis::Diagnosis, implementations::Implementations},
    determinism,
    hangs::{self, Hangs},
    known::{Gate, Source},
};

/// This many seeds of a user's implementation are run twice at the beginning. So is every seed that fails.
const REPEATED_SEEDS: usize = 3;

/// Among this many seeds of a service, the first of each cluster size is diagnosed if it fails.
const EARLY_SEEDS: usize = 16;

/// A seed that is cut off is reported if it has run for this many times the average, and at least this long.
const LONG_RUN_FACTOR: u32 = 10;
const LONG_RUN: Duration = Duration::from_secs(2);

/// A seed that was cut off after it had run far longer than the others. It may be in an endless loop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::command) struct Unfinished {
    pub(super) seed: u64,
    pub(super) time: Duration,
}

/// How long the runs have taken.
#[derive(Default)]
struct Times {
    finished: u32,
    total: Duration,
    cut_off: Vec<Unfinished>,
}

impl Times {
    fn record(&mut self, seed: u64, time: Duration, has_finished: bool) {
        if has_finished {
            self.finished = self.finished.saturating_add(1);
            self.total += time;
        } else {
            self.cut_off.push(Unfinished { seed, time });
        }
    }

    fn unfinished(&self) -> Vec<Unfinished> {
        let average = self.total.checked_div(self.finished).unwrap_or_default();
        let long = LONG_RUN.max(average * LONG_RUN_FACTOR);
        self.cut_off.iter().copied().filter(|run| long <= run.time).collect()
    }
}

/// Whether a problem on the host has ended the run. Such a run is not expected to be reproducible.
fn is_disturbed(report: &Report) -> bool {
    matches!(&report.verdict, Verdict::Fail(violation) if violation.is_of_host())
}

/// Returns the first seed of each cluster size, since a single server works even with wrong addresses of peers.
fn first_of_each_size(
    known: &Implementations,
    program: &dyn Implementation,
    seeds: impl Iterator<Item = u64>,
) -> Vec<u64> {
    let mut sizes = BTreeSet::new();
    seeds.take(EARLY_SEEDS).filter(|seed| sizes.insert(known.options(program, *seed).tank.voters)).collect()
}

/// Runs seeds, on any thread.
pub(super) struct Runner<'a> {
    known: &'a Implementations,
    program: &'a Arc<dyn Implementation>,
    gate: &'a Gate,
    repeated: Vec<u64>,
    cutoff: Cutoff,
    hangs: Hangs,
    /// Whether further runs would be useless.
    is_stopped: Arc<AtomicBool>,
    diagnosed_seeds: Vec<u64>,
    diagnosis: OnceLock<Diagnosis>,
    stops_at_diagnosis: bool,
    /// The runs that have failed, until they are [taken](Self::take_failures).
    failures: Mutex<BTreeMap<u64, Report>>,
    times: Mutex<Times>,
    code: Mutex<Coverage>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        known: &'a Implementations,
        program: &'a Arc<dyn Implementation>,
        gate: &'a Gate,
        seeds: impl Iterator<Item = u64> + Clone,
        cutoff: &Cutoff,
        stops_at_diagnosis: bool,
    ) -> Self {
        let hangs = Hangs::default();
        let is_stopped = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_stopped);
        let cutoff = cutoff.or(&hangs.cutoff()).or(&Cutoff::when(move || flag.load(Ordering::Relaxed)));
        let diagnosed_seeds = first_of_each_size(known, &**program, seeds.clone());
        // The tests of wavetank show that its own implementations are deterministic.
        let is_built_in = known.is_program && known.has(program.name());
        let repeated = seeds.take(if is_built_in { 0 } else { REPEATED_SEEDS }).collect();
        Self {
            known,
            program,
            gate,
            repeated,
            cutoff,
            hangs,
            is_stopped,
            diagnosed_seeds,
            diagnosis: OnceLock::new(),
            stops_at_diagnosis,
            failures: Mutex::default(),
            times: Mutex::default(),
            code: Mutex::default(),
        }
    }

    /// Whether further seeds are to be run.
    pub(super) fn goes_on(&self) -> bool {
        !self.cutoff.is_due()
    }

    /// The run of a seed; `None` if it is cut off.
    pub(super) fn run(&self, seed: u64) -> Option<Report> {
        let run = || self.cutoff.apply(|| self.known.run(self.program, seed));
        let stopwatch = Stopwatch::start();
        let ((report, has_hung), reached) =
            coverage::collect(|| match self.program.declaration().shares_subprocess {
                // If a run has its own processes, a hang says nothing about other seeds.
                false => hangs::noticed(run),
                true => self.hangs.watch(|| format!("seed {seed}"), run),
            });
        self.times.lock().unwrap_or_else(PoisonError::into_inner).record(
            seed,
            stopwatch.elapsed(),
            report.is_some(),
        );
        let mut report = report?;
        self.code.lock().unwrap_or_else(PoisonError::into_inner).add(seed, reached);
        let is_first = self.repeated.contains(&seed);
        let is_new_failure = |verdict: &Verdict| matches!(verdict, Verdict::Fail(violation) if !self.gate.excuses(violation, Source::Seed(seed)));
        if self.diagnosed_seeds.contains(&seed) && is_new_failure(&report.verdict) {
            self.diagnose(seed, &report);
        }
        if !has_hung && !is_disturbed(&report) && (is_first || is_new_failure(&report.verdict)) {
            if is_first {
                // What a program draws when it starts differs only in another process.
                wavetank_pipe::end_programs();
            }
            if run().is_some_and(|again| again.hash != report.hash && !is_disturbed(&again)) {
                let violation = determinism::unrepeatable(&format!("seed {seed}"), || self.run_traced(seed));
                report.verdict = Verdict::Fail(violation);
                self.is_stopped.store(true, Ordering::Relaxed);
            }
        }
        if is_new_failure(&report.verdict) {
            self.failures.lock().unwrap_or_else(PoisonError::into_inner).insert(seed, report.clone());
        }
        Some(report)
    }

    fn diagnose(&self, seed: u64, report: &Report) {
        let diagnosis = self.cutoff.apply(|| Diagnosis::of(self.known, self.program, seed, report)).flatten();
        // A known failure of the trial does not explain the new failure of this seed.
        let is_new = |it: &Diagnosis| !self.gate.excuses(&it.violation, Source::Seed(seed));
        let Some(diagnosis) = diagnosis.filter(is_new) else { return };
        self.diagnosis.get_or_init(|| {
            if self.stops_at_diagnosis {
                self.is_stopped.store(true, Ordering::Relaxed);
            } else {
                diagnosis.print_aside();
            }
            diagnosis
        });
    }

    /// The diagnosis that has stopped the runs, if there is one.
    pub(super) fn into_diagnosis(self) -> Option<Diagnosis> {
        self.diagnosis.into_inner().filter(|_| self.stops_at_diagnosis)
    }

    /// Runs a seed with a trace, in a new subprocess if the implementation is one.
    fn run_traced(&self, seed: u64) -> Option<determinism::Traced> {
        wavetank_pipe::end_programs();
        let (options, keep) =
            (self.known.options(&**self.program, seed), Keep { trace: true, ..Keep::default() });
        let subject = self.known.subject(slice::from_ref(self.program));
        let report = self.cutoff.apply(|| run::run(&options, subject, seed, keep))?;
        Some((report.verdict, report.trace))
    }

    pub(super) fn unfinished(&self) -> Vec<Unfinished> {
        self.times.lock().unwrap_or_else(PoisonError::into_inner).unfinished()
    }

    /// The code that has run since the last call.
    pub(super) fn take_coverage(&self) -> Coverage {
        std::mem::take(&mut self.code.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The runs that have failed since the last call.
    pub(super) fn take_failures(&self) -> BTreeMap<u64, Report> {
        std::mem::take(&mut self.failures.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_seed_that_ran_far_longer_than_the_others_is_reported() {
        let mut times = Times::default();
        for (seed, seconds, has_finished) in [(0, 1, true), (1, 3, true), (2, 5, false), (3, 120, false)] {
            times.record(seed, Duration::from_secs(seconds), has_finished);
        }
        assert_eq!(times.unfinished(), [Unfinished { seed: 3, time: Duration::from_secs(120) }]);
    }
}
