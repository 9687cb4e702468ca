//! Finds the events in a trace that led to a violation.

use litemap::LiteMap;
use wavetank_process::{
    Control, MessageKind, branches,
    raft_core::{NodeId, Term},
};

use super::{
    action::{Action, Effect},
    event::{BEGIN_SYNC, Event, Loss, Message, SYNC_ENDS, What},
};
use crate::checking::checks::{FailureCause, Violation};

impl Violation {
    /// Returns the events that led to this violation, which must be at the end of `trace`. These
    /// are the events on the servers involved, the messages that those servers received and,
    /// recursively, the events that caused those messages to be sent.
    pub fn leading_to<'t>(&self, trace: &'t [Event]) -> Vec<&'t Event> {
        self.causes(trace).into_iter().map(|place| &trace[place]).collect()
    }

    /// Returns the positions in `trace` of the events that led to this violation.
    pub fn causes(&self, trace: &[Event]) -> Vec<usize> {
        // The position in the trace up to which each server matters.
        let mut until = self.for_each_server(trace.len());
        let mut needed = Vec::new();
        // The loop goes backwards. These servers were interrupted by a crash, and so many of their last
        // file operations before the crash matter.
        let mut interrupted = self.for_each_server(FILE_OPERATIONS);
        for (place, event) in trace.iter().enumerate().rev() {
            let matters = |server: Option<NodeId>| {
                until.is_empty()
                    || server.and_then(|server| until.get(&server)).is_some_and(|until| place <= *until)
            };
            let is_needed = match &event.what {
                What::Remark { .. } | What::Step { .. } | What::Violation { .. } => true,
                // These show nothing but a number of bytes.
                What::Message(message) | What::Lost { message, .. }
                    if message.known_kind() == MessageKind::Tcp =>
                {
                    false
                }
                What::Lost { message, reason: Loss::Dropped } => {
                    !until.is_empty() && matters(message.to.server())
                }
                What::Lost { .. } | What::GaveUp { .. } => false,
                What::Reached { branch, .. } if SAID_BY_MEMBERS.contains(branch) => false,
                what if !what.has_line() || what.is_chatter() => false,
                // Many Rafts campaign only when their timer fires. A step then waits for that.
                What::Refused { from: None, .. } if follows_order_to_campaign(trace, place) => false,
                // A wrong answer is explained by the messages from and to clients, and by the
                // leaders at that time.
                What::Message(Message { from, to, .. }) if matches!(self.cause, FailureCause::Answer(_)) => {
                    from.server().is_none() || to.server().is_none()
                }
                What::Durable { .. } if matches!(self.cause, FailureCause::Answer(_)) => false,
                What::Message(message) => matters(message.to.server()),
                // What was durable matters only for the servers that the violation is about.
                What::Durable { server, .. } => self.about.servers.contains(server),
                What::File { operation: BEGIN_SYNC, server, file, .. }
                    if ends_next(&trace[place + 1..], *server, file) =>
                {
                    false
                }
                What::File { server, .. } => match interrupted.get_mut(server) {
                    Some(left @ 1..) => {
                        *left -= 1;
                        true
                    }
                    _ => false,
                },
                // Every server begins in term 0, so this explains nothing.
                What::State { before: None, now, .. } if now.term == Term(0) => false,
                what => matters(what.about().servers.first().copied()),
            };
            match &event.what {
                What::Done { action, effect: Effect::Crashed(_) } => {
                    for server in action.servers() {
                        interrupted.insert(server, FILE_OPERATIONS);
                    }
                }
                What::State { server, .. } => _ = interrupted.remove(server),
                _ => (),
            }
            if !is_needed {
                continue;
            }
            needed.push(place);
            if let (What::Message(message), Some(cause)) = (&event.what, event.cause)
                && let Some(sender) = message.from.server().filter(|_| !until.is_empty())
            {
                let sent = trace[..place].partition_point(|event| event.event <= cause).saturating_sub(1);
                let until = until.entry(sender).or_default();
                *until = sent.max(*until);
            }
        }
        needed.reverse();
        needed
    }

    /// This number for each server that the violation is about.
    fn for_each_server(&self, number: usize) -> LiteMap<NodeId, usize> {
        let mut numbers = LiteMap::new();
        for server in &self.about.servers {
            numbers.insert(*server, number);
        }
        numbers
    }
}

/// Whether the event at this position is part of an order to campaign.
fn follows_order_to_campaign(trace: &[Event], place: usize) -> bool {
    let mut earlier = trace[..place].iter().rev().take_while(|event| event.event == trace[place].event);
    earlier.any(|event| {
        matches!(event.what, What::Done { action: Action::Order { control: Control::Campaign, .. }, .. })
    })
}

/// The line with the new members says the same as these, in plainer words.
const SAID_BY_MEMBERS: [&str; 7] = [
    branches::CHANGED_AT_ONCE,
    branches::JOINT_ENTERED,
    branches::LEARNER_ADDED,
    branches::LEARNER_PROMOTED,
    branches::VOTER_DEMOTED,
    branches::VOTER_ADDED,
    branches::MEMBER_REMOVED,
];

/// The explanation has this many of the last file operations before a crash.
const FILE_OPERATIONS: usize = 6;

/// Whether the sync of a file ends before the server crashes or does anything else with its files. Its
/// beginning then explains nothing.
fn ends_next(later: &[Event], syncing: NodeId, synced: &str) -> bool {
    let verdict = |event: &Event| match &event.what {
        What::File { server, operation, file, .. } if *server == syncing => {
            Some(file == synced && SYNC_ENDS.contains(operation))
        }
        What::Done { action, effect: Effect::Crashed(_) } if action.servers().contains(&syncing) => {
            Some(false)
        }
        _ => None,
    };
    later.iter().find_map(verdict).unwrap_or(false)
}
