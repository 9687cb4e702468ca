//! Plays a script so that its steps keep their meaning after others have been left out.
//!
//! Almost any change lets another server win an election, or win it later. A fault that was meant for the leader
//! would then strike a follower. So each step remembers who led, and servers are renamed to match.

use std::{iter::Peekable, slice};

use wavetank_engine::{
    cluster::{Cluster, Status},
    script::{ScenarioCluster, Script, Server, Step},
};

use crate::failure::shrink::oracle::{Attempt, Oracle};

/// A step waits for its leader in this many parts of the longest election timeout, and at most this often.
const WAIT_DIVISOR: u64 = 16;
const MAX_WAITS: u64 = 3 * WAIT_DIVISOR;

/// A step, and the position of the server that led when it was taken.
pub(super) type CastStep = (Step, Option<usize>);

/// A script with the leader at each step.
#[derive(Clone, PartialEq)]
pub(super) struct Cast {
    pub(super) cluster: ScenarioCluster,
    pub(super) steps: Vec<CastStep>,
}

impl Cast {
    /// Joins the waits that follow each other.
    pub(super) fn new(cluster: ScenarioCluster, given: impl IntoIterator<Item = CastStep>) -> Self {
        let mut steps = Vec::new();
        for next in given {
            match (steps.last_mut(), &next) {
                (Some((Step::RunFor(before), _)), (Step::RunFor(span), _)) => *before += *span,
                _ => steps.push(next),
            }
        }
        Self { cluster, steps }
    }

    pub(super) fn without_leaders(script: &Script) -> Self {
        Self::new(script.cluster.clone(), script.steps.iter().map(|step| (step.clone(), None)))
    }

    pub(super) fn script(&self) -> Script {
        Script {
            cluster: self.cluster.clone(),
            steps: self.steps.iter().map(|(step, _)| step.clone()).collect(),
        }
    }

    /// Plays the steps. If they fail, this also returns them as they were taken.
    pub(super) fn attempt(&self, oracle: &Oracle<'_, '_>) -> (Attempt, Option<Self>) {
        let mut director =
            Director { left: self.steps.iter().peekable(), swaps: Vec::new(), matched: None, waits: 0 };
        let mut offered = Vec::new();
        let attempt = oracle.attempt_steps(&self.cluster, &mut |played| {
            let step = director.next(played)?;
            offered.push((step.clone(), played.leader()));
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

struct Director<'c> {
    left: Peekable<slice::Iter<'c, CastStep>>,
    /// The pairs of positions that have exchanged their roles, in order.
    swaps: Vec<[usize; 2]>,
    /// The last leader of the script for which a server was chosen.
    matched: Option<usize>,
    waits: u64,
}

impl Director<'_> {
    fn next(&mut self, played: &Cluster) -> Option<Step> {
        let (step, leader) = *self.left.peek()?;
        if let Some(wanted) = leader.filter(|_| *leader != self.matched) {
            if !self.match_leader(wanted, played) && self.waits < MAX_WAITS {
                self.waits += 1;
                return Some(Step::RunFor(played.options().longest_election_timeout() / WAIT_DIVISOR));
            }
            self.matched = *leader;
            self.waits = 0;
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

    /// Gives the present leader the role of this server. Returns `false` if an election is still to come.
    fn match_leader(&mut self, wanted: usize, played: &Cluster) -> bool {
        let Some(leader) = played.leader() else { return false };
        let wanted = self.renamed(wanted);
        if wanted == leader {
            return true;
        }
        // Later steps have to end the faults of a server, so it keeps its name until then.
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

/// Whether a server runs, and reaches at least one other.
fn is_working(position: usize, played: &Cluster) -> bool {
    let Some(server) = played.ids().nth(position) else { return false };
    let is_reached = |other| other != server && !played.network().is_cut(server.into(), Into::into(other));
    *played.status(position) == Status::Up && played.ids().any(is_reached)
}
