//! A wire codec for [`raft_core`] that converts an [`Envelope`] to and from bytes.
//!
//! The core works with plain values and leaves their encoding to the driver. This crate provides an
//! encoding that is compact, checksummed and platform-independent. It does not manage connections
//! or framing. The transport must preserve message boundaries, for example by using datagrams or a
//! length prefix.
//!
//! # Layout, version 2
//!
//! | bytes | description |
//! |---|---|
//! | 0 | the layout version, which is 2 |
//! | 1..5 | the little-endian CRC-32 (IEEE) of all bytes from offset 5 onwards |
//! | 5.. | the [`Envelope`] encoded with [postcard](https://postcard.jamesmunns.com/wire-format), with its fields in declaration order |
//!
//! The version comes first and is not covered by the checksum, because a later version may use a
//! different checksum. The order of the fields and variants in `raft_core::message` is part of the
//! layout. If you change that order, change the version too.
//!
//! # Guarantees for the receiver
//!
//! - A message with a single flipped bit is always rejected. Other corruption goes undetected in
//!   one out of 2³² cases. The checksum does not provide authentication, since an attacker can also
//!   compute it.
//! - [`decode`] never panics, whatever the input. It allocates at most a small multiple of the
//!   input length, regardless of how many entries the input claims to contain.
//! - Decoding checks that log slices have no gaps and that their terms never decrease. All other
//!   validation is left to the core.
//! - The same envelope always has the same encoding.
//!
//! # Example
//!
//! ```
//! use raft_core::{EntryId, Envelope, Message, NodeId, Term};
//!
//! let envelope = Envelope {
//!     from: NodeId::new(1).ok_or("zero")?,
//!     to: NodeId::new(2).ok_or("zero")?,
//!     term: Term(5),
//!     message: Message::RequestVote { last: EntryId::new(4, 17), transfer: false, committed: None },
//! };
//! let bytes = raft_wire::encode(&envelope);
//! assert_eq!(raft_wire::decode(&bytes)?, envelope);
//!
//! let mut damaged = bytes.to_vec();
//! damaged[7] ^= 0x10;
//! assert!(raft_wire::decode(&damaged).is_err());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # What is not included
//!
//! - Compression, encryption, batching and version negotiation. These belong in the transport,
//!   which manages the connection.
//! - Zero-copy decoding of payloads. A receiver usually wants to reuse the buffer that it passes
//!   in.

#![no_std]

extern crate alloc;

use alloc::{boxed::Box, vec::Vec};

use bytes::Bytes;
/// Re-exported because [`DecodeError::Malformed`] contains a `postcard` error.
#[doc(no_inline)]
pub use postcard;
use postcard::ser_flavors::Flavor;
use raft_core::{Entry, Envelope, Message, NodeId, Term};

/// The version of the layout that [`encode`] writes and [`decode`] reads.
pub const VERSION: u8 = 2;

/// The length of the version and the checksum before the body.
const HEADER_LEN: usize = 5;

/// The length up to which a message is encoded without a vector that grows. Only messages with
/// entries, payloads or snapshots are longer.
const SHORT: usize = 96;

/// Encodes a message.
pub fn encode(envelope: &Envelope) -> Bytes {
    // The header comes first, and is known last.
    let mut short = Short { bytes: [0; SHORT], len: HEADER_LEN };
    if postcard::serialize_with_flavor(envelope, &mut short).is_ok() {
        let Short { mut bytes, len } = short;
        let checksum = crc32fast::hash(&bytes[HEADER_LEN..len]);
        bytes[0] = VERSION;
        bytes[1..HEADER_LEN].copy_from_slice(&checksum.to_le_bytes());
        // `copy_from_slice` would take a detour through a vector.
        return Box::<[u8]>::from(&bytes[..len]).into();
    }
    let mut message = Vec::with_capacity(HEADER_LEN + expected_len(envelope));
    message.push(VERSION);
    message.resize(HEADER_LEN, 0);
    let mut message = postcard::to_extend(envelope, message).expect("an envelope in memory has an encoding");
    let checksum = crc32fast::hash(&message[HEADER_LEN..]);
    message[1..HEADER_LEN].copy_from_slice(&checksum.to_le_bytes());
    message.into()
}

/// A short message while it is written. Nearly all numbers in a message take a single byte, so bytes
/// are added one by one.
struct Short {
    bytes: [u8; SHORT],
    len: usize,
}

