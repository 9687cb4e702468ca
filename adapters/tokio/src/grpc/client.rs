//! Sends the requests of generated clients through the simulator.

use std::{
    convert::Infallible,
    fmt,
    future::{Ready, ready},
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use http::{Request, Response, Uri};
use hyper::{server::conn::http2, service::service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::DuplexStream;
use tower_service::Service;
use wavetank_process::{message, raft_core::NodeId};

use super::{
    FIRST_PORT, Grpc,
    body::{Body, Outgoing},
    packet::{CANCELLED, EXPIRED, Fields, Packet, UNAVAILABLE, within},
    rpc::Rpc,
    unused,
};
use crate::{
    message::{MessageType, Protocol},
    streams::Inbox,
    wire::{Wire, peer},
};

/// How many bytes may be on their way between tonic's `Channel` and ours.
const BUFFER_BYTES: usize = 1 << 20;

/// A channel to another server, for use with a generated client.
#[derive(Clone)]
pub struct Channel {
    wire: Arc<Wire>,
    rpcs: Arc<[Rpc]>,
    to: NodeId,
    timeout: Option<Duration>,
}

/// Creates a channel to another server, as in `RaftClient::new(channel(2))`.
///
/// # Panics
/// Panics if the current thread does not belong to a simulated server, or if `to` is 0.
pub fn channel(to: u64) -> Channel {
    let grpc = Grpc::current();
    Channel { wire: Arc::clone(&grpc.wire), rpcs: Arc::clone(&grpc.rpcs), to: peer(to), timeout: None }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the channel to {}", self.to)
    }
}

impl Channel {
    /// Limits how long each RPC waits for its response, like tonic's `Endpoint::timeout`.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: Some(timeout), ..self }
    }

    /// The first packet of the response, and the stream of the others. `None` if no response comes.
    async fn exchange(self, request: Outgoing) -> Option<(Packet, Option<Inbox>)> {
        unused::note_call(&self.wire, &self.rpcs, &request.path);
        if Rpc::find(&self.rpcs, &request.path).is_some_and(|rpc| rpc.is_unary) {
            let request = request.whole().await.ok()?;
            let call = self.wire.call(
                self.to,
                MessageType::GrpcCall,
                request.tag(&self.rpcs, None),
                message::encode(&request),
            );
            return Some((Packet::decode(&call.await.ok()?), None));
        }
        let (outlet, mut inbox) = self.wire.open(self.to, Protocol::Grpc);
        let cancel = outlet.cancel();
        tokio::spawn(request.stream(outlet, self.rpcs));
        let first = inbox.recv().await;
        cancel.done();
        let first = first?.ok()?;
        Some((Packet::decode(&first), Some(inbox)))
    }
}

impl<B: http_body::Body<Data = Bytes> + Send + 'static> Service<Request<B>> for Channel {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let (head, body) = request.into_parts();
        let request = Outgoing::new(head.uri.path(), true, &head.headers, body);
        let of_request = request.headers.as_ref().and_then(Fields::timeout);
        let timeout = of_request.into_iter().chain(self.timeout).min();
        let exchange = self.clone().exchange(request);
        Box::pin(async move {
            let failure = |code, words| (Outgoing::failure(head.uri.path(), code, words), None);
            let (first, stream) = match within(timeout, exchange).await {
                Some(Some(response)) => response,
                Some(None) => failure(UNAVAILABLE, "the connection is broken"),
                None => failure(CANCELLED, EXPIRED),
            };
            let (headers, body) = Body::of(first, stream);
            let mut response = Response::new(body);
            *response.headers_mut() = headers;
            Ok(response)
        })
    }
}

/// Connects tonic's own `Channel` to the simulator.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Connector;

/// Creates a connector for libraries that require tonic's `Channel` type. Call
/// `endpoint.connect_with_connector(connector())` instead of `endpoint.connect()`. The endpoint
/// must use a server's [address](super::address).
///
/// The resulting `Channel` speaks HTTP/2 to a task on the same server, which forwards the requests
/// to a [`channel`]. This makes runs slower.
pub fn connector() -> Connector {
    Connector
}

impl Service<Uri> for Connector {
    type Response = TokioIo<DuplexStream>;
    type Error = io::Error;
    type Future = Ready<io::Result<Self::Response>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, address: Uri) -> Self::Future {
        let to = address.port_u16().and_then(|port| port.checked_sub(FIRST_PORT)).filter(|to| 0 < *to);
        let to = to.unwrap_or_else(|| {
            panic!("{address} is not a simulated server: use an address from `grpc::address`")
        });
        let channel = channel(to.into());
        let (ours, theirs) = tokio::io::duplex(BUFFER_BYTES);
        let service = service_fn(move |request| channel.clone().call(request));
        tokio::spawn(http2::Builder::new(TokioExecutor::new()).serve_connection(TokioIo::new(ours), service));
        ready(Ok(TokioIo::new(theirs)))
    }
}
