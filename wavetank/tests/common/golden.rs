//! The recorded hashes of a few runs, which must be the same on every computer and in every build.

use std::{
    env, fs,
    path::Path,
    sync::{Arc, Mutex},
};

use wavetank::implementation::Implementation;
use wavetank_sim::run::{Keep, Verdict, run_seed_of};

const MAX_SEEDS: u64 = 20;

const EXPLANATION: &str = "\
A hash stands for everything that happens in a run, so it changes when anything does: a choice drawn or not drawn, a
message sent, an event counted, a digest computed in another way. If nothing of the kind was meant, something has
become nondeterministic, or behaves differently than before: look for it. If it was meant, run .ci/update_seeds";

/// Asserts that `file` has these results for the subject, one on each line that starts with its name.
/// With `UPDATE_GOLDEN=1`, it records them instead.
#[track_caller]
pub(crate) fn assert_recorded(file: &str, subject: &str, results: &[String]) {
    // Several tests of one executable may rewrite the file.
    static LOCK: Mutex<()> = Mutex::new(());
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let path = folders.find(|folder| folder.join("Cargo.lock").exists()).unwrap().join(file);
    let prefix = format!("{subject} ");
    let mut now = Vec::from_iter(results.iter().map(|result| format!("{prefix}{result}\n")));
    // The file is sorted as text, so seed 10 comes before seed 2.
    now.sort_unstable();
    let now = now.concat();

    let lock = LOCK.lock().unwrap();
    let text = fs::read_to_string(&path).unwrap();
    let (own, others): (Vec<_>, Vec<_>) =
        text.split_inclusive('\n').partition(|line| line.starts_with(&prefix));
    let recorded = own.concat();
    if recorded != now && env::var_os("UPDATE_GOLDEN").is_some() {
        let mut lines = Vec::from_iter(others.into_iter().chain(now.split_inclusive('\n')));
        lines.sort_unstable();
        return fs::write(&path, lines.concat()).unwrap();
    }
    drop(lock);
    assert!(recorded == now, "{file} has\n{recorded}but the runs give\n{now}\n{EXPLANATION}");
}

/// Asserts that the first runs of an implementation that passes have their recorded hashes and lengths.
#[track_caller]
pub(crate) fn assert_runs_recorded(subject: &str, implementation: &Arc<dyn Implementation>, count: usize) {
    let runs = (0..MAX_SEEDS).map(|seed| (seed, run_seed_of(implementation, seed, Keep::default())));
    // A run that is cut short at a known failure would say little.
    let passing = runs.filter(|(_, run)| run.verdict == Verdict::Pass).take(count);
    let results = Vec::from_iter(passing.map(|(seed, run)| format!("{seed} {} {}", run.hash, run.events)));
    assert_eq!(results.len(), count, "too few seeds of {subject} pass: explore it to see why");
    assert_recorded("wavetank/tests/golden/hashes.txt", subject, &results);
}
