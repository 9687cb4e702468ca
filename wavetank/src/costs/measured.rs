//! Computes the measures and the preconditions of a run whose script has ended.
//!
//! They follow from the meter's [notes](Notes), and from the messages, all of which a scenario's cluster keeps.

use std::cell::OnceCell;

use wavetank_process::{Role, raft_core::NodeId};
use wavetank_sim::{
    cluster::{Cluster, Packet},
    environment::{
        network::{Endpoint, Filter, InFlight, Size},
        time::{Span, Time},
    },
};

use super::{
    commands::Commands,
    hidden::{self, Weighed},
    notes::{Notes, Wait},
    reading::{Lag, Reading, Readings, Unreadable},
    requests::Request,
};
use crate::files::scenario::costs::{CostPlan, CostPrecondition, Measure, Numbered};

/// Stands in for the size of a snapshot when its parts are counted.
const WHOLE_SNAPSHOT: u64 = 1 << 20;

/// Whether a request is a read, and its name.
const KINDS: [(bool, &str); 2] = [(false, "write"), (true, "read")];

/// The time between two moments. A step such as `deliver` lets a message arrive before it is due, so the first may
/// be the later one.
fn between(start: Time, end: Time) -> Span {
    end.max(start) - start
}

/// The measured part of a run.
pub(super) struct Measured<'a> {
    plan: &'a CostPlan,
    notes: &'a Notes,
    cluster: &'a Cluster,
    messages: &'a [InFlight<Packet>],
    requests: Vec<Request>,
    commands: OnceCell<Commands>,
}

impl<'a> Measured<'a> {
    pub(super) fn new(plan: &'a CostPlan, notes: &'a Notes, cluster: &'a Cluster) -> Self {
        let messages = &cluster.messages()[notes.start.messages..];
        let requests = Request::all_since(notes.start.messages, cluster);
        Self { plan, notes, cluster, messages, requests, commands: OnceCell::new() }
    }

    pub(super) fn readings(&self) -> Result<Readings, Unreadable> {
        for (is_read, kind) in KINDS {
            let mut requests = self.requests_of(is_read).peekable();
            let is_unserved = requests.peek().is_some() && requests.all(|request| request.answered.is_none());
            if is_unserved && 0 < self.plan.served_percent {
                return Err(Unreadable::Unserved(kind));
            }
        }
        let unmet_by_log = self.plan.preconditions.iter().find_map(|it| self.unmet_by_log(*it));
        let unmet = unmet_by_log.or_else(|| self.unserved());
        if let Some(need) = self.missing_feature().filter(|_| unmet.is_none()) {
            return Err(Unreadable::Needs(need));
        }
        let values = self.plan.figures.iter().map(|figure| self.read(figure.measure)).collect();
        Ok(Readings { values, unmet })
    }

    fn requests_of(&self, is_read: bool) -> impl Iterator<Item = &Request> + Clone {
        self.requests.iter().filter(move |request| request.is_read == is_read)
    }

    /// Describes the first kind of request of which too few were served.
    fn unserved(&self) -> Option<String> {
        let timeout = self.cluster.options().clients.first().cloned().unwrap_or_default().timeout;
        KINDS.into_iter().find_map(|(is_read, kind)| {
            let ended = self.requests_of(is_read).filter(|it| !it.is_open(self.notes.latest.time, timeout));
            let served = ended.clone().filter(|request| request.answered.is_some()).count() as u64;
            let all = ended.count() as u64;
            let is_too_few = 100 * served < self.plan.served_percent * all;
            is_too_few.then(|| format!("only {served} of {all} {kind}s were served"))
        })
    }

    fn unmet_by_log(&self, precondition: CostPrecondition) -> Option<String> {
        let (start, server) = (&self.notes.start, precondition.server());
        let log = start.server(server);
        match precondition {
            CostPrecondition::Lacks(_, needed) => {
                let entries = start.commit().saturating_sub(log.last);
                (entries < needed).then(|| format!("{server} lacked only {entries} of {needed} entries"))
            }
            CostPrecondition::Uncommitted(_, needed) => {
                let entries = log.last.saturating_sub(log.commit);
                (entries < needed)
                    .then(|| format!("{server} had only {entries} of {needed} uncommitted entries"))
            }
            CostPrecondition::Batches(..) => None,
        }
    }

