//! Reads the measures of one run from its cluster.
//!
//! The meter takes the steps of the script, and notes a few values between them. Everything else follows from the
//! messages, all of which a scenario's cluster keeps.

use std::{cell::LazyCell, collections::BTreeMap};

use wavetank_process::{Outcome, RequestId, Role, raft_core::NodeId};
use wavetank_sim::{
    cluster::{Cluster, Packet, Parcel},
    environment::{
        network::{Endpoint, Filter, InFlight, Size},
        time::{Span, Time},
    },
    script::{Failure, Played, Player, Step},
};

use super::commands::Commands;
use crate::{
    files::scenario::{
        Scenario,
        costs::{Measure, Numbered},
    },
    play,
};

/// A load counts as served if at least this share of its requests has got a response.
const SERVED_PERCENT: usize = 90;

/// Stands in for the size of a snapshot when its parts are counted.
const WHOLE_SNAPSHOT: u64 = 1 << 20;

/// A measure in one run.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reading {
    /// A sum, and what it is to be divided by, which is not 0.
    Ratio(u128, u128),
    /// A follower has not caught up, although the cluster has served its clients.
    Never,
    /// Without a load, a follower was still catching up when the wait ended.
    Late,
    /// The reason why the run does not show this measure.
    Unseen(&'static str),
}

impl Reading {
    fn count(count: u64) -> Self {
        Self::Ratio(count.into(), 1)
    }

    fn milliseconds(total: Span, times: usize) -> Self {
        Self::Ratio(total.0.into(), u128::from(Span::from_millis(1).0) * times as u128)
    }

    fn per(count: u64, divisor: u64, if_zero: &'static str) -> Self {
        if divisor == 0 { Self::Unseen(if_zero) } else { Self::Ratio(count.into(), divisor.into()) }
    }
}

/// What a run has shown.
pub(super) enum Readings {
    /// One for each measure, in their order.
    All(Vec<Reading>),
    /// Clients have sent reads or writes, and none of these has got a response.
    Unserved(&'static str),
    /// A follower has caught up without a message of the size that snapshots pretend to have.
    NoSnapshot,
}

/// The state of a cluster between two steps.
#[derive(Clone, Default)]
struct Mark {
    time: Time,
    /// How many messages have been sent.
    messages: usize,
    disk_operations: u64,
    /// The highest term so far.
    term: u64,
    /// The highest term that a server leads now.
    led_term: Option<u64>,
    /// The highest commit index of each server so far. It is kept while a server is down.
    commits: BTreeMap<NodeId, u64>,
}

impl Mark {
    fn advance(&mut self, cluster: &Cluster) {
        self.time = cluster.now();
        self.messages = cluster.messages().len();
        self.disk_operations = cluster.disk_requests();
        self.led_term = None;
        for (server, shown) in cluster.ids().filter_map(|server| Some((server, cluster.shown(server)?))) {
            self.term = self.term.max(shown.term.0);
            self.led_term = self.led_term.max((shown.role == Role::Leader).then_some(shown.term.0));
            let commit = self.commits.entry(server).or_default();
            *commit = shown.commit.0.max(*commit);
        }
    }
}

/// A step that has waited for a server to catch up.
#[derive(Clone, Copy)]
struct Wait {
    began: Time,
    /// `None` if the step has timed out.
    ended: Option<Time>,
}

/// See the [module documentation](self).
pub(super) struct Meter<'a> {
    scenario: &'a Scenario,
    measures: &'a [Measure],
    start: Mark,
    latest: Mark,
    /// The waits by the position of their step.
    waits: BTreeMap<usize, Wait>,
    /// It is set after the last step.
    pub(super) readings: Option<Readings>,
}

impl<'a> Meter<'a> {
    pub(super) fn new(scenario: &'a Scenario, measures: &'a [Measure]) -> Self {
        let (start, latest) = Default::default();
        Self { scenario, measures, start, latest, waits: BTreeMap::new(), readings: None }
    }

    /// Takes the step at this position of the script.
    pub(super) fn take(&mut self, player: &mut Player, position: usize, step: &Step) -> Played {
        self.latest.advance(player.cluster());
        if position == self.scenario.first_measured() {
            self.start = self.latest.clone();
        }
        let began = self.latest.time;
        let played = play::take_step(player, step);
        self.latest.advance(player.cluster());

        let played = match played {
            Ok(()) | Err(Failure::Expectation(_)) if self.is_catch_up(position) => {
                self.waits
                    .insert(position, Wait { began, ended: played.is_ok().then_some(self.latest.time) });
                Ok(())
            }
            // A slow Raft breaks no invariant, but the rest of the script would measure something else.
            Err(Failure::Expectation(instead)) if matches!(step, Step::RunUntil { .. }) => {
                Err(instead.into())
            }
            played => played,
        };
        if position + 1 == self.scenario.script.len() {
            self.readings = Some(self.read(player.cluster()));
        }
        played
    }

