//! Executes actions. All faults and operator requests go through this module.

use std::rc::Rc;

use wavetank_process::{Control, Refusal, Role, branches, raft_core::NodeId};

use super::{Cluster, backdrop::Detail, server::SimulatedServer, statistics::InputKind, world::World};
use crate::checking::facts::InternalFact;
use crate::{
    cluster::{
        action::{Action, Applied, Effect, Impossible, WrongStart, possible},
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
        possible(!self.world.is_over(), Impossible::Over)?;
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
                self.server_mut(server)?;
                return self.answer(server, request);
            }
            Action::Stall { server, .. } => self.let_disk_reorder(server)?,
            Action::Wake(server) => {
                self.server_mut(server)?.0.must_run()?;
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
                Rc::clone(&self.world.view).check_demand(demand, self);
                return Ok(Effect::Done);
            }
            _ => (),
        }
        if let Action::Start(server) = action {
            self.server_mut(server)?;
            possible(self.world.view.may_run(server, &self.world), Impossible::NoMember)?;
        }
        let moment = self.world.view.moment(&|| action.clone(), self);
        let effect = self.change(&action)?;
        self.world.journal.extend_timeline(moment);
        if action.is_recorded() {
            self.record(|| action.clone());
        }
        match action {
            // The first start of a server is not an event, and not in the trace.
            Action::Start(server) if self.simulated[server].software.starts() == 0 => (),
            Action::SetDisk { .. } | Action::SetNetwork(_) | Action::AddClient(_) | Action::StopClients => (),
            Action::Drop(_)
            | Action::Duplicate(_)
            | Action::Hold(_)
            | Action::Release(_)
            | Action::Delay { .. } => {
                self.world.journal.count_event();
            }
            _ => {
                self.world.journal.count_event();
                self.world.note(None, || What::Done { action: action.clone(), effect: effect.clone() });
            }
        }
        self.follow(action, effect)
    }

    /// Applies these actions, and skips those that are impossible. For example, another fault may have
    /// cut a link already, or taken a server down.
    pub fn apply_possible(&mut self, actions: impl IntoIterator<Item = Action>) {
        actions.into_iter().for_each(|action| _ = self.apply(action));
    }

    /// Marks the [`Action::Skew`] that was just applied as a fault. Only the caller knows that, since
    /// the same action also moves clocks to their next timer.
    pub fn mark_clock_skew(&mut self) {
        self.world.annotate(Detail::ClockSkewed);
    }

    /// From now on, requests to this disk may be answered in any order.
    fn let_disk_reorder(&mut self, server: NodeId) -> Result<(), Impossible> {
        let (simulated, _) = self.server_mut(server)?;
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
                let view = Rc::clone(&self.world.view);
                let (server, world) = self.server_mut(server)?;
                view.damage(damage, server, world)?;
            }
            Action::KeepFault { server, fault } => self.keep_fault(server, fault)?,
            Action::Mistake { server, ref mistake } => self.make_mistake(server, mistake)?,
            Action::Wipe(server) => self.make_mistake(server, &WrongStart::EmptyDisk)?,
            Action::Order { server, ref control } => {
                self.server_mut(server)?.0.must_run()?;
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
            Action::StopClients => {
                self.world.annotate(Detail::ClientsStopped);
                if self.all_clients().any(|client| client.only().is_some()) {
                    self.world.recorder.retire_probers();
                }
                for simulated in &mut self.clients {
                    simulated.client.stop();
                }
            }
            Action::Crash(server)
            | Action::Stop(server)
            | Action::Terminate(server)
            | Action::LosePower { server, .. } => {
                let view = Rc::clone(&self.world.view);
                let (server, world) = self.server_mut(server)?;
                return view.end_process(action, server, world);
            }
            Action::Start(server)
            | Action::ChangeVersion { server, .. }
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
                let (server, world) = self.server_mut(server)?;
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
            let reason = format!("{retired} was removed, and ids are never reused");
            return Ok(Effect::Refused(Refusal::Other(reason)));
        }
        if let Action::Order { control, .. } = &action
            && let Err(reason) =
                Rc::clone(&self.world.view).admit(control, &self.simulated[id], &mut self.world)
        {
            return Ok(Effect::Refused(Refusal::Other(reason)));
        }
        let (server, world) = self.server_mut(id)?;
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
                let shown = world.observed[id].observation.filter(|shown| shown.role != Role::Leader);
                if let Some(branch) = shown.and_then(|shown| branches::asked(&control, shown.role)) {
                    world.statistics.count(branch);
                }
                world.statistics.note_input(InputKind::of_request(&control), &world.observed[id]);
                if let Some(reason) = server.handle_request(world, control.clone()) {
                    return Ok(Effect::Refused(reason));
                }
                if let (Control::Transfer(_), Some(shown)) = (&control, shown) {
                    world.tell(id, InternalFact::RelaysTransfer(shown.term));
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
    pub(super) fn server_mut(
        &mut self,
        id: NodeId,
    ) -> Result<(&mut SimulatedServer, &mut World), Impossible> {
        possible(self.simulated.of(id).is_some(), Impossible::NoSuch(id.into()))?;
        Ok((&mut *self.simulated[id], &mut self.world))
    }

    fn find_both(&mut self, from: NodeId, to: NodeId) -> Result<(), Impossible> {
        [from, to].into_iter().try_for_each(|server| self.server_mut(server).map(drop))
    }
}
