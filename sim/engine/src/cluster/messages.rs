//! Delivers and drops in-flight messages, and applies actions to them.

use wavetank_process::{Control, Input, Refusal, raft_core::NodeId};

use super::{
    Cluster, Packet, Parcel,
    exchange::Arrival,
    implementation::Implementation,
    scheduler::Scheduled,
    server::SimulatedServer,
    statistics::{InputKind, UNREACHABLE_REPORTED},
};
use crate::{
    checking::facts::InternalFact,
    cluster::{
        action::{Action, Applied, Effect, Impossible, possible},
        event::{Loss, What},
    },
    environment::{
        network::{Delivery, Endpoint, InFlight, MessageId, NetworkOptions},
        per_server::PerServer,
        shared::Shared,
        time::Span,
    },
};

impl Cluster {
    /// Delivers a message whose time has come. If its receiver is down, a leader may be told so, as by a
    /// transport that cannot connect.
    pub(super) fn deliver_when_due(&mut self, id: MessageId) {
        let may_report = self.world.options.reports_unreachable && !self.world.hears(id.to);
        let sender = if may_report { self.world.network.message(id).map(|it| it.from) } else { None };
        if self.deliver(id) == Err(Impossible::ReceiverDown)
            && let Some((server, peer)) = sender.and_then(Endpoint::server).zip(id.to.server())
            && self.believes_to_lead(server)
            && self.simulated[server].heeds_unreachable
        {
            match self.apply(Action::Order { server, control: Control::Unreachable(peer) }) {
                Ok(Effect::Done) => self.count(UNREACHABLE_REPORTED),
                // Further refusals would only fill the trace. A former member is no reason to stop.
                Ok(Effect::Refused(reason)) if reason != Refusal::WriteInProgress => {
                    let is_member = self.world.observed[server].members().contains(peer);
                    self.simulated[server].heeds_unreachable = !is_member;
                }
                _ => (),
            }
        }
    }

    /// Delivers a message. If it cannot arrive, it is lost, unless it is held.
    pub(super) fn deliver(&mut self, id: MessageId) -> Applied {
        if !self.world.network.is_in_turn(id) {
            self.drop_message(id)?;
            return Err(Impossible::Gone);
        }
        // A recording has one action for each delivery, and does not tell copies from the original.
        // A script names old messages in another way, and keeps them.
        let is_recorded = self.world.scheduler.is_manual() && self.journal().messages().is_none();
        let (to, is_needed) = (id.to, self.world.journal.keeps_trace() || is_recorded);
        let kept = if is_needed { self.world.network.message(id).cloned() } else { None };
        let before = self.world.counters_if_down(to);
        let delivery = match &kept {
            Some(message) if is_recorded => Delivery::Delivered(message.from, message.payload.clone()),
            _ => self.world.network.deliver(id, self.world.now()),
        };
        self.world.count_unnoticed(&before);
        let (from, packet) = match delivery {
            Delivery::Delivered(from, packet) => (from, packet),
            Delivery::Held => return Err(Impossible::Held),
            Delivery::Gone => return Err(Impossible::Gone),
            Delivery::Cut => {
                if let Some(message) = kept {
                    self.note_lost(id, message.from, &message.payload, Loss::CutUnderWay);
                }
                return Err(Impossible::LinkCut);
            }
        };
        if !self.world.hears(to) && !self.answers_without_process(to, &packet) {
            self.note_lost(id, from, &packet, Loss::ReceiverDown);
            return Err(Impossible::ReceiverDown);
        }
        if is_recorded {
            match (from, to) {
                // The message can arrive again, but only if the recording says so.
                (Endpoint::Server(_), Endpoint::Server(_)) if !self.world.network.is_ordered() => {
                    _ = self.world.network.hold(id);
                }
                // A client's connection never delivers a message twice.
                _ => _ = self.world.network.drop_message(id),
            }
        }
        self.record(|| Action::Deliver(id.original()));
        self.arrive(id, from, packet);
        Ok(Effect::Done)
    }

    /// Delivers a message between servers that was sent before, even if it has arrived or was lost.
    pub(super) fn redeliver(&mut self, id: MessageId) -> Applied {
        let old = self.messages().iter().find(|message| message.id == id);
        let InFlight { from, to, payload: packet, .. } = old.cloned().ok_or(Impossible::Gone)?;
        let between_servers = matches!((from, to), (Endpoint::Server(_), Endpoint::Server(_)));
        possible(between_servers, Impossible::OfClient)?;
        possible(!self.world.network.is_ordered(), Impossible::Gone)?;
        possible(!self.world.network.is_cut(from, to), Impossible::LinkCut)?;
        possible(
            self.world.hears(to) || self.answers_without_process(to, &packet),
            Impossible::ReceiverDown,
        )?;
        // While a recording is played, a message can arrive any number of times.
        self.record(|| Action::Deliver(id.original()));
        self.arrive(id, from, packet);
        Ok(Effect::Done)
    }

