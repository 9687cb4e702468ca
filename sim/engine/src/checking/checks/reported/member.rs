//! The term, the vote and the promises of one member of a group.
//!
//! A message may wait in a queue until its state is durable, or never be sent. So a broken promise only counts
//! once it has arrived, whichever happens first.

use std::collections::BTreeMap;

use wavetank_process::{
    raft_core::{EntryId, LogIndex, NodeId, Term},
    service::ReportedPromise,
};

use super::{
    COMMITTED_KEPT, Conclusions, PROMISE_KEPT, Property, SYNCED, TERM_KEPT, VOTE_KEPT,
    breach::{self, Loss, Subject},
    configuration::Configuration,
    log,
};
use crate::checking::{audit::DurableState, checks::Finding};

const RELIED_ON: &str = "is relied on";

/// When a server has changed some state. The default stands for state that needs no further sync.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Moment {
    /// The number of the server's next write, which is the first that can store the change.
    pub(crate) next_write: u64,
    pub(crate) next_sync: u64,
    pub(crate) event: u64,
    /// Whether an earlier process has made the change.
    pub(crate) is_recovered: bool,
}

#[derive(Clone)]
struct Promised {
    subject: Subject,
    /// The latest change that the promise rests on.
    change: Moment,
    /// The last acknowledged entry that no later leader has overwritten.
    entry: EntryId,
    has_arrived: bool,
    breach: Option<Breach>,
}

/// How a member has broken a promise.
#[derive(Clone)]
struct Breach {
    property: &'static Property,
    kind: Option<String>,
    symptom: Option<&'static str>,
    /// What the member does, such as `withdraws that vote`.
    words: String,
}

impl Breach {
    fn new(property: &'static Property, subject: Subject, loss: Loss, words: String) -> Self {
        Self { property, kind: Some(breach::kind(subject, loss)), symptom: None, words }
    }

    /// `usage` says how the promise has taken effect, such as `arrives at n2`.
    fn finding(&self, server: NodeId, promise: &ReportedPromise, usage: &str) -> Finding {
        let indexes = Some(promise.holds).filter(|index| LogIndex(0) < *index);
        let message = format!("{server}'s {} {usage}, but {server} {}", describe(promise), self.words);
        let finding = Finding::violated(message).with_cause(|broken| {
            broken.kind.clone_from(&self.kind);
            broken.symptom = self.symptom.map(str::to_owned);
        });
        finding.with([server]).in_terms([promise.term]).at(indexes)
    }
}

#[derive(Clone)]
pub(super) struct Member {
    pub(super) server: NodeId,
    pub(super) id: String,
    pub(super) in_memory: bool,
    pub(super) is_running: bool,
    pub(super) is_deleted: bool,
    pub(super) term: Term,
    pub(super) vote: String,
    term_changed: Moment,
    vote_changed: Moment,
    /// When it got each entry, and the last entry of each snapshot that it has received.
    stored: BTreeMap<LogIndex, Moment>,
    /// When it first got each of these. After a restart, it may have an entry from before a removal.
    first_stored: BTreeMap<EntryId, Moment>,
    /// The last entry of a snapshot that it is writing, and when that began.
    pub(super) begun_snapshot: Option<(EntryId, Moment)>,
    pub(super) configuration: Configuration,
    /// Whether a power loss has ended its process. After a mere crash, its unsynced writes are still in the page
    /// cache, so the next process must sync them before it relies on them.
    pub(super) has_lost_power: bool,
    promises: BTreeMap<ReportedPromise, Promised>,
    /// Whether it has made promises that were forgotten on purpose.
    pub(super) has_past: bool,
}

fn describe(promise: &ReportedPromise) -> String {
    let ReportedPromise { term, vote, holds } = promise;
    match holds {
        LogIndex(1..) => format!("acknowledgement of index {holds} in {term}"),
        _ if !vote.is_empty() => format!("vote in {term}"),
        _ => format!("term {}", term.0),
    }
}

/// Says what a member has failed to do since a change in this event.
fn missing_sync(loss: Loss, event: u64) -> String {
    match loss {
        Loss::OtherFileSynced => format!(
            "has made no write durable since it made that change, in event {event}. Its syncs \
             covered only other files, or earlier writes"
        ),
        Loss::RenameNotSynced => {
            format!(
                "has not synced the folder after it renamed the file with that change, from event {event}"
            )
        }
        Loss::RecoveredNotSynced => format!(
            "has only read that change from the page cache. An earlier process made it in event \
             {event}, and no sync has made it durable. Sync the files after opening them"
        ),
        _ => format!("has not begun and completed any sync since it made that change, in event {event}"),
    }
}

