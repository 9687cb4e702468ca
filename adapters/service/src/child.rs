//! One real process of a service, with its limits on memory and time.
//!
//! A process that exceeds a limit ends like one that has crashed, so it fails only its own run.

use std::{env, mem, sync::LazyLock};

use serde::Serialize;
use wavetank_pipe::Subprocess;
use wavetank_process::{CrashCause, CrashInfo, SnapshotOptions, raft_core::NodeId, service::Call};

use crate::record::{NoRecord, Order, Record, Report, push_record};

/// The process inherits no variable, since a run must be the same on every computer.
const ENVIRONMENT: [(&str, &str); 4] = [
    ("WAVETANK_SERVICE", "1"),
    ("GOMAXPROCS", "1"),
    // A collection would reorder goroutines. The process collects between inputs instead.
    ("GOGC", "off"),
    // The root is the only folder of an empty disk.
    ("HOME", "/"),
];

/// The most memory of a process, in bytes.
pub(crate) static MAX_MEMORY: LazyLock<u64> = LazyLock::new(|| {
    const USUAL_MIB: u64 = 2_048;
    let set = env::var("WAVETANK_SERVICE_MIB").ok().and_then(|mebibytes| mebibytes.parse().ok());
    set.filter(|mebibytes| 0 < *mebibytes).unwrap_or(USUAL_MIB).saturating_mul(1 << 20)
});

/// A process that sends more records or bytes for one input is in an endless loop. The time limit would
/// not notice that, because it only counts the time in which the process is silent.
const MAX_RECORDS: u64 = 500_000;
const MAX_BYTES: usize = 1 << 29;

/// A threshold for snapshots that no run reaches.
const NEVER: u64 = 1 << 30;

/// The end of a process.
pub(crate) type Ended = Box<CrashInfo>;

/// What a process is told when it starts.
pub(crate) struct Start<'s> {
    pub(crate) now: u64,
    pub(crate) seed: u64,
    pub(crate) id: NodeId,
    pub(crate) founders: usize,
    pub(crate) snapshots: &'s SnapshotOptions,
    /// The nanoseconds until its init functions run.
    pub(crate) delay: u64,
    /// Whether it sends its declaration instead of calling `main`.
    pub(crate) only_declares: bool,
    pub(crate) details: Details<'s>,
}

#[derive(Clone, Copy, Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Details<'s> {
    pub(crate) members: &'s [NodeId],
    /// With this, the process sends a verdict instead of its declaration.
    pub(crate) history: Option<&'s [Call]>,
}

impl<'s> Start<'s> {
    /// For a declaration, or the verdict of a check.
    pub(crate) fn outside_run(snapshots: &'s SnapshotOptions, details: Details<'s>) -> Self {
        let id = NodeId::new(1).expect("not zero");
        Self { now: 0, seed: 0, id, founders: 1, snapshots, delay: 0, only_declares: true, details }
    }

    pub(crate) fn snapshot_entries(&self) -> u64 {
        self.snapshots.snapshot_every_entries.unwrap_or(NEVER)
    }

    pub(crate) fn order(&self) -> Record<Order> {
        let settings = [
            self.id.number(),
            self.founders as u64,
            self.snapshot_entries(),
            self.snapshots.keep_entries_behind_snapshot,
            self.delay,
            *MAX_MEMORY,
            self.only_declares.into(),
        ];
        let mut data = settings.map(u64::to_le_bytes).concat();
        serde_json::to_writer(&mut data, &self.details).expect("they have no map");
        Record::new(Order::Start, self.now, self.seed, data)
    }
}

/// A running process. It is killed when this is dropped.
pub(crate) struct Child {
    subprocess: Subprocess,
    /// Records that go out with the next input or answer.
    queued: Vec<u8>,
    received: Vec<u8>,
    /// How many of these bytes belong to records that were returned.
    taken: usize,
    /// What the process has sent for the present input.
    records: u64,
    bytes: usize,
    /// Whether it looks for the places at which its goroutines can be preempted.
    is_preemptible: bool,
}

