//! Tests an openraft log store and state machine together.
//!
//! The test uses them the way openraft does on a server. It appends entries, applies the committed
//! ones, takes snapshots, purges the entries they cover, and installs snapshots from a leader.
//! After a power loss, it runs openraft's startup procedure and then applies the rest of the log,
//! as a single-server cluster would. Every acknowledged entry must then be reflected in the state
//! machine.

use std::{collections::BTreeSet, env, fs, io, marker::PhantomData, mem, path::Path, process};

use futures_util::stream;
use openraft::{
    Entry, EntryPayload, LogId, Membership, RaftLogReader, RaftSnapshotBuilder, RaftTypeConfig, Snapshot,
    StorageHelper, Vote,
    alias::SmSnapshotOf,
    storage::{LogState, RaftLogStorage, RaftLogStorageExt, RaftStateMachine},
};
use openraft_rt::AsyncRuntime;
use power_loss::{
    Changes, Implementation, Items, PowerLoss, Random, ReadError, Recorder, describe, note_call,
};

use super::UsualTypes;
use crate::types::LeaderId;

/// How many keys are written.
const KEYS: u64 = 5;

/// Tests an unmodified openraft log store and state machine against power loss.
///
/// - `open` opens both in the given directory, or creates new ones there.
/// - `command` creates a command that sets a key to a value. Its first argument is a unique number,
///   for state machines that identify requests by id.
/// - `read` returns the value of a key in the state machine, if it exists.
///
/// ```no_run
/// use wavetank_openraft::{kv::{Command, LogStore, StateMachine}, power_loss_with_state_machine};
///
/// // In a test of yours: #[test] fn my_store_survives_power_loss() {
/// power_loss_with_state_machine(
///     async |folder| Ok((LogStore::open(folder)?, StateMachine::open(folder))),
///     Command::put,
///     async |machine, key| Ok(machine.value(key)),
/// )
/// .run();
/// ```
pub fn power_loss_with_state_machine<C, L, S, V>(
    open: impl AsyncFn(&Path) -> io::Result<(L, S)> + 'static,
    command: impl Fn(u64, &str, &str) -> C::D + 'static,
    read: impl AsyncFn(&mut S, &str) -> io::Result<Option<V>> + 'static,
) -> PowerLoss
where
    C: UsualTypes,
    C::Node: Default,
    L: RaftLogStorage<C>,
    S: RaftStateMachine<C>,
    V: AsRef<[u8]> + 'static,
{
    PowerLoss::of(ServerUnderTest { open, command, read, types: PhantomData })
}

struct ServerUnderTest<T, O, K, R> {
    open: O,
    command: K,
    read: R,
    types: PhantomData<fn() -> T>,
}

/// A server that has begun, and what the test knows of it.
struct Server<C: UsualTypes, L, S> {
    runtime: C::AsyncRuntime,
    log: L,
    machine: S,
    vote: Vote<LeaderId>,
    purged: Option<LogId<LeaderId>>,
    /// The entries in the log.
    ids: Vec<LogId<LeaderId>>,
    /// What the state machine holds, and then what it will hold after each entry that is not
    /// applied.
    held: Vec<Items>,
}

/// Entries of a leader, and what a state machine holds after each of them.
type Drawn<C> = (Vec<<C as RaftTypeConfig>::Entry>, Vec<Items>);

impl<C: UsualTypes, L, S> Server<C, L, S> {
    fn last(&self) -> Option<LogId<LeaderId>> {
        self.ids.last().copied().or(self.purged)
    }

    /// How many entries are not applied.
    fn unapplied(&self) -> usize {
        self.held.len() - 1
    }

    /// What the store holds while this number of its entries is not applied.
    fn items(&self, unapplied: usize) -> Items {
        with_vote(&self.held[unapplied], self.vote)
    }
}

fn with_vote(held: &Items, vote: Vote<LeaderId>) -> Items {
    let LeaderId { term, node_id } = *vote.leader_id();
    let what = if vote.is_committed() { "led by" } else { "vote for" };
    let mut items = held.clone();
    if 0 < term {
        items.insert("term".to_owned(), format!("{term}, {what} {node_id}"));
    }
    items
}

