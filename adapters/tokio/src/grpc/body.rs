//! Converts between the body of an HTTP request or response and its [pieces](Piece).

use std::{
    collections::VecDeque,
    future::poll_fn,
    io::Read,
    pin::{Pin, pin},
    sync::{Arc, Mutex, OnceLock},
    task::{Context, Poll, ready},
};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use http::HeaderMap;
use http_body::Frame;
use wavetank_process::message;

use super::{
    packet::{ENCODING, Fields, Packet, Piece, UNAVAILABLE},
    rpc::Rpc,
};
use crate::{
    fatal::Fatal,
    message::Signal,
    streams::{Broken, Inbox},
    system::lock,
    wire::Outlet,
};

/// Before each message in a body: whether it is compressed, and its length in four bytes.
const PREFIX: usize = 5;

/// The body of a request or response received through the simulator.
#[derive(Clone)]
#[expect(missing_debug_implementations, reason = "only tonic reads it")]
pub struct Body(Arc<Mutex<Source>>);

/// The first message of a body, once it was read.
pub(super) type FirstMessage = Arc<OnceLock<Bytes>>;

struct Source {
    arrived: VecDeque<Piece>,
    /// `None` if nothing more follows.
    stream: Option<Inbox>,
    is_request: bool,
    first_message: FirstMessage,
}

impl Body {
    /// The headers of the first packet, and a body with the other pieces.
    pub(super) fn of(first: Packet, stream: Option<Inbox>) -> (HeaderMap, Self) {
        let mut arrived = VecDeque::from(first.pieces);
        let Some(Piece::Headers(headers)) = arrived.pop_front() else { unreachable!("headers come first") };
        let source = Source { arrived, stream, is_request: first.is_request, first_message: Arc::default() };
        (headers.into_map(), Self(Arc::new(Mutex::new(source))))
    }

    pub(super) fn first_message(&self) -> FirstMessage {
        Arc::clone(&lock(&self.0).first_message)
    }
}

impl Source {
    fn poll_piece(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Piece, Broken>>> {
        while self.arrived.is_empty() {
            let Some(stream) = &mut self.stream else { break };
            match ready!(stream.poll_recv(context)) {
                Some(Ok(bytes)) => self.arrived.extend(Packet::decode(&bytes).pieces),
                Some(Err(Broken)) if self.is_request => return Poll::Ready(Some(Err(Broken))),
                Some(Err(Broken)) => {
                    self.arrived
                        .push_back(Piece::Trailers(Fields::failure(UNAVAILABLE, "the stream is broken")));
                }
                None => self.stream = None,
            }
        }
        if let Some(Piece::Message(message)) = self.arrived.front() {
            self.first_message.get_or_init(|| message.clone());
        }
        Poll::Ready(self.arrived.pop_front().map(Ok))
    }
}

impl http_body::Body for Body {
    type Data = Bytes;
    type Error = Broken;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        lock(&self.0).poll_piece(context).map_ok(|piece| match piece {
            Piece::Message(message) => {
                let mut data = BytesMut::with_capacity(PREFIX + message.len());
                data.put_u8(0);
                data.put_u32(message.len() as u32);
                data.put(message);
                Frame::data(data.freeze())
            }
            Piece::Headers(fields) | Piece::Trailers(fields) => Frame::trailers(fields.into_map()),
        })
    }
}

