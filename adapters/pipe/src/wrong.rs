//! Answers that cannot be carried out. They end the run with a panic, whose payload says why.

use std::panic::panic_any;

use raft_core::LogIndex;
use wavetank_process::ProgramMistake;

use crate::{answer::FailedCheck, program::Program};

/// The payload of the panic for a program that removes an entry which it has committed. That is a bug of its
/// Raft, and no error in the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedRemoved {
    /// The first entry that is removed.
    pub index: LogIndex,
    /// What happened.
    pub report: String,
}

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
            Self::Invalid(reason) => panic_any(ProgramMistake(program.end_with_report(&reason))),
            Self::Removes { kept, committed } => {
                program.end();
                let index = LogIndex(kept + 1);
                let report = format!(
                    "it removes its entries from index {index} on, although its commit index was {committed}"
                );
                panic_any(CommittedRemoved { index, report })
            }
            Self::Fails(failed) => {
                program.end();
                panic_any(failed)
            }
        }
    }
}
