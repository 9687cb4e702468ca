//! Runs the seeds of an exploration. Stops early if the implementation hangs or turns out to be
//! nondeterministic, since further runs would be useless.

use std::{
    collections::BTreeMap,
    slice,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use wavetank_sim::{
    cluster::{Keep, implementation::Implementation},
    limits::cutoff::Cutoff,
    random::run::{self, Report, Verdict},
};

use crate::{
    command::implementations::Implementations,
    determinism,
    hangs::{self, Hangs},
    known::{Gate, Source},
};

/// This many seeds of a user's implementation are run twice at the beginning. So is every seed that fails.
const REPEATED_SEEDS: usize = 3;

/// Runs seeds, on any thread.
pub(super) struct Runner<'a> {
    known: &'a Implementations,
    program: &'a Arc<dyn Implementation>,
    gate: &'a Gate,
    repeated: Vec<u64>,
    cutoff: Cutoff,
    hangs: Hangs,
    is_unrepeatable: Arc<AtomicBool>,
    /// The runs that have failed, until they are [taken](Self::take_failures).
    failures: Mutex<BTreeMap<u64, Report>>,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        known: &'a Implementations,
        program: &'a Arc<dyn Implementation>,
        gate: &'a Gate,
        seeds: impl Iterator<Item = u64>,
        cutoff: &Cutoff,
    ) -> Self {
        let hangs = Hangs::default();
        let is_unrepeatable = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_unrepeatable);
        let cutoff = cutoff.or(&hangs.cutoff()).or(&Cutoff::when(move || flag.load(Ordering::Relaxed)));
        // The tests of wavetank show that its own implementations are deterministic.
        let is_built_in = known.is_program && known.has(program.name());
        let repeated = seeds.take(if is_built_in { 0 } else { REPEATED_SEEDS }).collect();
        Self { known, program, gate, repeated, cutoff, hangs, is_unrepeatable, failures: Mutex::default() }
    }

    /// Whether further seeds are to be run.
    pub(super) fn goes_on(&self) -> bool {
        !self.cutoff.is_due()
    }

    /// The run of a seed; `None` if it is cut off.
    pub(super) fn run(&self, seed: u64) -> Option<Report> {
        let run = || self.cutoff.apply(|| self.known.run(self.program, seed));
        let (report, has_hung) = match self.program.declaration().spawns_each_process {
            // Each run has its own processes, so a hang says nothing about other seeds.
            true => hangs::noticed(run),
            false => self.hangs.watch(|| format!("seed {seed}"), run),
        };
        let mut report = report?;
        let is_first = self.repeated.contains(&seed);
        let is_new_failure = |verdict: &Verdict| matches!(verdict, Verdict::Fail(violation) if !self.gate.excuses(violation, Source::Seed(seed)));
        if !has_hung && (is_first || is_new_failure(&report.verdict)) {
            if is_first {
                // What a program draws when it starts differs only in another process.
                wavetank_pipe::end_programs();
            }
            if run().is_some_and(|again| again.hash != report.hash) {
                let violation = determinism::unrepeatable(&format!("seed {seed}"), || self.run_traced(seed));
                report.verdict = Verdict::Fail(violation);
                self.is_unrepeatable.store(true, Ordering::Relaxed);
            }
        }
        if is_new_failure(&report.verdict) {
            self.failures.lock().unwrap_or_else(PoisonError::into_inner).insert(seed, report.clone());
        }
        Some(report)
    }

    /// Runs a seed with a trace, in a new subprocess if the implementation is one.
    fn run_traced(&self, seed: u64) -> Option<determinism::Traced> {
        wavetank_pipe::end_programs();
        let (options, keep) =
            (self.known.options(&**self.program, seed), Keep { trace: true, ..Keep::default() });
        let subject = self.known.subject(slice::from_ref(self.program));
        let report = self.cutoff.apply(|| run::run(&options, subject, seed, keep))?;
        Some((report.verdict, report.trace))
    }

    /// The runs that have failed since the last call.
    pub(super) fn take_failures(&self) -> BTreeMap<u64, Report> {
        std::mem::take(&mut self.failures.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
