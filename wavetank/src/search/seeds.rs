//! Runs the seeds of a search. Stops early if the implementation hangs or turns out to be nondeterministic, since
//! further runs would be useless.

use std::{collections::BTreeMap, mem, ops::RangeInclusive, time::Duration};

use rayon::prelude::*;
use wavetank_sim::{
    cluster::{Keep, event::Fingerprint, implementation::Capability},
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::{Outcome, Summary},
        run::{Report, Verdict},
    },
};

use super::{Observer, Search};
use crate::{
    determinism::Divergence,
    hangs::{self, Hangs},
    known::{self, Gate, Source, WholeRun},
    tested::Tested,
};

/// A long search runs one in this many seeds twice, to see whether the runs are the same. So is every seed that fails.
const REPEATED_SEEDS_APART: usize = 64;

/// The positions in a search of further seeds that are run twice. Nondeterminism may depend on the size of the
/// cluster or on a fault, so a short search needs more than a few.
const EARLY_REPETITIONS: [usize; 9] = [0, 1, 2, 4, 7, 11, 17, 26, 40];

/// A service gets only this many of them, since each of its runs takes seconds.
const EARLY_REPETITIONS_OF_SERVICE: usize = 3;

/// How many seeds each thread runs between two reports of progress.
const BATCH_PER_THREAD: u64 = 8;

/// How many seeds are run before their events are counted. This is the same on every computer, and so is the result.
const SEEDS_BETWEEN_COUNTS: u64 = 64;

/// If short terms are preferred, only one in this many other seeds is run. These runs still have two thirds
/// of the events. For each event, both kinds find about as many failures, but only these find a stuck cluster.
const TIMED_SEEDS_APART: u64 = 6;

/// A seed that is cut off is reported if it has run for this many times the average, and at least this long.
const LONG_RUN_FACTOR: u32 = 10;
const LONG_RUN: Duration = Duration::from_secs(2);

/// Which seeds to run, and when to stop.
#[derive(Clone)]
pub(crate) struct Seeds {
    /// Tells apart the commands and tests that share a file of known failures.
    pub(crate) name: String,
    pub(crate) range: RangeInclusive<u64>,
    /// The time limit, which includes the time of stored runs.
    pub(crate) until: Option<Duration>,
    pub(crate) enough: Enough,
    /// Whether most seeds are left out whose runs wait for timers, so that short terms get a third of the time.
    pub(crate) prefers_short_terms: bool,
    /// Whether the [observer](Observer::wants_more_seeds) may ask for more seeds.
    pub(crate) may_double: bool,
    /// Whether a sample of the seeds is run twice.
    pub(crate) samples_determinism: bool,
}

/// What ends the runs before their last seed and their time limit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Enough {
    Never,
    /// A failure, and [some more seeds](Summary::has_seen_enough) for a shorter run of its kind.
    Failure,
    /// A failure, or this many events.
    Events(u64),
}

/// The runs of a search.
#[derive(Default)]
pub(crate) struct Runs {
    pub(crate) summary: Summary,
    /// The failures of later seeds, which were found while an earlier one was cut off. They are not in the summary
    /// until the search reaches them or ends, so that a resumed search continues at the gap.
    pub(crate) ahead: BTreeMap<u64, Outcome>,
    /// The time that they took, in this process and earlier ones.
    pub(crate) wall: Duration,
    /// The number of seeds that the user has asked for, if a time limit or a signal may end the runs before that.
    pub(crate) wanted: Option<u64>,
    /// Whether they have ended before any of their limits.
    pub(crate) is_interrupted: bool,
    /// The seeds that were cut off after far more time than others take, with that time. They may be in an endless loop.
    pub(crate) unfinished: Vec<(u64, Duration)>,
    pub(crate) unrepeatable: Option<Unrepeatable>,
    /// `None` unless a resumed search has results of earlier processes.
    pub(crate) taken_over: Option<TakenOver>,
}

/// The results of earlier processes on which a resumed search rests.
#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct TakenOver {
    pub(crate) folder: String,
    pub(crate) results: u64,
    /// How many of their runs were made again.
    pub(crate) repeated: u64,
    /// Whether the implementation may read files other than its code without wavetank noticing.
    pub(crate) has_unseen_inputs: bool,
}

