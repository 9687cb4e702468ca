//! As much of rtnetlink(7) as it takes to list a server's interfaces, `lo` and `eth0`, and their addresses.

use std::mem::offset_of;

use linux_raw_sys::{
    errno::*,
    general::*,
    net::{
        AF_INET, AF_INET6, AF_NETLINK, MSG_DONTWAIT, MSG_PEEK, MSG_TRUNC, SO_DOMAIN, SO_ERROR, SO_PROTOCOL,
        SO_RCVBUF, SO_SNDBUF, SO_TYPE, SOCK_RAW, SOL_NETLINK, SOL_SOCKET, msghdr,
    },
    netlink::{rt_scope_t::RT_SCOPE_HOST, *},
};

use super::{
    Kernel,
    interfaces::{self, Interface},
    sockets::{read_option, report_option},
};
use crate::{
    call::{Buffers, Call, Id, Outcome, ensure, refused},
    descriptors::Object,
    events::Event,
    network::{MAX_BUFFER, Options},
};

const HEADER_BYTES: usize = size_of::<nlmsghdr>();

/// Appends attributes, each with its type, to a message.
fn with_attributes(mut message: Vec<u8>, attributes: &[(u16, &[u8])]) -> Vec<u8> {
    const HEAD_BYTES: usize = 4;
    for (kind, value) in attributes {
        message.extend_from_slice(
            [(HEAD_BYTES + value.len()) as u16, *kind].map(u16::to_le_bytes).as_flattened(),
        );
        message.extend_from_slice(value);
        message.resize(message.len().next_multiple_of(HEAD_BYTES), 0);
    }
    message
}

impl Interface {
    /// A `struct ifinfomsg` with its attributes.
    fn link(&self) -> Vec<u8> {
        let head = [u32::from(self.hardware) << u16::BITS, self.index, self.flags, 0]
            .map(u32::to_le_bytes)
            .as_flattened()
            .to_vec();
        let broadcast = [if self.ip.is_loopback() { 0 } else { u8::MAX }; 6];
        let attributes = [
            (IFLA_IFNAME, self.name),
            (IFLA_MTU, &self.mtu.to_le_bytes()),
            (IFLA_ADDRESS, &self.hardware_address),
            (IFLA_BROADCAST, &broadcast),
        ];
        with_attributes(head, &attributes.map(|(kind, value)| (kind as u16, value)))
    }

    /// A `struct ifaddrmsg` with its attributes.
    fn address(&self) -> Vec<u8> {
        let scope = if self.ip.is_loopback() { RT_SCOPE_HOST as u8 } else { 0 };
        let head = [[AF_INET as u8, self.prefix, IFA_F_PERMANENT as u8, scope], self.index.to_le_bytes()]
            .as_flattened()
            .to_vec();
        let ip = self.ip.octets();
        let broadcast = self.broadcast().map(|address| address.octets());
        let mut attributes = vec![(IFA_ADDRESS as u16, &ip[..]), (IFA_LOCAL as u16, &ip)];
        attributes.extend(broadcast.as_ref().map(|address| (IFA_BROADCAST as u16, &address[..])));
        attributes.push((IFA_LABEL as u16, self.name));
        with_attributes(head, &attributes)
    }
}

/// Returns the datagram that answers a request. Any other request fails as it would without netlink.
fn dump(request: &[u8], server: u64, port: u32) -> Outcome<Vec<u8>> {
    let header = request.first_chunk::<HEADER_BYTES>().ok_or(EINVAL)?;
    let [_, _, kind, flags, sequence @ .., _, _] = header.as_chunks::<2>().0 else { unreachable!() };
    let is_dump = u16::from_le_bytes(*flags) & NLM_F_DUMP as u16 != 0;
    let (answer, describe): (u16, fn(&Interface) -> Vec<u8>) = match u16::from_le_bytes(*kind) {
        kind if is_dump && kind == RTM_GETLINK as u16 => (RTM_NEWLINK as u16, Interface::link),
        kind if is_dump && kind == RTM_GETADDR as u16 => (RTM_NEWADDR as u16, Interface::address),
        _ => return Err(refused(EAFNOSUPPORT, "netlink beyond interfaces")),
    };
    let [loopback, ethernet] = interfaces::of(server).each_ref().map(describe);
    let wants_ipv6 = request.get(HEADER_BYTES) == Some(&(AF_INET6 as u8));
    let mut datagram = Vec::new();
    for (kind, body) in
        [(answer, &loopback[..]), (answer, &ethernet), (NLMSG_DONE as u16, &0_u32.to_le_bytes())]
    {
        if kind == RTM_NEWADDR as u16 && wants_ipv6 {
            continue;
        }
        datagram.extend_from_slice(&((HEADER_BYTES + body.len()) as u32).to_le_bytes());
        datagram.extend_from_slice([kind, NLM_F_MULTI as u16].map(u16::to_le_bytes).as_flattened());
        datagram.extend_from_slice(sequence.as_flattened());
        datagram.extend_from_slice(&port.to_le_bytes());
        datagram.extend_from_slice(body);
    }
    Ok(datagram)
}

