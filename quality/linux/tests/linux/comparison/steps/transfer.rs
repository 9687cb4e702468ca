//! Steps that read, write, send and receive.

use linux_raw_sys::{general::*, net::*};

use super::{
    files::offset,
    sockets::{self, ADDRESS_BYTES},
};
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, ON_DISK, Pair, SOCKETS},
    },
    dice::Dice,
    request::{Arg, ints, room, vectors},
};

/// The default of `net.unix.max_dgram_qlen`.
const MAX_UNIX_DATAGRAMS: usize = 10;

fn length(pair: &Pair<'_>, dice: &mut Dice, descriptor: i32) -> usize {
    if pair.is(descriptor, ON_DISK) && dice.one_in(2) {
        offset(dice)
    } else if pair.is(descriptor, &[Kind::Counter]) {
        Row::Events.limits(size_of::<u64>())
    } else {
        dice.pick(Row::Buffers.limits(&[0, 1, 5, 20, 60]))
    }
}

fn may_be_full(pair: &Pair<'_>, socket: i32) -> bool {
    let sent = pair.log.iter().filter(|(request, kind, outcome)| {
        let sends =
            matches!(request.number, __NR_write | __NR_writev | __NR_sendto | __NR_sendmsg | __NR_sendmmsg);
        sends && *kind == Some(Kind::UnixDatagram) && outcome.is_ok()
    });
    pair.is(socket, &[Kind::UnixDatagram]) && MAX_UNIX_DATAGRAMS <= sent.count()
}

/// Whether a Unix datagram without an address may fail with `ENOTCONN` or with `EPIPE`.
fn has_two_errors(pair: &mut Pair<'_>, socket: i32) -> bool {
    pair.is(socket, &[Kind::UnixDatagram])
        && pair.has_called(&[__NR_shutdown])
        && call!(pair.host.linux, __NR_getpeername, socket, room(0), ints(&[0])).outcome.is_err()
}

/// Two `struct iovec` that have these bytes between them.
fn halves(dice: &mut Dice, bytes: &[u8]) -> Arg {
    let (first, second) = bytes.split_at(dice.below(bytes.len() + 1));
    vectors(&[first, second])
}

/// A `struct mmsghdr`, which begins with a `struct msghdr`.
fn header(dice: &mut Dice, name: Arg, name_length: usize, bytes: &[u8]) -> Arg {
    Arg::Fields(vec![
        name,
        name_length.into(),
        halves(dice, bytes),
        2.into(),
        0.into(),
        0.into(),
        0.into(),
        0.into(),
    ])
}

fn transfer(
    pair: &mut Pair<'_>,
    dice: &mut Dice,
    descriptor: i32,
    bytes: Vec<u8>,
    numbers: [u32; 4],
) -> Compared {
    let [plain, vectored, positioned, both] = numbers;
    let length = bytes.len();
    let request = match dice.below(if pair.is(descriptor, ON_DISK) { 5 } else { 12 }) {
        0 => request!(vectored, descriptor, halves(dice, &bytes), 2),
        1 => request!(positioned, descriptor, bytes, length, offset(dice)),
        2 if both == __NR_pwritev && dice.below(2) == 0 => {
            request!(__NR_pwritev2, descriptor, halves(dice, &bytes), 2, offset(dice), 0, RWF_DSYNC)
        }
        2 => request!(both, descriptor, halves(dice, &bytes), 2, offset(dice)),
        _ => request!(plain, descriptor, bytes, length),
    };
    pair.call(request).map(drop)
}

pub(super) fn write(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let descriptor = pair.choose(dice, &[&[Kind::File, Kind::PipeWriter], SOCKETS].concat());
    if Row::Buffers.excuses(may_be_full(pair, descriptor))
        || Row::Variants.excuses(has_two_errors(pair, descriptor))
    {
        return Ok(());
    }
    let length = length(pair, dice, descriptor);
    let bytes = dice.bytes(length);
    transfer(pair, dice, descriptor, bytes, [__NR_write, __NR_writev, __NR_pwrite64, __NR_pwritev])
}

