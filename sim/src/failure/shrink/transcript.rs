//! Converts a recording to a script that uses [manual scheduling](ScenarioCluster::by_hand).
//!
//! Each entry is translated to the equivalent step for the script's own cluster, and that step is
//! executed immediately. This ensures that the script reproduces the run exactly.

use std::{collections::BTreeSet, convert::Infallible, num::NonZeroUsize};

use bytes::Bytes;
use wavetank_engine::{
    cluster::{ClusterOptions, Entry, Keep, Packet, Subject, action::Action, position},
    environment::{
        client::Recorder,
        clock::Clock,
        disk::{DiskFault, Fate, Fates},
        kv::Command,
        network::{InFlight, MessageId},
        time::Span,
    },
    script::{
        Change, ClientName, ClientOperation, EndpointName, Kind, Messages, Player, ScenarioCluster, Script,
        Server, Step, TransitionName,
    },
};
use wavetank_process::{
    ClientId, Control, LocalTime,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};

/// The script for a recording. With `equal_clocks`, all clocks advance together and do not drift, so the
/// script may go another way than the run.
pub(super) fn transcript(
    options: &ClusterOptions,
    recording: &[Entry],
    subject: Subject<'_>,
    equal_clocks: bool,
) -> Script {
    // A recording begins with the servers that start at once, and with the clients.
    let begins = |input: &&Entry| matches!(input.action, Action::Start(_) | Action::AddClient(_));
    let (beginning, inputs) = recording.split_at(recording.iter().take_while(begins).count());
    let servers = (1..=options.servers()).filter_map(NodeId::new).collect::<Vec<_>>();
    let clients = recording.iter().filter(|input| matches!(input.action, Action::AddClient(_))).count();
    let cluster = ScenarioCluster {
        clients: clients as u64,
        by_hand: Some(first_choices(&servers, beginning)),
        ..ScenarioCluster::of(options)
    };
    let mut transcript = Transcript {
        player: Player::new(&cluster, &[], subject, Keep::default()),
        steps: Vec::new(),
        options,
        clocks: vec![0; servers.len()],
        equal_clocks,
    };
    // At the beginning of a script all servers are up. In a run, some may start later, or never.
    for server in servers {
        if start_of(server, beginning).is_none() {
            transcript.take(Step::Crash(Server::from(server)));
        }
    }
    for (place, input) in inputs.iter().enumerate() {
        transcript.write(input, place + 1 == inputs.len());
    }
    Script { cluster, steps: transcript.steps }
}

fn start_of(server: NodeId, beginning: &[Entry]) -> Option<&Entry> {
    beginning.iter().find(|input| input.action == Action::Start(server))
}

/// The random choices with which all servers start. One that starts later in the run still draws in the
/// script, so it gets the choices of another one.
fn first_choices(servers: &[NodeId], beginning: &[Entry]) -> Vec<u64> {
    let any_start = servers.iter().find_map(|server| start_of(*server, beginning));
    let starts = servers.iter().filter_map(|server| start_of(*server, beginning).or(any_start));
    starts.flat_map(|start| start.choices.clone()).collect()
}

/// A script while it is written.
struct Transcript<'o> {
    player: Player,
    steps: Vec<Step>,
    options: &'o ClusterOptions,
    /// What the clock of each server showed in the run, in nanoseconds.
    clocks: Vec<u64>,
    equal_clocks: bool,
}

