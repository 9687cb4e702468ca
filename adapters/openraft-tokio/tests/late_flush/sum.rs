//! A state machine that adds numbers. It saves its state with each snapshot, and after each odd number.

use std::{
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::{Stream, TryStreamExt as _};
use openraft::{
    EntryPayload, RaftSnapshotBuilder, Snapshot, StoredMembership,
    alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use serde::{Deserialize, Serialize};

use crate::{
    EARLY, FORGETFUL, Types,
    files::{load, save},
};

#[derive(Clone, Default, Serialize, Deserialize)]
struct Point {
    applied: SnapshotMetaOf<Types>,
    total: u64,
}

impl Point {
    fn to_snapshot(&self) -> SnapshotOf<Types, Vec<u8>> {
        Snapshot { meta: self.applied.clone(), snapshot: self.total.to_string().into() }
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Content {
    now: Point,
    snapshot: Option<Point>,
}

#[derive(Clone)]
pub(crate) struct Sum(Arc<Mutex<Content>>);

impl Sum {
    pub(crate) fn load() -> io::Result<Self> {
        Ok(Self(Arc::new(Mutex::new(load("sum")?))))
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.lock().unwrap().now.total
    }
}

impl RaftSnapshotBuilder<Types> for Sum {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Vec<u8>>> {
        let mut content = self.0.lock().unwrap();
        content.snapshot = Some(content.now.clone());
        if content.now.total < FORGETFUL {
            save("sum", &*content)?;
        }
        Ok(content.now.to_snapshot())
    }
}

impl RaftStateMachine<Types> for Sum {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Self;

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, StoredMembershipOf<Types>)> {
        let applied = self.0.lock().unwrap().now.applied.clone();
        Ok((applied.last_log_id, applied.last_membership))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        let mut entries: Vec<_> = entries.try_collect().await?;
        if let Some((entry, responder)) = entries.first_mut()
            && matches!(entry.payload, EntryPayload::Normal(EARLY))
            && let Some(responder) = responder.take()
        {
            responder.send(self.total() + EARLY);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        let mut content = self.0.lock().unwrap();
        let mut has_odd = false;
        for (entry, responder) in entries {
            let Point { applied, total } = &mut content.now;
            applied.last_log_id = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => (),
                EntryPayload::Normal(number) => {
                    *total += number;
                    has_odd |= number % 2 == 1;
                }
                EntryPayload::Membership(members) => {
                    applied.last_membership = StoredMembership::new(applied.last_log_id, members);
                }
            }
            if let Some(responder) = responder {
                responder.send(*total);
            }
        }
        if has_odd { save("sum", &*content) } else { Ok(()) }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMetaOf<Types>, data: Vec<u8>) -> io::Result<()> {
        self.0.lock().unwrap().now = Point { applied: meta.clone(), total: serde_json::from_slice(&data)? };
        self.build_snapshot().await.map(drop)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Vec<u8>>>> {
        Ok(self.0.lock().unwrap().snapshot.as_ref().map(Point::to_snapshot))
    }
}
