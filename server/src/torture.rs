//! `wavetank-kv torture`: tests a cluster of real processes under real faults. The client history
//! is verified with the same linearizability checker that the simulator uses.
//!
//! All members run on this machine. Each one sits behind a [proxy](links) and stores its data on a
//! [file system that can lose unsynced data](power_loss::Disks). Each round injects [faults] and
//! then heals them. Once all members are serving again, the round's history is checked.

mod links;
mod clients;
mod faults;
mod folders;

use std::{
    fs, io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

use clap::{Args, ValueEnum};
use linearizability::{
    Budget, Verdict, formats::json_lines, html, key_value, specifications::key_value::KeyValue,
};
use power_loss::{Disks, FileSystem};
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng as _, SeedableRng as _},
};
use tokio::time::{Instant, sleep};

use crate::{
    cluster::{Etcd, Machine, Ours, Place, Promised, Server, free_address, serves},
    data::locked,
};
use clients::{KvHistory, Recorder};
use faults::{Counts, Fault};
use links::Links;

/// Test a cluster under real faults and check the responses its clients receive
///
/// The test kills, pauses and isolates members, simulates power loss, fills up disks, and adds and
/// removes servers. It then heals all faults. To pass, every member must resume serving and the
/// client history must be linearizable.
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  wavetank-kv torture                          takes a minute
  wavetank-kv torture --until 30m --seed 7
  wavetank-kv torture --server etcd            tests etcd instead

Exit codes: 0 if the test passed, 1 if it did not, 2 on invalid usage")]
pub(crate) struct Torture {
    /// The server to test
    #[arg(long, value_enum, default_value_t)]
    server: Which,
    /// How long to run the test, e.g. 90s, 30m or 8h
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = span)]
    until: Duration,
    /// The seed that selects the faults to inject. Their exact timing still varies between runs
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// The number of members
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..=7))]
    members: u8,
    /// The number of concurrent clients
    #[arg(long, value_name = "N", default_value_t = 8)]
    clients: usize,
    /// The output folder for logs and, if the test fails, the client history
    #[arg(long, value_name = "DIR", default_value = "torture")]
    output: PathBuf,
    /// Extra arguments to pass to each member
    #[arg(last = true, value_name = "ARGUMENT", hide = true)]
    arguments: Vec<String>,
}

/// The servers that can be tested.
#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum Which {
    #[default]
    WavetankKv,
    Etcd,
}

fn span(text: &str) -> Result<Duration, String> {
    // For `humantime`, `M` would be a month.
    humantime::parse_duration(&text.to_lowercase()).map_err(|_| "expected e.g. 90s, 30m or 8h".to_owned())
}

/// How long a member may take to serve again after all faults are healed.
const COMES_BACK: Duration = Duration::from_secs(30);

/// The number of faults in a round.
const FAULTS: u64 = 8;

/// Tests a server. Returns whether it has passed.
///
/// # Errors
/// When the test cannot be carried out.
pub(crate) fn torture(arguments: &Torture) -> io::Result<bool> {
    let runtime = tokio::runtime::Runtime::new()?;
    match arguments.server {
        Which::WavetankKv => {
            runtime.block_on(run(arguments, Ours { arguments: arguments.arguments.clone() }))
        }
        Which::Etcd => runtime.block_on(run(arguments, Etcd::default())),
    }
}

/// The cluster under test.
struct Cluster<S> {
    server: S,
    machines: Arc<Mutex<Vec<Machine>>>,
    links: Links,
    /// `None` if this machine does not allow us to mount a file system.
    disks: Option<Arc<Disks>>,
    /// Makes a member lose power at the moment when it sends a promise.
    power_cut: Arc<Mutex<PowerCut>>,
    logs: PathBuf,
    founders: Vec<SocketAddr>,
    random: ChaCha8Rng,
    counts: Counts,
    /// The histories of earlier rounds.
    past: Vec<Recorder>,
    /// The number of histories whose check was inconclusive.
    undecided: u64,
}

/// The member that will lose power, and the kind of promise that it has to send before. If the promise
/// is a vote, any member that sends one loses power. `None` once it has happened.
type PowerCut = Option<(usize, Promised)>;

