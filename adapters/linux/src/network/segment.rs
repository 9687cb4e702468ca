//! What kernels send to each other. A message of the simulated network has one UDP datagram, or the TCP
//! segments that one server sends to another at one instant.

use std::{iter, net::SocketAddrV4};

use super::address::{Address, INET_BYTES};
use crate::call::{Id, bytes_of, words_of};

/// A trace shows this many of the segments in a message.
const SHOWN_SEGMENTS: usize = 4;

/// A message for another server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The number of the server.
    pub to: u64,
    /// The encoded segments.
    pub bytes: Vec<u8>,
}

impl Message {
    /// Returns `true` for a UDP datagram.
    pub fn is_datagram(&self) -> bool {
        self.bytes.first() == Some(&(Kind::Datagram as u8))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// Asks for a connection. The payload has the two addresses.
    Open,
    Accept,
    /// Bytes of the stream, or only an acknowledgement.
    #[default]
    Data,
    /// The last bytes of the stream.
    End,
    Reset,
    /// The sender's process was killed after it had written `offset` bytes.
    Killed,
    /// The payload has the two addresses, and then the data.
    Datagram,
    /// No socket has taken a datagram.
    Unreachable,
    /// The beginning of a segment with data, which follows whole.
    Part,
}

const KINDS: [Kind; 9] = [
    Kind::Open,
    Kind::Accept,
    Kind::Data,
    Kind::End,
    Kind::Reset,
    Kind::Killed,
    Kind::Datagram,
    Kind::Unreachable,
    Kind::Part,
];

/// Offsets are like TCP sequence numbers: they count the bytes sent in one direction, and the end
/// of the stream counts as one more byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Segment {
    pub(super) kind: Kind,
    /// Whether the receiver should answer immediately.
    pub(super) wants_answer: bool,
    /// The sockets at both ends. Their ids are never reused, so a late segment cannot reach a new connection.
    pub(super) sender: Id,
    pub(super) receiver: Id,
    /// Where the payload begins.
    pub(super) offset: u64,
    /// The sender has received everything before this offset.
    pub(super) acknowledged: u64,
    /// The sender has room up to this offset.
    pub(super) window_end: u64,
    pub(super) payload: Vec<u8>,
}

/// The payload of an [`Kind::Open`] or a [`Kind::Datagram`].
pub(super) fn addressed(from: SocketAddrV4, to: SocketAddrV4, data: &[u8]) -> Vec<u8> {
    [&Address::Inet(from).encode(), &Address::Inet(to).encode(), data].concat()
}

impl Segment {
    pub(super) fn encode(&self) -> Vec<u8> {
        let length = self.payload.len() as u64;
        let numbers = [self.sender, self.receiver, self.offset, self.acknowledged, self.window_end, length];
        [&[self.kind as u8, self.wants_answer.into()][..], &bytes_of(&numbers), &self.payload].concat()
    }

    pub(super) fn decode_all(mut message: &[u8]) -> Vec<Self> {
        iter::from_fn(|| Self::take(&mut message)).collect()
    }

    fn take(bytes: &mut &[u8]) -> Option<Self> {
        let kind = *KINDS.get(usize::from(*bytes.split_off_first()?))?;
        let wants_answer = *bytes.split_off_first()? != 0;
        let numbers = words_of(bytes.split_off(..size_of::<[u64; 6]>())?);
        let [sender, receiver, offset, acknowledged, window_end, length] = numbers.try_into().ok()?;
        let payload = bytes.split_off(..length as usize)?.to_vec();
        Some(Self { kind, wants_answer, sender, receiver, offset, acknowledged, window_end, payload })
    }

    /// The inverse of [`addressed`].
    pub(super) fn addresses(&self) -> Option<(SocketAddrV4, SocketAddrV4, &[u8])> {
        let mut rest = &self.payload[..];
        let mut address = || Address::decode_inet(rest.split_off(..INET_BYTES)?).ok();
        Some((address()?, address()?, rest))
    }

    /// What a kernel answers if it has no socket for this segment.
    pub(super) fn refusal(&self) -> Option<Self> {
        let kind = match self.kind {
            Kind::Open | Kind::Accept | Kind::End => Kind::Reset,
            Kind::Data if self.wants_answer || !self.payload.is_empty() => Kind::Reset,
            Kind::Datagram if self.wants_answer => Kind::Unreachable,
            _ => return None,
        };
        Some(Self { kind, sender: self.receiver, receiver: self.sender, ..Self::default() })
    }

    /// Describes the segment for a trace. Returns `None` for a plain acknowledgement.
    fn words(&self) -> Option<String> {
        let count = self.payload.len();
        let words = match (self.kind, self.addresses()) {
            (Kind::Datagram, Some((_, to, data))) => {
                return Some(format!("{} bytes to port {}", data.len(), to.port()));
            }
            (Kind::Unreachable, _) => return Some("port unreachable".to_owned()),
            (Kind::Open, Some((_, to, _))) => format!("connect to port {}", to.port()),
            (Kind::Part, _) => format!("the first {count} bytes"),
            (Kind::Accept, _) => "accept".to_owned(),
            (Kind::Data, _) if 0 < count => format!("{count} bytes"),
            (Kind::Data, _) if self.wants_answer => "probe".to_owned(),
            (Kind::Data, _) if self.window_end == self.acknowledged => "buffer full".to_owned(),
            (Kind::End, _) if 0 < count => format!("{count} bytes and close"),
            (Kind::End | Kind::Killed, _) => "close".to_owned(),
            (Kind::Reset, _) => "reset".to_owned(),
            _ => return None,
        };
        // Both directions are labelled with the id of the socket that called `connect`. The cast
        // drops the boot count from that id.
        let opener =
            if self.receiver == 0 || is_accepted(self.receiver) { self.sender } else { self.receiver };
        Some(format!("#{} {words}", opener as u32))
    }
}

/// Marks the id of a socket that a listener has made.
pub(super) const ACCEPTED: Id = 1 << 63;

fn is_accepted(id: Id) -> bool {
    id & ACCEPTED != 0
}

/// Returns the answer of a server whose process has ended, but whose kernel still runs.
pub fn refuse(message: &[u8]) -> Option<Vec<u8>> {
    let segments = Segment::decode_all(message);
    let refusals =
        segments.iter().filter_map(|segment| Some(segment.refusal()?.encode())).collect::<Vec<_>>();
    (!refusals.is_empty()).then(|| refusals.concat())
}

/// Describes a message for a trace.
pub fn render(message: &[u8]) -> String {
    let segments = Segment::decode_all(message);
    let is_udp = segments.iter().any(|segment| matches!(segment.kind, Kind::Datagram | Kind::Unreachable));
    let mut shown = segments.iter().filter_map(Segment::words).collect::<Vec<_>>();
    if shown.is_empty() {
        shown.push("acknowledgement".to_owned());
    }
    if SHOWN_SEGMENTS < shown.len() {
        let omitted = shown.drain(SHOWN_SEGMENTS..).len();
        shown.push(format!("and {omitted} more"));
    }
    format!("{} {}", if is_udp { "Udp" } else { "Tcp" }, shown.join(", "))
}
