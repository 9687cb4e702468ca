//! Finds the messages that are too long for the commands that were recognised in them.
//!
//! A Raft may send each entry once as it is, and repeat it in another encoding. Only the size of those messages shows
//! that. The run itself provides the scale: its shortest message with a command, and the shortest of that kind.

use std::collections::BTreeMap;

use wavetank_process::MessageKind;
use wavetank_sim::{cluster::Packet, environment::network::Size};

/// A message between servers, other than a snapshot.
pub(super) struct Weighed<'a> {
    kind: &'a str,
    has_known_kind: bool,
    bytes: u64,
    /// The number of commands that were recognised in it.
    pub(super) commands: u64,
}

impl<'a> Weighed<'a> {
    pub(super) fn of(packet: &'a Packet, commands: u64) -> Self {
        let (Size::Message(bytes) | Size::Snapshot(bytes)) = packet.size(None);
        Self {
            kind: packet.kind(),
            has_known_kind: packet.known_kind() != MessageKind::Other,
            bytes,
            commands,
        }
    }
}

/// The lengths of the shortest messages of a kind that carries commands.
#[derive(Clone, Copy)]
struct Scale {
    any: u64,
    with_command: u64,
}

/// Counts the messages that may hide a command. `spread` is how many times longer than another a command can be.
pub(super) fn count_suspects(messages: &[Weighed<'_>], spread: u64) -> u64 {
    let mut scales = BTreeMap::new();
    for Weighed { kind, bytes, .. } in messages.iter().filter(|message| 0 < message.commands) {
        let scale = scales.entry(*kind).or_insert(Scale { any: *bytes, with_command: *bytes });
        scale.with_command = scale.with_command.min(*bytes);
    }
    for message in messages {
        scales.entry(message.kind).and_modify(|scale| scale.any = scale.any.min(message.bytes));
    }
    let smallest = scales.values().min_by_key(|scale| scale.with_command);
    let is_suspect = |message: &&Weighed<'_>| {
        // A repetition may have a kind of its own, unlike a vote or a reply.
        let scale = scales.get(message.kind).or(smallest.filter(|_| !message.has_known_kind));
        scale.is_some_and(|&Scale { any, with_command }| match message.commands {
            0 => any.midpoint(with_command) < message.bytes,
            // This leaves room for a header with each command, and for one more entry.
            commands => (commands + 1) * spread * with_command < message.bytes,
        })
    };
    messages.iter().filter(is_suspect).count() as u64
}
