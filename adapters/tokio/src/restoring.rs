//! Supports servers that restore their state machine some time after starting, for example on the
//! first tick.
//!
//! The checks expect a server to start from the state on its disk. Until the server catches up with
//! that state, they are given the stored indexes, and the state machine is reported as [not
//! restored](Observation::NOT_RESTORED).

use wavetank_process::{Observation, raft_core::LogIndex};

use crate::{application::Application, view::LogView};

/// What the storage of a server says to be committed and applied when the server starts.
#[derive(Clone, Copy)]
pub(crate) struct Stored {
    commit: LogIndex,
    applied: LogIndex,
}

impl Stored {
    /// `shown` is what the application observes of this storage, without a server.
    pub(crate) fn of<A: Application>(storage: &A::Storage, shown: &Observation) -> Self {
        let snapshot = A::view(storage).and_then(LogView::snapshot);
        let covered = snapshot.map(|snapshot| snapshot.last.index).unwrap_or_default();
        Self { commit: shown.commit.max(covered), applied: shown.applied.max(covered) }
    }

    /// What the checks see of a server that shows this.
    pub(crate) fn complete(self, shown: Observation) -> Observation {
        let commit = shown.commit.max(self.commit);
        if shown.applied < self.applied {
            Observation { commit, applied: self.applied, machine_digest: Observation::NOT_RESTORED, ..shown }
        } else {
            Observation { commit, ..shown }
        }
    }
}
