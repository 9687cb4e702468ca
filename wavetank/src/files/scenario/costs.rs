//! The `costs` section of a scenario, which says what `wavetank costs` measures.

use std::fmt;

use serde::Deserialize;
use wavetank_process::raft_core::NodeId;
use wavetank_sim::script::{EndpointName, Server, Step};

use super::Scenario;

/// The most runs of one workload.
pub(super) const MAX_RUNS: u64 = 1_000;

/// What is measured in a scenario, and in how many runs.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename = "Costs", default, deny_unknown_fields)]
pub(crate) struct CostPlan {
    /// The number of runs over which the figures are averaged; by default 1. Each run waits for another part of a
    /// heartbeat interval before the measurement begins.
    pub runs: u64,
    /// Whether each run also has another `timer_seed`. Use this if elections are measured.
    pub varies_timers: bool,
    /// The share of the measured reads, and of the writes, that must be served; by default 90. The others were refused
    /// or have timed out. Requests that are still open at the end do not count.
    pub served_percent: u64,
    /// What else a run must show for its figures to count, such as `[lacks(n3, 900)]`.
    pub preconditions: Vec<CostPrecondition>,
    /// The figures, such as `[(measure: write_latency, minimum: 4.2, limit: 15)]`. `minimum` is only shown. A
    /// figure above its `limit` is a warning. By default, there are eight general figures without either.
    pub figures: Vec<PlannedFigure>,
}

impl Default for CostPlan {
    fn default() -> Self {
        use Measure::{
            Copies, DiskOperations, Messages, NewTerms, ReadLatency, Snapshots, Time, WriteLatency,
        };
        let measures =
            [Time, WriteLatency, ReadLatency, Messages, Copies, Snapshots, DiskOperations, NewTerms];
        let figures = measures.map(|measure| PlannedFigure { measure, minimum: None, limit: None });
        Self {
            runs: 1,
            varies_timers: false,
            served_percent: 90,
            preconditions: Vec::new(),
            figures: figures.into(),
        }
    }
}

/// A part of the situation that a workload is about. A Raft that avoids the situation would get better figures.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CostPrecondition {
    /// When the measurement begins, the server's log ends at least this many entries before the highest commit
    /// index: `lacks(n3, 900)`.
    Lacks(Numbered, u64),
    /// When the measurement begins, the server's log has at least this many entries after its commit index:
    /// `uncommitted(n1, 180)`.
    Uncommitted(Numbered, u64),
    /// The server is sent at least this many messages: `batches(n3, 10)`. Otherwise the Raft ignores the limits on
    /// their size, and the workload is not supported.
    Batches(Numbered, u64),
}

impl CostPrecondition {
    pub(crate) fn server(self) -> NodeId {
        let (Self::Lacks(server, _) | Self::Uncommitted(server, _) | Self::Batches(server, _)) = self;
        server.0
    }
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename = "Figure", deny_unknown_fields)]
pub(crate) struct PlannedFigure {
    pub(crate) measure: Measure,
    pub(crate) minimum: Option<f64>,
    pub(crate) limit: Option<f64>,
}

/// A quantity of the measured part of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Measure {
    /// The duration of the measured steps, in milliseconds.
    Time,
    /// The time until a leader has committed an entry of a new term, in milliseconds. End the script with a wait
    /// for that.
    Failover,
    /// The mean time from the arrival of a write at a server until its response leaves, in milliseconds. A request
    /// without a response counts until the script ends, and a refused one does not count.
    WriteLatency,
    /// The same for reads.
    ReadLatency,
    /// The time that a server takes to catch up, in milliseconds: `catch_up(n3)`. It begins with the first message
    /// to the server that arrives during the last `run_until` about this server, and ends with that step.
    CatchUp(Numbered),
    /// The number of messages between servers, including lost ones.
    Messages,
    /// The number of messages between a server and the others: `messages_with(n3)`.
    MessagesWith(Numbered),
    /// The number of messages between servers, divided by the number of requests.
    MessagesPerRequest,
    /// The number of messages between servers, divided by the number of heartbeat intervals.
    MessagesPerHeartbeat,
    /// The number of commands in messages between servers, divided by the number of entries that followers have
    /// gained beyond their earlier commit index. Messages on a cut link do not count.
    Copies,
    /// The same for the messages to one server: `copies_to(n3)`.
    CopiesTo(Numbered),
    /// The number of snapshots that were sent. A chunk counts as its share of one.
    Snapshots,
    /// The number of reads, writes and syncs on all disks.
    DiskOperations,
    /// The same, divided by the number of requests.
    DiskOperationsPerRequest,
    /// The most new terms that any server has entered. Terms that a Raft skips do not count.
    NewTerms,
    /// 1 if the initial leader has lost its leadership during the measurement, and otherwise 0. Unlike `new_terms`,
    /// this does not depend on how the elections go.
    DeposedLeaders,
}

