//! The formats of commands and snapshots, and the mechanism that members use to announce which
//! formats they support.
//!
//! | format | commands | snapshots |
//! |---|---|---|
//! | 1 | a [request](crate::Request) | the state, encoded with postcard |
//! | 2 | `fe 02`, the server's start number (8 bytes, little endian), a request | ten `ff` bytes, `02`, the start numbers, the state |
//!
//! Later formats start with the same marker bytes, followed by their own format number. To add a
//! format, increment [`FORMAT`], add a row to this table, and write the new format only when
//! [`Replica::common_format`](wavetank_process::Replica::common_format) allows it.
//!
//! A member announces the newest format it can read by sending a no-op command whose sequence
//! number is the format number. It sends the command from one of its own
//! [clients](crate::client_of), which makes no other requests. Every version of the store therefore
//! records announcements as ordinary sessions. Like any session, an announcement expires with the
//! first request from the member's next incarnation. A member that restarts with an older version
//! is counted as supporting the new format until it makes that request.

use std::collections::BTreeMap;

use bytes::Bytes;
use linearizability::specifications::key_value::Command;
use wavetank_process::{ClientId, RequestId, raft_core::NodeId};

use crate::{
    clients::{client_of, server_of},
    encode,
};

/// The newest format that this version reads.
pub(crate) const FORMAT: u8 = 2;

/// The first byte of commands in all formats but the first. No request begins with it.
const LATER_COMMAND: u8 = 0xfe;
/// The first bytes of snapshots in all formats but the first. The first format begins with a number
/// in postcard, and these bytes are not such a number.
const LATER_SNAPSHOT: [u8; 10] = [0xff; 10];

/// The client that announces a server's formats. The server makes no other requests as this client.
const ANNOUNCER: u16 = u16::MAX;

/// The format of a command.
pub(crate) fn of_command(command: &[u8]) -> u8 {
    if let [LATER_COMMAND, format, ..] = command { *format } else { 1 }
}

/// Encodes a request in format 2.
pub(crate) fn command(start: u64, request: &[u8]) -> Bytes {
    [&[LATER_COMMAND, 2], &start.to_le_bytes()[..], request].concat().into()
}

/// Splits a command into the number of the server's start (0 if there is none) and the request.
///
/// # Errors
/// When the command is cut short, or in a format that this version does not read. The error says
/// so.
pub(crate) fn request_in(command: &[u8]) -> Result<(u64, &[u8]), String> {
    let later = match command {
        [LATER_COMMAND, 2, rest @ ..] => rest,
        [LATER_COMMAND, format, ..] => return Err(format!("unsupported command format {format}")),
        _ => return Ok((0, command)),
    };
    let (start, request) = later.split_first_chunk().ok_or("the command is truncated")?;
    Ok((u64::from_le_bytes(*start), request))
}

/// The beginning of a snapshot, before the state, in the oldest format that can hold it.
pub(crate) fn snapshot_head(starts: &BTreeMap<u64, u64>) -> Vec<u8> {
    if starts.is_empty() { Vec::new() } else { [&LATER_SNAPSHOT[..], &[2], &encode(starts)[..]].concat() }
}

/// Splits a snapshot into the state and the numbers of starts.
///
/// # Errors
/// When the snapshot is damaged, or in a format that this version does not read. The error says so.
pub(crate) fn state_in(snapshot: &[u8]) -> Result<(&[u8], BTreeMap<u64, u64>), String> {
    match snapshot.strip_prefix(&LATER_SNAPSHOT) {
        None => Ok((snapshot, BTreeMap::new())),
        Some([2, rest @ ..]) => {
            let (starts, state) = postcard::take_from_bytes(rest).map_err(|error| error.to_string())?;
            Ok((state, starts))
        }
        Some([format, ..]) => Err(format!(
            "the snapshot has format {format}, but this version only supports formats up to {FORMAT}: run a \
             newer version"
        )),
        Some([]) => Err("the snapshot is truncated".to_owned()),
    }
}

/// The request by which a member announces that it reads [`FORMAT`].
pub(crate) fn announcement(member: NodeId, start: u64) -> Option<(RequestId, Bytes)> {
    let client = client_of(member, start, ANNOUNCER)?;
    let nothing = Command::PutAll { values: BTreeMap::new() };
    Some((RequestId { client, sequence: u64::from(FORMAT) }, encode(&nothing)))
}

/// Whether a client is the one that announces formats for this member.
pub(crate) fn announces_for(client: ClientId, member: NodeId) -> bool {
    server_of(client) == Some(member) && client.0 & u64::from(ANNOUNCER) == u64::from(ANNOUNCER)
}
