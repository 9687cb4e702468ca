//! Chooses the requests of a service's clients, and checks the answers.
//!
//! Operations are recorded in the same kind of history as for the built-in key-value store. If a
//! service declares a weaker guarantee for an operation, the history omits its answer, and a weaker
//! check applies instead.
//!
//! After the faults, each member gets a *prober*: a client that writes a key of its own through that
//! member, and then reads the other keys. So a lost write is found even if no other client reads it. A
//! prober that keeps getting the same answers backs off, so a stalled cluster costs few requests.

use std::{collections::BTreeSet, mem};

use bytes::Bytes;
use linearizability::{OperationId, OutcomeCounts, Verdict, Violation};
use litemap::LiteMap;
use wavetank_process::{
    ClientId, Service,
    raft_core::NodeId,
    service::{FINAL, Function, OperationKind, OwnRequest, decode_own},
    service_branches::{
        APPEND_SUCCEEDED, DELETE_SUCCEEDED, OPERATION_SUCCEEDED, PUT_SUCCEEDED, VALUE_READ, WRITES_SUCCEEDED,
    },
};
use xxhash_rust::xxh3::xxh3_64;

use super::{operations::Mix, writes::Writes};
use wavetank_engine::environment::{
    choices::labels,
    client::{Explanation, KvWorkload, Recorder, Retries, Turn, Unsettled, anomaly, recorder},
    kv::{self, Command, Reply},
    time::{Span, Time},
};

/// The beginning of each kind of key. A number follows it. The keys have only letters and digits, since some
/// services allow nothing else. Templates of log lines mask them, by their `KEY_STEMS`.
struct KeyStems {
    ordinary: &'static str,
    /// Such a key is written only once, so no later write can hide its loss.
    once: &'static str,
    /// Each prober has one such key.
    probe: &'static str,
}

const PLAIN: KeyStems = KeyStems { ordinary: "k", once: "once", probe: "probe" };
const PREFIXED: KeyStems = KeyStems { ordinary: "wtk", once: "wtonce", probe: "wtprobe" };

/// After more than this many repeated answers, a prober backs off for an election timeout.
const REPEATS_BEFORE_BACK_OFF: u64 = 20;

/// The back-off is divided by this while the recovery waits for the prober, which must notice progress soon.
const AWAITED_DIVISOR: u64 = 4;

/// See the [module documentation](self).
pub(crate) struct Clients {
    declared: &'static Service,
    stems: KeyStems,
    history: Box<dyn Recorder>,
    /// The number of invocations and answers so far.
    events: u64,
    open: LiteMap<OperationId, (ClientId, Command)>,
    mix: Mix,
    /// The client and the kind of each of the service's own operations. `Final` has no kind.
    own: LiteMap<OperationId, (ClientId, Option<OperationKind>)>,
    /// The operations that were answered, although the history does not say so.
    hidden: BTreeSet<OperationId>,
    writes: LiteMap<String, Writes>,
    seen: LiteMap<ClientId, Seen>,
    probers: Vec<ClientId>,
    has_retired_probers: bool,
    /// The number of keys that are written only once.
    once_keys: u64,
    /// The last write-once key that the fault injector has written.
    injected_key: String,
    /// A read that has returned a value that was never written.
    invented: Option<String>,
    /// Whether a read has returned a value that no puts and appends can have produced.
    has_read_garbage: bool,
    /// How many operations of each kind have succeeded.
    successes: LiteMap<&'static str, u64>,
}

/// What one client has learned.
#[derive(Default)]
struct Seen {
    /// The result of its last read of each key.
    values: LiteMap<String, Option<String>>,
    /// Whether its last answer was for a write.
    has_just_written: bool,
    /// Whether one of the service's own requests has succeeded, and whether `Final` has.
    has_called: bool,
    has_finished: bool,
    /// The number of its reads and own operations since the last new value or first success.
    repeated_answers: u64,
}

