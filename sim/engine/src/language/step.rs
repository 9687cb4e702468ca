//! The steps of a script.

use std::num::NonZeroUsize;

use serde::{Deserialize, Serialize};

use super::{
    ClientName, Condition, EndpointName, Kind, Messages, Server, TransitionName, WrongStart, names::from_one,
};
use crate::environment::{
    disk::{Damage, DiskOperation, Fates, FileDamage},
    kv::Command,
    time::Span,
};

const fn leader() -> Server {
    Server::Leader
}

/// A step of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Step {
    /// Starts an election: `campaign(n1)`.
    Campaign(Server),
    /// Makes a server campaign until it becomes leader: `elect(server: n2, by: [n3])`. Only its
    /// vote requests and their replies are delivered, and whatever deposes the leader of an old term.
    /// If the voters still follow a different
    /// leader, their clocks advance. Messages that the new leader sends stay queued.
    Elect {
        /// The candidate.
        server: Server,
        /// The servers that receive its requests; by default all.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        by: Vec<Server>,
        /// Whether the scenario continues if the server does not win.
        #[serde(default, skip_serializing_if = "is_default")]
        even_if_refused: bool,
    },
    /// Asks a leader to transfer its leadership: `transfer(to: n3)`. With `from: n2`, that server is asked
    /// instead. A refusal is an error, unless the scenario has `may_refuse`.
    Transfer {
        /// The server that is asked; by default the leader.
        #[serde(default = "leader")]
        from: Server,
        /// The target of the transfer.
        to: Server,
    },

    /// Makes a follower forget its leader, as if that leader were known to be dead:
    /// `forget_leader(n2)`. The follower's term does not change.
    ForgetLeader(Server),
    /// Tells a leader that it cannot reach a server: `unreachable(server: n3)`.
    Unreachable {
        /// The server to notify; by default the leader.
        #[serde(default = "leader")]
        to: Server,
        /// The server that cannot be reached.
        server: Server,
    },
    /// Asks a leader to update a member's details, such as its address, without changing its role:
    /// `update(server: n4)`. The same request can change other members:
    /// `update(server: n4, remove: [n3])`.
    Update {
        /// The server that is asked; by default the leader.
        #[serde(default = "leader")]
        to: Server,
        /// The member.
        server: Server,
        /// Servers that become voters.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        add: Vec<Server>,
        /// Servers that become learners.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        learn: Vec<Server>,
        /// Servers that leave the cluster.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        remove: Vec<Server>,
    },

    /// Requests a membership change: `change(add: [n4])`.
    Change(Change),
    /// Asks a leader to leave a joint configuration: `leave(leader)`.
    Leave(Server),
    /// Takes a snapshot of a server's applied state: `snapshot(n1)`. Once the snapshot is durable,
    /// the entries that it covers are removed, except for the last `keep_entries_behind_snapshot`
    /// entries.
    Snapshot(Server),
    /// Removes all entries that a server's latest snapshot covers from its log: `compact(n1)`.
    Compact(Server),

    /// Delivers every matching message, in the order in which they were sent:
    /// `deliver(kind: RequestVote, to: n2)`. The step is refused if one of them is held, or cannot
    /// arrive because its link is cut or its receiver is down.
    Deliver(Messages),
    /// Redelivers an earlier message between servers, whether it was delivered or lost:
    /// `redeliver(kind: AppendEntries, to: n2)`. If several match, the last one sent is used,
    /// unless `nth` or `nth_last` selects a different one.
    Redeliver(Messages),
    /// Drops every matching message that is queued now: `drop(kind: Heartbeat, from: n1)`.
    Drop(Messages),
    /// Duplicates every matching message: `duplicate(kind: AppendEntries, to: n2)`. This works only
    /// between servers, because client connections never duplicate messages.
    Duplicate(Messages),
    /// Holds back every matching message that is queued now, until it is released:
    /// `hold(kind: AppendEntriesReply, from: n2)`.
    Hold(Messages),
    /// Releases every matching message that is held: `release(kind: AppendEntriesReply, from: n2)`.
    Release(Messages),
    /// Delays every matching message: `delay(kind: Heartbeat, by: "1s")`.
    Delay {
        /// Only messages of this kind.
        #[serde(skip_serializing_if = "Option::is_none")]
        kind: Option<Kind>,
        /// Only messages from this sender.
        #[serde(skip_serializing_if = "Option::is_none")]
        from: Option<EndpointName>,
        /// Only messages to this receiver.
        #[serde(skip_serializing_if = "Option::is_none")]
        to: Option<EndpointName>,
        /// Only the nth matching message, where 1 is the first one sent.
        #[serde(default, deserialize_with = "from_one", skip_serializing_if = "Option::is_none")]
        nth: Option<NonZeroUsize>,
        /// The additional delay.
        by: Span,
    },
    /// Cuts every link between servers of different groups: `partition([[n1, n2], [n3]])`. Servers
    /// that are not named form one more group.
    Partition(Vec<Vec<Server>>),
    /// Cuts one direction of one link: `cut(from: n1, to: n2)`.
    Cut {
        /// The sender.
        from: Server,
        /// The receiver.
        to: Server,
    },
    /// Restores one direction of one link: `mend(from: n1, to: n2)`.
    Mend {
        /// The sender.
        from: Server,
        /// The receiver.
        to: Server,
    },
    /// Restores every link: `heal`.
    Heal,

    /// Crashes a server's process: `crash(n1)`. Its writes are kept, whether or not they were
    /// synced.
    Crash(Server),
    /// Shuts a server down cleanly: `stop(n1)`. Its process closes its files and then exits.
    Stop(Server),
    /// Sends SIGTERM to a server of a service: `terminate(n1)`. Its process shuts down while time passes,
    /// and may exit with any code. `crash` kills it if it has not exited.
    Terminate(Server),
    /// Cuts a server's power. The second argument decides what happens to unsynced data:
    /// `lose_power(n2, lost)` loses all of it, and `lose_power(n2, [kept, lost])` gives one value
    /// per unsynced change. Changes to file names come first, oldest first. File lengths and
    /// sectors follow, sorted by file name and position. The last value applies to all remaining
    /// changes. With `lose_power(n2, chosen)`, the `choose` step decides.
    LosePower(Server, Fates),
    /// Starts a server again after a crash or a power loss: `restart(n1)`.
    Restart(Server),
    /// Installs another version of the implementation on a server that is down:
    /// `change_version(n1, 2)`. Versions count from 1. The run must test a rolling
    /// [upgrade](crate::implementation::upgrade).
    ChangeVersion(Server, u64),
    /// Marks a server that is down or has halted as permanently lost: `abandon(n2)`. It is never
    /// restarted, not even by `recover`.
    Abandon(Server),
    /// Copies a server's disk, for `mistake` below: `back_up(n2)`.
    BackUp(Server),
    /// Injects an operator error into a server that is down. It takes effect when the
    /// server restarts:
    ///
    /// - `mistake(n2, empty_disk)`: its disk is empty.
    /// - `mistake(n2, old_disk)`: its disk is the copy made by `back_up(n2)`.
    /// - `mistake(n2, disk_of(n3))`: its disk is a copy of a different server's disk.
    /// - `mistake(n2, founders([n2, n4]))`: it is configured with these initial members.
    ///
    /// Raft guarantees nothing after such an error, so the server may refuse to serve. If it serves
    /// anyway, only data loss counts as a violation.
    Mistake(Server, WrongStart<Server>),
    /// Undoes `mistake` on a server that is down or has refused to serve: `correct(n2)`.
    Correct(Server),
    /// Pauses a process: `pause(n1)`.
    Pause(Server),
    /// For a Raft in Go, preempts the next goroutine that reaches the given location:
    /// `preempt(n1, "Start+7")`. That goroutine waits until `resume`.
    Preempt(Server, String),
    /// Resumes a paused process, and ends its preemptions: `resume(n1)`.
    Resume(Server),
    /// Advances one server's clock until its next timer fires: `wake(n1)`.
    Wake(Server),
    /// Lets a server's disk complete this many more requests, and then stalls it until the server
    /// restarts: `stall(n3, 1)`. Use this to crash between two writes, or between a write and its
    /// sync.
    Stall(Server, u64),
    /// Completes one pending request on a stalled disk while the earlier ones keep waiting:
    /// `complete(n3, 2)` completes the second.
    Complete(Server, NonZeroUsize),
    /// Blocks a server's state machine for this many ticks, starting when it next has entries to
    /// apply: `busy(n2, 10)`. The rest of the server keeps running. This requires a tick limit:
    /// `cluster: (tuning: (max_busy_ticks: 10))`.
    Busy(Server, u64),
    /// Sets the latency of every later request to a server's disk: `slow(n2, "20ms")`. Making data
    /// durable takes twice as long, because it needs a write and a sync.
    Slow(Server, Span),

    /// Makes a server's clock drift or jump: `skew(server: n2, ppm: 50000)`,
    /// `skew(server: n2, forward: "1s")`.
    Skew {
        /// The server whose clock changes.
        server: Server,
        /// The drift in parts per million, from -999999 to 1000000; a negative number makes the
        /// clock slow. By default the drift stays as it is.
        #[serde(skip_serializing_if = "Option::is_none")]
        ppm: Option<i64>,
        /// The time by which the clock jumps ahead.
        #[serde(default, skip_serializing_if = "is_default")]
        forward: Span,
    },
    /// Makes the next read, write or sync on a server's disk fail: `fail(n1, sync)`. The cluster's
    /// [`file_system`](crate::disk::FileSystem) determines which data survives a failed sync. With
    /// `fail(n1, write_back)`, the background write-back of unsynced data fails, and only the next
    /// sync by the same process reports the error. The faults `fail`, `fill`, `tear` and `rot` must
    /// take effect before the scenario ends.
    Fail(Server, DiskOperation),
    /// Fills a server's disk, so that its files cannot grow until `mend_disk`: `fill(n1)`.
    Fill(Server),
    /// At the next power loss, tears the last write to each file, unless that write is already
    /// durable: `tear(n3, 40)`. Only 40 bytes reach the disk, counted from the start of the first
    /// sector that the write touches. Sectors have 512 bytes.
    Tear(Server, u64),
    /// Corrupts what a process reads from a server's disk: `rot(n1, bit(40))` flips a bit of byte
    /// 40 in every file, and `rot(n1, sector(0))` makes the first sector of every file read as
    /// zeros. `bit_in(2, 40)` and `sector_in(2, 0)` corrupt only file 2, counted from 0 in order of
    /// name. Checks still use the uncorrupted content.
    ///
    /// The step is refused at offsets that contain a log's latest writes, because the log would
    /// treat corruption there as a torn write.
    Rot(Server, Damage),
    /// For a service, damages the disk of a server that is down:
    /// `damage(n2, flipped_bit("data/log", 83))`, `damage(n2, truncated_file("data/log", 10))` or
    /// `damage(n2, lost_disk)`. If the file is missing, the step uses a file whose name differs
    /// only in its numbers. Offsets wrap around at the end of the file. Only a minority of the
    /// servers can be damaged.
    Damage(Server, FileDamage),
    /// Frees space on a server's disk and cancels its pending failures: `mend_disk(n1)`. Corrupted
    /// data stays corrupted.
    #[serde(alias = "make_room")]
    MendDisk(Server),

    /// A client writes: `put(key: "x", value: "1")`. The request is queued like any other message.
    /// If the client still has an unanswered request, that request times out with an unknown
    /// outcome.
    Put(ClientOperation),
    /// A client reads: `get(key: "x")`.
    Get(ClientOperation),
    /// A client writes if the key has the expected value:
    /// `cas(key: "x", expected: "1", value: "2")`. Without `expected` the key must not exist.
    Cas(ClientOperation),
    /// A client appends: `append(key: "x", value: "1")`.
    Append(ClientOperation),
    /// A client sends an operation to a state machine other than the key-value store:
    /// `ask(command: "take 1")`. The state machine's [workload](crate::client::Workload::parse)
    /// defines the commands. For an operation of a service, give its name and choice:
    /// `ask(command: "call watch 17")`.
    Ask {
        /// The client.
        #[serde(default, skip_serializing_if = "is_default")]
        client: ClientName,
        /// The server to send it to; by default the leader.
        #[serde(default = "leader")]
        to: Server,
        /// The operation, as text.
        command: String,
    },
    /// A client resends its open request: `retry(to: n2)`.
    Retry {
        /// The client.
        #[serde(default, skip_serializing_if = "is_default")]
        client: ClientName,
        /// The server to send it to; by default the leader.
        #[serde(default = "leader")]
        to: Server,
    },

    /// Sets the random choices of the next step, such as election timeouts: `choose([3, 0])`. The first
    /// choice takes its option 3, and the second its option 0. The default, 0, is the least disruptive. If
    /// the next step is `recover`, the first number is its seed.
    Choose(Vec<u64>),
    /// Takes several steps before processing any of their consequences:
    /// `together([deliver(nth: 1), deliver(nth: 1)])`. It cannot contain expectations or steps in
    /// which time passes.
    Together(Vec<Step>),
    /// Lets this much time pass: `run_for("20ms")`. Messages arrive and timers fire.
    RunFor(Span),
    /// Lets time pass until a condition holds: `run_until(condition: leader(n2), within: "1s")`. No
    /// time passes if it already holds.
    RunUntil {
        /// The condition.
        condition: Condition,
        /// The timeout. If the condition does not hold by then, the scenario fails.
        within: Span,
    },
    /// Lets time pass until a server of a service begins a file operation, so that the next step can
    /// interrupt it: `run_until_disk(server: n2, begins: "sync data/*.snap", within: "1s")`.
    RunUntilDisk {
        /// The server.
        server: Server,
        /// `create`, `write`, `set_len`, `sync`, `sync_folder`, `rename` or `remove`, followed by
        /// the path. Write `*` for each number in the path.
        begins: String,
        /// Waits for the nth such operation. One that is in progress counts as the first.
        #[serde(default, deserialize_with = "from_one", skip_serializing_if = "Option::is_none")]
        nth: Option<NonZeroUsize>,
        /// The timeout. If it is reached, the scenario continues, but it is inconclusive unless it fails.
        within: Span,
    },
    /// Keeps delivering messages, including new ones, until only held messages are left. No time
    /// passes. Messages that cannot arrive are lost.
    Settle,
    /// Like `settle`, but only for messages among these servers and clients:
    /// `settle_among([n1, n2])`. Messages from or to other servers stay queued.
    SettleAmong(Vec<Server>),
    /// Runs only some servers: `run_among(servers: [n1, n2], until: holds_log_of(n2, n1))`.
    /// Messages among these servers and the clients are delivered one at a time. When none are
    /// left, time passes for these servers and for any other leader.
    RunAmong {
        /// The servers; by default all.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        servers: Vec<Server>,
        /// The step ends as soon as this condition holds. It fails if that takes over five election
        /// timeouts. Without a condition, the step lasts three quarters of an election timeout,
        /// which is enough for heartbeats but not for an election.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        until: Option<Condition>,
    },

    /// Heals all faults and checks that the cluster recovers, as at the end of most random runs:
    /// `recover`. Messages that are still in flight are lost. It must be the last step.
    Recover,

    /// Fails the scenario unless a condition holds now: `expect(leader(n1))`.
    Expect(Condition),
    /// Reports a [rule](crate::invariants::RULES) as broken if a condition is false:
    /// `expect_rule("catch-up-prompt", converged)`. The implementation's declarations decide
    /// whether the scenario then fails, warns or passes.
    ExpectRule(String, Condition),

    /// Adds a filter that drops all matching messages, both queued and future ones, until `lift`:
    /// `keep_dropping(kind: Heartbeat, to: n3)`. A filter that never matches is an error.
    KeepDropping(Messages),
    /// Like `keep_dropping`, but holds the messages back: `keep_holding(kind: InstallSnapshot)`.
    KeepHolding(Messages),
    /// Ends filters, and releases the held messages that match them. `lift()` ends all filters, and
    /// `lift(to: n3)` those that have `to: n3`.
    Lift(Messages),
    /// Restarts the counts of the condition `sent` from zero: `reset_counts`. `wavetank costs` measures what
    /// follows the last such step.
    ResetCounts,
    /// Adds background clients that keep writing to the key `k1` while time passes: `start_load()`,
    /// `start_load(clients: 2, pause: "5ms")`. Each finds the leader by itself, and retries after one
    /// heartbeat interval.
    StartLoad {
        /// The number of new clients; by default 1. They are numbered after the cluster's `clients`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        clients: Option<u64>,
        /// The time before each new request, at least 1 ms; by default one tick.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pause: Option<Span>,
        /// Whether they read instead of writing; by default `false`.
        #[serde(default, skip_serializing_if = "is_default")]
        reads: bool,
    },
    /// Sends writes to the key `k1` at a fixed rate, without waiting for responses:
    /// `start_open_load(interval: "500us", requests: 200)`. Each request goes to the current leader, and is only
    /// repeated after a refusal, once for each other server. The step adds as many background clients as the
    /// rate needs.
    StartOpenLoad {
        /// The time between two requests, at least 1 µs. Below 100 µs, `requests` must be at most 2,000.
        interval: Span,
        /// The number of requests; by default, they continue until `stop_load`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        requests: Option<u64>,
        /// Whether they are reads instead of writes; by default `false`.
        #[serde(default, skip_serializing_if = "is_default")]
        reads: bool,
    },
    /// Stops the background clients once their open requests have ended: `stop_load`.
    StopLoad,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// A membership change: `change(add: [n4], remove: [n1], transition: explicit)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// The server that is asked; by default the leader.
    #[serde(default = "leader")]
    pub to: Server,
    /// Servers that become voters; this promotes a learner.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub add: Vec<Server>,
    /// Servers that become learners; this demotes a voter.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub learn: Vec<Server>,
    /// Servers that leave the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<Server>,
    /// With `implicit`, a joint configuration ends by itself, and with `explicit` at the step
    /// `leave`. The default, `automatic`, is like `implicit` but applies a single change directly.
    #[serde(default, skip_serializing_if = "is_default")]
    pub transition: TransitionName,
    /// Whether the scenario continues after a refusal. By default, a refusal is an error.
    #[serde(default, skip_serializing_if = "is_default")]
    pub even_if_refused: bool,
}

