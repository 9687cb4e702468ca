//! A random part of a script, and the random steps that may take its place.

use std::ops::Range;

use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};

use crate::{
    script::{EndpointName, Messages, Script, Server, Step},
    time::Span,
};

/// The random decisions of a search. They are the same each time.
pub(super) struct Dice(ChaCha8Rng);

impl Dice {
    pub(super) fn new() -> Self {
        Self(ChaCha8Rng::seed_from_u64(0))
    }

    /// A number below `bound`, or 0.
    pub(super) fn below(&mut self, bound: usize) -> usize {
        (self.0.next_u64() % bound.max(1) as u64) as usize
    }

    pub(super) fn coin(&mut self) -> bool {
        self.below(2) == 0
    }

    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> Option<T> {
        all.get(self.below(all.len())).cloned()
    }
}

/// A part of a script that is to be edited.
pub(super) struct Part<'p> {
    pub(super) script: &'p Script,
    pub(super) range: Range<usize>,
    pub(super) dice: &'p mut Dice,
}

impl<'p> Part<'p> {
    /// A part with at most this many steps, and about half as many at least.
    pub(super) fn random(script: &'p Script, most: usize, dice: &'p mut Dice) -> Self {
        let (all, size) = (script.steps.len(), most.max(1) - dice.below(most.div_ceil(2)));
        // A part may reach beyond either end, so that all steps are as likely to be in it.
        let end = 1 + dice.below(all + size - 1);
        Self { script, range: end.saturating_sub(size).min(all)..end.min(all), dice }
    }

    pub(super) fn steps(&self) -> &'p [Step] {
        &self.script.steps[self.range.clone()]
    }

    /// The script with these steps instead of the part.
    pub(super) fn replaced(&self, instead: impl IntoIterator<Item = Step>) -> Script {
        let (Script { steps, cluster }, Range { start, end }) = (self.script, &self.range);
        let steps = steps[..*start].iter().cloned().chain(instead).chain(steps[*end..].iter().cloned());
        Script { steps: steps.collect(), cluster: cluster.clone() }
    }

    pub(super) fn server(&mut self) -> Server {
        Server::Number(1 + self.dice.below(self.script.cluster.servers() as usize) as u64)
    }

    /// From a sixteenth of an election timeout to four of them.
    pub(super) fn time(&mut self) -> Span {
        let timeout = self.script.cluster.cluster_options().longest_election_timeout();
        rounded(Span::from_nanos((timeout.as_nanos() / 16) << self.dice.below(7)))
    }

    /// All messages arrive, or those among random servers, or among those that get inputs in the part.
    pub(super) fn settle(&mut self) -> Step {
        let named = match self.dice.below(3) {
            0 => Vec::new(),
            1 => (0..=self.dice.below(4)).map(|_| EndpointName::Server(self.server())).collect(),
            _ => self.steps().iter().filter(|step| is_input(step)).flat_map(Step::endpoints).collect(),
        };
        let all = (1..=self.script.cluster.servers()).map(Server::Number);
        let among = all.filter(|server| named.contains(&EndpointName::Server(*server))).collect::<Vec<_>>();
        if among.is_empty() { Step::Settle } else { Step::SettleAmong(among) }
    }

    /// A plain step, or one that the script has elsewhere. No plain step stops a server or breaks a disk:
    /// the implementation need not endure that, unless the run had it.
    pub(super) fn word(&mut self) -> Option<Step> {
        let server = self.server();
        let end = Some(EndpointName::Server(server));
        let (from, to) = if self.dice.coin() { (end, None) } else { (None, end) };
        Some(match self.dice.below(13) {
            0..3 => self.settle(),
            3 | 4 => Step::Campaign(server),
            5 => Step::Wake(server),
            6 => Step::Skew { server, ppm: None, forward: self.time() },
            7 => Step::RunFor(self.time()),
            8 => Step::Deliver(Messages { from, to, ..Messages::default() }),
            9 => Step::Drop(Messages { from, to, ..Messages::default() }),
            10 => Step::Partition(vec![vec![server]]),
            11 => Step::Snapshot(server),
            _ => self.dice.pick(&self.script.steps).filter(|step| !destroys(step))?,
        })
    }
}

/// Whether a step destroys durable data. No Raft endures that on more servers than a run allows.
pub(super) fn destroys(step: &Step) -> bool {
    matches!(step, Step::Rot(..) | Step::Mistake(..))
}

/// Whether `settle` can stand for a step.
pub(super) fn is_input(step: &Step) -> bool {
    use Step::{Choose, Complete, Deliver, Redeliver, Settle, SettleAmong};
    matches!(step, Deliver(_) | Redeliver(_) | Complete(..) | Choose(_) | Settle | SettleAmong(_))
}

/// The time in tens of milliseconds, rounded up.
pub(super) fn rounded(time: Span) -> Span {
    let unit = Span::from_millis(10);
    unit * time.as_nanos().div_ceil(unit.as_nanos())
}
