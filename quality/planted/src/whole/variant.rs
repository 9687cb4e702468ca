//! The designs and the bugs. They are chosen at run time, so that the replica is compiled once.

use wavetank_process::raft::Settings;

/// A correct design.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Design {
    /// Joint consensus, pre-votes and CheckQuorum. It labels no message.
    Joint,
    /// The same, with a label on each message.
    Labelled,
    /// The same as `Joint`, but it misleads every guess about its messages. It answers a leader with an empty
    /// message at once, and sends all real messages at its next tick.
    Late,
    /// It counts no ticks, holds no pre-votes, and changes one member at a time.
    Paper,
    /// It changes one member at a time, in entries with whole configurations. A change takes effect on commit.
    OnCommit,
    /// The same as `Labelled`, but it continues during its writes. A leader sends entries before they are durable.
    Asynchronous,
}

impl Design {
    /// Every design.
    pub const ALL: [Self; 6] =
        [Self::Joint, Self::Labelled, Self::Late, Self::Paper, Self::OnCommit, Self::Asynchronous];
}

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A vote in a term that is already stored is not saved.
    VoteNotSaved,
    /// The storage appends entries, but never replaces one.
    ReplacedEntryNotSaved,
    /// A follower replaces a conflicting entry in place, and keeps those after it.
    KeepsEntriesAfterConflict,
    /// A snapshot from the leader is installed in memory only.
    SnapshotNotSaved,
    /// A new snapshot keeps the data of the one before.
    SnapshotKeepsOldData,
    /// A snapshot has no old voters.
    SnapshotLosesJoint,
    /// A follower installs every snapshot, however old.
    InstallsStaleSnapshot,
    /// A leader accepts a change while another is in progress.
    OverlappingChanges,
    /// A leader changes several voters in one entry.
    SkipsJoint,
    /// A leader serves a read without a round of heartbeats.
    ReadsUnconfirmed,
    /// The label of a granted vote does not say so.
    UnmarkedVotes,
    /// A leader never commits.
    NeverCommits,
    /// A leader panics at every membership change.
    PanicsAtChange,
    /// A server accepts every compaction, and keeps its log.
    IgnoresCompactions,
    /// Only a follower does that.
    FollowerIgnoresCompactions,
    /// A leader accepts every membership change, and drops it.
    IgnoresChanges,
    /// The same for leadership transfers.
    IgnoresTransfers,
    /// The same for requests to campaign.
    IgnoresCampaigns,
    /// With asynchronous writes, a follower acknowledges entries before they are durable.
    AcknowledgesEarly,
    /// The same for a vote.
    VotesEarly,
    /// With asynchronous writes, a leader counts its own entries before they are durable.
    CountsUnsyncedEntries,
}

/// A design, with or without a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The design.
    pub design: Design,
    /// The bug.
    pub bug: Option<Bug>,
}

const DESIGNS: [Design; 6] =
    [Design::Joint, Design::Labelled, Design::Late, Design::Paper, Design::OnCommit, Design::Asynchronous];

const BUGS: [Bug; 21] = [
    Bug::VoteNotSaved,
    Bug::ReplacedEntryNotSaved,
    Bug::KeepsEntriesAfterConflict,
    Bug::SnapshotNotSaved,
    Bug::SnapshotKeepsOldData,
    Bug::SnapshotLosesJoint,
    Bug::InstallsStaleSnapshot,
    Bug::OverlappingChanges,
    Bug::SkipsJoint,
    Bug::ReadsUnconfirmed,
    Bug::UnmarkedVotes,
    Bug::NeverCommits,
    Bug::PanicsAtChange,
    Bug::IgnoresCompactions,
    Bug::FollowerIgnoresCompactions,
    Bug::IgnoresChanges,
    Bug::IgnoresTransfers,
    Bug::IgnoresCampaigns,
    Bug::AcknowledgesEarly,
    Bug::VotesEarly,
    Bug::CountsUnsyncedEntries,
];

impl Variant {
    pub(super) fn of(settings: &Settings) -> Self {
        let design: String = settings.get("design");
        let bug: String = settings.get("bug");
        Self {
            design: DESIGNS.into_iter().find(|it| format!("{it:?}") == design).expect("a known design"),
            bug: BUGS.into_iter().find(|it| format!("{it:?}") == bug),
        }
    }
}