impl Change {
    /// Returns every server that the change names.
    pub fn concerned(&self) -> Vec<Server> {
        [&self.add[..], &self.learn, &self.remove].concat()
    }
}

/// A client operation on the key-value store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[serde(rename = "Call")]
pub struct ClientOperation {
    /// The client; c1 by default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub client: ClientName,
    /// The server to send it to; by default the leader.
    #[serde(default = "leader")]
    pub to: Server,
    /// The key to read or write.
    pub key: String,
    /// The expected value; only for `cas`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The value to write; not for `get`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

impl Step {
    /// Returns the client operation, if this step is one. The command is `None` if the operation's
    /// fields do not fit the step.
    pub fn operation(&self) -> Option<(&ClientOperation, Option<Command>)> {
        let (Self::Put(operation) | Self::Get(operation) | Self::Cas(operation) | Self::Append(operation)) =
            self
        else {
            return None;
        };
        let key = operation.key.clone();
        let command = match (self, operation.value.clone(), operation.expected.clone()) {
            (Self::Put(_), Some(value), None) => Some(Command::Put { key, value }),
            (Self::Get(_), None, None) => Some(Command::Get { key }),
            (Self::Cas(_), Some(value), expected) => Some(Command::Cas { key, expected, value }),
            (Self::Append(_), Some(value), None) => Some(Command::Append { key, value }),
            _ => None,
        };
        Some((operation, command))
    }

