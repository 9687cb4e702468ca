//! `openraft` 0.10.0-alpha.37 panics when a snapshot is older than the log. This test fails with
//! `openraft` and `openraft-memstore` `=0.10.0-alpha.37`, and `tokio` with `macros` and `rt`.
//!
//! A leader compacts its log before it hears that a follower has the latest entries, and sends it a
//! snapshot. The follower installs it although its own log is longer. openraft then asserts that the
//! position that it has given to the storage never goes back. Without debug assertions we have seen
//! no harm. wavetank's `Cargo.toml` switches them off for openraft: turn them on to see this there.

use std::{future::Future, io::Cursor, sync::Arc};

use openraft::{
    Config, Raft, RaftNetworkFactory, RaftNetworkV2, RaftSnapshotBuilder,
    alias::{EntryOf, LogIdOf, SnapshotOf, VoteOf},
    entry::RaftEntry,
    errors::{RPCError, ReplicationClosed, StreamingError},
    network::RPCOption,
    raft::*,
    vote::RaftLeaderId,
};
use openraft_memstore::{TypeConfig as C, new_mem_store};

/// A network without other servers.
struct NoPeers;

impl RaftNetworkFactory<C> for NoPeers {
    type Network = Self;
    async fn new_client(&mut self, _: u64, _: &()) -> Self {
        Self
    }
}

type Answer<T> = Result<T, RPCError<C>>;

impl RaftNetworkV2<C> for NoPeers {
    type SnapshotData = Cursor<Vec<u8>>;
    async fn append_entries(
        &mut self,
        _: AppendEntriesRequest<C>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<C>> {
        unreachable!()
    }
    async fn vote(&mut self, _: VoteRequest<C>, _: RPCOption) -> Answer<VoteResponse<C>> {
        unreachable!()
    }
    async fn full_snapshot(
        &mut self,
        _: VoteOf<C>,
        _: SnapshotOf<C, Self::SnapshotData>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        unreachable!()
    }
}

#[tokio::test]
async fn a_snapshot_may_come_late() {
    let (log, mut machine) = new_mem_store();
    let raft = Raft::new(1, Arc::new(Config::default()), NoPeers, log, machine.clone()).await.unwrap();
    let vote = VoteOf::<C>::new_committed(1, 2);
    let id = |index| LogIdOf::<C>::new(vote.leader_id.to_committed(), index);
    let entries = (0..4).map(|index| EntryOf::<C>::new_blank(id(index))).collect();
    raft.append_entries(AppendEntriesRequest { vote, prev_log_id: None, entries, leader_commit: None })
        .await
        .unwrap();
    let mut snapshot = machine.build_snapshot().await.unwrap();
    snapshot.meta.last_log_id = Some(id(2));
    raft.install_full_snapshot(vote, snapshot).await.unwrap();
}
