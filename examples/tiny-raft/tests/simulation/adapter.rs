//! Runs `tiny-raft` in the simulator.

use tiny_raft::{Body, Entry, Message, Persistent, Raft, Role};
use wavetank::{
    Adapter,
    process::{
        self, Boot, Bytes, Committed, Description, Observation, Outputs, Persist, Promise, Recovered,
        Refusal, Semantics, StateHasher, Writes, message,
        raft_core::{self, EntryId, HardState, LogIndex, LogSlice, NodeId, Term},
    },
};

/// A server of `tiny-raft`, as an [`Adapter`].
#[derive(Clone, Debug)]
pub struct TinyRaft {
    raft: Raft,
    /// How many entries have been handed out to be applied.
    handed_out: u64,
}

fn node(id: u64) -> NodeId {
    NodeId::new(id).expect("servers are numbered from 1")
}

fn entry_from(raft_core::Entry { term, payload }: &raft_core::Entry) -> Entry {
    Entry { term: term.0, command: payload.command().map(|command| command.to_vec()) }
}

fn entry_to(Entry { term, command }: &Entry) -> raft_core::Entry {
    raft_core::Entry { term: Term(*term), payload: command.clone().map(Bytes::from).into() }
}

impl TinyRaft {
    fn id_at(&self, index: u64) -> EntryId {
        EntryId::new(self.raft.term_at(index).unwrap_or(0), index)
    }

    fn slice(&self, kept: u64, entries: &[Entry]) -> LogSlice {
        LogSlice::new(self.id_at(kept), entries.iter().map(entry_to).collect()).expect("terms never decrease")
    }
}

impl Adapter for TinyRaft {
    const NAME: &'static str = "tiny-raft";

    fn semantics(_program: &str) -> Semantics {
        Semantics { writes: Writes::BeforeNextInput, confirms_answers: true, ..Semantics::default() }
    }

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let state = Persistent {
            term: recovered.hard_state.term().0,
            vote: recovered.hard_state.vote().map(NodeId::number),
            log: recovered.log.entries().iter().map(entry_from).collect(),
        };
        let servers = boot.voters.iter().map(|voter| voter.number()).collect();
        let raft =
            Raft::new(boot.id.number(), servers, boot.options.heartbeat_ticks, state, recovered.commit.0);
        Ok(Self { raft, handed_out: 0 })
    }

    fn advance(&mut self, ticks: u64) {
        self.raft.advance(ticks);
    }

    fn ticks_until_timeout(&self) -> Option<u64> {
        self.raft.ticks_until_timeout()
    }

    fn wants_election_timeout(&self) -> bool {
        self.raft.wants_timeout()
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.raft.set_timeout(ticks);
    }

    fn step(&mut self, _from: NodeId, bytes: &[u8]) -> Result<(), String> {
        self.raft.step(message::decode(bytes)?);
        Ok(())
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        let leader = self.raft.leader().map(node);
        self.raft.propose(Some(command.to_vec())).map(|_| ()).ok_or(Refusal::NotLeader { leader })
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.raft.campaign();
        Ok(())
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        let (write, sends) = self.raft.ready();
        outputs.sends.extend(sends.iter().map(|message| (node(message.to), message::encode(message))));
        outputs.writes.extend(write.map(|write| Persist {
            hard_state: Some(HardState::recovered(Term(write.term), write.vote.map(node))),
            commit: LogIndex(self.raft.commit()),
            snapshot: None,
            entries: (!write.entries.is_empty()).then(|| self.slice(write.kept, &write.entries)),
        }));
        while self.handed_out < self.raft.commit() {
            let entry = &self.raft.state().log[self.handed_out as usize];
            self.handed_out += 1;
            let command = entry.command.clone().map(Bytes::from);
            outputs.committed.push(Committed { id: EntryId::new(entry.term, self.handed_out), command });
        }
    }

    /// The simulator writes before it passes on anything else.
    fn persisted(&mut self) {}

    fn observe(&self) -> Observation {
        let state = self.raft.state();
        Observation {
            role: match self.raft.role() {
                Role::Follower => process::Role::Follower,
                Role::Candidate { .. } => process::Role::Candidate,
                Role::Leader { .. } => process::Role::Leader,
            },
            term: Term(state.term),
            vote: state.vote.map(node),
            leader: self.raft.leader().map(node),
            last: self.id_at(self.raft.last_index()),
            commit: LogIndex(self.raft.commit()),
            ..Observation::default()
        }
    }

    fn log(&self) -> Option<LogSlice> {
        Some(self.slice(0, &self.raft.state().log))
    }

    // For exhaustive searches. `Debug` shows all fields, so its text tells two states apart.
    fn hash_state(&self, state: &mut StateHasher) -> bool {
        state.add(&format!("{self:?}"))
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        let Message { term, to, from, body } = message::decode(bytes).ok()?;
        let (kind, promise) = match body {
            // A candidate that asks for votes has voted for itself.
            Body::RequestVote { .. } => ("RequestVote", Promise::Vote { candidate: node(from) }),
            Body::RequestVoteReply { granted: true } => {
                ("RequestVoteReply", Promise::Vote { candidate: node(to) })
            }
            Body::RequestVoteReply { granted: false } => ("RequestVoteReply", Promise::None),
            Body::AppendEntries { .. } => ("AppendEntries", Promise::None),
            Body::AppendEntriesReply { matched: Ok(index) } => {
                ("AppendEntriesReply", Promise::Holds { index: LogIndex(index) })
            }
            Body::AppendEntriesReply { matched: Err(_) } => ("AppendEntriesReply", Promise::None),
        };
        Some(Description { kind, term: Term(term), promise })
    }

    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        message::render::<Message>(bytes, command)
    }
}
