//! The persistent state. A server has one copy in memory, and saves each change to another.

use std::rc::Rc;

use wavetank_process::raft::{Content, Entry, Log, Members, Snapshot, State};

use super::message::Image;

#[derive(Clone, Debug)]
pub(super) struct Persistent {
    pub(super) term: u64,
    pub(super) vote: Option<u64>,
    /// Without a snapshot, this ends at index 0 and has the founders.
    pub(super) image: Rc<Image>,
    pub(super) log: Vec<Entry<'static>>,
}

impl Persistent {
    pub(super) fn base(&self) -> u64 {
        self.image.snapshot.index
    }

    pub(super) fn last_index(&self) -> u64 {
        self.base() + self.log.len() as u64
    }

    pub(super) fn last(&self) -> (u64, u64) {
        (self.log.last().map_or(self.image.snapshot.term, |entry| entry.term), self.last_index())
    }

    /// The entries after an index that is not compacted.
    pub(super) fn after(&self, index: u64) -> &[Entry<'static>] {
        self.log.get((index - self.base()) as usize..).unwrap_or_default()
    }

    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        match index.checked_sub(self.base())? {
            0 => Some(self.image.snapshot.term),
            offset => self.log.get(offset as usize - 1).map(|entry| entry.term),
        }
    }

    pub(super) fn replace_after(&mut self, index: u64, entries: &[Entry<'static>]) {
        self.log.truncate(index.saturating_sub(self.base()) as usize);
        self.log.extend_from_slice(entries);
    }

    /// Puts a snapshot before the log. The entries after it stay if they follow it.
    pub(super) fn install(&mut self, image: Rc<Image>) {
        let Snapshot { index, term, .. } = image.snapshot;
        self.log = if self.term_at(index) == Some(term) { self.after(index).to_vec() } else { Vec::new() };
        self.image = image;
    }

    /// Each configuration since the snapshot, with its index.
    pub(super) fn configurations(&self) -> Vec<(u64, Members)> {
        let mut all = vec![(self.base(), self.image.members.clone())];
        for (index, entry) in (self.base() + 1..).zip(&self.log) {
            match &entry.content {
                Content::Members(members) => all.push((index, members.clone())),
                Content::Change(change) => all.push((index, all[all.len() - 1].1.after(*change))),
                Content::Noop | Content::Command(_) => (),
            }
        }
        all
    }

    pub(super) fn shown(&self) -> State<'_> {
        let log = Log::of(&self.log, |entry| match &entry.content {
            Content::Command(command) => Entry::new(entry.term, Some(command)),
            _ => entry.clone(),
        });
        let Snapshot { index, term, data } = &self.image.snapshot;
        let snapshot = (0 < *index).then(|| Snapshot::new(*index, *term, data));
        State::new(self.term, self.vote, log).snapshot(snapshot)
    }
}