async fn run<S: Server>(arguments: &Torture, server: S) -> io::Result<bool> {
    fs::create_dir_all(&arguments.output)?;
    let disks = match Disks::mount(&arguments.output.join("disks"), arguments.seed) {
        Ok(disks) => Some(Arc::new(disks)),
        Err(error) if error.kind() == io::ErrorKind::ResourceBusy => {
            let reason = format!("{error}. If another test is using this folder, pass a different --output");
            return Err(io::Error::new(error.kind(), reason));
        }
        Err(error) => {
            println!(
                "power loss: NOT TESTED, because this machine does not allow mounting a file system: {error}"
            );
            None
        }
    };
    let founders = (0..arguments.members).map(|_| free_address()).collect::<io::Result<Vec<_>>>()?;
    let mut cluster = Cluster {
        server,
        machines: Arc::default(),
        links: Links::default(),
        disks,
        power_cut: Arc::default(),
        logs: arguments.output.clone(),
        founders,
        random: ChaCha8Rng::seed_from_u64(arguments.seed),
        counts: Counts::default(),
        past: Vec::new(),
        undecided: 0,
    };
    for place in 0..arguments.members.into() {
        cluster.add_machine(cluster.founders[place])?;
    }
    let begin = Instant::now();
    let mut is_right = true;
    let mut round = 0;
    while is_right && (round == 0 || begin.elapsed() < arguments.until) {
        round += 1;
        is_right = cluster.round(round, arguments.clients).await?;
    }
    is_right = is_right && cluster.still_holds().await?;
    if let Some(disks) = &cluster.disks {
        locked(&cluster.machines).clear();
        disks.unmount()?;
    }
    println!("\n{} rounds of {} in {} s, seed {}", round, S::NAME, begin.elapsed().as_secs(), arguments.seed);
    println!("{}", cluster.counts);
    let (is_passed, verdict) = match (is_right, cluster.disks.is_some(), cluster.undecided) {
        (false, ..) => (false, format!("FAILED: see {}", arguments.output.display())),
        (true, false, _) => (false, "not passed: power loss was not tested".to_owned()),
        (true, true, undecided @ 1..) => {
            (false, format!("not passed: the check was inconclusive for {undecided} histories"))
        }
        (true, true, 0) => {
            let passed =
                "passed: no acknowledged writes were lost, and the cluster recovered after every round";
            (true, passed.to_owned())
        }
    };
    println!("{verdict}");
    Ok(is_passed)
}

impl<S: Server> Cluster<S> {
    /// Starts another member, which the others reach at this address. Returns its number.
    fn add_machine(&mut self, address: SocketAddr) -> io::Result<usize> {
        let member = 1 + locked(&self.machines).len();
        let name = format!("n{member}");
        let folder = match &self.disks {
            Some(disks) => {
                // The others keep nothing beyond the promises of the manual pages.
                let is_ext4 = member.is_multiple_of(2);
                disks.set_file_system(if is_ext4 { FileSystem::Ext4 } else { FileSystem::AsDocumented });
                disks.folder(&name)?
            }
            // Another folder for each run: an earlier one may have left data.
            None => self.logs.join(format!("{name}-{}", std::process::id())),
        };
        let place = Place {
            member,
            folder,
            clients: free_address()?,
            listen: free_address()?,
            founders: (1..).zip(self.founders.clone()).collect(),
        };
        let founders = self.founders.clone();
        let caller = Arc::new(move |first: &[u8]| S::caller(&founders, first));
        let (machines, disks, power_cut, links) =
            (Arc::clone(&self.machines), self.disks.clone(), Arc::clone(&self.power_cut), self.links.clone());
        let witness = Arc::new(move |from: usize, to: usize, bytes: &[u8]| {
            let is_meant = |(member, what): &mut (usize, Promised)| {
                (*member == from || *what == Promised::Vote) && S::promises(bytes, *what)
            };
            // Whoever looks whether it has happened waits here until it has.
            let mut power_cut = locked(&power_cut);
            if power_cut.take_if(is_meant).is_some() {
                // The receiver still gets the promise. For a while the others do not hear from the
                // receiver, so only that one knows of the promise.
                if let Some(machine) = locked(&machines).get_mut(from - 1) {
                    machine.kill();
                }
                if let Some(disks) = &disks {
                    disks.lose_power(&format!("n{from}"));
                }
                let others = locked(&machines).len();
                (1..=others).filter(|other| *other != to).for_each(|other| links.cut(to, other));
            }
        });
        self.links.start(member, address, place.listen, caller, witness)?;
        let mut machine = Machine::new(place, self.logs.join(format!("{name}.log")));
        machine.start(&self.server)?;
        locked(&self.machines).push(machine);
        Ok(member)
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random.next_u64() % bound
    }

    /// Where clients reach the founders. These have to serve whenever no fault is in effect.
    fn addresses(&self) -> Vec<SocketAddr> {
        locked(&self.machines).iter().take(self.founders.len()).map(|machine| machine.place.clients).collect()
    }

