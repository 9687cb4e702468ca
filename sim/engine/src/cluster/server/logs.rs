//! Adds the new entries to the trace whenever a server's log changes.

use std::mem;

use wavetank_process::{
    Role, branches,
    raft_core::{Entry, EntryId, LogIndex, LogSlice, Payload},
    request_in,
};

use super::{SimulatedServer, panics};
use crate::{
    checking::audit::{AuditEntry, DurableState},
    cluster::{
        backdrop::Detail,
        event::{EntryWords, What},
        implementation::Implementation,
        world::World,
    },
};

/// The logs of a server as far as the trace has shown them.
#[derive(Clone, Debug, Default)]
pub(super) struct TracedLogs {
    memory: TracedLog,
    disk: TracedLog,
    /// The index of the last compacted entry in memory, according to events and annotations.
    compacted_to: LogIndex,
    /// Whether the server has taken or installed a snapshot, which its disk may not have yet.
    has_snapshot: bool,
}

impl TracedLogs {
    pub(super) fn note_branch(&mut self, branch: &str) {
        self.has_snapshot |= matches!(branch, branches::TAKEN | branches::INSTALLED);
    }
}

#[derive(Clone, Debug, Default)]
struct TracedLog {
    /// The entry before the first one of the log.
    base: EntryId,
    entries: Vec<AuditEntry>,
}

/// How many of the last known entries are compared with the log as it is now. If none of them is
/// the same, more are compared. Otherwise all entries before them count as unchanged, so the cost
/// of a change does not grow with the log. The price is that a change can be missed: if a broken
/// Raft replaces only an early entry of a longer log, the trace does not show it.
const COMPARED: u64 = 64;

impl TracedLog {
    fn last_index(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    /// The entries after an index that is not before the base.
    fn behind(&self, index: u64) -> &[AuditEntry] {
        let count = usize::try_from(index - self.base.index.0).unwrap_or(usize::MAX);
        self.entries.get(count..).unwrap_or_default()
    }

    /// Updates this to the present log. `behind` returns the entry before the first one of the log,
    /// and the entries after an index, or all if the log begins later. Returns the last unchanged
    /// index, or `None` if nothing has changed.
    fn update(&mut self, behind: impl Fn(LogIndex) -> (EntryId, Vec<AuditEntry>)) -> Option<LogIndex> {
        let mut compared = COMPARED;
        loop {
            let from = self.last_index().saturating_sub(compared);
            let (base, new) = behind(LogIndex(from));
            // If the log now begins earlier than before, all its entries count as new.
            let is_older = base.index < self.base.index;
            let from = if is_older { base.index.0 } else { from.max(base.index.0) };
            let (old, new) = match is_older {
                true => (&[][..], behind(base.index).1),
                false => (self.behind(from), new),
            };
            let same = old.iter().zip(&new).take_while(|(old, new)| old == new).count();
            if same == 0 && base.index.0 < from {
                compared = compared.saturating_mul(4);
                continue;
            }
            let is_same = self.base == base && same == old.len() && same == new.len();
            if is_older {
                self.entries.clear();
            } else {
                let kept = usize::try_from(from - self.base.index.0).map_or(usize::MAX, |kept| kept + same);
                self.entries.truncate(kept);
                let passed = usize::try_from(base.index.0 - self.base.index.0).unwrap_or(usize::MAX);
                self.entries.drain(..passed.min(self.entries.len()));
            }
            self.base = base;
            self.entries.extend(&new[same..]);
            return (!is_same).then(|| LogIndex(from + same as u64));
        }
    }

    /// Updates this to a log on a disk, up to an entry. Returns the changes, or `None` if there are
    /// none.
    fn read(&mut self, log: &DurableState, last: LogIndex) -> Option<News> {
        let base = log.base;
        let place = |index: LogIndex| {
            let count = usize::try_from(index.0.saturating_sub(base.index.0)).unwrap_or(usize::MAX);
            count.min(log.log.len())
        };
        let behind = |index: LogIndex| log.log.get(place(index)..place(last)).unwrap_or_default();
        let kept = self.update(|index| (base, behind(index).to_vec()))?;
        let words = |entry: &AuditEntry| EntryWords { term: entry.term, words: String::new(), request: None };
        Some(News { base, kept, entries: behind(kept).iter().map(words).collect() })
    }
}

impl SimulatedServer {
    /// Adds the changes of the log in the process's memory to the trace, when its last entry has
    /// changed. `recovered` says that the process has just started.
    pub(super) fn trace_log(&mut self, world: &mut World, last: EntryId, recovered: bool) {
        let mut traced =
            if recovered { TracedLog::default() } else { mem::take(&mut self.traced_logs.memory) };
        self.trace_log_since(&mut traced, world, last, recovered);
        self.traced_logs.compacted_to = traced.base.index;
        self.traced_logs.memory = traced;
    }

