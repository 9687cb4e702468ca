//! Plays a script so that its steps keep their meaning after others have been left out.
//!
//! Almost any change lets another server win an election, or win it later. A fault that was meant for the leader
//! would then strike a follower. So each step remembers who led, and servers are renamed to match. It also
//! waits for the answers that had arrived before it.

use std::{iter::Peekable, slice};

use litemap::LiteMap;
use wavetank_engine::{
    checking::names,
    cluster::{Cluster, Status},
    environment::client::Status as Answer,
};
use wavetank_runs::script::{EndpointName, ScenarioCluster, Script, Server, Step};

use super::{is_request, is_wait};
use crate::failure::shrink::oracle::{Attempt, Oracle};

/// A step polls for a leader this many times per longest election timeout, for up to three such timeouts.
const WAIT_DIVISOR: u64 = 16;
const MAX_WAITS: u64 = 3 * WAIT_DIVISOR;

/// A step waits for an answer for at most this multiple of the network latency plus the disk latency.
const MAX_LATENCIES: u64 = 6;

/// What had happened when a step was taken.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Situation {
    /// Identifies the step within its script.
    number: usize,
    /// The position of the leader.
    leader: Option<usize>,
    /// The step number of each client's last request, if that request was acknowledged.
    acknowledged: Vec<usize>,
}

pub(super) type AnnotatedStep = (Step, Situation);

/// A script with the situation of each step.
#[derive(Clone, PartialEq)]
pub(super) struct Annotated {
    pub(super) cluster: ScenarioCluster,
    pub(super) steps: Vec<AnnotatedStep>,
}

impl Annotated {
    /// Joins the waits that follow each other.
    pub(super) fn new(cluster: ScenarioCluster, given: impl IntoIterator<Item = AnnotatedStep>) -> Self {
        let mut steps = Vec::new();
        for next in given {
            match (steps.last_mut(), &next) {
                (Some((Step::RunFor(before), _)), (Step::RunFor(span), _)) => *before += *span,
                _ => steps.push(next),
            }
        }
        Self { cluster, steps }
    }

    pub(super) fn without_situations(script: &Script) -> Self {
        Self::new(
            script.cluster.clone(),
            script.steps.iter().map(|step| (step.clone(), Situation::default())),
        )
    }

    pub(super) fn script(&self) -> Script {
        Script {
            cluster: self.cluster.clone(),
            steps: self.steps.iter().map(|(step, _)| step.clone()).collect(),
        }
    }

    /// Plays the steps. If they fail, this also returns them as they were taken.
    pub(super) fn attempt(&self, oracle: &Oracle<'_, '_>) -> (Attempt, Option<Self>) {
        let mut replayer = Replayer {
            left: self.steps.iter().peekable(),
            swaps: Vec::new(),
            matched: None,
            waits: 0,
            awaited: LiteMap::new(),
            commands: LiteMap::new(),
        };
        let mut oracle = *oracle;
        oracle.may_preempt =
            self.steps.iter().flat_map(|(step, _)| step.all()).any(|step| matches!(step, Step::Preempt(..)));
        let mut offered = Vec::new();
        let mut requests = LiteMap::<usize, usize>::new();
        let attempt = oracle.attempt_steps(&self.cluster, &mut |played| {
            let step = replayer.next(played)?;
            // Losing a server too early can only violate liveness, so it is harmless for the other checks.
            let is_harmless = matches!(step, Step::Abandon(_)) && oracle.check != names::LIVENESS;
            if !is_harmless && !played.as_service().is_ready_for(&step) {
                return None;
            }
            let is_done = |client: usize| matches!(played.client(client).status(), Some(Answer::Done(_)));
            let acknowledged =
                requests.iter().filter(|(client, _)| is_done(**client)).map(|(_, number)| *number);
            let situation = Situation {
                number: offered.len(),
                leader: played.leader(),
                acknowledged: acknowledged.collect(),
            };
            if let Some(client) = client_of(&step) {
                requests.insert(client, situation.number);
            }
            offered.push((step.clone(), situation));
            Some(step)
        });
        let taken = attempt.failing.as_ref().map(|failing| {
            // The oracle leaves out the steps that were impossible.
            let mut offered = offered.into_iter();
            let taken =
                failing.script.steps.iter().filter_map(|step| offered.find(|(other, _)| other == step));
            Self::new(self.cluster.clone(), taken)
        });
        (attempt, taken)
    }
}

