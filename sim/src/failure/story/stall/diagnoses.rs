//! The ways in which a cluster can be stuck, each with the rule of Raft that is then broken.
//!
//! A diagnosis stands for a cause, so the findings that one bug can lead to share one. Files of known failures
//! store the names, so they must not change.
//!
//! Each diagnosis needs a real stall: a known failure of this project, or a mutant in `quality/mutants/others` with a
//! `Diagnosis:` line. A tidy rule requires that.

/// One way to be stuck.
#[derive(Clone, Copy)]
pub(super) struct Diagnosis {
    pub(super) name: &'static str,
    pub(super) rule: &'static str,
}

macro_rules! diagnoses {
    ($($constant:ident: $name:literal, $rule:literal;)+) => {
        $(pub(super) const $constant: Diagnosis = Diagnosis { name: $name, rule: $rule };)+
        #[cfg(test)]
        const ALL: &[Diagnosis] = &[$($constant),+];
    };
}

diagnoses! {
    // A leader does not stay.
    LEADER_RESIGNS: "leader-resigns",
        "a leader stays in office as long as a majority responds to it (dissertation, §6.2)";
    OUTSIDER_DEPOSES: "outsider-deposes-leader",
        "a server that is in contact with its leader does not grant votes or pre-votes, and keeps its term \
         (dissertation, §4.2.3, §9.6)";
    HEARTBEATS_MISSING: "heartbeats-missing",
        "a leader sends heartbeats before its followers time out (paper, §5.2)";
    HEARTBEATS_IGNORED: "heartbeats-ignored",
        "each message from its leader resets a follower's election timer (paper, §5.2)";

    // No server campaigns.
    FOLLOWER_IDLE: "follower-does-not-campaign",
        "a follower campaigns if no leader contacts it for an election timeout. Only the current leader and a \
         granted vote reset its timer (paper, Figure 2)";
    CANDIDATE_IDLE: "election-not-repeated",
        "a candidate starts a new election when its current one times out (paper, §5.2)";
    REMOVED_IDLE: "removed-server-does-not-campaign",
        "a server campaigns until it knows that its removal is committed (dissertation, §4.2.2)";
    REMOVED_NEEDED: "removed-server-still-needed",
        "a removed server helps to elect a leader until the remaining voters can do without it (dissertation, §4.2.2)";

    // No candidate wins.
    VOTER_NOT_ASKED: "voter-not-asked",
        "a candidate requests votes from all voters in its configuration (paper, §5.2, §6)";
    VOTES_SPLIT: "votes-split", "a server picks a new random timeout for each election (paper, §5.2)";
    TERM_NOT_REPORTED: "later-term-not-reported",
        "a server rejects a request from an earlier term with its own term (paper, §5.1)";
    TERM_NOT_ADOPTED: "later-term-not-adopted",
        "a server that sees a higher term adopts it, and becomes a follower (paper, §5.1)";
    VOTER_SILENT: "vote-request-unanswered",
        "a server with no active leader replies to every candidate, regardless of its own role (paper, Figure 2)";
    NON_VOTER_REFUSES: "non-voter-does-not-vote",
        "a server votes regardless of its own configuration, even if it is not a voter there (dissertation, §4.1)";
    NON_VOTER_KEEPS_LEADER: "non-voter-keeps-silent-leader",
        "a server stops protecting a silent leader after an election timeout, and then votes, even if it is not a \
         voter in its own configuration (dissertation, §4.1, §4.2.3)";
    STRANGER_REFUSED: "unknown-candidate-refused",
        "a server votes regardless of its own configuration, even if the candidate is not a voter there \
         (dissertation, §4.1)";
    VOTE_NOT_CLEARED: "vote-not-cleared", "a server clears its vote when it enters a new term (paper, Figure 2)";
    VOTE_REFUSED: "vote-refused",
        "a server that has not voted yet votes for a candidate whose last entry has a higher term than its own, \
         or the same term and an equal or higher index (paper, §5.4.1)";
    PRE_VOTE_REFUSED: "pre-vote-refused",
        "a server with no active leader grants a pre-vote to a candidate whose log is up to date, or replies \
         with its higher term (dissertation, §9.6)";
    PRE_VOTES_NOT_COUNTED: "pre-votes-not-counted",
        "a majority of pre-votes starts an election (dissertation, §9.6)";
    VOTES_NOT_COUNTED: "votes-not-counted",
        "a candidate becomes leader as soon as it has a majority of the votes, including its own (paper, §5.2)";

    // A member does not catch up.
    MEMBER_NEGLECTED: "nothing-sent-to-member",
        "a leader sends entries or heartbeats to every member, and retries if there is no reply (paper, §5.3)";
    OLD_PROGRESS_KEPT: "rejoined-member-stays-behind",
        "with `allows_empty_rejoin`, a leader forgets what a removed server has acknowledged. It ignores that \
         server's earlier replies, even if they arrive after it was added again";
    LEADER_IGNORED: "leader-unanswered",
        "a follower replies to every request from its leader, even if it contains nothing new (paper, Figure 2)";
    UNKNOWN_LEADER_IGNORED: "unknown-leader-unanswered",
        "a server follows a leader without consulting its own configuration (dissertation, §4.1)";
    SNAPSHOT_NOT_SENT: "snapshot-not-sent",
        "a leader sends its snapshot whenever a follower needs compacted entries, and resends it if it is lost \
         (paper, §7)";
    SNAPSHOT_NOT_INSTALLED: "snapshot-not-installed",
        "a follower installs a snapshot that is ahead of its log (paper, Figure 13)";
    SNAPSHOT_REPEATED: "snapshot-repeated",
        "a follower acknowledges a snapshot, and the leader then sends the entries that follow it (paper, §7)";
    ENTRIES_NOT_SENT: "entries-not-sent",
        "a leader sends a follower the entries that follow those it has acknowledged (paper, §5.3)";
    ENTRIES_REJECTED: "entries-rejected",
        "after a rejection, the leader backs up until the logs match. The follower then accepts the entries, and \
         replaces those that conflict (paper, §5.3)";
    COMMIT_NOT_PASSED_ON: "commit-not-passed-on",
        "a leader sends its commit index even in heartbeats, and followers update theirs to match (paper, Figure 2)";

    // A leader does not finish its work.
    ENTRY_NOT_ACKNOWLEDGED: "entry-not-acknowledged",
        "a follower acknowledges the entries that it stores, again if its reply was lost (paper, §5.3)";
    ENTRY_NOT_COMMITTED: "entry-not-committed",
        "a leader commits an entry from its own term once a majority of voters, including itself, has stored it \
         (paper, §5.3)";
    JOINT_NOT_LEFT: "joint-configuration-not-left",
        "once a joint configuration is committed, the current leader appends the new configuration (paper, §6)";
    REQUEST_UNANSWERED: "request-unanswered",
        "a leader appends a command and replies after applying it. It serves a read once it has committed an \
         entry in its term and heard from a majority (paper, §8)";
    REQUEST_REJECTED: "request-rejected", "a leader accepts client commands and read requests (paper, §5.3, §8)";

    // A leadership transfer does not end.
    TRANSFER_NOT_ABORTED: "transfer-not-aborted",
        "a leader aborts a leadership transfer after an election timeout, and resumes accepting commands \
         (dissertation, §3.10)";
    TARGET_NOT_TOLD: "transfer-target-not-told",
        "a leader brings the transfer target up to date and then sends it TimeoutNow (dissertation, §3.10)";
    TARGET_IDLE: "transfer-target-does-not-campaign",
        "a server that receives TimeoutNow starts an election immediately, without a pre-vote that a heartbeat \
         could end (dissertation, §3.10)";
    TARGET_IGNORED: "transfer-target-unanswered",
        "during a leadership transfer, voters reply even if they have an active leader (dissertation, §4.2.3)";
    TARGET_DEFEATED: "transfer-target-not-elected",
        "during a leadership transfer, the leader accepts no commands, so that its target stays up to date. \
         Voters then grant their votes even if they have an active leader (dissertation, §3.10, §4.2.3)";
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_diagnosis_has_its_own_name_and_rule() {
        assert_eq!(BTreeSet::from_iter(ALL.iter().map(|it| it.name)).len(), ALL.len());
        assert_eq!(BTreeSet::from_iter(ALL.iter().map(|it| it.rule)).len(), ALL.len());
    }
}