    /// Whether a server without a process replies to this packet.
    fn answers_without_process(&self, to: Endpoint, packet: &Packet) -> bool {
        let (Endpoint::Server(to), Parcel::Peer(bytes)) = (to, &packet.parcel) else { return false };
        self.simulated.of(to).is_some_and(|server| server.answer_without_process(bytes).is_some())
    }

    fn note_lost(&mut self, id: MessageId, from: Endpoint, packet: &Packet, reason: Loss) {
        let sender = implementation(&self.simulated, from);
        self.world.note_lost(id.event, [from, id.to], packet, reason, sender);
    }

    /// Gives a message to the server or client that it is for.
    fn arrive(&mut self, id: MessageId, from: Endpoint, packet: Packet) {
        self.world.journal.count_event();
        if self.world.journal.keeps_trace() {
            let sender = implementation(&self.simulated, from);
            let message = self.world.described([from, id.to], &packet, sender);
            self.world.note(Some(id.event), || What::Message(message));
        }
        let kind = packet.kind();
        if let Some(receiver) = id.to.server().and_then(|to| self.world.observed.of(to)) {
            // The reply to a chunk has no term.
            let term = packet.description.as_ref().map(|message| message.term).filter(|term| 0 < term.0);
            let is_old = term.is_some() && term < receiver.observation.map(|now| now.term);
            self.world
                .statistics
                .note_input(InputKind::Message { kind: packet.known_kind(), is_old }, receiver);
        }
        match (id.to, packet.parcel) {
            (Endpoint::Server(to), parcel @ (Parcel::Peer(_) | Parcel::Typed(_))) => {
                let Endpoint::Server(from) = from else { unreachable!("only servers send to servers") };
                let (server, world) = (&mut *self.simulated[to], &mut self.world);
                world.tell(to, InternalFact::Arrived { from, id, is_up: server.is_up() });
                world.statistics.note_arrival(world.journal.events(), Arrival { kind, from, to });
                if !server.status().hears()
                    && let Parcel::Peer(bytes) = &parcel
                    && let Some(answer) = server.answer_without_process(bytes)
                {
                    return server.send_without_process(world, from, answer);
                }
                let input = match parcel {
                    Parcel::Peer(bytes) => Input::Message { from, bytes },
                    Parcel::Typed(message) => Input::Typed { from, message },
                    Parcel::Request { .. } | Parcel::Reply { .. } => unreachable!("it is from a server"),
                };
                // A paused or busy process handles the message later. The checks see the message
                // only then.
                if let Some(message) = packet.description.as_ref().filter(|_| server.is_ready()) {
                    server.tell_receipt(world, from, message, &input);
                }
                server.handle(world, input);
            }
            (Endpoint::Server(to), Parcel::Request { id, bytes }) => {
                self.simulated[to].handle(&mut self.world, Input::Request { id, bytes });
            }
            (Endpoint::Client(_), Parcel::Reply { id, outcome }) => {
                let Endpoint::Server(from) = from else { unreachable!("only servers reply") };
                self.client_receives(from, id, outcome);
            }
            (Endpoint::Server(_), Parcel::Reply { .. })
            | (Endpoint::Client(_), Parcel::Peer(_) | Parcel::Typed(_) | Parcel::Request { .. }) => {
                unreachable!("parcels go to endpoints of their kind")
            }
        }
    }
}

/// The implementation that runs on this end, if it is a server.
fn implementation(
    simulated: &PerServer<Shared<SimulatedServer>>,
    end: Endpoint,
) -> Option<&dyn Implementation> {
    end.server().map(|server| simulated[server].software.program())
}