impl TakenOver {
    pub(crate) fn line(&self) -> String {
        let Self { folder, repeated, .. } = self;
        let results = crate::figures::count(self.results, "result");
        format!(
            "took over {results} from {folder}, and repeated {repeated} of them to check that the runs are unchanged"
        )
    }
}

/// A seed that gave two different runs.
#[derive(Clone, Debug)]
pub(crate) struct Unrepeatable {
    pub(crate) seed: u64,
    pub(crate) hashes: [Fingerprint; 2],
    pub(crate) divergence: Divergence,
}

struct SeedRun {
    seed: u64,
    /// The known failures after which the run went on, and then the outcome of its report.
    outcomes: Vec<Outcome>,
    /// `None` if the run was cut off.
    report: Option<Report>,
    time: Duration,
    /// `None` unless its repetition was a different run.
    unrepeatable: Option<Unrepeatable>,
}

impl Seeds {
    /// The key under which known failures have their rates.
    pub(crate) fn fingerprint(&self, tested: &Tested) -> String {
        known::fingerprint(&self.name, &*tested.program, &|seed| tested.options(seed))
    }

    pub(crate) fn count(&self) -> u64 {
        (self.range.end() - self.range.start()).saturating_add(1)
    }

    pub(super) fn doubled(&self) -> Self {
        let range = *self.range.start()..=self.range.end().saturating_add(self.count());
        Self { range, ..self.clone() }
    }

    fn are_enough(&self, summary: &Summary) -> bool {
        match self.enough {
            Enough::Never => false,
            Enough::Failure => summary.has_seen_enough(),
            Enough::Events(events) => events <= summary.events || !summary.failed.is_empty(),
        }
    }

    /// Whether the run at this position of the search is made twice.
    fn is_repeated(&self, position: usize, tested: &Tested) -> bool {
        let early = match tested.program.offers(Capability::VisibleState) {
            true => &EARLY_REPETITIONS[..],
            false => &EARLY_REPETITIONS[..EARLY_REPETITIONS_OF_SERVICE],
        };
        self.samples_determinism
            && (early.contains(&position) || position.is_multiple_of(REPEATED_SEEDS_APART))
    }

    /// Runs the stored seeds again that the host has ended. They have no verdict, so no time limit applies.
    pub(super) fn repeat_ended(search: &Search<'_>, runs: &mut Runs, observer: &mut dyn Observer) {
        let seeds = Vec::from_iter(runs.summary.ended_by_host().map(|outcome| outcome.seed));
        let hangs = Hangs::default();
        let cutoff = search.interrupt.or(&hangs.cutoff());
        for seed in seeds {
            let run = run_seed(search, seed, false, &cutoff, &hangs, observer);
            if run.report.is_none() {
                return;
            }
            let wall = run.time;
            let mut again = runs.add_up(vec![run], search.gate);
            let stored = observer.store(&again, wall);
            search.gate.set_aside(&mut again);
            runs.summary.repeat(again);
            runs.wall += wall;
            if stored.is_break() || runs.unrepeatable.is_some() {
                return;
            }
        }
    }

