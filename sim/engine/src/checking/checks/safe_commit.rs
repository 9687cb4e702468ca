//! Recognises commits that are safe, although they are not those of Figure 2.
//!
//! - An entry of an earlier term is committed once *every* voter stores it, since each later leader is one of them
//!   (§5.4.2 of the paper).
//! - An entry of the current term is committed once a quorum stores it, whichever server notices that. Of three
//!   voters, a follower and its leader are a quorum.
//!
//! A copy counts only if the committing server can know of it. Otherwise a Raft that counts wrongly would go
//! unnoticed whenever it is lucky.

use wavetank_process::{Observation, raft_core::NodeId};

use super::{ObservedServer, Transition};
use crate::environment::per_server::position;

/// Whether a server can know that no later leader lacks the entry at its new commit index.
pub(in crate::checking) fn is_safe_commit(transition: Transition<'_>) -> bool {
    let Transition { server, before, now, cluster } = transition;
    let Some(entry) = server.written().and_then(|log| log.entry(now.commit)) else { return false };
    let is_known_holder = |id: NodeId| {
        let Some(holder) = cluster.get(position(id)) else { return false };
        let stores = holder.durable().is_some_and(|log| log.holds(now.commit, entry));
        stores && may_have_heard(server, now, holder)
    };
    if entry.term == now.term {
        let quorum = server.declared.setup.commit_quorum;
        return server.in_force(before, now).any(|members| members.is_commit_quorum(quorum, is_known_holder));
    }
    voters(transition).all(is_known_holder)
}

/// The servers that may be elected in a later term, as far as this server's log shows.
pub(super) fn voters(transition: Transition<'_>) -> impl Iterator<Item = NodeId> {
    let Transition { server, before, now, cluster } = transition;
    let others = cluster.iter().filter(|other| other.id != server.id);
    let committed = others.map(|other| other.highest_commit).fold(before.commit, Ord::max);
    // A removed voter can still win until its removal is committed.
    let mut configurations = server.replaced_after(committed, now);
    configurations.extend(server.in_force(before, now).cloned());
    let ids = cluster.iter().map(|other| other.id);
    ids.filter(move |id| configurations.iter().any(|members| members.votes(*id)))
}

/// Whether a server may have had a message from another one in its current term.
fn may_have_heard(server: &ObservedServer, now: &Observation, other: &ObservedServer) -> bool {
    other.id == server.id || other.is_mute || now.term <= server.contacts.latest_term_of(other.id)
}
