//! The state machine. The entire state is stored in one file, which is rewritten whenever entries
//! are applied.

use std::{
    collections::BTreeMap,
    fmt,
    io::{self, Cursor},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
};

use futures_util::{Stream, TryStreamExt};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder, RaftTypeConfig, Snapshot, StoredMembership,
    alias::{DefaultEntryOf, EntryPayloadOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf},
    storage::{EntryResponder, RaftStateMachine},
};
use serde::{Deserialize, Serialize};

/// A client request. Clients number their requests so that a retry is not applied twice.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Request {
    pub client: u64,
    pub number: u64,
    pub key: String,
    pub change: Change,
}

/// A change to the value of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Change {
    Put(String),
    /// Sets the key to the second value if its current value equals the first (compare-and-swap).
    Replace(Option<String>, String),
    Append(String),
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} #{} {}: {:?}", self.client, self.number, self.key, self.change)
    }
}

/// The value that the key had before the request was applied.
#[derive(Clone, Debug, Default, PartialEq, Hash, Serialize, Deserialize)]
pub struct Response(pub Option<String>);

/// The contents of the state machine.
#[derive(Clone, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct State<C: RaftTypeConfig> {
    pub values: BTreeMap<String, String>,
    /// The number of each client's last request, and the response to it.
    pub answered: BTreeMap<u64, (u64, Response)>,
    /// The number of requests applied, including retries.
    pub revision: u64,
    pub applied: Option<LogIdOf<C>>,
    members: StoredMembershipOf<C>,
}

impl<C: RaftTypeConfig> State<C> {
    fn serve(&mut self, request: Request) -> Response {
        self.revision += 1;
        if let Some((number, response)) = self.answered.get(&request.client)
            && request.number <= *number
        {
            return response.clone();
        }
        let Request { client, number, key, change } = request;
        let before = self.values.get(&key).cloned();
        let after = match change {
            Change::Put(value) => Some(value),
            Change::Replace(expected, value) => {
                if before == expected {
                    Some(value)
                } else {
                    before.clone()
                }
            }
            Change::Append(value) => Some(before.clone().unwrap_or_default() + &value),
        };
        after.into_iter().for_each(|value| _ = self.values.insert(key.clone(), value));
        self.answered.insert(client, (number, Response(before.clone())));
        Response(before)
    }
}

/// A server's state machine. Clones share the same state.
#[derive(Clone)]
pub struct StateMachine<C: RaftTypeConfig> {
    path: PathBuf,
    state: Arc<Mutex<State<C>>>,
}

impl<C: RaftTypeConfig> StateMachine<C> {
    /// Loads the state from `folder`, or starts with an empty state if there is none.
    pub fn open(folder: &Path) -> io::Result<Self> {
        let path = folder.join("state");
        let state = crate::load(&path)?.unwrap_or_else(|| State {
            values: BTreeMap::new(),
            answered: BTreeMap::new(),
            revision: 0,
            applied: None,
            members: StoredMembership::default(),
        });
        Ok(Self { path, state: Arc::new(Mutex::new(state)) })
    }

    /// Locks and returns the current state.
    pub fn state(&self) -> MutexGuard<'_, State<C>> {
        self.state.lock().expect("nobody panics with the state in hand")
    }

    fn snapshot(&self) -> io::Result<SnapshotOf<C, Cursor<Vec<u8>>>> {
        let state = self.state();
        let meta = SnapshotMetaOf::<C> {
            last_log_id: state.applied.clone(),
            last_membership: state.members.clone(),
        };
        Ok(Snapshot { meta, snapshot: Cursor::new(serde_json::to_vec(&*state)?) })
    }
}

impl<C: RaftTypeConfig> RaftSnapshotBuilder<C> for StateMachine<C> {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<C, Cursor<Vec<u8>>>> {
        self.snapshot()
    }
}

impl<C> RaftStateMachine<C> for StateMachine<C>
where
    C: RaftTypeConfig<D = Request, R = Response, Payload = EntryPayloadOf<C>, Entry = DefaultEntryOf<C>>,
{
    type SnapshotData = Cursor<Vec<u8>>;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<C>>, StoredMembershipOf<C>)> {
        let state = self.state();
        Ok((state.applied.clone(), state.members.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<C>>> + Unpin + OptionalSend,
    {
        let mut answers = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state();
            let response = match entry.payload {
                EntryPayload::Blank => Response::default(),
                EntryPayload::Normal(request) => state.serve(request),
                EntryPayload::Membership(members) => {
                    state.members = StoredMembership::new(Some(entry.log_id.clone()), members);
                    Response::default()
                }
            };
            state.applied = Some(entry.log_id);
            answers.extend(responder.map(|responder| (responder, response)));
        }
        crate::save(&self.path, &*self.state())?;
        answers.into_iter().for_each(|(responder, response)| responder.send(response));
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<C>, snapshot: Cursor<Vec<u8>>) -> io::Result<()> {
        let mut state = self.state();
        *state = serde_json::from_slice(snapshot.get_ref())?;
        crate::save(&self.path, &*state)
    }

    /// Returns the current state as the snapshot.
    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<C, Cursor<Vec<u8>>>>> {
        let is_empty = self.state().applied.is_none();
        if is_empty { Ok(None) } else { self.snapshot().map(Some) }
    }
}