impl Promised {
    /// Returns a violation if the promise has arrived. Otherwise its arrival will be one.
    fn break_by(&mut self, breach: Breach, server: NodeId, promise: &ReportedPromise) -> Option<Finding> {
        let finding = self.has_arrived.then(|| breach.finding(server, promise, RELIED_ON));
        self.breach = Some(breach);
        finding
    }
}

impl Member {
    pub(super) fn new(server: NodeId, id: &str, in_memory: bool, term: Term, vote: &str) -> Self {
        Self {
            server,
            id: id.to_owned(),
            in_memory,
            is_running: true,
            is_deleted: false,
            term,
            vote: vote.to_owned(),
            term_changed: Moment::default(),
            vote_changed: Moment::default(),
            stored: BTreeMap::new(),
            first_stored: BTreeMap::new(),
            begun_snapshot: None,
            configuration: Configuration::default(),
            has_lost_power: false,
            promises: BTreeMap::new(),
            has_past: false,
        }
    }

    /// Whether it lacks the term or the vote that it had before its restart.
    pub(super) fn has_less_than(&self, before: &Self) -> bool {
        self.forgets(before.term, &before.vote)
    }

    fn forgets(&self, term: Term, vote: &str) -> bool {
        self.term < term || self.term == term && !vote.is_empty() && self.vote != vote
    }

    /// Takes over the promises from before a restart, and checks that it has kept them.
    pub(super) fn inherit(&mut self, before: Self, log: &DurableState) -> Finding {
        if !before.has_lost_power {
            self.inherit_changes(&before, log);
        }
        let symptom = if before.has_lost_power { "after-power-loss" } else { "after-restart" };
        let mut promises = before.promises;
        let mut finding = Finding::Unconcerned;
        for (promise, promised) in promises.iter_mut().filter(|(_, promised)| promised.breach.is_none()) {
            promised.change = self.latest_change(promise, promised.entry.index);
            let (lost, words) = if self.term < promise.term {
                (Subject::Term, format!("restarts in {}", self.term))
            } else if self.forgets(promise.term, &promise.vote) {
                (Subject::Vote, "restarts without that vote".to_owned())
            } else if !log::has(log, promised.entry) {
                let index = promised.entry.index;
                (
                    promised.subject,
                    format!("restarts without its entry {index}. Its log ends at {}", log.last()),
                )
            } else {
                if promised.has_arrived && finding == Finding::Unconcerned {
                    finding = Finding::Holds;
                }
                continue;
            };
            let breach =
                Breach { symptom: Some(symptom), ..Breach::new(PROMISE_KEPT, lost, Loss::Lost, words) };
            finding = promised.break_by(breach, self.server, promise).unwrap_or(finding);
        }
        self.promises = promises;
        finding
    }

    /// What it has recovered after a kill may only be in the page cache, so it is no more durable than before.
    fn inherit_changes(&mut self, before: &Self, log: &DurableState) {
        let recovered = |moment: Moment| Moment { is_recovered: true, ..moment };
        if self.term == before.term {
            self.term_changed = recovered(before.term_changed);
        }
        if (self.term, &self.vote) == (before.term, &before.vote) {
            self.vote_changed = recovered(before.vote_changed);
        }
        for (entry, moment) in before.first_stored.iter().filter(|(entry, _)| log.contains(**entry)) {
            self.note_stored(*entry, recovered(*moment));
        }
    }

    pub(super) fn change_state(
        &mut self,
        term: Term,
        vote: &str,
        now: Moment,
        conclusions: &mut Conclusions,
    ) {
        if term < self.term {
            let message = format!("{}'s term falls from {} to {term}", self.server, self.term);
            conclusions.add(TERM_KEPT, Finding::violated(message).in_terms([self.term, term]));
        } else if self.term < term {
            conclusions.add(TERM_KEPT, Finding::Holds);
        } else if self.vote != vote && !self.vote.is_empty() {
            let (loss, words) = match vote {
                "" => (Loss::Withdrawn, "withdraws that vote"),
                _ => (Loss::Changed, "votes for another candidate"),
            };
            let breach = Breach::new(VOTE_KEPT, Subject::Vote, loss, words.to_owned());
            let votes = self
                .promises
                .iter_mut()
                .filter(|(promise, _)| promise.term == term && promise.vote == self.vote);
            for (promise, promised) in votes {
                let finding = promised.break_by(breach.clone(), self.server, promise);
                conclusions.add(VOTE_KEPT, finding.unwrap_or(Finding::Unconcerned));
            }
        }
        if (self.term, &*self.vote) != (term, vote) {
            self.vote_changed = now;
            vote.clone_into(&mut self.vote);
        }
        if self.term != term {
            (self.term, self.term_changed) = (term, now);
        }
    }