    /// Annotates the current event if the log in memory begins later than before, but still ends with
    /// `last`. An event of its own would make each stored JSON trace differ from a replay of its run.
    #[cold]
    pub(super) fn trace_compaction(&mut self, world: &mut World, last: EntryId) {
        // An adapter may copy its whole log for each reading, and a log without snapshots can be long.
        let is_whole = |log: &DurableState| log.snapshot.is_none() && log.base == EntryId::ORIGIN;
        if !self.traced_logs.has_snapshot && world.observed[self.id].written().is_some_and(is_whole) {
            return;
        }
        // A run without a trace does not read the log here, so a panic must not end this one.
        let shown = self.inspect(|process| panics::catch(|| process.log_behind(last.index)).ok()?);
        let written_base = || world.observed[self.id].written().map(|written| written.base);
        let Some(base) = shown.map(|(base, _)| base).or_else(written_base) else { return };
        // The written log may already begin with a snapshot that the process has yet to install.
        if self.traced_logs.compacted_to < base.index && base.index <= last.index {
            self.traced_logs.compacted_to = base.index;
            world.annotate(Detail::Compacted { server: self.id, base });
        }
    }

    /// The same for the last event of a run, after which nothing has to be remembered.
    pub(super) fn trace_last_log(&self, world: &mut World, last: EntryId) {
        self.trace_log_since(&mut self.traced_logs.memory.clone(), world, last, false);
    }

    fn trace_log_since(&self, traced: &mut TracedLog, world: &mut World, last: EntryId, recovered: bool) {
        let end = traced.last_index();
        let observed = &world.observed[self.id];
        // If an implementation does not show its log, the log that it has written is used. Entries
        // there after `last` are about to be overwritten.
        let shows_log = self.inspect(|process| process.log_behind(last.index)).is_some();
        let news = match observed.written().filter(|_| !shows_log) {
            Some(written) => traced.read(written, last.index),
            None => self.shown_news(traced, last),
        };
        let Some(News { base, kept, entries }) = news else { return };
        let leads = observed.observation.is_some_and(|now| now.role == Role::Leader);
        // A broken leader may replace entries instead. A check reports this.
        let is_own = leads && !recovered && end <= kept.0 && !entries.is_empty();
        if is_own {
            self.trace_commands(world, kept);
        }
        world.note(None, || What::Entries { server: self.id, durable: false, base, kept, entries, is_own });
    }

    /// Adds the commands after this index to the backdrop of the trace.
    fn trace_commands(&self, world: &mut World, kept: LogIndex) {
        let Some((_, appended)) = self.inspect(|process| process.log_behind(kept)) else { return };
        let Some(backdrop) = world.journal.backdrop() else { return };
        for (id, entry) in appended.iter() {
            // Some adapters show only a placeholder for each command, which has no description.
            if let Payload::Command(command) = &entry.payload
                && !panics::rendered(|| self.software.program().render_command(command)).is_empty()
            {
                backdrop.commands.insert(id, command.clone());
            }
        }
    }

    /// Updates `traced` to the log that the process shows, and returns the changes.
    fn shown_news(&self, traced: &mut TracedLog, last: EntryId) -> Option<News> {
        // If the log cannot be seen at all, only its end is known.
        let behind = |index| {
            let shown = self.inspect(|process| process.log_behind(index));
            shown.unwrap_or_else(|| (last, LogSlice::empty(last)))
        };
        let kept = traced.update(|index| {
            let (base, rest) = behind(index);
            (base, rest.entries().iter().map(AuditEntry::from).collect())
        })?;
        let (base, new) = behind(kept);
        let entries = new.entries().iter().map(|entry| entry_words(self.software.program(), entry)).collect();
        Some(News { base, kept, entries })
    }

