//! Holds back messages until the writes they depend on are durable.

use std::collections::VecDeque;

use bytes::Bytes;
use raft::{RawNode, Ready};
use raft_types::{EntryId, HardState, LogIndex, NodeId, Term};
use wavetank_process::{Outputs, Persist};

use crate::{log, message, snapshot, storage::MemoryStorage};

/// The writes under way, and the messages that wait for them.
#[derive(Debug, Default)]
pub(crate) struct Writes {
    /// The writes that are not durable yet, in order.
    pending: VecDeque<Pending>,
    /// Messages whose writes have become durable.
    released: Vec<(NodeId, Bytes)>,
}

/// A write under way.
#[derive(Debug)]
struct Pending {
    /// The crate's number for the write.
    ready: u64,
    /// The last index of the snapshot that the write installs.
    installs: Option<LogIndex>,
    /// The messages that wait for the write.
    held: Vec<(NodeId, Bytes)>,
}

impl Writes {
    /// Requests the write that a `Ready` needs, and holds its messages until the write is durable.
    ///
    /// A `Ready` may have messages and nothing to write. Its messages wait for the earlier writes,
    /// if there are any. A write of their own would make every reply to a heartbeat wait for the
    /// disk. The crate still has to be told that the `Ready` is durable. A later number includes
    /// its number.
    pub(crate) fn submit(
        &mut self,
        node: &mut RawNode<MemoryStorage>,
        mut ready: Ready,
        outputs: &mut Outputs,
    ) {
        let number = ready.number();
        let mut held = ready.take_persisted_messages();
        // A server that no longer leads need not send snapshots.
        message::take_snapshots(&mut held, &mut Vec::new());
        let held = message::encode(held);
        let writes = ready.hs().is_some() || !ready.entries().is_empty() || !ready.snapshot().is_empty();
        let write = writes.then(|| persist(node, &ready));
        node.advance_append_async(ready);
        match (write, self.pending.back_mut()) {
            (Some(write), _) => {
                let installs = write.snapshot.as_ref().map(|snapshot| snapshot.last.index);
                outputs.writes.push(write);
                self.pending.push_back(Pending { ready: number, installs, held: held.collect() });
            }
            (None, Some(pending)) => pending.held.extend(held),
            (None, None) => {
                outputs.sends.extend(held);
                node.on_persist_ready(number);
            }
        }
    }

    /// Notes that the next write is durable.
    pub(crate) fn persisted(&mut self, node: &mut RawNode<MemoryStorage>) {
        let next = self.pending.pop_front().expect("only what was asked for becomes durable");
        let Pending { ready, installs, held } = next;
        self.released.extend(held);
        node.on_persist_ready(ready);
        if let Some(index) = installs {
            node.advance_apply_to(index.0);
        }
    }

    /// Takes the messages whose writes have become durable.
    pub(crate) fn release(&mut self, outputs: &mut Outputs) {
        outputs.sends.append(&mut self.released);
    }
}

/// The write of a `Ready`. It is also stored in memory, where the crate expects to find it from now
/// on.
fn persist(node: &mut RawNode<MemoryStorage>, ready: &Ready) -> Persist {
    let installed = (!ready.snapshot().is_empty()).then(|| ready.snapshot().clone());
    let entries = ready.entries().first().map(|first| {
        let term = node.raft.raft_log.term(first.index - 1).expect("the log goes back that far");
        log::log_slice(EntryId::new(term, first.index - 1), ready.entries()).expect("a log of the crate")
    });
    let storage = node.mut_store();
    // The crate's own fields would hide a `Ready` that omits a change.
    let hard_state = ready.hs().unwrap_or(&storage.hard_state).clone();
    let commit = LogIndex(hard_state.commit);
    let snapshot = installed
        .as_ref()
        .map(|installed| snapshot::description(installed).expect("its message was looked at when it came"));
    if let Some(installed) = installed {
        storage.install(installed);
    }
    storage.append(ready.entries());
    let changed = (storage.hard_state.term, storage.hard_state.vote) != (hard_state.term, hard_state.vote);
    let (term, vote) = (Term(hard_state.term), NodeId::new(hard_state.vote));
    storage.hard_state = hard_state;
    Persist { hard_state: changed.then(|| HardState::recovered(term, vote)), commit, snapshot, entries }
}
