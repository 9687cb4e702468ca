//! Finds the events that created, changed or removed anything involved in a violation: its entries,
//! its terms, the client's request, and the state of its servers.
//!
//! The same rules are used for all checks. For a linearizability violation, all entries are
//! considered to be involved.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;
use wavetank_engine::{
    checking::{
        checks::{About, FailureCause, Violation},
        names,
    },
    cluster::{
        action::{Action, Effect},
        event::{Event, Message, What},
    },
    environment::network::Endpoint,
};
use wavetank_process::{
    Control, MessageKind, Observation, Role, branches,
    raft_core::{EntryId, LogIndex, NodeId},
};

use super::logs::{LogChange, LogChanges};

/// The distance of an event that creates something that the violation names.
const CREATES: usize = 0;

/// The same for one that changes or removes it.
const CHANGES: usize = 1;

/// The same for what else has happened to the servers, or to the cluster as a whole.
const BACKGROUND: usize = 3;

/// The positions of these events, each with its distance from the violation.
pub(super) fn events(
    violation: &Violation,
    trace: &[Event],
    changes: &LogChanges,
    early: &EarlyArrivals,
    of_others: &BTreeSet<usize>,
) -> BTreeMap<usize, usize> {
    let about = &violation.about;
    let mut topic = Topic {
        about,
        has_all_entries: matches!(violation.cause, FailureCause::Answer(_)),
        is_idle: violation.is_inaction(),
        committed: LogIndex(0),
        durable: LiteMap::new(),
    };
    let mut chosen = last_messages(violation, trace, of_others);
    // The entries may have been compacted into a snapshot.
    if !about.indexes.is_empty() {
        chosen.extend(last_snapshots(about, trace).map(|place| (place, CHANGES)));
    }
    // A wrong reply may leave in a later event than its request arrived, after a wait for the disk.
    if about.sent.is_some() {
        chosen.extend(last_exchange(about, trace).map(|place| (place, CREATES)));
    }
    // Without this line, a `deliver` step would look as if the server had processed the message.
    let last_early = early.iter().rfind(|(_, to)| is_named(about, **to));
    chosen.extend(last_early.map(|(place, _)| (*place, CHANGES)));
    let mut last_arrival = None;
    for (place, event) in trace.iter().enumerate() {
        if let What::Message(_) = event.what {
            last_arrival = Some(place);
        }
        let distance = match changes.get(&place) {
            Some(change) if is_ordered(change, place, trace) => topic.of_log(change).or(Some(CHANGES)),
            Some(change) => topic.of_log(change),
            None => topic.of_event(&event.what),
        };
        let Some(distance) = distance else { continue };
        chosen.insert(place, distance);
        // The message of the same event is the reason for the change.
        let arrival = last_arrival.filter(|arrival| trace[*arrival].event == event.event);
        if let Some(arrival) = arrival.filter(|_| distance < BACKGROUND) {
            let reason = chosen.entry(arrival).or_insert(usize::MAX);
            *reason = (distance + 1).min(*reason);
        }
    }
    chosen
}

/// Whether a leader appends entries because an operator has just asked for a membership change. The step does not
/// show whether it was accepted, and every later quorum depends on that.
fn is_ordered(change: &LogChange, place: usize, trace: &[Event]) -> bool {
    let mut same_event = trace[..place].iter().rev().take_while(|other| other.event == trace[place].event);
    let is_order = |event: &Event| {
        matches!(event.what, What::Done { action: Action::Order { control: Control::Change(_), .. }, .. })
    };
    change.is_own && same_event.any(is_order)
}

/// What a violation is about, while its trace is read.
struct Topic<'a> {
    about: &'a About,
    has_all_entries: bool,
    /// Whether the violation is that something does not happen.
    is_idle: bool,
    /// The highest commit index so far.
    committed: LogIndex,
    /// The last entry on each disk so far.
    durable: LiteMap<NodeId, EntryId>,
}

