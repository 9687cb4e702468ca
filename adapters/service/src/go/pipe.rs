//! Exchanges records with one real process of a Go service, within its limits on memory and time.
//!
//! A process that exceeds a limit ends like one that has crashed, so it fails only its own run.

use std::{mem, sync::Arc};

use wavetank_pipe::{Subprocess, crash::Death};
use wavetank_process::{CrashCause, CrashInfo};

use super::record::{FATAL_ERROR, NoRecord, Order, Record, Report, push_record};
use crate::{
    coverage::{self, Build},
    parts::lossy,
    running::{End, Ended, Exit, Manner, ended, start_process},
    start::MAX_MEMORY,
};

/// The process inherits no variable, since a run must be the same on every computer.
const ENVIRONMENT: [(&str, &str); 5] = [
    ("WAVETANK_SERVICE", "1"),
    ("GOMAXPROCS", "1"),
    // A collection would reorder goroutines. The process collects between inputs instead.
    ("GOGC", "off"),
    // The root is the only folder of an empty disk.
    ("HOME", "/"),
    ("ANTITHESIS_SDK_LOCAL_OUTPUT", wavetank_linux::ASSERTIONS),
];

/// A process that sends more records or bytes for one input is in an endless loop. The time limit would
/// not notice that, because it only counts the time in which the process is silent.
const MAX_RECORDS: u64 = 500_000;
const MAX_BYTES: usize = 1 << 29;

/// A running process. It is killed when this is dropped.
pub(super) struct Pipe {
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
    /// Set once the process has said that it exits.
    exit: Option<Exit>,
    is_idle: bool,
    /// The data of the last [`Report::Goroutines`].
    pub(super) goroutines: Vec<u8>,
    /// Set if its coverage is wanted.
    counted: Option<Arc<Build>>,
}

impl Drop for Pipe {
    fn drop(&mut self) {
        if self.counted.is_some() {
            self.ask(Order::Coverage);
        }
    }
}

impl Pipe {
    pub(super) fn spawn(command: &str) -> Result<Self, Ended> {
        let subprocess = start_process(command, &ENVIRONMENT)?;
        Ok(Self {
            subprocess,
            queued: Vec::new(),
            received: Vec::new(),
            taken: 0,
            records: 0,
            bytes: 0,
            is_preemptible: true,
            exit: None,
            is_idle: false,
            goroutines: Vec::new(),
            counted: None,
        })
    }

    pub(super) fn count_coverage(&mut self, build: Option<&Arc<Build>>) {
        self.counted = build.filter(|_| coverage::is_collected()).cloned();
    }

    /// Asks a question between two inputs. Returns `None` if the process is busy or has ended.
    pub(super) fn ask(&mut self, question: Order) -> Option<Record<Report>> {
        if !self.is_idle {
            return None;
        }
        self.begin(&Record::new(question, 0, 0, [])).ok()?;
        let answer = self.next().ok()?;
        self.is_idle = true;
        Some(answer)
    }

    /// Sends an input. The process then sends records until it is [idle](Report::Idle).
    pub(super) fn begin(&mut self, input: &Record<Order>) -> Result<(), Ended> {
        self.records = 0;
        self.bytes = 0;
        self.subprocess.begin_input();
        self.answer(input)
    }

    /// Lets the process stop looking for places, which takes a fifth of its time.
    pub(super) fn stop_watching(&mut self) -> Result<(), Ended> {
        if !mem::take(&mut self.is_preemptible) {
            return Ok(());
        }
        self.subprocess.begin_input();
        self.answer(&Record::new(Order::EndPreemption, 0, 0, []))
    }

    pub(super) fn queue(&mut self, kind: Order, numbers: [u64; 2], data: &[u8]) {
        push_record(&mut self.queued, kind, numbers, data);
    }

    pub(super) fn discard_queued(&mut self) {
        self.queued.clear();
    }

    /// Sends a record for which the process waits.
    pub(super) fn answer(&mut self, result: &Record<Order>) -> Result<(), Ended> {
        self.is_idle &= result.kind == Order::EndPreemption;
        self.queue(result.kind, [result.first, result.second], &result.data);
        let written = self.subprocess.write(&self.queued);
        self.queued.clear();
        written.map_err(|crash| self.end(*crash))
    }

