//! Translates membership changes, and the core's reasons for rejecting them.

use raft_core::{ApplyConfChangeError, ConfChangeError, LogIndex, ProposeError, Raft};
use wavetank_process::Refusal;

/// Translates the core's reason for refusing a proposal.
pub(crate) fn refusal(error: ProposeError) -> Refusal {
    match error {
        ProposeError::NotLeader { leader } => Refusal::NotLeader { leader },
        ProposeError::ConfChange(ConfChangeError::Pending { .. }) => Refusal::ChangePending,
        _ => Refusal::Other(error.to_string()),
    }
}

/// Puts the change at `index` into force. Returns whether there is one that fits.
///
/// # Errors
/// When it is not this entry's turn. The error says why.
pub(crate) fn apply(raft: &mut Raft, index: LogIndex) -> Result<bool, String> {
    match raft.apply_conf_change(index) {
        Ok(_) => Ok(true),
        Err(ApplyConfChangeError::NoConfChange { .. } | ApplyConfChangeError::Rejected(_)) => Ok(false),
        Err(error) => Err(error.to_string()),
    }
}
