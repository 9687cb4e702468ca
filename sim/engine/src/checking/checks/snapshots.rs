//! Checks that a log only depends on a snapshot once the snapshot is durable (§5.1). If the log on
//! disk refers to a snapshot, that snapshot must be on the disk too.
//!
//! Checks cannot inspect the contents of a snapshot. The entries that it covers are considered
//! present as long as the snapshot on disk is intact. Other checks compare the term of the
//! snapshot's last entry with the committed entry at that index, and compare the restored state
//! machine with those of other servers at that index.

use super::{BuiltIn, Fact, FactKind, Finding, ObservedServer};
use crate::checking::names;

/// Checks that any snapshot referenced by the log on disk is present and intact. Otherwise, a
/// restarted process would have neither the entries nor the state that results from applying them.
#[derive(Clone, Debug, Hash)]
pub struct SnapshotDurability;

impl BuiltIn for SnapshotDurability {
    const NAME: &str = names::SNAPSHOT_DURABILITY;
    const INVARIANT: &str = "a snapshot is durable before the log refers to it, and the entries that it \
        covers are only removed after that (dissertation, §5.1).";
    const WANTS: &[FactKind] = &[FactKind::Persisted, FactKind::Crashed];

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let server = &cluster[position];
        let (Fact::Persisted | Fact::Crashed, Some(durable)) = (fact, server.durable()) else {
            return Finding::Unconcerned;
        };
        match &durable.snapshot {
            None => Finding::Trivial,
            Some(snapshot) if snapshot.is_whole => Finding::Holds,
            Some(snapshot) => Finding::violated(format!(
                "{}'s log on disk refers to a snapshot up to {}, but that snapshot is missing or damaged",
                server.id, snapshot.last
            ))
            .at([snapshot.last.index]),
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::EntryId;

    use super::*;
    use crate::checking::checks::testing::{cluster, compacted, durable};

    #[test]
    fn naming_a_snapshot_that_is_not_there_is_a_violation() {
        for fact in [Fact::Persisted, Fact::Crashed] {
            let mut cluster = cluster(1);
            durable(&mut cluster[0], 2, None, &[1, 2]);
            assert_eq!(SnapshotDurability.check(&fact, 0, &cluster), Finding::Trivial);
            compacted(&mut cluster[0], EntryId::new(2, 2), true, &[]);
            assert_eq!(SnapshotDurability.check(&fact, 0, &cluster), Finding::Holds);
            compacted(&mut cluster[0], EntryId::new(2, 2), false, &[]);
            assert!(matches!(SnapshotDurability.check(&fact, 0, &cluster), Finding::Violated(_)));
        }
    }
}
