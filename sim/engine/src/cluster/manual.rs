//! Manual scheduling. Time is stopped, and the cluster only runs individual actions and their
//! immediate effects.

use wavetank_process::raft_core::NodeId;

use super::{Cluster, Entry, Status, queue::Queue};
use crate::{
    cluster::action::{Action, Applied},
    environment::network::{Endpoint, MessageId},
};

impl Cluster {
    /// Stops virtual time. Messages stay in flight until an action delivers them. Messages that are
    /// held, or whose link is cut, are never delivered.
    pub fn stop_time(&mut self) {
        self.record_choices();
        self.world.is_manual = true;
        self.world.queue = Queue::default();
        self.simulated.iter_mut().for_each(|server| server.forget_timers());
        (0..self.clients.len()).for_each(|client| self.forget_client_timer(client));
        let network = &self.world.network;
        let is_cut = |from: Endpoint, to: MessageId| network.is_cut(from, to.to);
        let cut = network.in_flight().filter(|message| is_cut(message.from, message.id));
        for message in cut.map(|message| message.id).collect::<Vec<_>>() {
            self.world.network.hold(message);
        }
    }

    /// Carries out an action now. No time passes, except that a server whose timer fires finds its
    /// clock at that moment.
    pub(crate) fn act(&mut self, action: Action) -> Applied {
        self.play(&Entry { event: self.world.events, clock: 0, action, choices: Vec::new() })
    }

    /// Lets a server's disk answer the next request. Returns whether there was one.
    pub(crate) fn answer_next(&mut self, server: NodeId) -> bool {
        let request = self.simulated[server].next_request();
        request.is_some_and(|request| self.act(Action::Answer { server, request }).is_ok())
    }

    /// Lets all disks answer, except those of slow servers, and delivers what clients and servers
    /// send each other.
    pub(crate) fn settle_locally(&mut self, is_slow: impl Fn(NodeId) -> bool) {
        loop {
            self.deliver_to_clients();
            let mut is_settled = true;
            for server in self.ids().filter(|server| !is_slow(*server)) {
                while self.world.violation.is_none() && self.answer_next(server) {
                    is_settled = false;
                }
            }
            if is_settled || self.world.violation.is_some() {
                return;
            }
        }
    }

    /// Delivers the messages between clients and servers. Those that cannot arrive are lost.
    pub(crate) fn deliver_to_clients(&mut self) {
        let is_client = |end: Endpoint| end.server().is_none();
        while self.world.violation.is_none() {
            let waiting = self.world.network.in_flight().filter(|message| !message.held);
            let between = waiting.filter(|message| is_client(message.from) || is_client(message.to));
            let Some(message) = between.map(|message| message.id).next() else { return };
            if self.act(Action::Deliver(message)).is_err() {
                self.world.network.drop_message(message);
            }
        }
    }

    /// Loses what is in flight from and to a server, as when its connections end.
    pub(crate) fn end_connections(&mut self, server: NodeId) {
        let is_lost = |end: Endpoint| end.server() == Some(server);
        let in_flight = self.world.network.in_flight();
        let lost = in_flight.filter(|message| is_lost(message.from) || is_lost(message.to));
        for message in lost.map(|message| message.id).collect::<Vec<_>>() {
            self.world.network.drop_message(message);
        }
    }

    /// Keeps no messages that have arrived, so that copies of the cluster are smaller.
    pub(crate) fn forget_old_messages(&mut self) {
        self.world.messages = None;
    }

    /// Forgets a message that has arrived.
    pub(crate) fn forget_message(&mut self, message: MessageId) {
        self.world.network.drop_message(message);
    }

    /// Whether a server is up.
    pub(crate) fn is_up(&self, server: NodeId) -> bool {
        self.simulated.of(server).is_some_and(|server| *server.status() == Status::Up)
    }

    /// Which checks were exercised so far, one bit for each, in the order of
    /// [`checks`](Self::checks).
    pub(crate) fn exercised(&self) -> u64 {
        self.world.checks.exercised()
    }

    /// The names of all checks.
    pub(crate) fn checks(&self) -> impl Iterator<Item = &'static str> {
        self.world.checks.names()
    }
}
