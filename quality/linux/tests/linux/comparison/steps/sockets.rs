//! Steps that set sockets up and shut them down.

use std::net::SocketAddrV4;

use linux_raw_sys::{general::*, net::*};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, Pair, SOCKETS},
    },
    dice::Dice,
    request::{inet_address, int_at, ints, room, unix_address},
};

pub(super) const UNIX: &[Kind] = &[Kind::UnixStream, Kind::UnixDatagram];
pub(super) const ADDRESS_BYTES: usize = 48;

/// More connections than a sequence makes.
const BACKLOG: i32 = 128;

/// An address that suits this socket, and belongs to the test.
pub(super) fn address(pair: &Pair<'_>, dice: &mut Dice, socket: i32) -> Vec<u8> {
    if !pair.is(socket, UNIX) {
        return inet_address(SocketAddrV4::new(pair.host.ip(), dice.pick(&pair.host.ports)));
    }
    let abstract_name = format!("\0wavetank-{:016x}", xxh3_64(pair.host.top.as_bytes()));
    unix_address(dice.pick(&["a", "b", "b\0", "d/a", &abstract_name, &abstract_name]))
}

fn type_flags(dice: &mut Dice) -> u32 {
    dice.pick(&[O_NONBLOCK, O_NONBLOCK, O_NONBLOCK | O_CLOEXEC, 0])
}

fn type_of(kind: Kind) -> u32 {
    if matches!(kind, Kind::Tcp | Kind::UnixStream) { SOCK_STREAM } else { SOCK_DGRAM }
}

pub(super) fn create(pair: &mut Pair<'_>, dice: &mut Dice, kind: Kind) -> Compared<i32> {
    let family = if UNIX.contains(&kind) { AF_UNIX } else { AF_INET };
    let socket = call!(pair, __NR_socket, family, type_of(kind) | type_flags(dice), 0)?.value();
    let mut switch_on =
        |level, name| call!(pair, __NR_setsockopt, socket, level, name, ints(&[1]), size_of::<i32>());
    if kind == Kind::Tcp {
        switch_on(IPPROTO_TCP as u32, Row::Options.limits(TCP_NODELAY))?;
    }
    if !Row::Ports.excuses(kind == Kind::Udp) && dice.one_in(2) {
        switch_on(SOL_SOCKET, SO_REUSEADDR)?;
    }
    Ok(socket)
}

pub(super) fn open(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let kind = dice.pick(pair.protocols);
    create(pair, dice, kind).map(drop)
}

/// Makes all the calls that lead to a connection.
pub(super) fn connected(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let kind = dice.pick(pair.protocols);
    if UNIX.contains(&kind) && dice.one_in(2) {
        return call!(pair, __NR_socketpair, AF_UNIX, type_of(kind) | type_flags(dice), 0, ints(&[0, 0]))
            .map(drop);
    }
    let (server, client) = (create(pair, dice, kind)?, create(pair, dice, kind)?);
    let address = address(pair, dice, server);
    call!(pair, __NR_bind, server, address.clone(), address.len())?;
    call!(pair, __NR_listen, server, Row::Buffers.limits(BACKLOG))?;
    call!(pair, __NR_connect, client, address.clone(), address.len())?;
    if !dice.one_in(5)
        && call!(pair, __NR_accept4, server, 0, 0, type_flags(dice))?.outcome.is_ok()
        && dice.one_in(2)
    {
        call!(pair, __NR_close, server)?;
    }
    Ok(())
}

/// The address that a socket has on Linux.
fn own_address(pair: &mut Pair<'_>, socket: i32) -> Vec<u8> {
    let reply =
        call!(pair.host.linux, __NR_getsockname, socket, room(ADDRESS_BYTES), ints(&[ADDRESS_BYTES as i32]));
    reply.buffers[0][..int_at(&reply.buffers[1], 0) as usize].to_vec()
}

/// Whether this is a TCP socket that was shut down without a connection, or whose connection has ended or failed.
fn is_spent(pair: &mut Pair<'_>, socket: i32) -> bool {
    pair.is(socket, &[Kind::Tcp]) && {
        let inode = pair.real_status(socket).unwrap().inode;
        pair.used_sockets.contains(&inode) && pair.poll(socket) & POLLHUP != 0
    }
}

pub(super) fn bind(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    let is_unix = pair.is(socket, UNIX);
    // Versions differ in whether a second `bind` looks at the path first.
    let is_second = is_unix && own_address(pair, socket) != unix_address("");
    if Row::Reconnecting.excuses(is_spent(pair, socket)) {
        return Ok(());
    }
    let address = match Row::Variants.excuses(is_second) || dice.one_in(6) {
        true if is_unix => unix_address(""),
        true => inet_address(SocketAddrV4::new(pair.host.ip(), 0)),
        false => address(pair, dice, socket),
    };
    call!(pair, __NR_bind, socket, address.clone(), address.len()).map(drop)
}

pub(super) fn listen(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    if Row::Reconnecting.excuses(is_spent(pair, socket)) {
        return Ok(());
    }
    call!(pair, __NR_listen, socket, Row::Buffers.limits(BACKLOG)).map(drop)
}

pub(super) fn connect(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    let address = address(pair, dice, socket);
    if Row::Reconnecting.excuses(is_spent(pair, socket) && pair.has_called(&[__NR_shutdown])) {
        return Ok(());
    }
    if Row::Ports.excuses(pair.is(socket, &[Kind::Tcp]) && own_address(pair, socket) == address) {
        return Ok(());
    }
    call!(pair, __NR_connect, socket, address.clone(), address.len()).map(drop)
}

pub(super) fn accept(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (socket, length) = (pair.choose(dice, SOCKETS), dice.pick(&[4, ADDRESS_BYTES]));
    call!(pair, __NR_accept4, socket, room(length), ints(&[length as i32]), type_flags(dice)).map(drop)
}

pub(super) fn name(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (socket, length) = (pair.choose(dice, SOCKETS), dice.pick(&[0, 4, ADDRESS_BYTES, ADDRESS_BYTES]));
    let asks_for_peer = dice.one_in(2) || Row::Reconnecting.excuses(is_spent(pair, socket));
    let number = if asks_for_peer { __NR_getpeername } else { __NR_getsockname };
    call!(pair, number, socket, room(length), ints(&[length as i32])).map(drop)
}

pub(super) fn shut_down(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    call!(pair, __NR_shutdown, pair.choose(dice, SOCKETS), dice.pick(&[SHUT_RD, SHUT_WR, SHUT_WR, SHUT_RDWR]))
        .map(drop)
}