impl Flavor for &mut Short {
    type Output = ();

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        *self.bytes.get_mut(self.len).ok_or(postcard::Error::SerializeBufferFull)? = byte;
        self.len += 1;
        Ok(())
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// The approximate length of a message's body. To reserve the memory at once is cheaper than to let
/// the buffer grow.
fn expected_len(envelope: &Envelope) -> usize {
    const WITHOUT_ENTRIES: usize = 48;
    const ENTRY_WITHOUT_PAYLOAD: usize = 8;
    let Message::AppendEntries { entries, commit: _ } = &envelope.message else { return WITHOUT_ENTRIES };
    let entry = |(_, entry): (_, &Entry)| ENTRY_WITHOUT_PAYLOAD + entry.payload.size().0 as usize;
    WITHOUT_ENTRIES + entries.iter().map(entry).sum::<usize>()
}

/// Like [`decode`], but does not verify the checksum. Use this for messages from a sender in the
/// same process, which cannot have been corrupted.
///
/// # Errors
/// Returns an error if `bytes` is not exactly one message produced by [`encode`].
pub fn decode_undamaged(bytes: &[u8]) -> Result<Envelope, DecodeError> {
    let (_, body) = split(bytes)?;
    read(body)
}

/// Decodes a message. Payloads are copied out of `bytes`.
///
/// # Errors
/// Returns an error if `bytes` is not exactly one message produced by [`encode`].
pub fn decode(bytes: &[u8]) -> Result<Envelope, DecodeError> {
    let (stated, body) = split(bytes)?;
    let computed = crc32fast::hash(body);
    if stated != computed {
        return Err(DecodeError::ChecksumMismatch { stated, computed });
    }
    read(body)
}

/// The header fields that every message starts with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Head {
    /// The sender's term. See [`Envelope::term`].
    pub term: Term,
    /// The message type. See [`Message::kind`].
    pub kind: &'static str,
}

/// The names of all messages, in the order of their declaration.
const KINDS: [&str; 14] = [
    "RequestPreVote",
    "RequestPreVoteReply",
    "RequestVote",
    "RequestVoteReply",
    "AppendEntries",
    "AppendEntriesReply",
    "Heartbeat",
    "HeartbeatReply",
    "TimeoutNow",
    "InstallSnapshot",
    "Propose",
    "ReadIndex",
    "ReadIndexReply",
    "TransferLeader",
];

/// Decodes only the header of a message from a sender in the same process, ignoring the rest.
///
/// # Errors
/// Returns an error if `bytes` does not start with a valid message header.
pub fn decode_head(bytes: &[u8]) -> Result<Head, DecodeError> {
    let (_, body) = split(bytes)?;
    let ((_from, _to, term, kind), _) = postcard::take_from_bytes::<(NodeId, NodeId, Term, u8)>(body)?;
    let kind = KINDS.get(usize::from(kind)).ok_or(postcard::Error::SerdeDeCustom)?;
    Ok(Head { term, kind })
}

/// The checksum and the body of a message.
fn split(bytes: &[u8]) -> Result<(u32, &[u8]), DecodeError> {
    let too_short = || DecodeError::TooShort { len: bytes.len() };
    let (&version, rest) = bytes.split_first().ok_or_else(too_short)?;
    if version != VERSION {
        return Err(DecodeError::UnknownVersion { version });
    }
    let (&stated, body) = rest.split_first_chunk().ok_or_else(too_short)?;
    Ok((u32::from_le_bytes(stated), body))
}

fn read(body: &[u8]) -> Result<Envelope, DecodeError> {
    let (envelope, trailing) = postcard::take_from_bytes(body)?;
    if !trailing.is_empty() {
        return Err(DecodeError::TrailingBytes { len: trailing.len() });
    }
    Ok(envelope)
}

/// The error returned when a message cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input is too short to contain a version and a checksum.
    #[error("the message is too short ({len} bytes)")]
    TooShort {
        /// The number of bytes.
        len: usize,
    },
    /// The sender uses a different layout version, or the first byte was corrupted.
    #[error("unsupported layout version {version} (expected {VERSION})")]
    UnknownVersion {
        /// The version found.
        version: u8,
    },
    /// The body was corrupted in transit.
    #[error("checksum mismatch: expected {stated:#010x}, computed {computed:#010x}")]
    ChecksumMismatch {
        /// The checksum stored in the message.
        stated: u32,
        /// The checksum computed from the body.
        computed: u32,
    },
    /// The checksum is correct, but the body is not a valid envelope.
    #[error("the message body is malformed")]
    Malformed(#[from] postcard::Error),
    /// The input has trailing bytes after the envelope.
    #[error("{len} trailing bytes after the message")]
    TrailingBytes {
        /// The number of trailing bytes.
        len: usize,
    },
}
