//! Selects a random part of a script, and generates the `settle` steps that can replace its inputs.

use std::ops::Range;

use wavetank_engine::environment::time::Span;
use wavetank_runs::script::{EndpointName, ScenarioCluster, Script, Server, Shrinking, Step};

use super::rng::Rng;

/// A part of a script that is to be edited.
pub(super) struct Part<'p> {
    pub(super) script: &'p Script,
    pub(super) range: Range<usize>,
    pub(super) rng: &'p mut Rng,
}

/// The most servers that are drawn for a `settle_among`.
const MOST_SETTLING: usize = 4;

/// Time passes too in one of this many steps that let messages arrive.
pub(super) const RUN_ONE_IN: usize = 4;

impl<'p> Part<'p> {
    /// A part with at most this many steps, and about half as many at least.
    pub(super) fn random(script: &'p Script, most: usize, rng: &'p mut Rng) -> Self {
        let steps = script.steps.len();
        let size = most.max(1) - rng.below(most.div_ceil(2));
        // A part may reach beyond either end, so that all steps are as likely to be in it.
        let end = 1 + rng.below(steps + size - 1);
        let start = end.saturating_sub(size);
        Self { script, range: start.min(steps)..end.min(steps), rng }
    }

    pub(super) fn steps(&self) -> &'p [Step] {
        &self.script.steps[self.range.clone()]
    }

    /// The script with these steps instead of the part.
    pub(super) fn replaced(&self, instead: impl IntoIterator<Item = Step>) -> Script {
        let mut steps = self.script.steps[..self.range.start].to_vec();
        steps.extend(instead);
        steps.extend_from_slice(&self.script.steps[self.range.end..]);
        Script { steps, cluster: self.script.cluster.clone() }
    }

    pub(super) fn random_server(&mut self) -> Server {
        let servers = self.script.cluster.servers() as usize;
        Server::Number(1 + self.rng.below(servers) as u64)
    }

    /// A step that lets messages arrive.
    pub(super) fn random_settle(&mut self) -> Step {
        let named = match self.rng.below(3) {
            // All messages.
            0 => Vec::new(),
            // Those among random servers.
            1 => {
                let count = 1 + self.rng.below(MOST_SETTLING);
                (0..count).map(|_| EndpointName::Server(self.random_server())).collect()
            }
            // Those among the servers that get inputs in the part.
            _ => self.steps().iter().filter(|step| is_input(step)).flat_map(Step::endpoints).collect(),
        };
        let all = (1..=self.script.cluster.servers()).map(Server::Number);
        let among = all.filter(|server| named.contains(&EndpointName::Server(*server))).collect::<Vec<_>>();
        // Some Rafts send entries only when a timer fires.
        if self.script.cluster.by_hand.is_none() && self.rng.one_in(RUN_ONE_IN) {
            return Step::RunAmong { servers: among, until: None };
        }
        if among.is_empty() { Step::Settle } else { Step::SettleAmong(among) }
    }
}

pub(super) fn is_input(step: &Step) -> bool {
    step.shrinking() == Shrinking::Input
}

/// The time in tens of milliseconds, rounded up.
pub(super) fn rounded(time: Span) -> Span {
    let unit = Span::from_millis(10);
    unit * time.as_nanos().div_ceil(unit.as_nanos())
}

/// The shortest random wait is this fraction of an election timeout.
const SHORTEST_FRACTION: u64 = 16;

/// It is doubled up to this many times, which makes four election timeouts.
const MOST_DOUBLINGS: usize = 6;

/// A time from a fraction of an election timeout to a few of them.
pub(super) fn random_time(cluster: &ScenarioCluster, rng: &mut Rng) -> Span {
    let timeout = cluster.cluster_options().longest_election_timeout();
    let shortest = timeout.as_nanos() / SHORTEST_FRACTION;
    let doublings = rng.below(MOST_DOUBLINGS + 1);
    rounded(Span::from_nanos(shortest << doublings))
}
