//! Tests openraft storage against power loss. A log store can be tested alone or together with its
//! [state machine](server).
//!
//! These tests do not use the simulator. The store runs unmodified, on real files and with any
//! runtime.

mod server;

use std::{io, marker::PhantomData, path::Path};

use openraft::{
    Entry, EntryPayload, LogId, RaftLogReader, RaftTypeConfig, Vote,
    storage::{RaftLogStorage, RaftLogStorageExt},
};
use openraft_rt::AsyncRuntime;
use power_loss::{Implementation, Items, PowerLoss, RaftLog, RaftWrite, ReadError, Recorder};

use crate::types::LeaderId;
pub use server::power_loss_with_state_machine;

/// The type configuration that `declare_raft_types!` generates, with any command, node and runtime
/// types.
pub trait UsualTypes:
    RaftTypeConfig<
        NodeId = u64,
        Term = u64,
        LeaderId = LeaderId,
        Vote = Vote<LeaderId>,
        Entry = Entry<
            LeaderId,
            EntryPayload<<Self as RaftTypeConfig>::D, u64, <Self as RaftTypeConfig>::Node>,
        >,
    >
{
}

impl<C> UsualTypes for C where
    C: RaftTypeConfig<
            NodeId = u64,
            Term = u64,
            LeaderId = LeaderId,
            Vote = Vote<LeaderId>,
            Entry = Entry<LeaderId, EntryPayload<<C as RaftTypeConfig>::D, u64, <C as RaftTypeConfig>::Node>>,
        >
{
}

/// Tests an openraft log store. `open` opens the store in the given directory, or creates a new one
/// there:
///
/// ```no_run
/// use wavetank_openraft::{kv::LogStore, power_loss};
///
/// // In a test of yours: #[test] fn my_log_survives_power_loss() {
/// power_loss(LogStore::open).run();
/// ```
///
/// Votes, appended entries and truncations must survive a power loss once the store has
/// acknowledged them. The test only writes blank entries, and never purges the log.
pub fn power_loss<C: UsualTypes, L: RaftLogStorage<C>>(
    open: impl Fn(&Path) -> io::Result<L> + 'static,
) -> PowerLoss {
    PowerLoss::of(LogUnderTest { open, types: PhantomData })
}

struct LogUnderTest<C, L, O> {
    open: O,
    types: PhantomData<fn() -> (C, L)>,
}

impl<C: UsualTypes, L: RaftLogStorage<C>, O: Fn(&Path) -> io::Result<L>> Implementation
    for LogUnderTest<C, L, O>
{
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String> {
        let mut runtime = C::AsyncRuntime::new(1);
        let mut store = runtime.block_on(async { (self.open)(folder) }).map_err(|error| error.to_string())?;
        let mut log = runtime.block_on(read(&mut store)).map_err(|error| error.to_string())?;
        log.write_all(recorder, |new, terms| runtime.block_on(write(&mut store, new, terms)));
        if !recorder.closes() {
            std::mem::forget((store, runtime));
        }
        Ok(())
    }

    fn read(&self, folder: &Path) -> Result<Items, ReadError> {
        let mut runtime = C::AsyncRuntime::new(1);
        let log = runtime.block_on(async { read(&mut (self.open)(folder)?).await });
        std::mem::forget(runtime);
        log.map_err(|error| ReadError::DoesNotOpen(error.to_string()))?.checked()
    }
}

/// The leader of a term, as far as its entries are concerned.
fn leader(term: u64) -> LeaderId {
    LeaderId { term, node_id: 1 }
}

/// openraft's first entry has the index 0.
fn log_id(term: u64, index: u64) -> LogId<LeaderId> {
    LogId { leader_id: leader(term), index: index - 1 }
}

/// What the store holds. A vote that a majority has granted stands for a term without a vote.
async fn read<C: UsualTypes, L: RaftLogStorage<C>>(store: &mut L) -> io::Result<RaftLog> {
    let mut reader = store.get_log_reader().await;
    let mut log = RaftLog::blank();
    if let Some(vote) = reader.read_vote().await? {
        let leader = vote.leader_id();
        (log.term, log.vote) = (leader.term, (!vote.is_committed()).then_some(leader.node_id));
    }
    for (entry, index) in reader.try_get_log_entries(..).await?.into_iter().zip(0..) {
        if entry.log_id.index != index {
            return Err(io::Error::other(format!("entry {index} is missing before {}", entry.log_id)));
        }
        log.entries.push((entry.log_id.leader_id.term, Vec::new()));
    }
    Ok(log)
}

