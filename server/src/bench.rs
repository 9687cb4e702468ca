//! `wavetank-kv bench`: benchmarks this server against etcd, in a single run on the same disk.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    net::SocketAddr,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use clap::Args;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::{Client, Etcd, Machine, Ours, Place, Server, free_address, serves};

/// Benchmark this server against etcd
///
/// Each server runs as a three-member cluster on this machine and syncs to the same disk.
/// Measurements alternate between the two, so that background load affects both.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  wavetank-kv bench                            takes a few minutes
  wavetank-kv bench --clients 1,64 --for 2

Exit codes: 0 on success, 1 if a server fails to start (etcd must be installed)")]
pub(crate) struct Bench {
    /// Comma-separated list of concurrent client counts to benchmark
    #[arg(long, value_name = "N,..", value_delimiter = ',', default_values_t = [1, 16, 64, 256])]
    clients: Vec<usize>,
    /// The duration of each measurement, in seconds
    #[arg(long = "for", value_name = "SECONDS", default_value_t = 5)]
    seconds: u64,
    /// Number of times to repeat each measurement. The median is reported
    #[arg(long, value_name = "N", default_value_t = 3)]
    times: usize,
    /// A folder on the disk to use for the benchmark
    #[arg(long, value_name = "DIR", default_value = ".")]
    data: PathBuf,
    /// Amount of data to write before measuring a member's restart time, in MiB. Use 0 to skip this
    /// measurement
    #[arg(long, value_name = "MIB", default_value_t = 1024)]
    log: u64,
    /// Amount of data to store before adding a member under write load, in MiB. Use 0 to skip this
    /// measurement
    #[arg(long, value_name = "MIB", default_value_t = 200)]
    store: u64,
}

/// The length of a value, in bytes.
const VALUE: usize = 256;

/// The length of the values that make the store large, in bytes.
const STORED: usize = 4 << 10;

/// The number of clients that write these values.
const FILLERS: u64 = 16;

/// The number of keys that are written and read.
const KEYS: u64 = 10_000;

/// A cluster that is measured.
struct Cluster<S> {
    server: S,
    machines: Vec<Machine>,
}

/// The speed with some number of clients.
#[derive(Clone, Copy, Debug, Default)]
struct Speed {
    /// Operations per second.
    rate: u64,
    median: Duration,
    /// 99 of 100 operations took no longer than this.
    slow: Duration,
}

/// Measures both servers, and prints the results as tables.
///
/// # Errors
/// When a server does not start.
pub(crate) fn bench(arguments: &Bench) -> io::Result<()> {
    // This folder is removed afterwards, so it must be a new one.
    let data = arguments.data.join(format!("wavetank-kv-bench-{}", std::process::id()));
    fs::create_dir_all(&arguments.data)?;
    fs::create_dir(&data)?;
    println!("a sync on this disk takes {} µs\n", sync_time(&data)?.as_micros());
    tokio::runtime::Runtime::new()?.block_on(measure(arguments, &data))?;
    fs::remove_dir_all(data)
}

/// The median time to write and sync 512 bytes.
fn sync_time(data: &Path) -> io::Result<Duration> {
    let file = File::create(data.join("sync-time"))?;
    let mut times = Vec::new();
    for place in 0..200 {
        let begin = Instant::now();
        file.write_all_at(&[1; 512], place * 512)?;
        file.sync_all()?;
        times.push(begin.elapsed());
    }
    times.sort_unstable();
    Ok(times[times.len() / 2])
}

