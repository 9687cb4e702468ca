//! Tracks the reads that wait for the crate. It drops them silently, and the adapter reports that.

use std::collections::BTreeMap;

use raft::{Raft, RawNode, ReadState, StateRole};
use raft_types::LogIndex;
use wavetank_process::{Outputs, ReadOutcome, Refusal, RequestId};

use crate::storage::MemoryStorage;

/// The waiting reads, by the context with which the crate knows them.
#[derive(Debug, Default)]
pub(crate) struct Reads(BTreeMap<Vec<u8>, Read>);

#[derive(Debug)]
struct Read {
    id: RequestId,
    /// The term and the leader, if the read was forwarded.
    forwarded_to: Option<(u64, u64)>,
}

/// The context of a read. A client that repeats a read uses the same one.
fn context_of(id: RequestId) -> Vec<u8> {
    const SEQUENCE_BITS: u32 = 40;
    (id.client.0 << SEQUENCE_BITS | id.sequence).to_be_bytes().to_vec()
}

impl Reads {
    pub(crate) fn begin(&mut self, id: RequestId, node: &mut RawNode<MemoryStorage>) -> Result<(), Refusal> {
        let context = context_of(id);
        node.read_index(context.clone());
        let raft = &node.raft;
        let forwarded_to = (raft.state != StateRole::Leader).then_some((raft.term, raft.leader_id));
        let read = Read { id, forwarded_to };
        let is_answered = raft.read_states.iter().any(|state| state.request_ctx == context);
        if !is_answered && read.is_lost(&context, raft) {
            return Err(Refusal::Other("nothing of this term is committed yet".to_owned()));
        }
        self.0.insert(context, read);
        Ok(())
    }

    pub(crate) fn answer(&mut self, states: Vec<ReadState>, outputs: &mut Outputs) {
        for state in states {
            // Each attempt of a repeated read may get its own answer.
            let read = self.0.remove(&state.request_ctx);
            outputs.reads.extend(read.map(|read| (read.id, ReadOutcome::At(LogIndex(state.index)))));
        }
    }

    pub(crate) fn report_lost(&mut self, raft: &Raft<MemoryStorage>, outputs: &mut Outputs) {
        self.0.retain(|context, read| {
            let is_lost = read.is_lost(context, raft);
            outputs.reads.extend(is_lost.then_some((read.id, ReadOutcome::Lost)));
            !is_lost
        });
    }
}

impl Read {
    fn is_lost(&self, context: &[u8], raft: &Raft<MemoryStorage>) -> bool {
        match self.forwarded_to {
            Some(leadership) => leadership != (raft.term, raft.leader_id),
            None => !raft.read_only.pending_read_index.contains_key(context),
        }
    }
}
