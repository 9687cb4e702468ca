//! Connects tonic's generated clients and servers through the simulator, without sockets. Requires
//! the `tonic` feature and tonic 0.12 or later.
//!
//! Clients and servers are both tower services. A client calls a [`channel`] instead of tonic's
//! `Channel`, and the receiving server passes the request to a service registered with [`serve`].
//! If a library requires tonic's own `Channel` type, give it a [`connector`].
//! [`Application::rpcs`](crate::Application::rpcs) describes the messages to the checks.
//!
//! A unary RPC listed in `rpcs` is sent as a [call](crate::Network::call), and any other RPC as a
//! [stream](crate::Network::open). If the call or stream fails, the client receives the status
//! `Unavailable`.
//!
//! As in tonic, an RPC ends with `Cancelled` when the timeout set by `Request::set_timeout` or
//! [`Channel::timeout`] expires. A handler is dropped when its caller stops waiting, unless the
//! cancellation is lost or the caller crashes.
//!
//! Without a timeout, an RPC waits as long as its handler runs, or its server is down or unreachable.
//! A lost message acts like a broken connection, which the caller notices only once it can reach the server.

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
pub(crate) use unused::declare_paths;

use crate::{threads, wire::Wire};

/// The port of server 0, if there were one.
const FIRST_PORT: u16 = 20_000;

/// Returns a server's address, for use in a library's configuration. Nothing listens on this
/// address; a [`connector`] only extracts the server's id from it.
///
/// # Panics
/// Panics if the id is too large to map to a port.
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
