//! The runs of a dozen seeds are the same as ever: on every machine, in debug and in release builds.
//!
//! `golden/hashes.txt` has a line for each run: implementation, seed, hash and number of events.

use std::{env, fs, path::PathBuf, sync::Arc};

use wavetank::implementation::{self, Implementation};

/// How many seeds of each implementation.
const SEEDS: usize = 10;

/// Seeds that end early, at a bug in the implementation's `known.ron`. The next seeds replace them.
const KNOWN_FAILURES: [(&str, u64); 1] = [("raft-rs", 8)];

const FILE: &str = "tests/golden/hashes.txt";

/// When it is set to 1, the file is written and not compared.
const UPDATE: &str = "UPDATE_GOLDEN";

const EXPLANATION: &str = "\
A hash stands for everything that happens in a run, so it changes when anything does: a choice drawn or not drawn, a
message sent, an event counted, a digest computed in another way. If nothing of the kind was meant, something has
become nondeterministic, or behaves differently than before: look for it. If it was meant, say so in the change log
(seeds found before stand for other runs now), and write the new hashes with

    UPDATE_GOLDEN=1 cargo test --test seeds golden_hashes

then run the test again with and without --release: both builds must agree.";

#[test]
fn the_golden_hashes_hold() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(FILE);
    let golden = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{FILE} cannot be read: {error}"));
    // An implementation that is not in this build keeps its lines.
    let programs = programs();
    let is_here =
        |line: &&str| programs.iter().any(|program| line.starts_with(&format!("{} ", program.name())));
    let (here, elsewhere): (Vec<&str>, Vec<&str>) = golden.split_inclusive('\n').partition(is_here);
    if env::var(UPDATE).is_ok_and(|value| value == "1") {
        let text = lines().concat() + &elsewhere.concat();
        fs::write(&path, text).unwrap_or_else(|error| panic!("{FILE} cannot be written: {error}"));
        return;
    }
    let differences = differences(&here.concat(), &lines());
    assert!(differences.is_empty(), "{FILE} differs:\n{}\n{EXPLANATION}", differences.concat());
}

fn programs() -> Vec<Arc<dyn Implementation>> {
    [implementation::built_in(), vec![planted::black_box::with(&[])]].concat()
}

/// The lines as they should be now.
fn lines() -> Vec<String> {
    let programs = programs();
    let runs = programs.iter().flat_map(|program| {
        let seeds = (0..).filter(|seed| !KNOWN_FAILURES.contains(&(program.name(), *seed)));
        seeds.take(SEEDS).map(move |seed| (program, seed))
    });
    runs.map(|(program, seed)| {
        // A run that is cut short at a violation would say little.
        let report = crate::passing::seed(program, seed);
        let program = program.name();
        format!("{program} {seed} {} {}\n", report.hash, report.events)
    })
    .collect()
}

/// What is in one list and not in the other.
fn differences(golden: &str, now: &[String]) -> Vec<String> {
    let golden = golden.split_inclusive('\n').collect::<Vec<_>>();
    let gone = golden.iter().filter(|line| !now.iter().any(|other| other == *line));
    let new = now.iter().filter(|line| !golden.contains(&line.as_str()));
    gone.map(|line| format!("- {line}")).chain(new.map(|line| format!("+ {line}"))).collect()
}

#[test]
fn a_changed_hash_is_reported() {
    let now = ["raft-core 0 aa 10\n".to_owned(), "raft-core 1 bb 20\n".to_owned()];
    assert_eq!(differences("raft-core 0 aa 10\nraft-core 1 bb 20\n", &now), [""; 0]);
    assert_eq!(
        differences("raft-core 0 aa 10\nraft-core 1 bc 20\n", &now),
        ["- raft-core 1 bc 20\n", "+ raft-core 1 bb 20\n"]
    );
    assert_eq!(differences("raft-core 0 aa 10\n", &now), ["+ raft-core 1 bb 20\n"]);
}