    fn is_catch_up(&self, position: usize) -> bool {
        self.measures.iter().any(|measure| {
            matches!(*measure, Measure::CatchUp(Numbered(server)) if self.scenario.wait_for(server) == Some(position))
        })
    }

    /// The reason why the run shows no measure at all, if there is one.
    fn why_unseen(&self) -> Option<&'static str> {
        let steps = &self.scenario.script[self.scenario.first_measured()..];
        let is_empty = self.latest.time == self.start.time && self.latest.messages == self.start.messages;
        if steps.iter().any(|scripted| scripted.step == Step::Recover) {
            Some("`recover` runs after the measurement, so use `run_until` instead")
        } else {
            is_empty.then_some("nothing happens after the last `reset_counts`")
        }
    }

    fn read(&self, cluster: &Cluster) -> Readings {
        if let Some(reason) = self.why_unseen() {
            return Readings::All(vec![Reading::Unseen(reason); self.measures.len()]);
        }
        let messages = &cluster.messages()[self.start.messages..];
        let measured = Measured { meter: self, cluster, messages, requests: requests_in(messages, cluster) };
        for (is_read, kind) in [(false, "write"), (true, "read")] {
            let mut requests = measured.requests.iter().filter(|it| it.is_read == is_read).peekable();
            if requests.peek().is_some() && requests.all(|request| request.answered.is_none()) {
                return Readings::Unserved(kind);
            }
        }
        let has_caught_up = !self.waits.is_empty() && self.waits.values().all(|wait| wait.ended.is_some());
        let has_pretended_size = cluster.options().raft.snapshots.pretended_bytes.is_some();
        if has_caught_up && has_pretended_size && measured.snapshot_bytes() == 0 {
            return Readings::NoSnapshot;
        }
        let commands = LazyCell::new(|| Commands::of(cluster.messages()));
        Readings::All(self.measures.iter().map(|measure| measured.read(*measure, &|| &commands)).collect())
    }
}

/// A client's request, with all its attempts.
struct Request {
    is_read: bool,
    /// When its first attempt reached a server.
    arrived: Time,
    /// When its response left a server.
    answered: Option<Time>,
}

/// The requests that these messages contain.
fn requests_in(messages: &[InFlight<Packet>], cluster: &Cluster) -> Vec<Request> {
    let mut requests = BTreeMap::<RequestId, Request>::new();
    for message in messages {
        match &message.payload.parcel {
            Parcel::Request { id, bytes } => {
                let is_read = cluster.recorder().is_read(bytes);
                requests.entry(*id).or_insert(Request { is_read, arrived: message.due, answered: None });
            }
            Parcel::Reply { id, outcome: Outcome::Done(_) } => {
                if let Some(request) = requests.get_mut(id) {
                    request.answered.get_or_insert(message.sent);
                }
            }
            Parcel::Reply { .. } | Parcel::Peer(_) | Parcel::Typed(_) => (),
        }
    }
    requests.into_values().collect()
}

/// The time between two moments. A step such as `deliver` lets a message arrive before it is due, so the first may
/// be the later one.
fn between(start: Time, end: Time) -> Span {
    end.max(start) - start
}

/// The measured part of a run that has ended.
struct Measured<'a> {
    meter: &'a Meter<'a>,
    cluster: &'a Cluster,
    messages: &'a [InFlight<Packet>],
    requests: Vec<Request>,
}

