//! Measures wavetank's CPU cost per event when it drives an implementation in another language over
//! a pipe.
//!
//! The benchmark measures the CPU time of the current thread, including kernel time, so time spent
//! in the subprocess is not counted. Requires Linux and Node.js.

use std::{fs, time::Duration};

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use wavetank_sim::run::{self, Keep};

const PROGRAM: &str = concat!("node '", env!("CARGO_MANIFEST_DIR"), "/../examples/js-raft/raft.js'");

/// How long this thread has run on a processor.
fn processor_time() -> Duration {
    let counters = fs::read_to_string("/proc/thread-self/schedstat").expect("this is Linux");
    let nanos = counters.split(' ').next().and_then(|first| first.parse().ok());
    Duration::from_nanos(nanos.expect("the first counter is that time"))
}

fn piped_runs(c: &mut Criterion) {
    let program = wavetank_built_in::piped(PROGRAM);
    // The same ten runs each time.
    let runs = || (0..10).map(|seed| run::run_seed_of(&program, seed, Keep::default()).events).sum::<u64>();
    let mut group = c.benchmark_group("pipe");
    group.sample_size(10).throughput(Throughput::Elements(runs()));
    group.bench_function("processor time of wavetank", |b| {
        b.iter_custom(|repetitions| {
            let began = processor_time();
            for _ in 0..repetitions {
                runs();
            }
            processor_time() - began
        });
    });
    group.finish();
}

criterion_group!(benches, piped_runs);
criterion_main!(benches);
