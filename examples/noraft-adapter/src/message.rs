//! The message types: `noraft`'s own messages extended with entry payloads, plus a message that
//! accompanies a snapshot.

use serde::{Deserialize, Serialize};
use wavetank_process::{
    Description, Promise,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, Term},
};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) term: u64,
    pub(crate) body: Body,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Body {
    RequestVote {
        last: EntryId,
    },
    RequestVoteReply {
        granted: bool,
    },
    AppendEntries {
        entries: LogSlice,
        commit: u64,
    },
    /// The last entry of the sender's log, whether or not the leader has that entry.
    AppendEntriesReply {
        last: EntryId,
    },
    /// The members as of the last entry that the snapshot covers.
    InstallSnapshot {
        members: Configuration,
    },
}

impl Message {
    pub(crate) fn describe(&self) -> Description {
        let (kind, promise) = match &self.body {
            Body::RequestVote { .. } => ("RequestVote", Promise::Vote { candidate: self.from }),
            Body::RequestVoteReply { granted: true } => {
                ("RequestVoteReply", Promise::Vote { candidate: self.to })
            }
            Body::RequestVoteReply { granted: false } => ("RequestVoteReply", Promise::None),
            Body::AppendEntries { .. } => ("AppendEntries", Promise::None),
            Body::AppendEntriesReply { last: EntryId { index: LogIndex(index), .. } } => {
                ("AppendEntriesReply", Promise::Holds { index: LogIndex(*index) })
            }
            Body::InstallSnapshot { .. } => ("InstallSnapshot", Promise::None),
        };
        Description { kind, term: Term(self.term), promise }
    }
}
