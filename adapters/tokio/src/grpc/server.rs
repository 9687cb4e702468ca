//! Dispatches requests to a server's services and sends their responses.

use std::{
    convert::Infallible,
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
    task::Poll,
};

use bytes::Bytes;
use http::{Method, Request, Response, Version};
use tower_service::Service;
use wavetank_process::{message, raft_core::NodeId};

use super::{
    Grpc,
    body::{Body, Outgoing},
    packet::{CANCELLED, EXPIRED, Fields, Packet, UNAVAILABLE, UNIMPLEMENTED, within},
};
use crate::{message::Message, streams::Inbox, system::lock, wire::Outlet};

/// A service, whatever its type.
pub(super) type AnyService =
    Box<dyn Fn(Request<Body>) -> Pin<Box<dyn Future<Output = Outgoing> + Send>> + Send>;

/// Registers a generated service, such as `RaftServer::new(raft)`, so that this server handles its
/// RPCs. Call this function once for each service.
///
/// # Panics
/// Panics if the current thread does not belong to a simulated server.
pub fn serve<S, B>(service: S)
where
    S: Service<Request<Body>, Response = Response<B>, Error = Infallible, Future: Send>
        + Clone
        + Send
        + 'static,
    B: http_body::Body<Data = Bytes> + Send + 'static,
{
    let any: AnyService = Box::new(move |request: Request<Body>| {
        let mut service = service.clone();
        Box::pin(async move {
            let path = request.uri().path().to_owned();
            let first_message = request.body().first_message();
            let Ok(()) = poll_fn(|context| service.poll_ready(context)).await;
            let Ok(response) = service.call(request).await;
            let (head, body) = response.into_parts();
            let mut response = Outgoing::new(&path, false, &head.headers, body);
            response.request = first_message;
            response
        })
    });
    lock(&Grpc::current().services).push(any);
}

/// Runs a handler until its caller is gone. As in hyper, the handler has a last turn then.
async fn unless_gone<T>(handler: impl Future<Output = T>, gone: impl Future) -> Option<T> {
    let mut handler = pin!(handler);
    let mut gone = pin!(gone);
    poll_fn(|context| match handler.as_mut().poll(context) {
        Poll::Ready(response) => Poll::Ready(Some(response)),
        Poll::Pending => gone.as_mut().poll(context).map(|_| None),
    })
    .await
}

impl Grpc {
    /// Answers a unary RPC.
    pub(crate) async fn answer(&self, from: NodeId, call: Message) {
        let request = Packet::decode(&call.body);
        let asked = request.message().cloned();
        let gone = self.wire.cancelled(from, call.number);
        let handler = async {
            match self.respond(request, None).await {
                Ok(response) => response.whole().await,
                Err(failure) => Ok(failure),
            }
        };
        if let Some(Ok(response)) = unless_gone(handler, gone).await {
            self.wire.answer(
                from,
                &call,
                response.tag(&self.rpcs, asked.as_ref()),
                message::encode(&response),
            );
        }
    }

    /// Answers any other RPC.
    pub(crate) async fn accept(&self, mut outlet: Outlet, mut inbox: Inbox) {
        let Some(Ok(first)) = inbox.recv().await else { return };
        let handler = self.respond(Packet::decode(&first), Some(inbox));
        let Some(response) = unless_gone(handler, &mut outlet.is_there).await else { return };
        match response {
            Ok(response) => response.stream(outlet, Arc::clone(&self.rpcs)).await,
            Err(failure) => _ = outlet.send(failure.tag(&self.rpcs, None), message::encode(&failure)),
        }
    }

    /// Calls the handler, and drops it when the request's timeout has passed.
    async fn respond(&self, first: Packet, stream: Option<Inbox>) -> Result<Outgoing, Packet> {
        let path = first.path.clone();
        let response = within(first.timeout(), self.ask_services(first, stream)).await;
        response.unwrap_or_else(|| Err(Outgoing::failure(&path, CANCELLED, EXPIRED)))
    }

    /// Asks one service after the other, until one knows the RPC. The others do not read the body.
    async fn ask_services(&self, first: Packet, stream: Option<Inbox>) -> Result<Outgoing, Packet> {
        let path = first.path.clone();
        let (headers, body) = Body::of(first, stream);
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        *request.version_mut() = Version::HTTP_2;
        *request.uri_mut() = path.parse().expect("it was the path of a request");
        *request.headers_mut() = headers;

        let count = lock(&self.services).len();
        for place in 0..count {
            let called = lock(&self.services)[place](request.clone());
            let response = called.await;
            let status = response.headers.as_ref().and_then(Fields::status);
            if status != Some(UNIMPLEMENTED.as_bytes()) || place + 1 == count {
                return Ok(response);
            }
        }
        Err(Outgoing::failure(&path, UNAVAILABLE, "the server does not serve yet"))
    }
}
