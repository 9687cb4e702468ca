//! Wraps an application's state machine. The wrapper shows its state to the checks, saves its snapshots,
//! and delays its snapshot builder so that entries are applied in the meantime.

use std::{io, pin::pin, time::Duration};

use bytes::Bytes;
use futures_util::{Stream, future::poll_immediate};
use openraft::{
    RaftSnapshotBuilder, Snapshot,
    alias::{LogIdOf, SnapshotDataOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use tokio::task::{coop, yield_now};
use wavetank_tokio::{Network, process::raft_core::LogIndex};

use super::{Application, SnapshotBytes};
use crate::{
    network::Call,
    storage::{Storage, is_placeholder},
    types::{configuration, entry_id, pack, unpack},
};

/// How many of tokio's locks and channels a snapshot builder may pass after each of its pauses.
/// After the last pause it runs freely, since it may take a lock for each key.
const PASSES: [usize; 3] = [0, 1, 1];

type Data<A> = SnapshotDataOf<<A as Application>::Types, <A as Application>::Machine>;
type OwnBuilder<A> =
    <<A as Application>::Machine as RaftStateMachine<<A as Application>::Types>>::SnapshotBuilder;

/// An application's state machine, as openraft sees it in a simulation.
pub struct Watched<A: Application> {
    machine: A::Machine,
    storage: Storage,
    network: Network<Call>,
    /// The length of each pause of a snapshot builder.
    pause: Duration,
}

impl<A: Application> Watched<A> {
    /// Opens the state machine. If its own files are behind the latest snapshot, that snapshot is
    /// installed. The log store lacks the entries up to `purged`.
    pub(crate) async fn open(
        storage: Storage,
        network: Network<Call>,
        pause: Duration,
        purged: LogIndex,
    ) -> io::Result<Self> {
        let mut machine = A::open().await?;
        let restorable = record_own_files::<A>(&mut machine, &storage).await?;
        if A::IS_PERSISTENT && restorable < purged {
            return Err(io::Error::other(format!(
                "the state machine and its snapshot end at index {restorable}, but the log is purged up to index \
                 {purged}. Sync one of them before `build_snapshot` and `install_snapshot` return"
            )));
        }
        let saved = storage.latest_snapshot().filter(|saved| restorable < saved.last.index);
        if let Some(lost) = saved.as_ref().filter(|saved| is_placeholder(saved)) {
            let applied = entry_id::<A::Types>(machine.applied_state().await?.0.as_ref());
            return Err(io::Error::other(format!(
                "the state machine has gone back from {} to {applied}, and the log lacks those entries. Sync \
                 the state that `Application::open` finds before you return it",
                lost.last
            )));
        }
        let mut watched = Self { machine, storage, network, pause };
        match saved.as_ref().map(unpack::<A::Types>) {
            Some((meta, data)) => watched.install_snapshot(&meta, data).await?,
            None => watched.show().await?,
        }
        Ok(watched)
    }

    /// Passes the present state to the checks.
    async fn show(&mut self) -> io::Result<()> {
        let (applied, members) = self.machine.applied_state().await?;
        let state = A::state(&self.machine).await;
        // openraft allows a state machine to report members that it has not applied yet.
        let is_applied = applied.is_some() && *members.log_id() <= applied;
        let mut progress = self.storage.progress();
        progress.applied = entry_id::<A::Types>(applied.as_ref()).index;
        progress.members = is_applied.then(|| configuration::<A::Types>(members.membership()));
        progress.state = state;
        Ok(())
    }

    /// Wraps a snapshot builder. It runs without pauses if openraft waits for the snapshot
    /// (`is_urgent`), or if a scenario step has requested it.
    fn builder(&self, builder: OwnBuilder<A>, is_urgent: bool) -> Builder<A> {
        let is_requested = std::mem::take(&mut self.storage.progress().is_snapshot_requested);
        let pause = (!is_urgent && !is_requested).then_some(self.pause);
        Builder { builder, storage: self.storage.clone(), pause }
    }
}

/// Updates the storage with what a state machine has found in its own files. Returns the index up
/// to which openraft can restore the state from them.
async fn record_own_files<A: Application>(
    machine: &mut A::Machine,
    storage: &Storage,
) -> io::Result<LogIndex> {
    let (applied, members) = machine.applied_state().await?;
    let applied = entry_id::<A::Types>(applied.as_ref());
    let mut restorable = applied.index;
    if let Some(own) = machine.get_current_snapshot().await? {
        restorable = restorable.max(entry_id::<A::Types>(own.meta.last_log_id.as_ref()).index);
        // The last process may have crashed after the state machine saved this snapshot, but before
        // we saved our copy.
        save::<A>(own, storage).await?;
    }
    // A committed entry may be applied before the log has flushed it.
    if storage.ends().1.index < applied.index {
        if storage.has_own_log() {
            // openraft purges the log up to the applied entry, and only afterwards builds a snapshot.
            storage.save_placeholder(applied, configuration::<A::Types>(members.membership()));
        } else {
            // Build a snapshot now. It is the built-in log that flushes late, so the application
            // cannot be expected to have made its state durable.
            let builder = machine.try_create_snapshot_builder(true).await;
            let mut builder =
                builder.ok_or_else(|| io::Error::other("the state machine refused a forced snapshot"))?;
            save::<A>(builder.build_snapshot().await?, storage).await?;
        }
    }
    Ok(restorable)
}

/// Saves a copy of a state machine's own snapshot.
async fn save<A: Application>(
    own: SnapshotOf<A::Types, Data<A>>,
    storage: &Storage,
) -> io::Result<SnapshotOf<A::Types, Bytes>> {
    let own = in_bytes::<A>(own).await?;
    storage.save_snapshot(pack::<A::Types>(&own.meta, own.snapshot.clone()), false);
    Ok(own)
}

async fn in_bytes<A: Application>(
    own: SnapshotOf<A::Types, Data<A>>,
) -> io::Result<SnapshotOf<A::Types, Bytes>> {
    Ok(Snapshot { meta: own.meta, snapshot: own.snapshot.into_bytes().await?.into() })
}

impl<A: Application> RaftStateMachine<A::Types> for Watched<A> {
    type SnapshotData = Bytes;
    type SnapshotBuilder = Builder<A>;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogIdOf<A::Types>>, StoredMembershipOf<A::Types>)> {
        self.machine.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<A::Types>>> + Unpin + Send,
    {
        self.machine.apply(entries).await?;
        self.show().await
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder<A>> {
        let builder = self.machine.try_create_snapshot_builder(force).await?;
        Some(self.builder(builder, force))
    }

    async fn get_snapshot_builder(&mut self) -> Builder<A> {
        let builder = self.machine.get_snapshot_builder().await;
        self.builder(builder, true)
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<A::Types>, data: Bytes) -> io::Result<()> {
        let copy = pack::<A::Types>(meta, data.clone());
        self.machine.install_snapshot(meta, Data::<A>::from_bytes(data.into()).await?).await?;
        let (applied, _) = self.machine.applied_state().await?;
        if applied != meta.last_log_id {
            let [applied, named] = [&applied, &meta.last_log_id].map(|id| id.as_ref().map(|id| id.index));
            let reason = format!(
                "applied index {applied:?} differs from the installed snapshot's `meta.last_log_id`, {named:?}. \
                 Read a snapshot's data and metadata together, and restore both"
            );
            // Halt here, because openraft would bury the reason in a long error of its own.
            self.network.halt(&reason);
            return Err(io::Error::other(reason));
        }
        // This purges the built-in log, so the state machine must have had its chance to persist the snapshot.
        self.storage.save_snapshot(copy, true);
        self.show().await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<A::Types, Bytes>>> {
        let Some(own) = self.machine.get_current_snapshot().await? else { return Ok(None) };
        in_bytes::<A>(own).await.map(Some)
    }
}

/// An application's snapshot builder, as openraft sees it in a simulation.
pub struct Builder<A: Application> {
    builder: OwnBuilder<A>,
    storage: Storage,
    pause: Option<Duration>,
}

impl<A: Application> RaftSnapshotBuilder<A::Types> for Builder<A> {
    type SnapshotData = Bytes;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<A::Types, Bytes>> {
        save::<A>(slowly(self.builder.build_snapshot(), self.pause).await?, &self.storage).await
    }
}

/// Runs `work` with a pause before it begins, and between its first uses of tokio's locks and channels.
///
/// openraft builds a snapshot in its own task, while it applies further entries. That takes no time in a
/// simulation, so without pauses every snapshot would look like a point-in-time copy.
async fn slowly<T>(work: impl Future<Output = T>, pause: Option<Duration>) -> T {
    let mut work = pin!(work);
    let Some(pause) = pause else { return work.await };
    for passes in PASSES {
        tokio::time::sleep(pause).await;
        // A task that has used up its budget yields at a lock, even a free one. Some versions of tokio
        // take the lock first. `apply` then queues for it, and runs before the builder can take it again.
        yield_now().await;
        let budget = spend_budget(usize::MAX).await;
        yield_now().await;
        spend_budget(budget.saturating_sub(passes)).await;
        if let Some(done) = poll_immediate(&mut work).await {
            return done;
        }
    }
    work.await
}

/// Spends up to `most` units of the task's budget, and returns how many there were.
async fn spend_budget(most: usize) -> usize {
    let mut spent = 0;
    while spent < most && coop::has_budget_remaining() {
        coop::consume_budget().await;
        spent += 1;
    }
    spent
}