async fn measure(arguments: &Bench, data: &Path) -> io::Result<()> {
    let mut ours = Cluster::start(Ours::default(), data).await?;
    let mut etcd = Cluster::start(Etcd::default(), data).await?;
    for reads in [false, true] {
        println!(
            "{:24}{:>14}{:>12}{:>12}",
            if reads { "linearizable reads" } else { "writes of 256 bytes" },
            "ops/s",
            "median",
            "p99"
        );
        for &clients in &arguments.clients {
            let (mut own, mut other) = (Vec::new(), Vec::new());
            for _ in 0..arguments.times {
                own.push(ours.speed(clients, reads, arguments.seconds).await);
                other.push(etcd.speed(clients, reads, arguments.seconds).await);
            }
            for (name, mut speeds) in [(Ours::NAME, own), (Etcd::NAME, other)] {
                speeds.sort_unstable_by_key(|speed| speed.rate);
                let Speed { rate, median, slow } = speeds[speeds.len() / 2];
                let clients = format!("{name}, {clients} client{}", if clients == 1 { "" } else { "s" });
                println!("{clients:24}{rate:>14}{:>9} µs{:>9} µs", median.as_micros(), slow.as_micros());
            }
        }
        println!();
    }
    println!("{:24}{:>14}", "memory per member", "");
    println!("{:24}{:>10} MiB\n{:24}{:>10} MiB\n", Ours::NAME, ours.memory(), Etcd::NAME, etcd.memory());
    if 0 < arguments.log {
        println!("time to restart a member after {} MiB of writes", arguments.log);
        for (name, time) in [
            (Ours::NAME, ours.restart(arguments.log).await?),
            (Etcd::NAME, etcd.restart(arguments.log).await?),
        ] {
            println!("{name:24}{:>11} ms", time.as_millis());
        }
        println!();
    }
    if 0 < arguments.store {
        println!("{:24}{:>14}{:>12}{:>12}", "adding a member", "longest pause", "baseline", "duration");
        for (name, [longest, before, took]) in [
            (Ours::NAME, ours.grow(arguments.store, data).await?),
            (Etcd::NAME, etcd.grow(arguments.store, data).await?),
        ] {
            let [longest, before, took] = [longest, before, took].map(|time| time.as_millis());
            println!("{name:24}{longest:>11} ms{before:>9} ms{took:>9} ms");
        }
    }
    Ok(())
}

impl<S: Server> Cluster<S> {
    async fn start(server: S, data: &Path) -> io::Result<Self> {
        let founders = (1..=3).map(|member| Ok((member, free_address()?))).collect::<io::Result<_>>()?;
        let mut machines = Vec::new();
        for member in 1..=3 {
            let mut machine = Self::machine(member, &founders, data)?;
            machine.start(&server)?;
            machines.push(machine);
        }
        let cluster = Self { server, machines };
        for machine in &cluster.machines {
            let mut client = cluster.server.client(machine.place.clients);
            if !serves(&mut client, "there", Duration::from_secs(20)).await {
                return Err(io::Error::other(format!("{} is not serving: see {}", S::NAME, data.display())));
            }
        }
        Ok(cluster)
    }

    /// The machine of a member, which is not started yet.
    fn machine(member: usize, founders: &BTreeMap<usize, SocketAddr>, data: &Path) -> io::Result<Machine> {
        let name = format!("{}-{member}", S::NAME);
        let (folder, founders) = (data.join(&name), founders.clone());
        fs::create_dir_all(&folder)?;
        let place = Place { member, folder, clients: free_address()?, listen: founders[&member], founders };
        Ok(Machine::new(place, data.join(name + ".log")))
    }

    /// Measures clients that write or read for some seconds.
    async fn speed(&self, clients: usize, reads: bool, seconds: u64) -> Speed {
        let begin = Instant::now();
        let (times, ()) = self.times(clients, reads, sleep(Duration::from_secs(seconds))).await;
        let elapsed = begin.elapsed().as_millis().max(1) as u64;
        let at = |share: usize| times.get(times.len() * share / 100).copied().unwrap_or_default();
        Speed { rate: times.len() as u64 * 1_000 / elapsed, median: at(50), slow: at(99) }
    }

