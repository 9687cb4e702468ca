//! An adapter for a trivial Raft: a single voter, which never needs to send messages.

use bytes::Bytes;
use wavetank_process::{
    Adapter, Boot, Committed, Description, Observation, Outputs, Persist, Recovered, Refusal, Role,
    raft_core::{Entry, HardState, LogSlice, NodeId, Term},
};

struct LoneVoter {
    id: NodeId,
    /// The in-memory state.
    state: Observation,
    /// The uncommitted entries, oldest first.
    open: Vec<Committed>,
    /// Outputs that the replica has not drained yet.
    outputs: Outputs,
}

impl LoneVoter {
    /// Appends an entry and requests a write.
    fn append(&mut self, command: Option<Bytes>) {
        let Observation { term, vote, last, commit, .. } = self.state;
        let entry = Entry { term, payload: command.clone().into() };
        let entries = LogSlice::new(last, vec![entry]).expect("the indexes are small");
        self.state.last = entries.last();
        self.open.push(Committed { id: entries.last(), command });
        let hard_state = Some(HardState::recovered(term, vote));
        self.outputs.writes.push(Persist { hard_state, commit, snapshot: None, entries: Some(entries) });
    }
}

impl Adapter for LoneVoter {
    const NAME: &'static str = "lone-voter";

    fn start(boot: &Boot, Recovered { hard_state, log, .. }: Recovered) -> Result<Self, String> {
        let state =
            Observation { term: hard_state.term(), vote: hard_state.vote(), last: log.last(), ..Default::default() };
        let open = log.iter().map(|(id, entry)| Committed { id, command: entry.payload.command().cloned() });
        Ok(Self { id: boot.id, state, open: open.collect(), outputs: Outputs::default() })
    }

    /// The server elects itself on its first tick.
    fn advance(&mut self, _ticks: u64) {
        if self.state.role != Role::Leader {
            self.state.role = Role::Leader;
            self.state.term = Term(self.state.term.0 + 1);
            self.state.vote = Some(self.id);
            self.append(None);
        }
    }

    fn step(&mut self, from: NodeId, _bytes: &[u8]) -> Result<(), String> {
        Err(format!("{from} is not a member"))
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        if self.state.role != Role::Leader {
            return Err(Refusal::NotLeader { leader: None });
        }
        self.append(Some(command));
        Ok(())
    }

    fn drain(&mut self, outputs: &mut Outputs) {
        outputs.writes.append(&mut self.outputs.writes);
        outputs.committed.append(&mut self.outputs.committed);
    }

    /// The next entry of this term is now durable on a majority, which also commits all earlier
    /// entries.
    fn persisted(&mut self) {
        let own = self.open.iter().position(|entry| entry.id.term == self.state.term);
        let own = own.expect("each write has an entry");
        self.state.commit = self.open[own].id.index;
        self.outputs.committed.extend(self.open.drain(..=own));
    }

    fn observe(&self) -> Observation {
        self.state
    }

    fn describe(_bytes: &[u8]) -> Option<Description> {
        None
    }
}