/// Actions on messages.
impl Cluster {
    /// Delivers everything that is in flight among these servers and all clients, and the messages
    /// sent in response. If time stands still, only the disks of these servers answer.
    pub(super) fn settle(&mut self, is_among: impl Fn(NodeId) -> bool) -> Applied {
        let takes_part = |end: Endpoint| end.server().is_none_or(&is_among);
        let arrives =
            |message: &&InFlight<Packet>| !message.held && takes_part(message.from) && takes_part(message.to);
        let mut last = None;
        let most = self.world.scheduler.most_deliveries();
        for _ in 0..most {
            if self.world.scheduler.is_manual() {
                self.answer_all(&is_among);
            } else {
                self.run_to(self.world.now());
            }
            // The search continues after the last delivered message, because the responses to it
            // were sent later. So a message that stays in flight is looked at only once. Copies come
            // after all other messages.
            let next_in = |cluster: &Self| {
                cluster.world.network.in_flight_after(last).find(arrives).map(|message| message.id)
            };
            let mut next = next_in(self);
            if next.is_none() && !self.world.scheduler.is_manual() {
                // A reply may still wait for the last of several writes, which end a nanosecond apart.
                self.settle_moment();
                next = next_in(self);
            }
            let Some(next) = next.filter(|_| !self.world.is_over()) else { return Ok(Effect::Done) };
            last = Some(next.original());
            // A message that cannot arrive is lost, as it would be at its due time.
            if self.deliver(next).is_err() {
                self.world.network.drop_message(next);
            }
        }
        possible(self.world.is_over(), Impossible::NeverSettles(most))?;
        Ok(Effect::Done)
    }

    /// Returns the latest in-flight message on this link that was sent in or before `event`. If the
    /// network preserves message order, returns the earliest one instead.
    pub fn old_message(&self, from: NodeId, to: NodeId, event: u64) -> Option<MessageId> {
        let network = &self.world.network;
        let mut sent = network.on_link(from.into(), to.into()).filter(|message| message.id.event <= event);
        let message = if network.is_ordered() { sent.next() } else { sent.last() };
        message.map(|message| message.id)
    }

    /// Changes how the network behaves. On an ordered link, a message that the old options have slowed
    /// would hold up all later ones. So there, the messages in flight get new latencies too.
    pub(super) fn set_network(&mut self, options: NetworkOptions) {
        self.world.network.set_options(options);
        if self.world.network.is_ordered() && !self.world.scheduler.is_manual() {
            self.choose_new_latencies();
        }
    }

    /// Chooses anew when the messages in flight arrive.
    pub(super) fn choose_new_latencies(&mut self) {
        let world = &mut self.world;
        world.scheduler.forget_arrivals();
        for (message, due) in world.network.choose_new_latencies(world.now(), &mut world.choices) {
            world.scheduler.schedule(due, Scheduled::Arrival(message));
        }
    }

    fn in_flight(&self, id: MessageId) -> Result<&InFlight<Packet>, Impossible> {
        self.world.network.message(id).ok_or(Impossible::Gone)
    }

    pub(super) fn drop_message(&mut self, id: MessageId) -> Result<(), Impossible> {
        let message = self.world.network.drop_message(id).ok_or(Impossible::Gone)?;
        self.note_lost(id, message.from, &message.payload, Loss::Dropped);
        Ok(())
    }

    /// Drops a message without a line in the trace.
    pub fn forget_message(&mut self, message: MessageId) {
        self.world.network.drop_message(message);
    }

    /// Drops everything that is in flight, with a line in the trace for each message.
    pub fn drop_all_messages(&mut self) {
        for id in self.world.network.in_flight().map(|message| message.id).collect::<Vec<_>>() {
            _ = self.drop_message(id);
        }
    }

    pub(super) fn duplicate(&mut self, id: MessageId) -> Result<(), Impossible> {
        let message = self.in_flight(id)?;
        let between_servers = matches!((message.from, id.to), (Endpoint::Server(_), Endpoint::Server(_)));
        possible(between_servers, Impossible::OfClient)?;
        let due = message.due.max(self.world.now());
        let copy = self.world.network.duplicate_message(id).ok_or(Impossible::Gone)?;
        self.world.scheduler.schedule(due, Scheduled::Arrival(copy));
        Ok(())
    }

    pub(super) fn hold(&mut self, id: MessageId) -> Result<(), Impossible> {
        possible(!self.in_flight(id)?.held, Impossible::Held)?;
        self.world.network.hold(id);
        Ok(())
    }

    pub(super) fn release(&mut self, id: MessageId) -> Result<(), Impossible> {
        let message = self.in_flight(id)?;
        possible(message.held, Impossible::NotHeld)?;
        let due = message.due.max(self.world.now());
        self.world.network.release(id);
        self.world.scheduler.schedule(due, Scheduled::Arrival(id));
        Ok(())
    }

    pub(super) fn delay(&mut self, id: MessageId, by: Span) -> Result<(), Impossible> {
        let due = self.in_flight(id)?.due.max(self.world.now()) + by;
        // The message gets a new id, so the arrival that is already in the queue does not find it.
        let copy = self.world.network.duplicate_message(id).ok_or(Impossible::Gone)?;
        self.world.network.drop_message(id);
        self.world.network.set_due(copy, due);
        self.world.scheduler.schedule(due, Scheduled::Arrival(copy));
        Ok(())
    }
}
