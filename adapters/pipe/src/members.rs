//! Configurations and membership changes, in the JSON format of etcd's Raft library.

use std::collections::BTreeSet;

use bytes::Bytes;
use raft_types::{
    ConfChange, Configuration, EntryId, Leave, Majority, MemberChange, NodeId, SnapshotHandle, SnapshotMeta,
    Transition, Voters,
};
use serde::{Deserialize, Serialize};

/// The members of the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct JsonMembers {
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

impl From<&Configuration> for JsonMembers {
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

impl TryFrom<JsonMembers> for Configuration {
    type Error = String;

    fn try_from(members: JsonMembers) -> Result<Self, String> {
        let JsonMembers { voters, voters_outgoing, learners, learners_next, auto_leave } = members;
        let leave = if auto_leave { Leave::Automatic } else { Leave::Explicit };
        let (voters, leave) = match voters_outgoing.is_empty() {
            true => (Majority::from(voters).into(), None),
            false => (Voters::joint(voters.into(), voters_outgoing.into()), Some(leave)),
        };
        Self::new(voters, set_of(learners), set_of(learners_next), leave).map_err(|error| error.to_string())
    }
}

/// Unlike `collect`, this makes the compiler instantiate no sort.
pub(crate) fn set_of<T: Ord>(elements: Vec<T>) -> BTreeSet<T> {
    let mut set = BTreeSet::new();
    set.extend(elements);
    set
}

/// A snapshot without its bytes.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct JsonSnapshot {
    index: u64,
    term: u64,
    conf_state: JsonMembers,
}

impl From<&SnapshotMeta> for JsonSnapshot {
    fn from(meta: &SnapshotMeta) -> Self {
        let EntryId { index, term } = meta.last;
        Self { index: index.0, term: term.0, conf_state: (&meta.configuration).into() }
    }
}

impl TryFrom<JsonSnapshot> for SnapshotMeta {
    type Error = String;

    fn try_from(JsonSnapshot { index, term, conf_state }: JsonSnapshot) -> Result<Self, String> {
        let (last, handle) = (EntryId::new(term, index), SnapshotHandle(index));
        Ok(Self { last, configuration: conf_state.try_into()?, handle })
    }
}

/// A membership change.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct JsonChange {
    /// Encoders of protocol buffers leave out a field that is 0.
    #[serde(default)]
    transition: u8,
    /// Go writes an empty list as `null`.
    changes: Option<Vec<JsonMemberChange>>,
}

#[derive(Debug, Serialize, Deserialize)]
struct JsonMemberChange {
    #[serde(rename = "type", default)]
    kind: u8,
    node_id: NodeId,
}

const TRANSITIONS: [Transition; 3] =
    [Transition::Automatic, Transition::JointImplicit, Transition::JointExplicit];

const CHANGES: [fn(NodeId) -> MemberChange; 4] =
    [MemberChange::AddVoter, MemberChange::Remove, MemberChange::Update, MemberChange::AddLearner];

impl From<&ConfChange> for JsonChange {
    fn from(ConfChange { transition, changes, context: _ }: &ConfChange) -> Self {
        let single = |change: &MemberChange| {
            let (kind, node_id) = match *change {
                MemberChange::AddVoter(id) => (0, id),
                MemberChange::Remove(id) => (1, id),
                MemberChange::Update(id) => (2, id),
                MemberChange::AddLearner(id) => (3, id),
            };
            JsonMemberChange { kind, node_id }
        };
        Self { transition: *transition as u8, changes: Some(changes.iter().map(single).collect()) }
    }
}

impl TryFrom<JsonChange> for ConfChange {
    type Error = String;

    fn try_from(JsonChange { transition, changes }: JsonChange) -> Result<Self, String> {
        let transition = TRANSITIONS.get(usize::from(transition)).copied();
        let single = |JsonMemberChange { kind, node_id }: JsonMemberChange| {
            Some(CHANGES.get(usize::from(kind))?(node_id))
        };
        let changes = changes.unwrap_or_default().into_iter().map(single).collect::<Option<Vec<_>>>();
        let (transition, changes) =
            transition.zip(changes).ok_or("the log contains an invalid membership change")?;
        Ok(Self { transition, changes, context: Bytes::new() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_that_are_zero_may_be_left_out() {
        let read = |text| ConfChange::try_from(serde_json::from_str::<JsonChange>(text).unwrap()).unwrap();
        let whole = read(r#"{"transition":0,"changes":[{"type":0,"node_id":4}]}"#);
        assert_eq!(whole.changes, [MemberChange::AddVoter(NodeId::new(4).unwrap())]);
        assert_eq!(read(r#"{"changes":[{"node_id":4}]}"#), whole);
        assert_eq!(read("{}"), read(r#"{"transition":0,"changes":[]}"#));
    }
}
