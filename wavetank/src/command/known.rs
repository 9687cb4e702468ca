//! The options `--known` and `--accept`, which several subcommands share.

use std::path::PathBuf;

use clap::Args;

use super::{
    files,
    implementations::{self, Implementations},
    mistake::Mistake,
};
use crate::{
    exam::catalogue,
    known::{Accept, Gate},
};

#[derive(Debug, Default, Args)]
pub(super) struct KnownOptions {
    /// File of known failures. They are listed in the summary, but only new failures fail the command
    #[arg(long, value_name = "FILE")]
    pub(super) known: Option<PathBuf>,
    /// Add the failures to the file of known failures, remove those that are fixed, and record what was
    /// tested. Creates the file if it does not exist
    #[arg(long, value_name = "WHICH", num_args = 0..=1, require_equals = true, default_missing_value = "all")]
    accept: Option<Accept>,
}

impl KnownOptions {
    /// Opens the file of known failures, if there is one.
    ///
    /// # Errors
    /// Returns an error if the file is invalid, or if it would have to be written and cannot be.
    pub(super) fn open(&self) -> Result<Gate, Mistake> {
        let Implementations { known_failures, is_program, .. } = implementations::known();
        let Some(path) = self.known.clone().or(known_failures) else {
            let lacks_file = || Mistake::with_advice("--accept needs a file", "add --known known.ron");
            return if self.accept.is_some() { Err(lacks_file()) } else { Ok(Gate::default()) };
        };
        let accept = self.accept.or(Accept::from_environment().filter(|_| !is_program));
        let gate = Gate::open(&path, accept, catalogue::for_known_failures()).map_err(Mistake::Known)?;
        if gate.accepts() {
            // Find this out before the work is done.
            files::check_writable(&path)?;
        }
        Ok(gate)
    }
}
