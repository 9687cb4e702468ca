//! An inventory on openraft: clients restock items, and order them. The state machine lives in memory, has no
//! client sessions, and does not depend on wavetank.
//!
//! It has a bug, which the feature `fixed` repairs: snapshots lack the number of items sold.

#![expect(clippy::disallowed_types, reason = "an application may use hash maps")]

use std::{
    collections::HashMap,
    fmt,
    io::{self, Cursor},
    sync::{Arc, Mutex, MutexGuard},
};

use futures_util::{Stream, TryStreamExt};
use openraft::{
    EntryPayload, RaftSnapshotBuilder, Snapshot, StoredMembership,
    alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// The reply to a command is the item's new stock, or `None` if there was not enough of it.
    pub Types: D = Command, R = Option<u64>,
);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Command {
    Restock { item: String, count: u64 },
    Order { item: String, count: u64 },
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

/// The replicated data.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Inventory {
    pub stock: HashMap<String, u64>,
    #[cfg_attr(not(feature = "fixed"), serde(skip))]
    pub sold: u64,
}

impl Inventory {
    fn apply(&mut self, command: Command) -> Option<u64> {
        match command {
            Command::Restock { item, count } => {
                let stock = self.stock.entry(item).or_default();
                *stock += count;
                Some(*stock)
            }
            Command::Order { item, count } => {
                let stock = self.stock.get_mut(&item).filter(|stock| count <= **stock)?;
                *stock -= count;
                self.sold += count;
                Some(*stock)
            }
        }
    }
}

type InventorySnapshot = SnapshotOf<Types, Cursor<Vec<u8>>>;

/// The state machine. Clones refer to the same one.
#[derive(Clone, Default)]
pub struct Machine(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    inventory: Inventory,
    /// The last applied entry, and the members as of that entry.
    applied: SnapshotMetaOf<Types>,
    snapshot: Option<InventorySnapshot>,
}

impl Machine {
    /// Returns a copy of the data.
    pub fn inventory(&self) -> Inventory {
        self.lock().inventory.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no holder of the lock panics")
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn build_snapshot(&mut self) -> io::Result<InventorySnapshot> {
        let mut inner = self.lock();
        let data = serde_json::to_vec(&inner.inventory)?;
        let snapshot = Snapshot { meta: inner.applied.clone(), snapshot: Cursor::new(data) };
        Ok(inner.snapshot.insert(snapshot).clone())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = Cursor<Vec<u8>>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let applied = self.lock().applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut inner = self.lock();
            inner.applied.last_log_id = Some(entry.log_id);
            let reply = match entry.payload {
                EntryPayload::Blank => None,
                EntryPayload::Normal(command) => inner.inventory.apply(command),
                EntryPayload::Membership(members) => {
                    inner.applied.last_membership = StoredMembership::new(Some(entry.log_id), members);
                    None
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

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<Types>,
        data: Cursor<Vec<u8>>,
    ) -> io::Result<()> {
        let inventory = serde_json::from_slice(data.get_ref())?;
        let snapshot = Some(Snapshot { meta: meta.clone(), snapshot: data });
        *self.lock() = Inner { inventory, applied: meta.clone(), snapshot };
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<InventorySnapshot>> {
        Ok(self.lock().snapshot.clone())
    }
}