    pub(super) fn note_stored(&mut self, entry: EntryId, now: Moment) {
        self.stored.insert(entry.index, now);
        self.first_stored.entry(entry).or_insert(now);
    }

    /// Its log now ends with `last`.
    pub(super) fn note_removal(&mut self, last: EntryId) {
        self.stored.split_off(&last.index.next());
        for promised in self.promises.values_mut().filter(|promised| last.index < promised.entry.index) {
            promised.entry = last;
        }
    }

    /// It removes a committed entry, which breaks the acknowledgements that cover it.
    pub(super) fn lose_committed(&mut self, entry: EntryId) -> Finding {
        let words = format!("removes the committed entry {entry}");
        // This rule can only be broken in one way.
        let breach = Breach { property: COMMITTED_KEPT, kind: None, symptom: None, words };
        let covering = self.promises.iter_mut().filter(|(_, promised)| entry.index <= promised.entry.index);
        let findings = covering.filter_map(|(promise, it)| it.break_by(breach.clone(), self.server, promise));
        findings.fold(Finding::Holds, |_, finding| finding.at([entry.index]))
    }

    /// Returns the latest change that a promise rests on, if it covers the entries up to `holds`.
    fn latest_change(&self, promise: &ReportedPromise, holds: LogIndex) -> Moment {
        let is_current = promise.term == self.term;
        let changes = [
            is_current.then_some(self.term_changed),
            (is_current && !promise.vote.is_empty()).then_some(self.vote_changed),
            self.stored.range(..=holds).next_back().map(|(_, moment)| *moment),
        ];
        changes.into_iter().flatten().max().unwrap_or_default()
    }

    pub(super) fn promise(&mut self, promise: &ReportedPromise, log: &DurableState) {
        // The term of a compacted entry is not known.
        let entry = EntryId { index: promise.holds, term: log.term_at(promise.holds).unwrap_or_default() };
        let breach = if self.forgets(promise.term, &promise.vote) {
            Some(format!("has not reported that term or vote. It is in {}", self.term))
        } else {
            (log.last().index < promise.holds).then(|| format!("had entries only up to {}", log.last()))
        };
        let is_kept = |earlier: &Promised| earlier.breach.is_none() && earlier.entry.index == entry.index;
        // A repetition adds nothing, and must not hide that the first one has arrived.
        if !self.promises.get(promise).is_some_and(is_kept) {
            let subject = Subject::of(promise, log);
            let change = self.latest_change(promise, promise.holds);
            let breach = breach.map(|words| Breach::new(SYNCED, subject, Loss::NotReported, words));
            self.promises
                .insert(promise.clone(), Promised { subject, change, entry, has_arrived: false, breach });
        }
    }

    /// Checks a promise that arrives now. `lack` returns why a change on a server cannot be durable.
    pub(super) fn check_arrival(
        &mut self,
        promise: &ReportedPromise,
        receiver: NodeId,
        lack: &dyn Fn(NodeId, Moment) -> Option<Loss>,
        conclusions: &mut Conclusions,
    ) {
        let Some(promised) = self.promises.get_mut(promise) else {
            conclusions.has_unknown_promise = !self.has_past && !self.is_deleted;
            return;
        };
        if std::mem::replace(&mut promised.has_arrived, true) {
            return;
        }
        let (server, change) = (self.server, promised.change);
        let usage = if receiver == server { RELIED_ON.to_owned() } else { format!("arrives at {receiver}") };
        if !self.in_memory && !self.is_deleted {
            let needs_sync = 0 < change.next_write;
            let violated = |loss| {
                Breach::new(SYNCED, promised.subject, loss, missing_sync(loss, change.event))
                    .finding(server, promise, &usage)
            };
            let loss = needs_sync.then(|| lack(server, change)).flatten();
            conclusions.add(SYNCED, loss.map_or(Finding::Holds, violated));
        }
        if let Some(breach) = &promised.breach {
            conclusions.add(breach.property, breach.finding(server, promise, &usage));
        } else if !promise.vote.is_empty() {
            conclusions.add(VOTE_KEPT, Finding::Holds);
        }
    }
}
