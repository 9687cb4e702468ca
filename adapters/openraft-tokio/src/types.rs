//! Converts between an application's openraft types and the simulator's.
//!
//! The log and the network carry only the converted forms. Their code is therefore compiled once, instead of
//! with every edit of a test, and traces show the same terms and indexes as the checks.

use std::{any::type_name, collections::BTreeSet};

use bytes::Bytes;
use openraft::{
    ChangeMembers, Entry, EntryPayload, LogId, Membership, RaftTypeConfig, SnapshotMeta, StoredMembership,
    alias::{CommittedLeaderIdOf, EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf, VoteOf},
    impls::{leader_id_adv, leader_id_std},
    vote::{RaftLeaderId, RaftVote},
};
use serde::{Deserialize, Serialize};
use wavetank_tokio::{
    Content, Kv, Snapshot,
    process::{
        StateMachine as _, message,
        raft_core::{Configuration, EntryId, Leave, LogIndex, Majority, NodeId, Term, Voters},
        request_in,
    },
};

/// The type configurations that the simulator supports. In `declare_raft_types!`, you may choose `D`, `R`,
/// a `Node` that implements `Default`, and either of openraft's leader ids.
pub trait Types:
    RaftTypeConfig<
        NodeId = u64,
        Node: Default,
        Term = u64,
        LeaderId: LeaderId,
        Membership = Members<Self>,
        MembershipEdit = ChangeMembers<u64, <Self as RaftTypeConfig>::Node>,
        Payload = EntryPayload<<Self as RaftTypeConfig>::D, Members<Self>>,
        Entry = Entry<CommittedLeaderIdOf<Self>, EntryPayload<<Self as RaftTypeConfig>::D, Members<Self>>>,
    >
{
}

impl<C> Types for C where
    C: RaftTypeConfig<
            NodeId = u64,
            Node: Default,
            Term = u64,
            LeaderId: LeaderId,
            Membership = Members<C>,
            MembershipEdit = ChangeMembers<u64, <C as RaftTypeConfig>::Node>,
            Payload = EntryPayload<<C as RaftTypeConfig>::D, Members<C>>,
            Entry = Entry<CommittedLeaderIdOf<C>, EntryPayload<<C as RaftTypeConfig>::D, Members<C>>>,
        >
{
}

type Members<C> = Membership<u64, <C as RaftTypeConfig>::Node>;

/// The term of the first entry. It is openraft's term 0, in which no server leads.
pub(crate) const FIRST_TERM: u64 = 1;

/// Server ids are below this number.
const SERVERS: u64 = 100;

/// One of openraft's two kinds of leader ids.
pub trait LeaderId: RaftLeaderId<Term = u64, NodeId = u64> {
    /// Returns the term that the checks see for this leader.
    fn checked_term(leader: &Self::Committed) -> u64;

    /// Returns the leader of such a term. `server` is `None` for the id of an entry, which may not name one.
    fn of_checked_term(term: u64, server: Option<u64>) -> Self;
}

impl LeaderId for leader_id_adv::LeaderId<u64, u64> {
    fn checked_term(leader: &Self) -> u64 {
        assert!(leader.node_id < SERVERS, "server id {} is too large to encode in a term", leader.node_id);
        if leader.term == 0 { FIRST_TERM } else { leader.term * SERVERS + leader.node_id }
    }

    fn of_checked_term(term: u64, server: Option<u64>) -> Self {
        let encoded = if term == FIRST_TERM { 0 } else { term % SERVERS };
        Self::new(term / SERVERS, server.unwrap_or(encoded))
    }
}

impl LeaderId for leader_id_std::LeaderId<u64, u64> {
    fn checked_term(leader: &Self::Committed) -> u64 {
        leader.term + FIRST_TERM
    }

    fn of_checked_term(term: u64, server: Option<u64>) -> Self {
        Self::new(term - FIRST_TERM, server.unwrap_or(0))
    }
}

/// One of openraft's votes.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct Ballot {
    pub(crate) term: u64,
    pub(crate) candidate: u64,
    /// Whether the candidate is known to have won.
    pub(crate) won: bool,
}

impl Ballot {
    pub(crate) fn of<C: Types>(vote: &VoteOf<C>) -> Self {
        let leader = vote.leader_id();
        let term = C::LeaderId::checked_term(&leader.to_committed());
        Self { term, candidate: *leader.node_id(), won: vote.is_committed() }
    }

    pub(crate) fn vote<C: Types>(self) -> VoteOf<C> {
        C::Vote::from_leader_id(C::LeaderId::of_checked_term(self.term, Some(self.candidate)), self.won)
    }
}

pub(crate) fn entry_id<C: Types>(id: Option<&LogIdOf<C>>) -> EntryId {
    id.map_or(EntryId::ORIGIN, |id| EntryId {
        term: Term(C::LeaderId::checked_term(&id.leader_id)),
        index: LogIndex(id.index + 1),
    })
}

pub(crate) fn log_id<C: Types>(id: EntryId) -> Option<LogIdOf<C>> {
    let index = id.index.0.checked_sub(1)?;
    Some(LogId::new(C::LeaderId::of_checked_term(id.term.0, None).to_committed(), index))
}

/// openraft's log does not record whether a joint configuration ends by itself. If its leader is deposed,
/// an operator has to end it.
pub(crate) fn configuration<C: Types>(members: &Members<C>) -> Configuration {
    let half = |ids: &BTreeSet<u64>| ids.iter().copied().filter_map(NodeId::new).collect::<Majority>();
    let (voters, leave) = match &members.get_joint_config()[..] {
        [] => return Configuration::default(),
        [voters] => (half(voters).into(), None),
        [old, .., new] => (Voters::joint(half(new), half(old)), Some(Leave::Explicit)),
    };
    let learners = members.non_write_voter_ids().filter_map(NodeId::new).collect();
    Configuration::new(voters, learners, BTreeSet::new(), leave).expect("no learner is a voter")
}

