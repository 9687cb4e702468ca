//! The calls that set sockets up.

use linux_raw_sys::{
    errno::*,
    general::{AT_FDCWD, O_CLOEXEC, O_NONBLOCK, O_RDWR, S_IFSOCK},
    net::*,
};

use super::{Kernel, Remark};
use crate::{
    call::{Call, Id, Outcome, Stop, ensure, refused, unsupported},
    descriptors::Object,
    disk::Follow,
    network::{Address, Options, family_of},
};

/// The flags that may be added to the type of a socket.
const TYPE_FLAGS: u32 = O_CLOEXEC | O_NONBLOCK;

/// The higher bits of a type are flags.
const MAX_TYPE: u32 = 0xf;

/// The maximum sizes of a socket address and of an option value.
const MAX_ADDRESS_BYTES: u32 = 128;
const MAX_OPTION_BYTES: usize = 1_024;

/// Returns whether the socket that a call asks for is a Unix socket, and whether it is a stream.
fn kind_of_socket(call: &Call<'_>) -> Outcome<(bool, bool)> {
    let family = call.flags(0);
    let kind = call.flags(1) & !TYPE_FLAGS;
    let protocol = call.flags(2);
    ensure(kind <= MAX_TYPE, EINVAL)?;
    let usual_protocol = match (family, kind) {
        // These fail without ending the run, because Go probes for IPv6 and libraries try other
        // protocols of netlink.
        (AF_INET6, _) => return Err(refused(EAFNOSUPPORT, "IPv6")),
        (AF_NETLINK, _) => return Err(refused(EAFNOSUPPORT, "netlink beyond interfaces")),
        (AF_UNIX, SOCK_STREAM | SOCK_DGRAM | SOCK_SEQPACKET) => AF_UNIX,
        (AF_INET, SOCK_STREAM) => IPPROTO_TCP as u32,
        (AF_INET, SOCK_DGRAM) => IPPROTO_UDP as u32,
        (AF_INET, SOCK_RAW) | (AF_PACKET, _) => return Err(refused(EPERM, "a raw socket")),
        (AF_INET | AF_UNIX, _) => return Err(refused(ESOCKTNOSUPPORT, &format!("a socket of type {kind}"))),
        _ => return Err(refused(EAFNOSUPPORT, &format!("a socket of family {family}"))),
    };
    ensure(protocol == 0 || protocol == usual_protocol, EPROTONOSUPPORT)?;
    Ok((family == AF_UNIX, kind != SOCK_DGRAM))
}

pub(super) fn report_address(
    call: &mut Call<'_>,
    address: Option<&Address>,
    at: u64,
    length_at: u64,
) -> Outcome {
    call.write_with_length(&address.map(Address::encode).unwrap_or_default(), at, length_at)
}

/// Returns the value that `setsockopt` is given.
pub(super) fn read_option(call: &mut Call<'_>) -> Outcome<Vec<u8>> {
    let length = usize::try_from(call.int(4)).or(Err(EINVAL))?;
    call.read(call.args[3], length.min(MAX_OPTION_BYTES))
}

/// Stores the result of `getsockopt`.
pub(super) fn report_option(call: &mut Call<'_>, value: impl FnOnce() -> Outcome<Vec<u8>>) -> Outcome {
    let room = usize::try_from(call.read_int(call.args[4])?).or(Err(EINVAL))?;
    let mut value = value()?;
    value.truncate(room);
    call.write(call.args[3], &value)?;
    call.write(call.args[4], &(value.len() as u32).to_le_bytes())
}

pub(super) fn read_address(call: &mut Call<'_>, at: u64, length: u32) -> Outcome<Vec<u8>> {
    ensure(length <= MAX_ADDRESS_BYTES, EINVAL)?;
    call.read(at, length as usize)
}

fn is_path(name: &[u8]) -> bool {
    name.first().is_some_and(|first| *first != 0)
}

impl Kernel {
    /// The socket in the first argument.
    pub(super) fn socket_of(&mut self, call: &Call<'_>) -> Outcome<Id> {
        let open = self.descriptors.usable(call.int(0))?;
        ensure(matches!(open.object, Object::Socket), ENOTSOCK)?;
        Ok(open.id)
    }

    /// Turns `EAGAIN`, `EINPROGRESS` and `EALREADY` into `Stop::Blocked`, unless the open file is
    /// non-blocking.
    pub(super) fn block<T>(&self, id: Id, outcome: Outcome<T>) -> Outcome<T> {
        let must_wait = matches!(outcome, Err(Stop::Error(EAGAIN | EINPROGRESS | EALREADY)));
        if !must_wait || self.descriptors.open[&id].flags & O_NONBLOCK != 0 {
            return outcome;
        }
        let has_timeout = self.network.sockets.get(&id).is_some_and(|socket| socket.limits_blocking())
            || self.netlink_options.get(&id).is_some_and(Options::limits_blocking);
        if has_timeout && !self.programs.are_running() {
            return unsupported("SO_RCVTIMEO or SO_SNDTIMEO on a blocking socket");
        }
        Err(Stop::Blocked)
    }

    /// Like [`block`](Self::block), but returns `if_shut` instead of blocking on a socket that is
    /// shut down for reading.
    pub(super) fn block_unless_shut<T>(
        &self,
        id: Id,
        outcome: Outcome<T>,
        if_shut: Outcome<T>,
    ) -> Outcome<T> {
        match self.block(id, outcome) {
            Err(Stop::Blocked)
                if self.network.sockets.get(&id).is_some_and(|socket| socket.is_readable()) =>
            {
                if_shut
            }
            outcome => outcome,
        }
    }

