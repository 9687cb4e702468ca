//! Handles failures in the recovery phase. This phase is not included in a recording or script, and
//! makes its own random choices.

use wavetank_engine::{
    checking::names,
    cluster::{
        Entry, Keep,
        action::{Action, Demand, Effect},
        event::{Event, What},
    },
};
use wavetank_process::{Control, raft_core::NodeId};
use wavetank_runs::{
    random::{
        fault_injector::FaultKind,
        run::{self, Report},
        swarm::RunOptions,
    },
    script::{Script, Server, Step},
};

use super::{
    oracle::{Oracle, end_of_faults, played},
    steps::order,
};

/// How many other ends of the faults are tried, if a violation of liveness does not occur again.
const OTHER_ENDS: usize = 32;

/// They are spread over this many times the inputs of the phase with faults.
const LATEST_END: usize = 3;

/// How many recoveries are tried after each end.
const RECOVERIES: u64 = 4;

/// How many recoveries are tried without any faults before them. These runs are short, so there can be many.
const FAULTLESS_RECOVERIES: u64 = 128;

/// The recordings from which a search may begin, the run's own first.
///
/// A run that is played again recovers with other random choices, and a violation of liveness may depend
/// on them. So several choices are tried, and the recovery begins earlier or later than it did.
pub(super) fn variants<'r>(recording: &'r [Entry], check: &str) -> Box<dyn Iterator<Item = Vec<Entry>> + 'r> {
    let Some(own_end) = end_of_faults(recording).filter(|_| check == names::LIVENESS) else {
        return Box::new([recording.to_vec()].into_iter());
    };
    let latest_end = recording.len().min(LATEST_END * own_end);
    let other_ends = (1..=OTHER_ENDS).map(move |nth| latest_end * nth / OTHER_ENDS);
    let after = |end| (0..RECOVERIES).map(move |seed| (end, seed));
    let starts = recording.iter().take_while(|entry| matches!(entry.action, Action::Start(_))).count();
    let faultless_recoveries = if fails_at_request(recording) { FAULTLESS_RECOVERIES } else { 0 };
    let faultless = (1..=faultless_recoveries).map(move |seed| (starts, seed));
    let stop = &recording[own_end];
    let all = after(own_end).chain(faultless).chain(other_ends.flat_map(after));
    Box::new(all.map(move |(end, seed)| recovering(recording, end, stop, seed)))
}

/// Whether the cluster had recovered, and has then failed at a request of the operator. That may depend on the
/// timing alone, and not on any fault.
fn fails_at_request(recording: &[Entry]) -> bool {
    let last = recording.last().map(|entry| &entry.action);
    matches!(last, Some(Action::Claim(Demand::Leadership(_) | Demand::Membership { .. })))
}

/// The options with which `recover` takes the same steps as a run that has failed at one of its requests. A script's
/// recovery changes the members first, and that decides at which moment between two heartbeats the next request comes.
pub(super) fn with_same_steps(options: &RunOptions, recording: &[Entry]) -> RunOptions {
    let mut options = options.clone();
    let change = FaultKind::Change.name();
    if fails_at_request(recording) && options.faults.changes == 0 && !options.cluster.is_without(change) {
        options.cluster.without.push(change.to_owned());
    }
    options
}

/// The first of the [`variants`].
pub(super) fn own(recording: &[Entry], check: &str) -> Vec<Entry> {
    variants(recording, check).next().expect("a run is a variant of itself")
}

/// The recording up to `end`, and then `stop`, which begins the recovery. Seed 0 keeps the choices of `stop`.
fn recovering(recording: &[Entry], end: usize, stop: &Entry, seed: u64) -> Vec<Entry> {
    // Beyond its own end of the faults, the recording has the marks of a recovery.
    let is_input = |entry: &&Entry| !matches!(entry.action, Action::StopClients | Action::Claim(_));
    let mut inputs = recording[..end].iter().filter(is_input).cloned().collect::<Vec<_>>();
    let mut stop = stop.clone();
    stop.event = recording[end.min(recording.len() - 1)].event;
    if seed != 0 {
        stop.choices = vec![seed];
    }
    inputs.push(stop);
    inputs
}

/// Which orders of an operator a recovery phase has.
#[derive(Clone, Copy)]
struct Orders {
    /// Membership changes.
    changes: bool,
    /// Leadership transfers.
    transfers: bool,
}

/// The same script with the orders of `recover` written out as steps before it. `None` if the script does
/// not fail because of these orders.
///
/// `recover` also changes the members and transfers the leadership. If the cluster fails because of that,
/// a reader of the script should see it.
pub(super) fn written_out(script: &Script, oracle: &Oracle<'_, '_>) -> Option<Script> {
    let (Step::Recover, before) = script.steps.split_last()? else { return None };
    let orders = needed_orders(script, oracle);
    let (leader, _) = orders.first()?;
    let mut steps = Vec::new();
    for step in orders.iter().filter_map(|(server, control)| order(*server, control)) {
        steps.extend([step, Step::Settle]);
    }
    // The script may have no leader yet, and the Raft may take no order to campaign.
    let leader = Server::from(*leader);
    let elections = [
        Vec::new(),
        vec![Step::Campaign(leader), Step::Settle],
        vec![Step::Elect { server: leader, by: Vec::new(), even_if_refused: false }, Step::Settle],
    ];
    let with = |election: Vec<Step>| Script {
        cluster: script.cluster.clone(),
        steps: [before, &election, &steps, &[Step::Recover]].concat(),
    };
    elections.into_iter().map(with).find(|longer| oracle.fails_as_written(longer))
}

/// The orders in the recovery phase of a script, of the kinds without which it does not fail.
fn needed_orders(script: &Script, oracle: &Oracle<'_, '_>) -> Vec<(NodeId, Control)> {
    let whole = recovery(script, Orders { changes: true, transfers: true }, oracle);
    let mut orders = whole.trace.iter().filter_map(order_in).collect::<Vec<_>>();
    let is_change = |(_, control): &(NodeId, Control)| matches!(control, Control::Change(_));
    let fails_with = |orders| oracle.accepts(&recovery(script, orders, oracle).verdict);
    if !orders.iter().all(is_change) && fails_with(Orders { changes: true, transfers: false }) {
        orders.retain(is_change);
    }
    if orders.iter().any(is_change) && fails_with(Orders { changes: false, transfers: true }) {
        orders.retain(|order| !is_change(order));
    }
    orders
}

/// The report of a script, with only the events of its recovery phase.
fn recovery(script: &Script, orders: Orders, oracle: &Oracle<'_, '_>) -> Report {
    let player = played(script, (oracle.subject)(), Keep { trace: true, ..Keep::default() });
    let events_before = player.cluster().trace().len();
    let options = run::recovery_options(player.cluster().options(), orders.changes, orders.transfers);
    let mut report = run::conclude(player, options, oracle.recovery_limit);
    report.trace.drain(..events_before);
    report
}

/// What a server was told to do in this event.
fn order_in(event: &Event) -> Option<(NodeId, Control)> {
    match &event.what {
        What::Done { action: Action::Order { server, control }, effect: Effect::Done } => {
            Some((*server, control.clone()))
        }
        _ => None,
    }
}