    /// Returns `true` if a membership change names the same server more than once.
    pub fn is_contradictory(&self) -> bool {
        let concerned = match self {
            Self::Change(change) => change.concerned(),
            Self::Update { server, add, learn, remove, .. } => [&[*server][..], add, learn, remove].concat(),
            _ => Vec::new(),
        };
        concerned.iter().enumerate().any(|(position, server)| concerned[..position].contains(server))
    }

    /// Returns this step and all steps nested in it.
    pub fn all(&self) -> Vec<&Self> {
        match self {
            Self::Together(steps) => std::iter::once(self).chain(steps.iter().flat_map(Self::all)).collect(),
            _ => vec![self],
        }
    }

    /// Returns the duration that the step specifies, if any.
    pub fn duration(&self) -> Option<Span> {
        match self {
            Self::Delay { by: span, .. }
            | Self::Slow(_, span)
            | Self::Skew { forward: span, .. }
            | Self::StartOpenLoad { interval: span, .. }
            | Self::RunFor(span)
            | Self::RunUntil { within: span, .. }
            | Self::RunUntilDisk { within: span, .. } => Some(*span),
            Self::StartLoad { pause, .. } => *pause,
            _ => None,
        }
    }

    /// Returns every server and client that the step names.
    pub fn endpoints(&self) -> Vec<EndpointName> {
        // The visitors may change names, so they get a copy.
        let mut step = self.clone();
        let mut endpoints = Vec::new();
        step.for_each_client(&mut |client| endpoints.push(EndpointName::Client(*client)));
        step.for_each_server(&mut |server| endpoints.push(EndpointName::Server(*server)));
        endpoints
    }