    /// Adds the seeds that `runs` does not have yet.
    pub(super) fn run(&self, search: &Search<'_>, runs: &mut Runs, observer: &mut dyn Observer) {
        let tested = search.tested;
        let leaves_out = self.prefers_short_terms
            && tested.program.offers(Capability::VisibleState)
            && tested.model.has_short_terms();
        let is_run = |seed: &u64| {
            // Not the first of these seeds, since the first runs are repeated in new processes.
            !leaves_out
                || seed % TIMED_SEEDS_APART == TIMED_SEEDS_APART - 1
                || 0 < tested.options(*seed).faults.short_terms
        };
        let done = runs.summary.runs() as usize;
        let mut left = (done..).zip(self.range.clone().skip(done).filter(is_run)).peekable();
        let hangs = Hangs::default();
        let in_time = search.cutoff(self.until.map(|until| until.saturating_sub(runs.wall)));
        // A test ends at its first new failure anyway, and must not pass with only some of its seeds.
        let cutoff = if search.is_of_test() { in_time } else { in_time.or(&hangs.cutoff()) };
        // Threads wait for the longest run of a batch, so runs of very different lengths need larger ones.
        let usual_size = if leaves_out {
            SEEDS_BETWEEN_COUNTS
        } else {
            BATCH_PER_THREAD * rayon::current_num_threads() as u64
        };
        let counts_events = matches!(self.enough, Enough::Events(_));
        let mut times = Times::default();
        while left.peek().is_some() && !cutoff.is_due() && runs.unrepeatable.is_none() {
            let since_count = runs.summary.runs() % SEEDS_BETWEEN_COUNTS;
            if (!counts_events || since_count == 0) && self.are_enough(&runs.summary) {
                break;
            }
            let size =
                if counts_events { usual_size.min(SEEDS_BETWEEN_COUNTS - since_count) } else { usual_size };
            let batch = Vec::from_iter(left.by_ref().take(size as usize));
            let stopwatch = Stopwatch::start();
            let run = |&(position, seed): &(usize, u64)| {
                run_seed(search, seed, self.is_repeated(position, tested), &cutoff, &hangs, observer)
            };
            let batch = batch.par_iter().map(run).collect::<Vec<_>>();
            batch.iter().for_each(|run| times.add(run.seed, run.time, run.report.is_some()));
            let wall = stopwatch.elapsed();
            let mut summary = runs.add_up(batch, search.gate);
            let stored = observer.store(&summary, wall);
            search.gate.set_aside(&mut summary);
            runs.summary.append(summary);
            // A test returns the figures of each run.
            if !search.is_of_test() {
                runs.summary.condense();
            }
            runs.wall += wall;
            observer.seeds_ended(runs);
            if stored.is_break() {
                break;
            }
        }
        // What an earlier process has cut off stays suspect until it is run again.
        if done < runs.summary.runs() as usize || !times.unfinished().is_empty() {
            runs.unfinished = times.unfinished();
        }
        if !runs.ahead.is_empty() {
            let mut ahead = runs.take_ahead();
            search.gate.set_aside(&mut ahead);
            runs.summary.append(ahead);
            observer.seeds_ended(runs);
        }
        let is_time_over =
            self.until.is_some() && cutoff.is_due() && !search.interrupt.is_due() && !hangs.are_too_many();
        runs.is_interrupted =
            runs.summary.runs() < self.count() && !self.are_enough(&runs.summary) && !is_time_over;
    }
}

impl Runs {
    /// Whether most runs have failed. Such runs end before most faults and checks, so these get no warnings.
    pub(crate) fn are_cut_short(&self) -> bool {
        let Summary { failed, known, .. } = &self.summary;
        !failed.is_empty() && self.summary.runs() < 2 * (failed.len() as u64 + known)
    }

    /// Whether the time was up before a run had ended.
    pub(crate) fn has_none_in_time(&self) -> bool {
        self.summary.runs() == 0 && !self.is_interrupted
    }

    /// How many of the wanted seeds the time limit has left out. A failure or a signal explains an early end itself.
    pub(crate) fn left_by_time_limit(&self) -> u64 {
        let is_explained = self.is_interrupted || !self.summary.failed.is_empty();
        self.wanted.filter(|_| !is_explained).map_or(0, |wanted| wanted.saturating_sub(self.summary.runs()))
    }

    /// Removes the failures that are [ahead](Self::ahead), and returns their summary. It has no counters.
    pub(crate) fn take_ahead(&mut self) -> Summary {
        let mut summary = Summary::default();
        for outcome @ Outcome { seed, hash, events, .. } in mem::take(&mut self.ahead).into_values() {
            let failed = vec![outcome];
            summary.append(Summary {
                first_seed: seed,
                first_hash: hash,
                hash,
                events,
                failed,
                ..Summary::default()
            });
        }
        summary
    }

    /// Returns the summary of a batch, up to the first run that was cut off.
    fn add_up(&mut self, mut batch: Vec<SeedRun>, gate: &Gate) -> Summary {
        // The runs after one that is not repeatable prove nothing.
        if let Some(place) = batch.iter().position(|run| run.unrepeatable.is_some()) {
            batch.truncate(place + 1);
        }
        self.unrepeatable = batch.iter_mut().find_map(|run| run.unrepeatable.take());
        let mut summary = Summary::default();
        let mut reports = batch.into_iter().map(|run| Some((run.seed, run.outcomes, run.report?)));
        for (seed, mut outcomes, mut report) in reports.by_ref().map_while(|run| run) {
            // A failure that was reported stands, even if the seed does not fail this time.
            if let Some(earlier) = self.ahead.remove(&seed).filter(|_| report.verdict.violation().is_none()) {
                report.verdict = earlier.verdict;
                outcomes.clear();
            }
            summary.add_continued(seed, outcomes, report);
        }
        // A later seed may have failed meanwhile, which the user must be told. A known failure would distort its rate.
        for last in reports.flatten().filter_map(|(_, mut outcomes, _)| outcomes.pop()) {
            if last.verdict.violation().is_some_and(|it| !gate.excuses(it, Source::Seed(last.seed))) {
                self.ahead.insert(last.seed, last);
            }
        }
        summary
    }
}

