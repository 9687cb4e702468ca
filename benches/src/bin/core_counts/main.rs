//! Counts the instructions and allocations per operation for `raft-core` and TiKV's `raft` crate.
//! The counts are reproducible regardless of machine load.
//!
//! Allocations are counted by a wrapper around the system allocator. Instructions are counted
//! externally by Callgrind, a [valgrind](https://valgrind.org) tool. The benchmark runs under
//! Callgrind twice, with more iterations the second time, and the cost of the operation is derived
//! from the difference.

use std::{env, process::Command};

use bytes::Bytes;
use wavetank_benches::{Cluster, CoreReplica, PeerReplica, Replica};

/// Carries out an operation once.
type Work = Box<dyn FnMut()>;

/// The name of an operation, how often it is repeated in a measurement, and what prepares it.
type Operation = (&'static str, u64, fn() -> Work);

/// Three replicas commit and apply a command of this many bytes.
fn commit<R: Replica + 'static, const BYTES: usize>() -> Work {
    let (mut cluster, command) = (Cluster::<R>::elected(3), Bytes::from(vec![7; BYTES]));
    Box::new(move || cluster.commit(&command))
}

/// The time advances by one tick in a cluster of three. Its leader sends a heartbeat.
fn tick<R: Replica + 'static>() -> Work {
    let mut cluster = Cluster::<R>::elected(3);
    Box::new(move || cluster.tick())
}

/// A cluster of this size starts, elects a leader and commits its no-op.
fn elect<R: Replica + 'static, const SIZE: u64>() -> Work {
    Box::new(|| drop(Cluster::<R>::elected(SIZE)))
}

fn operations<R: Replica + 'static>() -> [Operation; 5] {
    [
        ("one command, 16 B", 4_096, commit::<R, 16>),
        ("one command, 4096 B", 4_096, commit::<R, 4_096>),
        ("idle tick, 3 replicas", 1_000, tick::<R>),
        ("startup and election, 3 replicas", 333, elect::<R, 3>),
        ("startup and election, 51 replicas", 19, elect::<R, 51>),
    ]
}

fn repeat(work: &mut Work, times: u64) {
    (0..times).for_each(|_| work());
}

/// The number of allocations for each repetition, in hundredths.
fn allocations((_, repetitions, prepare): Operation) -> u64 {
    let mut work = prepare();
    // Memory that is allocated once and kept does not count for the operation.
    repeat(&mut work, repetitions);
    100 * allocation_counter::measure(|| repeat(&mut work, repetitions)).count_total / repetitions
}

/// Runs this program under valgrind, with these arguments. Returns the number of instructions.
fn instructions(replica: usize, operation: usize, rounds: u64) -> u64 {
    let run = Command::new("valgrind")
        .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
        .arg(env::current_exe().expect("this program has a path"))
        .args([replica.to_string(), operation.to_string(), rounds.to_string()])
        .output()
        .expect("valgrind has to be installed, for example with apt-get install valgrind");
    let said = String::from_utf8_lossy(&run.stderr);
    assert!(run.status.success(), "valgrind failed with this output:\n{said}");
    let total = said.lines().find_map(|line| line.split_once("Collected :")?.1.trim().parse().ok());
    total.unwrap_or_else(|| panic!("valgrind printed no instruction count:\n{said}"))
}

/// The counts of both implementations, and their rounded ratio.
fn pair([ours, theirs]: [u64; 2], show: fn(u64) -> String) -> String {
    let percent = (100 * ours + theirs / 2) / theirs.max(1);
    format!("{:>11} {:>11} {:>3}.{:02}", show(ours), show(theirs), percent / 100, percent % 100)
}

fn main() {
    let all = [operations::<CoreReplica>(), operations::<PeerReplica>()];
    let numbers = env::args().skip(1).map(|number| number.parse().expect("a number")).collect::<Vec<usize>>();
    if let [replica, operation, rounds] = numbers[..] {
        let (_, repetitions, prepare) = all[replica][operation];
        return repeat(&mut prepare(), rounds as u64 * repetitions);
    }
    println!("{:33} {:>30} {:>30}", "raft-core, raft, ratio", "instructions", "allocations");
    for (place, (name, repetitions, _)) in all[0].iter().enumerate() {
        let cost = |replica| instructions(replica, place, 3).saturating_sub(instructions(replica, place, 2));
        let instructions = pair([0, 1].map(|replica| cost(replica) / repetitions), |count| count.to_string());
        let allocations = pair(all.map(|operations| allocations(operations[place])), |count| {
            format!("{}.{:02}", count / 100, count % 100)
        });
        println!("{name:33} {instructions} {allocations}");
    }
}
