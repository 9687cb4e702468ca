//! Keeps the state machine in memory, and its latest snapshot in a file. After a restart, openraft
//! rebuilds the state from the snapshot and the log.

use std::{
    collections::BTreeMap,
    io::{self, Cursor, ErrorKind, Write},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt};
use openraft::{
    BasicNode, EntryPayload, LogId, OptionalSend, RaftSnapshotBuilder, Snapshot, SnapshotMeta,
    StoredMembership,
    storage::{EntryResponder, RaftStateMachine},
};
use wavetank_process::{RequestId, StateMachine as _, fs, message};
use wavetank_store::Kv;

use super::{Reply, Types};
use crate::types::LeaderId;

type Meta = SnapshotMeta<LeaderId, u64, BasicNode>;
type KvSnapshot = Snapshot<LeaderId, u64, BasicNode, Cursor<Vec<u8>>>;

/// The state machine of a server. Clones refer to the same state machine.
#[derive(Clone, Debug)]
pub struct StateMachine(Arc<Mutex<MachineState>>);

#[derive(Debug)]
struct MachineState {
    folder: PathBuf,
    kv: Kv,
    applied: Option<LogId<LeaderId>>,
    members: StoredMembership<LeaderId, u64, BasicNode>,
}

impl MachineState {
    fn snapshot(&self) -> KvSnapshot {
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.members.clone() };
        Snapshot { meta, snapshot: Cursor::new(self.kv.snapshot().to_vec()) }
    }

    /// Saves a snapshot, which replaces the previous one.
    fn save(&self, meta: &Meta, data: &[u8]) -> io::Result<()> {
        let new = self.folder.join("snapshot.new");
        let mut file = fs::File::create(&new)?;
        file.write_all(&message::encode(&(meta, Bytes::copy_from_slice(data))))?;
        file.sync_all()?;
        fs::rename(new, self.folder.join("snapshot"))?;
        fs::File::open(&self.folder)?.sync_all()
    }
}

impl StateMachine {
    /// Creates an empty state machine that stores its snapshots in the given directory.
    pub fn open(folder: &Path) -> Self {
        let (kv, members) = (Kv::default(), StoredMembership::default());
        Self(Arc::new(Mutex::new(MachineState { folder: folder.to_owned(), kv, applied: None, members })))
    }

    fn state(&self) -> MutexGuard<'_, MachineState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A snapshot that is not saved.
    #[cfg(all(test, feature = "power-loss"))]
    pub(crate) fn snapshot(&self) -> KvSnapshot {
        self.state().snapshot()
    }

    /// Returns the value of a key, if it exists.
    pub fn value(&self, key: &str) -> Option<String> {
        self.state().kv.value(key).map(str::to_owned)
    }

    pub(super) fn query(&self, request: &[u8]) -> Bytes {
        self.state().kv.query(request)
    }

    pub(super) fn digest(&self) -> u128 {
        self.state().kv.digest()
    }

    pub(super) fn contents(&self) -> BTreeMap<String, String> {
        self.state().kv.contents()
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn build_snapshot(&mut self) -> io::Result<KvSnapshot> {
        let state = self.state();
        let snapshot = state.snapshot();
        state.save(&snapshot.meta, snapshot.snapshot.get_ref())?;
        Ok(snapshot)
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Cursor<Vec<u8>>;
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogId<LeaderId>>, StoredMembership<LeaderId, u64, BasicNode>)> {
        let state = self.state();
        Ok((state.applied, state.members.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state();
            let reply = match entry.payload {
                EntryPayload::Blank => Reply::default(),
                EntryPayload::Normal(command) => {
                    let id = RequestId { client: command.client, sequence: command.sequence };
                    Reply(state.kv.apply(id, &command.bytes))
                }
                EntryPayload::Membership(members) => {
                    state.members = StoredMembership::new(Some(entry.log_id), members);
                    Reply::default()
                }
            };
            state.applied = Some(entry.log_id);
            drop(state);
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, meta: &Meta, snapshot: Cursor<Vec<u8>>) -> io::Result<()> {
        let mut state = self.state();
        state.save(meta, snapshot.get_ref())?;
        state.kv.restore(snapshot.get_ref()).map_err(io::Error::other)?;
        (state.applied, state.members) = (meta.last_log_id, meta.last_membership.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<KvSnapshot>> {
        let bytes = match fs::read(self.state().folder.join("snapshot")) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read?,
        };
        let (meta, data): (Meta, Bytes) = message::decode(&bytes).map_err(io::Error::other)?;
        Ok(Some(Snapshot { meta, snapshot: Cursor::new(data.into()) }))
    }
}
