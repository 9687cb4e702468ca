//! Steps that set and get the options of sockets.

use linux_raw_sys::{general::*, net::*};

use super::sockets;
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Pair, SOCKETS},
    },
    dice::Dice,
    request::{ints, room},
};

const TCP: u32 = IPPROTO_TCP as u32;

/// The options whose defaults are the same on every computer.
const READABLE: &[(u32, u32)] = &[
    (SOL_SOCKET, SO_TYPE),
    (SOL_SOCKET, SO_DOMAIN),
    (SOL_SOCKET, SO_PROTOCOL),
    (SOL_SOCKET, SO_ACCEPTCONN),
    (SOL_SOCKET, SO_REUSEADDR),
    (SOL_SOCKET, SO_REUSEPORT),
    (SOL_SOCKET, SO_KEEPALIVE),
    (SOL_SOCKET, SO_BROADCAST),
    (SOL_SOCKET, SO_LINGER),
    (SOL_SOCKET, SO_RCVTIMEO_OLD),
    (TCP, TCP_NODELAY),
    (TCP, TCP_USER_TIMEOUT),
];

fn read(pair: &mut Pair<'_>, dice: &mut Dice, socket: i32, (level, name): (u32, u32)) -> Compared {
    let length = dice.pick(&[1, 4, 4, 20]);
    call!(pair, __NR_getsockopt, socket, level, name, room(length), ints(&[length as i32])).map(drop)
}

pub(super) fn get(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    let option =
        if dice.one_in(2) { (SOL_SOCKET, SO_ERROR) } else { dice.pick(Row::Options.limits(READABLE)) };
    read(pair, dice, socket, option)
}

pub(super) fn set(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    // No time is so short that it could pass during a sequence.
    let (level, name, number) = match dice.below(7) {
        0 => {
            (SOL_SOCKET, dice.pick(&[SO_KEEPALIVE, SO_BROADCAST, SO_TYPE, SO_ERROR]), dice.pick(&[0, 1, -7]))
        }
        1 | 2 => (
            TCP,
            dice.pick(&[TCP_KEEPIDLE, TCP_KEEPINTVL, TCP_KEEPCNT]),
            dice.pick(&[0, 127, 128, 32_767, 32_768]),
        ),
        3 => (TCP, TCP_USER_TIMEOUT, dice.pick(&[-1, 0, 600_000])),
        _ => (SOL_SOCKET, SO_LINGER, dice.pick(&[0, 1, 5])),
    };
    let (value, length) = (ints(&[number, Row::Options.limits(0), 9]), dice.pick(&[2, 4, 8, 8, 12]));
    if call!(pair, __NR_setsockopt, socket, level, name, value, length)?.outcome.is_ok() {
        read(pair, dice, socket, (level, name))?;
    }
    Ok(())
}

pub(super) fn size_buffer(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let kind = dice.pick(SOCKETS);
    let socket = sockets::create(pair, dice, kind)?;
    let (name, size) = (dice.pick(&[SO_SNDBUF, SO_RCVBUF]), dice.pick(Row::Buffers.limits(&[4_096, 50_001])));
    call!(pair, __NR_setsockopt, socket, SOL_SOCKET, name, ints(&[size]), size_of::<i32>())?;
    read(pair, dice, socket, (SOL_SOCKET, name))?;
    call!(pair, __NR_close, socket).map(drop)
}
