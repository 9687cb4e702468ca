//! Stops explorations on two threads at random moments: by a signal, a kill or a power loss.

mod disk;

use std::{
    collections::BTreeSet,
    io::{self, Write},
    mem,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    thread,
    time::Duration,
};

use disk::{Dice, Disk};
use serde_json::{Value, json};
use wavetank_fs::{
    disk::{Decide as _, Guarantees},
    simulated::count_operations,
};
use wavetank_sim::{
    checking::checks::{Check, Fact, Finding, ObservedServer},
    limits::cutoff::Cutoff,
};

use super::{Stored, merged::Merged, writer::ExplorationJournal};
use crate::{
    command::{
        build::{PendingBuild, RunningBuild},
        implementations,
        output::Output,
        search::{self, Shown, Watch},
    },
    known::Gate,
    minimize::Effort,
    search::{Search, groups::Shrinking, seeds::Runs},
};

const CASES: u128 = 6;
const SEEDS: u64 = 100;

/// Fails early in about one run of twelve.
#[derive(Default)]
struct Unlucky {
    facts: usize,
    hash: usize,
}

impl Check for Unlucky {
    fn name(&self) -> &'static str {
        "Unlucky"
    }

    fn check(&mut self, _: &Fact<'_>, position: usize, _: &[ObservedServer]) -> Finding {
        self.facts += 1;
        self.hash = (self.hash * 31 + position) % 1_009;
        if self.facts == 100 && self.hash % 12 == 5 { Finding::violated("bad luck") } else { Finding::Holds }
    }
}

/// Holds up one run while the other thread continues, and then sends a signal.
#[derive(Default)]
struct Signal {
    /// The number of that run. `None` if there is no signal.
    slow_run: Option<usize>,
    later_runs: usize,
    begun: AtomicUsize,
    has_come: AtomicBool,
}

impl Signal {
    #[expect(clippy::disallowed_methods, reason = "this waits for the other thread")]
    fn begin_run(&self) {
        /// The other thread may be at the end of its batch.
        const MAX_PAUSES: usize = 200;
        let number = self.begun.fetch_add(1, SeqCst);
        if self.slow_run == Some(number) {
            for _ in (0..MAX_PAUSES).take_while(|_| self.begun.load(SeqCst) <= number + self.later_runs) {
                thread::sleep(Duration::from_millis(1));
            }
            self.has_come.store(true, SeqCst);
        }
    }
}

/// Each seed that was printed as failed, with the number of file operations before that.
#[derive(Clone, Default)]
struct Screen(Arc<Mutex<Vec<(u64, u64)>>>);

