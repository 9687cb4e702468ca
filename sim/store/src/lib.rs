//! The state machine of a replicated key-value store, as served by `wavetank-kv`. Simulated
//! clusters also use it, unless a test provides its own state machine. Client commands have the
//! semantics of a [map](linearizability::specifications::key_value).
//!
//! Every client has a session (§6.3), in which the store remembers the client's last request and
//! its reply. A retry puts the same request in the log a second time. The duplicate has no effect
//! and receives the same reply. Remembering one request is enough, because a client has only one
//! request in flight at a time and uses increasing sequence numbers. An older request also has no
//! effect, and receives a [`stale`] reply. The sessions of a [server's clients](client_of) end when
//! the first request from that server's next incarnation is applied.
//!
//! # Formats
//!
//! Commands and snapshots have versioned formats, because members running different versions share
//! one log. In format 2, a request also carries a *start number* that identifies one start of the
//! sending server. A server that loses its data counts its incarnations from 1 again, so a new
//! request could look like a retry of an old one. The start number ensures that the new request
//! receives a [`stale`] reply instead of the old reply.
//!
//! Invariant: `digest` is the sum of the digests of everything in the store. It is updated
//! incrementally on each change, because it is read after every event.

mod clients;
mod format;
mod once;
mod request;
mod values;
mod saving;
mod registration;

use std::{collections::BTreeMap, ops::Bound};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::raft_core::NodeId;
use wavetank_process::{ClientId, RequestId, RestoreError, SnapshotSteps, StateMachine};
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

pub use clients::{client_of, server_of};
pub use linearizability::specifications::key_value::{Command, KeyValue, Reply};
pub use once::KEYS_REMEMBERED;
use once::{Done, Once};
pub use registration::{Registered, registration};
pub use request::{Condition, Request, ServerRequest};
use saving::{SavedSession, SavedState, Saving};
use values::{Held, Values};

/// Returns the reply for a request that is older than the client's last applied request. The
/// request is not applied now, and the store no longer knows whether it was applied earlier.
pub fn stale() -> Reply {
    Reply::Other("stale".to_owned())
}

/// Returns the reply for a request that cannot be served. The request had no effect.
pub fn malformed() -> Reply {
    Reply::Other("malformed".to_owned())
}

/// Returns the reply for a request whose idempotency key was already used by a different request.
/// The new request had no effect.
pub fn other_request() -> Reply {
    Reply::Other("another request".to_owned())
}

/// Encodes the addresses to attach to a membership change, so that every member learns the address
/// of a new member. See [`StateMachine::members_changed`].
pub fn addresses(members: &BTreeMap<NodeId, String>) -> Bytes {
    encode(members)
}

/// Encodes a command or a reply.
///
/// # Panics
/// Panics if `message` cannot be serialized, which never happens for commands and replies.
pub fn encode(message: &impl Serialize) -> Bytes {
    let encoded = postcard::to_allocvec(message);
    Bytes::from(encoded.expect("texts, options and flags have no value that cannot be encoded"))
}

/// Decodes a command or a reply.
///
/// # Errors
/// Returns an error if the bytes are not exactly one command or reply.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    match postcard::take_from_bytes(bytes) {
        Ok((message, [])) => Ok(message),
        Ok((_, rest)) => Err(format!("{} trailing bytes", rest.len())),
        Err(error) => Err(format!("invalid encoding: {error}")),
    }
}

/// The size limit for the reply to a [list request](ServerRequest::List), in bytes. The value that
/// reaches this limit is the last one included.
pub const LIST_BYTES: usize = 1 << 20;

/// The key-value store. See the [module documentation](self) for details.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kv {
    values: Values,
    sessions: BTreeMap<ClientId, Session>,
    once: Once,
    /// The addresses of members that joined later.
    addresses: BTreeMap<NodeId, String>,
    digest: u128,
}

/// The last applied request of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Session {
    sequence: u64,
    /// The number of the server's start in which the request was made. 0 if the request had none.
    start: u64,
    reply: Bytes,
    /// The share of client and session in the store's digest.
    digest: u128,
}

impl Session {
    /// Whether a request is a retry of the one that was applied. A request without a start is never
    /// the retry of one with a start: it may be a new request of a server that has lost its data.
    fn is_of(&self, sequence: u64, start: u64) -> bool {
        (sequence, start) == (self.sequence, self.start)
    }
}

