//! One run is its configuration and its choices, and nothing else: the same seed gives the same hash, whatever
//! else is different.

use std::{env, ops::ControlFlow, process::Command};

use rayon::{ThreadPoolBuilder, prelude::*};
use wavetank::{
    checks::{Check, Fact, Finding, ObservedServer},
    internal::SavedRun,
};
use wavetank_sim::{
    action::Action,
    choices::{Choices, Random},
    cluster::Cluster,
    explore::explore_implementation,
    run::{self, Entry, Keep, Report, Subject, run_seed_of},
    swarm::RunOptions,
};

/// How many seeds are compared, of each implementation: as many as `DETERMINISM_SEEDS` says.
fn seeds() -> u64 {
    let seeds = env::var("DETERMINISM_SEEDS");
    let seeds = seeds.map_or(2, |seeds| seeds.parse().expect("DETERMINISM_SEEDS is a number"));
    assert!(0 < seeds, "DETERMINISM_SEEDS is 0: nothing would be compared");
    seeds
}

/// Every implementation with every seed.
fn runs() -> Vec<(String, u64)> {
    let names = wavetank_built_in::built_in().into_iter().map(|program| program.name().to_owned());
    names.flat_map(|name| (0..seeds()).map(move |seed| (name.clone(), seed))).collect()
}

fn run(program: &str, seed: u64, keep: Keep) -> Report {
    run_seed_of(&wavetank_built_in::find(&[program.to_owned()]).expect("it is built in")[0], seed, keep)
}

/// What two runs of the same choices must have in common.
fn identity(report: &Report) -> (String, u64, String) {
    (report.hash.to_string(), report.events, report.verdict.to_string())
}

/// A run as a line of text.
fn line((program, seed): &(String, u64)) -> String {
    let (hash, events, verdict) = identity(&run(program, *seed, Keep::default()));
    format!("{program} {seed} {hash} {events} {verdict}")
}

#[test]
fn a_second_run_in_the_same_process_has_the_same_hash() {
    for (program, seed) in runs() {
        let [first, second] = [(); 2].map(|()| run(&program, seed, Keep::default()));
        assert_eq!(identity(&first), identity(&second), "{program} {seed}");
    }
}

#[test]
fn different_seeds_have_different_hashes() {
    let mut hashes =
        runs().iter().map(|(program, seed)| run(program, *seed, Keep::default()).hash.0).collect::<Vec<_>>();
    hashes.sort_unstable();
    hashes.dedup();
    assert_eq!(hashes.len(), runs().len());
}

#[test]
fn the_number_of_threads_does_not_matter() {
    let on = |threads| {
        let pool = ThreadPoolBuilder::new().num_threads(threads).build().expect("threads can be had");
        pool.install(|| {
            let lines = runs().par_iter().map(line).collect::<Vec<_>>();
            let summary = explore_implementation(&wavetank_built_in::reference(), 0..2 * seeds(), |_| {
                ControlFlow::Continue(())
            });
            (lines, format!("{summary:?}"))
        })
    };
    assert_eq!(on(1), on(2));
}

#[test]
fn keeping_the_trace_does_not_matter() {
    for (program, seed) in runs() {
        let kept = run(&program, seed, Keep { trace: true, ..Keep::default() });
        let plain = run(&program, seed, Keep::default());
        assert!(!kept.trace.is_empty() && plain.trace.is_empty());
        assert_eq!(identity(&kept), identity(&plain), "{program} {seed}");
    }
}

/// The configuration of a run, and the run with the list of what was done in it.
fn recorded(program: &str, seed: u64) -> (RunOptions, Report) {
    let programs = wavetank_built_in::find(&[program.to_owned()]).expect("it is built in");
    let options = RunOptions::choose(&*programs[0], &mut Choices::new(Random::new(seed)));
    (options, run(program, seed, Keep { recording: true, ..Keep::default() }))
}

fn play(options: &RunOptions, list: &[Entry], keep: Keep) -> Report {
    let programs = wavetank_built_in::find(&options.programs).expect("it is built in");
    run::play(options, Subject::new(&programs), list, keep)
}

/// Without the queue and without a common time, every process gets the same inputs, and every client the same answers.
#[test]
fn a_run_that_is_played_from_its_list_is_the_same_run() {
    for (program, seed) in runs() {
        let (options, report) = recorded(&program, seed);
        let least = if options.faults.short_terms == 0 { 1_000 } else { 200 };
        assert!(least < report.recording.len(), "{program} {seed}");
        assert_eq!(identity(&report), identity(&run(&program, seed, Keep::default())), "{program} {seed}");
        let again = play(&options, &report.recording, Keep { recording: true, ..Keep::default() });
        assert_eq!((again.hash, again.verdict), (report.hash, report.verdict), "{program} {seed}");
        let pairs = again.recording.iter().zip(&report.recording);
        assert_eq!(pairs.clone().find(|(again, first)| again != first), None, "{program} {seed}");
        assert_eq!(again.recording.len(), report.recording.len(), "{program} {seed}");
    }
}

/// A cluster in which this list can be played, with one more check.
fn listed(options: &RunOptions, check: Option<Box<dyn Check>>) -> Cluster {
    let programs = wavetank_built_in::find(&options.programs).expect("it is built in");
    let Subject { programs, recorder, checks } = Subject::new(&programs);
    let checks = checks.into_iter().chain(check).collect();
    Cluster::listed(
        recorder,
        options.cluster.clone(),
        programs,
        checks,
        Keep { trace: true, recording: true, ..Keep::default() },
    )
}

