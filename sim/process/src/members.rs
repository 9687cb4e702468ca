//! Support for Rafts whose membership entries contain the complete new configuration. In wavetank,
//! such an entry contains only the changes.

use std::collections::{BTreeMap, BTreeSet};

use raft_types::{
    ConfChange, Configuration, Leave, Majority, MemberChange, NodeId, Payload, SnapshotMeta, Transition,
};

use crate::{
    abort::{Abort, Broken},
    adapter::{Boot, Recovered},
};

/// The configurations in a Raft's log, by index.
///
/// An [`Adapter`](crate::Adapter) gives it the whole configuration of each membership entry that it writes,
/// and gets the entry's [payload](Self::payload). After a restart, it returns the whole configurations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Configurations {
    /// The configuration of the snapshot, or else the founding one.
    first: Configuration,
    later: BTreeMap<u64, Configuration>,
}

impl Configurations {
    /// Reads the configurations of the recovered snapshot, and of the entries after it.
    ///
    /// # Errors
    /// Returns an error if the founding members or a recovered change are invalid.
    pub fn recover(boot: &Boot, recovered: &Recovered) -> Result<Self, String> {
        let first = boot.founding().map_err(|error| error.to_string())?;
        let mut all = Self { first, later: BTreeMap::new() };
        let mut covered = 0;
        if let Some(snapshot) = &recovered.snapshot {
            all.install(&snapshot.meta);
            covered = snapshot.meta.last.index.0;
        }
        for (id, entry) in recovered.log.iter().filter(|(id, _)| covered < id.index.0) {
            if let Payload::ConfChange(change) = &entry.payload {
                let changed =
                    change.apply_to(all.latest()).map_err(|error| format!("entry {id}: {error}"))?;
                all.later.insert(id.index.0, changed.configuration);
            }
        }
        Ok(all)
    }

    /// Notes a write that replaces all entries after the index `prev`. `written` are its membership
    /// entries, each with its index.
    pub fn write(&mut self, prev: u64, written: impl IntoIterator<Item = (u64, Configuration)>) {
        self.later.split_off(&(prev + 1));
        self.later.extend(written);
    }

    /// Notes a write that replaces the whole log by a snapshot.
    pub fn install(&mut self, snapshot: &SnapshotMeta) {
        self.first.clone_from(&snapshot.configuration);
        self.later.clear();
    }

    /// Returns the configuration as of this index.
    pub fn at(&self, index: u64) -> &Configuration {
        self.later.range(..=index).next_back().map_or(&self.first, |(_, configuration)| configuration)
    }

    /// Returns the configuration as of the last entry.
    pub fn latest(&self) -> &Configuration {
        self.at(u64::MAX)
    }

    /// Returns the payload of the entry at this index, which has no command. It is a no-op if the entry
    /// changes nothing.
    ///
    /// # Panics
    /// Ends the run with a violation of `ConfigurationSafety` if the entry changes the voters in an unsafe way.
    /// Any other entry that wavetank's log cannot hold is reported as unsupported.
    pub fn payload(&self, index: u64) -> Payload {
        self.payload_with_commit(index, u64::MAX)
    }

    /// Like [`payload`](Self::payload), for a caller that knows the writer's commit index. A Raft that computes
    /// two changes from the same members makes one step of both, which is then its bug.
    pub(crate) fn payload_with_commit(&self, index: u64, commit: u64) -> Payload {
        let (before, after) = (self.at(index.saturating_sub(1)), self.at(index));
        exact_payload(before, after).unwrap_or_else(|words| {
            let is_pending = self.at(commit.min(index.saturating_sub(1))).voters() != before.voters();
            let overlaps = is_pending && before.voters() != after.voters() && !before.is_joint();
            let invariant = overlaps.then_some(Broken::OverlappingChanges).or(unsafe_step(before, after));
            let Some(invariant) = invariant else { Abort::Unsupported(words).raise() };
            let (before, after) = (voters_in_words(before), voters_in_words(after));
            let message =
                format!("wrote the configuration ({after}) at index {index}, directly after ({before})");
            Abort::broken(invariant, message).raise()
        })
    }
}

/// The invariant that is broken if these voters directly follow each other in a log.
fn unsafe_step(before: &Configuration, after: &Configuration) -> Option<Broken> {
    let (before, after) = (before.voters(), after.voters());
    match (before.outgoing(), after.outgoing()) {
        (Some(_), Some(_)) => (before != after).then_some(Broken::OverlappingChanges),
        // A change may also be taken back.
        (Some(old), None) => {
            (![old, before.incoming()].contains(&after.incoming())).then_some(Broken::OverlappingChanges)
        }
        (None, Some(old)) => (old != before.incoming()).then_some(Broken::SkippedJoint),
        (None, None) => {
            let (old, new) = (before.incoming().voters(), after.incoming().voters());
            let all = old.len() + new.iter().filter(|id| !old.contains(id)).count();
            let majority = |voters: &[NodeId]| voters.len() / 2 + 1;
            (majority(old) + majority(new) <= all).then_some(Broken::SkippedJoint)
        }
    }
}