impl Seen {
    fn count_answer(&mut self, is_new: bool) {
        self.repeated_answers = if is_new { 0 } else { self.repeated_answers + 1 };
    }
}

/// Why a prober has to read a key again.
enum Reread<'d> {
    /// An acknowledged write has this value.
    Lost(Option<&'d str>),
    /// This prober has read another value.
    Differs(ClientId),
    Unread,
}

/// Returns the success counter to increment for an answer. A read that finds no value does not
/// count, since a stub would return the same.
fn success(command: &Command, reply: Option<&Reply>) -> Option<&'static str> {
    match (command, reply?) {
        (Command::Get { .. }, Reply::Value(Some(_))) => Some(VALUE_READ),
        (Command::Put { .. }, _) => Some(PUT_SUCCEEDED),
        (Command::Delete { .. }, _) => Some(DELETE_SUCCEEDED),
        (Command::Append { .. }, _) => Some(APPEND_SUCCEEDED),
        _ => None,
    }
}

fn new_value(turn: &Turn<'_>) -> String {
    format!("c{}.{}", turn.client.0, turn.sequence)
}

fn shown(value: Option<&str>) -> String {
    value.map_or("no value".to_owned(), |value| format!("`{value}`"))
}

impl Clients {
    pub(crate) fn new(declared: &'static Service) -> Self {
        Self {
            declared,
            stems: PLAIN,
            history: recorder(KvWorkload::default()),
            events: 0,
            open: LiteMap::new(),
            mix: Mix::new(declared),
            own: LiteMap::new(),
            hidden: BTreeSet::new(),
            writes: LiteMap::new(),
            seen: LiteMap::new(),
            probers: Vec::new(),
            has_retired_probers: false,
            once_keys: 0,
            injected_key: PLAIN.once.to_owned(),
            invented: None,
            has_read_garbage: false,
            successes: LiteMap::new(),
        }
    }

    fn new_key(&mut self) -> String {
        self.once_keys += 1;
        format!("{}{}", self.stems.once, self.once_keys)
    }

    fn probe_key(&self, client: ClientId) -> String {
        format!("{}{}", self.stems.probe, client.0)
    }

    /// The fault injector writes new keys, and reads the last one.
    fn injected_command(&mut self, turn: &Turn<'_>) -> Command {
        if 0 < turn.options.read_percent {
            return Command::Get { key: self.injected_key.clone() };
        }
        self.injected_key = self.new_key();
        Command::Put { key: self.injected_key.clone(), value: new_value(turn) }
    }

    fn any_command(&mut self, turn: &mut Turn<'_>) -> Command {
        let odds = self.mix.odds(turn);
        let is_quiet = turn.choose(labels::CLIENT_KEY, 100) < odds.quiet_key.0;
        let keys = if is_quiet { odds.quiet_keys } else { turn.options.keys };
        let key = format!("{}{}", self.stems.ordinary, 1 + turn.choose(labels::CLIENT_KEY, keys));
        if turn.choose(labels::CLIENT_OPERATION, 100) < turn.options.read_percent {
            return Command::Get { key };
        }
        let value = new_value(turn);
        if is_quiet && turn.choose(labels::CLIENT_KEY, 100) < odds.new_key.0 {
            return Command::Put { key: self.new_key(), value };
        }
        let percent = turn.choose(labels::CLIENT_OPERATION, 100);
        if percent < odds.delete.0 && self.declared.has(Function::Delete) {
            Command::Delete { key }
        } else if 100 - odds.append.0 <= percent
            && self.declared.has(Function::Append)
            && self.declared.is_linearizable()
        {
            Command::Append { key, value }
        } else {
            Command::Put { key, value }
        }
    }

