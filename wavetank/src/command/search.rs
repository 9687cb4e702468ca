//! What `explore`, `exam` and `merge` share while their [search](crate::search) runs: options and progress.

use std::{
    collections::BTreeSet,
    io::Write as _,
    mem,
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use clap::Args;
use wavetank_service::coverage::{self, Coverage};
use wavetank_sim::{
    checking::checks::Violation,
    failure::shrink,
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::{Outcome, Summary},
        run::Report,
    },
};

use super::{
    diagnosis::Diagnosis,
    exploration::failures::Reported,
    files::FOLDER,
    findings::{MAX_FAILURES, ReportFiles},
    implementations,
    known::KnownOptions,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render::{self, Object, count},
    shrink::{ShrinkTime, announce, effort, so_far},
    stored::writer::ExplorationJournal,
    style::FAILED,
};
use crate::{
    exam::catalogue::Question,
    known::{Gate, Source},
    search::{
        Asked, Findings, Observer, Search,
        groups::{Group, Shrinking},
        seeds::{Enough, Runs, Seeds},
    },
    tested::Tested,
};

/// Among this many seeds of a service, the first of each cluster size is diagnosed if it fails.
const EARLY_SEEDS: usize = 16;

/// How many first failures are printed before the reports.
const MAX_FIRST: usize = 3;

#[derive(Debug, Args)]
pub(super) struct SearchOptions {
    #[command(flatten)]
    pub(super) report_files: ReportFiles,
    #[command(flatten)]
    pub(super) shrink_time: ShrinkTime,
    #[command(flatten)]
    known: KnownOptions,
}

impl SearchOptions {
    /// Opens the file of known failures. `profile` is one more file that the command writes.
    ///
    /// # Errors
    /// Returns an error if the file cannot be used, or if two options name one file.
    pub(super) fn open_gate(&self, profile: &Option<PathBuf>) -> Result<Gate, Mistake> {
        self.report_files.assert_distinct(&[&self.known.known, profile])?;
        self.known.open()
    }

    /// Explains everything. A report in a file shows every failure in full, and the terminal only the first.
    pub(super) fn shrinking(&self, has_report_files: bool, shown: Shown) -> Shrinking<'static> {
        let traced = if has_report_files { MAX_FAILURES } else { usize::from(shown != Shown::Json) };
        let is_row = shown == Shown::Row;
        let effort = effort(self.shrink_time.shrink);
        Shrinking {
            effort,
            is_of_all: has_report_files || !is_row,
            has_warnings: !is_row,
            traced,
            earlier: &[],
        }
    }
}

/// The seeds of `explore`.
pub(super) fn seeds(tested: &Tested, range: std::ops::RangeInclusive<u64>, until: Option<Duration>) -> Seeds {
    // The tests of wavetank show that its own implementations are deterministic.
    let known = implementations::known();
    let is_built_in = known.is_program && known.has(tested.name());
    let name = "explore".to_owned();
    Seeds {
        name,
        range,
        until,
        enough: Enough::Never,
        prefers_short_terms: false,
        may_double: false,
        samples_determinism: !is_built_in,
    }
}

/// How random runs are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shown {
    /// As a row of the exam's table.
    Row,
    Text,
    Json,
}

/// What the command does while a search runs.
pub(super) struct Watch<'a> {
    pub(super) shown: Shown,
    /// Where scenarios are saved.
    pub(super) folder: &'a Path,
    pub(super) journal: Option<ExplorationJournal>,
    /// The code that the runs have reached.
    pub(super) code: Coverage,
    /// Prints the answers to the questions, and returns whether random runs are to follow.
    pub(super) on_answers: &'a (dyn Fn(&Asked, &mut Output) -> bool + Sync),
    /// Whether the search ends if a service fails even without faults.
    pub(super) stops_at_diagnosis: bool,
}

/// The results of a search for the command.
pub(super) struct Watched {
    pub(super) found: Findings,
    pub(super) code: Coverage,
    /// Whether everything could be written to the output folder.
    pub(super) stored: Result<(), Mistake>,
    /// Why the service fails even without faults, if that has stopped the runs.
    pub(super) diagnosis: Option<Diagnosis>,
}