impl Child {
    pub(crate) fn spawn(command: &str, may_have_own_kernel: bool) -> Result<Self, Ended> {
        // Such a kernel lacks the usual temporary folder, and the device for assertions.
        let for_kernel = match may_have_own_kernel {
            true => ("TMPDIR", "/"),
            false => ("ANTITHESIS_SDK_LOCAL_OUTPUT", wavetank_linux::ASSERTIONS),
        };
        let subprocess = Subprocess::start(command, &[&ENVIRONMENT[..], &[for_kernel]].concat())
            .map_err(|error| ended(CrashCause::Host, format!("the process cannot be started: {error}")))?;
        Ok(Self {
            subprocess,
            queued: Vec::new(),
            received: Vec::new(),
            taken: 0,
            records: 0,
            bytes: 0,
            is_preemptible: true,
        })
    }

    /// Sends an input. The process then sends records until it is [idle](Report::Idle).
    pub(crate) fn begin(&mut self, input: &Record<Order>) -> Result<(), Ended> {
        self.records = 0;
        self.bytes = 0;
        self.subprocess.begin_input();
        self.answer(input)
    }

    /// Lets the process stop looking for places, which takes a fifth of its time.
    pub(crate) fn stop_watching(&mut self) -> Result<(), Ended> {
        if !mem::take(&mut self.is_preemptible) {
            return Ok(());
        }
        self.subprocess.begin_input();
        self.answer(&Record::new(Order::EndPreemption, 0, 0, []))
    }

    pub(crate) fn queue(&mut self, kind: Order, numbers: [u64; 2], data: &[u8]) {
        push_record(&mut self.queued, kind, numbers, data);
    }

    pub(crate) fn discard_queued(&mut self) {
        self.queued.clear();
    }

    /// Sends a record for which the process waits.
    pub(crate) fn answer(&mut self, result: &Record<Order>) -> Result<(), Ended> {
        self.queue(result.kind, [result.first, result.second], &result.data);
        let written = self.subprocess.write(&self.queued);
        self.queued.clear();
        written.map_err(explain_memory)
    }

    /// Waits for the next record.
    pub(crate) fn next(&mut self) -> Result<Record<Report>, Ended> {
        loop {
            let mut rest = &self.received[self.taken..];
            match Record::take(&mut rest) {
                Ok(record) => {
                    self.taken = self.received.len() - rest.len();
                    // Most calls leave nothing behind. Those that do are counted when they are served.
                    self.records += u64::from(!matches!(record.kind, Report::Call | Report::Memory));
                    self.count_bytes(record.data.len())?;
                    return Ok(record);
                }
                Err(NoRecord::Incomplete) => {
                    self.received.drain(..self.taken);
                    self.taken = 0;
                    self.subprocess.read(&mut self.received).map_err(explain_memory)?;
                }
                Err(NoRecord::Invalid) => {
                    return Err(ended(
                        CrashCause::Unsupported,
                        "the process wrote to the real standard output, which wavetank uses. Print with \
                         os.Stdout, or to standard error"
                            .into(),
                    ));
                }
            }
        }
    }

    /// Counts a call that has printed, or changed a file.
    pub(crate) fn count_effect(&mut self) {
        self.records += 1;
    }

    /// Counts bytes that the present input has led to.
    pub(crate) fn count_bytes(&mut self, bytes: usize) -> Result<(), Ended> {
        self.bytes += bytes;
        if self.records <= MAX_RECORDS && self.bytes <= MAX_BYTES {
            return Ok(());
        }
        let report = format!(
            "the process seems to be in an endless loop: it keeps printing, sending or using files, and never \
             waits\n  one input may lead to {MAX_RECORDS} such operations with {} MiB in all. This limit is fixed",
            MAX_BYTES >> 20
        );
        Err(Box::new(CrashInfo { has_hung: true, ..*ended(CrashCause::EndlessOutput, report) }))
    }
}

pub(crate) fn ended(cause: CrashCause, report: String) -> Ended {
    Box::new(CrashInfo { report, cause, ..CrashInfo::default() })
}

/// Names the limit if Go's runtime has run out of memory. Any allocation may be the one that fails, so only
/// the report keeps its place.
fn explain_memory(crash: Ended) -> Ended {
    let is_of_runtime = crash.error.starts_with("fatal error: ");
    let lacks_memory = ["out of memory", "cannot allocate memory"].iter().any(|it| crash.error.contains(it));
    if !(is_of_runtime && lacks_memory) {
        return crash;
    }
    let report = format!(
        "{}\n  a process may use {} MiB, including garbage, which is only collected between inputs. Set \
         WAVETANK_SERVICE_MIB to raise the limit",
        crash.report,
        *MAX_MEMORY >> 20
    );
    ended(CrashCause::OutOfMemory, report)
}
