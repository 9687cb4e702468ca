//! Converts steps into actions. Names such as `leader` are resolved during the conversion.

use wavetank_process::{
    ClientId, Control,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};

use super::{Failure, possible};
use crate::script::{Change, Scene, Server, Step, TransitionName};
use wavetank_engine::{
    cluster::{
        Packet,
        action::{Action, Impossible},
        position,
    },
    environment::{
        client::{KvWorkload, Workload},
        disk::{DiskFault, DiskOptions},
        network::InFlight,
        time::Span,
    },
};

impl Scene<'_> {
    pub(super) fn id(&self, server: Server) -> Result<NodeId, Failure> {
        Ok(self.cluster.servers()[self.find(server)?].id)
    }

    /// Returns the action for a step that consists of a single action.
    pub fn action(&self, step: &Step) -> Result<Action, Failure> {
        let id = |server: &Server| self.id(*server);
        let order = |server, control| Ok::<_, Failure>(Action::Order { server: id(server)?, control });
        let break_disk = |server, fault| Ok::<_, Failure>(Action::BreakDisk { server: id(server)?, fault });
        Ok(match step {
            Step::Campaign(server) => order(server, Control::Campaign)?,
            Step::Transfer { from, to } => order(from, Control::Transfer(id(to)?))?,
            Step::ForgetLeader(server) => order(server, Control::ForgetLeader)?,
            Step::Update { to, server, add, learn, remove } => {
                let mut changes = self.changes(add, learn, remove)?;
                changes.push(MemberChange::Update(id(server)?));
                order(to, Control::Change(ConfChange { changes, ..ConfChange::default() }))?
            }
            Step::Unreachable { to, server } => order(to, Control::Unreachable(id(server)?))?,
            Step::Change(Change { to, add, learn, remove, transition, .. }) => {
                let changes = self.changes(add, learn, remove)?;
                let transition = match transition {
                    TransitionName::Automatic => Transition::Automatic,
                    TransitionName::Implicit => Transition::JointImplicit,
                    TransitionName::Explicit => Transition::JointExplicit,
                };
                order(to, Control::Change(ConfChange { transition, changes, ..ConfChange::default() }))?
            }
            Step::Leave(server) => order(server, Control::Change(ConfChange::leave_joint()))?,
            Step::Snapshot(server) => order(server, Control::Snapshot)?,
            Step::Compact(server) => order(server, Control::Compact)?,
            Step::Cut { from, to } => Action::Cut { from: id(from)?, to: id(to)? },
            Step::Mend { from, to } => {
                let from = id(from)?;
                let to = id(to)?;
                possible(self.cluster.network().is_cut(from.into(), to.into()), "this link is not cut")?;
                Action::Mend { from, to }
            }
            Step::Heal => Action::MendAll,
            Step::Settle => Action::Settle,
            Step::SettleAmong(servers) => {
                Action::SettleAmong(servers.iter().map(id).collect::<Result<_, _>>()?)
            }
            Step::Crash(server) => Action::Crash(id(server)?),
            Step::Stop(server) => Action::Stop(id(server)?),
            Step::LosePower(server, fates) => {
                Action::LosePower { server: id(server)?, fate: Some(fates.clone()) }
            }
            Step::Terminate(server) => Action::Terminate(id(server)?),
            Step::Damage(server, damage) => Action::Damage { server: id(server)?, damage: damage.clone() },
            Step::Restart(server) => Action::Start(id(server)?),
            Step::ChangeVersion(server, version) => {
                Action::ChangeVersion { server: id(server)?, version: *version }
            }
            Step::Abandon(server) => Action::Abandon(id(server)?),
            Step::BackUp(server) => Action::BackUp(id(server)?),
            Step::Mistake(server, mistake) => {
                Action::Mistake { server: id(server)?, mistake: mistake.try_map(id)? }
            }
            Step::Correct(server) => Action::Correct(id(server)?),
            Step::Pause(server) => Action::Pause(id(server)?),
            Step::Preempt(server, place) => Action::Preempt { server: id(server)?, place: place.clone() },
            Step::Resume(server) => Action::Resume(id(server)?),
            Step::Stall(server, after) => Action::Stall { server: id(server)?, after: *after },
            Step::Complete(server, nth) => self.complete(id(server)?, nth.get())?,
            Step::Busy(server, ticks) => Action::Busy { server: id(server)?, ticks: *ticks },
            Step::Slow(server, latency) => {
                let present = self.cluster.disk_options(self.find(*server)?).clone();
                let options = DiskOptions { latency_min: *latency, latency_mean: *latency, ..present };
                Action::SetDisk { server: id(server)?, options }
            }
            Step::Skew { server, ppm, forward } => {
                let present = self.cluster.drift_ppm(self.find(*server)?);
                Action::Skew { server: id(server)?, forward: *forward, ppm: ppm.unwrap_or(present) }
            }
            Step::Fail(server, operation) => break_disk(server, DiskFault::Fail(*operation))?,
            Step::Fill(server) => break_disk(server, DiskFault::Full)?,
            Step::Tear(server, bytes) => break_disk(server, DiskFault::Tear { bytes: *bytes })?,
            Step::Rot(server, damage) => break_disk(server, DiskFault::Rot(*damage))?,
            Step::MendDisk(server) => Action::MendDisk(id(server)?),
            Step::Redeliver(messages) => {
                let last = self.matching(messages, self.cluster.messages().iter())?.pop();
                Action::Redeliver(
                    last.ok_or_else(|| Failure::Step("no such message was ever sent".to_owned()))?,
                )
            }
            Step::Ask { client, to, command } => {
                let command = self.cluster.recorder().parse(command).map_err(Failure::Step)?;
                Action::Ask { client: ClientId(client.0), command, to: id(to)? }
            }
            Step::Retry { client, to } => Action::Retry { client: ClientId(client.0), to: id(to)? },
            Step::Put(_) | Step::Get(_) | Step::Cas(_) | Step::Append(_) => {
                let Some((operation, Some(command))) = step.operation() else {
                    unreachable!("{step:?} did not pass the validation")
                };
                let client = ClientId(operation.client.0);
                Action::Ask { client, command: KvWorkload::encode(&command), to: id(&operation.to)? }
            }
            Step::Deliver(_)
            | Step::Drop(_)
            | Step::Duplicate(_)
            | Step::Hold(_)
            | Step::Release(_)
            | Step::Delay { .. }
            | Step::Partition(_)
            | Step::Wake(_)
            | Step::Choose(_)
            | Step::Together(_)
            | Step::RunFor(_)
            | Step::RunUntil { .. }
            | Step::RunUntilDisk { .. }
            | Step::Elect { .. }
            | Step::RunAmong { .. }
            | Step::Recover
            | Step::KeepDropping(_)
            | Step::KeepHolding(_)
            | Step::Lift(_)
            | Step::ResetCounts
            | Step::StartLoad { .. }
            | Step::StartOpenLoad { .. }
            | Step::StopLoad
            | Step::Expect(_)
            | Step::ExpectRule(..) => {
                unreachable!("{step:?} is not a single action: `Player::step` takes it")
            }
        })
    }

    /// The disk answers the nth open request of a server.
    fn complete(&self, server: NodeId, nth: usize) -> Result<Action, Failure> {
        let open = self.cluster.open_requests(server);
        let request = open.get(nth - 1).ok_or_else(|| {
            let requests = if open.len() == 1 { "request" } else { "requests" };
            Failure::Step(format!("the disk of {server} has {} open {requests}", open.len()))
        })?;
        Ok(Action::Answer { server, request: *request })
    }

    /// Moves a server's clock forward to its next timer; `None` if that timer is due now.
    pub(super) fn clock_to_timer(&self, server: Server) -> Result<Option<Action>, Failure> {
        let position = self.find(server)?;
        let forward = self.cluster.until_timer(position);
        let forward = forward
            .ok_or_else(|| Failure::Step("the server is not running or has no pending timer".to_owned()))?;
        if forward == Span::ZERO {
            return Ok(None);
        }
        Ok(Some(Action::Skew { server: self.id(server)?, forward, ppm: self.cluster.drift_ppm(position) }))
    }

    /// The changes that make these servers voters, learners and no members.
    fn changes(
        &self,
        add: &[Server],
        learn: &[Server],
        remove: &[Server],
    ) -> Result<Vec<MemberChange>, Failure> {
        let mut changes = Vec::new();
        for server in add {
            changes.push(MemberChange::AddVoter(self.id(*server)?));
        }
        for server in learn {
            changes.push(MemberChange::AddLearner(self.id(*server)?));
        }
        for server in remove {
            changes.push(MemberChange::Remove(self.id(*server)?));
        }
        Ok(changes)
    }

    /// The actions that cut all intact links between servers of different groups.
    pub(super) fn partition(&self, groups: &[Vec<Server>]) -> Result<Vec<Action>, Failure> {
        let mut group_of = vec![None; self.cluster.servers().len()];
        for (group, servers) in groups.iter().enumerate() {
            for server in servers {
                if group_of[self.find(*server)?].replace(group).is_some() {
                    return Err(Failure::Step(format!("{} is in two groups", self.id(*server)?)));
                }
            }
        }
        let links = self.cluster.ids().flat_map(|from| self.cluster.ids().map(move |to| (from, to)));
        let apart = links.filter(|(from, to)| group_of[position(*from)] != group_of[position(*to)]);
        let whole = apart.filter(|(from, to)| !self.cluster.network().is_cut((*from).into(), (*to).into()));
        let cuts = whole.map(|(from, to)| Action::Cut { from, to }).collect::<Vec<_>>();
        possible(!cuts.is_empty(), "this partition does not cut any link")?;
        Ok(cuts)
    }

    /// Why an action is impossible. If the servers send each other messages without end, it says
    /// which ones.
    pub(super) fn cannot(&self, impossible: &Impossible) -> Failure {
        match impossible {
            Impossible::NeverSettles(_) => {
                Failure::Endless(format!("{impossible}{}", self.cluster.endless_exchange()))
            }
            _ => Failure::Step(impossible.to_string()),
        }
    }

    /// These servers, or all if none is named.
    pub(super) fn named_or_all(&self, servers: &[Server]) -> Result<Vec<NodeId>, Failure> {
        match servers {
            [] => Ok(self.cluster.ids().collect()),
            servers => servers.iter().map(|server| self.id(*server)).collect(),
        }
    }

    /// The message for a step that no message matches. It lists those in the mailboxes.
    pub(super) fn none_fits(&self) -> String {
        match self.cluster.network().in_flight().map(name).collect::<Vec<_>>().join(", ") {
            none if none.is_empty() => "no such message: the mailboxes are empty".to_owned(),
            waiting => format!("no such message; in the mailboxes: {waiting}"),
        }
    }
}

/// The name of a message in mistakes.
pub(super) fn name(message: &InFlight<Packet>) -> String {
    format!("{} {} → {}", message.payload.kind(), message.from, message.to)
}