fn describe_entry(id: LogId<LeaderId>) -> String {
    format!("{} of term {}", id.index, id.leader_id.term)
}

/// Makes a write, during which the store holds these `states` one after the other.
fn record(
    recorder: &Recorder,
    what: &str,
    states: &[Items],
    write: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let steps = states.windows(2).map(|states| {
        let (old, new) = (&states[0], &states[1]);
        let removed = old.keys().filter(|name| !new.contains_key(*name)).map(|name| (name.as_str(), None));
        let changed = new.iter().filter(|(name, content)| old.get(*name) != Some(content));
        removed.chain(changed.map(|(name, content)| (name.as_str(), Some(content.as_str())))).collect()
    });
    let steps: Vec<Vec<_>> = steps.collect();
    let parts: Vec<Changes<'_>> = steps.iter().map(Vec::as_slice).collect();
    recorder.write_in_parts(what, &parts, write)
}

/// Applies entries as openraft does on a follower.
async fn apply<C: UsualTypes, S: RaftStateMachine<C>>(
    machine: &mut S,
    entries: Vec<C::Entry>,
) -> io::Result<()> {
    machine.apply(stream::iter(entries.into_iter().map(|entry| Ok((entry, None))))).await
}

async fn take_snapshot<C: UsualTypes, S: RaftStateMachine<C>>(
    machine: &mut S,
) -> io::Result<SmSnapshotOf<C, S>> {
    let builder = machine.try_create_snapshot_builder(true).await;
    builder
        .ok_or_else(|| io::Error::other("the state machine refused to build a required snapshot"))?
        .build_snapshot()
        .await
}

