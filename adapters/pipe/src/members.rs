//! Members and their changes, in the JSON of etcd's library.

use bytes::Bytes;
use raft_core::{
    ConfChange, Configuration, EntryId, Leave, Majority, MemberChange, NodeId, SnapshotHandle, SnapshotMeta,
    Transition, Voters,
};
use serde::{Deserialize, Serialize};

/// The members of the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Members {
    voters: Vec<NodeId>,
    #[serde(default)]
    voters_outgoing: Vec<NodeId>,
    #[serde(default)]
    learners: Vec<NodeId>,
    #[serde(default)]
    learners_next: Vec<NodeId>,
    #[serde(default)]
    auto_leave: bool,
}

impl From<&Configuration> for Members {
    fn from(configuration: &Configuration) -> Self {
        let halves = configuration.voters();
        Self {
            voters: halves.incoming().voters().to_vec(),
            voters_outgoing: halves.outgoing().map_or(&[][..], Majority::voters).to_vec(),
            learners: configuration.learners().iter().copied().collect(),
            learners_next: configuration.learners_next().iter().copied().collect(),
            auto_leave: configuration.leave() == Some(Leave::Automatic),
        }
    }
}

impl TryFrom<Members> for Configuration {
    type Error = String;

    fn try_from(members: Members) -> Result<Self, String> {
        let Members { voters, voters_outgoing, learners, learners_next, auto_leave } = members;
        let leave = if auto_leave { Leave::Automatic } else { Leave::Explicit };
        let (voters, leave) = match voters_outgoing.is_empty() {
            true => (Majority::from(voters).into(), None),
            false => (Voters::joint(voters.into(), voters_outgoing.into()), Some(leave)),
        };
        let (learners, next) = (learners.into_iter().collect(), learners_next.into_iter().collect());
        Self::new(voters, learners, next, leave).map_err(|error| error.to_string())
    }
}

/// A snapshot without its bytes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Snapshot {
    index: u64,
    term: u64,
    conf_state: Members,
}

impl From<&SnapshotMeta> for Snapshot {
    fn from(meta: &SnapshotMeta) -> Self {
        let EntryId { index, term } = meta.last;
        Self { index: index.0, term: term.0, conf_state: (&meta.configuration).into() }
    }
}

impl TryFrom<Snapshot> for SnapshotMeta {
    type Error = String;

    fn try_from(Snapshot { index, term, conf_state }: Snapshot) -> Result<Self, String> {
        let (last, handle) = (EntryId::new(term, index), SnapshotHandle(index));
        Ok(Self { last, configuration: conf_state.try_into()?, handle })
    }
}

/// A membership change.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Change {
    transition: u8,
    /// Go writes an empty list as `null`.
    changes: Option<Vec<Single>>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Single {
    #[serde(rename = "type")]
    kind: u8,
    node_id: NodeId,
}

const TRANSITIONS: [Transition; 3] =
    [Transition::Automatic, Transition::JointImplicit, Transition::JointExplicit];

const CHANGES: [fn(NodeId) -> MemberChange; 4] =
    [MemberChange::AddVoter, MemberChange::Remove, MemberChange::Update, MemberChange::AddLearner];

impl From<&ConfChange> for Change {
    fn from(ConfChange { transition, changes, context: _ }: &ConfChange) -> Self {
        let single = |change: &MemberChange| {
            let (kind, node_id) = match *change {
                MemberChange::AddVoter(id) => (0, id),
                MemberChange::Remove(id) => (1, id),
                MemberChange::Update(id) => (2, id),
                MemberChange::AddLearner(id) => (3, id),
            };
            Single { kind, node_id }
        };
        Self { transition: *transition as u8, changes: Some(changes.iter().map(single).collect()) }
    }
}

impl TryFrom<Change> for ConfChange {
    type Error = String;

    fn try_from(Change { transition, changes }: Change) -> Result<Self, String> {
        let transition = TRANSITIONS.get(usize::from(transition)).copied();
        let single = |Single { kind, node_id }: Single| Some(CHANGES.get(usize::from(kind))?(node_id));
        let changes = changes.unwrap_or_default().into_iter().map(single).collect::<Option<Vec<_>>>();
        let (transition, changes) =
            transition.zip(changes).ok_or("it puts a membership change into the log that is none")?;
        Ok(Self { transition, changes, context: Bytes::new() })
    }
}
