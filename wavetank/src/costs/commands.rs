//! Counts the clients' commands in a message whose format wavetank does not know.
//!
//! wavetank knows the bytes of each command, and a Raft has to pass them on. So it looks for them as they are, and in
//! hexadecimal, which is how a subprocess gets them. A string of JSON in base64 is decoded first, since that is how Go
//! writes bytes.
//!
//! Another encoding, such as a compressed one, hides the commands. The meter notices that followers gain entries
//! which it has not seen, or get [more bytes](super::hidden) than it can explain, and reports no figure.

use std::{cell::Cell, collections::BTreeMap};

use wavetank_process::{frame_command, request_in};
use wavetank_sim::{
    cluster::{Packet, Parcel},
    environment::network::InFlight,
};

/// The length of the request id with which a command begins: the client and the sequence number, in little endian.
const ID_BYTES: usize = 16;

/// The commands of a run.
pub(super) struct Commands {
    plain: Encoded,
    hexadecimal: Encoded,
}

/// The commands in one encoding.
struct Encoded {
    /// The upper half of each of the id's two numbers, which is 0 in any run.
    zeros: &'static [u8],
    /// Each command by its id.
    by_id: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Commands {
    /// Collects the commands of the requests among these messages.
    pub(super) fn of(messages: &[InFlight<Packet>]) -> Self {
        let mut plain = Encoded { zeros: &[0; 4], by_id: BTreeMap::new() };
        let mut hexadecimal = Encoded { zeros: b"00000000", by_id: BTreeMap::new() };
        for message in messages {
            let Parcel::Request { id, bytes } = &message.payload.parcel else { continue };
            let command = frame_command(*id, bytes);
            let text = hex::encode(&command).into_bytes();
            plain.by_id.insert(command[..ID_BYTES].to_vec(), command.to_vec());
            hexadecimal.by_id.insert(text[..2 * ID_BYTES].to_vec(), text);
        }
        Self { plain, hexadecimal }
    }

    /// How many times as long as the shortest command the longest one is, at most.
    pub(super) fn spread(&self) -> u64 {
        let lengths = || self.plain.by_id.values().map(|command| command.len() as u64);
        lengths().max().zip(lengths().min()).map_or(1, |(longest, shortest)| longest.div_ceil(shortest))
    }

    pub(super) fn count_in(&self, packet: &Packet) -> u64 {
        match &packet.parcel {
            Parcel::Peer(bytes) => self.count_in_bytes(bytes),
            Parcel::Typed(message) => {
                let found = Cell::new(0);
                message.text_with(&|bytes| {
                    found.set(found.get() + u64::from(request_in(bytes).is_some()));
                    None
                });
                found.get()
            }
            Parcel::Request { .. } | Parcel::Reply { .. } => 0,
        }
    }

    fn count_in_bytes(&self, bytes: &[u8]) -> u64 {
        // The first byte of a replica's frame is 0. JSON has no other.
        let is_binary = bytes.get(1..).is_some_and(|rest| rest.contains(&0));
        let plain = if is_binary { self.plain.count_in(bytes) } else { 0 };
        let found = if plain == 0 { self.hexadecimal.count_in(bytes) } else { plain };
        #[cfg(feature = "pipe")]
        if found == 0 {
            use base64::prelude::{BASE64_STANDARD, Engine as _};
            let strings = bytes.split(|byte| *byte == b'"').filter(|string| ID_BYTES < string.len());
            let decoded = strings.filter_map(|string| BASE64_STANDARD.decode(string).ok());
            return decoded.map(|inner| self.count_in_bytes(&inner)).sum();
        }
        found
    }
}

impl Encoded {
    fn count_in(&self, bytes: &[u8]) -> u64 {
        let quarter = self.zeros.len();
        let (mut found, mut at) = (0, 0);
        while at + 4 * quarter <= bytes.len() {
            // This runs for every byte of every message, so the cheapest test comes first.
            let may_be_id = bytes[at + quarter] == self.zeros[0]
                && bytes[at + quarter..].starts_with(self.zeros)
                && bytes[at + 3 * quarter..].starts_with(self.zeros);
            let command = if may_be_id { self.by_id.get(&bytes[at..at + 4 * quarter]) } else { None };
            match command {
                Some(command) if bytes[at..].starts_with(command) => {
                    found += 1;
                    at += command.len();
                }
                _ => at += 1,
            }
        }
        found
    }
}

#[cfg(test)]
#[cfg(feature = "pipe")]
mod tests {
    use base64::prelude::{BASE64_STANDARD, Engine as _};
    use bytes::Bytes;
    use wavetank_process::{ClientId, RequestId};
    use wavetank_sim::environment::{
        network::{Endpoint, MessageId},
        time::Time,
    };

    use super::*;

    #[test]
    fn commands_are_found_in_each_known_encoding() {
        let (id, bytes) = (RequestId { client: ClientId(300), sequence: 2 }, Bytes::from_static(b"put"));
        let command = frame_command(id, &bytes);
        let end = Endpoint::Client(id.client);
        let commands = Commands::of(&[InFlight {
            id: MessageId { copy: 0, event: 1, to: end, nth: 0 },
            from: end,
            to: end,
            sent: Time::ZERO,
            due: Time::ZERO,
            payload: Packet { parcel: Parcel::Request { id, bytes }, description: None },
            held: false,
        }]);
        let text = hex::encode(&command);
        // In a binary format, the length before a string may look like a digit.
        let binary = format!("\0\0\x016{text}6{text}6{text}");
        let in_go = format!(r#"{{"type":"AppendEntries","data":"{}"}}"#, BASE64_STANDARD.encode(binary));
        assert_eq!(commands.count_in_bytes(&[&[0, 9][..], &command, &command, &[0; 40]].concat()), 2);
        assert_eq!(commands.count_in_bytes(format!(r#"{{"entries":["{text}"]}}"#).as_bytes()), 1);
        assert_eq!(commands.count_in_bytes(in_go.as_bytes()), 3);
        assert_eq!(commands.count_in_bytes(&frame_command(id, b"get")), 0, "no client has sent this");
    }
}