    /// Lets clients write or read while `during` runs, each on its own connection. Returns how long
    /// they have waited for each answer, from the shortest time to the longest.
    async fn times<T>(
        &self,
        clients: usize,
        reads: bool,
        during: impl Future<Output = T>,
    ) -> (Vec<Duration>, T) {
        let ends = Arc::new(AtomicBool::new(false));
        let ask = |number: usize| {
            let mut client = self.server.client(self.machines[number % self.machines.len()].place.clients);
            let ends = Arc::clone(&ends);
            tokio::spawn(async move {
                let value = "v".repeat(VALUE);
                let (mut times, mut key, mut asked) = (Vec::new(), number as u64, Instant::now());
                while !ends.load(Ordering::Relaxed) {
                    // This is a prime number, so each client gets to all keys.
                    key = (key + 7_919) % KEYS;
                    let key = format!("key{key}");
                    let is_done = if reads {
                        client.get(&key).await.is_ok()
                    } else {
                        client.put(&key, &value).await.is_ok()
                    };
                    if is_done {
                        times.push(asked.elapsed());
                        asked = Instant::now();
                    }
                }
                times
            })
        };
        let running = (0..clients).map(ask).collect::<Vec<_>>();
        let done = during.await;
        ends.store(true, Ordering::Relaxed);
        let mut times = Vec::new();
        for client in running {
            times.extend(client.await.unwrap_or_default());
        }
        times.sort_unstable();
        (times, done)
    }

    /// How much memory the largest member takes, in MiB.
    fn memory(&self) -> u64 {
        self.machines.iter().map(Machine::memory).max().unwrap_or(0) >> 10
    }

    /// How long a member takes to serve again after a restart. Before that, clients write this many
    /// MiB.
    async fn restart(&mut self, mebibytes: u64) -> io::Result<Duration> {
        let value = "v".repeat(1 << 19);
        let mut client = self.server.client(self.machines[0].place.clients);
        for number in 0..2 * mebibytes {
            let _written =
                timeout(Duration::from_secs(5), client.put(&format!("long{}", number % 8), &value)).await;
        }
        let machine = &mut self.machines[2];
        machine.kill();
        let begin = Instant::now();
        machine.start(&self.server)?;
        let mut client = self.server.client(machine.place.clients);
        serves(&mut client, "there", Duration::from_secs(60)).await;
        Ok(begin.elapsed())
    }

    /// Stores this many MiB, and then adds a member while clients write. Returns the longest pause
    /// of the writes meanwhile, the longest pause before that, and how long it took until the new
    /// member served.
    async fn grow(&mut self, mebibytes: u64, data: &Path) -> io::Result<[Duration; 3]> {
        let fill = |part: u64| {
            let mut client = self.server.client(self.machines[0].place.clients);
            tokio::spawn(async move {
                let value = "v".repeat(STORED);
                for number in 0..(mebibytes << 20) / STORED as u64 / FILLERS {
                    let key = format!("stored{}", number * FILLERS + part);
                    while client.put(&key, &value).await.is_err() {}
                }
            })
        };
        for filler in (0..FILLERS).map(fill).collect::<Vec<_>>() {
            filler.await.map_err(io::Error::other)?;
        }
        let clients = self.machines.len();
        let (before, ()) = self.times(clients, false, sleep(Duration::from_secs(5))).await;

        let (member, listen) = (self.machines.len() + 1, free_address()?);
        let mut founders = self.machines[0].place.founders.clone();
        founders.insert(member, listen);
        let mut machine = Self::machine(member, &founders, data)?;
        let mut client = self.server.client(self.machines[0].place.clients);
        let mut newcomer = self.server.client(machine.place.clients);
        let begin = Instant::now();
        let join = async {
            // Some servers have to know a new member before it starts, and others add only a member
            // that runs.
            let start = async {
                sleep(Duration::from_secs(1)).await;
                machine.start(&self.server.for_newcomers())
            };
            let (_is_added, started) = tokio::join!(client.change(member, Some(listen)), start);
            started?;
            let serves = serves(&mut newcomer, "there", Duration::from_secs(120)).await;
            if serves { Ok(begin.elapsed()) } else { Err(io::Error::other("the new member is not serving")) }
        };
        let (meanwhile, took) = self.times(clients, false, join).await;
        self.machines.push(machine);
        let [longest, before] = [meanwhile, before].map(|times| times.last().copied().unwrap_or_default());
        Ok([longest, before, took?])
    }
}
