//! Converts actions to the steps of a script, for Rafts and for services.

use std::{collections::BTreeSet, convert::Infallible, num::NonZeroUsize};

use bytes::Bytes;
use wavetank_engine::{
    cluster::{
        Cluster, Packet,
        action::{Action, WrongStart},
        position,
    },
    environment::{
        client::Recorder,
        disk::{DiskFault, Fate},
        kv::Command,
        network::{InFlight, MessageId},
    },
};
use wavetank_process::{
    ClientId, Control,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};
use wavetank_runs::script::{
    Change, ClientName, ClientOperation, EndpointName, Kind, Messages, Server, Step, TransitionName,
};

/// The step that applies an action to this cluster; `None` if a script needs no step for it.
///
/// There is no wildcard arm, because a failure that needs an action without a step cannot be shrunk.
pub(super) fn step_for(action: &Action, cluster: &Cluster) -> Option<Step> {
    Some(match *action {
        Action::Deliver(id) => deliver(cluster, id)?,
        Action::DeliverOld { from, to, event } => {
            let on_link =
                cluster.messages().iter().filter(|old| (old.from, old.to) == (from.into(), to.into()));
            deliver(cluster, on_link.map(|old| old.id).rfind(|id| id.event <= event)?)?
        }
        Action::Answer { server, request } => {
            // A file may name a server that the cluster does not have.
            cluster.servers().get(position(server))?;
            let place = cluster.open_requests(server).iter().position(|open| *open == request)?;
            Step::Complete(server.into(), NonZeroUsize::new(place + 1)?)
        }
        Action::Drop(id) => Step::Drop(waiting(cluster, id)?),
        Action::Duplicate(id) => Step::Duplicate(waiting(cluster, id)?),
        Action::Hold(id) => Step::Hold(waiting(cluster, id)?),
        Action::Release(id) => Step::Release(waiting(cluster, id)?),
        Action::Cut { from, to } => Step::Cut { from: from.into(), to: to.into() },
        Action::Mend { from, to } => Step::Mend { from: from.into(), to: to.into() },
        Action::MendAll => Step::Heal,
        Action::Settle => Step::Settle,
        Action::SettleAmong(ref servers) => {
            Step::SettleAmong(servers.iter().map(|server| Server::from(*server)).collect())
        }
        Action::Wake(server) => Step::Wake(server.into()),
        // All servers are up when a script begins, so this is a restart.
        Action::Start(server) => Step::Restart(server.into()),
        Action::ChangeVersion { server, version } => Step::ChangeVersion(server.into(), version),
        Action::Crash(server) => Step::Crash(server.into()),
        Action::Stop(server) => Step::Stop(server.into()),
        Action::LosePower { server, ref fate } => {
            Step::LosePower(server.into(), fate.clone().unwrap_or(Fate::Chosen.into()))
        }
        Action::Busy { server, ticks } => Step::Busy(server.into(), ticks),
        Action::Abandon(server) => Step::Abandon(server.into()),
        Action::Terminate(server) => Step::Terminate(server.into()),
        Action::Damage { server, ref damage } => Step::Damage(server.into(), damage.clone()),
        Action::BackUp(server) => Step::BackUp(server.into()),
        Action::Mistake { server, ref mistake } => {
            let Ok(mistake) = mistake.try_map(|server| Ok::<_, Infallible>(Server::from(*server)));
            Step::Mistake(server.into(), mistake)
        }
        Action::Wipe(server) => Step::Mistake(server.into(), WrongStart::EmptyDisk),
        Action::Correct(server) => Step::Correct(server.into()),
        Action::Pause(server) => Step::Pause(server.into()),
        Action::Preempt { server, ref place } => Step::Preempt(server.into(), place.clone()),
        Action::Resume(server) => Step::Resume(server.into()),
        Action::Order { server, ref control } => order(server, control)?,
        Action::Ask { client, ref command, to } => ask(cluster.recorder(), client, command, to)?,
        Action::Retry { client, to } => Step::Retry { client: ClientName(client.0), to: to.into() },
        Action::BreakDisk { server, fault } => match (server.into(), fault) {
            (server, DiskFault::Fail(operation)) => Step::Fail(server, operation),
            (server, DiskFault::Full) => Step::Fill(server),
            (server, DiskFault::Tear { bytes }) => Step::Tear(server, bytes),
            (server, DiskFault::Rot(damage)) => Step::Rot(server, damage),
        },
        Action::MendDisk(server) => Step::MendDisk(server.into()),
        Action::StopClients => Step::Recover,
        Action::SetDisk { server, ref options } => Step::Slow(server.into(), options.latency_mean),
        Action::Stall { server, after } => Step::Stall(server.into(), after),
        Action::Skew { server, forward, ppm } => {
            Step::Skew { server: server.into(), ppm: Some(ppm), forward }
        }
        // These only decide when messages arrive. A transcript shows that by the order of its steps, and
        // no fault of a service may use them.
        Action::SetNetwork(_) | Action::Delay { .. } => return None,
        // A recording has the delivery itself.
        Action::Redeliver(_) => return None,
        // The clients of a script are there from its beginning, and give up when they ask again.
        Action::AddClient(_) | Action::GiveUp(_) => return None,
        // `recover` does these.
        Action::KeepFault { .. } | Action::Claim(_) => return None,
    })
}

/// The name of a message that is in flight.
fn waiting(cluster: &Cluster, id: MessageId) -> Option<Messages> {
    let network = cluster.network();
    Some(name_among(network.in_flight(), network.message(id)?))
}

/// The step that delivers a message, for the first time or again.
fn deliver(cluster: &Cluster, id: MessageId) -> Option<Step> {
    if let Some(waiting) = waiting(cluster, id) {
        return Some(Step::Deliver(waiting));
    }
    let sent = cluster.messages();
    let old = sent.iter().rfind(|old| old.id == id.original())?;
    Some(Step::Redeliver(name_among(sent.iter(), old)))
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
            Step::Ask { client, to, command: if understood { words } else { hex::encode(bytes) } }
        }
    })
}