impl<C, L, S, V, O, K, R> ServerUnderTest<(C, L, S, V), O, K, R>
where
    C: UsualTypes,
    C::Node: Default,
    L: RaftLogStorage<C>,
    S: RaftStateMachine<C>,
    V: AsRef<[u8]>,
    O: AsyncFn(&Path) -> io::Result<(L, S)>,
    K: Fn(u64, &str, &str) -> C::D,
    R: AsyncFn(&mut S, &str) -> io::Result<Option<V>>,
{
    /// Begins as openraft does, and applies the whole log.
    fn begin(&self, folder: &Path) -> Result<Server<C, L, S>, ReadError> {
        let mut runtime = C::AsyncRuntime::new(1);
        let refused = |error: io::Error| ReadError::DoesNotOpen(error.to_string());
        let (log, machine) = runtime.block_on(self.open(folder)).map_err(refused)?;
        let (vote, purged) = (Vote::new(0, 0), None);
        let mut server: Server<C, L, S> =
            Server { runtime, log, machine, vote, purged, ids: Vec::new(), held: Vec::new() };
        let applied = server.runtime.block_on(async {
            note_call("the replay of the log");
            apply_log(&mut server.log, &mut server.machine).await
        });
        let wrong = |error: io::Error| ReadError::Wrong(error.to_string());
        (server.vote, server.purged, server.ids) = applied.map_err(wrong)?;
        let held = server.runtime.block_on(self.held(&mut server.machine)).map_err(wrong)?;
        server.held.push(held);
        Ok(server)
    }

    async fn open(&self, folder: &Path) -> io::Result<(L, S)> {
        note_call("`open`");
        let (mut log, mut machine) = (self.open)(folder).await?;
        note_call("`StorageHelper::get_initial_state`, which openraft calls on startup");
        let mut helper = StorageHelper::<C, _, _>::new(&mut log, &mut machine).with_id(1);
        helper.get_initial_state().await.map_err(io::Error::other)?;
        Ok((log, machine))
    }

    /// What the state machine holds.
    async fn held(&self, machine: &mut S) -> io::Result<Items> {
        let mut items = Items::new();
        let (applied, members) = machine.applied_state().await?;
        items.extend(applied.map(|last| ("last entry".to_owned(), describe_entry(last))));
        let voters: BTreeSet<u64> = members.voter_ids().collect();
        if !voters.is_empty() {
            items.insert("members".to_owned(), format!("{voters:?}"));
        }
        for key in (0..KEYS).map(|key| format!("key-{key}")) {
            note_call(&format!("`read` of {key}"));
            if let Some(value) = (self.read)(machine, &key).await? {
                items.insert(key, describe(value.as_ref()));
            }
        }
        Ok(items)
    }

    /// Draws entries of a leader that follow this one. The first command gets this number.
    fn draw(
        &self,
        number: u64,
        leader: LeaderId,
        after: Option<LogId<LeaderId>>,
        held: &Items,
        random: &mut Random,
    ) -> Drawn<C> {
        let mut held = held.clone();
        let first = after.map_or(0, |last| last.index + 1);
        let end = first + 1 + random.below(3);
        let entry = |index: u64| {
            let payload = match random.below(8) {
                0 => EntryPayload::Blank,
                1 => {
                    let voters: BTreeSet<u64> = (1..=1 + random.below(5)).collect();
                    held.insert("members".to_owned(), format!("{voters:?}"));
                    EntryPayload::Membership(Membership::new_with_defaults(vec![voters], []))
                }
                _ => {
                    let key = format!("key-{}", random.below(KEYS));
                    let length = if random.below(8) == 0 { 5_000 } else { random.below(200) };
                    let letters: String =
                        (0..length).map(|_| char::from(b'a' + random.below(26) as u8)).collect();
                    let value = format!("value of entry {index}: {letters}");
                    held.insert(key.clone(), describe(value.as_bytes()));
                    EntryPayload::Normal((self.command)(number + index - first, &key, &value))
                }
            };
            let log_id = LogId { leader_id: leader, index };
            held.insert("last entry".to_owned(), describe_entry(log_id));
            (Entry { log_id, payload }, held.clone())
        };
        (first..end).map(entry).unzip()
    }

    /// What a server does when it hears of a candidate or a leader.
    fn step(&self, server: &mut Server<C, L, S>, recorder: &Recorder, number: u64) -> io::Result<()> {
        let mut random = recorder.random(number);
        let LeaderId { term, node_id } = *server.vote.leader_id();
        let next = LeaderId { term: term + 1, node_id: 1 + random.below(3) };
        let unapplied = server.unapplied();
        match random.below(8) {
            0 => vote(server, recorder, number, next)?,
            1 | 2 if 0 < unapplied => {
                let kept = random.below(unapplied as u64) as usize;
                self.append(server, recorder, number, next, kept, &mut random)?;
            }
            _ => {
                let leader = if term == 0 { next } else { LeaderId { term, node_id } };
                self.append(server, recorder, number, leader, unapplied, &mut random)?;
            }
        }
        let unapplied = server.unapplied() as u64;
        let committed = if random.below(2) == 0 { unapplied } else { random.below(unapplied + 1) };
        if 0 < committed {
            commit(server, recorder, committed as usize)?;
        }
        match random.below(8) {
            0..3 => compact(server, recorder, &mut random),
            3 if server.unapplied() == 0 => self.install(server, recorder, number, next, &mut random),
            _ => Ok(()),
        }
    }

    /// Keeps the first `kept` unapplied entries, and appends entries of a leader after them.
    fn append(
        &self,
        server: &mut Server<C, L, S>,
        recorder: &Recorder,
        number: u64,
        leader: LeaderId,
        kept: usize,
        random: &mut Random,
    ) -> io::Result<()> {
        let unapplied = server.unapplied();
        let vote = Vote::new_committed(leader.term, leader.node_id);
        let mut states = vec![server.items(unapplied)];
        states.extend((kept..=unapplied).rev().map(|left| with_vote(&server.held[left], vote)));
        // Entries that are not applied are never purged, so all entries that are removed are in the
        // log.
        let ids = server.ids.len() - (unapplied - kept);
        let last = server.ids[..ids].last().copied().or(server.purged);
        let (entries, held) = self.draw(number * 8, leader, last, &server.held[kept], random);
        states.extend(held.iter().map(|held| with_vote(held, vote)));
        let new: Vec<_> = entries.iter().map(|entry| entry.log_id).collect();
        let what = format!(
            "write {number}: entries {}..={} of term {}",
            new[0].index,
            new[0].index + new.len() as u64 - 1,
            leader.term
        );
        let Server { runtime, log, .. } = server;
        record(recorder, &what, &states, || {
            runtime.block_on(async {
                if vote != server.vote {
                    log.save_vote(&vote).await?;
                }
                if kept < unapplied {
                    log.truncate_after(last).await?;
                }
                log.blocking_append(entries).await.map_err(io::Error::other)
            })
        })?;
        server.vote = vote;
        server.ids.truncate(ids);
        server.ids.extend(new);
        server.held.truncate(kept + 1);
        server.held.extend(held);
        Ok(())
    }

    /// Installs the snapshot of a leader that has applied more entries, and purges the log.
    fn install(
        &self,
        server: &mut Server<C, L, S>,
        recorder: &Recorder,
        number: u64,
        leader: LeaderId,
        random: &mut Random,
    ) -> io::Result<()> {
        // The leader is the same store with its own folder, which never loses power.
        let folder = env::temp_dir().join(format!("power-loss-leader-{}", process::id()));
        fs::create_dir_all(&folder)?;
        let (entries, held) = self.draw(number * 8 + 4, leader, server.last(), &server.held[0], random);
        let last = entries.last().map(|entry| entry.log_id);
        let vote = Vote::new_committed(leader.term, leader.node_id);
        let held = held.last().cloned().unwrap_or_default();
        let states = [server.items(0), with_vote(&server.held[0], vote), with_vote(&held, vote)];
        let end = last.map(describe_entry).unwrap_or_default();
        let Server { runtime, log, machine, .. } = server;
        let what = format!("write {number}: a leader's snapshot up to entry {end}");
        // The leader's part is inside the recorded write as well, so that its errors are reported
        // too.
        let installed = record(recorder, &what, &states, || {
            runtime.block_on(async {
                let Snapshot { meta, snapshot } = take_snapshot::<C, S>(machine).await?;
                let (_log, mut leader) = self.open(&folder).await?;
                leader.install_snapshot(&meta, snapshot).await?;
                apply::<C, S>(&mut leader, entries).await?;
                let Snapshot { meta, snapshot } = take_snapshot::<C, S>(&mut leader).await?;
                log.save_vote(&vote).await?;
                machine.install_snapshot(&meta, snapshot).await?;
                log.purge(last.expect("there is an entry")).await
            })
        });
        fs::remove_dir_all(folder)?;
        installed?;
        (server.vote, server.purged, server.held) = (vote, last, vec![held]);
        server.ids.clear();
        Ok(())
    }
}

