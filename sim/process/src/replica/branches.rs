//! Names of rarely reached branches in the replica. The simulator counts how often each one is
//! reached.
//!
//! A process reports a branch by emitting an [`Output::Reached`](crate::Output::Reached) with its
//! name. When you add a name, also add it to `wavetank/tests/common/richness.rs`, which fails if no
//! run reaches the branch.

use crate::{observation::Role, process::Control};

/// A snapshot was recovered during a restart.
pub const RECOVERED: &str = "snapshot_recovered";
/// A snapshot of the replica's own state machine was taken and is durable.
pub const TAKEN: &str = "snapshot_taken";
/// The on-disk log was compacted.
pub const COMPACTED: &str = "log_compacted";
/// The first chunk of a snapshot was sent.
pub const SENDING: &str = "snapshot_sending";
/// A snapshot chunk was retransmitted.
pub const REPEATED: &str = "snapshot_chunk_repeated";
/// The peer received the snapshot, and the accompanying message was delivered to its
/// implementation.
pub const SENT: &str = "snapshot_sent";
/// A snapshot transfer failed.
pub const FAILED: &str = "snapshot_failed";
/// A partially received snapshot was discarded in favour of a newer one.
pub const SUPERSEDED: &str = "snapshot_superseded";
/// A snapshot was received, but the implementation did not need it.
pub const UNWANTED: &str = "snapshot_unwanted";
/// A snapshot replaced the log and the state machine's state.
pub const INSTALLED: &str = "snapshot_installed";

/// A snapshot was begun that ends below the commit index, with the last entry of a term.
pub const TAKEN_BELOW_COMMIT: &str = "snapshot_taken_below_commit";

/// All branches related to snapshots that need no special setting.
pub const SNAPSHOTS: [&str; 10] =
    [RECOVERED, TAKEN, COMPACTED, SENDING, REPEATED, SENT, FAILED, SUPERSEDED, UNWANTED, INSTALLED];

/// A change to a single voter or to learners took effect without joint consensus.
pub const CHANGED_AT_ONCE: &str = "members_changed_at_once";
/// A joint configuration took effect.
pub const JOINT_ENTERED: &str = "joint_entered";
/// The cluster left a joint configuration automatically.
pub const JOINT_LEFT_AUTOMATICALLY: &str = "joint_left_automatically";
/// The cluster left a joint configuration on request.
pub const JOINT_LEFT_ON_REQUEST: &str = "joint_left_on_request";
/// A server that was not a member was added as a learner.
pub const LEARNER_ADDED: &str = "learner_added";
/// A learner became a voter.
pub const LEARNER_PROMOTED: &str = "learner_promoted";
/// A voter became a learner.
pub const VOTER_DEMOTED: &str = "voter_demoted";
/// A server that was not a member was added as a voter.
pub const VOTER_ADDED: &str = "voter_added";
/// A change that updates a member took effect. This is counted by the simulator, because the
/// replica only compares the configurations before and after a change, and an update leaves them
/// equal.
pub const MEMBER_UPDATED: &str = "member_updated";
/// A member was removed.
pub const MEMBER_REMOVED: &str = "member_removed";
/// A leader applied a change that removed it from the voters.
pub const LEADER_REMOVED_ITSELF: &str = "leader_removed_itself";
/// A change was refused because another change may be in progress.
pub const CHANGE_PENDING: &str = "change_refused_as_pending";
/// A change was refused for another reason.
pub const CHANGE_REFUSED: &str = "change_refused";
/// A server learned from a snapshot that it is a member.
pub const CAUGHT_UP_BY_SNAPSHOT: &str = "member_caught_up_by_snapshot";
/// A snapshot was taken ahead of schedule for a member that is not listed in the latest snapshot.
pub const TAKEN_FOR_A_NEWCOMER: &str = "snapshot_taken_for_a_newcomer";

/// The state machine was busy when there were entries to apply.
pub const APPLIED_LATER: &str = "applied_later";
/// A membership change was applied after it had waited for a busy state machine.
pub const CHANGE_APPLIED_LATER: &str = "change_applied_later";

/// A server that is not the leader has left an operator request open for two election timeouts. This
/// breaks the rule `operator-answered`.
pub const OPERATOR_WAITS: &str = "operator_waits";

/// The on-disk state found during a restart was newer than the latest snapshot.
pub const STATE_ON_DISK: &str = "state_on_disk";
/// A server crashed between two file operations of its state machine. This is counted by the
/// simulator.
pub const STATE_INTERRUPTED: &str = "state_interrupted";

/// A replica used a newer format for the first time.
pub const NEW_FORMAT: &str = "new_format";

/// Returns the branch that the simulator counts when a process accepts the given request.
pub const fn accepted(control: &Control) -> &'static str {
    match control {
        Control::Campaign => "campaign_accepted",
        Control::Transfer(_) => "transfer_accepted",
        Control::Change(_) => "change_accepted",
        Control::ForgetLeader => "leader_forgotten",
        Control::Unreachable(_) => "peer_taken_for_unreachable",
        Control::Snapshot => "snapshot_accepted",
        Control::Compact => "compaction_accepted",
    }
}

/// Returns the branch that the simulator counts when a server in this role gets the given request,
/// whether it accepts or refuses. Only some requests to servers other than leaders are counted.
pub const fn asked(control: &Control, role: Role) -> Option<&'static str> {
    Some(match (control, role) {
        (_, Role::Leader) => return None,
        (Control::Transfer(_), Role::Follower) => "follower_asked_to_transfer",
        (Control::Transfer(_), _) => "candidate_asked_to_transfer",
        (Control::Change(_), Role::Follower) => "follower_asked_for_change",
        (Control::Change(_), _) => "candidate_asked_for_change",
        (Control::Snapshot, Role::Follower) => "follower_asked_for_snapshot",
        (Control::Snapshot, _) => "candidate_asked_for_snapshot",
        _ => return None,
    })
}

/// All branches related to membership changes.
pub const MEMBERS: [&str; 14] = [
    CHANGED_AT_ONCE,
    JOINT_ENTERED,
    JOINT_LEFT_AUTOMATICALLY,
    JOINT_LEFT_ON_REQUEST,
    LEARNER_ADDED,
    LEARNER_PROMOTED,
    VOTER_DEMOTED,
    VOTER_ADDED,
    MEMBER_REMOVED,
    LEADER_REMOVED_ITSELF,
    CHANGE_PENDING,
    CHANGE_REFUSED,
    CAUGHT_UP_BY_SNAPSHOT,
    TAKEN_FOR_A_NEWCOMER,
];
