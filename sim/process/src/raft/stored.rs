//! A copy of what a Raft has stored, which turns each change of it into a write.
//!
//! The cost of a comparison does not depend on the length of the log. It starts at the commit index, and
//! reads one earlier entry in turn. It reads all of them after a difference, and in a new term.

use bytes::Bytes;
use raft_types::{Configuration, EntryId, HardState, LogIndex, LogSlice, Payload, Term};

use super::{
    members::{Change, Members, server},
    snapshot,
    state::{Content, Entry, State},
};
use crate::{
    abort::Abort,
    adapter::{Boot, Persist, Recovered},
    members::Configurations,
};

/// The context of a change that the Raft has shown as a [`Content::Change`].
const SHOWN_AS_CHANGE: &[u8] = b"change";

#[derive(Clone, Debug)]
pub(super) struct Stored {
    hard_state: HardState,
    /// The last entry that the stored snapshot covers.
    base: EntryId,
    entries: Vec<raft_types::Entry>,
    configurations: Configurations,
    /// How many comparisons there have been, which selects the earlier entry for the next.
    turns: u64,
}

/// What a server knows when its storage is compared.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    pub(super) commit: u64,
    /// The last index that was passed to the state machine.
    pub(super) applied: u64,
    /// The last index that a snapshot of wavetank covers. Its log may no longer have these entries.
    pub(super) compacted: u64,
}

/// A change of the storage.
#[derive(Debug)]
pub(super) struct Difference {
    pub(super) write: Persist,
    /// The state machine of the snapshot that the write installs.
    pub(super) snapshot: Option<Bytes>,
}

impl Stored {
    pub(super) fn recover(boot: &Boot, recovered: &Recovered) -> Result<Self, String> {
        let base = recovered.snapshot.as_ref().map_or(EntryId::ORIGIN, |snapshot| snapshot.meta.last);
        let uncovered = recovered.log.iter().filter(|(id, _)| base.index < id.index);
        Ok(Self {
            hard_state: recovered.hard_state,
            base,
            entries: uncovered.map(|(_, entry)| entry.clone()).collect(),
            configurations: Configurations::recover(boot, recovered)?,
            turns: 0,
        })
    }

    pub(super) fn base(&self) -> EntryId {
        self.base
    }

    pub(super) fn last_index(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    pub(super) fn configurations(&self) -> &Configurations {
        &self.configurations
    }

    /// The entries in the form in which the Raft has shown them.
    pub(super) fn shown_entries(&self) -> Vec<Entry<'static>> {
        let shown = |(index, entry): (u64, &raft_types::Entry)| {
            let content = match &entry.payload {
                Payload::Noop => Content::Noop,
                Payload::Command(command) => Content::Command(command.to_vec().into()),
                Payload::ConfChange(change) => {
                    let step = change.changes.first().filter(|_| change.context == SHOWN_AS_CHANGE);
                    let whole = || Content::Members(Members::of(self.configurations.at(index)));
                    step.copied().and_then(Change::of).map_or_else(whole, Content::Change)
                }
            };
            Entry { term: entry.term.0, content }
        };
        (self.base.index.0 + 1..).zip(&self.entries).map(shown).collect()
    }

    /// Catches up with the Raft's storage, and returns what has changed.
    pub(super) fn update(&mut self, now: &State<'_>, progress: Progress) -> Option<Difference> {
        let hard_state = HardState::recovered(Term(now.term), now.vote.map(server));
        let is_new_term = hard_state.term() != self.hard_state.term();
        let hard_state = (hard_state != self.hard_state).then_some(hard_state);
        self.hard_state = hard_state.unwrap_or(self.hard_state);

        let installed = (now.base() != self.base).then(|| self.follow_snapshot(now, progress)).flatten();
        self.turns += 1;
        let kept = self.last_unchanged(now, if is_new_term { 0 } else { progress.commit });
        let has_new_log = kept < self.last_index().max(now.last_index());
        if has_new_log && kept < progress.compacted {
            Abort::committed_removed(LogIndex(kept + 1), LogIndex(progress.applied)).raise();
        }
        let entries = has_new_log.then(|| self.replace_after(kept, now, progress.commit));
        if hard_state.is_none() && installed.is_none() && entries.is_none() {
            return None;
        }
        let (meta, snapshot) = installed.map(|snapshot| (snapshot.meta, snapshot.bytes)).unzip();
        let commit = LogIndex(progress.commit.min(self.last_index()));
        Some(Difference { write: Persist { hard_state, commit, snapshot: meta, entries }, snapshot })
    }

