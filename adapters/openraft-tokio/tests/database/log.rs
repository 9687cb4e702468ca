//! The database as a log store.

use std::{fmt::Debug, io, ops::RangeBounds};

use openraft::{
    EntryPayload, LogState, RaftLogReader,
    alias::{EntryOf, LogIdOf, VoteOf},
    storage::{IOFlushed, RaftLogStorage},
};
use redb::{Durability, ReadableTable as _};

use crate::{
    HASTY, Types,
    db::{Db, ENTRIES, set},
};

const VOTE: &str = "vote";
const PURGED: &str = "purged";

impl RaftLogReader<Types> for Db {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<EntryOf<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let bounds = (range.start_bound().cloned(), range.end_bound().cloned());
        self.read(|transaction| {
            let table = transaction.open_table(ENTRIES)?;
            table.range(bounds)?.map(|row| Ok(serde_json::from_slice(&row?.1.value())?)).collect()
        })
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        self.get(VOTE)
    }
}

impl RaftLogStorage<Types> for Db {
    type LogReader = Self;

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let purged = self.get(PURGED)?;
        let last = self
            .read(|transaction| Ok(transaction.open_table(ENTRIES)?.last()?.map(|(_, json)| json.value())))?;
        let last = last.map(|json| serde_json::from_slice::<EntryOf<Types>>(&json)).transpose()?;
        Ok(LogState { last_purged_log_id: purged, last_log_id: last.map(|entry| entry.log_id).or(purged) })
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.write(Durability::Immediate, |transaction| set(transaction, VOTE, vote))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>> + Send,
    {
        let entries = entries.into_iter().collect::<Vec<_>>();
        let is_hasty = entries.iter().any(|entry| matches!(entry.payload, EntryPayload::Normal(HASTY)));
        let durability = if is_hasty { Durability::None } else { Durability::Immediate };
        self.write(durability, |transaction| {
            let mut table = transaction.open_table(ENTRIES)?;
            for entry in entries {
                table.insert(entry.log_id.index, serde_json::to_vec(&entry)?)?;
            }
            Ok(())
        })?;
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        let first = last.map_or(0, |last| last.index + 1);
        self.write(Durability::Immediate, |transaction| {
            Ok(transaction.open_table(ENTRIES)?.retain_in(first.., |_, _| false)?)
        })
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        self.write(Durability::Immediate, |transaction| {
            transaction.open_table(ENTRIES)?.retain_in(..=last.index, |_, _| false)?;
            set(transaction, PURGED, &last)
        })
    }
}