pub(super) fn read(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let descriptor = pair.choose(dice, &[&[Kind::File, Kind::PipeReader], SOCKETS].concat());
    if pair.is(descriptor, &[Kind::Folder]) {
        // At the end of a listing, ext4 has an offset at which any read is invalid.
        call!(pair, __NR_lseek, descriptor, Row::Listings.limits(0), SEEK_SET)?;
    }
    let bytes = room(length(pair, dice, descriptor));
    transfer(pair, dice, descriptor, bytes, [__NR_read, __NR_readv, __NR_pread64, __NR_preadv])
}

pub(super) fn send(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    if Row::Buffers.excuses(may_be_full(pair, socket)) {
        return Ok(());
    }
    let length = length(pair, dice, socket);
    let (bytes, flags) = (dice.bytes(length), dice.flags(2, &[MSG_DONTWAIT, MSG_NOSIGNAL]));
    let address = sockets::address(pair, dice, socket);
    let has_address = dice.one_in(if pair.is(socket, &[Kind::Udp, Kind::UnixDatagram]) { 2 } else { 12 });
    let has_address = has_address || Row::Variants.excuses(has_two_errors(pair, socket));
    let (name_length, name) = if has_address { (address.len(), address.into()) } else { (0, Arg::from(0)) };
    match dice.below(2) {
        0 => call!(pair, __NR_sendto, socket, bytes, length, flags, name, name_length).map(drop),
        _ if pair.model.is_binary && dice.one_in(3) => call!(
            pair,
            __NR_sendmmsg,
            socket,
            header(dice, name, name_length, &bytes),
            Row::Buffers.limits(1),
            flags
        )
        .map(drop),
        _ => call!(pair, __NR_sendmsg, socket, header(dice, name, name_length, &bytes), flags).map(drop),
    }
}

pub(super) fn receive(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let socket = pair.choose(dice, SOCKETS);
    let (length, flags) = (length(pair, dice, socket), dice.flags(3, &[MSG_DONTWAIT, MSG_PEEK]));
    let (bytes, name) = (room(length), room(ADDRESS_BYTES));
    let request = match dice.below(3) {
        0 => request!(__NR_recvfrom, socket, bytes, length, flags, 0, 0),
        1 => request!(__NR_recvfrom, socket, bytes, length, flags, name, ints(&[ADDRESS_BYTES as i32])),
        _ if pair.model.is_binary && dice.one_in(3) => {
            request!(
                __NR_recvmmsg,
                socket,
                header(dice, 0.into(), 0, &bytes),
                Row::Buffers.limits(1),
                flags,
                0
            )
        }
        _ => {
            let flags = flags | dice.flags(2, &[MSG_CMSG_CLOEXEC]);
            request!(__NR_recvmsg, socket, header(dice, name.into(), ADDRESS_BYTES, &bytes), flags)
        }
    };
    pair.call(request).map(drop)
}

pub(super) fn send_file(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let streams = &[Kind::PipeWriter, Kind::Tcp, Kind::UnixStream];
    let target = pair.choose(dice, streams);
    if Row::Fallbacks.excuses(!pair.is(target, streams)) {
        return Ok(());
    }
    let file = call!(pair, __NR_openat, AT_FDCWD, "sent", O_CREAT | O_RDWR, 0o600)?.value();
    // Linux does not copy these bytes, so they must not change while they are unread.
    call!(pair, __NR_pwrite64, file, "some content", 12, 0)?;
    let offset = dice.pick(&[0.into(), Arg::Fields(vec![5.into()])]);
    call!(pair, __NR_sendfile, target, file, offset, dice.pick(&[3, 20]))?;
    call!(pair, __NR_lseek, file, 0, SEEK_CUR)?;
    call!(pair, __NR_close, file).map(drop)
}