    /// What the step expects, or waits for.
    pub fn condition(&self) -> Option<&Condition> {
        match self {
            Self::RunUntil { condition, .. } | Self::Expect(condition) | Self::ExpectRule(_, condition) => {
                Some(condition)
            }
            Self::RunAmong { until, .. } => until.as_ref(),
            _ => None,
        }
    }

    /// Calls `visit` for every server name, which it may modify.
    pub fn for_each_server(&mut self, visit: &mut dyn FnMut(&mut Server)) {
        self.for_each_name(visit, &mut |_| ());
    }

    /// Like [`for_each_server`](Self::for_each_server), but for client names.
    pub fn for_each_client(&mut self, visit: &mut dyn FnMut(&mut ClientName)) {
        self.for_each_name(&mut |_| (), visit);
    }

    fn for_each_name(
        &mut self,
        server: &mut dyn FnMut(&mut Server),
        client: &mut dyn FnMut(&mut ClientName),
    ) {
        match self {
            Self::Campaign(name)
            | Self::ForgetLeader(name)
            | Self::Leave(name)
            | Self::Snapshot(name)
            | Self::Compact(name)
            | Self::Crash(name)
            | Self::Stop(name)
            | Self::Terminate(name)
            | Self::Damage(name, _)
            | Self::LosePower(name, _)
            | Self::Restart(name)
            | Self::ChangeVersion(name, _)
            | Self::Abandon(name)
            | Self::BackUp(name)
            | Self::Correct(name)
            | Self::Pause(name)
            | Self::Preempt(name, _)
            | Self::Resume(name)
            | Self::Wake(name)
            | Self::Stall(name, _)
            | Self::Complete(name, _)
            | Self::Busy(name, _)
            | Self::Slow(name, _)
            | Self::Skew { server: name, .. }
            | Self::RunUntilDisk { server: name, .. }
            | Self::Fail(name, _)
            | Self::Fill(name)
            | Self::Tear(name, _)
            | Self::Rot(name, _)
            | Self::MendDisk(name) => server(name),
            Self::Change(Change { to, add, learn, remove, .. }) => {
                server(to);
                [add, learn, remove].into_iter().flatten().for_each(server);
            }
            Self::Update { to, server: member, add, learn, remove } => {
                server(to);
                server(member);
                [add, learn, remove].into_iter().flatten().for_each(server);
            }
            Self::Unreachable { to: first, server: second }
            | Self::Transfer { from: first, to: second }
            | Self::Cut { from: first, to: second }
            | Self::Mend { from: first, to: second } => {
                server(first);
                server(second);
            }
            Self::Mistake(name, mistake) => {
                server(name);
                mistake.names().iter_mut().for_each(server);
            }
            Self::Partition(groups) => groups.iter_mut().flatten().for_each(server),
            Self::SettleAmong(servers) => servers.iter_mut().for_each(server),
            Self::RunAmong { servers, until } => {
                servers.iter_mut().for_each(&mut *server);
                if let Some(condition) = until {
                    condition.for_each_name(server, client);
                }
            }
            Self::RunUntil { condition, .. } | Self::Expect(condition) | Self::ExpectRule(_, condition) => {
                condition.for_each_name(server, client);
            }
            Self::Elect { server: candidate, by, .. } => {
                server(candidate);
                by.iter_mut().for_each(server);
            }
            Self::Deliver(Messages { from, to, .. })
            | Self::Redeliver(Messages { from, to, .. })
            | Self::Drop(Messages { from, to, .. })
            | Self::Duplicate(Messages { from, to, .. })
            | Self::Hold(Messages { from, to, .. })
            | Self::Release(Messages { from, to, .. })
            | Self::KeepDropping(Messages { from, to, .. })
            | Self::KeepHolding(Messages { from, to, .. })
            | Self::Lift(Messages { from, to, .. })
            | Self::Delay { from, to, .. } => {
                for end in [from, to].into_iter().flatten() {
                    end.visit(server, client);
                }
            }
            Self::Put(ClientOperation { client: name, to, .. })
            | Self::Get(ClientOperation { client: name, to, .. })
            | Self::Cas(ClientOperation { client: name, to, .. })
            | Self::Append(ClientOperation { client: name, to, .. })
            | Self::Ask { client: name, to, .. }
            | Self::Retry { client: name, to } => {
                client(name);
                server(to);
            }
            Self::Together(steps) => steps.iter_mut().for_each(|step| step.for_each_name(server, client)),
            Self::Heal
            | Self::Choose(_)
            | Self::RunFor(_)
            | Self::Settle
            | Self::Recover
            | Self::ResetCounts
            | Self::StartLoad { .. }
            | Self::StartOpenLoad { .. }
            | Self::StopLoad => (),
        }
    }
}
