//! Reduces a failing run to the few steps that its violation needs.
//!
//! 1. The recording is written as a [script](crate::script) that goes exactly as the run did.
//! 2. Random edits are tried (`edits.rs`): a part is left out, or exact steps give way to plain ones such as
//!    `settle`. An edit stays if the script is simpler, and the same check still finds a violation.
//! 3. Where no edit helps, the search looks for a way around (`walk.rs`).
//!
//! A cluster that does not recover after its faults violates liveness. Such a violation is not
//! caused by a step, but by time that passes without a recovery. So only the phase with faults
//! is reduced, and after each reduced phase the cluster has to recover.
//!
//! The search is limited by a number of runs, not by time. The number of candidates that are tried
//! at a time does not depend on the number of threads. So the same run shrinks to the same script on
//! every computer.

mod sought;
mod effort;
mod part;
mod edits;
mod walk;
mod recovery;

use std::{collections::BTreeSet, ops::ControlFlow};

use rayon::prelude::*;

use effort::Effort;
pub use effort::{ABREAST, Progress, first};
use sought::Sought;
pub use sought::{Shrunk, violates};

use crate::{
    action::Action,
    cluster::{MAX_EVENT, cutoff},
    run::{self, Entry, Subject},
    script::{EndpointName, ScenarioCluster, Script, Server, Step},
    swarm::RunOptions,
};

/// The result of [`reduce`].
#[derive(Clone, Debug)]
pub struct Reduced {
    /// The simplest script. `None` if the run fails only as a list of inputs.
    pub script: Option<Script>,
    /// The inputs of that script, or else those of the run that could not be left out.
    pub shrunk: Shrunk,
    /// Whether the search was interrupted, or had used up its runs.
    pub ended_early: bool,
}

/// Reduces a run that violates this check, in about `budget` runs at most. `go_on` may end the search with
/// the best result so far, and so may the [current cutoff](cutoff::Cutoff::current), also in the middle of
/// a run. `None` if the recording does not violate that check, or was cut off.
pub fn reduce<'a>(
    options: &RunOptions,
    subject: &(dyn Fn() -> Subject<'a> + Sync),
    check: &str,
    done: &[Entry],
    budget: u64,
    go_on: &mut dyn FnMut(Progress<'_>) -> ControlFlow<()>,
) -> Option<Reduced> {
    // The recovery phase is the same as in a scenario.
    let options = &run::scripted(options.programs.clone(), options.tank.clone());
    let sought = Sought { options, subject, check, recovery_limit: run::RECOVERY_LIMIT };
    reduce_with(&sought, done, &mut Effort::new(budget, go_on))
}

/// Like [`reduce`], and then leaves out single inputs with the rest of the budget. `progress` gets the number
/// of runs, and the list, which gets shorter only in that second part.
pub fn shrink<'a>(
    options: &RunOptions,
    subject: impl Fn() -> Subject<'a> + Sync,
    check: &str,
    done: &[Entry],
    budget: u64,
    progress: impl FnMut(&Shrunk) -> ControlFlow<()>,
) -> Option<Shrunk> {
    shrink_within(run::RECOVERY_LIMIT, options, subject, check, done, budget, progress)
}

/// Like [`shrink`], with another limit for the recovery phase, in multiples of the longest election
/// timeout.
pub fn shrink_within<'a>(
    recovery_limit: u64,
    options: &RunOptions,
    subject: impl Fn() -> Subject<'a> + Sync,
    check: &str,
    done: &[Entry],
    budget: u64,
    mut progress: impl FnMut(&Shrunk) -> ControlFlow<()>,
) -> Option<Shrunk> {
    let sought = Sought { options, subject: &subject, check, recovery_limit };
    let mut so_far = Shrunk::of(options, done.to_vec());
    let go_on = &mut |Progress { runs, list, .. }: Progress<'_>| {
        so_far.runs = runs;
        list.into_iter().for_each(|list| so_far = Shrunk { runs, ..list.clone() });
        progress(&so_far)
    };
    let effort = &mut Effort::new(budget, go_on);
    let Reduced { script, shrunk, .. } = reduce_with(&sought, done, effort)?;
    Some(if script.is_some() { effort.leave_out(shrunk, &sought, None) } else { shrunk })
}