    fn probing_command(&mut self, Turn { client, sequence, .. }: &Turn<'_>) -> Command {
        let key = self.probe_key(*client);
        if !self.is_served(*client) {
            // A service that acknowledges early may lose the write, so the prober alternates writes
            // and reads until it reads its own value.
            return match self.seen.get(client).is_some_and(|seen| seen.has_just_written) {
                true => Command::Get { key },
                false => Command::Put { key, value: format!("c{}.{sequence}", client.0) },
            };
        }
        let pending = self.keys().find(|key| self.reread(*client, key, &self.probers).is_some());
        Command::Get { key: pending.map_or(key, str::to_owned) }
    }

    /// The keys that other clients than probers have written.
    fn keys(&self) -> impl Iterator<Item = &str> {
        self.writes.keys().map(String::as_str).filter(|key| !key.starts_with(self.stems.probe))
    }

    /// The result of a client's last read of a key, if it has read the key.
    fn last_read(&self, client: ClientId, key: &str) -> Option<Option<&str>> {
        Some(self.seen.get(&client)?.values.get(key)?.as_deref())
    }

    /// `Final` only serves the user's check, which runs before any probers are replaced.
    fn needs_final(&self) -> bool {
        self.declared.has(Function::Final) && !self.has_retired_probers
    }

    fn lacks_final(&self, prober: ClientId) -> bool {
        self.needs_final() && self.seen.get(&prober).is_none_or(|seen| !seen.has_finished)
    }

    /// Whether a prober should call `Final`. If the service has no keys, a prober has nothing else
    /// to do once it is served, so it repeats the call.
    fn wants_final(&self, prober: ClientId) -> bool {
        let repeats = self.needs_final() && !self.declared.has(Function::Get);
        self.is_served(prober) && (repeats || self.lacks_final(prober))
    }

    fn complete_own(&mut self, client: ClientId, kind: Option<OperationKind>) {
        let seen = self.seen.entry(client).or_default();
        let was_known = match kind {
            Some(OperationKind::Request) => {
                *self.successes.entry(OPERATION_SUCCEEDED).or_default() += 1;
                mem::replace(&mut seen.has_called, true)
            }
            Some(_) => true,
            None => mem::replace(&mut seen.has_finished, true),
        };
        seen.count_answer(!was_known);
    }

    /// Whether a prober has read one of its own writes. Without keys, any request counts.
    fn is_served(&self, prober: ClientId) -> bool {
        if !self.declared.has(Function::Get) {
            return self.seen.get(&prober).is_some_and(|seen| seen.has_called);
        }
        self.last_read(prober, &self.probe_key(prober)).flatten().is_some()
    }

    /// Whether one prober reads this key on behalf of all. There are many write-once keys, and in a
    /// linearizable service all members must give the same answer.
    fn is_shared(&self, key: &str) -> bool {
        key.starts_with(self.stems.once) && self.declared.is_linearizable()
    }

    /// Whether a prober has to read a key. The probers have consecutive numbers.
    fn is_assigned(&self, key: &str, prober: ClientId, probers: &[ClientId]) -> bool {
        let count = probers.len() as u64;
        !self.is_shared(key) || xxh3_64(key.as_bytes()) % count == prober.0 % count
    }

    fn reread(&self, prober: ClientId, key: &str, probers: &[ClientId]) -> Option<Reread<'_>> {
        let Some(value) = self.last_read(prober, key) else {
            return self.is_assigned(key, prober, probers).then_some(Reread::Unread);
        };
        // The linearizability checker already covers this answer.
        if self.declared.is_linearizable() {
            return None;
        }
        let lost = self.writes.get(key)?.lost_with(value).map(Reread::Lost);
        let differs = |other: &&ClientId| self.last_read(**other, key).is_some_and(|theirs| theirs != value);
        lost.or_else(|| probers.iter().find(differs).copied().map(Reread::Differs))
    }

    fn note_read(&mut self, client: ClientId, key: String, value: Option<String>) {
        let is_garbage = |value: &String| self.writes.get(&key).is_none_or(|writes| !writes.may_end(value));
        self.has_read_garbage |= value.as_ref().is_some_and(is_garbage);
        let is_explained = |writes: &mut Writes| writes.read(value.as_deref());
        if self.declared.stale_reads && !self.writes.get_mut(&key).map_or(value.is_none(), is_explained) {
            let value = shown(value.as_deref());
            self.invented = Some(format!("{client} read {value} from {key}, but no client has written that"));
        }
        let seen = self.seen.entry(client).or_default();
        seen.count_answer(seen.values.get(&key) != Some(&value));
        seen.values.insert(key, value);
    }
}

