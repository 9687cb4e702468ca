//! What a Raft writes to its log: terms, votes, and entries that follow one another.
//!
//! A Raft never writes just anything, and its log store may rely on that. So this writes what
//! servers do write: a vote in a later term, entries at the end, and now and then a new leader's
//! entries in place of the last ones.

use crate::{
    implementation::{Changes, Recorder},
    items::{Items, ReadError, describe},
    random::Random,
};

/// The content of a log store, as an [`Implementation`](crate::Implementation) needs it for any
/// Raft.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftLog {
    /// The current term.
    pub term: u64,
    /// Who got the vote in it.
    pub vote: Option<u64>,
    /// The term and the content of each entry. The first one has the index 1.
    pub entries: Vec<(u64, Vec<u8>)>,
    /// Whether new entries are empty.
    pub is_blank: bool,
}

/// How the names of items begin that are entries.
const ENTRY: &str = "entry ";

/// One write, which becomes durable before the server sends anything that rests on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftWrite {
    /// Term and vote, if they change.
    pub vote: Option<(u64, Option<u64>)>,
    /// The index of the first new entry. Everything from there on is replaced.
    pub first: u64,
    /// The new entries. If there are none, the log stays.
    pub entries: Vec<(u64, Vec<u8>)>,
}

impl RaftLog {
    /// An empty log, for entries without content.
    pub fn blank() -> Self {
        Self { is_blank: true, ..Self::default() }
    }

    /// Draws the next write, tells the recorder, and calls `write` with it.
    ///
    /// A store may make such a write step by step, if the log is one that a Raft can have written at
    /// each moment: first term and vote, then old entries are removed, the last one first, and then
    /// the new ones are added.
    ///
    /// # Errors
    /// That of `write`. A Raft halts then, and writes nothing more to its log store.
    pub fn write<E: std::fmt::Display>(
        &mut self,
        recorder: &Recorder,
        number: u64,
        write: impl FnOnce(&RaftWrite) -> Result<(), E>,
    ) -> Result<(), E> {
        let next = self.next(&mut recorder.random(number));
        let mut after = self.clone();
        after.apply(&next);
        let (old, new) = (self.items(), after.items());
        let is_entry = |name: &String| name.starts_with(ENTRY);
        let is_replaced =
            |(name, content): &(&String, &String)| is_entry(name) && new.get(*name) != Some(content);
        let removed = old.iter().filter(is_replaced).rev().map(|(name, _)| [(name.as_str(), None)]);
        let is_new = |(name, content): &(&String, &String)| old.get(*name) != Some(content);
        let added =
            new.iter().filter(is_new).map(|(name, content)| [(name.as_str(), Some(content.as_str()))]);
        let (mut steps, votes): (Vec<_>, Vec<_>) = added.partition(|[(name, _)]| name.starts_with(ENTRY));
        steps.splice(0..0, votes.into_iter().chain(removed));
        let parts: Vec<Changes<'_>> = steps.iter().map(|step| &step[..]).collect();
        recorder.write_in_parts(&format!("write {number}: {}", next.describe()), &parts, || write(&next))?;
        *self = after;
        Ok(())
    }

    /// Makes all writes that the recorder asks for, up to the first one that fails. `write` also
    /// gets the terms of the entries so far.
    pub fn write_all<E: std::fmt::Display>(
        &mut self,
        recorder: &Recorder,
        mut write: impl FnMut(&RaftWrite, &[u64]) -> Result<(), E>,
    ) {
        for number in recorder.numbers() {
            let terms = self.entries.iter().map(|(term, _)| *term).collect::<Vec<_>>();
            if self.write(recorder, *number, |next| write(next, &terms)).is_err() {
                return;
            }
        }
    }

    fn next(&self, random: &mut Random) -> RaftWrite {
        let last = self.entries.len() as u64;
        let entries = |term: u64, random: &mut Random| {
            let count = 1 + random.below(3);
            let entry = |_| {
                let length = match random.below(8) {
                    _ if self.is_blank => 0,
                    0 => 5_000,
                    _ => random.below(300),
                };
                (term, (0..length).map(|_| b'a' + random.below(26) as u8).collect())
            };
            (0..count).map(entry).collect::<Vec<_>>()
        };
        match random.below(4) {
            0 => RaftWrite {
                vote: Some((self.term + 1, Some(1 + random.below(3)))),
                first: last + 1,
                entries: Vec::new(),
            },
            // Another leader has won, and the last entries were never committed.
            1 if 0 < last => {
                let first = last - random.below(last.min(3));
                RaftWrite {
                    vote: Some((self.term + 1, None)),
                    first,
                    entries: entries(self.term + 1, random),
                }
            }
            _ => {
                let term = self.term.max(1);
                let vote = (self.term == 0).then_some((1, None));
                RaftWrite { vote, first: last + 1, entries: entries(term, random) }
            }
        }
    }

    fn apply(&mut self, write: &RaftWrite) {
        if let Some((term, vote)) = write.vote {
            (self.term, self.vote) = (term, vote);
        }
        if !write.entries.is_empty() {
            self.entries.truncate(write.first as usize - 1);
            self.entries.extend_from_slice(&write.entries);
        }
    }

    /// The log as items, for [`Implementation::read`](crate::Implementation::read).
    ///
    /// # Errors
    /// When no Raft can have written such a log.
    pub fn checked(&self) -> Result<Items, ReadError> {
        let terms = self.entries.iter().map(|(term, _)| *term).chain([self.term]);
        let mut previous = 0;
        for (term, index) in terms.zip(1..) {
            if term < previous {
                let what = if index <= self.entries.len() {
                    format!("entry {index}")
                } else {
                    "the vote".to_owned()
                };
                let wrong = format!("{what} has term {term}, after an entry of term {previous}");
                return Err(ReadError::Wrong(wrong));
            }
            previous = term;
        }
        Ok(self.items())
    }

    fn items(&self) -> Items {
        let mut items = Items::new();
        if 0 < self.term {
            let vote = self.vote.map_or("no vote".to_owned(), |vote| format!("vote for {vote}"));
            items.insert("term".to_owned(), format!("{}, {vote}", self.term));
        }
        for ((term, content), index) in self.entries.iter().zip(1..) {
            items.insert(format!("{ENTRY}{index:04}"), format!("term {term}, {}", describe(content)));
        }
        items
    }
}

impl RaftWrite {
    fn describe(&self) -> String {
        let vote = self.vote.map(|(term, vote)| match vote {
            Some(vote) => format!("term {term}, vote for {vote}"),
            None => format!("term {term}"),
        });
        let last = self.first + self.entries.len() as u64 - 1;
        let entries = (!self.entries.is_empty()).then(|| format!("entries {}..={last}", self.first));
        vote.into_iter().chain(entries).collect::<Vec<_>>().join(", ")
    }
}
