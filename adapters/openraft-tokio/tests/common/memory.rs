//! A state machine for openraft that keeps any data in memory.

use std::{io, sync::Arc};

use futures_util::{Stream, TryStreamExt};
use openraft::{
    EntryPayload, RaftSnapshotBuilder, Snapshot, StoredMembership,
    alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use tokio::sync::Mutex;
use wavetank_openraft_tokio::Types;

pub(crate) trait Data<C: Types>: Default + Send + 'static {
    fn apply(&mut self, command: C::D) -> C::R;
    fn save(&self) -> Vec<u8>;
    fn load(&mut self, saved: &[u8]);

    /// Changes a snapshot after the lock was released and taken again, which is a bug.
    fn amend(&self, _saved: &mut Vec<u8>) {}

    /// Whether installing a snapshot keeps the old applied index, which is a bug.
    fn keeps_index(&self) -> bool {
        false
    }
}

pub(crate) struct Memory<C: Types, D>(pub(crate) Arc<Mutex<Inner<C, D>>>);

impl<C: Types, D> Clone for Memory<C, D> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

pub(crate) struct Inner<C: Types, D> {
    pub(crate) data: D,
    applied: SnapshotMetaOf<C>,
    snapshot: Option<SnapshotOf<C, Vec<u8>>>,
}

impl<C: Types, D: Data<C>> Memory<C, D> {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(Inner { data: D::default(), applied: Default::default(), snapshot: None })))
    }
}

impl<C: Types, D: Data<C>> RaftSnapshotBuilder<C> for Memory<C, D> {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, Vec<u8>>> {
        let mut built = {
            let inner = self.0.lock().await;
            Snapshot { meta: inner.applied.clone(), snapshot: inner.data.save() }
        };
        let mut inner = self.0.lock().await;
        inner.data.amend(&mut built.snapshot);
        // A newer snapshot may have been installed in the meantime.
        if inner.snapshot.as_ref().is_none_or(|other| other.meta.last_log_id < built.meta.last_log_id) {
            inner.snapshot = Some(built.clone());
        }
        Ok(built)
    }
}

impl<C: Types<R: Default>, D: Data<C>> RaftStateMachine<C> for Memory<C, D> {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        let applied = self.0.lock().await.applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + Send,
    {
        let mut inner = self.0.lock().await;
        while let Some((entry, responder)) = entries.try_next().await? {
            inner.applied.last_log_id = Some(entry.log_id.clone());
            let reply = match entry.payload {
                EntryPayload::Blank => C::R::default(),
                EntryPayload::Normal(command) => inner.data.apply(command),
                EntryPayload::Membership(members) => {
                    inner.applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
                    C::R::default()
                }
            };
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<C>, snapshot: Vec<u8>) -> io::Result<()> {
        let mut inner = self.0.lock().await;
        inner.data.load(&snapshot);
        if !inner.data.keeps_index() {
            inner.applied = meta.clone();
        }
        inner.snapshot = Some(Snapshot { meta: meta.clone(), snapshot });
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, Vec<u8>>>> {
        Ok(self.0.lock().await.snapshot.clone())
    }
}