impl Recorder for Clients {
    fn choose(&mut self, turn: &mut Turn<'_>) -> Bytes {
        let is_prober = turn.options.only.is_some();
        let is_injector = turn.options.operations == 0;
        if is_prober && !self.probers.contains(&turn.client) {
            self.probers.push(turn.client);
        }
        if is_prober && self.wants_final(turn.client) {
            return OwnRequest { name: FINAL, choice: 0 }.encode();
        }
        if !is_prober
            && !is_injector
            && let Some(own) = self.mix.next(turn)
        {
            return own;
        }
        if !self.declared.has(Function::Get) {
            return self.mix.of_kind(OperationKind::Request, turn).expect("such a service has a request");
        }
        kv::encode(&if is_prober {
            self.probing_command(turn)
        } else if is_injector {
            self.injected_command(turn)
        } else {
            self.any_command(turn)
        })
    }

    fn invoke(&mut self, client: ClientId, request: &[u8], now: Time) -> OperationId {
        if let Some(OwnRequest { name, .. }) = OwnRequest::decode(request) {
            // Record a placeholder read that is never answered, so that the history and the trace
            // number requests in the same way.
            let operation =
                self.history.invoke(client, &kv::encode(&Command::Get { key: String::new() }), now);
            self.own.insert(operation, (client, self.declared.operation(name).map(|it| it.kind)));
            return operation;
        }
        let operation = self.history.invoke(client, request, now);
        let command = self.history.command(request).expect("the history has taken it");
        self.events += 1;
        let written = match &command {
            Command::Put { key, value } | Command::Append { key, value } => Some((key, Some(value.clone()))),
            Command::Delete { key } => Some((key, None)),
            _ => None,
        };
        if let Some((key, value)) = written {
            self.writes.entry(key.clone()).or_default().begin(operation, value, self.events);
        }
        self.open.insert(operation, (client, command));
        operation
    }

    fn complete(&mut self, operation: OperationId, answer: &[u8], now: Time) {
        if let Some(&(client, kind)) = self.own.get(&operation) {
            self.complete_own(client, kind);
            self.hidden.insert(operation);
            return self.history.abandon(operation);
        }
        let (client, command) = self.open.remove(&operation).expect("only an open operation is answered");
        self.events += 1;
        let is_read = matches!(command, Command::Get { .. });
        let is_weak = if is_read { self.declared.stale_reads } else { self.declared.early_writes };
        self.seen.entry(client).or_default().has_just_written = !is_read;
        let reply = kv::decode(answer);
        if let Some(success) = success(&command, reply.as_ref().ok()) {
            *self.successes.entry(success).or_default() += 1;
        }
        match (command, reply) {
            (Command::Get { key }, Ok(Reply::Value(value))) => self.note_read(client, key, value),
            (Command::Put { key, .. } | Command::Delete { key }, _) if !is_weak => {
                self.writes.entry(key).or_default().acknowledge(operation, self.events);
            }
            _ => (),
        }
        if is_weak {
            self.hidden.insert(operation);
            self.history.abandon(operation);
        } else {
            self.history.complete(operation, answer, now);
        }
    }

    fn retries(&self) -> Retries {
        if self.declared.retries { Retries::Deduplicated } else { Retries::Never }
    }

    fn fail(&mut self, operation: OperationId) {
        if let Some((_, Command::Put { key, .. } | Command::Delete { key })) = self.open.remove(&operation)
            && let Some(value) = self.writes.entry(key.clone()).or_default().refuse(operation)
        {
            self.invented =
                Some(format!("a client has read `{value}` from {key}, but that write was refused"));
        }
        self.history.fail(operation);
    }