/// A server that is named by its number, so that it is the same throughout a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Server")]
pub(crate) struct Numbered(pub(crate) NodeId);

impl TryFrom<Server> for Numbered {
    type Error = &'static str;

    fn try_from(server: Server) -> Result<Self, Self::Error> {
        let id = if let Server::Number(number) = server { NodeId::new(number) } else { None };
        id.map(Self).ok_or("expected a server by its number, such as n3")
    }
}

impl Measure {
    /// The server that the measure is about.
    pub(crate) fn server(self) -> Option<NodeId> {
        match self {
            Self::CatchUp(Numbered(server))
            | Self::MessagesWith(Numbered(server))
            | Self::CopiesTo(Numbered(server)) => Some(server),
            _ => None,
        }
    }
}

/// The name of the figure in tables and in JSON.
impl fmt::Display for Measure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Time => f.write_str("time (ms)"),
            Self::Failover => f.write_str("failover (ms)"),
            Self::WriteLatency => f.write_str("write latency (ms)"),
            Self::ReadLatency => f.write_str("read latency (ms)"),
            Self::CatchUp(Numbered(server)) => write!(f, "catch-up of {server} (ms)"),
            Self::Messages => f.write_str("messages"),
            Self::MessagesWith(Numbered(server)) => write!(f, "messages with {server}"),
            Self::MessagesPerRequest => f.write_str("messages per request"),
            Self::MessagesPerHeartbeat => f.write_str("messages per heartbeat"),
            Self::Copies => f.write_str("copies of an entry"),
            Self::CopiesTo(Numbered(server)) => write!(f, "copies of an entry to {server}"),
            Self::Snapshots => f.write_str("snapshots sent"),
            Self::DiskOperations => f.write_str("disk operations"),
            Self::DiskOperationsPerRequest => f.write_str("disk operations per request"),
            Self::NewTerms => f.write_str("new terms"),
            Self::DeposedLeaders => f.write_str("deposed leaders"),
        }
    }
}

impl Scenario {
    pub(crate) fn cost_plan(&self) -> CostPlan {
        self.costs.as_ref().map_or_else(CostPlan::default, |(plan, _)| plan.clone())
    }

    /// The position of the first step that is measured.
    pub(crate) fn first_measured(&self) -> usize {
        self.script.iter().rposition(|scripted| scripted.step == Step::ResetCounts).unwrap_or(0)
    }

    /// The position of the measured step that waits for this server to catch up.
    pub(crate) fn wait_for(&self, server: NodeId) -> Option<usize> {
        let is_wait = |position: &usize| {
            matches!(&self.script[*position].step, Step::RunUntil { condition, .. }
                if condition.subjects().first() == Some(&EndpointName::Server(server.into())))
        };
        let mut waits = (self.first_measured()..self.script.len()).filter(is_wait);
        // A server that has to be a learner first catches up in the steps that were added for that.
        let as_learner = waits.clone().find(|position| self.script[*position].is_added);
        as_learner.or(waits.next_back())
    }

    /// The scenario of one of its measured runs, counted from 0.
    pub(crate) fn measured_run(&self, run: u64) -> Self {
        let mut shifted = self.clone();
        let position = self.first_measured();
        let Some(first) = self.script.get(position).filter(|_| 0 < run) else { return shifted };
        let plan = self.cost_plan();
        let heartbeat = self.cluster.cluster_options().heartbeat_interval();
        let wait = Step::RunFor(heartbeat * run / plan.runs);
        // The wait itself is not measured.
        let reset = (first.step != Step::ResetCounts).then_some(Step::ResetCounts);
        let added = [wait].into_iter().chain(reset).map(|step| first.preparation(step, None));
        shifted.script.splice(position..position, added);
        if plan.varies_timers {
            shifted.cluster.timer_seed = self.cluster.timer_seed.wrapping_add(run);
        }
        shifted
    }
}
