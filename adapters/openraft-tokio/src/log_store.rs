//! The built-in log store, and the wrapper that shows an application's own log store to the checks.

use std::{
    fmt::Debug,
    io,
    marker::PhantomData,
    ops::{Bound, RangeBounds},
};

use openraft::{
    LogState, RaftLogReader,
    alias::{EntryOf, LogIdOf, VoteOf},
    storage::{IOFlushed, RaftLogStorage},
};

use crate::{
    storage::Storage,
    types::{Ballot, Types, Written, entry_id, log_id},
};

/// The built-in log store, on the simulated disk. Each change is durable before its method returns. The
/// commit index is not stored, so a restarted server continues from its latest snapshot.
#[derive(Clone)]
pub struct LogStore<C>(Storage, PhantomData<C>);

impl<C> LogStore<C> {
    pub(crate) fn new(storage: &Storage) -> Self {
        Self(storage.clone(), PhantomData)
    }

    /// Beside an application's own log store, this one is only a copy in memory. A wrapper that relied on
    /// it would lose its writes, and the checks would blame the application.
    fn require_disk(&self) -> io::Result<()> {
        let wrapped = "the built-in log store cannot be wrapped. In `Application::open_log`, return it \
                       unchanged, or return a store that keeps its own files";
        if self.0.has_own_log() { Err(io::Error::other(wrapped)) } else { Ok(()) }
    }
}

fn append<C: Types>(storage: &Storage, entries: &[EntryOf<C>]) {
    if let Some(first) = entries.first() {
        storage.append(first.log_id.index, entries.iter().map(Written::of::<C>).collect());
    }
}

impl<C: Types> RaftLogReader<C> for LogStore<C> {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<EntryOf<C>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        let start = match range.start_bound() {
            Bound::Included(first) => *first,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let (after, entries) = self.0.entries(start, end);
        Ok(Written::entries::<C>(after, &entries))
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<C>>> {
        Ok(self.0.vote().map(Ballot::vote::<C>))
    }
}

impl<C: Types> RaftLogStorage<C> for LogStore<C> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        let (base, last) = self.0.ends();
        Ok(LogState { last_purged_log_id: log_id::<C>(base), last_log_id: log_id::<C>(last) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        self.require_disk()?;
        self.0.save_vote(Ballot::of::<C>(vote));
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>, IntoIter: Send> + Send,
    {
        self.require_disk()?;
        append::<C>(&self.0, &entries.into_iter().collect::<Vec<_>>());
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        self.0.truncate(entry_id::<C>(last.as_ref()).index.0);
        Ok(())
    }

    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.0.purge(entry_id::<C>(Some(&last)).index.0);
        Ok(())
    }
}

/// Copies what an application's own log store has found on the disk.
pub(crate) async fn copy<C: Types>(log: &mut impl RaftLogStorage<C>, storage: &Storage) -> io::Result<()> {
    let mut reader = log.get_log_reader().await;
    if let Some(vote) = reader.read_vote().await? {
        storage.save_vote(Ballot::of::<C>(&vote));
    }
    let LogState { last_purged_log_id, last_log_id } = log.get_log_state().await?;
    let [purged, last] = [last_purged_log_id, last_log_id].map(|id| entry_id::<C>(id.as_ref()).index.0);
    let covered = storage.covered().0;
    if covered < purged {
        return Err(io::Error::other(format!(
            "the log is purged up to index {purged}, but the latest snapshot ends at index {covered}"
        )));
    }
    if covered < last {
        let entries = reader.try_get_log_entries(covered..last).await?;
        if !entries.iter().map(|entry| entry.log_id.index).eq(covered..last) {
            return Err(io::Error::other(format!("the log has a gap between indexes {covered} and {last}")));
        }
        append::<C>(storage, &entries);
    }
    Ok(())
}

/// The log store that openraft uses. If it is the application's own, each change is repeated on the copy.
pub(crate) struct Mirrored<L> {
    pub(crate) log: L,
    pub(crate) copy: Option<Storage>,
}

impl<C: Types, L: RaftLogStorage<C>> RaftLogStorage<C> for Mirrored<L> {
    type LogReader = L::LogReader;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        self.log.get_log_state().await
    }

    async fn get_log_reader(&mut self) -> L::LogReader {
        self.log.get_log_reader().await
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        if let Some(copy) = &self.copy {
            copy.save_vote(Ballot::of::<C>(vote));
        }
        self.log.save_vote(vote).await
    }

    async fn save_committed(&mut self, committed: Option<LogIdOf<C>>) -> io::Result<()> {
        self.log.save_committed(committed).await
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<C>>> {
        self.log.read_committed().await
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>, IntoIter: Send> + Send,
    {
        let entries = entries.into_iter().collect::<Vec<_>>();
        if let Some(copy) = &self.copy {
            append::<C>(copy, &entries);
        }
        self.log.append(entries, flushed).await
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        if let Some(copy) = &self.copy {
            copy.truncate(entry_id::<C>(last.as_ref()).index.0);
        }
        self.log.truncate_after(last).await
    }

    /// The copy has dropped these entries when their snapshot was saved.
    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.log.purge(last).await
    }
}
