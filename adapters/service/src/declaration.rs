//! Starts a service once before its runs, to read what the user's file has registered.

use std::{collections::BTreeSet, rc::Rc};

use serde::Deserialize;
use wavetank_linux::Settings;
use wavetank_process::{
    Choose, Context, Label, LocalTime, SnapshotOptions, fs::simulated, raft_core::NodeId,
};

use crate::{
    child::{Child, Ended, MAX_MEMORY, Start},
    linux::Linux,
    own_kernel::OwnKernel,
    record::{Order, Record, Report, VERSION, VERSION_WITH_OWN_KERNEL},
    system::System,
};

/// How often init functions may wait for a timer.
const MAX_TIMERS: usize = 10_000;

/// The most founders. With a spare, that gives the nine servers that scenarios can name.
const MAX_FOUNDERS: u64 = 8;

/// The shortest and the longest election timeout, in nanoseconds. Latencies do not scale with it.
const MIN_TIMEOUT: i64 = 50_000_000;
const MAX_TIMEOUT: i64 = 60_000_000_000;
const USUAL_TIMEOUT: u64 = 1_000_000_000;

/// The fields of `service.Service` that runs depend on.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub(crate) struct Declared {
    version: u64,
    /// What is wrong with the user's file, if anything.
    problem: String,
    election_timeout: i64,
    pub(crate) expected_exits: Vec<String>,
    recovery_factor: Option<u64>,
    cluster_sizes: Option<Vec<i64>>,
    pub(crate) has_delete: bool,
    pub(crate) has_append: bool,
    pub(crate) has_status: bool,
    pub(crate) members_change: bool,
    pub(crate) stale_reads: bool,
    pub(crate) early_writes: bool,
    pub(crate) retries: bool,
    pub(crate) strict_disks: bool,
    pub(crate) failing_syncs: bool,
    /// Parts of the log lines by which the service says that it has taken or restored a snapshot.
    pub(crate) snapshot_logs: Vec<String>,
    pub(crate) restore_logs: Vec<String>,
    /// How init functions have used files and sockets.
    #[serde(skip)]
    pub(crate) uses_in_init: Vec<String>,
}

impl Declared {
    /// Runs the init functions of a service on an empty disk.
    ///
    /// # Errors
    /// When the process ends before that is done, or has registered something invalid.
    pub(crate) fn read(command: &str) -> Result<Self, String> {
        let declared = simulated::enter(&Rc::default(), || ask(command));
        let declared =
            declared.map_err(|crash| format!("while its init functions ran, {}", crash.report))??;
        declared.problem().map_or(Ok(declared), Err)
    }

    pub(crate) fn has_own_kernel(&self) -> bool {
        self.version == VERSION_WITH_OWN_KERNEL
    }

    /// In nanoseconds.
    pub(crate) fn election_timeout(&self) -> u64 {
        self.election_timeout.unsigned_abs()
    }

    /// After a power loss, only keep-alive ends a peer's idle connection, which takes 15 or 30 s in Go. So a
    /// service gets at least the time to recover that one with the usual election timeout has.
    pub(crate) fn recovery_factor(&self) -> Option<u64> {
        let least = USUAL_TIMEOUT.div_ceil(self.election_timeout());
        self.recovery_factor.max((1 < least && !self.has_own_kernel()).then_some(least))
    }

    /// The numbers of founders that the user has listed.
    pub(crate) fn cluster_sizes(&self) -> BTreeSet<u64> {
        self.cluster_sizes.iter().flatten().map(|size| size.unsigned_abs()).collect()
    }

    fn problem(&self) -> Option<String> {
        if self.version != VERSION && !self.has_own_kernel() {
            return Some("it was built with another version of wavetank. Build it again".to_owned());
        }
        if !self.problem.is_empty() {
            return Some(self.problem.clone());
        }
        if !(MIN_TIMEOUT..=MAX_TIMEOUT).contains(&self.election_timeout) {
            return Some("its ElectionTimeout must be between 50 ms and one minute".to_owned());
        }
        let mut sizes = self.cluster_sizes.iter().flatten();
        let size = sizes.find(|size| !(1..=MAX_FOUNDERS.cast_signed()).contains(size))?;
        Some(format!("its ClusterSizes has {size}, but a cluster has 1 to {MAX_FOUNDERS} founders"))
    }
}

/// Nothing unusual happens while a service declares itself.
struct NoChoices;

impl Choose for NoChoices {
    fn choose(&mut self, _: Label, _: u64) -> u64 {
        0
    }
}

fn ask(command: &str) -> Result<Result<Declared, String>, Ended> {
    let start = Start {
        now: 0,
        seed: 0,
        id: NodeId::new(1).expect("not zero"),
        founders: 1,
        snapshots: &SnapshotOptions::default(),
        delay: 0,
        only_declares: true,
    };
    let mut child = Child::spawn(command, true)?;
    let outputs = &mut Vec::new();
    let choices = &mut NoChoices;
    let context = &mut Context::new(LocalTime(0), outputs, choices);
    // Only the declaration says which of the two the process needs.
    let mut own_kernel = OwnKernel::default();
    let mut linux =
        Linux::new(Settings { server: 1, memory: *MAX_MEMORY, reports_uses: true, ..Settings::default() });
    let mut uses_in_init = Vec::new();
    let mut timers = 0;
    let mut now = 0;
    child.begin(&start.order())?;
    loop {
        let Some(record) = linux.serve(child.next()?, &mut child, context)? else { continue };
        let Some(record) = own_kernel.serve(record, &mut child, context)? else { continue };
        match record.kind {
            Report::Declaration => {
                let declared = serde_json::from_slice(&record.data).map_err(|error| error.to_string());
                return Ok(declared.map(|declared| Declared { uses_in_init, ..declared }));
            }
            Report::Unsupported => return Ok(Err(format!("it {}", record.text()))),
            Report::Warning => uses_in_init.push(record.text()),
            Report::Idle if linux.has_urgent_news() => {
                linux.prepare_input(&mut child, now);
                child.answer(&Record::new(Order::Timer, now, 0, []))?;
            }
            Report::Idle if record.second == 0 || MAX_TIMERS <= timers => {
                return Ok(Err("one of its init functions never returns".to_owned()));
            }
            Report::Idle => {
                timers += 1;
                now = record.first;
                child.begin(&Record::new(Order::Timer, now, 0, []))?;
            }
            _ => (),
        }
    }
}