impl Measured<'_> {
    fn read<'c>(&self, measure: Measure, commands: &dyn Fn() -> &'c Commands) -> Reading {
        let Meter { start, latest, .. } = self.meter;
        let time = latest.time - start.time;
        let disk_operations = latest.disk_operations - start.disk_operations;
        let per_request = |count| Reading::per(count, self.requests.len() as u64, "no request was sent");
        match measure {
            Measure::Failover if latest.term == start.term => Reading::Unseen("no election was held"),
            Measure::Time | Measure::Failover => Reading::milliseconds(time, 1),
            Measure::WriteLatency => self.latency(false).unwrap_or(Reading::Unseen("no write was sent")),
            Measure::ReadLatency => self.latency(true).unwrap_or(Reading::Unseen("no read was sent")),
            Measure::CatchUp(Numbered(server)) => self.catch_up(server),
            Measure::Messages => Reading::count(self.sent(|_| true)),
            Measure::MessagesWith(Numbered(server)) => {
                Reading::count(self.sent(|ends| ends.contains(&server)))
            }
            Measure::MessagesPerRequest => per_request(self.sent(|_| true)),
            Measure::MessagesPerHeartbeat => {
                let heartbeat = self.cluster.options().heartbeat_interval();
                Reading::per(self.sent(|_| true).saturating_mul(heartbeat.0), time.0, "no time has passed")
            }
            Measure::Copies => {
                let follows =
                    |server: &NodeId| self.cluster.shown(*server).is_some_and(|it| it.role != Role::Leader);
                self.copies(&Vec::from_iter(self.cluster.ids().filter(follows)), commands())
            }
            Measure::CopiesTo(Numbered(server)) => self.copies(&[server], commands()),
            Measure::Snapshots => match self.snapshot_bytes() {
                0 => Reading::Unseen("no message was a snapshot"),
                bytes => Reading::Ratio(bytes.into(), WHOLE_SNAPSHOT.into()),
            },
            Measure::DiskOperations => Reading::count(disk_operations),
            Measure::DiskOperationsPerRequest => per_request(disk_operations),
            Measure::NewTerms => Reading::count(latest.term - start.term),
            Measure::DeposedLeaders if start.led_term.is_none() => Reading::Unseen("there was no leader"),
            Measure::DeposedLeaders => Reading::count((latest.led_term != start.led_term).into()),
        }
    }

    /// The mean latency of the reads or of the writes. `None` if there are none.
    fn latency(&self, of_reads: bool) -> Option<Reading> {
        let requests = self.requests.iter().filter(|request| request.is_read == of_reads);
        let latency = |it: &Request| between(it.arrived, it.answered.unwrap_or(self.meter.latest.time));
        let total = requests.clone().map(latency).reduce(|sum, latency| sum + latency)?;
        Some(Reading::milliseconds(total, requests.count()))
    }

    fn catch_up(&self, server: NodeId) -> Reading {
        let wait = self.meter.scenario.wait_for(server).and_then(|position| self.meter.waits.get(&position));
        let Some(&Wait { began, ended }) = wait else { return Reading::Unseen("no step has waited for it") };
        let Some(ended) = ended else {
            let answered = self.requests.iter().filter(|request| request.answered.is_some()).count();
            let is_served = SERVED_PERCENT * self.requests.len() <= 100 * answered;
            let is_advancing = self.meter.start.commits.get(&server) < self.meter.latest.commits.get(&server);
            return match is_served {
                true if self.requests.is_empty() && is_advancing => Reading::Late,
                true => Reading::Never,
                false => Reading::Unseen("the cluster has not served its load"),
            };
        };
        // The wait for the next heartbeat is chance, and does not count. A longer one is the leader's back-off.
        let next_heartbeat = began + self.cluster.options().heartbeat_interval();
        let is_contact = |message: &&InFlight<Packet>| {
            message.to == server.into() && message.from.server().is_some() && began <= message.due
        };
        match self.cluster.messages().iter().find(is_contact).filter(|_| began < ended) {
            Some(first) => Reading::milliseconds(between(first.sent.min(next_heartbeat), ended), 1),
            None => Reading::Unseen("it was not behind"),
        }
    }

    /// The number of messages on the links between servers for which `is_meant` holds.
    fn sent(&self, is_meant: impl Fn([NodeId; 2]) -> bool) -> u64 {
        let counts = self.cluster.network().interceptor.as_ref().expect("a script counts its messages");
        let links = self.cluster.ids().flat_map(|from| self.cluster.ids().map(move |to| [from, to]));
        let filter =
            |[from, to]: [NodeId; 2]| Filter { kind: None, from: Some(from.into()), to: Some(to.into()) };
        links.filter(|ends| is_meant(*ends)).map(|ends| counts.sent(&filter(ends))).sum()
    }

    fn copies(&self, receivers: &[NodeId], commands: &Commands) -> Reading {
        let gained = |server: &NodeId| {
            let last = self.cluster.shown(*server).map_or(0, |shown| shown.last.index.0);
            last.saturating_sub(self.meter.start.commits.get(server).copied().unwrap_or(0))
        };
        let is_counted = |message: &&InFlight<Packet>| {
            matches!(message.to, Endpoint::Server(to) if receivers.contains(&to))
                && !message.payload.known_kind().has_snapshot()
        };
        let copies = self.messages.iter().filter(is_counted).map(|it| commands.count_in(&it.payload)).sum();
        match (copies, receivers.iter().map(gained).sum()) {
            (0, 1..) => Reading::Unseen("no command was recognised in a message"),
            (copies, gained) => Reading::per(copies, gained, "no entry was replicated"),
        }
    }

    /// The bytes of snapshots in all messages, if each snapshot had [`WHOLE_SNAPSHOT`] bytes.
    fn snapshot_bytes(&self) -> u64 {
        let snapshots = self.messages.iter().filter(|message| message.payload.known_kind().has_snapshot());
        let bytes = |message: &InFlight<Packet>| match message.payload.size(Some(WHOLE_SNAPSHOT)) {
            Size::Snapshot(bytes) => bytes,
            Size::Message(_) => 0,
        };
        snapshots.map(bytes).sum()
    }
}