/// After every tenth of a run, a copy of its cluster does all that is left.
#[test]
fn a_forked_cluster_continues_like_the_original() {
    for seed in 0..2 * seeds() {
        let (options, report) = recorded("raft-core", seed);
        let list = &report.recording;
        let play =
            |cluster: &mut Cluster, list: &[Entry]| list.iter().for_each(|entry| _ = cluster.play(entry));
        let mut original = listed(&options, None);
        let mut copies = Vec::new();
        for part in list.chunks(list.len().div_ceil(10)) {
            copies.iter_mut().for_each(|copy| play(copy, part));
            play(&mut original, part);
            copies.push(original.fork().expect("all its parts can be copied"));
        }
        for copy in &copies {
            assert_eq!(copy.fingerprint(), original.fingerprint(), "seed {seed}");
            assert_eq!(copy.trace(), original.trace(), "seed {seed}");
            assert_eq!(copy.check_counters(), original.check_counters(), "seed {seed}");
            assert_eq!(copy.recorder().write(), original.recorder().write(), "seed {seed}");
        }
        let copy = copies.pop().expect("there are ten");
        let [copy, original] =
            [copy, original].map(|cluster| run::recover(cluster, run::SHORT_RECOVERY_LIMIT));
        assert_eq!((copy.hash, copy.recording), (original.hash, original.recording), "seed {seed}");
    }
}

/// A check of a user's.
struct Uncopied;

impl Check for Uncopied {
    fn name(&self) -> &'static str {
        "Uncopied"
    }

    fn check(&mut self, _fact: &Fact<'_>, _position: usize, _cluster: &[ObservedServer]) -> Finding {
        Finding::Unconcerned
    }
}

#[test]
fn a_failed_fork_names_the_part_that_cannot_be_copied() {
    let (options, _) = recorded("raft-core", 0);
    let refused = listed(&options, Some(Box::new(Uncopied))).fork().expect_err("this check has no copy");
    assert_eq!(refused.to_string(), "the check Uncopied cannot be copied");
}

/// The list survives being written to a file and read back, and so does the configuration.
#[test]
fn a_run_that_was_saved_is_the_same_run() {
    for (program, seed) in runs() {
        let (options, report) = recorded(&program, seed);
        let text = SavedRun::of(options, &report).to_text();
        let saved = SavedRun::parse("the.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"));
        assert_eq!(saved.done, report.recording, "{program} {seed}");
        assert!(saved.is(&play(&saved.options, &saved.done, Keep::default())), "{program} {seed}");
    }
}

#[test]
fn a_saved_run_with_the_settings_of_an_earlier_version_is_the_same_run() {
    let program = wavetank_built_in::reference();
    let options = RunOptions::choose(&*program, &mut Choices::new(Random::new(2)));
    let keep = Keep { recording: true, ..Keep::default() };
    let programs = [program];
    let report = run::run(&options, Subject::new(&programs), 2, keep);
    // Only a server that starts again opens a log with data.
    assert!(report.recording.iter().any(|entry| matches!(entry.action, Action::Start { .. })));
    let text = SavedRun::of(options, &report).to_text();
    for (present, earlier) in [("tuning: (", "tuning: (trusts_second_sync: true,"), ("cluster: (", "tank: (")]
    {
        assert!(text.contains(present), "{text}");
        let saved = SavedRun::parse("run.ron", &text.replace(present, earlier)).unwrap();
        assert!(saved.is(&saved.replay(Subject::new(&programs), Keep::default()).unwrap()), "{earlier}");
    }
}

/// One thing of each kind is left out. It may make no difference (a timer that would have been set anew), but not each of
/// three.
#[test]
fn removing_a_recorded_action_changes_the_hash() {
    let kinds: [fn(&Action) -> bool; 4] = [
        |action| matches!(action, Action::Deliver(_)),
        |action| matches!(action, Action::Answer { .. }),
        |action| matches!(action, Action::Wake(_)),
        |action| matches!(action, Action::Ask { .. }),
    ];
    for (program, seed) in runs() {
        let (options, report) = recorded(&program, seed);
        for (kind, is_of_kind) in kinds.iter().enumerate() {
            let places = (0..).zip(&report.recording).filter(|(_, entry)| is_of_kind(&entry.action));
            let matters = places.take(3).any(|(place, _): (usize, _)| {
                let mut list = report.recording.clone();
                list.remove(place);
                play(&options, &list, Keep::default()).hash != report.hash
            });
            assert!(matters, "{program} {seed}: kind {kind}");
        }
    }
}

/// Set in the child process of [`a_fresh_process_has_the_same_hash`].
const CHILD: &str = "WAVETANK_DETERMINISM_CHILD";

/// This test calls itself: in the child it prints the runs, and in the parent it compares them.
#[test]
fn a_fresh_process_has_the_same_hash() {
    let lines = runs().iter().map(line).collect::<Vec<_>>();
    if env::var_os(CHILD).is_some() {
        for line in lines {
            println!("\n{CHILD} {line}");
        }
        return;
    }
    let this_test = env::current_exe().expect("a test is a program");
    let child = Command::new(this_test)
        .args(["determinism::a_fresh_process_has_the_same_hash", "--exact", "--nocapture"])
        .env(CHILD, "1")
        .output()
        .expect("it can be started");
    let text = String::from_utf8(child.stdout).expect("it prints text");
    let printed =
        text.lines().filter_map(|line| line.strip_prefix(CHILD)).map(str::trim_start).collect::<Vec<_>>();
    assert_eq!(printed, lines, "the child printed:\n{text}");
}
