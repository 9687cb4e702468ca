//! The state shared by all servers in a cluster. Each part has one job, and hides its fields.
//!
//! A server has access to the [`World`] while it [handles an
//! input](super::server::SimulatedServer::handle), but never modifies another server.

use std::{rc::Rc, sync::Arc};

use wavetank_process::{Description, Promise, raft_core::NodeId};

use super::{
    ClusterOptions, Journal, Packet, Parcel,
    backdrop::{Annotation, Detail},
    black_box_state::ServiceState,
    contents::Contents,
    event::{Loss, Message, What},
    implementation::Implementation,
    panics,
    scheduler::{Scheduled, Scheduler},
    server::PreemptionPoints,
    statistics::Statistics,
    view::View,
};
use crate::{
    checking::{
        checker::Checker,
        checks::{About, FailureCause},
        facts::InternalFact,
        members::Members,
        names,
        servers::ObservedServers,
    },
    environment::{
        choices::Choices,
        client::Recorder,
        network::{DropReason, Endpoint, Network, NetworkCounters, Sent, Treatment},
        shared::Shared,
        time::Time,
    },
};

/// The most messages in flight. Correct clusters never have a tenth of this.
const MAX_IN_FLIGHT: usize = 50_000;

/// See the [module documentation](self).
pub(super) struct World {
    // What never changes.
    pub(super) options: Arc<ClusterOptions>,
    pub(super) view: Rc<dyn View>,

    // What happens next.
    pub(super) scheduler: Scheduler,
    pub(super) choices: Choices,
    pub(super) network: Network<Packet>,
    pub(super) preemption: PreemptionPoints,

    // What the servers and clients have shown, and whether that is correct.
    pub(super) observed: ObservedServers,
    pub(super) service: ServiceState,
    /// Records the clients' operations, and checks their history.
    pub(super) recorder: Shared<dyn Recorder>,
    pub(super) checker: Checker,

    // What is kept for the report.
    pub(super) journal: Journal,
    pub(super) statistics: Statistics,
    pub(super) contents: Contents,
}

impl World {
    pub(super) fn now(&self) -> Time {
        self.scheduler.now()
    }

    /// Whether a violation has ended the run.
    pub(super) fn is_over(&self) -> bool {
        self.checker.violation().is_some()
    }

    /// Adds something that has happened to the trace, if the trace is kept. `cause` is the event
    /// that led to this, if it was another one.
    pub(super) fn note(&mut self, cause: Option<u64>, what: impl FnOnce() -> What) {
        if self.journal.keeps_trace() {
            self.journal.note(self.now(), cause, what());
        }
    }

    /// Adds a detail to the current event, if a trace is kept.
    pub(super) fn annotate(&mut self, detail: Detail) {
        let annotation = Annotation { event: self.journal.shown_events(), time_ns: self.now().0, detail };
        if let Some(backdrop) = self.journal.backdrop() {
            backdrop.annotations.push(annotation);
        }
    }

    /// Counts an election that this server has won, and marks its event.
    pub(super) fn count_election(&mut self, server: NodeId) {
        self.statistics.tally.elections += 1;
        self.annotate(Detail::Elected { server });
    }

    /// Counts a membership change that this server is the first to apply, and marks its event.
    #[cold]
    pub(super) fn count_membership_change(&mut self, server: NodeId) {
        self.statistics.tally.changes += 1;
        self.annotate(Detail::MembershipChanged { server });
    }

    /// Counts a coverage point, and adds it to the trace.
    pub(super) fn reach(&mut self, server: NodeId, branch: &'static str) {
        self.statistics.count(branch);
        self.note(None, || What::Reached { server, branch });
    }

    /// See [`ObservedServers::latest_members`].
    pub(super) fn latest_members(&self) -> &Members {
        self.observed.latest_members()
    }
}

