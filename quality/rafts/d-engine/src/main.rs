//! Runs seeds on one thread, and tells how each has ended: `d-engine-adapter FIRST COUNT [--workarounds]`.
//! The library prints to the standard output, so this program uses the standard error.

use std::env;

use d_engine_adapter::{implementation, workarounds};
use wavetank::sim::run::{Keep, Verdict, run_seed_of};

fn main() {
    let number = |place| env::args().nth(place).and_then(|word| word.parse::<u64>().ok());
    let Some((first, count)) = number(1).zip(number(2)) else {
        eprintln!("usage: d-engine-adapter FIRST_SEED COUNT [--workarounds]");
        std::process::exit(2);
    };
    let implementation = if env::args().any(|word| word == "--workarounds") {
        implementation::<{ workarounds::ALL }>()
    } else {
        implementation::<{ workarounds::NONE }>()
    };
    let mut events = 0;
    for seed in first..first + count {
        let run = run_seed_of(&implementation, seed, Keep::default());
        let end = match &run.verdict {
            Verdict::Fail(violation) => violation.check.clone(),
            verdict => verdict.to_string(),
        };
        eprintln!("seed {seed}: {} {end}", run.hash);
        events += run.events;
    }
    eprintln!("{events} events");
}