/// Runs a seed, and once more if it has a new failure or `is_repeated`.
fn run_seed(
    Search { tested, gate, .. }: &Search<'_>,
    seed: u64,
    is_repeated: bool,
    cutoff: &Cutoff,
    hangs: &Hangs,
    observer: &dyn Observer,
) -> SeedRun {
    let run = |tested: &Tested| cutoff.apply(|| tested.run(seed, Keep::default()));
    let short_run =
        |tested: &Tested| hangs::with_shortcut(|| run(tested), |hang| gate.excuses(hang, Source::Seed(seed)));
    let observed =
        || gate.run_past_known(tested, seed, &|tested| observer.run_seed(seed, &|| short_run(tested)));
    let stopwatch = Stopwatch::start();
    let (whole, has_hung) = match tested.program.declaration().integration.shares_subprocess() {
        // If a run has its own processes, a hang says nothing about other seeds.
        false => hangs::noticed(observed),
        true => hangs.watch(|| format!("seed {seed}"), observed),
    };
    let time = stopwatch.elapsed();
    let Some(WholeRun { mut earlier, tested, mut report }) = whole else {
        return SeedRun { seed, outcomes: Vec::new(), report: None, time, unrepeatable: None };
    };
    let mut unrepeatable = None;
    if !has_hung && !report.verdict.is_ended_by_host() {
        let is_new =
            report.verdict.violation().is_some_and(|violation| !gate.excuses(violation, Source::Seed(seed)));
        if is_repeated {
            // What a program draws when it starts differs only in another process.
            wavetank_built_in::end_programs();
        }
        let again = (is_repeated || is_new).then(|| run(&tested)).flatten();
        if let Some(other) =
            again.filter(|again| !again.verdict.is_ended_by_host() && again.hash != report.hash)
        {
            let seen = report.verdict.violation().or(other.verdict.violation());
            let traced = || {
                wavetank_built_in::end_programs();
                let again = cutoff.apply(|| tested.run(seed, Keep { trace: true, ..Keep::default() }))?;
                Some((again.verdict, again.trace))
            };
            let divergence = Divergence::find(seen, traced);
            report.verdict = Verdict::Fail(divergence.as_violation(&format!("seed {seed}")));
            earlier.clear();
            unrepeatable = Some(Unrepeatable { seed, hashes: [report.hash, other.hash], divergence });
        }
    }
    earlier.push(Outcome::of(seed, &report, &tested.passed_rules));
    SeedRun { seed, outcomes: earlier, report: Some(report), time, unrepeatable }
}

/// How long the runs of this process have taken.
#[derive(Default)]
struct Times {
    finished: u32,
    of_finished: Duration,
    cut_off: Vec<(u64, Duration)>,
}

impl Times {
    fn add(&mut self, seed: u64, time: Duration, has_finished: bool) {
        if has_finished {
            self.finished = self.finished.saturating_add(1);
            self.of_finished += time;
        } else {
            self.cut_off.push((seed, time));
        }
    }

    /// See [`Runs::unfinished`].
    fn unfinished(&self) -> Vec<(u64, Duration)> {
        let average = self.of_finished.checked_div(self.finished).unwrap_or_default();
        let long = LONG_RUN.max(average * LONG_RUN_FACTOR);
        self.cut_off.iter().copied().filter(|(_, time)| long <= *time).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_seed_that_ran_far_longer_than_the_others_is_reported() {
        let mut times = Times::default();
        for (seed, seconds, has_finished) in [(0, 1, true), (1, 3, true), (2, 5, false), (3, 120, false)] {
            times.add(seed, Duration::from_secs(seconds), has_finished);
        }
        assert_eq!(times.unfinished(), [(3, Duration::from_secs(120))]);
    }
}