impl Topic<'_> {
    fn has(&self, server: NodeId) -> bool {
        self.about.servers.contains(&server)
    }

    /// Whether the violation names this server, or names none and so concerns all.
    fn concerns(&self, server: NodeId) -> bool {
        self.about.servers.is_empty() || self.has(server)
    }

    /// Whether one of the entries is after the first of these indexes, up to the second.
    fn has_entry_between(&self, after: LogIndex, last: LogIndex) -> bool {
        self.about.indexes.iter().any(|index| after < *index && *index <= last)
    }

    fn of_log(&self, change: &LogChange) -> Option<usize> {
        let touches = self.about.indexes.iter().any(|index| change.touches(*index));
        match change {
            LogChange { is_own: true, .. } if touches => Some(CREATES),
            LogChange { is_own: true, .. } if self.has_all_entries => Some(CHANGES),
            LogChange { server, .. } if !self.has(*server) => None,
            _ if touches => Some(CHANGES),
            LogChange { removed, .. } => (!removed.is_empty()).then_some(BACKGROUND),
        }
    }

    fn of_event(&mut self, what: &What) -> Option<usize> {
        match what {
            What::State { server, before: Some(before), now, .. } => {
                let of_commit = self.of_commit(*server, before, now);
                of_commit.into_iter().chain(self.of_election(*server, before, now)).min()
            }
            // A restart. The first start is in term 0.
            What::State { server, now, .. } => (self.has(*server) && 0 < now.term.0).then_some(CHANGES),
            What::Done { action, effect: Effect::Crashed(_) } => {
                action.servers().into_iter().any(|server| self.has(server)).then_some(BACKGROUND)
            }
            // The orders of a recovery phase are no steps, so only these lines show them.
            What::Done { action: Action::Order { .. }, .. } => self.is_idle.then_some(BACKGROUND),
            What::Members { server, .. } => self.has(*server).then_some(BACKGROUND),
            What::File { server, .. } if what.is_disk_failure() => self.concerns(*server).then_some(CHANGES),
            // A shrunk run has only those that its violation needs.
            What::Preempted { .. } => Some(CREATES),
            What::Halted { server, .. } => self.concerns(*server).then_some(CHANGES),
            What::Durable { server, last, .. } => {
                let before = self.durable.insert(*server, *last).unwrap_or_default();
                let has_lost = last.index < before.index;
                let has_gained = self.has_entry_between(before.index, last.index);
                let distance = if has_lost { CHANGES } else { BACKGROUND };
                (self.has(*server) && (has_lost || has_gained)).then_some(distance)
            }
            _ => None,
        }
    }

    fn of_commit(&mut self, server: NodeId, before: &Observation, now: &Observation) -> Option<usize> {
        let known = self.committed;
        self.committed = known.max(now.commit);
        if self.has_entry_between(known, now.commit) {
            Some(CREATES)
        } else if self.has(server) && self.has_entry_between(before.commit, now.commit) {
            Some(CHANGES)
        } else {
            (self.has_all_entries && known < now.commit).then_some(CHANGES)
        }
    }

    fn of_election(&self, server: NodeId, before: &Observation, now: &Observation) -> Option<usize> {
        if (before.role, before.term, before.vote) == (now.role, now.term, now.vote) {
            return None;
        }
        let changes_leadership = [before.role, now.role].contains(&Role::Leader);
        if !self.about.terms.contains(&now.term) {
            return changes_leadership.then_some(BACKGROUND);
        }
        let campaigns = now.role == Role::Candidate;
        // Where entries are concerned, the term only says when it happened.
        let distance = if self.about.indexes.is_empty() { CHANGES } else { BACKGROUND };
        (changes_leadership || campaigns || self.has(server)).then_some(distance)
    }
}

/// Whether this end of a message is one of the servers of a violation.
fn is_named(about: &About, end: Endpoint) -> bool {
    end.server().is_some_and(|server| about.servers.contains(&server))
}

/// The last snapshot that each server of a violation has taken, received and installed.
fn last_snapshots(about: &About, trace: &[Event]) -> impl Iterator<Item = usize> {
    let mut last = BTreeMap::new();
    for (place, event) in trace.iter().enumerate() {
        let (end, kind) = match &event.what {
            What::Reached { server, branch: kind @ (branches::TAKEN | branches::INSTALLED) } => {
                (Endpoint::from(*server), *kind)
            }
            What::Message(message @ Message { to, message: kind, .. })
                if message.known_kind().has_snapshot() =>
            {
                (*to, *kind)
            }
            _ => continue,
        };
        if is_named(about, end) {
            last.insert((end, kind), place);
        }
    }
    last.into_values()
}

/// The messages that arrived while their receiver was still starting: the receiver, by the position in
/// the trace. Most servers ignore such messages.
pub(super) type EarlyArrivals = BTreeMap<usize, Endpoint>;