fn reduce_with(sought: &Sought<'_, '_>, done: &[Entry], effort: &mut Effort<'_>) -> Option<Reduced> {
    let Sought { options, check, .. } = *sought;
    if done.iter().any(|entry| MAX_EVENT < entry.event) {
        return None;
    }
    let script =
        beginnings(done, check).inspect(|_| effort.runs += 1).find_map(|it| sought.script(options, &it));
    let script = script.map(|script| simplified(&script, sought, effort));
    let lists = script.iter().flat_map(|script| {
        // By hand, `settle` is one input.
        let cluster = ScenarioCluster { by_hand: Some(Vec::new()), ..script.cluster.clone() };
        let by_hand = Script { cluster, steps: [&[Step::Settle], &script.steps[..]].concat() };
        [script, &by_hand].map(|script| sought.inputs(script).filter(|list| list.done.len() <= done.len()))
    });
    let list = lists.flatten().min_by_key(|list| list.done.len());
    let list = list.or_else(|| beginnings(done, check).find_map(|it| sought.list_fails(options, &it)));
    effort.is_over |= cutoff::has_come();
    let list = match list {
        // There was no time to turn the script into a list.
        None if script.is_some() && cutoff::has_come() => Shrunk::of(options, done.to_vec()),
        list => list?,
    };
    let shrunk = if script.is_some() { list } else { effort.leave_out(list, sought, None) };
    Some(Reduced { script, shrunk: Shrunk { runs: effort.runs, ..shrunk }, ended_early: effort.is_over })
}

/// How many other ends of the faults are tried, if a violation of liveness does not occur again.
const ENDS: usize = 32;

/// How many recoveries are tried after each end.
const RECOVERIES: usize = 4;

/// The recordings from which a search may begin. A run that is played again recovers with other random
/// choices, and a violation of liveness may depend on them. So several choices are tried, and the recovery
/// begins earlier or later than it did.
fn beginnings<'d>(done: &'d [Entry], check: &str) -> impl Iterator<Item = Vec<Entry>> + use<'d> {
    let end = done.iter().position(|entry| entry.action == Action::StopClients);
    let end = end.filter(|_| check == "Liveness");
    (0..end.map_or(1, |_| (1 + ENDS) * RECOVERIES)).map(move |attempt| {
        let Some(end) = end else { return done.to_vec() };
        let (part, seed) = (attempt / RECOVERIES, attempt % RECOVERIES);
        let until = if part == 0 { end } else { done.len().min(3 * end) * part / ENDS };
        let is_input = |entry: &&Entry| !matches!(entry.action, Action::StopClients | Action::Claim(_));
        let choices = if seed == 0 { done[end].choices.clone() } else { vec![seed as u64] };
        let event = done[until.min(done.len() - 1)].event;
        let stop = Entry { event, choices, ..done[end].clone() };
        done[..until].iter().filter(is_input).cloned().chain([stop]).collect()
    })
}

/// The simplest script that is found from this one.
fn simplified(script: &Script, sought: &Sought<'_, '_>, effort: &mut Effort<'_>) -> Script {
    let best = walk::simplest(script, sought, effort);
    // A failure may depend on the order of servers.
    let renamed = [true, false].map(|servers| with_low_numbers(best.clone(), servers));
    let script = renamed.into_iter().find(|renamed| sought.needs(renamed)).unwrap_or(best);
    let longer = if effort.is_over { None } else { recovery::written_out(&script, sought) };
    longer.filter(|longer| longer.steps.len() <= walk::READABLE_STEPS).unwrap_or(script)
}

/// A script with only those clients that ask for something, numbered from 1 in the same order. With `servers`,
/// these are numbered in the order in which they appear.
fn with_low_numbers(mut script: Script, servers: bool) -> Script {
    let (mut seen, mut clients) = (Vec::new(), BTreeSet::new());
    for end in script.steps.iter().flat_map(Step::endpoints) {
        match end {
            EndpointName::Server(server) if servers && !seen.contains(&server) => seen.push(server),
            EndpointName::Server(_) => (),
            EndpointName::Client(client) => _ = clients.insert(client.0),
        }
    }
    let rename = &mut |server: &mut Server| {
        let place = seen.iter().position(|other| other == server);
        *server = place.map_or(*server, |place| Server::Number(place as u64 + 1));
    };
    for step in &mut script.steps {
        step.for_each_name(rename, &mut |client| client.0 = clients.range(..=client.0).count() as u64);
    }
    script.cluster.clients = clients.len().max(1) as u64;
    script
}

#[doc(hidden)]
pub fn first_smaller<C: Send + Sync, S: Ord>(
    candidates: &[C],
    fails: impl Fn(&C) -> Option<C> + Sync,
    size: impl Fn(&C) -> S,
    present: &S,
) -> Option<(usize, C)> {
    let tried = candidates.par_iter().map(&fails).collect::<Vec<_>>();
    let is_smaller = |candidate: &C| size(candidate) < *present;
    (0..).zip(tried).find_map(|(which, left)| Some((which, left.filter(is_smaller)?)))
}