impl Kv {
    /// Returns the value of a key, or `None` if the key does not exist.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(|held| &*held.value)
    }

    /// Returns an ordered iterator over the key-value pairs after `key`, or over all pairs if `key`
    /// is `None`.
    pub fn values_after<'a>(&'a self, key: Option<&'a str>) -> impl Iterator<Item = (&'a str, &'a str)> {
        let held = self.values.range_from(key.map_or(Bound::Unbounded, Bound::Excluded));
        held.map(|(key, held)| (&**key, &*held.value))
    }

    /// Returns `true` if this request, or a later one from the same client, has been applied.
    pub fn has_applied(&self, request: RequestId) -> bool {
        self.sessions.get(&request.client).is_some_and(|session| request.sequence <= session.sequence)
    }

    /// Returns the number of keys.
    pub fn keys(&self) -> usize {
        self.values.keys()
    }

    /// Returns the total size of all keys and values, in bytes.
    pub fn bytes(&self) -> usize {
        self.values.bytes()
    }

    /// Returns the addresses that were [attached](addresses) to membership changes.
    pub fn addresses(&self) -> &BTreeMap<NodeId, String> {
        &self.addresses
    }

    fn serve(&mut self, request: Request) -> Reply {
        match request {
            Request::Command(command) => self.execute(command),
            Request::Server(ServerRequest::Execute { command, condition, once: None }) => {
                self.execute_if(command, condition)
            }
            Request::Server(ServerRequest::Execute { command, condition, once: Some(key) }) => {
                self.execute_once(key, command, condition)
            }
            Request::Server(ServerRequest::List { prefix, after, most }) => self.list(&prefix, after, most),
        }
    }

    /// If a condition fails, the reply does not contain the present value: the store remembers
    /// replies, and the value may be long.
    fn execute_if(&mut self, command: Command, condition: Option<Condition>) -> Reply {
        if let Some(Condition { key, tag }) = condition {
            let held = self.values.get(&key).filter(|held| tag.is_none_or(|tag| tag == held.digest));
            if held.is_none() {
                return Reply::CasResult { ok: false, actual: None };
            }
        }
        match self.execute(command) {
            Reply::CasResult { ok, actual: _ } => Reply::CasResult { ok, actual: None },
            reply => reply,
        }
    }

    fn execute_once(&mut self, key: String, command: Command, condition: Option<Condition>) -> Reply {
        let digest = xxh3_128(&encode(&(&command, &condition)));
        match self.once.get(&key) {
            Some(done) if done.command == digest => done.reply.clone(),
            Some(_) => other_request(),
            None => {
                let reply = self.execute_if(command, condition);
                self.remember_key(Done { key, command: digest, reply: reply.clone() });
                reply
            }
        }
    }

    fn remember_key(&mut self, done: Done) {
        let digest = tagged_digest(KEY_TAG, &done);
        let forgotten = self.once.remember(done).map(|done| tagged_digest(KEY_TAG, &done));
        self.update_digest(forgotten, digest);
    }

    fn list(&self, prefix: &str, after: Option<String>, most: u64) -> Reply {
        let from = after.filter(|after| prefix < after.as_str());
        let from = from.as_deref().map_or(Bound::Included(prefix), Bound::Excluded);
        let held = self.values.range_from(from);
        let held = held.take_while(|(key, _)| key.starts_with(prefix));
        let most = usize::try_from(most).unwrap_or(usize::MAX);
        let mut bytes = 0;
        let held = held.take(most).take_while(|(key, held)| {
            let fits = bytes < LIST_BYTES;
            bytes += key.len() + held.value.len();
            fits
        });
        Reply::Values(held.map(|(key, held)| (key.to_string(), held.value.to_string())).collect())
    }

    /// Ends the sessions of a server's earlier incarnations, if this is the first client of a new
    /// incarnation. Returns whether the client belongs to the latest incarnation.
    fn begin_incarnation(&mut self, client: ClientId) -> bool {
        let Some(server) = server_of(client) else { return true };
        let mut known = self.sessions.range(clients::all_of(server));
        // All known clients of a server belong to one incarnation.
        let Some(latest) = known.next().map(|(known, _)| clients::incarnation_of(*known)) else {
            return true;
        };
        let incarnation = clients::incarnation_of(client);
        if latest < incarnation {
            let ended = self.sessions.range(clients::all_of(server)).map(|(client, _)| *client);
            for client in ended.collect::<Vec<_>>() {
                let session = self.sessions.remove(&client);
                self.update_digest(session.map(|session| session.digest), 0);
            }
        }
        latest <= incarnation
    }

    fn execute(&mut self, command: Command) -> Reply {
        match command {
            Command::Get { .. } | Command::GetAll { .. } => self.read(&command).expect("it is a read"),
            Command::Put { key, value } => {
                self.write(&key, &value);
                Reply::Written
            }
            Command::PutAll { values } => {
                values.into_iter().for_each(|(key, value)| self.write(&key, &value));
                Reply::Written
            }
            Command::Cas { key, expected, value } => {
                let actual = self.value(&key).map(str::to_owned);
                let ok = actual == expected;
                if ok {
                    self.write(&key, &value);
                }
                Reply::CasResult { ok, actual }
            }
            Command::Append { key, value } => {
                let whole = [self.value(&key).unwrap_or_default(), &value].concat();
                self.write(&key, &whole);
                Reply::Appended
            }
            Command::Delete { key } => {
                let before = self.values.remove(&key);
                self.update_digest(before.map(|held| held.digest), 0);
                Reply::Written
            }
        }
    }

    /// The reply to a command that changes nothing in any state. `None` for all other commands.
    fn read(&self, command: &Command) -> Option<Reply> {
        let value = |key: &String| self.value(key).map(str::to_owned);
        match command {
            Command::Get { key } => Some(Reply::Value(value(key))),
            Command::GetAll { keys } => {
                let held = keys.iter().filter_map(|key| Some((key.clone(), value(key)?)));
                Some(Reply::Values(held.collect()))
            }
            _ => None,
        }
    }

    fn write(&mut self, key: &str, value: &str) {
        let digest = tag(key, value);
        let before = self.values.insert(key, Held { value: value.into(), digest });
        self.update_digest(before.map(|held| held.digest), digest);
    }

    fn note_address(&mut self, member: NodeId, address: String) {
        let digest = tagged_digest(ADDRESS_TAG, &(member, &address));
        let before = self.addresses.insert(member, address);
        self.update_digest(before.map(|address| tagged_digest(ADDRESS_TAG, &(member, address))), digest);
    }

    fn remember(&mut self, id: RequestId, start: u64, reply: Bytes) {
        let digest = session_digest(id, start, &reply);
        let session = Session { sequence: id.sequence, start, reply, digest };
        let before = self.sessions.insert(id.client, session);
        self.update_digest(before.map(|session| session.digest), digest);
    }

    /// Replaces one share of the digest by another. The digest is a sum. So it depends on what the
    /// store holds, and not on the order of the changes.
    fn update_digest(&mut self, before: Option<u128>, after: u128) {
        self.digest = self.digest.wrapping_sub(before.unwrap_or(0)).wrapping_add(after);
    }
}

