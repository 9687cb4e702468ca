//! Synthetic states of servers. The tests of each check use them to make it fire.

use std::sync::Arc;

use wavetank_process::{
    Description, Observation, Promise, Role, Semantics,
    raft_core::{ConfChange, EntryId, LogIndex, MemberChange, NodeId, Term},
};

use super::{ObservedServer, SharedAuditor};
use crate::{
    checking::{
        audit::{Advance, AuditEntry, AuditSnapshot, Auditor, DurableState, Images},
        members::Members,
    },
    environment::time::Span,
};

/// An auditor that returns the state that a test has given it.
#[derive(Clone, Default)]
struct Scripted(DurableState);

impl Auditor for Scripted {
    fn reads(&self, _file: &wavetank_process::disk::FileName) -> bool {
        false
    }

    fn advance(&mut self, _images: &dyn Images) -> Advance {
        Advance::default()
    }

    fn state(&self) -> &DurableState {
        &self.0
    }

    fn fresh(&self) -> Box<dyn Auditor> {
        Box::new(Self::default())
    }
}

fn scripted(state: DurableState) -> Option<SharedAuditor> {
    let auditor: Box<dyn Auditor> = Box::new(Scripted(state));
    Some(auditor.into())
}

pub(crate) fn node(number: u64) -> NodeId {
    NodeId::new(number).expect("tests number nodes from 1")
}

/// Servers n1, n2, … with empty disks, all of them voters.
pub(crate) fn cluster(size: u64) -> Vec<ObservedServer> {
    let founding = Arc::new(Members::founding((1..=size).map(node), []));
    let server = |number| ObservedServer {
        election_timeout: Span::from_millis(100),
        semantics: Semantics { steps_down_as_etcd: true, ..Semantics::default() },
        written: scripted(DurableState::default()),
        durable: scripted(DurableState::default()),
        ..ObservedServer::new(node(number), &founding)
    };
    (1..=size).map(server).collect()
}

/// Puts a term, a vote and a log with entries of these terms on a server's disk.
pub(crate) fn durable(server: &mut ObservedServer, term: u64, vote: Option<u64>, terms: &[u64]) {
    let entries = terms.iter().map(|&term| (term, 0)).collect::<Vec<_>>();
    durable_entries(server, term, vote, &entries);
}

/// Like [`durable`], with (term, payload digest) for each entry.
pub(crate) fn durable_entries(
    server: &mut ObservedServer,
    term: u64,
    vote: Option<u64>,
    entries: &[(u64, u64)],
) {
    let log = entries.iter().map(|&(term, digest)| AuditEntry { term: Term(term), digest }).collect();
    let state = DurableState { term: Term(term), vote: vote.map(node), log, ..DurableState::default() };
    put(server, state);
}

/// Replaces the log on a server's disk by entries of these terms after `base`. A snapshot covers
/// everything up to `base`, and may be damaged.
pub(crate) fn compacted(server: &mut ObservedServer, base: EntryId, is_whole: bool, terms: &[u64]) {
    let log = terms.iter().map(|&term| AuditEntry { term: Term(term), digest: 0 }).collect();
    let before = server.durable().cloned().unwrap_or_default();
    let snapshot = Some(AuditSnapshot { last: base, is_whole, members: Arc::new(server.members().clone()) });
    put(server, DurableState { base, snapshot, log, ..before });
}

/// Sets the commit index on a server's disk.
pub(crate) fn committed_to(server: &mut ObservedServer, commit: u64) {
    let before = server.durable().cloned().unwrap_or_default();
    put(server, DurableState { commit: LogIndex(commit), ..before });
}

fn put(server: &mut ObservedServer, state: DurableState) {
    (server.written, server.durable) = (scripted(state.clone()), scripted(state));
}

/// A change of members. It takes effect at once if it is a single step, and otherwise through a
/// joint configuration.
pub(crate) fn change(steps: &[MemberChange]) -> ConfChange {
    ConfChange { changes: steps.to_vec(), ..ConfChange::default() }
}

/// From n1 n2 n3 n4 n5 to n1 n4 n5 n6, with n2 a learner: the configuration on the way there is
/// joint.
pub(crate) fn joint_change() -> ConfChange {
    change(&[
        MemberChange::AddLearner(node(2)),
        MemberChange::Remove(node(3)),
        MemberChange::AddVoter(node(6)),
    ])
}

/// Adds changes of members to the log on a server's disk, each at its index, and reads them up to
/// the applied index.
pub(crate) fn reconfigured(server: &mut ObservedServer, changes: &[(u64, ConfChange)], applied: u64) {
    let mut state = server.durable().cloned().unwrap_or_default();
    state.changes.extend(changes.iter().map(|(index, change)| (LogIndex(*index), change.clone())));
    server.configurations.read(&state, LogIndex(applied));
    put(server, state);
}

pub(crate) fn observation(role: Role, term: u64) -> Observation {
    Observation {
        role,
        term: Term(term),
        vote: None,
        leader: None,
        last: EntryId::ORIGIN,
        commit: LogIndex(0),
        applied: LogIndex(0),
        machine_digest: 0,
    }
}

pub(crate) fn vote(term: u64, candidate: u64) -> Description {
    Description {
        kind: "RequestVoteReply",
        term: Term(term),
        promise: Promise::Vote { candidate: node(candidate) },
    }
}

pub(crate) fn acknowledgement(term: u64, index: u64) -> Description {
    Description {
        kind: "AppendEntriesReply",
        term: Term(term),
        promise: Promise::Holds { index: LogIndex(index) },
    }
}