impl Transcript<'_> {
    /// Adds the steps for one input of the run.
    fn write(&mut self, input: &Entry, is_last: bool) {
        self.player.renumber(input.event);
        if let Some(&server) = input.action.servers().first()
            && let Some(shown) = self.clock_at(server, input)
        {
            self.move_clock(server, shown, &input.action);
        }
        let Some(step) = self.step(&input.action) else { return };
        // Only the end of a script can be a recovery.
        if step == Step::Recover && !is_last {
            return;
        }
        if !input.choices.is_empty() {
            self.take(Step::Choose(input.choices.clone()));
        }
        self.take(step);
    }

    /// What the clock of a server has to show at this input.
    fn clock_at(&mut self, server: NodeId, input: &Entry) -> Option<Span> {
        let clock = self.clocks.get_mut(position(server))?;
        *clock += input.clock;
        if let Action::Skew { forward, .. } = input.action {
            *clock += forward.as_nanos();
        }
        let shown = match self.options.drift_ppm.get(position(server)) {
            // Equal clocks show the virtual time at which the drifting clock showed this.
            Some(ppm) if self.equal_clocks => Clock::drifting(*ppm).when(LocalTime(*clock)).0,
            Some(_) | None => *clock,
        };
        Some(Span::from_nanos(shown))
    }

    /// Takes a step, and adds it to the script if it was possible.
    fn take(&mut self, step: Step) {
        if self.player.cluster().violation().is_some() {
            return;
        }
        // A step that finds the violation ends early, and has still been taken.
        if self.player.take(&step).is_ok() || self.player.cluster().violation().is_some() {
            self.steps.push(step);
        }
    }

    /// Moves the clock of a server, or all clocks, to what it showed at this action of the run.
    fn move_clock(&mut self, server: NodeId, shown: Span, action: &Action) {
        let forward = shown.saturating_sub(self.player.cluster().last_clock(server));
        // Before a timer fires, the clock moves by itself.
        let by_itself = match action {
            Action::Wake(_) => self.player.cluster().until_timer(position(server)).unwrap_or_default(),
            _ => Span::ZERO,
        };
        let passed = by_itself.max(forward);
        if self.equal_clocks && Span::ZERO < passed {
            self.take(Step::RunFor(passed));
        } else if by_itself < forward {
            self.take(Step::Skew { server: Server::from(server), ppm: None, forward });
        }
    }

    /// The step for an action; `None` if a script needs no step for it.
    fn step(&self, action: &Action) -> Option<Step> {
        let cluster = self.player.cluster();
        Some(match *action {
            Action::Deliver(id) => self.deliver(id)?,
            Action::DeliverOld { from, to, event } => {
                let on_link =
                    cluster.messages().iter().filter(|old| (old.from, old.to) == (from.into(), to.into()));
                self.deliver(on_link.map(|old| old.id).rfind(|id| id.event <= event)?)?
            }
            Action::Answer { server, request } => {
                // A file may name a server that the cluster does not have.
                cluster.servers().get(position(server))?;
                let place = cluster.open_requests(server).iter().position(|open| *open == request)?;
                Step::Complete(Server::from(server), NonZeroUsize::new(place + 1)?)
            }
            Action::Drop(id) => Step::Drop(self.waiting(id)?),
            Action::Duplicate(id) => Step::Duplicate(self.waiting(id)?),
            Action::Hold(id) => Step::Hold(self.waiting(id)?),
            Action::Release(id) => Step::Release(self.waiting(id)?),
            Action::Cut { from, to } => Step::Cut { from: Server::from(from), to: Server::from(to) },
            Action::Mend { from, to } => Step::Mend { from: Server::from(from), to: Server::from(to) },
            Action::MendAll => Step::Heal,
            Action::Settle => Step::Settle,
            Action::SettleAmong(ref servers) => {
                Step::SettleAmong(servers.iter().map(|server| Server::from(*server)).collect())
            }
            Action::Wake(server) => Step::Wake(Server::from(server)),
            // All servers are up when a script begins, so this is a restart.
            Action::Start(server) => Step::Restart(Server::from(server)),
            Action::ChangeVersion { server, version } => Step::ChangeVersion(Server::from(server), version),
            Action::Crash(server) => Step::Crash(Server::from(server)),
            Action::Stop(server) => Step::Stop(Server::from(server)),
            Action::LosePower { server, ref fate } => Step::LosePower(
                Server::from(server),
                fate.clone().or_else(|| Fates::new(vec![Fate::Chosen]))?,
            ),
            Action::Busy { server, ticks } => Step::Busy(Server::from(server), ticks),
            Action::Abandon(server) => Step::Abandon(Server::from(server)),
            Action::Terminate(server) => Step::Terminate(Server::from(server)),
            Action::Damage { server, ref damage } => Step::Damage(Server::from(server), damage.clone()),
            Action::BackUp(server) => Step::BackUp(Server::from(server)),
            Action::Mistake { server, ref mistake } => {
                let Ok(mistake) = mistake.try_map(|server| Ok::<_, Infallible>(Server::from(*server)));
                Step::Mistake(Server::from(server), mistake)
            }
            Action::Correct(server) => Step::Correct(Server::from(server)),
            Action::Pause(server) => Step::Pause(Server::from(server)),
            Action::Preempt { server, ref place } => Step::Preempt(Server::from(server), place.clone()),
            Action::Resume(server) => Step::Resume(Server::from(server)),
            Action::Order { server, ref control } => order(server, control)?,
            Action::Ask { client, ref command, to } => ask(cluster.recorder(), client, command, to)?,
            Action::Retry { client, to } => {
                Step::Retry { client: ClientName(client.0), to: Server::from(to) }
            }
            Action::BreakDisk { server, fault } => match (Server::from(server), fault) {
                (server, DiskFault::Fail(operation)) => Step::Fail(server, operation),
                (server, DiskFault::Full) => Step::Fill(server),
                (server, DiskFault::Tear { bytes }) => Step::Tear(server, bytes),
                (server, DiskFault::Rot(damage)) => Step::Rot(server, damage),
            },
            Action::MendDisk(server) => Step::MendDisk(Server::from(server)),
            Action::StopClients => Step::Recover,
            // These only decide when inputs arrive. The order of the steps and the clocks show that.
            Action::Skew { .. }
            | Action::Stall { .. }
            | Action::SetDisk { .. }
            | Action::SetNetwork(_)
            | Action::Delay { .. } => return None,
            // A recording has the delivery itself.
            Action::Redeliver(_) => return None,
            // The clients of a script are there from its beginning, and give up when they ask again.
            Action::AddClient(_) | Action::GiveUp(_) => return None,
            // `recover` does these.
            Action::KeepFault { .. } | Action::Claim(_) => return None,
        })
    }

    /// The name of a message that is in flight.
    fn waiting(&self, id: MessageId) -> Option<Messages> {
        let network = self.player.cluster().network();
        Some(name_among(network.in_flight(), network.message(id)?))
    }

    /// The step that delivers a message, for the first time or again.
    fn deliver(&self, id: MessageId) -> Option<Step> {
        if let Some(waiting) = self.waiting(id) {
            return Some(Step::Deliver(waiting));
        }
        let sent = self.player.cluster().messages();
        let old = sent.iter().rfind(|old| old.id == id.original())?;
        Some(Step::Redeliver(name_among(sent.iter(), old)))
    }
}