fn voters_in_words(configuration: &Configuration) -> String {
    let listed = |half: &Majority| Vec::from_iter(half.voters().iter().map(NodeId::to_string)).join(" ");
    let new = listed(configuration.voters().incoming());
    match configuration.voters().outgoing() {
        Some(old) => format!("old voters {}, new voters {new}", listed(old)),
        None => new,
    }
}

/// Returns a configuration that is not joint. For a joint one, use [`Configuration::new`].
///
/// # Panics
/// Panics if an id is 0, or is in both lists.
pub fn configuration(voters: &[u64], learners: &[u64]) -> Configuration {
    let id = |number: &u64| NodeId::new(*number).expect("servers are numbered from 1");
    let majority = voters.iter().map(id).collect::<Majority>();
    Configuration::new(majority.into(), learners.iter().map(id).collect(), BTreeSet::new(), None)
        .unwrap_or_else(|error| panic!("voters {voters:?} and learners {learners:?}: {error}"))
}

/// Like [`payload`], but returns the message of an [`Abort::Unsupported`] if no payload
/// leads from `before` to `after`.
pub fn exact_payload(before: &Configuration, after: &Configuration) -> Result<Payload, String> {
    let payload = payload(before, after);
    if let Payload::ConfChange(change) = &payload
        && !change.apply_to(before).is_ok_and(|changed| changed.configuration == *after)
    {
        let what = match before.is_joint() {
            true => "changes members in another way than by ending its joint configuration",
            false => "changes several members in one entry without joint consensus",
        };
        return Err(format!("{what}. The checks do not support such a change: refuse the request for it"));
    }
    Ok(payload)
}

/// Returns the payload of an entry that changes the configuration from `before` to `after`.
pub fn payload(before: &Configuration, after: &Configuration) -> Payload {
    if before == after {
        return Payload::Noop;
    }
    if before.is_joint() {
        return Payload::ConfChange(Box::new(ConfChange::leave_joint()));
    }
    let place = |members: &Configuration, id| match members.voters().incoming().contains(id) {
        true => MemberChange::AddVoter(id),
        false if members.is_learner(id) || members.learners_next().contains(&id) => {
            MemberChange::AddLearner(id)
        }
        false => MemberChange::Remove(id),
    };
    let ids = before.members().into_iter().chain(after.members()).collect::<BTreeSet<_>>();
    let moved = ids.into_iter().filter(|id| place(before, *id) != place(after, *id));
    let changes = moved.map(|id| place(after, id)).collect();
    let transition = match after.leave() {
        None => Transition::Automatic,
        Some(Leave::Automatic) => Transition::JointImplicit,
        Some(Leave::Explicit) => Transition::JointExplicit,
    };
    Payload::ConfChange(Box::new(ConfChange { transition, changes, ..ConfChange::default() }))
}

#[cfg(test)]
mod tests {
    use raft_types::{Entry, EntryId, HardState, LogIndex, LogSlice, SnapshotHandle, Term};

    use super::*;
    use crate::{RaftOptions, StoredSnapshot};

    fn recover(snapshot: Option<SnapshotMeta>, payloads: Vec<Payload>) -> Configurations {
        let id = NodeId::new(1).unwrap();
        let boot = Boot {
            program: String::new(),
            id,
            voters: vec![id],
            learners: Vec::new(),
            incarnation: 0,
            seed: 0,
            options: RaftOptions::default(),
        };
        let entries = payloads.into_iter().map(|payload| Entry { term: Term(1), payload });
        let recovered = Recovered {
            hard_state: HardState::default(),
            commit: LogIndex(0),
            snapshot: snapshot.map(|meta| StoredSnapshot { meta, bytes: bytes::Bytes::new() }),
            log: LogSlice::new(EntryId::ORIGIN, entries.collect()).unwrap(),
        };
        Configurations::recover(&boot, &recovered).unwrap()
    }

    #[test]
    fn whole_configurations_survive_truncation_snapshots_and_restarts() {
        let with_learner = configuration(&[1], &[2]);
        let promoted = configuration(&[1, 2], &[]);
        let mut written = recover(None, Vec::new());
        written.write(0, [(1, with_learner.clone()), (2, configuration(&[1, 3], &[2]))]);
        written.write(1, [(3, promoted.clone())]);
        let payloads = Vec::from_iter((1..=3).map(|index| written.payload(index)));
        assert_eq!(payloads[1], Payload::Noop);

        let last = EntryId::new(1, 2);
        let snapshot = SnapshotMeta { last, configuration: with_learner.clone(), handle: SnapshotHandle(0) };
        for snapshot in [None, Some(snapshot)] {
            let recovered = recover(snapshot, payloads.clone());
            assert_eq!([recovered.at(2), recovered.latest()], [&with_learner, &promoted]);
        }
    }

    #[test]
    fn two_changes_in_one_entry_need_joint_consensus() {
        assert!(exact_payload(&configuration(&[1], &[]), &configuration(&[1, 2, 3], &[])).is_err());
    }
}
