//! Adds context to the trace lines that appear in an explanation. The reader cannot see the earlier
//! events, so each line points out how it relates to them.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use litemap::LiteMap;
use wavetank_engine::{
    checking::{checks::Violation, members::Members},
    cluster::event::{EntryWords, Event, Message, What},
    environment::network::Endpoint,
};
use wavetank_process::{
    MessageKind, Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
};

use super::{
    gist::Remark,
    logs::{LogChange, LogChanges},
    topic::EarlyArrivals,
};

/// The lines that differ from those of the trace, and the remarks in them, by the positions of their events.
pub(super) fn texts(
    violation: &Violation,
    trace: &[Event],
    changes: &LogChanges,
    early: &EarlyArrivals,
) -> (BTreeMap<usize, String>, BTreeMap<usize, Remark>) {
    let mut past = Past { asked: asked(violation, trace), ..Past::default() };
    let mut texts = BTreeMap::new();
    let mut remarks = BTreeMap::new();
    for (place, event) in trace.iter().enumerate() {
        let text = match (&event.what, changes.get(&place)) {
            (What::State { server, before, now, .. }, _) => Some(past.state(*server, *before, now)),
            (What::Message(message), _) => {
                remarks
                    .extend(past.arrival(message, event, early.contains_key(&place)).map(|it| (place, it)));
                let Message { from, to, words, .. } = message;
                let remarked = remarks.get(&place).map(|remark| format!("{from} → {to} ({remark})  {words}"));
                remarked.or_else(|| past.refusal(event, trace))
            }
            (What::Entries { entries, is_own: true, .. }, Some(change)) => past
                .twin(change, entries, trace)
                .map(|twin| format!("{} (same request as {twin})", event.what)),
            (What::Entries { entries, .. }, Some(change)) => Some(changed(change, entries)),
            (What::Members { server, members }, _) => {
                past.members.insert(*server, Arc::clone(members));
                None
            }
            _ => None,
        };
        texts.extend(text.map(|text| (place, text)));
    }
    (texts, remarks)
}

/// The client of a violation, and the event in which it first sent its last request.
fn asked(violation: &Violation, trace: &[Event]) -> Option<(Endpoint, u64)> {
    let client = Endpoint::from(violation.about.client?);
    let messages = trace.iter().filter_map(|event| event.what.message().zip(event.cause));
    let mut requests = messages.filter(|(message, _)| message.from == client);
    let (last, _) = requests.clone().next_back()?;
    requests.find(|(request, _)| request.words == last.words).map(|(_, sent)| (client, sent))
}

/// What has happened before an event.
#[derive(Default)]
struct Past<'t> {
    /// See [`asked`].
    asked: Option<(Endpoint, u64)>,
    states: LiteMap<NodeId, Observation>,
    /// The members of those servers on which they have changed.
    members: LiteMap<NodeId, Arc<Members>>,
    /// On each link, the newest message that has arrived, and the event that sent it.
    newest: BTreeMap<(NodeId, NodeId), (u64, &'t Message)>,
    /// The first entry with each command.
    appended: BTreeMap<&'t [u8], EntryId>,
}

impl<'t> Past<'t> {
    fn state(&mut self, server: NodeId, before: Option<Observation>, now: &Observation) -> String {
        let last = self.states.insert(server, *now).filter(|_| before.is_none());
        let lost = last.map(|last| lost(&last, now)).unwrap_or_default();
        let log = before.map(|before| compared_log(server, &before, now)).unwrap_or_default();
        format!("{}{lost}{log}", What::State { server, before, now: *now, clock: None })
    }

    /// The remark on a message between servers that is older than it seems, comes from a stranger, or
    /// arrives early.
    fn arrival(&mut self, message: &'t Message, event: &Event, is_early: bool) -> Option<Remark> {
        let from = message.from.server()?;
        let to = message.to.server()?;
        let sent = event.cause?;
        let newest = self.newest.get(&(from, to)).copied();
        let is_overtaken = newest.is_some_and(|(newest, _)| sent < newest);
        if !is_overtaken {
            self.newest.insert((from, to), (sent, message));
        }
        let is_stranger = self.members.get(&to).is_some_and(|members| !members.contains(from));
        Some(match self.asked {
            _ if is_early => format!("{to} is still starting"),
            _ if is_stranger && message.known_kind() == MessageKind::RequestVote => {
                format!("{from} is not in {to}'s configuration")
            }
            Some((client, asked)) if sent < asked && asked < event.event => {
                format!("sent before {client}'s request")
            }
            _ if is_overtaken => "out of order".to_owned(),
            _ if newest == Some((sent, message)) => "duplicate".to_owned(),
            _ => return None,
        })
    }

    /// A leader's refusal of a request, with its reason. Other servers refuse because they do not lead.
    fn refusal(&self, event: &Event, trace: &[Event]) -> Option<String> {
        let sender = event.what.message()?.from.server()?;
        self.states.get(&sender).filter(|state| state.role == Role::Leader)?;
        let reason = Event::backdrop(trace)?.reason_for_refusal(event)?;
        Some(format!("{}: {reason:?}", event.what))
    }

    /// An earlier entry with the same command as one of these.
    fn twin(&mut self, change: &LogChange, entries: &[EntryWords], trace: &'t [Event]) -> Option<EntryId> {
        let commands = &Event::backdrop(trace)?.commands;
        let mut twin = None;
        for (index, entry) in change.added.clone().zip(entries) {
            let id = EntryId { term: entry.term, index: LogIndex(index) };
            let Some(command) = commands.get(&id) else { continue };
            let first = *self.appended.entry(command).or_insert(id);
            twin = twin.or((first != id).then_some(first));
        }
        twin
    }
}

/// A change of a log for which the trace has no line.
fn changed(LogChange { server, removed, added, .. }: &LogChange, entries: &[EntryWords]) -> String {
    let Range { start, end } = *removed;
    let removal = match end.saturating_sub(start) {
        0 => None,
        1 => Some(format!("removes entry {start}")),
        _ => Some(format!("removes entries {start} to {}", end - 1)),
    };
    let id = |entry: &EntryWords, index| EntryId { term: entry.term, index: LogIndex(index) };
    let addition = match entries {
        [] => None,
        [only] => Some(format!("adds {}", id(only, added.start))),
        [first, .., last] => Some(format!("adds {} to {}", id(first, added.start), id(last, added.end - 1))),
    };
    format!("{server} {}", removal.into_iter().chain(addition).collect::<Vec<_>>().join(", and "))
}

/// The log with which a server has compared a candidate's log before its vote (§5.4.1).
fn compared_log(server: NodeId, before: &Observation, now: &Observation) -> String {
    let is_new = (before.term, before.vote) != (now.term, now.vote);
    let votes = is_new && now.vote.is_some_and(|candidate| candidate != server);
    if votes && now.last != EntryId::ORIGIN {
        format!(", with its log ending at {}", now.last)
    } else {
        String::new()
    }
}

/// What a server has forgotten in a restart.
fn lost(before: &Observation, now: &Observation) -> String {
    let mut lost = Vec::new();
    if now.term < before.term {
        lost.push(format!("its term {}", before.term));
    }
    if let Some(vote) = before.vote.filter(|vote| now.term != before.term || now.vote != Some(*vote)) {
        lost.push(format!("its vote for {vote}"));
    }
    if now.last.index < before.last.index {
        lost.push(format!("entries {} to {}", now.last.index.0 + 1, before.last.index));
    }
    if lost.is_empty() { String::new() } else { format!(", and has lost {}", lost.join(", ")) }
}
