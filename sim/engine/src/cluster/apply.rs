//! Executes actions. All faults and operator requests go through this module.

use std::rc::Rc;

use wavetank_process::{Control, Input, Role, branches, raft_core::NodeId};

use super::{Cluster, server::SimulatedServer, world::World};
use crate::{
    cluster::{
        action::{Action, Applied, Effect, Impossible, possible},
        event::What,
    },
    environment::disk::DiskOptions,
};

impl Cluster {
    /// Applies an action to the cluster.
    ///
    /// # Errors
    /// Returns an error if the action is not possible in the current state.
    pub fn apply(&mut self, action: Action) -> Applied {
        possible(self.world.violation.is_none(), Impossible::Over)?;
        self.dump_if_due();
        self.record_choices();
        match action {
            // These actions count as an event only if they reach a process or a client.
            Action::Deliver(message) => return self.deliver(message),
            Action::DeliverOld { from, to, event } => {
                let old = self.old_message(from, to, event).ok_or(Impossible::Gone)?;
                return self.deliver(old);
            }
            Action::Redeliver(message) => return self.redeliver(message),
            Action::Answer { server, request } => {
                self.server(server)?;
                return self.answer(server, request);
            }
            Action::Stall { server, .. } => self.let_disk_reorder(server)?,
            Action::Wake(server) => {
                self.server(server)?.0.must_run()?;
                self.wake(server);
                return Ok(Effect::Done);
            }
            Action::Settle => return self.settle(|_| true),
            Action::SettleAmong(servers) => return self.settle(|server| servers.contains(&server)),
            Action::Ask { client, command, to } => return self.ask(client, &command, to),
            Action::Retry { client, to } => return self.retry(client, to),
            Action::GiveUp(client) => return self.time_out_client(client),
            Action::Claim(demand) => {
                self.record(|| Action::Claim(demand));
                Rc::clone(&self.view).check_demand(demand, self);
                return Ok(Effect::Done);
            }
            _ => (),
        }
        if let Action::Start(server) = action {
            self.server(server)?;
            possible(self.view.may_run(server, &self.world), Impossible::NoMember)?;
        }
        let moment = self.view.moment(&|| action.clone(), self);
        let effect = self.change(&action)?;
        self.timeline.extend(moment);
        if action.is_recorded() {
            self.record(|| action.clone());
        }
        match action {
            // The first start of a server is not an event, and not in the trace.
            Action::Start(server) if self.server(server)?.0.is_new() => (),
            Action::SetDisk { .. } | Action::SetNetwork(_) | Action::AddClient(_) | Action::StopClients => (),
            Action::Drop(_)
            | Action::Duplicate(_)
            | Action::Hold(_)
            | Action::Release(_)
            | Action::Delay { .. } => {
                self.world.count_event();
            }
            _ => {
                self.world.count_event();
                self.world.note(None, || What::Done { action: action.clone(), effect: effect.clone() });
            }
        }
        self.follow(action, effect)
    }

    /// From now on, requests to this disk may be answered in any order.
    fn let_disk_reorder(&mut self, server: NodeId) -> Result<(), Impossible> {
        let (simulated, _) = self.server(server)?;
        simulated.must_run()?;
        let options = simulated.disk.options();
        if !options.reorder {
            let options = DiskOptions { reorder: true, ..options.clone() };
            self.apply(Action::SetDisk { server, options })?;
        }
        Ok(())
    }

