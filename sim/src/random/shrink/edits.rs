//! The edits that may make a script simpler. Each changes a random part of it, in a random way.
//!
//! An edit need not be right: the result is played, and is dropped unless it still fails. To teach the
//! search something new, add a function to [`EDITS`].

use std::{mem, num::NonZeroUsize};

use super::part::{Dice, Part, destroys, is_input, rounded};
use crate::{
    disk::{Fate, Fates},
    script::{
        Change, ClientOperation, EndpointName, Messages, ScenarioCluster, Script, Server, Step,
        TransitionName,
    },
    time::Span,
};

/// Returns the edited script, or `None` if the edit does not apply to this part.
pub(super) type Edit = fn(&mut Part<'_>) -> Option<Script>;

/// Each edit, with its weights while the search descends and while it wanders.
const EDITS: [(Edit, [usize; 2]); 14] = [
    (|part| Some(without(part, &|_| true)), [2, 2]),
    (thinned, [4, 1]),
    (settled, [2, 1]),
    (in_plain_words, [2, 2]),
    (with_another_step, [1, 4]),
    (with_a_simpler_step, [1, 1]),
    (with_a_long_value, [1, 0]),
    (with_a_wait, [1, 0]),
    (moved, [0, 2]),
    (renamed, [0, 2]),
    (asked_once, [1, 1]),
    (with_time, [1, 1]),
    (without_a_server, [1, 1]),
    (in_a_plainer_cluster, [1, 1]),
];

/// A random edit.
pub(super) fn pick(dice: &mut Dice, wanders: bool) -> Edit {
    let all = EDITS.iter().flat_map(|(edit, often)| vec![*edit; often[usize::from(wanders)]]);
    dice.pick(&all.collect::<Vec<_>>()).expect("there are edits")
}

/// A value of this many bytes is long.
pub(super) const LONG_VALUE: usize = 32;

/// The script without these steps of the part. The time that passed in them may pass in later steps.
fn without(part: &mut Part<'_>, goes: &dyn Fn(&Step) -> bool) -> Script {
    let (mut kept, mut waits, keeps_time) = (Vec::new(), Vec::new(), part.dice.coin());
    for step in part.steps() {
        if !goes(step) {
            kept.push(step.clone());
            continue;
        }
        // Choices are for the step after them.
        kept.pop_if(|last| matches!(last, Step::Choose(_)));
        if keeps_time && let Step::Skew { forward: time, .. } | Step::RunFor(time) = step {
            waits.push((part.range.start + kept.len(), step, *time));
        }
    }
    let mut script = part.replaced(kept);
    for (place, wait, time) in waits {
        let later = script.steps.iter_mut().skip(place).find(|later| is_like(later, wait));
        if let Some(Step::Skew { forward: later, .. } | Step::RunFor(later)) = later {
            *later += time;
        }
    }
    script
}

/// Some steps of the part are left out: those in which time passes, those about one server or client, or
/// those of one kind.
fn thinned(part: &mut Part<'_>) -> Option<Script> {
    let sample = part.dice.pick(part.steps())?;
    Some(match (part.dice.below(4), part.dice.pick(&sample.endpoints())) {
        (0, _) => without(part, &is_time),
        (1, Some(end)) => without(part, &|step| step.endpoints().contains(&end)),
        _ => without(part, &|step| is_like(step, &sample)),
    })
}

/// The cluster settles instead of getting single inputs. Timers may give way to an election, and clients may
/// be left out.
fn settled(part: &mut Part<'_>) -> Option<Script> {
    let (settle, [has_timers, has_clients]) = (part.settle(), [(); 2].map(|()| part.dice.coin()));
    let mut kept = Vec::new();
    if !has_timers && part.dice.coin() {
        // Most messages are from or to the leader.
        let sample = part.dice.pick(part.steps())?;
        let EndpointName::Server(leader) = part.dice.pick(&sample.endpoints())? else { return None };
        kept.extend([Step::Settle, Step::Campaign(leader)]);
    }
    for step in part.steps() {
        let is_client = || matches!(step.endpoints()[..], [EndpointName::Client(_), ..]);
        let goes = is_input(step) || (!has_timers && is_time(step)) || (!has_clients && is_client());
        kept.extend((!goes).then(|| step.clone()));
        kept.extend((kept.last() != Some(&settle)).then(|| settle.clone()));
    }
    Some(part.replaced(kept))
}

/// A plain step replaces the part, perhaps with `settle` after it.
fn in_plain_words(part: &mut Part<'_>) -> Option<Script> {
    let words = [Some(part.word()?), part.dice.coin().then(|| part.settle())];
    Some(part.replaced(words.into_iter().flatten()))
}

/// A plain step comes before the part, or replaces its first step.
fn with_another_step(part: &mut Part<'_>) -> Option<Script> {
    part.range.end = part.range.end.min(part.range.start + part.dice.below(2));
    part.word().map(|word| part.replaced([word]))
}

/// Any one step is said in a simpler way.
fn with_a_simpler_step(Part { script, dice, .. }: &mut Part<'_>) -> Option<Script> {
    let (place, mut script) = (dice.below(script.steps.len()), script.clone());
    let step = script.steps.get_mut(place)?;
    match step {
        Step::Deliver(messages) | Step::Redeliver(messages) if dice.coin() => messages.nth_last = None,
        Step::Redeliver(messages) => *step = Step::Deliver(messages.clone()),
        Step::Complete(_, nth) if 1 < nth.get() => *nth = NonZeroUsize::new(dice.below(nth.get()))?,
        Step::Deliver(_) | Step::SettleAmong(_) | Step::Complete(..) => *step = Step::Settle,
        Step::Skew { forward: time, .. } | Step::RunFor(time) if *time != rounded(*time) => {
            *time = rounded(*time);
        }
        Step::Wake(server) | Step::Skew { server, .. } => *step = Step::Campaign(*server),
        Step::LosePower(_, fates) if fates.given().is_none() && dice.coin() => {
            let (lost, kept) = (Fate::Lost, Fate::Kept);
            *fates = Fates::new(dice.pick(&[vec![lost], vec![kept], vec![lost, kept], vec![kept, lost]])?)?;
        }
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

/// One long value stands for the writes of the part.
fn with_a_long_value(part: &mut Part<'_>) -> Option<Script> {
    let (operation, _) = part.steps().iter().find_map(Step::operation)?;
    let value = Some("x".repeat(LONG_VALUE << part.dice.below(7)));
    Some(part.replaced([Step::Put(ClientOperation { expected: None, value, ..operation.clone() })]))
}

/// A wait replaces the end of the script. This suits violations that consist in something that never
/// happens. Messages may be lost before the wait, or a server may hear no others during it.
fn with_a_wait(part: &mut Part<'_>) -> Option<Script> {
    part.range.end = part.script.steps.len();
    let losses = [Step::Drop(Messages::default()), Step::Partition(vec![vec![part.server()]])];
    let lost = losses.into_iter().nth(part.dice.below(3));
    let wait = if part.dice.coin() { part.time() } else { Span::from_secs(5) };
    Some(timed(part.replaced(lost.into_iter().chain([Step::RunFor(wait)]))))
}

/// The part is taken at another place, often a near one.
fn moved(part: &mut Part<'_>) -> Option<Script> {
    let mut script = part.replaced([]);
    let near = (part.range.start + part.dice.below(7)).saturating_sub(3).min(script.steps.len());
    let place = if part.dice.coin() { near } else { part.dice.below(script.steps.len() + 1) };
    script.steps.splice(place..place, part.steps().iter().cloned());
    Some(script)
}

/// Two servers change their places in the part.
fn renamed(part: &mut Part<'_>) -> Option<Script> {
    let (pair, mut steps) = ([part.server(), part.server()], part.steps().to_vec());
    let other = |name: Server| pair.iter().position(|it| *it == name).map_or(name, |at| pair[1 - at]);
    steps.iter_mut().for_each(|step| step.for_each_name(&mut |name| *name = other(*name), &mut |_| ()));
    (!steps.iter().any(destroys)).then(|| part.replaced(steps))
}

/// A client sends its request to the right server at once, instead of to another one first.
fn asked_once(part: &mut Part<'_>) -> Option<Script> {
    let mut script = part.script.clone();
    let is_retry = |step: &Step| matches!(step, Step::Retry { .. });
    let place = part.range.start + script.steps[part.range.start..].iter().position(is_retry)?;
    let Step::Retry { client, to } = script.steps.remove(place) else { return None };
    let asks = |step: &Step| !is_input(step) && step.endpoints().contains(&EndpointName::Client(client));
    let mut request = script.steps.remove(script.steps[..place].iter().rposition(asks)?);
    request.for_each_name(&mut |server| *server = to, &mut |_| ());
    script.steps.insert(place - 1, request);
    Some(script)
}

/// Disks answer and timers fire by themselves. One disk may stall at the beginning of the part.
fn with_time(part: &mut Part<'_>) -> Option<Script> {
    part.range.end = part.range.start;
    let requests = part.dice.below(13) * part.dice.below(2);
    let stall = part.dice.coin().then(|| Step::Stall(part.server(), requests as u64));
    let mut script = timed(part.replaced(stall));
    let keeps_clocks = part.script.cluster.by_hand.is_none() || part.dice.coin();
    script.steps.retain(|step| keeps_clocks || !matches!(step, Step::Skew { .. }));
    Some(script)
}

/// The script, not played by hand. A step `complete` is then impossible, unless its disk stalls.
fn timed(mut script: Script) -> Script {
    if script.cluster.by_hand.take().is_some() {
        script.steps.retain(|step| !matches!(step, Step::Choose(_)));
    }
    script
}

/// A server and the steps about it are left out. The servers after it are renumbered.
fn without_a_server(part: &mut Part<'_>) -> Option<Script> {
    let (mut script, Server::Number(gone)) = (part.script.clone(), part.server()) else { return None };
    script.steps.retain_mut(|step| {
        let mut lists = match step {
            Step::SettleAmong(servers) => vec![servers],
            Step::Change(Change { add, learn, remove, .. }) => vec![add, learn, remove],
            _ => Vec::new(),
        };
        lists.iter_mut().for_each(|servers| servers.retain(|server| *server != Server::Number(gone)));
        let mut stays = lists.is_empty() || lists.iter().any(|servers| !servers.is_empty());
        let rename = &mut |server: &mut Server| match server {
            Server::Number(number) if gone < *number => *number -= 1,
            _ => stays &= *server != Server::Number(gone),
        };
        step.for_each_name(rename, &mut |_| ());
        stays
    });
    let ScenarioCluster { voters, learners, spares, .. } = &mut script.cluster;
    let count = match gone {
        _ if gone <= *voters => voters,
        _ if gone <= *voters + *learners => learners,
        _ => spares,
    };
    *count = count.checked_sub(1)?;
    Some(script)
}

/// All settings have their defaults, or one more has. Without a pre-vote, an election needs fewer messages.
fn in_a_plainer_cluster(Part { script, dice, .. }: &mut Part<'_>) -> Option<Script> {
    let Script { cluster: present, steps } = script.clone();
    let ScenarioCluster { voters, learners, spares, clients, by_hand, .. } = present.clone();
    let plain = ScenarioCluster { voters, learners, spares, clients, by_hand, ..ScenarioCluster::default() };
    let cluster = match dice.below(8) {
        0 => plain,
        1 => ScenarioCluster { pre_vote: false, check_quorum: false, ..plain },
        2 => ScenarioCluster { pre_vote: false, ..present },
        3 => ScenarioCluster { pre_vote: false, check_quorum: false, ..present },
        _ => present.more_usual(&mut |bound| dice.below(bound))?,
    };
    Some(Script { cluster, steps })
}

fn is_time(step: &Step) -> bool {
    matches!(step, Step::Wake(_) | Step::Skew { .. } | Step::RunFor(_))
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
