//! The designs and the bugs. They are chosen at run time, so that the replica is compiled once.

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
}

/// A design, with or without a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The design.
    pub design: Design,
    /// The bug.
    pub bug: Option<Bug>,
}

const DESIGNS: [Design; 5] = [Design::Joint, Design::Labelled, Design::Late, Design::Paper, Design::OnCommit];

const BUGS: [Bug; 18] = [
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
];

impl Variant {
    /// Puts this variant into the two highest bytes of a setting, since a `Raft` is told no name.
    pub(super) fn plant(self, setting: &mut u64) {
        let mut bytes = (*setting).min(u32::MAX.into()).to_be_bytes();
        bytes[0] = self.design as u8;
        bytes[1] = self.bug.map_or(u8::MAX, |bug| bug as u8);
        *setting = u64::from_be_bytes(bytes);
    }

    /// Returns the variant in a setting, and the setting itself.
    pub(super) fn planted_in(setting: u64) -> (Self, u64) {
        let [design, bug, ..] = setting.to_be_bytes().map(usize::from);
        (Self { design: DESIGNS[design], bug: BUGS.get(bug).copied() }, setting & u64::from(u32::MAX))
    }
}
