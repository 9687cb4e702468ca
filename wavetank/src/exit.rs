//! The outcomes of the command and of the README's first command, and their exit codes.

use std::process::ExitCode;

use crate::evidence::JobVerdict;

/// An outcome. If there are several, the greatest counts, so a violation is never hidden.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// No violation was found.
    Passed,
    /// There was no verdict, for example because a limit ended the work.
    Inconclusive,
    /// The input could not be used.
    BadInput,
    /// A violation was found.
    Violation,
}

impl From<JobVerdict> for Exit {
    fn from(outcome: JobVerdict) -> Self {
        match outcome {
            JobVerdict::Passed => Self::Passed,
            JobVerdict::Inconclusive => Self::Inconclusive,
            JobVerdict::Failed => Self::Violation,
        }
    }
}

impl From<Exit> for u8 {
    fn from(exit: Exit) -> Self {
        match exit {
            Exit::Passed => 0,
            Exit::Violation => 1,
            Exit::BadInput => 2,
            Exit::Inconclusive => 3,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        u8::from(exit).into()
    }
}

/// The exit codes, as every `--help` lists them. This is a macro because [`concat!`] takes only
/// literals.
#[cfg(feature = "cli")]
macro_rules! exit_codes {
    () => {
        "Exit codes:
  0  passed
  1  a violation was found
  2  invalid input or usage
  3  inconclusive: not everything could be checked, or the replay of a saved
     run diverged from the recording
If several codes apply, the lowest nonzero one is returned."
    };
}
#[cfg(feature = "cli")]
pub(crate) use exit_codes;
