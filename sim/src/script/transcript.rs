//! Writes a recording as a script that is played [by hand](ScenarioCluster::by_hand).
//!
//! Each entry becomes the step that names it in the script's own cluster, and is taken there at once. So
//! the script goes exactly as the run did.

use std::{collections::BTreeSet, convert::Infallible, num::NonZeroUsize};

use bytes::Bytes;
use wavetank_process::{
    ClientId, Control, LocalTime,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};

use super::{
    Change, ClientName, ClientOperation, EndpointName, Kind, Messages, Player, ScenarioCluster, Script,
    Server, Step, TransitionName,
};
use crate::{
    action::Action,
    client::Recorder,
    clock::Clock,
    cluster::{ClusterOptions, Entry, Keep, Packet, Subject, position},
    disk::{DiskFault, Fate, Fates},
    kv::Command,
    network::{Endpoint, InFlight, MessageId},
    time::Span,
};

/// The script for a recording. With `equal_clocks`, all clocks advance together and do not drift, so the
/// script may go another way than the run.
pub(crate) fn transcript(
    options: &ClusterOptions,
    done: &[Entry],
    subject: Subject<'_>,
    equal_clocks: bool,
) -> Script {
    let begins = |entry: &&Entry| matches!(entry.action, Action::Start(_) | Action::AddClient(_));
    let (beginning, rest) = done.split_at(done.iter().take_while(begins).count());
    let start = |server| beginning.iter().find(|entry| entry.action == Action::Start(server));
    let servers = (1..=options.servers()).filter_map(NodeId::new);
    let usual = servers.clone().find_map(start);
    let starts = servers.clone().filter_map(|server| start(server).or(usual));
    let by_hand = Some(starts.flat_map(|entry| entry.choices.clone()).collect());
    let clients = done.iter().filter(|entry| matches!(entry.action, Action::AddClient(_))).count() as u64;
    let cluster = ScenarioCluster { clients, by_hand, ..ScenarioCluster::of(options) };
    let player = Player::new(&cluster, &[], subject, Keep::default());
    let mut transcript = Transcript { player, steps: Vec::new() };
    // At the beginning of a script all servers are up. In a run, some may start later, or never.
    for server in servers.clone().filter(|server| start(*server).is_none()) {
        transcript.take(Step::Crash(named(server)));
    }
    let mut clocks = vec![0; servers.count()];
    for (place, entry) in (1..).zip(rest) {
        transcript.player.cluster.renumber(entry.event);
        if let Some(server) = entry.action.servers().first().copied()
            && let Some(clock) = clocks.get_mut(position(server))
        {
            *clock += entry.clock;
            if let Action::Skew { forward, .. } = entry.action {
                *clock += forward.as_nanos();
            }
            let drift = options.drift_ppm.get(position(server)).filter(|_| equal_clocks);
            let shown = drift.map_or(*clock, |ppm| Clock::drifting(*ppm).when(LocalTime(*clock)).0);
            transcript.move_clock(server, Span::from_nanos(shown), &entry.action, equal_clocks);
        }
        // Only the end of a script can be a recovery.
        let is_taken = |step: &Step| *step != Step::Recover || place == rest.len();
        let Some(step) = transcript.step(&entry.action).filter(is_taken) else { continue };
        if !entry.choices.is_empty() {
            transcript.take(Step::Choose(entry.choices.clone()));
        }
        transcript.take(step);
    }
    Script { cluster, steps: transcript.steps }
}

/// A script while it is written.
struct Transcript {
    player: Player,
    steps: Vec<Step>,
}

impl Transcript {
    /// Takes a step, and adds it to the script if it was possible.
    fn take(&mut self, step: Step) {
        let is_over = self.player.cluster.violation().is_some();
        if !is_over && (self.player.take(&step).is_ok() || self.player.cluster.violation().is_some()) {
            self.steps.push(step);
        }
    }

    /// Moves the clock of a server, or all clocks, to what it showed at this action of the run.
    fn move_clock(&mut self, server: NodeId, shown: Span, action: &Action, equal_clocks: bool) {
        let forward = shown.saturating_sub(self.player.cluster.last_clock(server));
        // Before a timer fires, the clock moves by itself.
        let timer = self.player.cluster.until_timer(position(server));
        let by_itself = timer.filter(|_| matches!(action, Action::Wake(_))).unwrap_or_default();
        if equal_clocks && Span::ZERO < by_itself.max(forward) {
            self.take(Step::RunFor(by_itself.max(forward)));
        } else if by_itself < forward {
            self.take(Step::Skew { server: named(server), ppm: None, forward });
        }
    }

