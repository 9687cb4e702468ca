//! Selects the facts that explain why a Raft group has broken a rule.

use std::collections::BTreeMap;

use wavetank_engine::{
    checking::{
        checks::{About, Violation},
        rules,
    },
    cluster::event::{Event, What},
};
use wavetank_process::{Role, raft_core::NodeId, service::RaftFact};

/// A report shows at most this many of the latest facts of each kind, and file operations.
const STATES: usize = 10;
const ENTRIES: usize = 8;
const PROMISES: usize = 4;
const FILE_OPERATIONS: usize = 3;

/// Returns nothing unless a fact has caused the violation.
pub(super) fn events(violation: &Violation, trace: &[Event]) -> Vec<usize> {
    let end = trace.iter().rposition(|event| matches!(event.what, What::Violation { .. })).unwrap_or(0);
    let Some(What::Reported { reported: cause, .. }) = trace[..end].last().map(|event| &event.what) else {
        return Vec::new();
    };
    let About { servers, terms, indexes, .. } = &violation.about;
    let rule = violation.cause.rule();
    let latest = |count, is_wanted: &dyn Fn(NodeId, &RaftFact) -> bool| {
        let is_shown = |position: &usize| match &trace[*position].what {
            What::Reported { server, reported, .. } => {
                reported.group == cause.group && is_wanted(*server, &reported.fact)
            }
            _ => false,
        };
        // A server may repeat a fact with each heartbeat.
        let mut previous = BTreeMap::new();
        let is_new = |position: &usize| {
            let what = &trace[*position].what;
            previous.insert(what.about().servers, what) != Some(what)
        };
        let positions = Vec::from_iter((0..end).filter(is_shown).filter(is_new));
        positions[positions.len().saturating_sub(count)..].to_vec()
    };
    let states = latest(STATES, &|server, fact| match fact {
        RaftFact::State { role: Role::Leader, .. } => true,
        RaftFact::Started { .. } | RaftFact::State { .. } | RaftFact::Deleted {} => servers.contains(&server),
        RaftFact::Members(_) => rule == Some(rules::MEMBERS_AGREE.name) && servers.contains(&server),
        _ => false,
    });
    let entries = latest(ENTRIES, &|server, fact| match fact {
        RaftFact::Appended(entry) => indexes.contains(&entry.index),
        RaftFact::Committed { index } => indexes.contains(index),
        RaftFact::Removed { .. } | RaftFact::Snapshot { .. } | RaftFact::SnapshotBegun { .. } => {
            !indexes.is_empty() && servers.contains(&server)
        }
        _ => false,
    });
    let promises = latest(PROMISES, &|server, fact| match fact {
        RaftFact::Promised { promise } | RaftFact::Arrived { promise, .. } => {
            let is_about =
                indexes.contains(&promise.holds) || indexes.is_empty() && terms.contains(&promise.term);
            is_about && servers.contains(&server)
        }
        _ => false,
    });
    [states, entries, promises, senders_files(violation, &trace[..end]), vec![end - 1]].concat()
}

/// Returns the last file operations of a server that has not synced in time.
fn senders_files(violation: &Violation, trace: &[Event]) -> Vec<usize> {
    if violation.cause.rule() != Some(rules::WRITTEN_BEFORE_SENT.name) {
        return Vec::new();
    }
    let receiver = trace.last().map(|event| event.what.about().servers).unwrap_or_default();
    let servers = &violation.about.servers;
    let sender = servers.difference(&receiver).next().or(servers.first());
    let is_of_sender = |position: &usize| matches!(&trace[*position].what, What::File { server, .. } if Some(server) == sender);
    (0..trace.len()).rev().filter(is_of_sender).take(FILE_OPERATIONS).collect()
}