pub(crate) fn membership<C: Types>(members: &Configuration) -> Members<C> {
    let halves = members.voters().outgoing().into_iter().chain([members.voters().incoming()]);
    let halves = halves.map(|half| half.voters().iter().map(|id| id.number()).collect()).collect();
    Membership::new_with_defaults(halves, members.members().into_iter().map(NodeId::number))
}

/// A log entry, without its index.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Written {
    pub(crate) term: u64,
    pub(crate) payload: Payload,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Payload {
    Blank,
    /// In JSON, which supports all of serde's attributes.
    Command(Bytes),
    Members(Configuration),
}

impl Written {
    pub(crate) fn of<C: Types>(entry: &EntryOf<C>) -> Self {
        let payload = match &entry.payload {
            EntryPayload::Blank => Payload::Blank,
            EntryPayload::Normal(command) => Payload::Command(to_json(command)),
            EntryPayload::Membership(members) => Payload::Members(configuration::<C>(members)),
        };
        Self { term: C::LeaderId::checked_term(&entry.log_id.leader_id), payload }
    }

    /// The entries that follow the index `after`.
    pub(crate) fn entries<C: Types>(after: u64, entries: &[Self]) -> Vec<EntryOf<C>> {
        let entry = |(index, Self { term, payload }): (u64, &Self)| Entry {
            log_id: log_id::<C>(EntryId::new(*term, index)).expect("indexes start at 1"),
            payload: match payload {
                Payload::Blank => EntryPayload::Blank,
                Payload::Command(json) => EntryPayload::Normal(from_json(json)),
                Payload::Members(members) => EntryPayload::Membership(membership::<C>(members)),
            },
        };
        (after + 1..).zip(entries).map(entry).collect()
    }

    pub(crate) fn describe(&self) -> (u64, Content) {
        let content = match &self.payload {
            Payload::Blank => Content::Noop,
            Payload::Command(json) => Content::Command(shown_command(json)),
            Payload::Members(members) => Content::Members(members.clone()),
        };
        (self.term, content)
    }
}

/// A command as the checks see it. If the application has proposed the bytes of `frame_command`, the checks
/// see these bytes instead of their JSON encoding, and so can trace the entry back to its request.
pub(crate) fn shown_command(json: &Bytes) -> Bytes {
    let bytes = json.starts_with(b"[").then(|| serde_json::from_slice::<Vec<u8>>(json).ok()).flatten();
    bytes.filter(|bytes| request_in(bytes).is_some()).map_or_else(|| json.clone(), Bytes::from)
}

/// Renders the result of [`shown_command`].
pub(crate) fn render_command(command: &[u8]) -> String {
    let Some((id, request)) = request_in(command) else {
        return String::from_utf8_lossy(command).into_owned();
    };
    let json = serde_json::from_slice::<serde_json::Value>(request);
    let words = json.map_or_else(|_| Kv::render(request), |json| json.to_string());
    format!("{} #{} {words}", id.client, id.sequence)
}

/// Fields are sorted. Otherwise a command with a hash map would be a different entry on each server.
pub(crate) fn to_json<T: Serialize>(value: &T) -> Bytes {
    let value = serde_json::to_value(value);
    let mut value =
        value.unwrap_or_else(|error| panic!("cannot serialize a {} as JSON: {error}", type_name::<T>()));
    value.sort_all_objects();
    value.to_string().into()
}

pub(crate) fn from_json<T: serde::de::DeserializeOwned>(json: &[u8]) -> T {
    serde_json::from_slice(json).unwrap_or_else(|error| {
        panic!("expected a {}, but got `{}`: {error}", type_name::<T>(), String::from_utf8_lossy(json))
    })
}

/// A snapshot for the disk or the network. Its data begins with the id of the entry that lists its members.
pub(crate) fn pack<C: Types>(meta: &SnapshotMetaOf<C>, data: Bytes) -> Snapshot {
    let listed = entry_id::<C>(meta.last_membership.log_id().as_ref());
    let members = configuration::<C>(meta.last_membership.membership());
    Snapshot::new(entry_id::<C>(meta.last_log_id.as_ref()), members, message::encode(&(listed, data)))
}

pub(crate) fn unpack<C: Types>(snapshot: &Snapshot) -> (SnapshotMetaOf<C>, Bytes) {
    let (listed, data) = message::decode(snapshot.data()).expect("`pack` has encoded it");
    let last_membership = log_id::<C>(listed).map_or_else(StoredMembershipOf::<C>::default, |listed| {
        StoredMembership::new(Some(listed), membership::<C>(&snapshot.members))
    });
    (SnapshotMeta { last_log_id: log_id::<C>(snapshot.last), last_membership }, data)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_framed_request_is_shown_without_its_json() {
        let render = |bytes: &[u8]| render_command(&shown_command(&to_json(&bytes)));
        let framed = [&2_u64.to_le_bytes()[..], &7_u64.to_le_bytes(), b"true"].concat();
        assert_eq!(render(&framed), "c2 #7 true");
        assert_eq!(render(&[1; 16]), "[1,1,1,1,1,1,1,1,1,1,1,1,1,1,1,1]");
    }

    #[test]
    fn floats_pass_through_json_unchanged() {
        for float in (0..1_000).map(|number| f64::from(number) / 7.0) {
            assert_eq!(from_json::<f64>(&to_json(&float)), float);
        }
    }
}