impl FromIterator<(String, String)> for Kv {
    /// A store with these values and no sessions.
    fn from_iter<V: IntoIterator<Item = (String, String)>>(values: V) -> Self {
        let mut store = Self::default();
        values.into_iter().for_each(|(key, value)| store.write(&key, &value));
        store
    }
}

impl StateMachine for Kv {
    fn is_query(request: &[u8]) -> bool {
        Request::decode(request).is_ok_and(|request| request.is_query())
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        // Every replica applies whatever a peer or a client has put into the log. Invalid commands
        // must not stop the replicas.
        let request = Request::decode(command);
        let (Ok(request), Ok((start, _))) = (request, format::request_in(command)) else {
            return encode(&malformed());
        };
        if !self.begin_incarnation(id.client) {
            return encode(&stale());
        }
        match self.sessions.get(&id.client) {
            Some(session) if session.is_of(id.sequence, start) => session.reply.clone(),
            Some(session) if id.sequence <= session.sequence => encode(&stale()),
            Some(_) | None => {
                let reply = encode(&self.serve(request));
                self.remember(id, start, reply.clone());
                reply
            }
        }
    }

    /// The reply to anything but a read is [`malformed`].
    fn query(&self, request: &[u8]) -> Bytes {
        let reply = match Request::decode(request) {
            Ok(Request::Command(command)) => self.read(&command),
            Ok(Request::Server(ServerRequest::List { prefix, after, most })) => {
                Some(self.list(&prefix, after, most))
            }
            Ok(Request::Server(ServerRequest::Execute { .. })) | Err(_) => None,
        };
        encode(&reply.unwrap_or_else(malformed))
    }

    fn render(command: &[u8]) -> String {
        match Request::decode(command) {
            Ok(Request::Command(command)) => command.to_string(),
            Ok(Request::Server(ServerRequest::Execute { command, condition, once })) => {
                let condition = condition.map(|condition| format!(" if {} is as it was", condition.key));
                let once = once.map(|key| format!(" once, as {key}"));
                format!("{command}{}{}", condition.unwrap_or_default(), once.unwrap_or_default())
            }
            Ok(Request::Server(ServerRequest::List { prefix, .. })) => format!("list {prefix}"),
            Err(_) => format!("({} bytes)", command.len()),
        }
    }

    fn members_changed(&mut self, context: &[u8]) {
        let Ok(members) = decode::<BTreeMap<NodeId, String>>(context) else { return };
        members.into_iter().for_each(|(member, address)| self.note_address(member, address));
    }