    /// The step for an action; `None` if a script needs no step for it.
    fn step(&self, action: &Action) -> Option<Step> {
        let cluster = &self.player.cluster;
        Some(match *action {
            Action::Deliver(id) => self.deliver(id)?,
            Action::DeliverOld { from, to, event } => {
                let on_link =
                    cluster.messages().iter().filter(|old| (old.from, old.to) == (from.into(), to.into()));
                self.deliver(on_link.map(|old| old.id).rfind(|id| id.event <= event)?)?
            }
            Action::Answer { server, request } if position(server) < cluster.servers().len() => {
                let place = cluster.open_requests(server).iter().position(|open| *open == request)?;
                Step::Complete(named(server), NonZeroUsize::new(place + 1)?)
            }
            Action::Drop(id) => Step::Drop(self.waiting(id)?),
            Action::Duplicate(id) => Step::Duplicate(self.waiting(id)?),
            Action::Hold(id) => Step::Hold(self.waiting(id)?),
            Action::Release(id) => Step::Release(self.waiting(id)?),
            Action::Cut { from, to } => Step::Cut { from: named(from), to: named(to) },
            Action::Mend { from, to } => Step::Mend { from: named(from), to: named(to) },
            Action::MendAll => Step::Heal,
            Action::Settle => Step::Settle,
            Action::SettleAmong(ref servers) => {
                Step::SettleAmong(servers.iter().map(|server| named(*server)).collect())
            }
            Action::Wake(server) => Step::Wake(named(server)),
            // All servers are up when a script begins, so this is a restart.
            Action::Start(server) => Step::Restart(named(server)),
            Action::ChangeVersion { server, version } => Step::ChangeVersion(named(server), version),
            Action::Crash(server) => Step::Crash(named(server)),
            Action::Stop(server) => Step::Stop(named(server)),
            Action::LosePower { server, ref fate } => {
                Step::LosePower(named(server), fate.clone().or_else(|| Fates::new(vec![Fate::Chosen]))?)
            }
            Action::Busy { server, ticks } => Step::Busy(named(server), ticks),
            Action::Abandon(server) => Step::Abandon(named(server)),
            Action::BackUp(server) => Step::BackUp(named(server)),
            Action::Mistake { server, ref mistake } => {
                let Ok(mistake) = mistake.try_map(|server| Ok::<_, Infallible>(named(*server)));
                Step::Mistake(named(server), mistake)
            }
            Action::Correct(server) => Step::Correct(named(server)),
            Action::Pause(server) => Step::Pause(named(server)),
            Action::Resume(server) => Step::Resume(named(server)),
            Action::Order { server, ref control } => order(server, control)?,
            Action::Ask { client, ref command, to } => ask(cluster.recorder(), client, command, to)?,
            Action::Retry { client, to } => Step::Retry { client: ClientName(client.0), to: named(to) },
            Action::BreakDisk { server, fault } => match (named(server), fault) {
                (server, DiskFault::Fail(operation)) => Step::Fail(server, operation),
                (server, DiskFault::Full) => Step::Fill(server),
                (server, DiskFault::Tear { bytes }) => Step::Tear(server, bytes),
                (server, DiskFault::Rot(damage)) => Step::Rot(server, damage),
            },
            Action::MendDisk(server) => Step::MendDisk(named(server)),
            Action::StopClients => Step::Recover,
            _ => return None,
        })
    }

    /// The name of a message that is in flight.
    fn waiting(&self, id: MessageId) -> Option<Messages> {
        let network = self.player.cluster.network();
        Some(name_among(network.in_flight(), network.message(id)?))
    }

    /// The step that delivers a message, for the first time or again.
    fn deliver(&self, id: MessageId) -> Option<Step> {
        let old = self.player.cluster.messages();
        let again = || Some(name_among(old.iter(), old.iter().rfind(|old| old.id == id.original())?));
        self.waiting(id).map(Step::Deliver).or_else(|| again().map(Step::Redeliver))
    }
}