impl Watch<'_> {
    pub(super) fn new(shown: Shown) -> Self {
        Self {
            shown,
            folder: Path::new(FOLDER),
            journal: None,
            code: Coverage::default(),
            on_answers: &|_, _| true,
            stops_at_diagnosis: false,
        }
    }

    /// Runs a search with progress, and prints failures as soon as they are found.
    pub(super) fn run(self, mut search: Search<'_>, stored: Option<Runs>, output: &mut Output) -> Watched {
        let diagnosis = Arc::new(OnceLock::new());
        let stops = self.stops_at_diagnosis;
        let found_diagnosis = Arc::clone(&diagnosis);
        search.interrupt =
            search.interrupt.or(&Cutoff::when(move || stops && found_diagnosis.get().is_some()));
        // A single server works even with wrong addresses of peers, so each size needs its own diagnosis.
        let mut sizes = BTreeSet::new();
        // To draw the options of a seed takes as long as ten events.
        let seeds = search.seeds.iter().filter(|_| Diagnosis::is_possible(search.tested));
        let early = seeds.flat_map(|seeds| seeds.range.clone().take(EARLY_SEEDS));
        let questions = search.questions.len() as u64;
        let bar = (0 < questions).then(|| Bar::of(Progress::new(questions, "questions")));
        let mut terminal = Terminal {
            diagnosed_seeds: early
                .filter(|seed| sizes.insert(search.tested.options(*seed).cluster.voters))
                .collect(),
            watch: self,
            search: &search,
            output,
            bar: Mutex::new(bar),
            new_code: Mutex::default(),
            diagnosis: &diagnosis,
            has_printed_diagnosis: false,
            stored: Ok(()),
            printed: Printed::default(),
        };
        let mut found = search.run(stored, &mut terminal);
        terminal.write_journal(|journal| journal.conclude(&mut found));
        let Terminal { watch: Watch { code, .. }, stored, .. } = terminal;
        Watched { found, code, stored, diagnosis: diagnosis.get().filter(|_| stops).cloned() }
    }
}

struct Terminal<'a> {
    watch: Watch<'a>,
    search: &'a Search<'a>,
    output: &'a mut Output,
    /// The progress of the present phase.
    bar: Mutex<Option<Bar>>,
    /// The code that the present batch has reached.
    new_code: Mutex<Coverage>,
    diagnosed_seeds: Vec<u64>,
    diagnosis: &'a OnceLock<Diagnosis>,
    has_printed_diagnosis: bool,
    stored: Result<(), Mistake>,
    printed: Printed,
}

struct Bar {
    progress: Progress,
    stopwatch: Stopwatch,
    updates: u64,
}

/// How many failed and inconclusive runs have been looked at, and which checks have been named.
#[derive(Default)]
struct Printed {
    failed: usize,
    inconclusive: usize,
    checks: BTreeSet<String>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Bar {
    fn of(progress: Progress) -> Self {
        Self { progress, stopwatch: Stopwatch::start(), updates: 0 }
    }
}

impl Printed {
    fn lacks_any(&self, Summary { failed, inconclusive, .. }: &Summary) -> bool {
        self.failed < failed.len() || self.inconclusive < inconclusive.len()
    }

    /// Prints the new runs that have not passed as JSON, or else the first failure of each check.
    fn print_news(
        &mut self,
        Summary { failed, inconclusive, .. }: &Summary,
        shown: Shown,
        output: &mut Output,
    ) {
        let mut news = Vec::from_iter(failed[self.failed..].iter().chain(&inconclusive[self.inconclusive..]));
        self.failed = failed.len();
        self.inconclusive = inconclusive.len();
        news.sort_by_key(|outcome| outcome.seed);
        for outcome @ Outcome { seed, verdict, hash, events, .. } in news {
            if shown == Shown::Json {
                let line = Object::default().with_seed(*seed).with_verdict(verdict);
                output.json(&line.with("hash", hash.to_string()).with("events", events));
            } else if let Some(check) =
                outcome.check().filter(|_| shown == Shown::Text && self.checks.len() < MAX_FIRST)
                && self.checks.insert(check.to_owned())
            {
                // The report may be about another seed, whose run is shorter.
                output.styled(FAILED, format_args!("seed {seed}"), format_args!(" fails: {check}"));
            }
        }
        output.flush();
    }
}

impl Terminal<'_> {
    fn diagnose(&self, seed: u64, report: &Report) {
        let Search { tested, gate, interrupt, .. } = self.search;
        let is_new = |violation: &Violation| !gate.excuses(violation, Source::Seed(seed));
        if report.verdict.violation().is_some_and(is_new)
            && let Some(diagnosis) = interrupt.apply(|| Diagnosis::of(tested, seed, report)).flatten()
            // A known failure of the trial does not explain the new failure of this seed.
            && is_new(&diagnosis.violation)
            && self.diagnosis.set(diagnosis.clone()).is_ok()
            && !self.watch.stops_at_diagnosis
            && self.watch.journal.is_none()
        {
            diagnosis.print_aside();
        }
    }

    /// Writes to the output folder, unless there is none or that has failed before.
    fn write_journal(&mut self, write: impl FnOnce(&mut ExplorationJournal) -> Result<(), Mistake>) {
        if let Some(journal) = self.watch.journal.as_mut().filter(|_| self.stored.is_ok()) {
            self.stored = write(journal);
        }
    }

