//! Converts the run of a service to a script that has only its faults, its requests and the time between them.
//!
//! The script keeps the seed of the run, so messages get the same latencies and a power loss has the same
//! effects. A crash that has interrupted a file operation waits for that operation. It then still hits the
//! operation after earlier steps have been left out.

use std::{collections::BTreeSet, num::NonZeroUsize};

use bytes::Bytes;
use litemap::LiteMap;
use wavetank_engine::{
    cluster::{Cluster, Keep, Moment, action::Action},
    environment::{client::Status, time::Span},
    limits::cutoff,
};
use wavetank_process::{ClientId, raft_core::NodeId};
use wavetank_runs::{
    random::{
        run::{RECOVERY_LIMIT, Run},
        swarm::RunOptions,
    },
    script::{ScenarioCluster, Script, Server, Step},
};

use crate::failure::shrink::{
    oracle::{FailingRun, Oracle},
    steps::{ask, step_for},
};
use crate::signature::{KeyFor, Signature};

/// A script's recovery phase makes different random choices than the original run's. This many
/// seeds are tried for it.
const RECOVERIES: u64 = 4;

type Links = BTreeSet<(NodeId, NodeId)>;

/// Returns a script that fails in the same way as the run of this seed.
pub(super) fn script_of_seed(run: &FailingRun<'_, '_>, seed: u64) -> Option<Script> {
    let keep = Keep { recording: true, ..Keep::default() };
    let mut original = Run::new(run.options.clone(), (run.subject)().brief(), seed, keep);
    while original.step() {}

    let signature = Signature::of(run.violation, KeyFor::Shrinking);
    let oracle = Oracle::new(run.options, run.subject, &signature.check, RECOVERY_LIMIT).only(&signature);
    let timeline = original.cluster().journal().timeline();
    let recovers = timeline.iter().any(|moment| moment.action == Action::StopClients);
    let recoveries = if recovers { RECOVERIES } else { 1 };
    (0..recoveries).take_while(|_| !cutoff::has_come()).find_map(|timer_seed| {
        let cluster = ScenarioCluster { timer_seed, ..cluster_of(run.options, seed) };
        let mut converter = Converter::of(original.cluster());
        Some(oracle.attempt_steps(&cluster, &mut |played| converter.next(played)).failing?.script)
    })
}

fn cluster_of(RunOptions { cluster: options, .. }: &RunOptions, seed: u64) -> ScenarioCluster {
    let usual = ScenarioCluster::default();
    let mut cluster = ScenarioCluster {
        latency: options.network.latency_min,
        client_timeout: options.clients.first().map_or(usual.client_timeout, |client| client.timeout),
        // A service declares its own time scale.
        tick: usual.tick,
        ..ScenarioCluster::of(options)
    };
    let environment = &mut cluster.environment;
    environment.seed = Some(seed);
    environment.latency_spread = options.network.latency_mean - options.network.latency_min;
    environment.tail_permille = options.network.tail_permille;
    environment.loss_permille = options.network.loss_permille;
    environment.disk_latency = options.disk.latency_mean;
    environment.short_reads = options.short_reads;
    environment.prefixed_keys = options.prefixed_keys;
    environment.final_restart = options.final_restart;
    environment.final_loss = options.final_loss;
    if options.drift_ppm.iter().any(|drift| *drift != 0) {
        environment.drift_ppm.clone_from(&options.drift_ppm);
    }
    cluster
}

/// Produces the steps one by one, while they are played.
struct Converter<'o> {
    original: &'o Cluster,
    left: &'o [Moment],
    /// Whether the script has waited for the next moment, or for the end of the run.
    has_waited: bool,
    last_requests: LiteMap<ClientId, &'o Bytes>,
}

impl<'o> Converter<'o> {
    fn of(original: &'o Cluster) -> Self {
        // A scenario starts its servers and adds its clients by itself.
        let is_setup = |moment: &&Moment| matches!(moment.action, Action::Start(_) | Action::AddClient(_));
        let setup = original.journal().timeline().iter().take_while(is_setup).count();
        Self {
            original,
            left: &original.journal().timeline()[setup..],
            has_waited: false,
            last_requests: LiteMap::new(),
        }
    }

    fn next(&mut self, played: &Cluster) -> Option<Step> {
        loop {
            if !self.has_waited {
                self.has_waited = true;
                if let Some(wait) = self.wait(played) {
                    return Some(wait);
                }
            }
            self.has_waited = false;
            let first = self.left.first()?;
            let step = match first.action {
                Action::Cut { .. } => cutting(&self.take_links(), played),
                Action::Mend { .. } => mending(&self.take_links(), played),
                _ => {
                    self.left = &self.left[1..];
                    self.step(&first.action, played)
                }
            };
            if step.is_some() {
                return step;
            }
        }
    }

