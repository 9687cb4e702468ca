//! Tracks the configuration of servers that apply a membership change as soon as it is appended.
//!
//! This is the behavior described in the Raft paper (§6), and most implementations follow it. If
//! the change is later removed from the log, the server reverts to the previous configuration.

use std::sync::Arc;

use wavetank_process::raft_core::{ConfChange, Configuration, LogIndex};

use crate::checking::{
    audit::{AuditSnapshot, DurableState},
    members::Members,
};

/// The configurations that a log leads to, up to index `to`, each with the index of its change. The
/// first is the configuration of the snapshot, or the founding configuration.
pub(super) fn configurations(
    log: &DurableState,
    founding: &Arc<Members>,
    to: LogIndex,
) -> Vec<(LogIndex, Arc<Members>)> {
    let first = match &log.snapshot {
        Some(snapshot) => (snapshot.last.index, Arc::clone(&snapshot.members)),
        None => (LogIndex(0), Arc::clone(founding)),
    };
    let mut configurations = vec![first];
    for (index, change) in log.changes.range(configurations[0].0.next()..) {
        let (_, latest) = &configurations[configurations.len() - 1];
        if let Some(next) = latest.after(change).filter(|_| *index <= to) {
            configurations.push((*index, Arc::new(next)));
        }
    }
    configurations
}

/// The configurations in force on a server during the latest event.
#[derive(Clone, Debug)]
pub(crate) struct Appended {
    /// The first one first.
    in_force: Vec<Arc<Members>>,
    /// The latest configuration in the in-memory log before and after the event, if that log has different
    /// membership changes than the written log. A server may compute quorums from either log.
    unwritten: [Option<Arc<Members>>; 2],
    /// What was read last. As long as the log says the same, there is nothing to compute.
    read: Option<Said>,
}

/// What a log says about members.
#[derive(Clone, Debug)]
struct Said {
    snapshot: Option<AuditSnapshot>,
    changes: Vec<(LogIndex, ConfChange)>,
}

impl Appended {
    /// The founding configuration, for a server with an empty log.
    pub(crate) fn founding(members: Arc<Members>) -> Self {
        Self { in_force: vec![members], unwritten: [None, None], read: None }
    }

    /// The configuration in force after the event.
    pub(crate) fn latest(&self) -> &Arc<Members> {
        self.in_force.last().expect("there is always one")
    }

    /// Every configuration that was in force during the event.
    pub(super) fn during_event(&self) -> impl Iterator<Item = &Arc<Members>> {
        self.in_force.iter().chain(self.unwritten.iter().flatten())
    }

    /// The configurations that may be in force after the event, written or not.
    pub(super) fn after_event(&self) -> impl Iterator<Item = &Arc<Members>> {
        std::iter::once(self.latest()).chain(&self.unwritten[1])
    }

    /// Reads the [log in memory](super::unwritten) after an event. `None` means that the written
    /// log has the same membership changes.
    pub(crate) fn read_unwritten(
        &mut self,
        log: Option<&DurableState>,
        founding: &Arc<Members>,
        last: LogIndex,
    ) {
        let latest = log.and_then(|log| configurations(log, founding, last).pop());
        self.unwritten = [self.unwritten[1].take(), latest.map(|(_, members)| members)];
    }

    /// Uses the configuration that the process reports, if no log can be read.
    pub(crate) fn believe(&mut self, reported: &Configuration) {
        self.in_force = vec![Arc::clone(self.latest()), Arc::new(Members::from(reported))];
        self.read = None;
    }

    /// Reads the log after an event, up to `last`, the end of the log in memory. Later entries may
    /// still be on the disk, but are about to be removed.
    pub(crate) fn read(&mut self, log: &DurableState, founding: &Arc<Members>, last: LogIndex) {
        let changes = log.changes.range(..=last);
        if let Some(said) = &self.read
            && said.snapshot == log.snapshot
            && changes.clone().eq(said.changes.iter().map(|(index, change)| (index, change)))
        {
            self.in_force.drain(..self.in_force.len() - 1);
            return;
        }
        let before = Arc::clone(self.latest());
        let changes = changes.map(|(index, change)| (*index, change.clone())).collect();
        self.read = Some(Said { snapshot: log.snapshot.clone(), changes });
        let all = configurations(log, founding, last);
        let kept = all.iter().rposition(|(_, members)| *members == before);
        // If the configuration from before the event is gone, each of the last two may have been in
        // force.
        let new = kept.map_or(all.len().saturating_sub(2), |kept| kept + 1);
        self.in_force =
            std::iter::once(before).chain(all.into_iter().skip(new).map(|(_, members)| members)).collect();
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::MemberChange;

    use super::*;
    use crate::checking::checks::testing::{change, node};

    #[test]
    fn a_change_counts_from_the_event_that_appends_it_until_one_that_removes_it() {
        let founding = Arc::new(Members::founding([1, 2, 3].map(node), []));
        let mut appended = Appended::founding(Arc::clone(&founding));
        let mut log = DurableState::default();
        let mut read = |log: &DurableState, last: u64| {
            appended.read(log, &founding, LogIndex(last));
            appended.during_event().map(|members| members.to_string()).collect::<Vec<_>>()
        };
        log.changes.insert(LogIndex(3), change(&[MemberChange::AddVoter(node(4))]));
        assert_eq!(read(&log, 3), ["n1 n2 n3", "n1 n2 n3 n4"]);
        assert_eq!(read(&log, 4), ["n1 n2 n3 n4"]);
        assert_eq!(read(&log, 2), ["n1 n2 n3 n4", "n1 n2 n3"], "it is still on the disk");
        log.changes.insert(LogIndex(3), change(&[MemberChange::Remove(node(1))]));
        log.changes.insert(LogIndex(5), change(&[MemberChange::AddLearner(node(1))]));
        assert_eq!(read(&log, 5), ["n1 n2 n3", "n2 n3", "n2 n3, learner n1"]);
    }

    #[test]
    fn a_change_that_is_only_in_memory_may_count_until_it_is_lost() {
        let founding = Arc::new(Members::founding([1, 2].map(node), []));
        let mut appended = Appended::founding(Arc::clone(&founding));
        let mut memory = DurableState::default();
        memory.changes.insert(LogIndex(3), change(&[MemberChange::Remove(node(2))]));
        let mut read = |log| {
            appended.read_unwritten(log, &founding, LogIndex(3));
            appended.during_event().map(|members| members.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(read(Some(&memory)), ["n1 n2", "n1"]);
        assert_eq!(read(None), ["n1 n2", "n1"], "it was in force when this event began");
        assert_eq!(read(None), ["n1 n2"]);
    }
}
