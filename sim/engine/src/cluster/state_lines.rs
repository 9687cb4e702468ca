//! Summarizes the state that the checks compared at a violation, with one line per server.

use wavetank_process::{
    InForce, Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
};

use super::backdrop::counted_from_zero;
use crate::checking::{
    audit::DurableState,
    checks::ObservedServer,
    members::{Members, listed},
};

/// A log is shown by its last terms, at most this many.
const SHOWN_TERMS: usize = 3;

/// The last status that each server of a service has reported.
pub(super) fn statuses(servers: &[ObservedServer]) -> Vec<String> {
    let line = |server: &ObservedServer| match server.observation {
        Some(now) if now.role == Role::Leader => format!("{}: leader, applied {}", server.id, now.applied),
        Some(now) => format!("{}: applied {}", server.id, now.applied),
        None if server.hears => format!("{}: has reported no status since it started", server.id),
        None => format!("{}: not running", server.id),
    };
    servers.iter().map(line).collect()
}

/// The states of these servers. Those in the same state share a line. Members are shown unless they are
/// the `founding` voters. An implementation whose `first_index_is_zero` also sees its own indexes.
pub(super) fn of(servers: &[&ObservedServer], founding: &Members, first_index_is_zero: bool) -> Vec<String> {
    let mut groups = Vec::<(Vec<NodeId>, String)>::new();
    for server in servers {
        let mut state = match server.observation {
            Some(now) => running(server, &now),
            None => stopped(server),
        };
        if server.members() != founding || !founding.learners.is_empty() {
            state += &format!("; members {}", server.members());
        }
        state.extend(pending_changes(server));
        if first_index_is_zero {
            state.extend(own_indexes(server));
        }
        match groups.iter_mut().find(|(_, other)| *other == state) {
            Some((ids, _)) => ids.push(server.id),
            None => groups.push((vec![server.id], state)),
        }
    }
    groups.iter().map(|(ids, state)| format!("{}: {state}", listed(ids))).collect()
}

/// The main indexes of a server whose log begins at 0, as its code sees them.
fn own_indexes(server: &ObservedServer) -> Option<String> {
    let own = match server.observation {
        Some(now) => {
            format!(
                "last index {}, commit {}",
                counted_from_zero(now.last.index),
                counted_from_zero(now.commit)
            )
        }
        None => format!("last index {}", counted_from_zero(server.durable()?.last().index)),
    };
    Some(format!(" (in your code: {own})"))
}

/// The log that was handed to the disk, unless it is ahead of the log in memory or behind it.
fn current_log<'s>(server: &'s ObservedServer, now: &Observation) -> Option<&'s DurableState> {
    server.written().filter(|written| written.last() == now.last)
}

/// The membership changes in a log that are not applied yet, and whether they count already.
fn pending_changes(server: &ObservedServer) -> Option<String> {
    let now = server.observation?;
    let pending = current_log(server, &now)?.changes.range(now.applied.next()..);
    let indexes = pending.map(|(index, _)| index.to_string()).collect::<Vec<_>>();
    let changes = match &indexes[..] {
        [] => return None,
        [only] => format!("membership change at {only}"),
        several => format!("membership changes at {}", several.join(", ")),
    };
    Some(match server.semantics.configuration {
        InForce::WhenApplied => format!("; {changes} not in effect until applied"),
        InForce::WhenAppended => format!("; {changes} already in effect"),
    })
}

fn running(server: &ObservedServer, now: &Observation) -> String {
    let role = match now.leader.filter(|_| now.role == Role::Follower) {
        Some(leader) => format!("follower of {leader}"),
        None => now.role.name().to_owned(),
    };
    let log = current_log(server, now).map_or_else(|| format!("log to {}", now.last), log);
    let mut state = format!("{} {role}, {log}, commit {}", now.term, now.commit);
    if now.applied != now.commit {
        state += &format!(", applied {}", now.applied);
    }
    match server.durable() {
        Some(disk) if (disk.term, disk.vote) != (now.term, now.vote) => {
            state += &format!("; durable: {}, log to {}", term_and_vote(disk), disk.last());
        }
        Some(disk) if disk.last() != now.last => state += &format!("; durable to {}", disk.last()),
        Some(_) | None => (),
    }
    state
}

fn stopped(server: &ObservedServer) -> String {
    let status = if server.hears { "starting" } else { "not running" };
    match server.durable() {
        Some(disk) => format!("{status}; durable: {}, {}", term_and_vote(disk), log(disk)),
        None => status.to_owned(),
    }
}

fn term_and_vote(disk: &DurableState) -> String {
    match disk.vote {
        Some(vote) => format!("{}, vote {vote}", disk.term),
        None => format!("{}, no vote", disk.term),
    }
}

/// A log from its snapshot on: `snapshot to 1@2, log 1@3..5 2@6`.
fn log(state: &DurableState) -> String {
    let mut terms = Vec::new();
    let mut first = state.base.index.next();
    for entries in state.log.chunk_by(|one, next| one.term == next.term) {
        let last = LogIndex(first.0 + entries.len() as u64 - 1);
        let id = EntryId { term: entries[0].term, index: first };
        terms.push(if first == last { id.to_string() } else { format!("{id}..{last}") });
        first = last.next();
    }
    let log = match terms.len() {
        0 => "empty log".to_owned(),
        count if count <= SHOWN_TERMS => format!("log {}", terms.join(" ")),
        count => format!("log … {}", terms[count - SHOWN_TERMS..].join(" ")),
    };
    match &state.snapshot {
        Some(snapshot) => format!("snapshot to {}, {log}", snapshot.last),
        None => log,
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::Term;

    use super::*;
    use crate::checking::audit::AuditEntry;

    fn of_terms(terms: &[u64]) -> String {
        let entries = terms.iter().map(|term| AuditEntry { term: Term(*term), digest: 0 });
        log(&DurableState { log: entries.collect(), ..DurableState::default() })
    }

    #[test]
    fn a_log_is_shown_by_its_last_terms() {
        assert_eq!(of_terms(&[]), "empty log");
        assert_eq!(of_terms(&[1, 1, 1, 3]), "log 1@1..3 3@4");
        assert_eq!(of_terms(&[1, 2, 2, 3, 5, 5]), "log … 2@2..3 3@4 5@5..6");
    }
}