    fn abandon(&mut self, operation: OperationId) {
        self.open.remove(&operation);
        self.history.abandon(operation);
    }

    fn was_refused(&self, operation: OperationId) -> Option<bool> {
        self.history.was_refused(operation).filter(|_| !self.hidden.contains(&operation))
    }

    fn outcomes(&self) -> OutcomeCounts {
        let mut counts = self.history.outcomes();
        counts.completed += self.hidden.len() as u64;
        counts.abandoned -= self.hidden.len() as u64;
        counts
    }

    fn judge(&mut self) -> Option<Explanation> {
        let invented =
            self.invented.take().map(|message| Explanation { message, operations: Box::default() });
        invented.or_else(|| self.history.judge())
    }

    fn blank(&self) -> Option<Box<dyn Recorder>> {
        Some(Box::new(Self::new(self.declared)))
    }

    fn prefix_keys(&mut self) {
        self.stems = PREFIXED;
        self.injected_key = PREFIXED.once.to_owned();
    }

    fn be_brief(&mut self) {
        self.history.be_brief();
    }

    fn judged(&self) -> (u64, u64) {
        let (answers, telling) = self.history.judged();
        let hidden = self.hidden.iter().filter(|operation| !self.own.contains_key(operation)).count() as u64;
        (answers + hidden, telling + hidden)
    }

    fn verdict(&self) -> Verdict {
        self.history.verdict()
    }

    fn explain(&self, violation: &Violation) -> Explanation {
        self.history.explain(violation)
    }

    fn write(&self) -> Option<String> {
        self.history.write()
    }

    fn request(&self, request: &[u8]) -> Result<String, String> {
        match OwnRequest::decode(request) {
            Some(own) => self.mix.validate(own).map(|()| own.to_string()),
            None => self.history.request(request),
        }
    }

    fn command(&self, request: &[u8]) -> Option<Command> {
        self.history.command(request)
    }

    fn answer(&self, answer: &[u8]) -> Result<String, String> {
        decode_own(answer).map_or_else(|| self.history.answer(answer), |text| Ok(text.to_owned()))
    }

    fn other_answers(&self, client: ClientId, text: &str) -> Option<String> {
        self.history.other_answers(client, text)
    }

    fn parse(&self, text: &str) -> Result<Bytes, String> {
        if let Some(own) = OwnRequest::parse(text) {
            return self.mix.validate(own).map(|()| own.encode());
        }
        let key = text
            .strip_prefix("delete ")
            .ok_or("expected `call OPERATION CHOICE` or `delete KEY`; other requests have their own steps")?;
        Ok(kv::encode(&Command::Delete { key: key.to_owned() }))
    }

