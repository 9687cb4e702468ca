//! Implementations that misread what they are told, or say what is not so.

use bytes::Bytes;
use raft_core::{AppendOutcome, Entry, EntryId, Envelope, LogIndex, LogSlice, Message, Payload, Term};
use wavetank_process::{Adapter, Outputs, Role};
use wavetank_raft_core::RaftCore;

use crate::twist::Twist;

/// Grants its vote to whoever asks, even if it has given it to another server.
#[derive(Clone, Debug, Default)]
pub struct VotesForEverybody;

impl Twist for VotesForEverybody {
    fn outgoing(&mut self, core: &RaftCore, envelope: &mut Envelope) {
        if let Message::RequestVoteReply { granted, .. } = &mut envelope.message
            && core.observe().vote.is_some_and(|vote| vote != envelope.from)
        {
            *granted = true;
        }
    }
}

/// Counts every answer to its candidacy as a vote.
#[derive(Clone, Debug, Default)]
pub struct CountsRefusals;

impl Twist for CountsRefusals {
    fn incoming(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::RequestVoteReply { granted, .. } = &mut envelope.message {
            *granted = true;
        }
    }
}

/// Takes every answer to its pre-vote for the one it hopes for.
#[derive(Clone, Debug, Default)]
pub struct TakesRefusedPreVotesForWon;

impl Twist for TakesRefusedPreVotesForWon {
    fn incoming(&mut self, core: &RaftCore, envelope: &mut Envelope) {
        let term = core.observe().term;
        if let Message::RequestPreVoteReply { granted, .. } = &mut envelope.message
            && envelope.term <= term
        {
            *granted = true;
            envelope.term = Term(term.0 + 1);
        }
    }
}

/// Does not hear the pre-votes of others while it asks for their own, so two servers may ask for ever.
#[derive(Clone, Debug, Default)]
pub struct HearsNoPreVotesWhileAsking;

impl Twist for HearsNoPreVotesWhileAsking {
    fn incoming(&mut self, core: &RaftCore, envelope: &mut Envelope) {
        if matches!(envelope.message, Message::RequestPreVote { .. })
            && core.observe().role == Role::PreCandidate
        {
            // An answer to nothing has no effect.
            envelope.message = Message::RequestPreVoteReply { granted: false, committed: None };
            envelope.term = Term(0);
        }
    }
}

/// Refuses in a term that it makes up.
#[derive(Clone, Debug, Default)]
pub struct RaisesTerms;

impl Twist for RaisesTerms {
    fn outgoing(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::RequestPreVoteReply { granted: false, .. } = envelope.message {
            envelope.term.0 += 1;
        }
    }
}

/// Asks for votes in the name of a log that is as good as any.
#[derive(Clone, Debug, Default)]
pub struct OverstatesLog;

impl Twist for OverstatesLog {
    fn outgoing(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::RequestPreVote { last, .. } | Message::RequestVote { last, .. } =
            &mut envelope.message
        {
            *last = EntryId { term: last.term.max(envelope.term), index: LogIndex(1 << 20) };
        }
    }
}

/// Replicates each command with one byte more, to the second server only.
#[derive(Clone, Debug, Default)]
pub struct ChangesCommands;

impl Twist for ChangesCommands {
    fn outgoing(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        let Message::AppendEntries { entries, commit: _ } = &mut envelope.message else { return };
        if envelope.to.number() != 2 {
            return;
        }
        let changed = entries.entries().iter().map(|Entry { term, payload }| {
            let payload = match payload {
                Payload::Noop | Payload::ConfChange(_) => payload.clone(),
                Payload::Command(command) => Payload::Command(Bytes::from([command, &[0][..]].concat())),
            };
            Entry { term: *term, payload }
        });
        *entries = LogSlice::new(entries.prev(), changed.collect()).expect("the terms are the same");
    }
}

/// Acknowledges more than it was sent.
#[derive(Clone, Debug, Default)]
pub struct AcknowledgesMore;

impl Twist for AcknowledgesMore {
    fn accuses(&self) -> bool {
        true
    }

    fn outgoing(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::AppendEntriesReply(AppendOutcome::Matched { index }) = &mut envelope.message {
            index.0 += 1_000;
        }
    }
}

/// Never thought that a follower could lag behind.
#[derive(Clone, Debug, Default)]
pub struct PanicsOnRejection;

impl Twist for PanicsOnRejection {
    fn incoming(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if let Message::AppendEntriesReply(AppendOutcome::Mismatched { probed, hint: _ }) = envelope.message {
            panic!("{} has no entry at {probed}", envelope.from);
        }
    }
}

/// Does not hear its followers, and gives up again and again.
#[derive(Clone, Debug, Default)]
pub struct Deaf;

impl Twist for Deaf {
    fn incoming(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        if matches!(envelope.message, Message::AppendEntriesReply(_) | Message::HeartbeatReply { .. }) {
            envelope.message = Message::RequestPreVoteReply { granted: false, committed: None };
        }
    }
}

/// Answers everything twice, answers included.
#[derive(Clone, Debug, Default)]
pub struct AnswersTwice {
    to_answer: Vec<Envelope>,
}

impl Twist for AnswersTwice {
    fn incoming(&mut self, _core: &RaftCore, envelope: &mut Envelope) {
        let Envelope { from, to, term, .. } = *envelope;
        let message = Message::HeartbeatReply { read: None, sent_at: None };
        self.to_answer.push(Envelope { from: to, to: from, term, message });
    }

    fn drained(&mut self, _core: &mut RaftCore, outputs: &mut Outputs) {
        for answer in self.to_answer.drain(..) {
            outputs.sends.extend([(); 2].map(|()| (answer.to, raft_wire::encode(&answer))));
        }
    }
}
