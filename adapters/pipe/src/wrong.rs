//! Handles answers that the adapter cannot apply. Such an answer ends the run with an [`Abort`].

use raft_types::LogIndex;
use wavetank_process::{Abort, FailedCheck};

use crate::program::Program;

/// The most letters in the name of a check.
const MAX_NAME: usize = 40;

/// What is wrong with an answer.
pub(crate) enum WrongAnswer {
    /// It breaks the protocol in this way.
    Invalid(String),
    /// It keeps the log only up to the index `kept`, although the commit index was higher.
    Removes { kept: u64, committed: u64 },
    /// It says that a check of the program's own has failed.
    Fails(FailedCheck),
}

impl From<String> for WrongAnswer {
    fn from(reason: String) -> Self {
        Self::Invalid(reason)
    }
}

impl WrongAnswer {
    pub(crate) fn of_check(failed: FailedCheck) -> Self {
        // The name becomes a part of file names, and a word in a scenario.
        let name = &failed.check;
        let is_name = name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric())
            && name.len() <= MAX_NAME;
        if is_name {
            return Self::Fails(failed);
        }
        Self::Invalid(format!(
            "`check` must be a capitalised word of at most {MAX_NAME} letters, such as `ApplyOrder`"
        ))
    }

    /// Ends the program and the run. Only an error in the protocol is reported with its lines of JSON.
    pub(crate) fn end(self, program: &mut Program) -> ! {
        match self {
            Self::Invalid(reason) => Abort::ProtocolError(program.end_with_report(&reason)).raise(),
            Self::Removes { kept, committed } => {
                program.end();
                Abort::committed_removed(LogIndex(kept + 1), LogIndex(committed)).raise()
            }
            Self::Fails(failed) => {
                program.end();
                Abort::FailedCheck(failed).raise()
            }
        }
    }
}