struct Replayer<'c> {
    left: Peekable<slice::Iter<'c, AnnotatedStep>>,
    /// The pairs of positions that have exchanged their roles, in order.
    swaps: Vec<[usize; 2]>,
    /// The last leader of the script for which a server was chosen.
    matched: Option<usize>,
    waits: u64,
    /// The number of each client's last request, and how often a step has waited for its answer.
    awaited: LiteMap<usize, (usize, u64)>,
    /// The last request of each client, without its receiver.
    commands: LiteMap<usize, Step>,
}

impl Replayer<'_> {
    fn next(&mut self, played: &Cluster) -> Option<Step> {
        let (step, situation) = *self.left.peek()?;
        if let Some(wanted) = situation.leader.filter(|_| situation.leader != self.matched) {
            if !self.match_leader(wanted, played) && self.waits < MAX_WAITS {
                self.waits += 1;
                return Some(Step::RunFor(played.options().longest_election_timeout() / WAIT_DIVISOR));
            }
            self.matched = situation.leader;
            self.waits = 0;
        }
        if !is_wait(step) && self.awaits_answer(situation, played) {
            let options = played.options();
            return Some(Step::RunFor(options.network.latency_mean + options.disk.latency_mean));
        }
        if self.repeats_write(step, played) {
            self.left.next();
            return self.next(played);
        }
        if let Some(client) = client_of(step) {
            self.awaited.insert(client, (situation.number, 0));
        }
        self.left.next();
        let mut step = step.clone();
        step.for_each_server(&mut |server| {
            if let Server::Number(number) = server {
                *number = self.renamed(*number as usize - 1) as u64 + 1;
            }
        });
        Some(step)
    }

    /// A client repeats a write only after a refusal. Services may assume that written values are unique.
    fn repeats_write(&mut self, step: &Step, played: &Cluster) -> bool {
        let Some(client) = client_of(step).filter(|_| !matches!(step, Step::Retry { .. })) else {
            return false;
        };
        let mut command = step.clone();
        command.for_each_server(&mut |server| *server = Server::Leader);
        let is_repeated = self.commands.insert(client, command.clone()) == Some(command);
        let was_refused = matches!(played.client(client).status(), Some(Answer::Refused { .. }));
        is_repeated && !was_refused && !matches!(step, Step::Get(_))
    }

    fn awaits_answer(&mut self, situation: &Situation, played: &Cluster) -> bool {
        self.awaited.iter_mut().any(|(client, (request, waits))| {
            let is_late = situation.acknowledged.contains(request)
                && played.client(*client).status() == Some(&Answer::Open);
            *waits += u64::from(is_late);
            is_late && *waits <= MAX_LATENCIES
        })
    }

    /// Gives the present leader the role of this server. Returns `false` if an election is still to come.
    fn match_leader(&mut self, wanted: usize, played: &Cluster) -> bool {
        let Some(leader) = played.leader() else { return false };
        let wanted = self.renamed(wanted);
        if wanted == leader {
            return true;
        }
        // Only swap two working servers. A server with a fault keeps its name, because a later step
        // has to heal the fault.
        if is_working(leader, played) && is_working(wanted, played) {
            self.swaps.push([wanted, leader]);
        }
        is_working(leader, played)
    }

    fn renamed(&self, position: usize) -> usize {
        self.swaps.iter().fold(position, |position, &[one, other]| match position {
            _ if position == one => other,
            _ if position == other => one,
            _ => position,
        })
    }
}

/// Returns the position of the client that sends a request.
pub(super) fn client_of(step: &Step) -> Option<usize> {
    step.endpoints().into_iter().filter(|_| is_request(step)).find_map(|endpoint| match endpoint {
        EndpointName::Client(name) => Some(name.0 as usize - 1),
        EndpointName::Server(_) => None,
    })
}

/// Whether a server runs, and reaches at least one other.
fn is_working(position: usize, played: &Cluster) -> bool {
    let Some(server) = played.ids().nth(position) else { return false };
    let is_reached = |other| other != server && !played.network().is_cut(server.into(), Into::into(other));
    *played.status(position) == Status::Up && played.ids().any(is_reached)
}