    /// Runs a round: injects faults, heals them and checks the history. Returns whether the cluster
    /// has passed.
    async fn round(&mut self, round: u64, clients: usize) -> io::Result<bool> {
        if !self.comes_back(round).await {
            return Ok(false);
        }
        let seed = self.random.next_u64();
        let mut recorder = Recorder::start(&self.server, &self.addresses(), round, clients, seed);
        for _ in 0..FAULTS {
            let fault = Fault::draw(&mut self.random);
            self.strike(fault, &recorder).await?;
        }
        self.mend()?;
        let is_back = self.comes_back(round).await;
        let wrong = recorder.finish().await;
        for address in self.addresses().into_iter().filter(|_| is_back) {
            recorder.read_again(&mut self.server.client(address)).await;
        }
        let wrong = wrong.or_else(|| self.panicked());
        let is_right = self.judge(&format!("round {round}"), &recorder.history(), wrong)?;
        self.past.push(recorder);
        Ok(is_back && is_right)
    }

    /// Names a member that has panicked, which no fault may cause.
    fn panicked(&self) -> Option<String> {
        let words = S::PANIC?;
        let machines = locked(&self.machines);
        let panicked = machines.iter().find(|machine| 0 < machine.count_written(words));
        panicked.map(|machine| format!("n{} panicked", machine.place.member))
    }

    /// Returns whether a history is linearizable. `wrong` is a violation that was found in another
    /// way. An inconclusive check is counted, and passes here.
    fn judge(&mut self, name: &str, history: &KvHistory, wrong: Option<String>) -> io::Result<bool> {
        let report = key_value::judge(&KeyValue::default(), history, Budget::default());
        let (is_right, verdict) = match (&report.verdict, wrong) {
            (_, Some(wrong)) => (false, format!("VIOLATION: {wrong}")),
            (Verdict::Linearizable { .. }, None) => (true, "linearizable".to_owned()),
            (Verdict::Violation(violation), None) => (false, format!("VIOLATION: {}", violation.reason())),
            (Verdict::Unknown { .. }, None) => {
                self.undecided += 1;
                (true, format!("inconclusive: {}", report.verdict))
            }
        };
        println!("{name}: {} operations, {verdict}", history.operations().len());
        if !is_right {
            self.keep(&self.logs, history, &report)?;
        }
        Ok(is_right)
    }

    /// Reads the keys of all earlier rounds once more. Whatever has happened since, their values
    /// must still be there.
    async fn still_holds(&mut self) -> io::Result<bool> {
        let mut client = self.server.client(self.addresses()[0]);
        for recorder in std::mem::take(&mut self.past) {
            recorder.read_again(&mut client).await;
            let name = format!("round {}, read again", recorder.round);
            if !self.judge(&name, &recorder.history(), None)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Writes the history of a failure to files.
    fn keep(&self, folder: &Path, history: &KvHistory, report: &linearizability::Report) -> io::Result<()> {
        let mut lines = Vec::new();
        json_lines::write(history, &mut lines)?;
        fs::write(folder.join("history.jsonl"), lines)?;
        let title = format!("{} under torture", S::NAME);
        fs::write(folder.join("history.html"), html::page(&title, &KeyValue::default(), history, report))
    }

    /// Heals all faults, and starts the founders that are down.
    fn mend(&mut self) -> io::Result<()> {
        *locked(&self.power_cut) = None;
        self.links.mend();
        for (machine, member) in locked(&self.machines).iter_mut().zip(1..) {
            if let Some(disks) = &self.disks {
                disks.set_full(&format!("n{member}"), false);
                disks.fail_next_sync(&format!("n{member}"), false);
            }
            machine.freeze(false);
            if member <= self.founders.len() {
                machine.start(&self.server)?;
            }
        }
        Ok(())
    }

    /// Waits until every founder serves. Returns whether all of them have done so in time.
    async fn comes_back(&mut self, round: u64) -> bool {
        for (address, member) in self.addresses().into_iter().zip(1..) {
            let mut client = self.server.client(address);
            let deadline = Instant::now() + COMES_BACK;
            while !serves(&mut client, &format!("back-{round}-{member}"), Duration::from_secs(5)).await {
                if deadline < Instant::now() {
                    println!(
                        "round {round}: VIOLATION: n{member} is still not serving {} s after all faults were \
                         healed",
                        COMES_BACK.as_secs()
                    );
                    return false;
                }
                // A member that has stopped itself is started again, as an operator would do.
                let _no_program = self.mend();
                sleep(Duration::from_millis(200)).await;
            }
        }
        true
    }
}
