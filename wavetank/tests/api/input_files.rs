//! No file makes the command panic, whatever is in it. The package `fuzz` tries many more.

#[expect(unreachable_pub, reason = "the package `fuzz` uses it from outside")]
mod kind;
#[expect(unreachable_pub, reason = "the package `fuzz` uses it from outside")]
mod spoil;

use kind::Kind;
use spoil::Random;

/// Prints a file when the test panics.
struct Suspect(String);

impl Drop for Suspect {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("the file was:\n{}", self.0);
        }
    }
}

/// Reads so many spoilt files, the same every time.
fn read_spoilt(Kind { sound, read }: Kind, files: u64) {
    for seed in 0..files {
        let mut suspect = Suspect(String::new());
        spoil::spoil(&mut suspect.0, &sound, &mut Random::new(seed));
        if let Some(play) = read(&suspect.0) {
            play();
        }
    }
}

#[test]
fn no_scenario_makes_the_simulator_panic() {
    read_spoilt(kind::scenario(), 2_000);
}

#[test]
fn every_file_of_known_failures_is_refused_or_survives_an_update() {
    read_spoilt(kind::known_failures(), 5_000);
}

#[test]
#[ignore = "needs many runs"]
fn no_saved_run_makes_the_simulator_panic() {
    read_spoilt(kind::saved_run(), 2_000);
}

#[test]
#[ignore = "needs many runs"]
fn no_history_makes_the_checker_panic() {
    for kind in [kind::json_lines(), kind::edn(), kind::log()] {
        read_spoilt(kind, 5_000);
    }
}