    /// Carries out the part of an action that no process notices.
    fn change(&mut self, action: &Action) -> Applied {
        match *action {
            Action::Abandon(server) => self.abandon(server)?,
            Action::Damage { server, ref damage } => {
                let view = Rc::clone(&self.view);
                let (server, world) = self.server(server)?;
                view.damage(damage, server, world)?;
            }
            Action::KeepFault { server, fault } => self.keep_fault(server, fault)?,
            Action::Mistake { server, ref mistake } => self.make_mistake(server, mistake)?,
            Action::Order { server, ref control } => {
                self.server(server)?.0.must_run()?;
                let keeps_quorum =
                    !matches!(control, Control::Change(change) if self.loses_quorum_by(change));
                possible(keeps_quorum, Impossible::LeavesNoQuorum)?;
            }
            Action::Cut { from, to } => {
                self.find_both(from, to)?;
                possible(self.world.network.cut(from.into(), to.into()), Impossible::NoLinkToCut)?;
            }
            Action::Mend { from, to } => {
                self.find_both(from, to)?;
                self.world.network.heal(from.into(), to.into());
            }
            Action::MendAll => possible(self.world.network.heal_all(), Impossible::AllWhole)?,
            Action::SetNetwork(ref options) => self.set_network(options.clone()),
            Action::Drop(message) => self.drop_message(message)?,
            Action::Duplicate(message) => self.duplicate(message)?,
            Action::Hold(message) => self.hold(message)?,
            Action::Release(message) => self.release(message)?,
            Action::Delay { message, by } => self.delay(message, by)?,
            Action::AddClient(ref options) => self.add_client(options.clone()),
            Action::StopClients => self.clients.iter_mut().for_each(|port| port.client.stop()),
            Action::Start(server)
            | Action::ChangeVersion { server, .. }
            | Action::Crash(server)
            | Action::Stop(server)
            | Action::Terminate(server)
            | Action::LosePower { server, .. }
            | Action::BackUp(server)
            | Action::Correct(server)
            | Action::Pause(server)
            | Action::Preempt { server, .. }
            | Action::Resume(server)
            | Action::Skew { server, .. }
            | Action::SetDisk { server, .. }
            | Action::BreakDisk { server, .. }
            | Action::MendDisk(server)
            | Action::Stall { server, .. }
            | Action::Busy { server, .. } => {
                let (server, world) = self.server(server)?;
                return server.change(world, action);
            }
            Action::Deliver(_)
            | Action::DeliverOld { .. }
            | Action::Redeliver(_)
            | Action::Answer { .. }
            | Action::Wake(_)
            | Action::Settle
            | Action::SettleAmong(_)
            | Action::Ask { .. }
            | Action::Retry { .. }
            | Action::GiveUp(_)
            | Action::Claim(_) => unreachable!("`apply` carries out {action:?} at once"),
        }
        Ok(Effect::Done)
    }

    /// Carries out the part of an action that the process concerned notices.
    fn follow(&mut self, action: Action, effect: Effect) -> Applied {
        let Some(id) = action.servers().first().copied() else { return Ok(effect) };
        if let Action::Order { control: Control::Change(change), .. } = &action
            && let Some(retired) = self.retired_server_added_by(change)
        {
            return Ok(Effect::Refused(format!("{retired} was removed, and ids are never reused")));
        }
        if let Action::Order { control, .. } = &action
            && let Err(reason) = self.view.admit(control, &self.simulated[id], &mut self.world)
        {
            return Ok(Effect::Refused(self.spell(reason)));
        }
        let (server, world) = self.server(id)?;
        match action {
            Action::Start(_) => server.boot(world),
            Action::Crash(_) | Action::Stop(_) | Action::LosePower { .. } => server.announce_crash(world),
            Action::Preempt { .. } => server.pass_on_preemption(world),
            Action::Resume(_) => {
                server.catch_up(world);
                server.pass_on_preemption(world);
            }
            Action::Skew { .. } | Action::Terminate(_) => server.reschedule(world),
            Action::Order { control, .. } => {
                let accepted = branches::accepted(&control);
                let shown = world.observed[id].observation.filter(|shown| shown.role != Role::Leader);
                if let Some(asked) = shown.and_then(|shown| branches::asked(&control, shown.role)) {
                    *world.branches.entry(asked).or_default() += 1;
                }
                server.refusal = None;
                server.handle(world, Input::Control(control.clone()));
                if let Some(reason) = server.refusal.take() {
                    return Ok(Effect::Refused(reason));
                }
                *world.branches.entry(accepted).or_default() += 1;
                if let (Control::Transfer(_), Some(shown)) = (&control, shown) {
                    // The server may pass the request on to its leader.
                    for other in world.observed.iter_mut() {
                        other.told_to_transfer = other.told_to_transfer.max(Some(shown.term));
                    }
                }
                if let Control::Change(change) = &control {
                    self.retire_removed(change);
                }
            }
            _ => (),
        }
        Ok(effect)
    }

    /// A server, and the [`World`] that all servers share.
    pub(super) fn server(&mut self, id: NodeId) -> Result<(&mut SimulatedServer, &mut World), Impossible> {
        possible(self.simulated.of(id).is_some(), Impossible::NoSuch(id.into()))?;
        Ok((&mut *self.simulated[id], &mut self.world))
    }

    fn find_both(&mut self, from: NodeId, to: NodeId) -> Result<(), Impossible> {
        [from, to].into_iter().try_for_each(|server| self.server(server).map(drop))
    }
}
