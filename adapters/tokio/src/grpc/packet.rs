//! The parts of an HTTP request or response, in the form in which simulator messages carry them.

use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue};
use serde::{Deserialize, Serialize};
use wavetank_process::message;

use super::{commands::with_commands, rpc::Rpc};
use crate::message::{Message, Tag};

const STATUS: &str = "grpc-status";
pub(super) const ENCODING: &str = "grpc-encoding";

/// The codes of gRPC that the simulator gives or looks for.
pub(super) const CANCELLED: &str = "1";
pub(super) const UNIMPLEMENTED: &str = "12";
pub(super) const UNAVAILABLE: &str = "14";

/// What tonic says when the timeout of a request has passed.
pub(super) const EXPIRED: &str = "Timeout expired";

/// Headers or trailers.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Fields(Vec<(String, Bytes)>);

impl Fields {
    /// Messages travel without compression, so that the checks can read them. No field tells of it.
    pub(super) fn of(map: &HeaderMap) -> Self {
        let kept =
            map.iter().filter(|(name, _)| ![ENCODING, "grpc-accept-encoding"].contains(&name.as_str()));
        Self(kept.map(|(name, value)| (name.to_string(), Bytes::copy_from_slice(value.as_bytes()))).collect())
    }

    /// What ends an RPC with this code.
    pub(super) fn failure(code: &'static str, words: &'static str) -> Self {
        let fields = [("content-type", "application/grpc"), (STATUS, code), ("grpc-message", words)];
        Self(fields.map(|(name, value)| (name.to_owned(), Bytes::from(value))).into())
    }

    pub(super) fn status(&self) -> Option<&[u8]> {
        self.0.iter().find(|(name, _)| name == STATUS).map(|(_, code)| &code[..])
    }

    /// The timeout of a request: a number, and a letter for its unit.
    pub(super) fn timeout(&self) -> Option<Duration> {
        let (_, value) = self.0.iter().find(|(name, _)| name == "grpc-timeout")?;
        let (unit, digits) = value.split_last()?;
        let unit = match unit {
            b'H' => Duration::from_secs(3_600),
            b'M' => Duration::from_secs(60),
            b'S' => Duration::from_secs(1),
            b'm' => Duration::from_millis(1),
            b'u' => Duration::from_micros(1),
            b'n' => Duration::from_nanos(1),
            _ => return None,
        };
        Some(unit * str::from_utf8(digits).ok()?.parse::<u32>().ok()?)
    }

    pub(super) fn into_map(self) -> HeaderMap {
        let field = |(name, value): (String, Bytes)| {
            Some((HeaderName::try_from(name).ok()?, HeaderValue::from_maybe_shared(value).ok()?))
        };
        self.0.into_iter().filter_map(field).collect()
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Piece {
    Headers(Fields),
    /// A message of protobuf.
    Message(Bytes),
    Trailers(Fields),
}

/// A whole request or response of a unary RPC, or one piece of a stream.
#[derive(Serialize, Deserialize)]
pub(super) struct Packet {
    pub(super) path: String,
    pub(super) is_request: bool,
    pub(super) pieces: Vec<Piece>,
}

impl Packet {
    pub(super) fn decode(bytes: &[u8]) -> Self {
        message::decode(bytes).expect("the network does not change messages")
    }

    /// The timeout of the request that begins with this packet.
    pub(super) fn timeout(&self) -> Option<Duration> {
        if let Some(Piece::Headers(fields)) = self.pieces.first() { fields.timeout() } else { None }
    }

    pub(super) fn message(&self) -> Option<&Bytes> {
        self.pieces
            .iter()
            .find_map(|piece| if let Piece::Message(message) = piece { Some(message) } else { None })
    }

    /// What the checks know of this packet. A response may have a `request`.
    pub(super) fn tag(&self, rpcs: &[Rpc], request: Option<&Bytes>) -> Tag {
        match (Rpc::find(rpcs, &self.path).zip(self.message()), request) {
            (Some((rpc, message)), _) if self.is_request => rpc.tag_request(message),
            (Some((rpc, message)), Some(request)) => rpc.tag_response(message, request),
            _ => Tag::new(if self.is_request { "Rpc" } else { "RpcReply" }, 0),
        }
    }
}

/// Does some work. `None` if the timeout passes first.
pub(super) async fn within<T>(timeout: Option<Duration>, work: impl Future<Output = T>) -> Option<T> {
    match timeout {
        Some(timeout) => tokio::time::timeout(timeout, work).await.ok(),
        None => Some(work.await),
    }
}

/// Renders a message of gRPC as one line.
pub(crate) fn render(message: &Message, rpcs: &[Rpc], command: &dyn Fn(&[u8]) -> String) -> String {
    let packet = Packet::decode(&message.body);
    let decoded = Rpc::find(rpcs, &packet.path).zip(packet.message()).and_then(|(rpc, bytes)| {
        if packet.is_request { (rpc.render_request)(bytes) } else { (rpc.render_response)(bytes) }
    });
    let words = decoded.map(|fields| with_commands(&fields, command));
    let words = words.unwrap_or_else(|| {
        let what = match packet.pieces.last() {
            Some(Piece::Headers(fields) | Piece::Trailers(fields)) => match fields.status() {
                Some(code) => format!("ends with status {}", code.escape_ascii()),
                None => "begins".to_owned(),
            },
            _ => format!("({} bytes)", packet.message().map_or(0, Bytes::len)),
        };
        format!("{} {what}", packet.path)
    });
    format!("{} {words}", message.tag.kind)
}
