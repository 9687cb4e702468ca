//! The messages, and their exact labels.

use std::rc::Rc;

use wavetank_process::raft::{Entry, Label, Members, Snapshot};

use super::variant::{Bug, Design, Variant};

/// A snapshot with its members.
#[derive(Clone, Debug)]
pub(super) struct Image {
    pub(super) snapshot: Snapshot<'static>,
    pub(super) members: Members,
}

#[derive(Clone, Debug)]
pub(super) struct Message {
    pub(super) term: u64,
    pub(super) body: Body,
    pub(super) variant: Variant,
}

/// What a leader's message says about itself, and its reply repeats.
#[derive(Clone, Copy, Debug)]
pub(super) struct Stamp {
    /// The leader raises this whenever it goes back in a follower's log, and then ignores older refusals.
    pub(super) epoch: u64,
    /// The round of heartbeats.
    pub(super) round: u64,
}

/// Entries of a log are written as `(term, index)`.
#[derive(Clone, Debug)]
pub(super) enum Body {
    PreVote {
        last: (u64, u64),
        attempt: u64,
    },
    PreVoteReply {
        is_granted: bool,
        attempt: u64,
    },
    Vote {
        last: (u64, u64),
        is_ordered: bool,
    },
    VoteReply {
        is_granted: bool,
    },
    Append {
        prev: (u64, u64),
        entries: Vec<Entry<'static>>,
        commit: u64,
        stamp: Stamp,
    },
    /// The `Rc` makes this type a message that is not `Send`.
    Install {
        image: Rc<Image>,
        stamp: Stamp,
    },
    Accepted {
        matched: u64,
        stamp: Stamp,
    },
    Refused {
        retry_from: u64,
        stamp: Stamp,
    },
    TimeoutNow,
    /// Only its term matters.
    Empty,
}

impl Message {
    pub(super) fn label(&self) -> Option<Label> {
        let named = |kind| Label::new(kind, self.term);
        matches!(self.variant.design, Design::Labelled | Design::Asynchronous).then(|| match self.body {
            Body::PreVote { .. } => named("RequestPreVote"),
            Body::PreVoteReply { is_granted: true, .. } => named("RequestPreVoteReply"),
            Body::PreVoteReply { is_granted: false, .. } => named("PreVoteRefusedReply"),
            Body::Vote { .. } => named("RequestVote"),
            Body::VoteReply { .. } if self.variant.bug == Some(Bug::UnmarkedVotes) => {
                named("RequestVoteReply")
            }
            Body::VoteReply { is_granted } => named("RequestVoteReply").vote(is_granted),
            Body::Append { .. } => named("AppendEntries"),
            Body::Install { .. } => named("InstallSnapshot"),
            Body::Accepted { matched, .. } => named("AppendEntriesReply").holds(Some(matched)),
            Body::Refused { .. } => named("AppendEntriesReply"),
            Body::TimeoutNow => named("TimeoutNow"),
            Body::Empty => named("StaleTermReply"),
        })
    }
}
