//! Defines the contents of a store snapshot and builds one incrementally.

use std::{
    collections::BTreeMap,
    ops::Bound::{Excluded, Unbounded},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use wavetank_process::{SnapshotSteps, raft_core::NodeId};

use crate::{Kv, encode, format, once::Done, values::Values};

/// The store's state in a snapshot. It does not contain the shares of the digest, which are
/// computed again.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedState<'a> {
    /// Keys and values, by ascending key.
    #[serde(borrow)]
    pub(crate) values: Vec<(&'a str, &'a str)>,
    /// The sessions, by ascending client.
    pub(crate) sessions: Vec<SavedSession>,
    /// Requests under keys, the oldest first.
    pub(crate) once: Vec<Done>,
    pub(crate) addresses: BTreeMap<NodeId, String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SavedSession {
    pub(crate) client: u64,
    pub(crate) sequence: u64,
    pub(crate) reply: Vec<u8>,
}

/// A snapshot that is being made: the bytes of a [`SavedState`], field by field.
#[derive(Clone, Debug)]
pub(crate) struct Saving {
    /// What comes before the values. Empty once it is written.
    head: Vec<u8>,
    values: Values,
    /// The last key that was written.
    last: Option<Arc<str>>,
    /// What comes after the values. It is short, so it is encoded at once.
    tail: Vec<u8>,
}

impl Saving {
    pub(crate) fn new(store: &Kv) -> Self {
        let values = store.values.clone();
        let started = store.sessions.iter().filter(|(_, session)| session.start != 0);
        let starts = started.map(|(client, session)| (client.0, session.start)).collect();
        let mut head = format::snapshot_head(&starts);
        head.extend(encode(&values.keys()));
        let sessions = store.sessions.iter().map(|(client, session)| SavedSession {
            client: client.0,
            sequence: session.sequence,
            reply: session.reply.to_vec(),
        });
        let sessions = sessions.collect::<Vec<_>>();
        let once = store.once.iter().collect::<Vec<_>>();
        let tail = encode(&(sessions, once, &store.addresses)).into();
        Self { head, values, last: None, tail }
    }
}

impl SnapshotSteps for Saving {
    fn write_on(&mut self, snapshot: &mut Vec<u8>, bytes: usize) -> bool {
        let (begin, before) = (snapshot.len(), self.last.take());
        snapshot.append(&mut self.head);
        for (key, held) in self.values.range_from(before.as_deref().map_or(Unbounded, Excluded)) {
            for text in [key, &held.value] {
                let mut length = [0; 10];
                let length =
                    postcard::to_slice(&text.len(), &mut length).expect("a number has ten bytes at most");
                snapshot.extend_from_slice(length);
                snapshot.extend_from_slice(text.as_bytes());
            }
            if bytes <= snapshot.len() - begin {
                self.last = Some(Arc::clone(key));
                return false;
            }
        }
        snapshot.append(&mut self.tail);
        true
    }

    fn fork(&self) -> Option<Box<dyn SnapshotSteps>> {
        Some(Box::new(self.clone()))
    }
}
