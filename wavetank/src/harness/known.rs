//! Known failures in a test.

use std::path::PathBuf;

use wavetank_sim::{cluster::Keep, random::explore::Summary};

use super::{Failure, Harness};
use crate::{
    exam::catalogue,
    known::{Gate, Objection, is_enabled},
};

/// The environment variable that makes a test update its file of known failures.
const ACCEPT: &str = "WAVETANK_ACCEPT";

impl Harness {
    /// Sets a file of known failures. [`run`](Self::run), [`try_run`](Self::try_run) and
    /// [`exam`](Self::exam) then fail only for violations that are not listed in it. Methods that run a
    /// single seed or script, such as [`replay`](Self::replay), still report every violation.
    ///
    /// To create or update the file, run the test with `WAVETANK_ACCEPT=1`. A relative path starts at the
    /// test's package directory. The file is also the default for `--known` in [`command`](Self::command).
    pub fn known_failures(mut self, path: impl Into<PathBuf>) -> Self {
        self.known_failures = Some(path.into());
        self
    }

    pub(super) fn open_gate(&self) -> Result<Gate, Failure> {
        let Some(path) = &self.known_failures else { return Ok(Gate::default()) };
        let accepts = is_enabled(ACCEPT);
        Gate::open(path, accepts, catalogue::for_known_failures()).map_err(invalid_file)
    }

    /// Updates the file if the results are accepted, and prints the known failures. Fails if they hide too much.
    pub(super) fn conclude(&self, gate: &Gate, summary: &Summary) -> Result<(), Failure> {
        let run_without = |faults: &[String], seed| {
            let options = self.options_from(&self.supported_model().without(faults), seed);
            Some(self.report(&options, seed, Keep::default()).verdict)
        };
        gate.find_needs(summary, &run_without, &|note| self.announce(note));
        let conclusion = gate.finish().map_err(invalid_file)?;
        self.announce_lines(&conclusion.lines());
        match conclusion.objection {
            None => Ok(()),
            Some(Objection::NothingTested(reason) | Objection::MissingRate(reason)) => {
                Err(Failure::NothingTested { reason })
            }
            Some(Objection::TooFrequent(reason)) => Err(Failure::TooFrequent { reason }),
        }
    }
}

pub(super) fn invalid_file(error: crate::files::mistake::Mistake) -> Failure {
    Failure::KnownFailures(Box::new(error))
}