async fn write<C: UsualTypes, L: RaftLogStorage<C>>(
    store: &mut L,
    write: &RaftWrite,
    terms: &[u64],
) -> io::Result<()> {
    if let Some((term, vote)) = write.vote {
        let vote = vote.map_or_else(|| Vote::new_committed(term, 1), |node| Vote::new(term, node));
        store.save_vote(&vote).await?;
    }
    if write.entries.is_empty() {
        return Ok(());
    }
    if write.first <= terms.len() as u64 {
        let last = write.first.checked_sub(2).map(|last| log_id(terms[last as usize], write.first - 1));
        store.truncate_after(last).await?;
    }
    let entries = write.entries.iter().zip(write.first..);
    let entry = |((term, _), index): (&(u64, Vec<u8>), u64)| Entry {
        log_id: log_id(*term, index),
        payload: EntryPayload::Blank,
    };
    store.blocking_append(entries.map(entry).collect::<Vec<_>>()).await.map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use futures_util::Stream;
    use openraft::{
        OptionalSend, RaftSnapshotBuilder, StoredMembership,
        alias::{SnapshotMetaOf, SnapshotOf},
        storage::{EntryResponder, IOFlushed, LogState, RaftStateMachine},
    };
    use power_loss::Failure;
    use wavetank_process::message;

    use super::*;
    use crate::kv::{Command, LogStore, StateMachine, Types};

    /// What a test has found.
    fn tried(test: PowerLoss) -> Result<(), String> {
        match test.power_losses(150).try_run() {
            Ok(_) => Ok(()),
            Err(Failure::Damaged(damaged)) => Err(damaged.to_string()),
            Err(failure) => panic!("{failure}"),
        }
    }

    #[test]
    #[ignore = "needs FUSE"]
    fn the_log_survives_power_loss() {
        let found = tried(power_loss::<Types, _>(LogStore::open));
        assert_eq!(found, Ok(()));
    }

    /// Says that entries are durable when they are written.
    struct Hasty(LogStore);

    impl RaftLogStorage<Types> for Hasty {
        type LogReader = LogStore;

        async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
            self.0.get_log_state().await
        }

        async fn get_log_reader(&mut self) -> LogStore {
            self.0.get_log_reader().await
        }

        async fn save_vote(&mut self, vote: &Vote<LeaderId>) -> io::Result<()> {
            self.0.save_vote(vote).await
        }

        async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
        where
            I: IntoIterator<Item = <Types as RaftTypeConfig>::Entry> + OptionalSend,
            I::IntoIter: OptionalSend,
        {
            self.0.append(entries, IOFlushed::noop()).await?;
            flushed.io_completed(Ok(()));
            Ok(())
        }

        async fn truncate_after(&mut self, last: Option<LogId<LeaderId>>) -> io::Result<()> {
            self.0.truncate_after(last).await
        }

        async fn purge(&mut self, last: LogId<LeaderId>) -> io::Result<()> {
            self.0.purge(last).await
        }
    }

    #[test]
    #[ignore = "needs FUSE"]
    fn an_acknowledgement_before_the_sync_is_found() {
        let test = power_loss::<Types, _>(|folder| LogStore::open(folder).map(Hasty));
        let found = tried(test);
        assert!(found.expect_err("entries are lost").contains("holds nothing"));
    }

    #[test]
    #[ignore = "needs FUSE"]
    fn a_log_and_a_state_machine_survive_power_loss() {
        let test = power_loss_with_state_machine(
            async |folder| Ok((LogStore::open(folder)?, StateMachine::open(folder))),
            Command::put,
            async |machine, key| Ok(machine.value(key)),
        );
        let found = tried(test);
        assert_eq!(found, Ok(()));
    }

    #[test]
    #[ignore = "needs FUSE"]
    fn a_server_that_acknowledges_before_it_syncs_is_found() {
        let test = power_loss_with_state_machine(
            async |folder| Ok((Hasty(LogStore::open(folder)?), StateMachine::open(folder))),
            Command::put,
            async |machine, key| Ok(machine.value(key)),
        );
        let found = tried(test);
        let told = found.expect_err("entries are lost");
        assert!(told.contains("an acknowledged write is missing"), "{told}");
    }

    /// Does not sync its snapshots.
    #[derive(Clone)]
    struct Unsynced {
        machine: StateMachine,
        folder: PathBuf,
    }

    type Data = io::Cursor<Vec<u8>>;

    impl RaftSnapshotBuilder<Types> for Unsynced {
        type SnapshotData = Data;

        async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Data>> {
            let snapshot = self.machine.snapshot();
            let saved = message::encode(&(&snapshot.meta, snapshot.snapshot.get_ref()));
            std::fs::write(self.folder.join("snapshot"), saved)?;
            Ok(snapshot)
        }
    }

    impl RaftStateMachine<Types> for Unsynced {
        type SnapshotData = Data;
        type SnapshotBuilder = Self;

        async fn applied_state(
            &mut self,
        ) -> io::Result<(Option<LogId<LeaderId>>, StoredMembership<LeaderId, u64, openraft::BasicNode>)>
        {
            self.machine.applied_state().await
        }

        async fn apply<S>(&mut self, entries: S) -> io::Result<()>
        where
            S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
        {
            self.machine.apply(entries).await
        }

        async fn get_snapshot_builder(&mut self) -> Self {
            self.clone()
        }

        async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, data: Data) -> io::Result<()> {
            self.machine.install_snapshot(meta, data).await
        }

        async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Data>>> {
            self.machine.get_current_snapshot().await
        }
    }

    #[test]
    #[ignore = "needs FUSE"]
    fn a_state_machine_that_does_not_sync_its_snapshots_is_found() {
        let open = async |folder: &Path| {
            let machine = Unsynced { machine: StateMachine::open(folder), folder: folder.to_owned() };
            Ok((LogStore::open(folder)?, machine))
        };
        let read = async |machine: &mut Unsynced, key: &str| Ok(machine.machine.value(key));
        let found = tried(power_loss_with_state_machine(open, Command::put, read));
        let told = found.expect_err("the log is purged before the snapshot is durable");
        assert!(told.contains("take a snapshot, purge the log"), "{told}");
    }
}