impl Write for Screen {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for line in serde_json::Deserializer::from_slice(bytes).into_iter::<Value>() {
            self.0.lock().unwrap().push((line.unwrap()["seed"].as_u64().unwrap(), count_operations()));
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Does what `explore --output FOLDER --json` does before its summary.
fn explore(folder: &Path, until: Option<Duration>, signal: Signal, screen: &Screen) -> Runs {
    let signal = Arc::new(signal);
    let mut tested = implementations::known().usual.without(&implementations::all_faults());
    let of_check = Arc::clone(&signal);
    tested.checks.push(Arc::new(move || {
        of_check.begin_run();
        Box::new(Unlucky::default())
    }));
    let interrupt = Cutoff::when(move || signal.has_come.load(SeqCst));
    let seeds = search::seeds(&tested, 0..=SEEDS - 1, until);
    let build =
        RunningBuild::of(&[tested.name().to_owned()], PendingBuild::of(tested.name()).unwrap()).unwrap();
    let (journal, Stored { runs, .. }) =
        ExplorationJournal::open(folder, &tested, build, &seeds, None, &interrupt).unwrap();
    let shrinking = Shrinking { effort: Effort::For(Duration::ZERO), ..Shrinking::default() };
    let gate = &Gate::default();
    let search = Search { tested: &tested, gate, questions: &[], seeds: Some(seeds), shrinking, interrupt };
    let watch = Watch { folder, journal: Some(journal), ..Watch::new(Shown::Json) };
    let watched = watch.run(search, Some(runs), &mut Output::to(screen.clone()));
    watched.stored.unwrap();
    watched.found.runs.unwrap()
}

fn merge(disk: &Disk, folder: &Path) -> Option<Runs> {
    disk.run(|| Merged::read(&[folder.to_owned()])).0.ok().map(|merged| merged.runs)
}

fn failed_seeds(runs: &Runs) -> BTreeSet<u64> {
    runs.summary.failed.iter().map(|outcome| outcome.seed).collect()
}

/// All that the report rests on, except the time.
fn findings(runs: &Runs) -> Value {
    json!([serde_json::to_string(&runs.summary).unwrap(), runs.summary.median(), runs.is_interrupted])
}

/// Stops an exploration again and again until it is complete. Returns how often it had failures ahead of a gap.
fn stop_and_resume(case: u128, folder: &Path, expected: &Value) -> usize {
    let dice = &mut Dice(case);
    let mut disk = Disk::new([Guarantees::AsDocumented, Guarantees::Ext4][dice.choose(2)]);
    let until = (dice.choose(2) == 0).then_some(Duration::from_secs(3_600));
    let mut reported = BTreeSet::new();
    let mut gaps = 0;
    loop {
        let slow_run = Some(dice.choose(SEEDS as usize / 2));
        let signal = Signal { slow_run, later_runs: dice.choose(16), ..Signal::default() };
        let screen = Screen::default();
        let (runs, operations) = disk.run(|| explore(folder, until, signal, &screen));
        let printed = mem::take(&mut *screen.0.lock().unwrap());

        // The process may die before or after any of its operations. Usually it lives to print its summary.
        let end = dice.choose(3 * operations.len()).min(operations.len());
        let mut survivor = None;
        for done in 0..=operations.len() {
            let so_far = printed.iter().filter(|(_, before)| *before <= done as u64).map(|(seed, _)| *seed);
            let so_far = BTreeSet::from_iter(so_far.chain(reported.iter().copied()));
            assert!(disk.unsynced() <= 2, "case {case}: more than a block and a truncation are at risk");
            let mut crashed = disk.clone();
            crashed.lose_power(dice);
            let merged = merge(&crashed, folder);
            let stored = merged.as_ref().map(failed_seeds).unwrap_or_default();
            assert!(
                so_far.is_subset(&stored),
                "case {case}: {so_far:?} were printed, but {stored:?} are stored"
            );
            if let Some(merged) = merged.as_ref().filter(|merged| !merged.is_interrupted) {
                assert_eq!(findings(merged), *expected, "case {case}");
            }
            if done == operations.len() {
                assert_eq!(merged.as_ref().map(findings), Some(findings(&runs)), "case {case}");
            }
            if done == end {
                // After a kill, the system still has what was not synced.
                survivor = Some((if dice.choose(3) == 0 { disk.clone() } else { crashed }, so_far));
            }
            operations.get(done).into_iter().for_each(|operation| disk.apply(operation));
        }
        gaps += disk.run(|| Stored::read(folder)).0.unwrap().runs.ahead.len();
        (disk, reported) = survivor.unwrap();
        if end == operations.len() && !runs.is_interrupted {
            assert_eq!(findings(&runs), *expected, "case {case}");
            return gaps;
        }
    }
}

#[test]
fn an_exploration_that_is_stopped_at_any_moment_loses_nothing_that_it_has_reported() {
    let temporary = tempfile::tempdir().unwrap();
    // Only the lock is a real file.
    let folder = temporary.path();
    rayon::ThreadPoolBuilder::new().num_threads(2).build().unwrap().install(|| {
        let (whole, _) = Disk::default().run(|| explore(folder, None, Signal::default(), &Screen::default()));
        assert!(
            !whole.is_interrupted && (4..20).contains(&whole.summary.failed.len()),
            "{:?}",
            failed_seeds(&whole)
        );
        let gaps = (0..CASES).map(|case| stop_and_resume(case, folder, &findings(&whole))).sum::<usize>();
        assert!(0 < gaps, "no signal came while a later seed had failed");
    });
}