/// Messages.
impl World {
    /// Sends a message. `sender` is the implementation of the server that sends it, or `None` for a
    /// client.
    pub(super) fn send(
        &mut self,
        ends: [Endpoint; 2],
        parcel: Parcel,
        description: Option<Description>,
        sender: Option<&dyn Implementation>,
    ) {
        let [from, to] = ends;
        let event = self.journal.events();
        let now = self.now();
        if let Some(dump) = self.journal.dump()
            && let (Parcel::Peer(bytes), Some(from), Some(to)) = (&parcel, from.server(), to.server())
        {
            dump.messages.push((now, [from, to], bytes.clone()));
        }
        let packet = Packet { parcel, description };
        let kind = packet.kind();
        let lost = self.journal.keeps_trace().then(|| packet.clone());
        let before = self.counters_if_down(to);
        let size = |packet: &Packet| packet.size(self.options.raft.snapshots.pretended_bytes);
        let sent = self.network.send((event, now), ends, packet, size, &mut self.choices);
        self.count_unnoticed(&before);
        if let Some(server) = from.server() {
            let id = sent.in_flight().next().map(|(id, _)| id);
            self.tell(server, InternalFact::Departed { to: to.server(), id, event });
        }
        if let Sent::InFlight { message: (id, due), copy } = &sent {
            self.journal.note_message(|| self.network.message(*id).cloned());
            self.scheduler.schedule(*due, Scheduled::Arrival(*id));
            if let Some((id, due)) = copy {
                self.scheduler.schedule(*due, Scheduled::Arrival(*id));
            }
        }
        if self.network.interceptor.is_some() {
            self.intercept(ends, kind, sent, sender);
        }
        // While a recording is played, messages stay in flight until an action delivers them.
        if MAX_IN_FLIGHT < self.network.len() && from.server().is_some() && !self.scheduler.is_manual() {
            let message = format!(
                "{from} sent another message with {MAX_IN_FLIGHT} already in flight: servers are sending \
                 messages faster than they can be received"
            );
            return self.violate(
                names::FLOOD,
                message,
                FailureCause::default(),
                About::default().servers(from.server()),
            );
        }
        if let (Sent::Dropped(reason), Some(packet)) = (&sent, &lost) {
            let reason = match reason {
                DropReason::Cut => Loss::Cut,
                DropReason::Lost => Loss::Lost,
                DropReason::QueueFull => Loss::QueueFull,
            };
            self.note_lost(event, ends, packet, reason, sender);
        }
    }

    /// Counts a message for a script, and applies the script's rules to it.
    fn intercept(
        &mut self,
        ends: [Endpoint; 2],
        kind: &'static str,
        sent: Sent,
        sender: Option<&dyn Implementation>,
    ) {
        let Some(interceptor) = &mut self.network.interceptor else { return };
        interceptor.count(ends, kind);
        // The network of a script makes no copies by itself.
        let Sent::InFlight { message: (id, _), .. } = sent else { return interceptor.note_lost(ends, kind) };
        match interceptor.treat(ends, kind) {
            Some(Treatment::Hold) => _ = self.network.hold(id),
            Some(Treatment::Drop) => {
                let message = self.network.drop_message(id).expect("it has just been sent");
                self.note_lost(id.event, ends, &message.payload, Loss::Dropped, sender);
            }
            None => (),
        }
    }

    /// The network's counters, if this receiver is down and so cannot notice a fault of its message.
    pub(super) fn counters_if_down(&self, to: Endpoint) -> Option<NetworkCounters> {
        (!self.hears(to)).then(|| self.network.counters())
    }

    /// Counts what the network has done since [`counters_if_down`](Self::counters_if_down) returned `before`.
    pub(super) fn count_unnoticed(&mut self, before: &Option<NetworkCounters>) {
        if let Some(before) = before {
            self.statistics.add_unnoticed(self.network.counters().since(*before));
        }
    }

    /// Whether a message reaches its receiver. A process may send to a server that does not exist.
    pub(super) fn hears(&self, endpoint: Endpoint) -> bool {
        endpoint.server().is_none_or(|server| self.observed.of(server).is_some_and(|seen| seen.hears))
    }

    /// A message as the trace shows it.
    pub(super) fn described(
        &self,
        [from, to]: [Endpoint; 2],
        packet: &Packet,
        sender: Option<&dyn Implementation>,
    ) -> Message {
        let words = panics::rendered(|| packet.words(&*self.recorder, sender));
        let term = packet.description.as_ref().map(|description| description.term);
        let promise = packet.description.as_ref().map_or(Promise::None, |description| description.promise);
        Message { from, to, message: packet.kind(), term, promise, words }
    }

    pub(super) fn note_lost(
        &mut self,
        cause: u64,
        ends: [Endpoint; 2],
        packet: &Packet,
        reason: Loss,
        sender: Option<&dyn Implementation>,
    ) {
        if self.journal.keeps_trace() {
            let message = self.described(ends, packet, sender);
            self.note(Some(cause), || What::Lost { message, reason });
        }
    }
}
