//! Steps that duplicate, configure and close descriptors, and make pipes.

use linux_raw_sys::general::*;

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Pair},
    },
    dice::Dice,
    request::{PAGE, ints, room},
};

pub(super) fn close(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    call!(pair, __NR_close, pair.choose_any(dice)).map(drop)
}

pub(super) fn control(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (one, other) = (pair.choose_any(dice), pair.choose_any(dice));
    let request = match dice.below(8) {
        0 => request!(__NR_dup, one),
        1 => request!(__NR_dup2, one, other),
        2 => request!(__NR_dup3, one, other, dice.flags(2, &[O_CLOEXEC])),
        3 => request!(__NR_fcntl, one, dice.pick(&[F_DUPFD, F_DUPFD_CLOEXEC]), other),
        4 => request!(__NR_fcntl, one, F_SETFD, dice.below(4)),
        5 => request!(__NR_ioctl, one, Row::Fallbacks.limits(libc::TCGETS), room(size_of::<termios>())),
        _ => request!(__NR_fcntl, one, F_SETFL, dice.flags(2, &[O_APPEND, O_NONBLOCK, O_RDWR, O_SYNC])),
    };
    pair.call(request)?;
    call!(pair, __NR_fcntl, other, F_GETFD)?;
    call!(pair, __NR_fcntl, other, F_GETFL).map(drop)
}

pub(super) fn pipe(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    call!(pair, __NR_pipe2, ints(&[0, 0]), dice.flags(2, &[O_NONBLOCK, O_CLOEXEC])).map(drop)
}

pub(super) fn fill_pipe(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    const USUAL_PAGES: usize = 16;
    let [reader, writer] = call!(pair, __NR_pipe2, ints(&[0, 0]), O_NONBLOCK)?.ends();
    // A user who has many pipes gets smaller ones.
    let capacity = call!(pair.host.linux, __NR_fcntl, writer, F_GETPIPE_SZ).value() as usize;
    let rounds = if Row::Variants.excuses(capacity != USUAL_PAGES * PAGE) { 0 } else { 4 };
    for _ in 0..rounds {
        let length = Row::Buffers.limits(PAGE) * dice.pick(&[1, USUAL_PAGES - 1, USUAL_PAGES + 1]);
        let (number, end) = if dice.one_in(3) { (__NR_read, reader) } else { (__NR_write, writer) };
        call!(pair, number, end, dice.bytes(length), length)?;
        pair.compare_news()?;
    }
    call!(pair, __NR_close, reader).map(drop)
}