/// Stores a `struct sockaddr_nl`, if it is wanted. The kernel's port is 0.
fn report_port(call: &mut Call<'_>, port: u32, [at, length_at]: [u64; 2]) -> Outcome {
    let address = [AF_NETLINK, port, 0].map(u32::to_le_bytes);
    if at == 0 { Ok(0) } else { call.write_with_length(address.as_flattened(), at, length_at) }
}

fn receive(
    unread: &mut Vec<u8>,
    call: &mut Call<'_>,
    buffers: &Buffers,
    name: [u64; 2],
    flags: u32,
) -> Outcome {
    ensure(!unread.is_empty(), EAGAIN)?;
    report_port(call, 0, name)?;
    let stored = call.scatter(buffers, unread)?;
    let count = if flags & MSG_TRUNC == 0 { stored } else { unread.len() as u64 };
    if flags & MSG_PEEK == 0 {
        unread.clear();
    }
    Ok(count)
}

fn option(options: &Options, name: (u32, u32)) -> Outcome<Vec<u8>> {
    let number = match name {
        (SOL_SOCKET, SO_TYPE) => SOCK_RAW,
        (SOL_SOCKET, SO_DOMAIN) => AF_NETLINK,
        (SOL_SOCKET, SO_PROTOCOL) => NETLINK_ROUTE,
        (SOL_SOCKET, SO_SNDBUF | SO_RCVBUF) if !options.is_on(name) => MAX_BUFFER,
        (SOL_SOCKET, SO_ERROR) | (SOL_NETLINK, _) if !options.is_on(name) => 0,
        _ => return options.value(name),
    };
    Ok(number.to_le_bytes().into())
}

#[expect(non_upper_case_globals, reason = "these are Linux's names")]
impl Kernel {
    pub(super) fn concerns_netlink(&mut self, number: u32, call: &Call<'_>) -> bool {
        match number {
            __NR_socket => call.flags(0) == AF_NETLINK && call.flags(2) == NETLINK_ROUTE,
            __NR_bind | __NR_getsockname | __NR_sendto | __NR_sendmsg | __NR_recvfrom | __NR_recvmsg
            | __NR_connect | __NR_setsockopt | __NR_getsockopt | __NR_write => self
                .descriptors
                .usable(call.int(0))
                .is_ok_and(|open| matches!(open.object, Object::Event(Event::Netlink(_)))),
            _ => false,
        }
    }

    /// Only the timeouts have an effect, since each reply fits into any buffer.
    fn netlink_option(&mut self, number: u32, id: Id, call: &mut Call<'_>) -> Outcome {
        let name @ (level, _) = (call.flags(1), call.flags(2));
        ensure(matches!(level, SOL_SOCKET | SOL_NETLINK), ENOPROTOOPT)?;
        self.netlink_options.retain(|id, _| self.descriptors.open.contains_key(id));
        let options = self.netlink_options.entry(id).or_default();
        match number {
            __NR_setsockopt => options.set(name, read_option(call)?),
            _ => report_option(call, || option(options, name)),
        }
    }

    pub(super) fn netlink(&mut self, number: u32, call: &mut Call<'_>) -> Outcome {
        if number == __NR_socket {
            return self.add_event(Event::Netlink(Vec::new()), call.flags(1) & (O_CLOEXEC | O_NONBLOCK));
        }
        let open = self.descriptors.usable(call.int(0))?;
        let id = open.id;
        let Object::Event(Event::Netlink(unread)) = &mut open.object else { unreachable!() };
        let (buffers, name, flags) = match number {
            // The interfaces never change, so a subscriber misses nothing.
            __NR_bind | __NR_connect => return Ok(0),
            __NR_getsockname => return report_port(call, self.process_id, [call.args[1], call.args[2]]),
            __NR_write => (call.buffer(1), [0; 2], 0),
            __NR_sendto | __NR_recvfrom => (call.buffer(1), [call.args[4], call.args[5]], call.flags(3)),
            __NR_sendmsg | __NR_recvmsg => {
                let [name, _, vectors, count] = call.read_words(call.args[1])?;
                let length_at = call.args[1] + offset_of!(msghdr, msg_namelen) as u64;
                (call.vectors(vectors, count)?, [name, length_at], call.flags(2))
            }
            _ => return self.netlink_option(number, id, call),
        };
        if matches!(number, __NR_write | __NR_sendto | __NR_sendmsg) {
            ensure(unread.is_empty(), EBUSY)?;
            *unread = dump(&call.gather(&buffers, buffers.len())?, self.settings.server, self.process_id)?;
            return Ok(buffers.len() as u64);
        }
        let reported = if buffers.len() < unread.len() { MSG_TRUNC } else { 0 };
        let received = receive(unread, call, &buffers, name, flags);
        if number == __NR_recvmsg && received.is_ok() {
            call.write_words(call.args[1] + offset_of!(msghdr, msg_controllen) as u64, &[0])?;
            call.write(call.args[1] + offset_of!(msghdr, msg_flags) as u64, &reported.to_le_bytes())?;
        }
        if flags & MSG_DONTWAIT == 0 { self.block(id, received) } else { received }
    }
}
