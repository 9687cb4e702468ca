//! The frames that replicas exchange, which carry Raft messages and snapshot chunks.
//!
//! The first byte of a frame identifies its kind:
//!
//! | byte | content |
//! |---|---|
//! | 0 | a message of the implementation, unchanged |
//! | 1 | a chunk of a snapshot |
//! | 2 | the reply to a chunk |
//!
//! Chunks and their replies are encoded with postcard and prefixed with a little-endian CRC-32 of
//! the encoded bytes.
//!
//! The first byte also encodes the format: values 3 to 5 are the same three kinds in format 2, and
//! so on. A replica refuses frames in a format that its version cannot read. So far, all formats
//! share the same layout.

use bytes::{Bytes, BytesMut};
use raft_types::EntryId;
use serde::{Deserialize, Serialize};

/// What one replica sends another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Frame<'a> {
    /// A message of the implementation.
    Message(&'a [u8]),
    /// Some bytes of a snapshot.
    Chunk(Chunk<'a>),
    /// The reply to a chunk.
    Reply(ChunkReply),
}

/// Some bytes of a snapshot, and a description of the whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Chunk<'a> {
    /// The last entry that the snapshot covers.
    pub(crate) last: EntryId,
    /// The length of the whole snapshot, in bytes.
    pub(crate) snapshot_len: u64,
    /// The CRC-32 of the whole snapshot.
    pub(crate) snapshot_checksum: u32,
    /// The message that the receiver's implementation gets when the snapshot has arrived.
    #[serde(borrow)]
    pub(crate) message: &'a [u8],
    /// The position of `bytes` in the snapshot.
    pub(crate) offset: u64,
    /// The bytes from `offset` on. If there are none, the sender asks how much of the snapshot the
    /// receiver has.
    #[serde(borrow)]
    pub(crate) bytes: &'a [u8],
}

/// The reply to a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChunkReply {
    /// The last entry that the snapshot covers.
    pub(crate) last: EntryId,
    /// How much of the snapshot the receiver has.
    pub(crate) received: Received,
}

/// How much of a snapshot a receiver has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Received {
    /// All bytes before this offset. If that is the whole snapshot, the receiver is about to make
    /// it durable.
    Before(u64),
    /// The receiver's implementation has got the message that came with the snapshot.
    HandedOver,
}

const MESSAGE: u8 = 0;
const CHUNK: u8 = 1;
const REPLY: u8 = 2;
/// The number of kinds of frames.
const KINDS: u8 = 3;

/// The format of a frame, from 1 on.
#[inline]
pub(crate) fn format_of(frame: &[u8]) -> u8 {
    frame.first().map_or(1, |first| 1 + first / KINDS)
}

/// Returns the implementation's own message, if the frame has nothing else.
pub fn message_in(frame: &[u8]) -> Option<&[u8]> {
    let (first, message) = frame.split_first()?;
    (first % KINDS == MESSAGE).then_some(message)
}

/// If the frame is a chunk, returns how many bytes it has of its snapshot, and the length of that snapshot.
pub fn chunk_in(frame: &[u8]) -> Option<(u64, u64)> {
    let Ok(Frame::Chunk(chunk)) = Frame::decode(frame) else { return None };
    Some((chunk.bytes.len() as u64, chunk.snapshot_len))
}

/// Marks a frame of format 1 as a frame of another format.
#[inline]
pub(crate) fn in_format(frame: Bytes, format: u8) -> Bytes {
    if format == 1 {
        return frame;
    }
    let mut frame = BytesMut::from(frame);
    frame[0] += KINDS * (format - 1);
    frame.freeze()
}

impl Frame<'_> {
    /// Encodes the frame in format 1.
    #[inline]
    pub(crate) fn encode(&self) -> Bytes {
        match self {
            Frame::Message(message) => {
                let mut frame = Vec::with_capacity(1 + message.len());
                frame.push(MESSAGE);
                frame.extend_from_slice(message);
                // The conversion of a vector would also consider spare capacity.
                frame.into_boxed_slice().into()
            }
            Frame::Chunk(chunk) => checked(CHUNK, chunk),
            Frame::Reply(reply) => checked(REPLY, reply),
        }
    }
}

impl<'a> Frame<'a> {
    /// Decodes a frame of any format.
    ///
    /// # Errors
    /// When the bytes are no frame. The error says why.
    #[inline]
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Self, String> {
        let (first, rest) = bytes.split_first().ok_or("an empty frame")?;
        match first % KINDS {
            MESSAGE => Ok(Frame::Message(rest)),
            CHUNK => verified(rest).map(Frame::Chunk),
            _ => verified(rest).map(Frame::Reply),
        }
    }
}

#[cold]
fn checked(kind: u8, content: &impl Serialize) -> Bytes {
    let mut frame =
        postcard::to_extend(content, vec![kind, 0, 0, 0, 0]).expect("numbers and bytes have an encoding");
    let checksum = crc32fast::hash(&frame[5..]);
    frame[1..5].copy_from_slice(&checksum.to_le_bytes());
    frame.into()
}

#[cold]
fn verified<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    let Some((checksum, content)) = bytes.split_first_chunk() else {
        return Err("a truncated frame".to_owned());
    };
    if crc32fast::hash(content) != u32::from_le_bytes(*checksum) {
        return Err("a frame with an invalid checksum".to_owned());
    }
    match postcard::take_from_bytes(content) {
        Ok((content, [])) => Ok(content),
        Ok(_) => Err("a frame with trailing bytes".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_read_as_they_were_written_and_anything_else_is_refused() {
        let last = EntryId::new(300, 7);
        let (message, bytes) = (&b"install"[..], &b"state"[..]);
        let chunk = Chunk { last, snapshot_len: 9, snapshot_checksum: 77, message, offset: 4, bytes };
        for frame in [
            Frame::Message(b""),
            Frame::Message(b"vote"),
            Frame::Chunk(chunk),
            Frame::Reply(ChunkReply { last, received: Received::Before(9) }),
            Frame::Reply(ChunkReply { last, received: Received::HandedOver }),
        ] {
            let encoded = frame.encode();
            assert_eq!(Frame::decode(&encoded).as_ref(), Ok(&frame));
            let newer = in_format(encoded.clone(), 2);
            assert_eq!((format_of(&encoded), format_of(&newer)), (1, 2));
            assert_eq!(Frame::decode(&newer).as_ref(), Ok(&frame));
            if matches!(frame, Frame::Message(_)) {
                continue;
            }
            for len in 0..encoded.len() {
                assert!(Frame::decode(&encoded[..len]).is_err(), "{frame:?} cut to {len} bytes");
            }
            for bit in 8..8 * encoded.len() {
                let mut damaged = encoded.to_vec();
                damaged[bit / 8] ^= 1 << (bit % 8);
                assert!(Frame::decode(&damaged).is_err(), "{frame:?} with bit {bit} flipped");
            }
        }
        assert!(Frame::decode(&[]).is_err());
    }
}
