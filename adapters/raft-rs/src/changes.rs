//! Proposes membership changes to raft-rs and applies them.

use raft::{GetEntriesContext, INVALID_ID, RawNode, StateRole};
use raft_core::{ConfChange, EntryId};
use wavetank_process::Refusal;

use crate::{log, members, storage::MemoryStorage};

/// Lets a leader append a change. The crate checks little of the change, and replaces a change that
/// it does not accept by an empty entry. So the change is checked here.
///
/// # Errors
/// When another change may be under way, or this one does not fit.
pub(crate) fn propose(node: &mut RawNode<MemoryStorage>, change: &ConfChange) -> Result<(), Refusal> {
    let other = |reason: String| Refusal::Other(reason);
    let translated =
        members::change_of_crate(change).ok_or_else(|| other("the crate knows no such change".to_owned()))?;
    if node.raft.has_pending_conf() {
        return Err(Refusal::ChangePending);
    }
    change.apply_to(&members::in_force(node)).map_err(|rejection| other(rejection.to_string()))?;
    node.propose_conf_change(Vec::new(), translated).map_err(|error| other(error.to_string()))
}

/// Puts the change in the entry `id` into force. Returns whether there is one that fits.
///
/// If a leader loses its vote by the change, the crate lets it keep leading without taking
/// commands, and expects the application to end it. Here, the leader steps down.
///
/// # Errors
/// When the entry cannot be found or read. The error says why.
pub(crate) fn apply(node: &mut RawNode<MemoryStorage>, id: EntryId) -> Result<bool, String> {
    let index = id.index.0;
    let entries = node.raft.raft_log.slice(index, index + 1, None, GetEntriesContext::empty(false));
    let entries = entries.map_err(|error| error.to_string())?;
    let Some(change) = entries.first().and_then(log::change) else { return Ok(false) };
    let translated =
        members::change_of_crate(&change?).ok_or("raft-rs does not support this membership change")?;
    match node.apply_conf_change(&translated) {
        Ok(_) => (),
        Err(raft::Error::ConfChangeError(_)) => return Ok(false),
        Err(error) => return Err(error.to_string()),
    }
    if node.raft.state == StateRole::Leader && !node.raft.promotable() {
        let term = node.raft.term;
        node.raft.become_follower(term, INVALID_ID);
    }
    Ok(true)
}

/// Whether a follower needs a snapshot that contains it as a member, and the latest one does not.
/// See [`MemoryStorage::offers`].
pub(crate) fn want_snapshot(node: &RawNode<MemoryStorage>) -> bool {
    let first = node.raft.raft_log.first_index();
    let leads = node.raft.state == StateRole::Leader;
    leads
        && node.raft.prs().iter().any(|(&id, progress)| {
            id != node.raft.id && progress.next_idx < first && !node.store().offers(id)
        })
}
