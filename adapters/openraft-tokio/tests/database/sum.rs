//! A state machine that adds numbers. Its state and its snapshot are in the database.

use std::io;

use futures_util::{Stream, TryStreamExt as _};
use openraft::{
    EntryPayload, RaftSnapshotBuilder, Snapshot, StoredMembership,
    alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use redb::Durability;

use crate::{
    Types,
    db::{Db, set},
};

const STATE: &str = "state";
const SNAPSHOT: &str = "snapshot";

#[derive(Clone)]
pub(crate) struct Sum {
    db: Db,
    applied: SnapshotMetaOf<Types>,
    total: u64,
}

impl Sum {
    pub(crate) fn load(db: Db) -> io::Result<Self> {
        let (applied, total) = db.get(STATE)?.unwrap_or_default();
        Ok(Self { db, applied, total })
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    fn save(&self, name: &str, durability: Durability) -> io::Result<()> {
        self.db.write(durability, |transaction| set(transaction, name, &(&self.applied, self.total)))
    }
}

fn snapshot((meta, total): (SnapshotMetaOf<Types>, u64)) -> SnapshotOf<Types, Vec<u8>> {
    Snapshot { meta, snapshot: total.to_string().into() }
}

impl RaftSnapshotBuilder<Types> for Sum {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Vec<u8>>> {
        // A newer snapshot may have been installed since this builder was created.
        let latest = Self::load(self.db.clone())?;
        latest.save(SNAPSHOT, Durability::Immediate)?;
        Ok(snapshot((latest.applied, latest.total)))
    }
}

impl RaftStateMachine<Types> for Sum {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Self;

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        Ok((self.applied.last_log_id, self.applied.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.applied.last_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => (),
                EntryPayload::Normal(number) => self.total += number,
                EntryPayload::Membership(members) => {
                    self.applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
                }
            }
            if let Some(responder) = responder {
                responder.send(self.total);
            }
        }
        // The log has these entries, and its next commit syncs this one too.
        self.save(STATE, Durability::None)
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, data: Vec<u8>) -> io::Result<()> {
        self.applied = meta.clone();
        self.total = serde_json::from_slice(&data)?;
        self.save(STATE, Durability::None)?;
        self.save(SNAPSHOT, Durability::Immediate)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Vec<u8>>>> {
        Ok(self.db.get(SNAPSHOT)?.map(snapshot))
    }
}
