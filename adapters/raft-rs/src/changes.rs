//! Proposes membership changes to raft-rs and applies them.

use raft::{GetEntriesContext, RawNode, StateRole};
use raft_types::{ConfChange, EntryId};
use wavetank_process::Refusal;

use crate::{log, members, storage::MemoryStorage};

/// Checks a change that a leader is asked for. The crate replaces a change that it does not accept by
/// an empty entry, or rejects it when it is applied.
///
/// # Errors
/// When another change may be in progress, or this one does not fit.
pub(crate) fn validate(node: &RawNode<MemoryStorage>, change: &ConfChange) -> Result<(), Refusal> {
    if node.raft.has_pending_conf() {
        return Err(Refusal::ChangePending);
    }
    let fits = change.apply_to(&members::in_force(node));
    fits.map(drop).map_err(|rejection| Refusal::Other(rejection.to_string()))
}

/// Lets a leader append a change.
///
/// # Errors
/// When the crate has no such change, or drops the proposal.
pub(crate) fn propose(node: &mut RawNode<MemoryStorage>, change: &ConfChange) -> Result<(), Refusal> {
    let translated = members::change_of_crate(change);
    let translated = translated.ok_or_else(|| Refusal::Other("the crate knows no such change".to_owned()))?;
    node.propose_conf_change(Vec::new(), translated).map_err(|error| Refusal::Other(error.to_string()))
}

/// Puts the change in the entry `id` into force. Returns whether there is one that fits.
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
        Ok(_) => Ok(true),
        Err(raft::Error::ConfChangeError(_)) => Ok(false),
        Err(error) => Err(error.to_string()),
    }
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
