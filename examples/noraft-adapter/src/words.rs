//! Converts between `noraft` types and wavetank types.

use std::collections::BTreeSet;

use noraft::{ClusterConfig, LogPosition};
use wavetank_process::{
    message,
    raft_core::{ConfChange, Configuration, EntryId, Leave, Majority, NodeId, Voters},
};

pub(crate) fn server(id: noraft::NodeId) -> NodeId {
    NodeId::new(id.get()).expect("servers are numbered from 1")
}

pub(crate) fn node(id: NodeId) -> noraft::NodeId {
    noraft::NodeId::new(id.number())
}

pub(crate) fn id(LogPosition { term, index }: LogPosition) -> EntryId {
    EntryId::new(term.get(), index.get())
}

pub(crate) fn position(EntryId { term, index }: EntryId) -> LogPosition {
    LogPosition::new(noraft::Term::new(term.0), noraft::LogIndex::new(index.0))
}

pub(crate) fn members(config: &ClusterConfig) -> Configuration {
    let majority = |ids: &BTreeSet<noraft::NodeId>| ids.iter().copied().map(server).collect::<Majority>();
    let voters = majority(&config.voters);
    let (voters, leave) = match config.is_joint_consensus() {
        true => (Voters::joint(majority(&config.new_voters), voters), Some(Leave::Automatic)),
        false => (voters.into(), None),
    };
    let learners = config.non_voters.iter().copied().map(server).collect();
    Configuration::new(voters, learners, BTreeSet::new(), leave).expect("no server votes and learns at once")
}

pub(crate) fn config(members: &Configuration) -> ClusterConfig {
    let set = |half: &Majority| half.voters().iter().copied().map(node).collect::<BTreeSet<_>>();
    let incoming = set(members.voters().incoming());
    let (voters, new_voters) = match members.voters().outgoing() {
        Some(outgoing) => (set(outgoing), incoming),
        None => (incoming, BTreeSet::new()),
    };
    ClusterConfig { voters, new_voters, non_voters: members.learners().iter().copied().map(node).collect() }
}

/// A change of members, as the log contains it. In wavetank, an entry says what changes. In
/// `noraft`, it lists the members after the change, so they are added to the entry.
pub(crate) fn change_to(members: &Configuration, change: ConfChange) -> ConfChange {
    ConfChange { context: message::encode(members), ..change }
}

/// The members after a change.
pub(crate) fn changed_to(change: &ConfChange) -> Result<ClusterConfig, String> {
    message::decode(&change.context).map(|members| config(&members))
}