    /// Waits for the next record.
    pub(super) fn next(&mut self) -> Result<Record<Report>, Ended> {
        loop {
            let mut rest = &self.received[self.taken..];
            match Record::take(&mut rest) {
                Ok(record) => {
                    self.taken = self.received.len() - rest.len();
                    // Most calls leave nothing behind. Those that do are counted when they are served.
                    self.records +=
                        u64::from(!matches!(record.kind, Report::Call | Report::Memory | Report::Stack));
                    self.count_bytes(record.data.len())?;
                    self.exit = exit_in(&record).or(self.exit);
                    self.is_idle = record.kind == Report::Idle;
                    if let (Report::Coverage, Some(build)) = (record.kind, &self.counted) {
                        coverage::note(
                            build,
                            record.data.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect(),
                        );
                    }
                    if record.kind == Report::Goroutines {
                        self.goroutines.clone_from(&record.data);
                    }
                    return Ok(record);
                }
                Err(NoRecord::Incomplete) => {
                    self.received.drain(..self.taken);
                    self.taken = 0;
                    self.subprocess.read(&mut self.received).map_err(|crash| self.end(*crash))?;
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

    fn end(&mut self, crash: CrashInfo) -> Ended {
        let mut end = end_of(crash, self.exit);
        let last_errors = lossy(&self.take_errors());
        end.last_errors = Some(last_errors).filter(|_| end.crash.cause != CrashCause::OutOfMemory);
        // A busy process cannot answer the question for its goroutines.
        let frames = if end.crash.has_hung { self.subprocess.looping_go_functions() } else { Vec::new() };
        if !frames.is_empty() {
            end.notes.push("the running goroutine, innermost first:".to_owned());
            end.notes.extend(frames.iter().map(|(function, place)| format!("  {function} at {place}")));
            end.stack.functions.extend(frames.into_iter().map(|(function, _)| function));
        }
        end
    }

    pub(super) fn take_errors(&mut self) -> Vec<u8> {
        self.subprocess.take_errors()
    }

    /// Counts a call that has printed, or changed a file.
    pub(super) fn count_effect(&mut self) {
        self.records += 1;
    }

    /// Counts bytes that the present input has led to.
    pub(super) fn count_bytes(&mut self, bytes: usize) -> Result<(), Ended> {
        self.bytes += bytes;
        if self.records <= MAX_RECORDS && self.bytes <= MAX_BYTES {
            return Ok(());
        }
        let report = format!(
            "the process seems to be in an endless loop: it keeps printing, sending or using files, and never \
             waits\n  one input may lead to {MAX_RECORDS} such operations with {} MiB in all. This limit is fixed",
            MAX_BYTES >> 20
        );
        let mut end = ended(CrashCause::EndlessOutput, report);
        end.crash.has_hung = true;
        end.death = Some(Death::Limit);
        Err(end)
    }
}

fn exit_in(record: &Record<Report>) -> Option<Exit> {
    let manner = if record.second == FATAL_ERROR { Manner::FatalError } else { Manner::Plain };
    (record.kind == Report::Exit).then_some(Exit { code: record.first.cast_signed(), manner })
}

/// Names the limit if Go's runtime has run out of memory. Any allocation may be the one that fails, so only
/// the report keeps its place.
fn end_of(crash: CrashInfo, exit: Option<Exit>) -> Ended {
    let is_of_runtime = crash.error.starts_with("fatal error: ");
    let lacks_memory = ["out of memory", "cannot allocate memory"].iter().any(|it| crash.error.contains(it));
    if !(is_of_runtime && lacks_memory) {
        // Go exits with the code 2 after a panic.
        let death = if crash.has_hung { Death::Limit } else { Death::Exit(exit.map_or(2, |exit| exit.code)) };
        return Box::new(End { crash, exit, death: Some(death), ..End::default() });
    }
    let report = format!(
        "{}\n  a process may use {} MiB, including garbage, which is only collected between inputs. Set \
         WAVETANK_SERVICE_MIB to raise the limit",
        crash.report,
        *MAX_MEMORY >> 20
    );
    Box::new(End { death: Some(Death::Limit), ..*ended(CrashCause::OutOfMemory, report) })
}
