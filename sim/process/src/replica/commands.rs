//! The form of a client's command in the log. It begins with the request's id, by which a replica knows
//! whom to answer.

use bytes::{BufMut, Bytes, BytesMut};

use crate::process::{ClientId, RequestId};

/// Encodes a command for the log as the request id followed by the client's bytes.
pub fn frame_command(id: RequestId, command: &[u8]) -> Bytes {
    let mut framed = BytesMut::with_capacity(16 + command.len());
    framed.put_u64_le(id.client.0);
    framed.put_u64_le(id.sequence);
    framed.put_slice(command);
    framed.freeze()
}

/// Splits a command from the log into the request id and the client's bytes. Returns `None` if the
/// bytes cannot have been proposed by a [`Replica`](crate::Replica).
pub fn unframe_command(framed: &[u8]) -> Option<(RequestId, &[u8])> {
    let (client, rest) = framed.split_first_chunk()?;
    let (sequence, command) = rest.split_first_chunk()?;
    let client = ClientId(u64::from_le_bytes(*client));
    Some((RequestId { client, sequence: u64::from_le_bytes(*sequence) }, command))
}

/// Like [`unframe_command`], for a log in which the Raft may have its own commands, or wrap those of
/// clients. Their first bytes would be an id that no run reaches.
pub fn request_in(command: &[u8]) -> Option<(RequestId, &[u8])> {
    const MOST_REQUESTS: u64 = 1 << 24;
    unframe_command(command).filter(|(id, _)| id.client.0.max(id.sequence) < MOST_REQUESTS)
}
