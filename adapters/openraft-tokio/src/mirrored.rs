//! Wraps the log store that openraft uses, and repeats the changes of an application's own store on the
//! [`Storage`].
//!
//! Invariant: the storage's disk has nothing that a correct store could lose. So an addition is recorded
//! after the store has confirmed it and before openraft learns of that, and a truncation is recorded first.

use std::io;

use futures_util::FutureExt as _;
use openraft::{
    LogState,
    alias::{EntryOf, LogIdOf, VoteOf},
    storage::{IOFlushed, RaftLogStorage},
    type_config::TypeConfigExt as _,
};
use wavetank_tokio::Network;

use crate::{
    audits::{Audits, Write},
    flushes::Flushes,
    log_store, members,
    network::Call,
    storage::Storage,
    truncation::Truncation,
    types::{Ballot, Types, entry_id},
};

pub(crate) struct Mirrored<L> {
    pub(crate) log: L,
    pub(crate) storage: Storage,
    pub(crate) network: Network<Call>,
    /// `None` for the built-in store, which changes the storage itself.
    pub(crate) audits: Option<Audits>,
    pub(crate) flushes: Flushes,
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
        let Some(audits) = &mut self.audits else { return self.log.save_vote(vote).await };
        audits.before(Write::Vote)?;
        self.storage.set_vote(Ballot::of::<C>(vote));
        self.log.save_vote(vote).await?;
        // A vote confirms all earlier entries. If their flush has failed, openraft is about to stop anyway.
        self.flushes.check()?;
        self.storage.flush();
        Ok(())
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
        if let Err(reason) = members::check_end_of_joint::<C>(&self.storage, &entries) {
            // Halt here, because openraft would bury the reason in a long error of its own.
            self.network.halt(&reason);
            return Err(io::Error::other(reason));
        }
        let Some(audits) = &mut self.audits else { return self.log.append(entries, flushed).await };
        audits.before(Write::Append)?;
        let last = log_store::append::<C>(&self.storage, &entries);
        let (callback, called_back) = C::oneshot();
        self.log.append(entries, IOFlushed::signal(callback)).await?;
        self.flushes.forward(called_back.map(Result::ok), self.storage.clone(), last, flushed);
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        if let Some(audits) = &mut self.audits {
            audits.before(Write::Truncate)?;
            let (after, removed) = self.storage.entries(entry_id::<C>(last.as_ref()).index.0, u64::MAX);
            audits.note(&Truncation { after, terms: removed.iter().map(|entry| entry.term).collect() })?;
            self.storage.truncate(after);
        }
        self.log.truncate_after(last).await
    }

    /// Only the wrapped store is purged. The storage dropped these entries when their snapshot was saved.
    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        if let Some(audits) = &mut self.audits {
            audits.before(Write::Purge)?;
        }
        self.log.purge(last).await
    }
}