/// Applies the entries that are not applied. Returns the vote, the last entry that was purged, and
/// the entries in the log.
async fn apply_log<C: UsualTypes, L: RaftLogStorage<C>, S: RaftStateMachine<C>>(
    log: &mut L,
    machine: &mut S,
) -> io::Result<(Vote<LeaderId>, Option<LogId<LeaderId>>, Vec<LogId<LeaderId>>)> {
    let LogState { last_purged_log_id: purged, last_log_id: last } = log.get_log_state().await?;
    let (applied, _) = machine.applied_state().await?;
    if applied < purged {
        let [purged, applied] =
            [purged, applied].map(|id| id.map_or("no entry".to_owned(), |id| format!("entry {}", id.index)));
        let wrong = format!("the log is purged up to {purged}, but the last one applied is {applied}");
        return Err(io::Error::other(wrong));
    }
    let [first, unapplied, end] = [purged, applied, last].map(|id| id.map_or(0, |id| id.index + 1));
    let mut reader = log.get_log_reader().await;
    let vote = reader.read_vote().await?.unwrap_or_else(|| Vote::new(0, 0));
    let mut entries = reader.try_get_log_entries(first..end).await?;
    let ids: Vec<_> = entries.iter().map(|entry| entry.log_id).collect();
    if !ids.iter().map(|id| id.index).eq(first..end) {
        let found: Vec<_> = ids.iter().map(|id| id.index.to_string()).collect();
        let wrong = format!("the log contains entries {}, expected {first}..{end}", found.join(", "));
        return Err(io::Error::other(wrong));
    }
    entries.retain(|entry| unapplied <= entry.log_id.index);
    if !entries.is_empty() {
        log.save_committed(last).await?;
        apply::<C, S>(machine, entries).await?;
    }
    Ok((vote, purged, ids))
}

