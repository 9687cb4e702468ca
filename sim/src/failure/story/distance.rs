//! Computes the causal distance from each event in a run to the final violation.
//!
//! A server's messages and actions are caused by its most recent state change, which in turn is
//! caused by the message that arrived in the same event. The distance increases with each message
//! and state change along this chain.

use std::collections::BTreeMap;

use litemap::LiteMap;
use wavetank_engine::{
    checking::checks::Violation,
    cluster::event::{Event, What},
};
use wavetank_process::{MessageKind, raft_core::NodeId};

/// The distance of events that are not known to have led to the violation.
pub(super) const FAR: usize = 100;

/// From one change of a server to the one before.
const CHANGE: usize = 2;

/// A message that changed nothing.
const NO_EFFECT: usize = 4;

/// The distance of each of these events.
pub(super) fn distances(violation: &Violation, events: &[&Event]) -> Vec<usize> {
    // What follows in the same event, and what follows on a server.
    let mut in_event = events.last().map_or((0, 0), |last| (last.event, 0));
    let about = &violation.about.servers;
    let mut on_servers = about.iter().map(|server| (*server, 0)).collect::<LiteMap<_, _>>();
    let unknown = if about.is_empty() { 0 } else { FAR };
    // What follows from a message that a server sent in an event.
    let mut sent = BTreeMap::<(u64, NodeId), usize>::new();
    let mut distances = Vec::with_capacity(events.len());
    for event in events.iter().rev() {
        while let Some(last) = sent.last_entry().filter(|last| event.event <= last.key().0) {
            let ((_, sender), distance) = last.remove_entry();
            let next = on_servers.entry(sender).or_insert(distance);
            *next = distance.min(*next);
        }
        let server = match &event.what {
            What::Message(message) | What::Lost { message, .. } => message.to.server(),
            what => what.about().servers.first().copied(),
        };
        let effect = Some(in_event.1).filter(|_| in_event.0 == event.event);
        let next = server.and_then(|server| on_servers.get(&server)).copied().unwrap_or(unknown);
        let is_concerned = server.is_some_and(|server| about.contains(&server));
        let distance = effect.map_or(next, |effect| effect.min(next))
            + weight(&event.what, effect.is_some(), is_concerned);
        distances.push(distance);
        match &event.what {
            What::Message(message) => {
                match server.and_then(|server| on_servers.get_mut(&server)) {
                    Some(next) if effect.is_some() => *next = distance + CHANGE,
                    Some(next) => *next += CHANGE,
                    None => (),
                }
                if let (Some(cause), Some(sender)) = (event.cause, message.from.server()) {
                    let known = sent.entry((cause, sender)).or_insert(usize::MAX);
                    *known = (distance + 1).min(*known);
                }
            }
            What::Lost { .. }
            | What::Durable { .. }
            | What::File { .. }
            | What::Logged { .. }
            | What::Reached { .. } => (),
            _ => {
                in_event = (event.event, distance);
                on_servers.extend(server.map(|server| (server, distance + CHANGE)));
            }
        }
    }
    distances.reverse();
    distances
}

/// How much further away an event is than what followed from it. `is_concerned` says whether the
/// violation is about the event's server.
fn weight(what: &What, has_effect: bool, is_concerned: bool) -> usize {
    match what {
        What::Logged { .. } => 2 * FAR,
        What::Message(message)
            if !has_effect
                && matches!(message.known_kind(), MessageKind::Heartbeat | MessageKind::HeartbeatReply) =>
        {
            FAR
        }
        // A decision of a majority rests on several replies, and only the last one has an effect.
        What::Message(message) if !has_effect && is_concerned && message.known_kind().is_reply() => 1,
        What::Message(_) if !has_effect => NO_EFFECT,
        What::Lost { .. } => NO_EFFECT,
        What::Durable { .. } | What::Reached { .. } => 1,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use wavetank_engine::{checking::checks::About, cluster::event::Message, environment::time::Time};
    use wavetank_process::{Role, raft_core::Term};

    use super::*;
    use crate::failure::story::tests::observation;

    /// What led a server to its decision is near, also on other servers. What it got meanwhile is not.
    #[test]
    fn the_distance_grows_along_messages_and_changes() {
        let server = |id| NodeId::new(id).unwrap();
        let event = |event, cause, what| Event { event, time: Time(event), cause, what };
        let message = |from, to, message| {
            let (from, to) = (server(from).into(), server(to).into());
            What::Message(Message {
                from,
                to,
                message,
                term: Some(Term(2)),
                promise: wavetank_process::Promise::None,
                words: message.to_owned(),
            })
        };
        let becomes = |id, role| {
            let (before, now) = (Some(observation(Role::Follower, 1)), observation(role, 2));
            What::State { server: server(id), before, now, clock: None }
        };
        let trace = [
            event(1, None, becomes(1, Role::Candidate)),
            event(2, Some(1), message(1, 2, "RequestVote")),
            event(2, None, becomes(2, Role::Follower)),
            event(3, None, message(3, 1, "Heartbeat")),
            event(4, None, message(3, 1, "AppendEntries")),
            event(5, Some(2), message(2, 1, "RequestVoteReply")),
            event(5, None, becomes(1, Role::Leader)),
        ];
        let about = About::default().servers([server(1)]);
        let violation = Violation { about, ..Violation::new("X", 5, String::new()) };
        let distances = distances(&violation, &trace.iter().collect::<Vec<_>>());
        let [campaign, request, vote, heartbeat, entries, reply, leads] = distances[..] else { panic!() };
        assert!(leads <= reply && reply < vote && vote <= request && request <= campaign, "{distances:?}");
        assert!(campaign < entries && entries < heartbeat, "{distances:?}");
    }
}
