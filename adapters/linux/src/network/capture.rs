//! Converts the messages between kernels to a capture in the pcap format, with real IP, TCP and UDP headers.

use std::{collections::BTreeMap, mem, net::SocketAddrV4, time::Duration};

use etherparse::{IpHeaders, PacketBuilder, PacketBuilderStep, TcpHeader, TcpOptionElement};
use pcap_file::{
    DataLink, Endianness,
    pcap::{PcapHeader, PcapPacket, PcapTsResolution, PcapWriter},
};

use super::segment::{Kind, Segment};
use crate::call::Id;

const MAX_PAYLOAD: usize = 65_000;
const TIME_TO_LIVE: u8 = 64;

const FIN: u8 = 0x01;
const SYN: u8 = 0x02;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;
/// The shift count of TCP's window scale option (RFC 7323).
const WINDOW_SCALE: u8 = 8;
const SCALE_OPTION: [TcpOptionElement; 2] =
    [TcpOptionElement::Noop, TcpOptionElement::WindowScale(WINDOW_SCALE)];

type Ends = [SocketAddrV4; 2];

#[derive(Clone, Copy, Debug)]
struct Connection {
    /// The client, then the server.
    ends: Ends,
    /// The initial sequence number. It differs between connections, so that Wireshark detects port reuse.
    first_sequence: u32,
}

/// What one end of a connection has sent so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Sent {
    bytes: u64,
    acknowledged: u64,
    flags: u8,
}

/// A capture that is being written.
#[derive(Debug)]
pub struct Capture {
    file: PcapWriter<Vec<u8>>,
    /// Keyed by the server and the socket that opened the connection.
    connections: BTreeMap<(u64, Id), Connection>,
    /// Keyed by the ends, and by the first sequence number.
    sent: BTreeMap<(Ends, u32), Sent>,
}

impl Default for Capture {
    fn default() -> Self {
        let header = PcapHeader {
            datalink: DataLink::RAW,
            ts_resolution: PcapTsResolution::NanoSecond,
            endianness: Endianness::Little,
            ..PcapHeader::default()
        };
        Self {
            file: PcapWriter::with_header(Vec::new(), header).expect("a vector takes everything"),
            connections: BTreeMap::new(),
            sent: BTreeMap::new(),
        }
    }
}

fn ip_packet([from, to]: Ends) -> PacketBuilderStep<IpHeaders> {
    PacketBuilder::ipv4(from.ip().octets(), to.ip().octets(), TIME_TO_LIVE)
}

impl Capture {
    /// Adds a message that one server has sent to another. `time` counts from the Unix epoch.
    pub fn add(&mut self, time: Duration, [sender, receiver]: [u64; 2], message: &[u8]) {
        for segment in Segment::decode_all(message) {
            match (segment.kind, segment.addresses()) {
                (Kind::Datagram, Some((from, to, data))) => {
                    let mut packet = Vec::new();
                    let headers = ip_packet([from, to]).udp(from.port(), to.port());
                    headers.write_to_vec(&mut packet, data).expect("the kernel refuses longer datagrams");
                    self.add_packet(time, &packet);
                }
                (Kind::Open, Some((from, to, _))) => {
                    let new = Connection { ends: [from, to], first_sequence: time.as_micros() as u32 };
                    self.connections.entry((sender, segment.sender)).or_insert(new);
                }
                _ => (),
            }
            if let Some(&connection) = self.connections.get(&(sender, segment.sender)) {
                self.add_segment(time, connection, &segment);
            } else if let Some(mut connection) = self.connections.get(&(receiver, segment.receiver)).copied()
            {
                connection.ends.reverse();
                self.add_segment(time, connection, &segment);
            }
        }
    }

    /// Returns how many bytes to omit from the start of a segment. Each repeats all that is not acknowledged, and
    /// Wireshark would not decode what follows that. A segment with nothing new is a real retransmission.
    fn repeated_bytes(
        &mut self,
        connection: Connection,
        segment: &Segment,
        flags: u8,
        length: usize,
    ) -> usize {
        let sent = self.sent.entry((connection.ends, connection.first_sequence)).or_default();
        let bytes = sent.bytes.max(segment.offset + length as u64);
        let before = mem::replace(sent, Sent { bytes, acknowledged: segment.acknowledged, flags });
        if before == *sent { 0 } else { length.min(before.bytes.saturating_sub(segment.offset) as usize) }
    }

    fn add_segment(
        &mut self,
        time: Duration,
        connection @ Connection { ends, first_sequence }: Connection,
        segment: &Segment,
    ) {
        let (flags, mut data) = match segment.kind {
            Kind::Open => (SYN, &[][..]),
            Kind::Accept => (SYN | ACK, &[][..]),
            Kind::Data => (ACK, &segment.payload[..]),
            Kind::End | Kind::Killed => (FIN | ACK, &segment.payload[..]),
            Kind::Reset => (RST | ACK, &[][..]),
            // The whole segment follows its part.
            Kind::Part | Kind::Datagram | Kind::Unreachable => return,
        };
        let repeated = self.repeated_bytes(connection, segment, flags, data.len());
        data = &data[repeated..];
        // The handshake takes one sequence number.
        let number_of = |offset: u64| first_sequence.wrapping_add((1 + offset) as u32);
        let (mut sequence, options) = if flags & SYN == 0 {
            (number_of(segment.offset + repeated as u64), &[][..])
        } else {
            (first_sequence, &SCALE_OPTION[..])
        };
        let acknowledged = if flags & ACK == 0 { 0 } else { number_of(segment.acknowledged) };
        let scale = if flags & SYN == 0 { WINDOW_SCALE } else { 0 };
        let window = segment.window_end.saturating_sub(segment.acknowledged).div_ceil(1 << scale);
        let window = u16::try_from(window).unwrap_or(u16::MAX);
        loop {
            let (part, rest) = data.split_at(data.len().min(MAX_PAYLOAD));
            let flags = if rest.is_empty() { flags } else { ACK };
            let has = |flag| flags & flag != 0;
            let mut header = TcpHeader {
                acknowledgment_number: acknowledged,
                fin: has(FIN),
                syn: has(SYN),
                rst: has(RST),
                ack: has(ACK),
                ..TcpHeader::new(ends[0].port(), ends[1].port(), sequence, window)
            };
            header.set_options(options).expect("the options are short");
            let mut packet = Vec::new();
            ip_packet(ends).tcp_header(header).write_to_vec(&mut packet, part).expect("a part fits a packet");
            self.add_packet(time, &packet);
            if rest.is_empty() {
                return;
            }
            sequence = sequence.wrapping_add(part.len() as u32);
            data = rest;
        }
    }

    fn add_packet(&mut self, time: Duration, packet: &[u8]) {
        let packet = PcapPacket::new(time, packet.len() as u32, packet).expect("a run ends before 2106");
        self.file.write_packet(&packet).expect("the file takes every IP packet");
    }

    /// Returns the content of the file.
    pub fn into_bytes(self) -> Vec<u8> {
        self.file.into_inner()
    }
}
