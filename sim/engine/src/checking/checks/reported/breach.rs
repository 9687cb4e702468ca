//! Names what a member has promised, and how it has broken that promise.
//!
//! The two names form the `kind` of a violation. Files of known failures store it, so that accepting one bug does
//! not excuse another. They must therefore not change.

use wavetank_process::{raft_core::LogIndex, service::ReportedPromise};

use crate::checking::audit::DurableState;

/// What a promise is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    Term,
    Vote,
    Entries,
    Snapshot,
}

impl Subject {
    pub(super) fn of(promise: &ReportedPromise, log: &DurableState) -> Self {
        match promise.holds {
            LogIndex(0) if promise.vote.is_empty() => Self::Term,
            LogIndex(0) => Self::Vote,
            index if index <= log.base.index => Self::Snapshot,
            _ => Self::Entries,
        }
    }
}

/// How a promise was broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    /// No sync has followed the change.
    NotSynced,
    /// Syncs have followed it, but none has made a later write durable.
    OtherFileSynced,
    /// Its file is synced, but the rename that puts the file in place is not.
    RenameNotSynced,
    /// An earlier process has written it, and no process has synced it.
    RecoveredNotSynced,
    /// The member has promised a state that it did not have.
    NotReported,
    /// The member has restarted without it.
    Lost,
    Withdrawn,
    Changed,
}

/// Returns a name such as `vote-not-synced`.
pub(super) fn kind(subject: Subject, loss: Loss) -> String {
    let subject = match subject {
        Subject::Term => "term",
        Subject::Vote => "vote",
        Subject::Entries => "entries",
        Subject::Snapshot => "snapshot",
    };
    let loss = match loss {
        Loss::NotSynced => "not-synced",
        Loss::OtherFileSynced => "other-file-synced",
        Loss::RenameNotSynced => "rename-not-synced",
        Loss::RecoveredNotSynced => "recovered-not-synced",
        Loss::NotReported => "not-reported",
        Loss::Lost => "lost",
        Loss::Withdrawn => "withdrawn",
        Loss::Changed => "changed",
    };
    format!("{subject}-{loss}")
}
