//! A log store that replaces one file at each change, through `std::fs`.

use std::{
    fmt::Debug,
    fs::{self, File},
    io::{self, Write as _},
    ops::RangeBounds,
    sync::{Arc, Mutex},
};

use openraft::{
    LogState, RaftLogReader,
    alias::{EntryOf, LogIdOf, VoteOf},
    storage::{IOFlushed, RaftLogStorage},
};
use serde::{Deserialize, Serialize};
use wavetank_openraft_tokio::DISK;

use crate::Types;

#[derive(Default, Serialize, Deserialize)]
struct Content {
    vote: Option<VoteOf<Types>>,
    committed: Option<LogIdOf<Types>>,
    purged: Option<LogIdOf<Types>>,
    entries: Vec<EntryOf<Types>>,
}

#[derive(Clone)]
pub(crate) struct Log(Arc<Mutex<Content>>);

impl Log {
    pub(crate) fn open() -> io::Result<Self> {
        let content = match fs::read(format!("{DISK}/log")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Content::default(),
            read => serde_json::from_slice(&read?)?,
        };
        // The last process may have been killed between its rename and its sync.
        File::open(DISK)?.sync_all()?;
        Ok(Self(Arc::new(Mutex::new(content))))
    }

    fn change(&self, change: impl FnOnce(&mut Content)) -> io::Result<()> {
        let mut content = self.0.lock().unwrap();
        change(&mut content);
        let mut file = File::create(format!("{DISK}/new"))?;
        file.write_all(&serde_json::to_vec(&*content)?)?;
        file.sync_all()?;
        fs::rename(format!("{DISK}/new"), format!("{DISK}/log"))?;
        File::open(DISK)?.sync_all()
    }
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<R>(&mut self, range: R) -> io::Result<Vec<EntryOf<Types>>>
    where
        R: RangeBounds<u64> + Clone + Debug + Send,
    {
        Ok(self
            .0
            .lock()
            .unwrap()
            .entries
            .iter()
            .filter(|entry| range.contains(&entry.log_id.index))
            .cloned()
            .collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<Types>>> {
        Ok(self.0.lock().unwrap().vote)
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let content = self.0.lock().unwrap();
        let last_log_id = content.entries.last().map(|entry| entry.log_id).or(content.purged);
        Ok(LogState { last_purged_log_id: content.purged, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<Types>) -> io::Result<()> {
        self.change(|content| content.vote = Some(*vote))
    }

    /// It becomes durable with the next change.
    async fn save_committed(&mut self, committed: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.0.lock().unwrap().committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogIdOf<Types>>> {
        Ok(self.0.lock().unwrap().committed)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<Types>, IntoIter: Send> + Send,
    {
        self.change(|content| content.entries.extend(entries))?;
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<Types>>) -> io::Result<()> {
        self.change(|content| {
            content.entries.retain(|entry| last.is_some_and(|last| entry.log_id.index <= last.index))
        })
    }

    async fn purge(&mut self, last: LogIdOf<Types>) -> io::Result<()> {
        self.change(|content| {
            content.entries.retain(|entry| last.index < entry.log_id.index);
            content.purged = Some(last);
        })
    }
}
