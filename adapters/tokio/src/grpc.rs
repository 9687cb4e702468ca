//! The simulator between the clients and servers that tonic generates, without sockets. This needs the
//! feature `tonic`, and tonic 0.12 or later.
//!
//! Both are services of tower. A client calls a [`channel`] in place of tonic's `Channel`, and the other
//! server passes the request to what it [`serve`]s. Where a library names tonic's own `Channel`, that
//! gets a [`connector`]. [`Application::rpcs`](crate::Application::rpcs) tells the checks what the
//! messages mean.
//!
//! A unary RPC travels as a [call](crate::Network::call), and every other one as a
//! [stream](crate::Network::open). If either fails, the client gets the status `Unavailable`.
//!
//! As in tonic, an RPC ends with `Cancelled` after the time of `Request::set_timeout`, and a handler is
//! dropped when its caller has given up, unless that news is lost or the caller crashes. Without a
//! timeout, a unary RPC that `rpcs` lists ends with `Unavailable` after one election timeout.

mod rpc;
mod unused;
mod commands;
mod packet;
mod body;
mod server;
mod client;

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

pub use body::Body;
pub use client::{Channel, Connector, channel, connector};
pub(crate) use packet::render;
pub use rpc::Rpc;
pub use server::serve;

use crate::{threads, wire::Wire};

/// The port of server 0, if there were one.
const FIRST_PORT: u16 = 20_000;

/// The address of a server, for the settings of a library. Nothing listens there: a [`connector`] reads
/// the server's id from it.
///
/// # Panics
/// When the id is too large for a port.
pub fn address(server: u64) -> SocketAddr {
    let port = u16::try_from(server).ok().and_then(|server| FIRST_PORT.checked_add(server));
    SocketAddr::from((Ipv4Addr::LOCALHOST, port.expect("simulated servers have small ids")))
}

/// gRPC on one incarnation of a server.
pub(crate) struct Grpc {
    wire: Arc<Wire>,
    rpcs: Arc<[Rpc]>,
    services: Mutex<Vec<server::AnyService>>,
}

impl Grpc {
    pub(crate) fn new(wire: &Arc<Wire>, rpcs: Vec<Rpc>) -> Arc<Self> {
        Arc::new(Self { wire: Arc::clone(wire), rpcs: rpcs.into(), services: Mutex::default() })
    }

    /// That of the server on whose thread this is called. So a library needs no new argument for it.
    fn current() -> Arc<Self> {
        let found = threads::with_current(|thread| thread.attachment()?.downcast().ok());
        found.flatten().expect("only a simulated server can use `wavetank_tokio::grpc`")
    }
}