/// Names one of these messages, counted from the last one. So the name stays right if earlier steps are
/// left out.
fn name_among<'m>(
    all: impl Iterator<Item = &'m InFlight<Packet>>,
    InFlight { id, from, to, payload, .. }: &InFlight<Packet>,
) -> Messages {
    let on_link = all.skip_while(|it| it.id != *id).filter(|it| (it.from, it.to) == (*from, *to));
    let nth_last = NonZeroUsize::new(on_link.filter(|it| it.payload.kind() == payload.kind()).count());
    let [from, to] = [*from, *to].map(|end| match end {
        Endpoint::Server(server) => Some(EndpointName::Server(named(server))),
        Endpoint::Client(client) => Some(EndpointName::Client(ClientName(client.0))),
    });
    Messages { kind: Some(Kind(payload.kind().to_owned())), from, to, nth: None, nth_last }
}

fn named(server: NodeId) -> Server {
    Server::Number(server.number())
}

/// The step for an order of an operator.
pub(crate) fn order(server: NodeId, control: &Control) -> Option<Step> {
    let server = named(server);
    Some(match control {
        Control::Campaign => Step::Campaign(server),
        Control::Transfer(to) => Step::Transfer { from: server, to: named(*to) },
        Control::ForgetLeader => Step::ForgetLeader(server),
        Control::Unreachable(peer) => Step::Unreachable { to: server, server: named(*peer) },
        Control::Change(change) if *change == ConfChange::leave_joint() => Step::Leave(server),
        Control::Change(change) => {
            let (mut lists, mut seen) = ([const { Vec::new() }; 4], BTreeSet::new());
            // A step names each server once. The last change counts.
            for change in change.changes.iter().rev() {
                let (list, server) = match *change {
                    MemberChange::AddVoter(server) => (0, server),
                    MemberChange::AddLearner(server) => (1, server),
                    MemberChange::Remove(server) => (2, server),
                    MemberChange::Update(server) => (3, server),
                };
                if seen.insert(server) {
                    lists[list].insert(0, named(server));
                }
            }
            let [add, learn, remove, mut update] = lists;
            // An update changes no members, so it matters less than a transition, which `update` lacks.
            if let Some(updated) = update.pop().filter(|_| change.transition != Transition::JointExplicit) {
                return Some(Step::Update { to: server, server: updated, add, learn, remove });
            }
            if add.is_empty() && learn.is_empty() && remove.is_empty() {
                return None;
            }
            // Several changes of one server need a joint configuration, although only one is named.
            let is_repeated = 1 < change.changes.len() && seen.len() == 1;
            let transition = match change.transition {
                Transition::Automatic if is_repeated => TransitionName::Implicit,
                Transition::Automatic => TransitionName::Automatic,
                Transition::JointImplicit => TransitionName::Implicit,
                Transition::JointExplicit => TransitionName::Explicit,
            };
            Step::Change(Change { to: server, add, learn, remove, transition, even_if_refused: false })
        }
        Control::Snapshot => Step::Snapshot(server),
        Control::Compact => Step::Compact(server),
    })
}

/// The step for a client's operation: one of the key-value store if possible, otherwise `ask` with
/// the text of its workload.
fn ask(recorder: &dyn Recorder, client: ClientId, bytes: &Bytes, to: NodeId) -> Option<Step> {
    let (client, to) = (ClientName(client.0), named(to));
    let operation = |key, expected, value| ClientOperation { client, to, key, expected, value };
    Some(match recorder.command(bytes) {
        Some(Command::Get { key }) => Step::Get(operation(key, None, None)),
        Some(Command::Put { key, value }) => Step::Put(operation(key, None, Some(value))),
        Some(Command::Append { key, value }) => Step::Append(operation(key, None, Some(value))),
        Some(Command::Cas { key, expected, value }) => Step::Cas(operation(key, expected, Some(value))),
        _ => {
            let words = recorder.request(bytes).ok()?;
            let understood = recorder.parse(&words).is_ok_and(|parsed| parsed == bytes);
            let digits = || bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            Step::Ask { client, to, command: if understood { words } else { digits() } }
        }
    })
}

#[cfg(test)]
mod tests;
