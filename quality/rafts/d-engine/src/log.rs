//! The library's log, which also shows when the server leads, and keeps its thread deterministic.

use std::{ops::RangeInclusive, sync::Arc};

use async_trait::async_trait;
use d_engine_core::{BufferedRaftLog, HardState, RaftLog, Result};
use d_engine_proto::common::{Entry, LogId};
use wavetank_tokio::process::Role;

use crate::{Shown, Types, workarounds::COUNT_SILENT_FOLLOWERS};

pub(crate) struct Log {
    pub(crate) log: Arc<BufferedRaftLog<Types>>,
    pub(crate) shown: Shown,
    pub(crate) voters: usize,
}

impl std::fmt::Debug for Log {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.log.fmt(f)
    }
}

impl Log {
    /// The library's thread has a runtime of its own, whose `select!` does not follow the seed. So it must
    /// not find new entries and an order to remove entries at the same time.
    async fn settle(&self) -> Result<()> {
        self.log.flush().await
    }
}

#[async_trait]
impl RaftLog for Log {
    fn calculate_majority_matched_index(&self, term: u64, commit: u64, mut matched: Vec<u64>) -> Option<u64> {
        if self.shown.workarounds.has(COUNT_SILENT_FOLLOWERS) {
            matched.resize(self.voters - 1, 0);
        }
        self.log.calculate_majority_matched_index(term, commit, matched)
    }

    async fn filter_out_conflicts_and_append(
        &self,
        index: u64,
        term: u64,
        entries: Vec<Entry>,
    ) -> Result<Option<LogId>> {
        self.settle().await?;
        self.log.filter_out_conflicts_and_append(index, term, entries).await
    }

    /// Only a leader calls this.
    async fn append_entries(&self, entries: Vec<Entry>) -> Result<()> {
        self.shown.speaks_as(Role::Leader, entries[0].term, None);
        self.log.append_entries(entries).await
    }

    fn entry(&self, index: u64) -> Result<Option<Entry>> {
        self.log.entry(index)
    }
    fn first_entry_id(&self) -> u64 {
        self.log.first_entry_id()
    }
    fn last_entry_id(&self) -> u64 {
        self.log.last_entry_id()
    }
    fn durable_index(&self) -> u64 {
        self.log.durable_index()
    }
    fn last_log_id(&self) -> Option<LogId> {
        self.log.last_log_id()
    }
    fn last_entry(&self) -> Option<Entry> {
        self.log.last_entry()
    }
    fn is_empty(&self) -> bool {
        self.log.is_empty()
    }
    fn entry_term(&self, index: u64) -> Option<u64> {
        self.log.entry_term(index)
    }
    fn first_index_for_term(&self, term: u64) -> Option<u64> {
        self.log.first_index_for_term(term)
    }
    fn last_index_for_term(&self, term: u64) -> Option<u64> {
        self.log.last_index_for_term(term)
    }
    fn get_entries_range(&self, indexes: RangeInclusive<u64>) -> Result<Vec<Entry>> {
        self.log.get_entries_range(indexes)
    }
    fn pre_allocate_raft_logs_next_index(&self) -> u64 {
        self.log.pre_allocate_raft_logs_next_index()
    }
    fn pre_allocate_id_range(&self, count: u64) -> RangeInclusive<u64> {
        self.log.pre_allocate_id_range(count)
    }
    async fn purge_logs_up_to(&self, last: LogId) -> Result<()> {
        self.settle().await?;
        self.log.purge_logs_up_to(last).await
    }
    async fn flush(&self) -> Result<()> {
        self.log.flush().await
    }
    async fn reset(&self) -> Result<()> {
        self.log.reset().await
    }
    fn load_hard_state(&self) -> Result<Option<HardState>> {
        self.log.load_hard_state()
    }
    fn save_hard_state(&self, state: &HardState) -> Result<()> {
        self.log.save_hard_state(state)
    }
}