pub(super) fn early_arrivals(trace: &[Event]) -> EarlyArrivals {
    // The loop goes backwards, so it sees the end of a start first.
    let mut starting = BTreeSet::new();
    let mut early = BTreeMap::new();
    for (place, event) in trace.iter().enumerate().rev() {
        match &event.what {
            What::State { server, before: None, .. } => _ = starting.insert(*server),
            What::State { server, .. } | What::Halted { server, .. } => _ = starting.remove(server),
            What::Done { action, effect: Effect::Crashed(_) } => {
                starting.retain(|server| !action.servers().contains(server));
            }
            What::Message(Message { to, .. }) if to.server().is_some_and(|to| starting.contains(&to)) => {
                early.insert(place, *to);
            }
            _ => (),
        }
    }
    early
}

/// The last message that has arrived between the servers of a violation, in either direction.
fn last_exchange(about: &About, trace: &[Event]) -> Option<usize> {
    trace.iter().rposition(|event| match &event.what {
        What::Message(message) => is_named(about, message.from) && is_named(about, message.to),
        _ => false,
    })
}

/// If a violation is about a client that was not served: the positions of the messages that belong to other requests
/// than its last one. Beside that request, they would look like its effects.
pub(super) fn of_other_requests(violation: &Violation, trace: &[Event]) -> BTreeSet<usize> {
    let is_unserved = violation.is_inaction();
    let Some(client) = violation.about.client.filter(|_| is_unserved).map(Endpoint::from) else {
        return BTreeSet::new();
    };
    // The events in which a server has got the client's request, directly or forwarded.
    let mut arrivals = BTreeSet::new();
    let mut forwarded = BTreeSet::new();
    let mut others = BTreeSet::new();
    for (place, event) in trace.iter().enumerate() {
        let (What::Message(message) | What::Lost { message, .. }) = &event.what else { continue };
        let is_own = match message.known_kind() {
            MessageKind::Request if message.from == client => {
                forwarded.clear();
                arrivals.insert(event.event);
                true
            }
            MessageKind::Request => false,
            MessageKind::Reply => message.to == client,
            MessageKind::ReadIndex if event.cause.is_some_and(|cause| arrivals.contains(&cause)) => {
                arrivals.insert(event.event);
                forwarded.insert([message.from, message.to]);
                true
            }
            MessageKind::ReadIndex => false,
            // Which read a reply is for is private to the Raft.
            MessageKind::ReadIndexReply => forwarded.contains(&[message.to, message.from]),
            _ => true,
        };
        if !is_own {
            others.insert(place);
        }
    }
    others
}

/// The last message of each kind that has arrived, and the last that was lost, on each link between the
/// servers and the client of a violation.
fn last_messages(
    violation: &Violation,
    trace: &[Event],
    of_others: &BTreeSet<usize>,
) -> BTreeMap<usize, usize> {
    let about = &violation.about;
    let client = about.client.map(Endpoint::from);
    // If something does not happen, it matters what has happened instead, also with other servers.
    let is_idle = violation.is_inaction();
    let counted = names::counted_reply(&violation.check);
    let mut last = BTreeMap::new();
    for (place, event) in trace.iter().enumerate().filter(|(place, _)| !of_others.contains(place)) {
        let (Message { from, to, message: kind, .. }, is_lost) = match &event.what {
            What::Message(message) => (message, false),
            What::Lost { message, .. } => (message, true),
            _ => continue,
        };
        let named = [from, to].into_iter().filter(|end| is_named(about, **end)).count();
        let is_between_servers = from.server().and(to.server()).is_some();
        let distance = match named {
            _ if MessageKind::of(kind) == MessageKind::Tcp => continue,
            _ if [Some(*from), Some(*to)].contains(&client) => CREATES,
            // Nothing else shows what has become of a leadership transfer.
            _ if MessageKind::of(kind) == MessageKind::TimeoutNow && is_idle => CHANGES,
            _ if Some(MessageKind::of(kind)) == counted && is_named(about, *to) && !is_lost => CHANGES,
            2 if is_idle => CHANGES,
            2 => BACKGROUND + 1,
            1 if is_idle && is_between_servers => BACKGROUND + 1,
            _ if is_idle && is_between_servers && about.servers.is_empty() => BACKGROUND + 1,
            _ => continue,
        };
        last.insert((*from, *to, *kind, is_lost), (place, distance));
    }
    last.into_values().collect()
}