    /// The step that lets time pass until the next moment.
    fn wait(&self, played: &Cluster) -> Option<Step> {
        let margin = played.options().longest_election_timeout();
        let since_now = |time| Span::from_nanos(u64::saturating_sub(time, played.now().0));
        let Some(Moment { time, action, file_operation }) = self.left.first() else {
            return Some(Step::RunFor(since_now(self.original.now().0) + margin));
        };
        let span = Some(since_now(time.0)).filter(|span| *span != Span::ZERO)?;
        let (Action::Crash(server) | Action::LosePower { server, .. }, Some(position)) =
            (action, file_operation)
        else {
            return Some(Step::RunFor(span));
        };
        let operations = &self.original.server(*server).file_operations()[..=*position];
        let begins = operations[*position].clone();
        let upcoming = operations.iter().skip(played.server(*server).next_file_operation());
        let nth =
            NonZeroUsize::new(upcoming.filter(|name| **name == begins).count()).filter(|nth| 1 < nth.get());
        let within = margin * (1 + span.0 / margin.0);
        Some(Step::RunUntilDisk { server: Server::from(*server), begins, nth, within })
    }

    /// Consumes consecutive `Cut` or `Mend` actions of the same kind and time, and returns their links.
    fn take_links(&mut self) -> Links {
        let first = &self.left[0];
        let link = |moment: &Moment| match (&first.action, &moment.action) {
            (Action::Cut { .. }, Action::Cut { from, to })
            | (Action::Mend { .. }, Action::Mend { from, to }) => {
                (moment.time == first.time).then_some((*from, *to))
            }
            _ => None,
        };
        let links = self.left.iter().map_while(link).collect::<Vec<_>>();
        self.left = &self.left[links.len()..];
        links.into_iter().collect()
    }

    fn step(&mut self, action: &'o Action, played: &Cluster) -> Option<Step> {
        if let Action::Ask { client, command, .. } = action {
            self.last_requests.insert(*client, command);
        }
        let status = |client: &ClientId| played.client(client.0 as usize - 1).status();
        match action {
            // Convert the retry to a new request, so that the shrinker can remove the refused one.
            Action::Retry { client, to } if matches!(status(client), Some(Status::Refused { .. })) => {
                ask(played.recorder(), *client, self.last_requests.get(client)?, *to)
            }
            // Name the place that was chosen, and not its class.
            Action::Preempt { server, place } => {
                let place = self.original.server(*server).struck_place(place).unwrap_or(place);
                Some(Step::Preempt(Server::from(*server), place.clone()))
            }
            _ => step_for(action, played),
        }
    }
}

fn links_where(played: &Cluster, is_wanted: impl Fn(NodeId, NodeId) -> bool) -> Links {
    let all = played.ids().flat_map(|from| played.ids().map(move |to| (from, to)));
    all.filter(|(from, to)| from != to && is_wanted(*from, *to)).collect()
}

fn cut_links(played: &Cluster) -> Links {
    links_where(played, |from, to| played.network().is_cut(from.into(), to.into()))
}

/// One step that cuts these links: a partition, if that has the same effect.
fn cutting(links: &Links, played: &Cluster) -> Option<Step> {
    let afterwards = links | &cut_links(played);
    let (first, _) = *links.first()?;
    let (near, far): (Vec<_>, Vec<_>) = played.ids().partition(|id| !afterwards.contains(&(first, *id)));
    let across = links_where(played, |from, to| near.contains(&from) != near.contains(&to));
    if links.is_subset(&across) && across.is_subset(&afterwards) {
        let smaller = if near.len() <= far.len() { near } else { far };
        return Some(Step::Partition(vec![smaller.into_iter().map(Server::from).collect()]));
    }
    together(links, |from, to| Step::Cut { from, to })
}

/// One step that restores these links, if any of them is cut.
fn mending(links: &Links, played: &Cluster) -> Option<Step> {
    let cut = cut_links(played);
    if !cut.is_empty() && cut.is_subset(links) {
        return Some(Step::Heal);
    }
    together(&(links & &cut), |from, to| Step::Mend { from, to })
}

fn together(links: &Links, step: fn(Server, Server) -> Step) -> Option<Step> {
    let mut steps =
        links.iter().map(|(from, to)| step(Server::from(*from), Server::from(*to))).collect::<Vec<_>>();
    if steps.len() <= 1 { steps.pop() } else { Some(Step::Together(steps)) }
}
