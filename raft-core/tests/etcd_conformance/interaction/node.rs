//! One server: its replica, its storage, and the storage work that waits to be done in the
//! background.

use std::collections::VecDeque;

use raft_core::{
    Envelope, LogIndex, LogSlice, MemoryStorage, Message, NodeId, Payload, Raft, Receipt, SnapshotHandle,
    SnapshotMeta, SoftState, Storage, WriteNumber,
};

use super::{
    mailbox::{EtcdMessage, Notice, applied_shape},
    outbox::{Append, Before, EtcdReady, Outbox},
};
use crate::{
    messages::{self, Party, Shape},
    wording::{self, Standing},
};

/// Whether a server does its storage work at once, or has background threads for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StorageWork {
    AtOnce,
    InBackground,
}

#[derive(Debug)]
pub(super) struct Node {
    raft: Raft,
    outbox: Outbox,
    storage: MemoryStorage,
    storage_work: StorageWork,
    /// The writes that the append thread has not started, oldest first.
    append_work: VecDeque<Append>,
    /// The entries that the apply thread has not started, oldest first.
    apply_work: VecDeque<LogSlice>,
    /// The receipts of writes that the append thread has done, and of which the replica has not
    /// been told.
    receipts: VecDeque<(WriteNumber, Receipt)>,
    /// A snapshot of the state after the last applied entry. As in etcd's harness, a received
    /// snapshot does not count.
    latest: SnapshotMeta,
}

/// The output of a piece of work, and the messages that it caused.
#[derive(Debug, Default)]
pub(super) struct Done {
    pub(super) text: String,
    pub(super) sent: Vec<EtcdMessage>,
    pub(super) problem: Option<String>,
}

impl Node {
    pub(super) fn new(
        raft: Raft,
        storage: MemoryStorage,
        storage_work: StorageWork,
        latest: SnapshotMeta,
    ) -> Self {
        let mut node = Self {
            outbox: Outbox::new(&raft),
            raft,
            storage,
            storage_work,
            append_work: VecDeque::new(),
            apply_work: VecDeque::new(),
            receipts: VecDeque::new(),
            latest,
        };
        node.act(|_| ());
        node
    }

    pub(super) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Calls `action` on the replica, and supplies an election timeout if one is needed. Its value
    /// does not matter: where it does, the script sets it.
    pub(super) fn act<T>(&mut self, action: impl FnOnce(&mut Raft) -> T) -> T {
        let before = Before::new(&self.raft);
        let outcome = action(&mut self.raft);
        if self.raft.wants_election_timeout() {
            let shortest = self.raft.config().election_timeout;
            self.raft.set_election_timeout(shortest).expect("the base is allowed");
        }
        self.outbox.gather(&mut self.raft, before);
        outcome
    }

    pub(super) fn has_ready(&self) -> bool {
        self.outbox.is_due(&self.raft)
    }

    pub(super) fn has_append_work(&self) -> bool {
        !self.append_work.is_empty()
    }

    pub(super) fn has_apply_work(&self) -> bool {
        !self.apply_work.is_empty()
    }

    /// The part of the log that is in storage.
    pub(super) fn stored_log(&self) -> LogSlice {
        match self.storage.recover() {
            Ok(recovered) => recovered.log,
            Err(never) => match never {},
        }
    }

    pub(super) fn compact(&mut self, index: LogIndex) -> Result<(), String> {
        let log = self.stored_log();
        if index <= log.prev().index {
            return Err("requested index is unavailable due to compaction".to_owned());
        }
        let kept = log.after(index).ok_or_else(|| format!("compact {index} is out of bound"))?;
        self.raft.compact(index).map_err(|error| error.to_string())?;
        self.storage.compact(kept.prev());
        Ok(())
    }

    pub(super) fn snapshot_message(&self, to: NodeId) -> Envelope {
        let message = Message::InstallSnapshot { snapshot: Box::new(self.latest.clone()) };
        Envelope { from: self.raft.id(), to, term: self.raft.term(), message }
    }

    /// Prints a leader's progress of all members, itself included.
    pub(super) fn describe_progress(&self) -> String {
        let describe = |(id, row)| {
            let is_learner = self.raft.configuration().is_learner(id);
            let is_window_full = self.raft.is_window_full(id);
            wording::progress(id, row, Standing { is_learner, is_window_full })
        };
        self.raft.members().map(describe).collect()
    }