    /// Makes the failures durable that are about to be printed. A diagnosis has waited for this.
    fn save(&mut self, runs: &Runs) {
        let has_news = self.printed.lacks_any(&runs.summary);
        self.write_journal(|journal| journal.save(runs, has_news));
        let has_waited = has_news && self.watch.journal.is_some() && !self.has_printed_diagnosis;
        if let Some(diagnosis) = self.diagnosis.get().filter(|_| has_waited) {
            diagnosis.print_aside();
            self.has_printed_diagnosis = true;
        }
    }
}

/// Describes the new and the known failures for a line of progress.
fn failures_so_far(summary: &Summary) -> String {
    let new = summary.failed.first().map(|first| {
        format!("{}, first at seed {}", count(summary.failed.len() as u64, "failure"), first.seed)
    });
    let known = (0 < summary.known).then(|| count(summary.known, "known failure"));
    match (new, known) {
        (Some(new), Some(known)) => format!("{new}, {known}"),
        (Some(only), None) | (None, Some(only)) => only,
        (None, None) => "no failures".to_owned(),
    }
}

impl Observer for Terminal<'_> {
    fn question_ended(&self, question: &Question) {
        let mut bar = locked(&self.bar);
        let bar = bar
            .get_or_insert_with(|| Bar::of(Progress::new(self.search.questions.len() as u64, "questions")));
        bar.updates += 1;
        bar.progress.update(
            bar.updates,
            &format!("last finished: {}", question.name()),
            bar.stopwatch.elapsed(),
        );
    }

    fn questions_ended(&mut self, asked: &Asked) -> ControlFlow<()> {
        self.bar = Mutex::default();
        if (self.watch.on_answers)(asked, self.output) {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn run_seed(&self, seed: u64, run: &dyn Fn() -> Option<Report>) -> Option<Report> {
        let (report, reached) = coverage::collect(run);
        let report = report?;
        locked(&self.new_code).add(seed, reached);
        if let Some(journal) = &self.watch.journal {
            journal.note_run(seed, report.hash);
        }
        if self.diagnosed_seeds.contains(&seed) {
            self.diagnose(seed, &report);
        }
        Some(report)
    }

    fn store(&mut self, batch: &Summary, wall: Duration) -> ControlFlow<()> {
        let new_code = self.watch.code.merge(mem::take(&mut locked(&self.new_code)));
        if let Some(journal) = &mut self.watch.journal {
            journal.add(batch, new_code, wall);
        }
        if self.stored.is_ok() && !self.output.is_closed() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    }

    fn seeds_ended(&mut self, runs @ Runs { summary, wall, .. }: &Runs) {
        self.save(runs);
        let Some(seeds) = &self.search.seeds else {
            // The JSON of a merge has no line for a single run.
            let shown = if self.watch.shown == Shown::Text { Shown::Text } else { Shown::Row };
            return self.printed.print_news(summary, shown, self.output);
        };
        let (done, all, unit) = match (seeds.enough, seeds.until) {
            (Enough::Events(most), _) => {
                (summary.events.min(most), most, "events before the last runs begin")
            }
            (_, Some(until)) => (wall.as_secs(), until.as_secs(), "seconds"),
            (_, None) => (summary.runs(), seeds.count(), "seeds"),
        };
        // Time may end these runs first, so a forecast from their events would mislead.
        let new = if matches!(seeds.enough, Enough::Events(_)) { Progress::up_to } else { Progress::new };
        let mut bar = locked(&self.bar);
        let bar = bar.get_or_insert_with(|| Bar::of(new(all, unit)));
        let failures = failures_so_far(summary);
        let rate = render::number(render::rate(summary.events, *wall));
        bar.progress.update(done, &format!("{failures}, {rate} events/s"), *wall);
        bar.progress.aside(|| self.printed.print_news(summary, self.watch.shown, self.output));
    }

    fn all_seeds_ended(&mut self) {
        self.bar = Mutex::default();
        self.write_journal(ExplorationJournal::flush);
    }

    fn about_to_shrink(&mut self, groups: &[&Group]) {
        for group in groups {
            announce(&format!("seed {}", group.seed()), group.violation());
        }
    }

    fn shrinking(&mut self, outcome: &Outcome, shrink::Progress { runs, left, .. }: shrink::Progress<'_>) {
        let mut bar = locked(&self.bar);
        let bar = bar.get_or_insert_with(|| Bar::of(Progress::without_end("runs")));
        bar.progress.update(
            runs,
            &format!("seed {} {}", outcome.seed, so_far(left)),
            bar.stopwatch.elapsed(),
        );
    }

    /// Saves the scenario, in case the command is killed while it shrinks the others. The report saves it again, and
    /// shows any error.
    fn shrunk(&mut self, group: &Group) {
        self.bar = Mutex::default();
        Reported::save(group, self.search.tested, self.watch.folder, self.search.shrinking.effort);
    }

    fn note(&self, text: &str) {
        *locked(&self.bar) = None;
        _ = writeln!(anstream::stderr(), "{text}");
    }
}
