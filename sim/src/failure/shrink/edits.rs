//! Edits that may simplify a script. Each edit makes a random change to a random part of the
//! script.
//!
//! An edit does not have to preserve the failure: the result is run, and discarded unless it still
//! fails. To add a new kind of edit, add a function to [`EDITS`], along with a test that shows a
//! script before and after the edit. Keep it only if `mutants --shrink` gets worse without it.

use std::{mem, num::NonZeroUsize};

use wavetank_engine::environment::{
    disk::{Fate, Fates},
    time::Span,
};
use wavetank_runs::script::{
    Change, ClientOperation, EndpointName, Messages, ScenarioCluster, Script, Server, Shrinking, Step,
    TransitionName,
};

use super::{
    part::{Part, is_input, random_time, rounded},
    rng::Rng,
    settings,
};

/// Returns the edited script, or `None` if the edit does not apply to this part.
pub(super) type Edit = fn(&mut Part<'_>) -> Option<Script>;

/// Each edit with its weight.
const EDITS: [(Edit, usize); 11] = [
    (left_out, 2),
    (thinned, 4),
    (settled, 2),
    (with_one_election, 1),
    (with_a_simpler_step, 1),
    (with_a_long_value, 1),
    (with_a_wait, 1),
    (asked_once, 1),
    (with_automatic_scheduling, 1),
    (without_a_server, 1),
    (in_a_plainer_cluster, 1),
];

/// A random edit.
pub(super) fn random(rng: &mut Rng) -> Edit {
    rng.weighted(&EDITS)
}

/// A value of this many bytes is long.
pub(super) const LONG_VALUE: usize = 32;

/// A wait that is longer than any timeout of a usual cluster.
const LONG_WAIT: Span = Span::from_secs(5);

/// A long value is doubled up to this many times.
const MOST_DOUBLINGS: usize = 6;

/// The most requests that a disk completes before it stalls.
const MOST_REQUESTS: usize = 12;

/// The part is left out.
fn left_out(part: &mut Part<'_>) -> Option<Script> {
    Some(without(part, &|_| true))
}

/// Some steps of the part are left out: those in which time passes, those about one server or client, or
/// those of one kind.
fn thinned(part: &mut Part<'_>) -> Option<Script> {
    let sample = part.rng.pick(part.steps())?;
    let way = part.rng.below(4);
    let endpoint = part.rng.pick(&sample.endpoints());
    Some(match (way, endpoint) {
        (0, _) => without(part, &is_time),
        (1, Some(endpoint)) => without(part, &|step| step.endpoints().contains(&endpoint)),
        _ => without(part, &|step| is_like(step, &sample)),
    })
}

/// The script without these steps of the part. The time that passed in them may pass in later steps.
fn without(part: &mut Part<'_>, goes: &dyn Fn(&Step) -> bool) -> Script {
    let keeps_time = part.rng.coin();
    let mut kept = Vec::new();
    // Steps that are left out, each with its place in the result, and the time that passed in it.
    let mut waits = Vec::new();
    for step in part.steps() {
        if !goes(step) {
            kept.push(step.clone());
            continue;
        }
        // Choices are for the step after them.
        kept.pop_if(|last| matches!(last, Step::Choose(_)));
        if keeps_time && let Step::Skew { forward: time, .. } | Step::RunFor(time) = step {
            waits.push((step, part.range.start + kept.len(), *time));
        }
    }
    let mut script = part.replaced(kept);
    for (wait, place, time) in waits {
        let later = script.steps.iter_mut().skip(place).find(|later| is_like(later, wait));
        if let Some(Step::Skew { forward: later, .. } | Step::RunFor(later)) = later {
            *later += time;
        }
    }
    script
}

/// The cluster settles instead of getting single inputs. Timers may give way to an election, and clients may
/// be left out.
fn settled(part: &mut Part<'_>) -> Option<Script> {
    let settle = part.random_settle();
    let keeps_timers = part.rng.coin();
    let keeps_clients = part.rng.coin();
    let mut kept = Vec::new();
    if !keeps_timers && part.rng.coin() {
        // Most messages are from or to the leader.
        let sample = part.rng.pick(part.steps())?;
        let EndpointName::Server(leader) = part.rng.pick(&sample.endpoints())? else { return None };
        kept.extend([Step::Settle, Step::Campaign(leader)]);
    }
    for step in part.steps() {
        let goes =
            is_input(step) || (!keeps_timers && is_time(step)) || (!keeps_clients && is_of_client(step));
        if !goes {
            kept.push(step.clone());
        }
        if kept.last() != Some(&settle) {
            kept.push(settle.clone());
        }
    }
    Some(part.replaced(kept))
}

/// One election stands for the timers of a server in the part, and perhaps for all before it. This suits a Raft
/// that sleeps in short turns until its timeout has passed: it needs every turn, so none can be left out.
fn with_one_election(part: &mut Part<'_>) -> Option<Script> {
    let wake @ Step::Wake(server) = part.rng.pick(part.steps())? else { return None };
    let last = part.range.start + part.steps().iter().rposition(|step| *step == wake)?;
    let first = if part.rng.coin() { 0 } else { part.range.start };
    let mut script = part.script.clone();
    script.steps[last] = Step::Campaign(server);
    Some(without(&mut Part { script: &script, range: first..last, rng: part.rng }, &|step| *step == wake))
}

/// Any one step of the script is said in a simpler way.
fn with_a_simpler_step(part: &mut Part<'_>) -> Option<Script> {
    let rng = &mut *part.rng;
    let mut script = part.script.clone();
    let place = rng.below(script.steps.len());
    let step = script.steps.get_mut(place)?;
    match step {
        Step::Deliver(messages) | Step::Redeliver(messages) if rng.coin() => messages.nth_last = None,
        Step::Redeliver(messages) => *step = Step::Deliver(messages.clone()),
        Step::Complete(_, nth) if 1 < nth.get() => *nth = NonZeroUsize::new(rng.below(nth.get()))?,
        Step::Deliver(_) | Step::SettleAmong(_) | Step::Complete(..) => *step = Step::Settle,
        Step::RunAmong { servers, .. } if servers.is_empty() => *step = Step::Settle,
        Step::RunAmong { servers, .. } if rng.coin() => servers.clear(),
        Step::RunAmong { servers, .. } => *step = Step::SettleAmong(mem::take(servers)),
        Step::Skew { forward: time, .. } | Step::RunFor(time) if *time != rounded(*time) => {
            *time = rounded(*time);
        }
        Step::Elect { by, .. } if !by.is_empty() && rng.coin() => by.clear(),
        Step::Wake(server) | Step::Skew { server, .. } | Step::Elect { server, .. } => {
            *step = Step::Campaign(*server);
        }
        Step::LosePower(_, fates) if fates.given().is_none() && rng.coin() => *fates = simple_fates(rng)?,
        Step::LosePower(server, _) | Step::Fill(server) | Step::Fail(server, _) => {
            *step = Step::Crash(*server);
        }
        Step::Cas(write) | Step::Append(write) => {
            *step = Step::Put(ClientOperation { expected: None, ..write.clone() });
        }
        Step::Put(ClientOperation { value: Some(value), .. }) => *value = "x".repeat(value.len().div_ceil(2)),
        Step::Change(change) => change.transition = TransitionName::Automatic,
        _ => return None,
    }
    Some(script)
}

/// What a power loss does to unsynced data, in one or two words.
fn simple_fates(rng: &mut Rng) -> Option<Fates> {
    let all =
        [vec![Fate::Lost], vec![Fate::Kept], vec![Fate::Lost, Fate::Kept], vec![Fate::Kept, Fate::Lost]];
    Fates::new(rng.pick(&all)?)
}

/// One long value stands for the writes of the part. This suits failures that need a full message or file.
fn with_a_long_value(part: &mut Part<'_>) -> Option<Script> {
    let (operation, _) = part.steps().iter().find_map(Step::operation)?;
    let bytes = LONG_VALUE << part.rng.below(MOST_DOUBLINGS + 1);
    let write = ClientOperation { expected: None, value: Some("x".repeat(bytes)), ..operation.clone() };
    Some(part.replaced([Step::Put(write)]))
}

/// A wait replaces the end of the script. This suits violations that consist in something that never
/// happens. Messages may be lost before the wait, or a server may hear no others during it.
fn with_a_wait(part: &mut Part<'_>) -> Option<Script> {
    part.range.end = part.script.steps.len();
    let server = part.random_server();
    let mut steps = match part.rng.below(3) {
        0 => vec![Step::Drop(Messages::default())],
        1 => vec![Step::Partition(vec![vec![server]])],
        _ => Vec::new(),
    };
    let wait = if part.rng.coin() { random_time(&part.script.cluster, part.rng) } else { LONG_WAIT };
    steps.push(Step::RunFor(wait));
    Some(automatic(part.replaced(steps)))
}

/// The script without manual scheduling. A step `complete` is then impossible, unless its disk stalls.
fn automatic(mut script: Script) -> Script {
    if script.cluster.by_hand.is_some() {
        script.cluster.by_hand = None;
        script.steps.retain(|step| !matches!(step, Step::Choose(_)));
    }
    script
}

/// A client sends its request to the right server immediately, instead of to another one first.
fn asked_once(part: &mut Part<'_>) -> Option<Script> {
    let mut script = part.script.clone();
    let is_retry = |step: &Step| matches!(step, Step::Retry { .. });
    let retry_place = part.range.start + script.steps[part.range.start..].iter().position(is_retry)?;
    let Step::Retry { client, to } = script.steps.remove(retry_place) else { return None };
    let is_request =
        |step: &Step| !is_input(step) && step.endpoints().contains(&EndpointName::Client(client));
    let request_place = script.steps[..retry_place].iter().rposition(is_request)?;
    let mut request = script.steps.remove(request_place);
    request.for_each_server(&mut |server| *server = to);
    // The request takes the place of the retry, which has moved up by one.
    script.steps.insert(retry_place - 1, request);
    Some(script)
}

/// Disks answer and timers fire by themselves. One disk may stall at the beginning of the part.
fn with_automatic_scheduling(part: &mut Part<'_>) -> Option<Script> {
    part.range.end = part.range.start;
    let some_requests = part.rng.below(MOST_REQUESTS + 1) as u64;
    let requests = if part.rng.coin() { 0 } else { some_requests };
    let mut stall = None;
    if part.rng.coin() {
        stall = Some(Step::Stall(part.random_server(), requests));
    }
    let mut script = automatic(part.replaced(stall));
    // With manual scheduling, most skews only let time pass.
    let was_manual = part.script.cluster.by_hand.is_some();
    if was_manual && !part.rng.coin() {
        script.steps.retain(|step| !matches!(step, Step::Skew { .. }));
    }
    Some(script)
}

/// A server and the steps about it are left out. The servers after it are renumbered.
fn without_a_server(part: &mut Part<'_>) -> Option<Script> {
    let Server::Number(gone) = part.random_server() else { return None };
    let mut cluster = part.script.cluster.clone();
    // Servers are numbered in this order.
    let count = if gone <= cluster.voters {
        &mut cluster.voters
    } else if gone <= cluster.voters + cluster.learners {
        &mut cluster.learners
    } else {
        &mut cluster.spares
    };
    *count = count.checked_sub(1)?;
    let steps = part.script.steps.iter().filter_map(|step| step_without(gone, step.clone()));
    Some(Script { cluster, steps: steps.collect() })
}

/// A step in a cluster without the server of this number; `None` if the step needs that server.
fn step_without(gone: u64, mut step: Step) -> Option<Step> {
    // A step with lists of servers can do without one of them, as long as any is left.
    let mut lists = match &mut step {
        Step::SettleAmong(servers) => vec![servers],
        Step::Elect { by: servers, .. } | Step::RunAmong { servers, .. } if !servers.is_empty() => {
            vec![servers]
        }
        Step::Change(Change { add, learn, remove, .. }) => vec![add, learn, remove],
        _ => Vec::new(),
    };
    for servers in &mut lists {
        servers.retain(|server| *server != Server::Number(gone));
    }
    if !lists.is_empty() && lists.iter().all(|servers| servers.is_empty()) {
        return None;
    }
    let mut needs_it = false;
    step.for_each_server(&mut |server| match server {
        Server::Number(number) if *number == gone => needs_it = true,
        Server::Number(number) if gone < *number => *number -= 1,
        _ => (),
    });
    if needs_it { None } else { Some(step) }
}

/// All settings have their defaults, or one more has. Without a pre-vote, an election needs fewer messages.
fn in_a_plainer_cluster(part: &mut Part<'_>) -> Option<Script> {
    let present = part.script.cluster.clone();
    let ScenarioCluster { voters, learners, spares, clients, by_hand, without, .. } = present.clone();
    let plain =
        ScenarioCluster { voters, learners, spares, clients, by_hand, without, ..ScenarioCluster::default() };
    // In half of the draws, one setting changes.
    let cluster = match part.rng.below(8) {
        0 => plain,
        1 => ScenarioCluster { pre_vote: false, check_quorum: false, ..plain },
        2 => ScenarioCluster { pre_vote: false, ..present },
        3 => ScenarioCluster { pre_vote: false, check_quorum: false, ..present },
        _ => settings::more_usual(&present, &mut |bound| part.rng.below(bound))?,
    };
    Some(Script { cluster, steps: part.script.steps.clone() })
}

/// The script for a Raft that takes no order to campaign. Its timers begin the elections.
pub(super) fn without_campaigns(Script { cluster, steps }: Script) -> Script {
    let forward = cluster.cluster_options().longest_election_timeout();
    let mut instead = Vec::new();
    for step in steps {
        match step {
            Step::Campaign(server) if cluster.by_hand.is_some() => {
                instead.extend([Step::Skew { server, ppm: None, forward }, Step::Wake(server)]);
            }
            Step::Campaign(server) => {
                instead.push(Step::Elect { server, by: Vec::new(), even_if_refused: false });
            }
            step => instead.push(step),
        }
    }
    Script { cluster, steps: instead }
}

fn is_time(step: &Step) -> bool {
    step.shrinking() == Shrinking::Time
}

fn is_of_client(step: &Step) -> bool {
    step.endpoints().iter().any(|endpoint| matches!(endpoint, EndpointName::Client(_)))
}

/// Whether two steps are of one kind. Deliveries also need the same kind of message, and skews the same
/// server.
fn is_like(one: &Step, other: &Step) -> bool {
    match (one, other) {
        (Step::Deliver(one), Step::Deliver(other)) => one.kind == other.kind,
        (Step::Skew { server, .. }, Step::Skew { server: other, .. }) => server == other,
        _ => mem::discriminant(one) == mem::discriminant(other),
    }
}

#[cfg(test)]
mod tests;