/// Names one of these messages, counted from the last one. So the name stays right if earlier steps are
/// left out.
pub(super) fn name_among<'m>(
    all: impl Iterator<Item = &'m InFlight<Packet>>,
    InFlight { id, from, to, payload, .. }: &InFlight<Packet>,
) -> Messages {
    let from_this_one = all.skip_while(|other| other.id != *id);
    let on_link = from_this_one.filter(|other| other.from == *from && other.to == *to);
    let alike = on_link.filter(|other| other.payload.kind() == payload.kind());
    Messages {
        kind: Some(Kind(payload.kind().to_owned())),
        from: Some(EndpointName::of(*from)),
        to: Some(EndpointName::of(*to)),
        nth: None,
        nth_last: NonZeroUsize::new(alike.count()),
    }
}

/// The step for an order of an operator.
pub(super) fn order(server: NodeId, control: &Control) -> Option<Step> {
    let server = Server::from(server);
    Some(match control {
        Control::Campaign => Step::Campaign(server),
        Control::Transfer(to) => Step::Transfer { from: server, to: Server::from(*to) },
        Control::ForgetLeader => Step::ForgetLeader(server),
        Control::Unreachable(peer) => Step::Unreachable { to: server, server: Server::from(*peer) },
        Control::Change(change) if *change == ConfChange::leave_joint() => Step::Leave(server),
        Control::Change(change) => membership_change(server, change)?,
        Control::Snapshot => Step::Snapshot(server),
        Control::Compact => Step::Compact(server),
    })
}

/// The step that asks a server for a membership change.
fn membership_change(to: Server, ConfChange { changes, transition, .. }: &ConfChange) -> Option<Step> {
    let mut add = Vec::new();
    let mut learn = Vec::new();
    let mut remove = Vec::new();
    let mut update = Vec::new();
    // A step names each server once. The last change counts.
    let mut seen = BTreeSet::new();
    for change in changes.iter().rev() {
        let (list, server) = match *change {
            MemberChange::AddVoter(server) => (&mut add, server),
            MemberChange::AddLearner(server) => (&mut learn, server),
            MemberChange::Remove(server) => (&mut remove, server),
            MemberChange::Update(server) => (&mut update, server),
        };
        if seen.insert(server) {
            list.insert(0, Server::from(server));
        }
    }
    // An update changes no members, so it matters less than a transition, which `update` lacks.
    if let Some(server) = update.pop()
        && *transition != Transition::JointExplicit
    {
        return Some(Step::Update { to, server, add, learn, remove });
    }
    if add.is_empty() && learn.is_empty() && remove.is_empty() {
        return None;
    }
    // Several changes of one server need a joint configuration, although only one is named.
    let is_repeated = 1 < changes.len() && seen.len() == 1;
    let transition = match transition {
        Transition::Automatic if is_repeated => TransitionName::Implicit,
        Transition::Automatic => TransitionName::Automatic,
        Transition::JointImplicit => TransitionName::Implicit,
        Transition::JointExplicit => TransitionName::Explicit,
    };
    Some(Step::Change(Change { to, add, learn, remove, transition, even_if_refused: false }))
}

/// The step for a client's operation: one of the key-value store if possible, otherwise `ask` with
/// the text of its workload.
pub(super) fn ask(recorder: &dyn Recorder, client: ClientId, bytes: &Bytes, to: NodeId) -> Option<Step> {
    let client = ClientName(client.0);
    let to = Server::from(to);
    let operation = |key, expected, value| ClientOperation { client, to, key, expected, value };
    Some(match recorder.command(bytes) {
        Some(Command::Get { key }) => Step::Get(operation(key, None, None)),
        Some(Command::Put { key, value }) => Step::Put(operation(key, None, Some(value))),
        Some(Command::Append { key, value }) => Step::Append(operation(key, None, Some(value))),
        Some(Command::Cas { key, expected, value }) => Step::Cas(operation(key, expected, Some(value))),
        _ => {
            let words = recorder.request(bytes).ok()?;
            // If the workload cannot read its own words, the step has the bytes as hexadecimal digits.
            let understood = recorder.parse(&words).is_ok_and(|parsed| parsed == bytes);
            let digits = || bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            Step::Ask { client, to, command: if understood { words } else { digits() } }
        }
    })
}

#[cfg(test)]
mod tests;
