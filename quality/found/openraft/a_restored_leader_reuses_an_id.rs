//! `openraft` 0.10.0-alpha.37 can give two entries the same id when a leader loses power. This test
//! fails with `openraft` and `openraft-memstore` `=0.10.0-alpha.37`, and `tokio` with `macros` and `rt`.
//!
//! A leader sends an entry to a follower before the entry is durable on its own disk. It loses power,
//! and the entry with it. After the restart it leads in the same term without an election, and gives
//! the next entry the same id. The follower already has an entry with this id, so it ignores the new
//! one and acknowledges it. The client hears that its command is committed, but only the leader has it.
//!
//! The documentation of `enable_leader_restore` warns only of state machines that lose their state.
//! This one loses nothing. With `Some(false)` the server has to be elected again, and the test passes.

use std::{
    collections::BTreeSet,
    future::Future,
    io::{self, Cursor},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use openraft::{
    Config, EntryPayload, Raft, RaftLogReader, RaftNetworkFactory, RaftNetworkV2,
    alias::{EntryOf, LogIdOf, SnapshotOf, VoteOf},
    errors::{RPCError, ReplicationClosed, StreamingError},
    network::RPCOption,
    raft::*,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use openraft_memstore::{ClientRequest, MemLogStore, MemStateMachine, TypeConfig as C, new_mem_store};

/// A log whose disk can stop. Entries can then be read, but are never flushed.
#[derive(Clone)]
struct Log {
    entries: Arc<MemLogStore>,
    stopped: Arc<AtomicBool>,
}

impl RaftLogStorage<C> for Log {
    type LogReader = Arc<MemLogStore>;
    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<C>) -> io::Result<()>
    where
        I: IntoIterator<Item = EntryOf<C>> + Send,
        I::IntoIter: Send,
    {
        let flushed = if self.stopped.load(Relaxed) { IOFlushed::noop() } else { flushed };
        self.entries.append(entries, flushed).await
    }
    async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
        self.entries.get_log_state().await
    }
    async fn get_log_reader(&mut self) -> Arc<MemLogStore> {
        self.entries.clone()
    }
    async fn save_vote(&mut self, vote: &VoteOf<C>) -> io::Result<()> {
        self.entries.save_vote(vote).await
    }
    async fn truncate_after(&mut self, last: Option<LogIdOf<C>>) -> io::Result<()> {
        self.entries.truncate_after(last).await
    }
    async fn purge(&mut self, last: LogIdOf<C>) -> io::Result<()> {
        self.entries.purge(last).await
    }
}

/// The leader's link to its only follower, which itself sends nothing.
#[derive(Clone)]
struct Link(Option<Raft<C, Arc<MemStateMachine>>>);

impl RaftNetworkFactory<C> for Link {
    type Network = Self;
    async fn new_client(&mut self, _: u64, _: &()) -> Self {
        self.clone()
    }
}

type Answer<T> = Result<T, RPCError<C>>;

impl RaftNetworkV2<C> for Link {
    type SnapshotData = Cursor<Vec<u8>>;
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<C>,
        _: RPCOption,
    ) -> Answer<AppendEntriesResponse<C>> {
        Ok(self.0.as_ref().unwrap().append_entries(request).await.unwrap())
    }
    async fn vote(&mut self, request: VoteRequest<C>, _: RPCOption) -> Answer<VoteResponse<C>> {
        Ok(self.0.as_ref().unwrap().vote(request).await.unwrap())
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

fn command(status: &str) -> ClientRequest {
    ClientRequest { client: "client".into(), serial: 0, status: status.into() }
}

#[tokio::test]
async fn a_committed_entry_is_on_both_servers() {
    let config = Config { enable_elect: false, ..Config::default() };
    let (mut copy, machine) = new_mem_store();
    let follower = Raft::new(2, Arc::new(config), Link(None), copy.clone(), machine).await.unwrap();

    let config = Arc::new(Config { enable_leader_restore: None, ..Config::default() });
    let (entries, machine) = new_mem_store();
    let mut log = Log { entries, stopped: Arc::default() };
    let start = |log| Raft::new(1, config.clone(), Link(Some(follower.clone())), log, machine.clone());
    let leader = start(log.clone()).await.unwrap();
    leader.initialize(BTreeSet::from([1, 2])).await.unwrap();
    leader.wait(None).leader_with_quorum_acked(None, "elected").await.unwrap();
    let flushed = leader.client_write(command("flushed")).await.unwrap().log_id;

    log.stopped.store(true, Relaxed);
    leader.client_write_ff(command("first"), None).await.unwrap();
    follower.wait(None).log_index(Some(flushed.index + 1), "sent").await.unwrap();

    // The power fails, and comes back.
    leader.shutdown().await.unwrap();
    log.truncate_after(Some(flushed)).await.unwrap();
    log.stopped.store(false, Relaxed);
    let leader = start(log).await.unwrap();

    // In an election the follower refuses its vote, because its own log is longer.
    let one_second = Some(Duration::from_secs(1));
    let Ok(_) = leader.wait(one_second).leader_with_quorum_acked(None, "restored").await else { return };
    let committed = leader.client_write(command("second")).await.unwrap().log_id;
    let held = copy.try_get_log_entries(committed.index..).await.unwrap();
    assert_eq!(held[0].log_id, committed);
    let EntryPayload::Normal(held) = &held[0].payload else { panic!("{held:?}") };
    assert_eq!(held.status, "second", "{committed} on the follower");
}
