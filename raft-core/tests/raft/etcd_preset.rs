//! The preset for etcd's behaviour, where it differs from the default.

use raft_core::{Config, LogIndex, Ticks};

use crate::cluster::{Cluster, append, at};

/// Entries may be applied as soon as they are committed.
#[test]
fn entries_are_applied_before_they_are_durable() {
    let mut cluster = Cluster::configured(3, |config| *config = Config::etcd(config.id));
    cluster.slow_disk(2);
    cluster.tell(2, 1, 1, append(at(0, 0), &[1], 1));
    assert_eq!(cluster.applied(2).len(), 1);
    assert_eq!(cluster.raft(2).applied(), LogIndex(1));
}

/// Servers with this preset elect, replicate and commit like any others.
#[test]
fn a_cluster_works_with_the_etcd_preset() {
    let mut cluster = Cluster::configured(3, |config| *config = Config::etcd(config.id));
    cluster.elect(2);
    cluster.act(1, |raft| raft.propose("x".into())).expect("it is passed on");
    cluster.settle();
    for id in 1..=3 {
        assert_eq!(cluster.applied(id).len(), 2);
    }
    let config: &Config = cluster.raft(1).config();
    assert_eq!(config.heartbeat_interval, Ticks(1));
}