fn vote<C: UsualTypes, L: RaftLogStorage<C>, S>(
    server: &mut Server<C, L, S>,
    recorder: &Recorder,
    number: u64,
    candidate: LeaderId,
) -> io::Result<()> {
    let LeaderId { term, node_id } = candidate;
    let vote = Vote::new(term, node_id);
    let states = [server.vote, vote].map(|vote| with_vote(&server.held[server.unapplied()], vote));
    let what = format!("write {number}: vote for {node_id} in term {term}");
    let Server { runtime, log, .. } = server;
    record(recorder, &what, &states, || runtime.block_on(log.save_vote(&vote)))?;
    server.vote = vote;
    Ok(())
}

/// Applies the next entries of the log. What the store holds after a power loss does not depend on
/// this.
fn commit<C: UsualTypes, L: RaftLogStorage<C>, S: RaftStateMachine<C>>(
    server: &mut Server<C, L, S>,
    recorder: &Recorder,
    count: usize,
) -> io::Result<()> {
    let first = server.ids.len() - server.unapplied();
    let committed = &server.ids[first..first + count];
    let (first, last) = (committed[0].index, committed[count - 1]);
    let Server { runtime, log, machine, .. } = server;
    record(recorder, &format!("apply entries {first}..={}", last.index), &[], || {
        runtime.block_on(async {
            log.save_committed(Some(last)).await?;
            let entries = log.get_log_reader().await.try_get_log_entries(first..last.index + 1).await?;
            apply::<C, S>(machine, entries).await
        })
    })?;
    server.held.drain(..count);
    Ok(())
}

/// Takes a snapshot, and purges entries that are in it.
fn compact<C: UsualTypes, L: RaftLogStorage<C>, S: RaftStateMachine<C>>(
    server: &mut Server<C, L, S>,
    recorder: &Recorder,
    random: &mut Random,
) -> io::Result<()> {
    let applied = server.ids.len() - server.unapplied();
    let Some(purged) = applied.checked_sub(1 + random.below(3) as usize) else { return Ok(()) };
    let last = server.ids[purged];
    let Server { runtime, log, machine, .. } = server;
    record(recorder, &format!("take a snapshot, purge the log up to entry {}", last.index), &[], || {
        runtime.block_on(async {
            take_snapshot::<C, S>(machine).await?;
            log.purge(last).await
        })
    })?;
    server.purged = Some(last);
    server.ids.drain(..=purged);
    Ok(())
}

impl<C, L, S, V, O, K, R> Implementation for ServerUnderTest<(C, L, S, V), O, K, R>
where
    C: UsualTypes,
    C::Node: Default,
    L: RaftLogStorage<C>,
    S: RaftStateMachine<C>,
    V: AsRef<[u8]>,
    O: AsyncFn(&Path) -> io::Result<(L, S)>,
    K: Fn(u64, &str, &str) -> C::D,
    R: AsyncFn(&mut S, &str) -> io::Result<Option<V>>,
{
    fn write(&self, folder: &Path, recorder: &Recorder) -> Result<(), String> {
        let mut server = self.begin(folder).map_err(|error| error.to_string())?;
        for number in recorder.numbers() {
            // openraft halts after an error.
            if self.step(&mut server, recorder, *number).is_err() {
                break;
            }
        }
        if !recorder.closes() {
            mem::forget(server);
        }
        Ok(())
    }

    fn read(&self, folder: &Path) -> Result<Items, ReadError> {
        let server = self.begin(folder)?;
        let items = server.items(0);
        mem::forget(server);
        Ok(items)
    }
}
