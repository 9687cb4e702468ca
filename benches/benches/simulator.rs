//! Benchmarks the simulator. It measures:
//!
//! - random runs with all faults and checks enabled
//! - the share of time spent in the linearizability checker, which checks each client response as
//!   it arrives

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use wavetank::{
    checks::Check,
    kv::KeyValue,
    linearizability::{Budget, Online, Progress, formats::json_lines},
};
use wavetank_sim::{
    checks,
    choices::{Choices, Random},
    client::ClientOptions,
    cluster::{Cluster, ClusterOptions},
    run::{self, Keep},
};

fn random_run(c: &mut Criterion) {
    let mut group = c.benchmark_group("random_run");
    group.sample_size(20);
    for implementation in ["raft-core", "raft-rs"] {
        // The same ten runs each time.
        let seeds = 0..10;
        let events = seeds.clone().map(|seed| one_run(implementation, seed)).sum();
        group.throughput(Throughput::Elements(events));
        group.bench_function(BenchmarkId::from_parameter(implementation), |b| {
            b.iter(|| seeds.clone().map(|seed| one_run(implementation, seed)).sum::<u64>());
        });
    }
    group.finish();
}

fn one_run(implementation: &str, seed: u64) -> u64 {
    run::run_seed_of(
        &wavetank_built_in::find(&[implementation.to_owned()]).expect("it comes with the simulator")[0],
        seed,
        Keep::default(),
    )
    .events
}

/// The number of events that a cluster with busy clients runs for.
const BUSY_EVENTS: u64 = 20_000;

/// Five servers and five clients, which write to ten keys and never write a value twice. The
/// linearizability checker also gets the same history alone. Its time, compared with that of the
/// whole simulator, shows what this check costs.
fn judging(c: &mut Criterion) {
    let sample = busy(Vec::new());
    let (events, returns) = (sample.events(), sample.recorder().judged().0);
    println!("{returns} responses in {events} events ({} per thousand)", 1_000 * returns / events);
    let written = sample.recorder().write().expect("these are operations that `check` knows");
    let history = json_lines::read(&written).expect("it reads what it has written");
    let mut group = c.benchmark_group("5_servers_5_clients_10_keys");
    group.throughput(Throughput::Elements(events)).sample_size(20);
    group.bench_function("cluster and judge", |b| b.iter(|| busy(Vec::new())));
    group.bench_function("cluster, judge and all checks", |b| b.iter(|| busy(checks::built_in())));
    group.bench_function("judge alone", |b| {
        b.iter(|| {
            let mut judge = Online::new(KeyValue::default(), Budget::default());
            assert_eq!(judge.advance(&history), Progress::Explained);
            judge
        });
    });
    group.finish();
}

fn busy(checks: Vec<Box<dyn Check>>) -> Cluster {
    let client = ClientOptions { keys: 10, values: None, operations: u64::MAX, ..ClientOptions::default() };
    let options = ClusterOptions { voters: 5, clients: vec![client; 5], ..ClusterOptions::default() };
    let programs = wavetank_built_in::find(&["raft-core".to_owned()]).expect("it comes with the simulator");
    let mut cluster = Cluster::new(options, &programs, checks, Choices::new(Random::new(1)), Keep::default());
    while cluster.events() < BUSY_EVENTS && cluster.step() {}
    assert_eq!(cluster.violation(), None);
    cluster
}

criterion_group!(benches, random_run, judging);
criterion_main!(benches);
