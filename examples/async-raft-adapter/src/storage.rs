//! Implements async-raft's storage trait on top of wavetank's built-in [`Store`]. After a restart,
//! async-raft reapplies the log entries that follow the snapshot.

use std::{
    collections::HashSet,
    io::{self, Cursor},
};

use anyhow::{Context as _, Result, anyhow};
use async_raft::{
    AppData, AppDataResponse, RaftMetrics, RaftStorage,
    raft::{Entry, EntryPayload, MembershipConfig},
    storage::{CurrentSnapshotData, HardState, InitialState},
};
use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use wavetank_tokio::{
    Content, Snapshot, Store,
    process::{
        Boot,
        raft_core::{Configuration, Leave, Majority, NodeId, Voters},
    },
};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command(pub Bytes);
impl AppData for Command {}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Reply(pub Bytes);
impl AppDataResponse for Reply {}

#[derive(Clone)]
pub struct Storage {
    id: u64,
    pub store: Store<Entry<Command>>,
}

/// What an entry means to the checks.
fn describe(entry: &Entry<Command>) -> (u64, Content) {
    let content = match &entry.payload {
        EntryPayload::Normal(command) => Content::Command(command.data.0.clone()),
        EntryPayload::ConfigChange(change) => Content::Members(configuration(&change.membership)),
        EntryPayload::Blank | EntryPayload::SnapshotPointer(_) => Content::Noop,
    };
    (entry.term, content)
}

fn configuration(members: &MembershipConfig) -> Configuration {
    let half = |ids: &HashSet<u64>| ids.iter().copied().filter_map(NodeId::new).collect::<Majority>();
    let (voters, leave) = match &members.members_after_consensus {
        Some(new) => (Voters::joint(half(new), half(&members.members)), Some(Leave::Automatic)),
        None => (half(&members.members).into(), None),
    };
    Configuration::new(voters, [].into(), [].into(), leave).expect("each half has voters")
}

pub fn ids(half: &Majority) -> HashSet<u64> {
    half.voters().iter().map(|id| id.number()).collect()
}

fn membership(members: &Configuration) -> MembershipConfig {
    let new = ids(members.voters().incoming());
    match members.voters().outgoing() {
        Some(old) => MembershipConfig { members: ids(old), members_after_consensus: Some(new) },
        None => MembershipConfig { members: new, members_after_consensus: None },
    }
}

fn readable(snapshot: Snapshot) -> CurrentSnapshotData<Cursor<Vec<u8>>> {
    CurrentSnapshotData {
        term: snapshot.last.term.0,
        index: snapshot.last.index.0,
        membership: membership(&snapshot.members),
        snapshot: Box::new(Cursor::new(snapshot.to_bytes().into())),
    }
}

impl Storage {
    pub fn open(boot: &Boot) -> io::Result<Self> {
        Ok(Self { id: boot.id.number(), store: Store::open(boot, describe)? })
    }

    /// Watches the metrics to track applied entries that carry no command. async-raft does not pass
    /// such entries to the storage, so only the metrics show that they were applied.
    pub async fn follow(self, mut metrics: watch::Receiver<RaftMetrics>) {
        while metrics.changed().await.is_ok() {
            let reported = self.store.entries(self.store.applied() + 1..=metrics.borrow().last_applied);
            let has_no_command = |entry: &&Entry<Command>| !matches!(entry.payload, EntryPayload::Normal(_));
            for entry in reported.iter().take_while(has_no_command) {
                self.store.apply(entry.index, None);
            }
        }
    }

    pub fn take_snapshot(&self) -> Result<Snapshot> {
        anyhow::ensure!(0 < self.store.applied(), "no entries have been applied yet");
        Ok(self.store.take_snapshot())
    }
}

#[async_trait]
impl RaftStorage<Command, Reply> for Storage {
    type Snapshot = Cursor<Vec<u8>>;
    type ShutdownError = io::Error;

    async fn get_membership_config(&self) -> Result<MembershipConfig> {
        Ok(match self.store.last().index.0 {
            0 => MembershipConfig::new_initial(self.id),
            last => membership(&self.store.members(last).context("no configuration for the last entry")?),
        })
    }

    async fn get_initial_state(&self) -> Result<InitialState> {
        let (current_term, voted_for) = self.store.vote();
        Ok(InitialState {
            last_log_index: self.store.last().index.0,
            last_log_term: self.store.last().term.0,
            last_applied_log: self.store.applied(),
            hard_state: HardState { current_term, voted_for },
            membership: self.get_membership_config().await?,
        })
    }

    async fn save_hard_state(&self, state: &HardState) -> Result<()> {
        self.store.save_vote(state.current_term, state.voted_for);
        Ok(())
    }

    /// async-raft expects a pointer in place of the last compacted entry.
    async fn get_log_entries(&self, start: u64, stop: u64) -> Result<Vec<Entry<Command>>> {
        let base = self.store.base();
        let is_asked_for = 0 < base.index.0 && (start..stop).contains(&base.index.0);
        let pointer = self.store.members(base.index.0).filter(|_| is_asked_for).map(|members| {
            Entry::new_snapshot_pointer(base.index.0, base.term.0, base.to_string(), membership(&members))
        });
        Ok(pointer.into_iter().chain(self.store.entries(start..stop)).collect())
    }

    async fn delete_logs_from(&self, start: u64, stop: Option<u64>) -> Result<()> {
        assert_eq!(stop, None, "async-raft always deletes through to the end of the log");
        self.store.append(start, Vec::new());
        Ok(())
    }

    async fn append_entry_to_log(&self, entry: &Entry<Command>) -> Result<()> {
        self.replicate_to_log(std::slice::from_ref(entry)).await
    }

    /// Each entry replaces the existing entry at the same index. Later entries are kept.
    async fn replicate_to_log(&self, entries: &[Entry<Command>]) -> Result<()> {
        assert!(entries.is_sorted_by(|a, b| a.index + 1 == b.index), "the entries are not in order");
        let covered = self.store.base().index.0;
        let mut new = entries.iter().filter(|entry| covered < entry.index).cloned().collect::<Vec<_>>();
        if let Some(first) = new.first().map(|entry| entry.index) {
            new.extend(self.store.entries(first + new.len() as u64..));
            self.store.append(first, new);
        }
        Ok(())
    }

    async fn apply_entry_to_state_machine(&self, index: &u64, command: &Command) -> Result<Reply> {
        Ok(Reply(self.store.apply(*index, Some(&command.0))))
    }

    async fn replicate_to_state_machine(&self, entries: &[(&u64, &Command)]) -> Result<()> {
        for (index, command) in entries {
            self.store.apply(**index, Some(&command.0));
        }
        Ok(())
    }

    async fn do_log_compaction(&self) -> Result<CurrentSnapshotData<Self::Snapshot>> {
        let snapshot = self.take_snapshot()?;
        self.store.compact(snapshot.last.index.0);
        Ok(readable(snapshot))
    }

    async fn create_snapshot(&self) -> Result<(String, Box<Self::Snapshot>)> {
        Ok(Default::default())
    }

    async fn finalize_snapshot_installation(
        &self,
        _index: u64,
        _term: u64,
        _delete_through: Option<u64>,
        _id: String,
        bytes: Box<Self::Snapshot>,
    ) -> Result<()> {
        self.store.install_snapshot(Snapshot::from_bytes(bytes.get_ref()).map_err(|reason| anyhow!(reason))?);
        Ok(())
    }

    async fn get_current_snapshot(&self) -> Result<Option<CurrentSnapshotData<Self::Snapshot>>> {
        Ok(self.store.latest_snapshot().map(readable))
    }
}