    fn symptom(&self) -> Option<&'static str> {
        self.has_read_garbage.then_some("value-never-written")
    }

    fn missed_write(&self) -> Option<anomaly::MissedWrite> {
        self.history.missed_write()
    }

    fn anomaly(&self) -> Option<&'static str> {
        // The history omits stale reads, which fail only for a value that no accepted write has.
        self.history.anomaly().or(Some(anomaly::UNKNOWN_VALUE))
    }

    fn acknowledged_writes(&self) -> u64 {
        WRITES_SUCCEEDED.iter().filter_map(|name| self.successes.get(name)).sum()
    }

    fn patience(&self, operation: OperationId) -> Option<Span> {
        self.declared.final_factor?;
        let is_final = matches!(self.own.get(&operation), Some((_, None)));
        is_final.then(|| Span::from_nanos(self.declared.timeout_of(FINAL)))
    }

    fn back_off(&self, client: ClientId) -> Span {
        let is_stalled =
            self.seen.get(&client).is_some_and(|seen| REPEATS_BEFORE_BACK_OFF < seen.repeated_answers);
        if !is_stalled || !self.probers.contains(&client) {
            return Span::ZERO;
        }
        let has_to_read = self.keys().any(|key| self.reread(client, key, &self.probers).is_some());
        let is_awaited = !self.is_served(client) || self.lacks_final(client) || has_to_read;
        Span::from_nanos(self.declared.election_timeout) / if is_awaited { AWAITED_DIVISOR } else { 1 }
    }

    fn retire_probers(&mut self) {
        self.probers.clear();
        self.has_retired_probers = true;
    }

    fn omits(&self, operation: &str) -> bool {
        self.mix.omits(operation)
    }

    fn has_served(&self) -> bool {
        if !self.declared.has(Function::Get) {
            return self.successes.contains_key(OPERATION_SUCCEEDED);
        }
        self.successes.contains_key(PUT_SUCCEEDED) && self.successes.contains_key(VALUE_READ)
    }

    fn counters(&self) -> Vec<(&'static str, u64)> {
        let counter = |name| (name, self.successes.get(name).copied().unwrap_or(0));
        [VALUE_READ].into_iter().chain(WRITES_SUCCEEDED).map(counter).collect()
    }

    fn keys_per_prober(&self, probers: u64) -> u64 {
        let shared = self.keys().filter(|key| self.is_shared(key)).count() as u64;
        self.keys().count() as u64 - shared + shared / probers.max(1)
    }

    fn unsettled(&self, probers: &[(ClientId, NodeId)]) -> Option<Unsettled> {
        let task = if !self.declared.has(Function::Get) {
            "complete an operation"
        } else {
            "write a key and read it back"
        };
        if probers.iter().all(|(client, _)| !self.is_served(*client)) {
            let words = format!("no server lets a client {task}");
            return Some(Unsettled { kind: Unsettled::CLIENT_NOT_SERVED, servers: Vec::new(), words });
        }
        if let Some((_, server)) = probers.iter().find(|(client, _)| !self.is_served(*client)) {
            let words = format!("a client that connects to {server} cannot {task}");
            return Some(Unsettled { kind: Unsettled::MEMBER_DOES_NOT_SERVE, servers: vec![*server], words });
        }
        if let Some((_, server)) = probers.iter().find(|(client, _)| self.lacks_final(*client)) {
            let words = self.declared.spell(&format!("`Final` keeps failing on {server}"));
            return Some(Unsettled { kind: Unsettled::MEMBER_DOES_NOT_SERVE, servers: vec![*server], words });
        }
        let clients = probers.iter().map(|(client, _)| *client).collect::<Vec<_>>();
        let mut rereads = Vec::new();
        for (client, server) in probers {
            // A prober does not get past the first key that it has to read again.
            let first = self.keys().find_map(|key| Some((self.reread(*client, key, &clients)?, key)));
            rereads.extend(first.map(|(reread, key)| (reread, key, *client, *server)));
        }
        let rank = |reread: &Reread<'_>| match reread {
            Reread::Lost(_) => 0,
            Reread::Differs(_) => 1,
            Reread::Unread => 2,
        };
        let (reread, key, client, server) = rereads.into_iter().min_by_key(|(reread, ..)| rank(reread))?;
        let read_by = |client| shown(self.last_read(client, key).flatten());
        let found = format!("{server} returns {} for {key}", read_by(client));
        match reread {
            Reread::Lost(written) => {
                let words =
                    format!("{found}, and has lost the acknowledged write that left {}", shown(written));
                Some(Unsettled { kind: "write-lost", servers: vec![server], words })
            }
            Reread::Differs(other) => {
                let (_, theirs) = probers.iter().find(|(client, _)| *client == other)?;
                let words = format!("{found}, but {theirs} returns {}", read_by(other));
                Some(Unsettled { kind: "members-disagree", servers: vec![server, *theirs], words })
            }
            Reread::Unread => {
                let words = format!("a client that connects to {server} cannot read {key}");
                Some(Unsettled { kind: Unsettled::MEMBER_DOES_NOT_SERVE, servers: vec![server], words })
            }
        }
    }
}