    /// Returns the Raft's new snapshot if the state machine needs it. Otherwise the Raft has only compacted
    /// its log.
    #[cold]
    fn follow_snapshot(&mut self, now: &State<'_>, progress: Progress) -> Option<crate::StoredSnapshot> {
        let last = now.base();
        let Some(shown) = now.snapshot.as_ref().filter(|_| self.base.index <= last.index) else {
            Abort::stale_snapshot(last, LogIndex(progress.applied)).raise();
        };
        let snapshot = snapshot::unpack(shown);
        let is_compaction = last.index.0 <= progress.applied.min(self.last_index());
        let covered =
            if is_compaction { (last.index.0 - self.base.index.0) as usize } else { self.entries.len() };
        self.entries.drain(..covered);
        self.base = last;
        if is_compaction {
            return None;
        }
        self.configurations.install(&snapshot.meta);
        Some(snapshot)
    }

    /// The index up to which the log is as it was. The search starts at `trusted`.
    fn last_unchanged(&self, now: &State<'_>, trusted: u64) -> u64 {
        let (base, end) = (self.base.index.0, self.last_index().min(now.last_index()));
        let is_unchanged = |index: u64| now.entry(index).is_some_and(|entry| self.has(index, &entry));
        let trusted = trusted.clamp(base, end);
        let is_sound = || is_unchanged(trusted) && is_unchanged(base + 1 + self.turns % (trusted - base));
        let start = if base < trusted && is_sound() { trusted } else { base };
        (start + 1..=end).find(|index| !is_unchanged(*index)).map_or(end, |changed| changed - 1)
    }

    /// Whether the storage has an entry of this term at this index.
    pub(super) fn holds(&self, id: EntryId) -> bool {
        let Some(position) = id.index.0.checked_sub(self.base.index.0 + 1) else { return false };
        self.entries.get(position as usize).is_some_and(|entry| entry.term == id.term)
    }

    fn has(&self, index: u64, shown: &Entry<'_>) -> bool {
        let entry = &self.entries[(index - self.base.index.0 - 1) as usize];
        let has_content = match (&shown.content, &entry.payload) {
            (Content::Noop, payload) => *payload == Payload::Noop,
            (Content::Command(shown), Payload::Command(command)) => **shown == **command,
            (Content::Command(_), _) | (_, Payload::Command(_)) => false,
            (content, _) => {
                let after = configuration_after(self.configurations.at(index - 1), content);
                after.as_ref() == Some(self.configurations.at(index))
            }
        };
        has_content && entry.term.0 == shown.term
    }

    fn replace_after(&mut self, kept: u64, now: &State<'_>, commit: u64) -> LogSlice {
        let slice = convert(now, kept, commit, &mut self.configurations);
        self.entries.truncate((kept - self.base.index.0) as usize);
        self.entries.extend_from_slice(slice.entries());
        slice
    }

    /// Converts the entries of a log in memory that follow `index`.
    pub(super) fn in_memory(&self, state: &State<'_>, index: u64) -> LogSlice {
        let prev = index.clamp(state.base().index.0, state.last_index());
        convert(state, prev, u64::MAX, &mut self.configurations.clone())
    }
}

/// The configuration after an entry, or `None` if it is no membership entry.
fn configuration_after(before: &Configuration, content: &Content<'_>) -> Option<Configuration> {
    match content {
        Content::Noop | Content::Command(_) => None,
        Content::Members(members) => Some(members.configuration()),
        Content::Change(change) => Some(Members::of(before).after(*change).configuration()),
    }
}

/// Converts the entries after `prev`, and notes their configurations.
fn convert(state: &State<'_>, prev: u64, commit: u64, configurations: &mut Configurations) -> LogSlice {
    configurations.write(prev, []);
    let mut entries = Vec::with_capacity((state.last_index() - prev) as usize);
    while let index = prev + 1 + entries.len() as u64
        && let Some(Entry { term, content }) = state.entry(index)
    {
        let payload = match (configuration_after(configurations.latest(), &content), content) {
            (_, Content::Command(command)) => Payload::Command(command.into_owned().into()),
            (None, _) => Payload::Noop,
            (Some(configuration), content) => {
                configurations.write(index - 1, [(index, configuration)]);
                let mut payload = configurations.payload_with_commit(index, commit);
                if let (Payload::ConfChange(change), Content::Change(_)) = (&mut payload, content) {
                    change.context = Bytes::from_static(SHOWN_AS_CHANGE);
                }
                payload
            }
        };
        entries.push(raft_types::Entry { term: Term(term), payload });
    }
    LogSlice::of_log(state.id(prev), entries.into_iter())
}
