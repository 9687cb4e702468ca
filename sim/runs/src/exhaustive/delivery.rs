//! Moves the messages and disk answers of a cluster whose time is stopped.

use wavetank_process::raft_core::NodeId;

use wavetank_engine::{
    cluster::{Cluster, Packet, action::Action},
    environment::network::{Endpoint, InFlight, MessageId},
};

/// Lets a server's disk answer the next request. Returns whether there was one.
pub(super) fn answer_next(cluster: &mut Cluster, server: NodeId) -> bool {
    let request = cluster.server(server).next_request();
    request.is_some_and(|request| cluster.act(Action::Answer { server, request }).is_ok())
}

/// Lets all disks answer, except those of slow servers, and delivers what clients and servers
/// send each other.
pub(super) fn settle_locally(cluster: &mut Cluster, is_slow: impl Fn(NodeId) -> bool) {
    loop {
        deliver_to_clients(cluster);
        let mut is_settled = true;
        for server in cluster.ids().filter(|server| !is_slow(*server)) {
            while cluster.violation().is_none() && answer_next(cluster, server) {
                is_settled = false;
            }
        }
        if is_settled || cluster.violation().is_some() {
            return;
        }
    }
}

/// Delivers the messages between clients and servers. Those that cannot arrive are lost.
pub(super) fn deliver_to_clients(cluster: &mut Cluster) {
    let is_client = |end: Endpoint| end.server().is_none();
    while cluster.violation().is_none() {
        let waiting = cluster.network().in_flight().filter(|message| !message.held);
        let between = waiting.filter(|message| is_client(message.from) || is_client(message.to));
        let Some(message) = between.map(|message| message.id).next() else { return };
        if cluster.act(Action::Deliver(message)).is_err() {
            cluster.forget_message(message);
        }
    }
}

/// Loses what is in flight from and to a server, as when its connections end.
pub(super) fn end_connections(cluster: &mut Cluster, server: NodeId) {
    let is_lost = |end: Endpoint| end.server() == Some(server);
    let in_flight = cluster.network().in_flight();
    let lost = in_flight.filter(|message| is_lost(message.from) || is_lost(message.to));
    for message in lost.map(|message| message.id).collect::<Vec<_>>() {
        cluster.forget_message(message);
    }
}

/// The messages between servers that can arrive now. Of equal messages on the same link there is
/// one. If messages keep their order, only the first on each link can arrive.
pub(super) fn arrivals(cluster: &Cluster, in_order: bool) -> Vec<MessageId> {
    let network = cluster.network();
    let mut different = Vec::<&InFlight<Packet>>::new();
    for message in network.in_flight().filter(|message| !message.held) {
        let is_possible = match (message.from, message.to) {
            (Endpoint::Server(_), Endpoint::Server(to)) => cluster.is_up(to),
            _ => false,
        };
        let is_alike = |other: &&InFlight<Packet>| {
            (other.from, other.to) == (message.from, message.to)
                && (in_order || other.payload.parcel == message.payload.parcel)
        };
        if is_possible && !different.iter().any(is_alike) {
            different.push(message);
        }
    }
    different.into_iter().map(|message| message.id).collect()
}