    /// Takes the replica's outputs, prints them, and does what they ask for, at once or later.
    pub(super) fn process_ready(&mut self) -> Done {
        let Some(ready) = self.outbox.take(&self.raft) else {
            return Done { text: "<empty Ready>".to_owned(), ..Done::default() };
        };
        let text = self.describe_ready(&ready);
        let EtcdReady { soft_state: _, messages, append, committed } = ready;
        let mut done =
            Done { text, sent: messages.into_iter().map(EtcdMessage::Peer).collect(), problem: None };
        match self.storage_work {
            StorageWork::AtOnce => done.problem = self.work_at_once(append, committed, &mut done.sent).err(),
            StorageWork::InBackground => {
                self.append_work.extend(append);
                self.apply_work.extend(committed);
            }
        }
        done
    }

    /// Writes and applies at once, and then tells the replica.
    fn work_at_once(
        &mut self,
        append: Option<Append>,
        committed: Option<LogSlice>,
        sent: &mut Vec<EtcdMessage>,
    ) -> Result<(), String> {
        if let Some(append) = append {
            let freed = self.persist(append);
            sent.extend(freed.into_iter().filter(|message| matches!(message, EtcdMessage::Peer(_))));
        }
        if let Some(entries) = &committed {
            self.apply(entries)?;
        }
        self.on_persisted(self.written())?;
        self.outbox.stored(&self.raft, self.raft.term(), self.raft.last());
        committed.map_or(Ok(()), |entries| self.on_applied(&entries))
    }

    /// Makes writes durable. Returns the messages that waited for them, including promises to this
    /// server itself.
    fn persist(&mut self, append: Append) -> Vec<EtcdMessage> {
        for write in append.writes {
            match self.storage.persist(&write) {
                Ok(()) => (),
                Err(never) => match never {},
            }
            self.receipts.push_back((write.number(), write.durable().receipt));
        }
        let node = self.raft.id();
        let through = self.written();
        let written = |notice| EtcdMessage::Written { through, notice };
        let answers = append.answers.into_iter().map(|answer| {
            if answer.to == node { written(Notice::Promise(answer)) } else { EtcdMessage::Peer(answer) }
        });
        answers.chain(append.completion.map(written)).collect()
    }

    /// The last durable write of which the replica has not been told.
    fn written(&self) -> Option<WriteNumber> {
        self.receipts.back().map(|(number, _)| *number)
    }

    /// Does the oldest background write.
    pub(super) fn process_append_work(&mut self) -> Done {
        let Some(append) = self.append_work.pop_front() else {
            return Done { text: "no append work to perform".to_owned(), ..Done::default() };
        };
        let processing = append_order(self.raft.id(), &append).describe("");
        let sent = self.persist(append);
        let responses =
            sent.iter().map(|message| format!("{}\n", message.shape().describe(""))).collect::<String>();
        Done { text: format!("Processing:\n{processing}\nResponses:\n{responses}"), sent, problem: None }
    }

    /// Applies the oldest entries in the background.
    pub(super) fn process_apply_work(&mut self) -> Done {
        let Some(entries) = self.apply_work.pop_front() else {
            return Done { text: "no apply work to perform".to_owned(), ..Done::default() };
        };
        let node = self.raft.id();
        let processing = apply_order(node, &entries).describe("");
        let response = applied_shape(node, &entries).describe("");
        let problem = self.apply(&entries).err();
        let sent = vec![EtcdMessage::Applied { node, entries }];
        Done { text: format!("Processing:\n{processing}\nResponses:\n{response}\n"), sent, problem }
    }