    /// Adds the changes of the durable log to the trace.
    pub(super) fn trace_durable_log(&mut self, world: &mut World) {
        if let Some(log) = world.observed[self.id].durable().filter(|_| world.journal.keeps_trace())
            && let Some(News { base, kept, entries }) = self.traced_logs.disk.read(log, log.last().index)
        {
            world.note(None, || What::Entries {
                server: self.id,
                durable: true,
                base,
                kept,
                entries,
                is_own: false,
            });
        }
    }
}

/// The changes of a log.
struct News {
    base: EntryId,
    kept: LogIndex,
    entries: Vec<EntryWords>,
}

fn entry_words(program: &dyn Implementation, Entry { term, payload }: &Entry) -> EntryWords {
    let words = match payload {
        Payload::Noop => "no-op".to_owned(),
        Payload::Command(command) => match panics::rendered(|| program.render_command(command)) {
            words if words.is_empty() => words,
            words => format!("\"{words}\""),
        },
        Payload::ConfChange(change) => change.to_string(),
    };
    // Some adapters show only a placeholder for each command, which has no description.
    let request = match payload {
        Payload::Command(command) if !words.is_empty() => request_in(command).map(|(id, _)| id),
        _ => None,
    };
    EntryWords { term: *term, words, request }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::Term;

    use super::*;

    fn log(terms: &[u64]) -> Vec<AuditEntry> {
        terms.iter().map(|term| AuditEntry { term: Term(*term), digest: 0 }).collect()
    }

    /// Updates the known log by the whole present one, and returns the last unchanged index.
    fn update(traced: &mut TracedLog, base: EntryId, log: &[AuditEntry]) -> Option<LogIndex> {
        traced.update(|index| {
            let count = index.0.saturating_sub(base.index.0) as usize;
            (base, log.get(count..).unwrap_or_default().to_vec())
        })
    }

    #[test]
    fn only_new_entries_are_reported() {
        let (origin, first) = (EntryId::ORIGIN, EntryId { term: Term(1), index: LogIndex(1) });
        let mut traced = TracedLog::default();
        let mut update = |base, terms: &[u64]| update(&mut traced, base, &log(terms));
        assert_eq!(update(origin, &[]), None);
        assert_eq!(update(origin, &[1, 1]), Some(LogIndex(0)));
        assert_eq!(update(origin, &[1, 1]), None);
        assert_eq!(update(origin, &[1, 2, 2]), Some(LogIndex(1)), "an entry was replaced");
        assert_eq!(update(origin, &[1, 2]), Some(LogIndex(2)), "one was cut off");
        assert_eq!(update(first, &[2, 2]), Some(LogIndex(2)), "one was compacted, one is new");
        assert_eq!(update(origin, &[1, 2, 2]), Some(LogIndex(0)), "it reaches back further");
    }

    /// The cost of a change does not grow with the log.
    #[test]
    fn only_the_end_of_a_long_log_is_compared() {
        let mut traced = TracedLog::default();
        let mut terms = vec![1; 10_000];
        update(&mut traced, EntryId::ORIGIN, &log(&terms));
        terms.push(1);
        let kept = traced.update(|LogIndex(index)| {
            assert!(terms.len() as u64 <= index + 1 + COMPARED, "it looks at all behind {index}");
            (EntryId::ORIGIN, log(&terms[index as usize..]))
        });
        assert_eq!((kept, traced.entries.len()), (Some(LogIndex(10_000)), 10_001));
    }

    /// A change far back in a log is shown as if the whole log were compared.
    #[test]
    fn changes_far_back_in_long_logs_are_reported() {
        let mut traced = TracedLog::default();
        let (mut base, mut terms) = (EntryId::ORIGIN, vec![1; 1_000]);
        assert_eq!(update(&mut traced, base, &log(&terms)), Some(LogIndex(0)));
        for (term, kept, added) in [(2, 990, 30), (3, 900, 400), (4, 10, 2_000), (5, 0, 500), (6, 400, 0)] {
            terms.truncate(kept);
            terms.resize(kept + added, term);
            assert_eq!(update(&mut traced, base, &log(&terms)), Some(LogIndex(kept as u64)), "term {term}");
            assert_eq!(traced.entries, log(&terms));
        }
        base = EntryId { term: Term(5), index: LogIndex(300) };
        assert_eq!(update(&mut traced, base, &log(&terms[300..])), Some(LogIndex(400)), "it was compacted");
        assert_eq!((traced.base, &traced.entries), (base, &log(&terms[300..])));
        base.index = LogIndex(700);
        assert_eq!(update(&mut traced, base, &log(&[7])), Some(LogIndex(700)), "a snapshot took its place");
        assert_eq!(traced.entries, log(&[7]));
    }
}
