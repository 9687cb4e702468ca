//! The test workload for Raft log stores: terms, votes and consecutive entries.
//!
//! Raft only issues certain sequences of writes, and a log store may rely on this. The workload
//! therefore generates the same writes as a real server: it votes in a later term, appends entries,
//! and occasionally replaces the last entries with those of a new leader.

use crate::{
    implementation::{Changes, Recorder},
    items::{Items, ReadError, describe},
    random::Random,
};

/// The contents of a Raft log store. Use this to write an [`Implementation`](crate::Implementation)
/// for the log store of any Raft library.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftLog {
    /// The current term.
    pub term: u64,
    /// The candidate that received this server's vote in the current term, if any.
    pub vote: Option<u64>,
    /// The term and payload of each entry, starting at index 1.
    pub entries: Vec<(u64, Vec<u8>)>,
    /// Whether newly generated entries have empty payloads.
    pub is_blank: bool,
}

/// How the names of items begin that are entries.
const ENTRY: &str = "entry ";

/// A single write to the log store. It must be durable before the server sends any message that
/// depends on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftWrite {
    /// The new term and vote, if they changed.
    pub vote: Option<(u64, Option<u64>)>,
    /// The index of the first new entry. Any existing entries at or after this index are replaced.
    pub first: u64,
    /// The new entries. If this is empty, the log is left unchanged.
    pub entries: Vec<(u64, Vec<u8>)>,
}

impl RaftLog {
    /// Creates an empty log that generates entries with empty payloads.
    pub fn blank() -> Self {
        Self { is_blank: true, ..Self::default() }
    }

    /// Generates the next random write, records it with the recorder, and passes it to `write`.
    ///
    /// The store may apply the write in several steps, provided that every intermediate state is a
    /// valid Raft log. It must first write the term and vote, then remove old entries starting from
    /// the last one, and finally append the new entries.
    ///
    /// # Errors
    /// Returns any error returned by `write`. After such an error, a Raft server halts and makes no
    /// further writes to its log store.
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

    /// Performs all the writes that the recorder requests, stopping at the first failure. `write`
    /// also receives the terms of the entries currently in the log.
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

    /// Validates the log and converts it into the items that
    /// [`Implementation::read`](crate::Implementation::read) returns.
    ///
    /// # Errors
    /// Returns an error if Raft could not have produced this log.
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
                let wrong = format!("{what} has term {term}, but follows an entry with term {previous}");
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