    fn digest(&self) -> u128 {
        self.digest
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn snapshot(&self) -> Bytes {
        let (mut saving, mut snapshot) = (Saving::new(self), Vec::new());
        while !saving.write_on(&mut snapshot, usize::MAX) {}
        snapshot.into()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        let last = |Session { sequence, start, reply, digest: _ }: &Session| {
            let reply = decode::<Reply>(reply);
            let reply = reply.map_or_else(|error| format!("({error})"), |reply| reply.to_string());
            let start = if *start == 0 { String::new() } else { format!(" of start {start}") };
            format!("#{sequence}{start} {reply}")
        };
        let keys = self.values_after(None).map(|(key, value)| (format!("key {key}"), value.to_owned()));
        let sessions = self.sessions.iter();
        let sessions = sessions.map(|(client, session)| (format!("the session of {client}"), last(session)));
        let once = self.once.iter().map(|done| (format!("the request {}", done.key), done.reply.to_string()));
        let addresses = self.addresses.iter();
        let addresses =
            addresses.map(|(member, address)| (format!("the address of {member}"), address.clone()));
        keys.chain(sessions).chain(once).chain(addresses).collect()
    }

    fn begin_snapshot(&self) -> Box<dyn SnapshotSteps> {
        Box::new(Saving::new(self))
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        let (state, starts) = format::state_in(snapshot).map_err(RestoreError)?;
        let state = decode::<SavedState<'_>>(state).map_err(RestoreError)?;
        let SavedState { values, sessions, once, addresses } = state;
        let mut restored = Self::default();
        for (key, value) in values {
            restored.write(key, value);
        }
        for SavedSession { client, sequence, reply } in sessions {
            let start = starts.get(&client).copied().unwrap_or(0);
            restored.remember(RequestId { client: ClientId(client), sequence }, start, reply.into());
        }
        once.into_iter().for_each(|done| restored.remember_key(done));
        addresses.into_iter().for_each(|(member, address)| restored.note_address(member, address));
        *self = restored;
        Ok(())
    }

    const FORMAT: u8 = format::FORMAT;

    fn format_of(command: &[u8]) -> u8 {
        format::of_command(command)
    }

    fn format(&self) -> u8 {
        if self.sessions.values().any(|session| session.start != 0) { 2 } else { 1 }
    }

    fn announcement(member: NodeId, incarnation: u64) -> Option<(RequestId, Bytes)> {
        format::announcement(member, incarnation)
    }

    fn read_by(&self, member: NodeId) -> u8 {
        let last = self.sessions.range(clients::all_of(member)).next_back();
        let announced = last.filter(|(client, _)| format::announces_for(**client, member));
        announced.map_or(1, |(_, session)| u8::try_from(session.sequence).unwrap_or(u8::MAX))
    }
}

/// The first digested byte of a key with its value. It distinguishes keys from sessions.
const VALUE_TAG: u8 = 0;
/// The first digested byte of a session.
const SESSION_TAG: u8 = 1;
/// The first digested byte of a request that was made under a key.
const KEY_TAG: u8 = 2;
/// The first digested byte of a start.
const START_TAG: u8 = 4;
/// The first digested byte of an address.
const ADDRESS_TAG: u8 = 3;

fn tagged_digest(tag: u8, held: &impl Serialize) -> u128 {
    xxh3_128(&[&[tag], &encode(held)[..]].concat())
}

/// Values of at least this length are digested without a copy.
const LONG: usize = 1 << 10;

/// Returns a digest that distinguishes this value from other values of the same key, for use in a
/// [`Condition`].
pub fn tag(key: &str, value: &str) -> u128 {
    // The length distinguishes `ab` = `c` from `a` = `bc`.
    let parts = [&[VALUE_TAG][..], &(key.len() as u64).to_le_bytes(), key.as_bytes(), value.as_bytes()];
    if value.len() < LONG {
        return xxh3_128(&parts.concat());
    }
    let mut digest = Xxh3::new();
    parts.iter().for_each(|part| digest.update(part));
    digest.digest128()
}

fn session_digest(id: RequestId, start: u64, reply: &[u8]) -> u128 {
    let RequestId { client: ClientId(client), sequence } = id;
    let parts = [&[SESSION_TAG][..], &client.to_le_bytes(), &sequence.to_le_bytes(), reply];
    let digest = xxh3_128(&parts.concat());
    // Without a start, the digest is the same as before requests had one: members with different
    // versions compare it.
    if start == 0 { digest } else { digest ^ tagged_digest(START_TAG, &(client, start)) }
}

#[cfg(test)]
mod tests;