    /// Applies entries to the state machine, and keeps a snapshot of the result.
    fn apply(&mut self, entries: &LogSlice) -> Result<(), String> {
        for (last, entry) in entries.iter() {
            let configuration = match &entry.payload {
                Payload::ConfChange(_) => {
                    self.act(|raft| raft.apply_conf_change(last.index)).map_err(|error| error.to_string())?
                }
                Payload::Noop | Payload::Command(_) => self.latest.configuration.clone(),
            };
            self.latest = SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) };
            self.offer_snapshot();
        }
        Ok(())
    }

    /// Tells the replica that the writes up to `through` are durable, oldest first.
    fn on_persisted(&mut self, through: Option<WriteNumber>) -> Result<(), String> {
        while self.receipts.front().is_some_and(|(number, _)| Some(*number) <= through) {
            let Some((_, receipt)) = self.receipts.pop_front() else { break };
            self.act(|raft| raft.on_persisted(receipt)).map_err(|error| error.to_string())?;
            self.offer_snapshot();
        }
        Ok(())
    }

    /// Offers the latest snapshot to the replica, to be sent to followers. The replica refuses it
    /// until its log is durable that far, or if it has received a later one.
    fn offer_snapshot(&mut self) {
        let latest = self.latest.clone();
        let _ = self.act(|raft| raft.snapshot_available(latest));
    }

    /// Tells the replica that its entries are applied.
    pub(super) fn on_applied(&mut self, entries: &LogSlice) -> Result<(), String> {
        let index = entries.last().index;
        self.act(|raft| raft.on_applied(index)).map_err(|error| error.to_string())
    }

    /// Handles an answer of the storage. Returns etcd's error if it is refused.
    pub(super) fn on_written(
        &mut self,
        through: Option<WriteNumber>,
        notice: &Notice,
    ) -> Result<Option<String>, String> {
        let is_member = self.raft.configuration().contains(self.raft.id());
        self.on_persisted(through)?;
        if let Notice::Done { term, last: Some(last), .. } = notice {
            self.outbox.stored(&self.raft, *term, *last);
        }
        Ok(match notice {
            Notice::Promise(_) if !is_member => Some(messages::PEER_NOT_FOUND.to_owned()),
            Notice::Promise(_) | Notice::Done { .. } => None,
        })
    }

    fn describe_ready(&self, ready: &EtcdReady) -> String {
        let EtcdReady { soft_state, messages: _, append, committed } = ready;
        let mut text = String::new();
        let mut push = |line: &str| {
            text.push_str(line);
            text.push('\n');
        };
        if let Some(SoftState { role, leader }) = soft_state {
            push(&format!("Lead:{} State:{}", leader.map_or(0, NodeId::number), wording::role(*role)));
        }
        if let Some(state) = append.as_ref().and_then(|append| append.state) {
            push(&format!("HardState {}", messages::describe_stored_state(state)));
        }
        if let Some(entries) = append.as_ref().and_then(|append| append.entries.as_ref()) {
            push("Entries:");
            entries.iter().for_each(|(id, entry)| push(&messages::describe_entry(id, &entry.payload)));
        }
        if let Some(snapshot) = append.as_ref().and_then(|append| append.snapshot.as_ref()) {
            push(&format!("Snapshot {}", messages::describe_snapshot(snapshot)));
        }
        if let Some(entries) = committed {
            push("CommittedEntries:");
            entries.iter().for_each(|(id, entry)| push(&messages::describe_entry(id, &entry.payload)));
        }
        let messages = self.describe_messages(ready);
        if !messages.is_empty() {
            push("Messages:");
            messages.iter().for_each(|message| push(message));
        }
        if text.is_empty() {
            return "<empty Ready>".to_owned();
        }
        let must_sync = append.as_ref().is_some_and(|append| append.must_sync);
        format!("Ready MustSync={must_sync}:\n{text}")
    }

    fn describe_messages(&self, ready: &EtcdReady) -> Vec<String> {
        let EtcdReady { soft_state: _, messages, append, committed } = ready;
        let node = self.raft.id();
        let mut shapes: Vec<Shape<'_>> = messages.iter().map(Shape::of_envelope).collect();
        match self.storage_work {
            StorageWork::AtOnce => {
                let answers = append.iter().flat_map(|append| &append.answers);
                shapes.extend(answers.filter(|answer| answer.to != node).map(Shape::of_envelope));
            }
            StorageWork::InBackground => {
                shapes.extend(append.as_ref().map(|append| {
                    let answers = append.answers.iter().map(Shape::of_envelope);
                    let responses = answers.chain(append.completion.as_ref().map(Notice::shape)).collect();
                    Shape { responses, ..append_order(node, append) }
                }));
                shapes.extend(committed.as_ref().map(|entries| {
                    let responses = vec![applied_shape(node, entries)];
                    Shape { responses, ..apply_order(node, entries) }
                }));
            }
        }
        shapes.iter().map(|shape| shape.describe("")).collect()
    }
}

fn append_order(node: NodeId, append: &Append) -> Shape<'_> {
    Shape::storage_append(node, append.state, append.entries.as_ref(), append.snapshot.as_ref())
}

fn apply_order(node: NodeId, entries: &LogSlice) -> Shape<'_> {
    Shape::storage_apply(Party::Server(node), Party::ApplyThread, "MsgStorageApply", entries)
}
