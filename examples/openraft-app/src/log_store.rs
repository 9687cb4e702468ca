//! The log store. Each change to the log is appended to a file as one line. The vote is stored in a
//! separate file in the same folder.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    io::{self, Write},
    ops::RangeBounds,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use openraft::{
    LogState, OptionalSend, RaftLogReader, RaftTypeConfig,
    alias::{LogIdOf, VoteOf},
    entry::RaftEntry,
    storage::{IOFlushed, RaftLogStorage},
};
use serde::{Deserialize, Serialize};
use wavetank_fs as fs;

/// A server's log store, generic over the openraft type configuration. Clones share the same log.
pub struct LogStore<C: RaftTypeConfig>(Arc<Mutex<Log<C>>>);

struct Log<C: RaftTypeConfig> {
    folder: PathBuf,
    file: fs::File,
    purged: Option<LogIdOf<C>>,
    entries: BTreeMap<u64, C::Entry>,
    /// Whether a sync has failed. Later ones may succeed without writing what that one should have.
    has_failed: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(bound = "")]
enum Line<C: RaftTypeConfig> {
    Entry(C::Entry),
    /// Entries from this index on were removed.
    Truncated(u64),
    /// Entries up to this one were removed.
    Purged(LogIdOf<C>),
}

impl<C: RaftTypeConfig> Log<C> {
    fn apply(&mut self, line: Line<C>) {
        match line {
            Line::Entry(entry) => _ = self.entries.insert(entry.index(), entry),
            Line::Truncated(from) => _ = self.entries.split_off(&from),
            Line::Purged(last) => {
                self.entries = self.entries.split_off(&(last.index + 1));
                self.purged = Some(last);
            }
        }
    }

    /// Appends lines. They are durable when the file is synced.
    fn write(&mut self, lines: Vec<Line<C>>) -> io::Result<()> {
        let mut text = Vec::new();
        for line in &lines {
            serde_json::to_writer(&mut text, line)?;
            text.push(b'\n');
        }
        self.file.write_all(&text)?;
        lines.into_iter().for_each(|line| self.apply(line));
        Ok(())
    }
}

impl<C: RaftTypeConfig> LogStore<C> {
    /// Opens the log in `folder`, creating it if it does not exist.
    pub fn open(folder: &Path) -> io::Result<Self> {
        fs::create_dir_all(folder)?;
        let (path, new) = (folder.join("log"), folder.join("log.new"));
        let text = if fs::exists(&path)? { fs::read(&path)? } else { Vec::new() };
        let file = fs::File::create(&new)?;
        let mut log = Log {
            folder: folder.to_owned(),
            file,
            purged: None,
            entries: BTreeMap::new(),
            has_failed: false,
        };
        let mut end = 0;
        for line in text.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let Ok(line_read) = serde_json::from_slice(line) else { break };
            log.apply(line_read);
            end += line.len();
        }
        // Leaves out a line that a power loss has torn. The others are written again, because they
        // may be only in a cache: after a failed sync, the next one may succeed without writing
        // them.
        log.file.write_all(&text[..end])?;
        log.file.sync_all()?;
        fs::rename(new, path)?;
        fs::File::open(folder)?.sync_all()?;
        Ok(Self(Arc::new(Mutex::new(log))))
    }

    /// Writes entries to the log. They are readable immediately, but are not durable until the log
    /// is [synced](Self::sync).
    pub fn write(&self, entries: impl IntoIterator<Item = C::Entry>) -> io::Result<()> {
        self.log().write(entries.into_iter().map(Line::Entry).collect())
    }

    /// Makes all written entries durable. Once a sync has failed, all further calls fail until the
    /// log is reopened.
    pub fn sync(&self) -> io::Result<()> {
        let mut log = self.log();
        if log.has_failed {
            return Err(io::Error::other("an earlier sync failed: restart the server"));
        }
        let synced = log.file.sync_data();
        log.has_failed = synced.is_err();
        synced
    }

    fn log(&self) -> MutexGuard<'_, Log<C>> {
        self.0.lock().expect("nobody panics with the log in hand")
    }
}

impl<C: RaftTypeConfig> Clone for LogStore<C> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<C: RaftTypeConfig<Entry: Clone>> RaftLogReader<C> for LogStore<C> {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<C::Entry>> {
        Ok(self.log().entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<VoteOf<C>>> {
        crate::load(&self.log().folder.join("vote"))
    }
}

impl<C: RaftTypeConfig<Entry: Clone>> RaftLogStorage<C> for LogStore<C> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        let log = self.log();
        let last = log.entries.last_key_value().map(|(_, entry)| entry.log_id());
        Ok(LogState { last_purged_log_id: log.purged.clone(), last_log_id: last.or(log.purged.clone()) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        crate::save(&self.log().folder.join("vote"), vote)
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = C::Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.write(entries)?;
        flushed.io_completed(self.sync());
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        self.log().write(vec![Line::Truncated(last.map_or(0, |last| last.index + 1))])?;
        self.sync()
    }

    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.log().write(vec![Line::Purged(last)])?;
        self.sync()
    }
}