/// A body of tonic or hyper, whatever its type.
pub(super) trait AnyBody: Send {
    fn poll_any(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Broken>>>;
}

impl<B: http_body::Body<Data = Bytes> + Send> AnyBody for B {
    fn poll_any(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Broken>>> {
        self.poll_frame(context).map_err(|_| Broken)
    }
}

/// A request or response that is about to leave.
pub(super) struct Outgoing {
    pub(super) path: String,
    is_request: bool,
    /// `None` when they have left.
    pub(super) headers: Option<Fields>,
    /// For a response, the request that it answers.
    pub(super) request: FirstMessage,
    is_gzip: bool,
    body: Pin<Box<dyn AnyBody>>,
    /// The beginning of the next message.
    buffer: BytesMut,
}

impl Outgoing {
    pub(super) fn new(
        path: &str,
        is_request: bool,
        headers: &HeaderMap,
        body: impl AnyBody + 'static,
    ) -> Self {
        Self {
            path: path.to_owned(),
            is_request,
            headers: Some(Fields::of(headers)),
            request: Arc::default(),
            is_gzip: headers.get(ENCODING).is_some_and(|encoding| encoding == "gzip"),
            body: Box::pin(body),
            buffer: BytesMut::new(),
        }
    }

    /// A response that only says why an RPC has failed.
    pub(super) fn failure(path: &str, code: &'static str, words: &'static str) -> Packet {
        Packet {
            path: path.to_owned(),
            is_request: false,
            pieces: vec![Piece::Headers(Fields::failure(code, words))],
        }
    }

    /// Waits for all of it.
    pub(super) async fn whole(mut self) -> Result<Packet, Broken> {
        let mut pieces = Vec::new();
        while let Some(piece) = self.next().await? {
            pieces.push(piece);
        }
        Ok(Packet { path: self.path, is_request: self.is_request, pieces })
    }

    /// Sends each piece as soon as it is there. When the stream breaks, the body is dropped, and so its
    /// source learns of that.
    pub(super) async fn stream(mut self, mut outlet: Outlet, rpcs: Arc<[Rpc]>) {
        loop {
            let next = {
                let mut next = pin!(self.next());
                poll_fn(|context| match Pin::new(&mut outlet.is_there).poll(context) {
                    Poll::Ready(_) => Poll::Ready(Err(Broken)),
                    Poll::Pending => next.as_mut().poll(context),
                })
                .await
            };
            let piece = match next {
                Ok(Some(piece)) => piece,
                Ok(None) => return,
                Err(Broken) => return outlet.signal(Signal::Reset),
            };
            let packet = Packet { path: self.path.clone(), is_request: self.is_request, pieces: vec![piece] };
            _ = outlet.send(packet.tag(&rpcs, self.request.get()), message::encode(&packet));
        }
    }

    async fn next(&mut self) -> Result<Option<Piece>, Broken> {
        if let Some(headers) = self.headers.take() {
            return Ok(Some(Piece::Headers(headers)));
        }
        loop {
            if let Some(message) = self.take_message()? {
                return Ok(Some(Piece::Message(message)));
            }
            let frame = poll_fn(|context| self.body.as_mut().poll_any(context)).await;
            let Some(frame) = frame.transpose()? else { return Ok(None) };
            match frame.into_data() {
                Ok(data) => self.buffer.put(data),
                Err(frame) => return Ok(frame.trailers_ref().map(Fields::of).map(Piece::Trailers)),
            }
        }
    }

    /// The next message, if all of it is in the buffer.
    fn take_message(&mut self) -> Result<Option<Bytes>, Broken> {
        let Some(mut prefix) = self.buffer.get(..PREFIX) else { return Ok(None) };
        let is_compressed = prefix.get_u8() != 0;
        let end = PREFIX + prefix.get_u32() as usize;
        if self.buffer.len() < end {
            return Ok(None);
        }
        let message = self.buffer.split_to(end).freeze().slice(PREFIX..);
        if !is_compressed {
            return Ok(Some(message));
        }
        let mut plain = Vec::new();
        if self.is_gzip && flate2::read::GzDecoder::new(&message[..]).read_to_end(&mut plain).is_ok() {
            return Ok(Some(plain.into()));
        }
        let words =
            format!("compresses {} requests with an encoding other than gzip. Turn it off", self.path);
        crate::threads::with_current(|thread| thread.note(Fatal::Unsupported(words)));
        Err(Broken)
    }
}
