//! Tracks the configurations of a server, as read from its log by an [auditor](crate::audit).
//!
//! A configuration takes effect at the index where the server applies it. Elections, pre-votes and
//! commits are checked against the configuration that the server had when it counted the quorum.
//! The configuration reported by the implementation is normally just compared with the one from the
//! log. The checks only rely on it if the log cannot be read.

use std::{collections::BTreeMap, sync::Arc};

use wavetank_process::raft_core::{ConfChange, Configuration, LogIndex};

use crate::checking::{
    audit::{Auditor, DurableState},
    members::Members,
};

/// The configurations that have been in force on one server since it booted, each with its first
/// index.
#[derive(Clone, Debug, Hash)]
pub struct Configurations {
    list: Vec<(LogIndex, Arc<Members>)>,
    /// The applied index up to which the configurations are known.
    read_to: LogIndex,
}

impl Configurations {
    /// The founding configuration, for a server that has applied nothing.
    pub(crate) fn founding(members: Arc<Members>) -> Self {
        Self { list: vec![(LogIndex(0), members)], read_to: LogIndex(0) }
    }

    /// The configuration in force at this applied index.
    pub(crate) fn at(&self, applied: LogIndex) -> &Arc<Members> {
        let later = self.list.iter().rposition(|(from, _)| *from <= applied);
        &self.list[later.unwrap_or(0)].1
    }

    /// The configurations that were in force while the applied index went from `from` to `to`.
    pub(crate) fn between(&self, from: LogIndex, to: LogIndex) -> impl Iterator<Item = &Arc<Members>> {
        let later = self.list.iter().filter(move |(index, _)| from < *index && *index <= to);
        std::iter::once(self.at(from)).chain(later.map(|(_, members)| members))
    }

    /// Every configuration, with its first index.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &(LogIndex, Arc<Members>)> {
        self.list.iter()
    }

    /// The latest configuration, and the applied index up to which it is known.
    pub fn latest(&self) -> (LogIndex, &Members) {
        (self.read_to, self.at(self.read_to))
    }

    /// Reads the changes that were compacted before anything had looked at them. The snapshot alone
    /// would not tell at which indexes its members came into force.
    pub(crate) fn read_compacted(&mut self, auditor: &dyn Auditor, applied: LogIndex) {
        let log = auditor.state();
        let Some((compacted, snapshot)) = auditor.compacted_changes().zip(log.snapshot.as_ref()) else {
            return;
        };
        let covered = snapshot.last.index;
        if log.base.index <= self.read_to || applied < covered || covered <= self.read_to {
            return;
        }
        let mut read = self.clone();
        read.apply(compacted, log.base.index.min(covered));
        read.apply(&log.changes, covered);
        // Otherwise the snapshot has come from another server, and covers changes that were never here.
        if **read.at(covered) == *snapshot.members {
            *self = read;
        }
    }

    /// Continues to read the log, up to the applied index. The log must begin at or before this
    /// index.
    pub(crate) fn read(&mut self, log: &DurableState, applied: LogIndex) {
        if self.read_to < log.base.index
            && let Some(snapshot) = &log.snapshot
        {
            if **self.at(snapshot.last.index) != *snapshot.members {
                self.enter(snapshot.last.index, Arc::clone(&snapshot.members));
            }
            self.read_to = snapshot.last.index;
        }
        self.apply(&log.changes, applied);
    }

    /// Applies those of these changes that come next, up to this index.
    fn apply(&mut self, changes: &BTreeMap<LogIndex, ConfChange>, applied: LogIndex) {
        if applied <= self.read_to {
            return;
        }
        for (index, change) in changes.range(self.read_to.next()..=applied) {
            if let Some(next) = self.at(*index).after(change) {
                self.enter(*index, Arc::new(next));
            }
        }
        self.read_to = applied;
    }

    /// Uses the configuration that an implementation reports, if no log can be read.
    pub(crate) fn believe(&mut self, reported: &Configuration, applied: LogIndex) {
        if !self.at(applied).are(reported) {
            self.enter(applied, Arc::new(Members::from(reported)));
        }
        self.read_to = self.read_to.max(applied);
    }

    /// Adds a configuration that is in force from `index` on, after all those before it.
    pub(super) fn enter(&mut self, index: LogIndex, members: Arc<Members>) {
        self.list.push((index, members));
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::{EntryId, MemberChange};

    use super::*;
    use crate::checking::{
        audit::AuditSnapshot,
        checks::testing::{change, node},
    };

    fn founding(voters: &[u64]) -> Members {
        Members::founding(voters.iter().copied().map(node), [])
    }

    #[test]
    fn a_log_is_read_as_far_as_it_is_applied_and_a_snapshot_stands_for_what_is_gone() {
        let mut log = DurableState::default();
        log.changes.insert(LogIndex(3), change(&[MemberChange::AddVoter(node(4))]));
        log.changes.insert(LogIndex(5), change(&[MemberChange::Remove(node(1))]));
        let mut read = Configurations::founding(Arc::new(founding(&[1, 2, 3])));
        read.read(&log, LogIndex(4));
        assert_eq!(read.at(LogIndex(2)).to_string(), "n1 n2 n3");
        assert_eq!(read.at(LogIndex(4)).to_string(), "n1 n2 n3 n4");
        read.read(&log, LogIndex(6));
        assert_eq!(read.at(LogIndex(6)).to_string(), "n2 n3 n4");
        assert_eq!(read.between(LogIndex(3), LogIndex(5)).count(), 2);
        log.base = EntryId::new(1, 9);
        log.changes.clear();
        let (last, members) = (log.base, Arc::new(founding(&[4])));
        log.snapshot = Some(AuditSnapshot { last, is_whole: true, members });
        read.read(&log, LogIndex(9));
        assert_eq!(read.at(LogIndex(9)).to_string(), "n4");
        let known = read.iter().count();
        log.base = EntryId::new(1, 12);
        let (last, members) = (log.base, Arc::new(founding(&[4])));
        log.snapshot = Some(AuditSnapshot { last, is_whole: true, members });
        read.read(&log, LogIndex(12));
        assert_eq!(read.iter().count(), known, "nothing has changed");
    }
}
