//! The system under test in a run.

use std::sync::Arc;

use super::implementation::Implementation;
use crate::{
    checking::checks::{self, Check, MakeCheck},
    environment::client::{KvWorkload, MakeRecorder, Recorder, recorder},
};

/// The implementations that a run tests, and the checks that it applies to them.
#[expect(missing_debug_implementations, reason = "checks need not be printable")]
pub struct Subject<'a> {
    /// The implementations under test. Multiple implementations are assigned round-robin: n1 runs
    /// the first, n2 runs the second, and so on.
    pub programs: &'a [Arc<dyn Implementation>],
    /// Generates client requests and checks the responses.
    pub recorder: Box<dyn Recorder>,
    /// The checks to run after every event.
    pub checks: Vec<Box<dyn Check>>,
}

impl<'a> Subject<'a> {
    /// Creates a subject that uses the key-value store workload and all built-in checks.
    pub fn new(programs: &'a [Arc<dyn Implementation>]) -> Self {
        let recorder = own_recorder(programs).unwrap_or_else(|| recorder(KvWorkload::default()));
        Self { programs, recorder, checks: checks::built_in() }
    }

    /// Creates a subject with a custom client workload. The checks in `others` run in addition to
    /// the built-in checks.
    pub fn of(
        programs: &'a [Arc<dyn Implementation>],
        recorder: &MakeRecorder,
        others: &[MakeCheck],
    ) -> Self {
        let others = others.iter().map(|make| make());
        let checks = checks::built_in().into_iter().chain(others).collect();
        Self { programs, recorder: own_recorder(programs).unwrap_or_else(|| recorder()), checks }
    }

    /// Reports incorrect responses without an explanation. Generating an explanation takes as long
    /// as many runs, so use this when you only need to know whether a run fails.
    #[must_use]
    pub fn brief(mut self) -> Self {
        self.recorder.be_brief();
        self
    }
}

/// An implementation that brings a workload accepts no other one.
fn own_recorder(programs: &[Arc<dyn Implementation>]) -> Option<Box<dyn Recorder>> {
    programs.first()?.recorder()
}
