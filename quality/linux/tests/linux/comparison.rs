//! Performs random sequences of system calls on Linux and on the model, and compares all that they return.
//!
//! A sequence is a list of numbers. Each chooses a step that suits what is open at that moment, so proptest
//! can shrink a sequence by leaving steps out.
//!
//! `LINUX_SEEDS=0..100000` sets the seeds, and `TMPDIR` the file system.

mod differences;
mod raw;
mod waiter;
mod host;
mod status;
mod masks;
mod pair;
mod steps;

use std::{cell::RefCell, env, process::Command, thread, time::Duration};

use linux_raw_sys::general::{__NR_fchmodat2, __NR_ioctl};
use proptest::{
    collection::vec,
    prelude::*,
    test_runner::{Config, RngSeed, TestError, TestRunner},
};
use wavetank_linux::{CALLS, Scope};

use crate::{dice::seeds, model::alone};
use differences::Row;
use host::Host;
use pair::{End, Pair};

const USUAL_SEQUENCES: u64 = 500;
const MAX_STEPS: usize = 60;

/// The test ends after this many sequences have differed.
const MAX_FAILURES: usize = 5;

/// A busy Linux may deliver a loopback packet after the call that sent it has returned, and any Linux may delay
/// an acknowledgement by 200 ms. A difference only counts if it remains with each of these pauses after the calls
/// on sockets.
const PAUSES: [Duration; 4] =
    [Duration::ZERO, Duration::from_millis(2), Duration::from_millis(50), LONGEST_PAUSE];
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

/// Set in the process that performs the comparison.
const IS_ALONE: &str = "LINUX_TEST_IS_ALONE";

#[test]
fn the_model_agrees_with_linux_for_go_services() {
    compare_alone(Scope::All);
}

/// Each of these sequences polls, and lets a second thread wait in the kernel.
#[test]
fn the_model_agrees_with_linux_for_binaries() {
    compare_alone(Scope::Binaries);
}

fn compare_alone(scope: Scope) {
    if env::var_os(IS_ALONE).is_some() {
        return compare(scope);
    }
    // The descriptors, the working folder and the umask must not be shared with other tests.
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", thread::current().name().unwrap(), "--nocapture"]).env(IS_ALONE, "1");
    let output = command.output().unwrap();
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "the comparison ended with {}", output.status);
    assert!(!output.stderr.is_empty(), "the comparison did not run");
}

fn compare(scope: Scope) {
    let host = RefCell::new(Host::new(scope == Scope::Binaries));
    let seeds = seeds(USUAL_SEQUENCES);
    let failures = seeds.clone().filter_map(|seed| difference(&host, seed)).take(MAX_FAILURES);
    let count = failures.inspect(|failure| eprintln!("{failure}\n")).count();
    assert_eq!(count, 0, "fix the model, or list the difference in adapters/linux/README.md");
    let host = host.into_inner();
    let sequences = seeds.end - seeds.start;
    let calls = host.tally.values().map(|tally| tally.calls).sum::<u64>();
    eprintln!("{sequences} sequences with {calls} calls agree, and {} waiting calls were woken", host.woken);
    eprintln!("{} ended early at an intended difference, and {} needed pauses", host.excused, host.repeated);
    if USUAL_SEQUENCES <= sequences {
        assert!(host.excused < sequences / 20, "too many sequences ended early");
        assert_all_calls_were_compared(&host, scope);
        assert!(!host.is_for_binaries || sequences / 10 < host.woken, "too few waiting calls were woken");
    }
}

/// Returns the shrunk sequence of this seed, if the model and Linux differ in it.
fn difference(host: &RefCell<Host>, seed: u64) -> Option<String> {
    let search = |pause, max_shrink_iters| {
        let rng_seed = RngSeed::Fixed(seed);
        let config =
            Config { cases: 1, rng_seed, max_shrink_iters, failure_persistence: None, ..Config::default() };
        let sequences = vec(any::<u64>().no_shrink(), 0..=MAX_STEPS);
        TestRunner::new(config)
            .run(&sequences, |steps| run(&mut host.borrow_mut(), seed, &steps, pause))
            .err()
    };
    let mut confirmed = None;
    for pause in PAUSES {
        host.borrow_mut().repeated += u64::from(pause == PAUSES[1]);
        confirmed = Some(search(pause, 0)?);
    }
    // Shrinking has no pauses, so it may end at a sequence that differs only because of a late packet.
    let shrunk = search(Duration::ZERO, 1_000).filter(|error| match error {
        TestError::Fail(_, steps) => run(&mut host.borrow_mut(), seed, steps, LONGEST_PAUSE).is_err(),
        TestError::Abort(_) => false,
    });
    let (TestError::Fail(report, _) | TestError::Abort(report)) = shrunk.or(confirmed)?;
    Some(format!("LINUX_SEEDS={seed}..{} differs:\n{report}", seed + 1))
}

fn run(host: &mut Host, seed: u64, steps: &[u64], pause: Duration) -> Result<(), TestCaseError> {
    let mut pair = Pair::new(host, seed, pause);
    match steps::perform(&mut pair, seed, steps) {
        Ok(()) => (),
        Err(End::Excused) => pair.host.excused += 1,
        Err(End::Differs(how)) => return Err(TestCaseError::fail(format!("{}{how}", pair.history()))),
    }
    Ok(())
}

fn assert_all_calls_were_compared(host: &Host, scope: Scope) {
    let alone = alone::calls();
    let is_covered = |number: u32| match host.tally.get(&number) {
        Some(tally) => 0 < tally.successes || Row::Fallbacks.excuses(number == __NR_ioctl),
        None if Row::Variants.excuses(number == __NR_fchmodat2 && !host.has_fchmodat2) => true,
        None => alone.iter().any(|(request, _)| request.number == number),
    };
    let missing =
        CALLS.iter().filter(|(_, number, own, _)| *own == scope && !is_covered(*number)).collect::<Vec<_>>();
    assert!(missing.is_empty(), "these calls never succeeded, so add steps for them: {missing:?}");
}
