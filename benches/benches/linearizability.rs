//! Benchmarks the linearizability checker on four kinds of histories:
//!
//! - recorded histories, if `LINEARIZABILITY_DIR` points to a directory containing `verdicts.json`
//! - generated histories in which all clients use a single key
//! - generated histories of a million operations that never write the same value twice
//! - generated history files for a set, a queue and a string; these timings include parsing
//!
//! The output table shows the number of search nodes visited, which is the same on every machine,
//! and the best time out of several runs. The times include producing a proof for each verdict:
//! either a linearization that is verified by replay, or a few operations that demonstrate the
//! violation.

#[expect(clippy::disallowed_types, reason = "a benchmark measures real time")]
use std::time::Instant;
use std::{collections::BTreeMap, env, fs, path::Path, sync::atomic::AtomicBool, time::Duration};

use linearizability::{
    Budget, History, Report, Verdict, check,
    formats::jepsen::{self, Reading, Recording},
    key_value, of_strings,
    specifications::{
        key_value::{Command, KeyValue, Reply},
        queue::Queues,
        register,
        set::Sets,
    },
};
use wavetank_benches::{
    collections::{self, Collection},
    histories::{Registers, Shape, Values, generate},
};

/// Histories, each with the map that it starts from.
type Histories = Vec<(KeyValue, History<Command, Reply>)>;

/// The recorded histories: one set with all logs of etcd, and one for each other history.
fn recorded() -> BTreeMap<String, Histories> {
    let mut sets = BTreeMap::<_, Histories>::new();
    let Some(directory) = env::var_os("LINEARIZABILITY_DIR") else {
        println!("LINEARIZABILITY_DIR is not set: skipping recorded histories");
        return sets;
    };
    let read = |name: &str| fs::read_to_string(Path::new(&directory).join(name)).expect("a file");
    let list: Vec<serde_json::Value> = serde_json::from_str(&read("verdicts.json")).expect("a list");
    for file in list.iter().filter_map(|known| known["file"].as_str()) {
        // This is how other checkers read these files.
        let reading = Reading { failed_cas_compared: true, ..Reading::default() };
        let Recording { history, initial, .. } = jepsen::read_as(&read(file), reading).expect("a history");
        let name = if file.starts_with("jepsen/") { "etcd logs" } else { file };
        sets.entry(name.to_owned()).or_default().push((KeyValue::starting_with(initial), history));
    }
    sets
}

/// The best of a few runs.
#[expect(clippy::disallowed_types, reason = "a benchmark measures real time")]
fn best_time<T>(mut run: impl FnMut() -> T) -> Duration {
    let started = Instant::now();
    let mut best = Duration::MAX;
    while best == Duration::MAX || started.elapsed() < Duration::from_millis(400) {
        let before = Instant::now();
        std::hint::black_box(run());
        best = best.min(before.elapsed());
    }
    best
}

fn milliseconds(time: Duration) -> String {
    format!("{}.{:03} ms", time.as_millis(), time.subsec_micros() % 1_000)
}

fn main() {
    println!("{:<36} {:>10} {:>8} {:>10} {:>11}", "history", "operations", "nodes", "memory", "time");
    for (name, set) in recorded() {
        let check_all = || set.iter().map(|(map, history)| check(map, history, Budget::default()).cost);
        let nodes = check_all().map(|cost| cost.nodes).sum();
        let bytes = check_all().map(|cost| cost.peak_bytes).max().unwrap_or(0);
        let operations = set.iter().map(|(_, history)| history.operations().len()).sum();
        row(&name, operations, nodes, bytes, best_time(|| check_all().count()));
    }
    for (name, history) in hot_keys().into_iter().chain(millions()) {
        let Report { verdict, cost, .. } = judge(&history);
        assert!(!matches!(verdict, Verdict::Unknown { .. }), "{name} is inconclusive: {verdict}");
        row(&name, history.operations().len(), cost.nodes, cost.peak_bytes, best_time(|| judge(&history)));
    }
    for collection in [Collection::Set, Collection::Queue, Collection::Text] {
        for operations in [100_000, 1_000_000] {
            for (ending, loses_one) in [("sound", false), ("one lost", true)] {
                let text = collections::generate(collection, operations, loses_one);
                let mut report = None;
                let memory = allocation_counter::measure(|| report = Some(read_and_check(collection, &text)));
                let Report { verdict, cost, .. } = report.expect("it was checked");
                assert!(!matches!(verdict, Verdict::Unknown { .. }), "{verdict}");
                assert_eq!(matches!(verdict, Verdict::Violation(_)), loses_one, "{verdict}");
                let time = best_time(|| read_and_check(collection, &text));
                let bytes = memory.bytes_max + text.len() as u64;
                row(&format!("{collection:?}, {ending}"), operations, cost.nodes, bytes, time);
            }
        }
    }
}

/// Does what `wavetank check` does with a file.
fn read_and_check(collection: Collection, text: &str) -> Report {
    let budget = Budget::default();
    let stop = AtomicBool::new(false);
    match collection {
        Collection::Set => {
            let history = jepsen::read_sets(text).expect("a history").history;
            of_strings::check_sets(&Sets::of(&history), &history, budget, &stop)
        }
        Collection::Queue => {
            let history = jepsen::read_queues(text).expect("a history").history;
            of_strings::check_queues(&Queues::default(), &history, budget, &stop)
        }
        Collection::Text => {
            let recorded = jepsen::read(text).expect("a history");
            key_value::judge(&KeyValue::starting_with(recorded.initial), &recorded.history, budget)
        }
    }
}

fn row(name: &str, operations: usize, nodes: u64, bytes: u64, time: Duration) {
    let (kibibytes, time) = (bytes / 1_024, milliseconds(time));
    println!("{name:<36} {operations:>10} {nodes:>8} {kibibytes:>6} KiB {time:>11}");
}

fn judge(history: &Registers) -> Report {
    check(&register::Registers::holding(0), history, Budget::default())
}

/// Histories of a single key, by name.
fn hot_keys() -> Vec<(String, Registers)> {
    let mut histories = Vec::new();
    for clients in [5, 10, 20] {
        for abandoned_percent in [0, 1, 3] {
            for values in [Values::Five, Values::Unique] {
                for (ending, stale_read_from_end) in [("sound", None), ("stale", Some(100))] {
                    let shape = Shape {
                        clients,
                        operations: 1_000,
                        keys: 1,
                        values,
                        abandoned_percent,
                        stale_read_from_end,
                        swap_percent: 20,
                    };
                    let name = format!("{clients} clients, {values:?}, {abandoned_percent} % lost, {ending}");
                    histories.push((name, generate(1, shape)));
                }
            }
        }
    }
    histories
}

/// Histories of a million operations that never write a value twice, by name.
fn millions() -> Vec<(String, Registers)> {
    let mut histories = Vec::new();
    for keys in [1, 1_000] {
        for (name, stale_read_from_end) in [("sound", None), ("stale", Some(1_000))] {
            let shape = Shape {
                clients: 20,
                operations: 1_000_000,
                keys,
                values: Values::Unique,
                abandoned_percent: 1,
                stale_read_from_end,
                swap_percent: 0,
            };
            histories.push((format!("a million, unique, {keys} keys, {name}"), generate(1, shape)));
        }
    }
    histories
}