    /// What the implementation lacks, if the followers have caught up in another way than the workload is about.
    fn missing_feature(&self) -> Option<&'static str> {
        let waits = &self.notes.waits;
        if waits.values().any(|wait| wait.ended.is_none()) {
            return None;
        }
        let has_pretended_size = self.cluster.options().raft.snapshots.pretended_bytes.is_some();
        if !waits.is_empty() && has_pretended_size && self.snapshot_bytes() == 0 {
            return Some("a message of the kind InstallSnapshot");
        }
        let has_large_batches = self.plan.preconditions.iter().any(|precondition| {
            matches!(*precondition, CostPrecondition::Batches(Numbered(server), needed)
                if self.sent(|[_, to]| to == server) < needed)
        });
        has_large_batches.then_some("a limit on the size of messages")
    }

    fn read(&self, measure: Measure) -> Reading {
        let Notes { start, latest, .. } = self.notes;
        let time = latest.time - start.time;
        let disk_operations = latest.disk_operations - start.disk_operations;
        let per_request = |count| Reading::per(count, self.requests.len() as u64, "no request was sent");
        match measure {
            Measure::Failover if latest.term == start.term => Reading::Unseen("no election was held"),
            Measure::Time | Measure::Failover if time == Span::ZERO => Reading::Unseen("no time has passed"),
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
                self.copies(&Vec::from_iter(self.cluster.ids().filter(follows)))
            }
            Measure::CopiesTo(Numbered(server)) => self.copies(&[server]),
            Measure::Snapshots => match self.snapshot_bytes() {
                0 => Reading::Unseen("no message was a snapshot"),
                bytes => Reading::Ratio(bytes.into(), WHOLE_SNAPSHOT.into()),
            },
            Measure::DiskOperations => Reading::count(disk_operations),
            Measure::DiskOperationsPerRequest => per_request(disk_operations),
            Measure::NewTerms => Reading::count(self.new_terms()),
            Measure::DeposedLeaders if start.led_term.is_none() => Reading::Unseen("there was no leader"),
            Measure::DeposedLeaders => Reading::count((latest.led_term != start.led_term).into()),
        }
    }

    fn new_terms(&self) -> u64 {
        let Notes { start, latest, .. } = self.notes;
        let entered = |server| latest.server(server).terms_entered - start.server(server).terms_entered;
        let most_entered = self.cluster.ids().map(entered).max().unwrap_or(0);
        // A server that was behind also enters terms that are not new.
        most_entered.min(latest.term - start.term)
    }

    /// The mean latency of the reads or of the writes. `None` if there are none.
    fn latency(&self, of_reads: bool) -> Option<Reading> {
        let requests = self.requests_of(of_reads).filter(|request| !request.is_refused());
        let took_shortcut = |Request { messages, .. }: &Request| {
            self.notes.shortcuts.iter().any(|step| messages.start < step.end && step.start <= messages.end)
        };
        if requests.clone().any(took_shortcut) {
            return Some(Reading::Unseen(
                "a step such as `settle` has skipped the latency, so use `run_until`",
            ));
        }
        let latency = |it: &Request| between(it.arrived, it.answered.unwrap_or(self.notes.latest.time));
        match requests.clone().map(latency).reduce(|sum, latency| sum + latency) {
            Some(total) => Some(Reading::milliseconds(total, requests.count())),
            None => self.requests_of(of_reads).next().map(|_| Reading::Unseen("each request was refused")),
        }
    }

    fn catch_up(&self, server: NodeId) -> Reading {
        let Some(&Wait { began, ended }) = self.notes.waits.get(&server) else {
            return Reading::Unseen("no step has waited for it");
        };
        let Some(ended) = ended else {
            return match self.unserved() {
                None if self.requests.is_empty() => Reading::Behind(Lag::Slow),
                None => Reading::Behind(Lag::UnderLoad),
                Some(_) => Reading::Unseen("the cluster has not served its load"),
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

    fn copies(&self, receivers: &[NodeId]) -> Reading {
        let Notes { start, latest, .. } = self.notes;
        let gained =
            |server: &NodeId| latest.server(*server).last.saturating_sub(start.server(*server).commit);
        let gained = receivers.iter().map(gained).sum::<u64>();
        let messages = self.weigh(receivers, self.messages.iter());
        let copies = messages.iter().map(|message| message.commands).sum::<u64>();
        if copies == 0 && 0 < gained {
            return Reading::Unseen("no command was recognised in a message");
        }
        let earlier = self.cluster.messages()[..start.messages].iter();
        let in_flight = self.weigh(receivers, earlier.filter(|it| start.time < it.due));
        let in_flight_at_start = in_flight.iter().map(|message| message.commands).sum::<u64>();
        if copies + in_flight_at_start < self.fewest_commands_gained(receivers) {
            return Reading::Unseen("fewer commands were recognised in messages than were replicated");
        }
        // An entry without a command may be long too, and may be sent as often as the others.
        let of_other_entries = self.other_entries() * receivers.len() as u64 * copies.div_ceil(gained.max(1));
        if of_other_entries < hidden::count_suspects(&messages, self.commands().spread()) {
            return Reading::Unseen(
                "some messages are too long for the commands that were recognised in them",
            );
        }
        Reading::per(copies, gained, "no entry was replicated")
    }

    fn commands(&self) -> &Commands {
        self.commands.get_or_init(|| Commands::of(self.cluster.messages()))
    }

    /// Returns those of the messages that may bring entries to these servers.
    fn weigh(
        &self,
        receivers: &[NodeId],
        messages: impl Iterator<Item = &'a InFlight<Packet>>,
    ) -> Vec<Weighed<'a>> {
        let is_counted = |message: &&InFlight<Packet>| {
            matches!(message.to, Endpoint::Server(to) if receivers.contains(&to))
                && message.from.server().is_some()
                && !message.payload.known_kind().has_snapshot()
        };
        let packets = messages.filter(is_counted).map(|message| &message.payload);
        packets.map(|packet| Weighed::of(packet, self.commands().count_in(packet))).collect()
    }

    /// How many committed entries may have no command. Each answered write has one with a command.
    fn other_entries(&self) -> u64 {
        let requests = Request::all_since(0, self.cluster);
        let writes = requests.iter().filter(|it| !it.is_read && it.answered.is_some()).count() as u64;
        self.notes.latest.commit().saturating_sub(writes)
    }

    /// How many commands these servers must have got.
    fn fewest_commands_gained(&self, servers: &[NodeId]) -> u64 {
        let Notes { start, latest, .. } = self.notes;
        let other_entries = self.other_entries();
        let gained = |server: &NodeId| {
            let held = latest.server(*server).last.min(latest.commit());
            held.saturating_sub(start.server(*server).last + other_entries)
        };
        servers.iter().map(gained).sum()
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