    pub(super) fn socket(&mut self, call: &Call<'_>) -> Outcome {
        let (is_unix, is_stream) = kind_of_socket(call)?;
        let number = self.descriptors.free(0)?;
        let id = self.network.open(is_unix, is_stream);
        self.network.sockets[&id].has_packets = call.flags(1) & MAX_TYPE == SOCK_SEQPACKET;
        Ok(self.add(number, id, O_RDWR | call.flags(1) & TYPE_FLAGS, Object::Socket))
    }

    pub(super) fn socketpair(&mut self, call: &mut Call<'_>) -> Outcome {
        let (is_unix, is_stream) = kind_of_socket(call)?;
        ensure(is_unix, EOPNOTSUPP)?;
        let [one, other] = self.free_pair(call, call.args[3])?.map(|number| {
            let id = self.network.open(is_unix, is_stream);
            self.network.sockets[&id].has_packets = call.flags(1) & MAX_TYPE == SOCK_SEQPACKET;
            self.add(number, id, O_RDWR | call.flags(1) & TYPE_FLAGS, Object::Socket);
            id
        });
        self.network.pair(one, other);
        Ok(0)
    }

    pub(super) fn bind(&mut self, call: &mut Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        let bytes = read_address(call, call.args[1], call.flags(2))?;
        let local = &self.network.sockets[&id].local;
        if !local.is_unix() {
            return self.network.bind(id, Address::Inet(Address::decode_inet(&bytes)?));
        }
        let name = Address::decode_unix(&bytes)?;
        // An empty name requests autobind: see unix(7).
        if name.is_empty() && local.is_bound() {
            return Ok(0);
        }
        ensure(!local.is_bound(), EINVAL)?;
        let mut node = None;
        if is_path(&name) {
            let path = self.path(AT_FDCWD, name.clone())?;
            let created = self.disk.create(&path, S_IFSOCK | 0o777);
            ensure(created != Err(EEXIST.into()), EADDRINUSE)?;
            node = Some(created?);
        }
        self.network.bind(id, Address::Unix { name, node })
    }

    /// Decodes the address to which a socket connects or sends.
    pub(super) fn destination(&mut self, id: Id, bytes: &[u8]) -> Outcome<Address> {
        if !self.network.sockets[&id].local.is_unix() {
            return Address::decode_inet(bytes).map(Address::Inet);
        }
        let name = Address::decode_unix(bytes)?;
        if !is_path(&name) {
            return Ok(Address::Unix { name, node: None });
        }
        let path = self.path(AT_FDCWD, name.clone())?;
        Ok(Address::Unix { name, node: Some(self.disk.find(&path, Follow::Always)?) })
    }

    pub(super) fn listen(&mut self, call: &Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        self.network.listen(id)?;
        if let Address::Inet(local) = self.network.sockets[&id].local {
            self.report_use(format!("listens on port {}", local.port()));
            self.remarks.push(Remark::Listens(local));
        }
        Ok(0)
    }

    pub(super) fn accept(&mut self, call: &mut Call<'_>, flags: u32) -> Outcome {
        self.descriptors.usable(call.int(0))?;
        ensure(flags & !TYPE_FLAGS == 0, EINVAL)?;
        let id = self.socket_of(call)?;
        let number = self.descriptors.free(0)?;
        let accepted = self.network.accept(id);
        let (accepted, peer) = self.block_unless_shut(id, accepted, Err(EINVAL.into()))?;
        self.remarks.extend(self.network.sockets[&id].lacks_reuse().then_some(Remark::NoAddressReuse));
        if call.args[1] != 0 {
            report_address(call, peer.as_ref(), call.args[1], call.args[2])
                .inspect_err(|_| self.network.close(accepted))?;
        }
        Ok(self.add(number, accepted, O_RDWR | flags, Object::Socket))
    }

    pub(super) fn connect(&mut self, call: &mut Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        let bytes = read_address(call, call.args[1], call.flags(2))?;
        if family_of(&bytes) == Some(AF_UNSPEC) {
            return unsupported("connect with AF_UNSPEC");
        }
        let address = self.destination(id, &bytes)?;
        if let Address::Inet(remote) = address {
            self.report_use(format!("connects to port {}", remote.port()));
            if self.network.sockets[&id].is_stream {
                self.note_dial(remote);
            }
        }
        let connected = self.network.connect(id, &address);
        // An unconnected socket polls as ready. Reset the known readiness, so that the process is
        // woken when the connection attempt completes.
        self.descriptors.open[&id].known_readiness = [false; 2];
        self.block(id, connected)
    }

    pub(super) fn getsockname(&mut self, call: &mut Call<'_>, is_of_peer: bool) -> Outcome {
        let id = self.socket_of(call)?;
        let socket = &self.network.sockets[&id];
        let address = if is_of_peer { socket.peer()? } else { &socket.local };
        report_address(call, Some(address), call.args[1], call.args[2])
    }

    pub(super) fn setsockopt(&mut self, call: &mut Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        self.network.sockets[&id].set_option((call.flags(1), call.flags(2)), read_option(call)?)
    }

    pub(super) fn getsockopt(&mut self, call: &mut Call<'_>) -> Outcome {
        let id = self.socket_of(call)?;
        let name = (call.flags(1), call.flags(2));
        report_option(call, || self.network.sockets[&id].option(name))
    }
}
