//! Steps that only binaries take: they poll, wait, and use counters and timers.

use linux_raw_sys::{general::*, net::MSG_WAITALL};

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, EVENTS, Kind, ON_DISK, PIPES, Pair, SOCKETS},
    },
    dice::Dice,
    request::{Arg, Request, ints, room, words},
};

pub(super) const FOR_EVER: i32 = -1;

/// More entries than an `epoll` of a sequence has, and more descriptors than its process has.
const MAX_EVENTS: usize = 64;
const SELECTED: usize = 1_024;

/// No sequence lasts this many seconds.
const LATE: i64 = 1_000;

fn pollable(pair: &Pair<'_>, dice: &mut Dice) -> i32 {
    pair.choose(dice, &[&[Kind::Counter, Kind::Timer], PIPES, SOCKETS].concat())
}

pub(super) fn create(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let flags = dice.flags(2, &[O_NONBLOCK, O_CLOEXEC]);
    let request = match dice.below(5) {
        0 => request!(__NR_epoll_create1, flags),
        1 | 2 => {
            request!(__NR_timerfd_create, dice.pick(&[CLOCK_MONOTONIC, CLOCK_REALTIME, CLOCK_TAI]), flags)
        }
        _ => request!(__NR_eventfd2, dice.below(3), flags | dice.flags(3, &[EFD_SEMAPHORE])),
    };
    pair.call(request).map(drop)
}

fn addition(counter: i32, dice: &mut Dice) -> Request {
    request!(__NR_write, counter, words(&[dice.pick(&[0, 1, 1, 2, -1, -2])]), size_of::<u64>())
}

pub(super) fn count(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let descriptor = pair.choose(dice, &[Kind::Counter, Kind::Timer]);
    let length = dice.pick(&[4, 8, 8, 16]);
    match dice.below(2) {
        _ if !pair.is(descriptor, EVENTS) => create(pair, dice),
        0 => pair.call(addition(descriptor, dice)).map(drop),
        _ => call!(pair, __NR_read, descriptor, room(length), length).map(drop),
    }
}

/// The two clocks differ, so a timer is off, due, or far from due.
pub(super) fn set_timer(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let timer = pair.choose(dice, &[Kind::Timer]);
    let (flags, times) = dice.pick(Row::Computer.limits(&[
        (0, [0, 0, 0, 0]),
        (0, [0, 0, LATE, 0]),
        (0, [LATE, 5, LATE, 0]),
        (0, [LATE, 0, 0, 1]),
        (TFD_TIMER_ABSTIME, [0, 0, 0, 1]),
        (0, [0, 0, 0, -1]),
        (O_APPEND, [0, 0, 0, 0]),
    ]));
    call!(pair, __NR_timerfd_settime, timer, flags, words(&times), room(size_of::<itimerspec>()))?;
    call!(pair, __NR_timerfd_gettime, timer, room(size_of::<itimerspec>())).map(drop)
}

/// A periodic timer expires many times, and is not read.
pub(super) fn ignore_ticks(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let poller = call!(pair, __NR_epoll_create1, 0)?.value();
    let timer = call!(pair, __NR_timerfd_create, CLOCK_MONOTONIC, 0)?.value();
    call!(
        pair,
        __NR_epoll_ctl,
        poller,
        EPOLL_CTL_ADD,
        timer,
        event(EPOLLIN | dice.flags(2, &[EPOLLET]), timer)
    )?;
    call!(pair, __NR_timerfd_settime, timer, 0, words(&[0, 1, 0, 1]), 0)?;
    pair.call(epoll_wait(poller, 0))?;
    pair.call(epoll_wait(poller, 0))?;
    call!(pair, __NR_close, timer)?;
    call!(pair, __NR_close, poller).map(drop)
}

/// A `struct epoll_event`.
fn event(events: u32, data: i32) -> Vec<u8> {
    ints(&[events.cast_signed(), data, 0])
}

pub(super) fn watch(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let poller = pair.choose(dice, &[Kind::Poller]);
    let descriptor = pollable(pair, dice);
    let operation = dice.pick(&[EPOLL_CTL_ADD, EPOLL_CTL_ADD, EPOLL_CTL_ADD, EPOLL_CTL_MOD, EPOLL_CTL_DEL]);
    let events =
        dice.flags(2, &[EPOLLIN, EPOLLIN, EPOLLOUT, EPOLLRDHUP, EPOLLET]) | dice.flags(6, &[EPOLLONESHOT]);
    // Linux wakes the writers of TCP for each segment after a shutdown, and those of other sockets for each freed buffer.
    let reads_tcp = events & EPOLLIN != 0 && pair.is(descriptor, &[Kind::Tcp]);
    let repeats_edges = events & EPOLLOUT != 0 && pair.is(descriptor, SOCKETS) && !reads_tcp;
    let events = if Row::Events.excuses(repeats_edges) { events & !EPOLLET } else { events };
    call!(pair, __NR_epoll_ctl, poller, operation, descriptor, event(events, descriptor)).map(drop)
}

pub(super) fn epoll_wait(poller: i32, timeout: i32) -> Request {
    let room = room(MAX_EVENTS * size_of::<epoll_event>());
    request!(__NR_epoll_wait, poller, room, Row::Events.limits(MAX_EVENTS), timeout)
}

/// Returns a call that polls, and its descriptors.
fn polling(pair: &Pair<'_>, dice: &mut Dice, timeout: i32) -> (Request, [i32; 2]) {
    let descriptors = [pollable(pair, dice), pollable(pair, dice)];
    match dice.below(4) {
        0 => {
            let entries =
                descriptors.map(|it| [it, dice.pick(&[POLLIN, POLLIN, POLLOUT, POLLRDHUP]).cast_signed()]);
            (request!(__NR_poll, ints(entries.as_flattened()), entries.len(), timeout), descriptors)
        }
        // Versions disagree about a descriptor that was opened with `O_PATH`.
        1 if !Row::Variants.excuses(descriptors.iter().any(|it| pair.is(*it, ON_DISK))) => {
            let mut sets = [(); 3].map(|()| vec![0_u8; SELECTED / 8]);
            for descriptor in descriptors.map(|it| it as usize) {
                sets[dice.pick(&[0, 0, 0, 1, 2])][descriptor / 8] |= 1 << (descriptor % 8);
            }
            let [readable, writable, urgent] = sets;
            let timeout = if timeout == 0 { words(&[0, 0]) } else { Arg::from(0) };
            (
                request!(__NR_select, pair.host.descriptors.end, readable, writable, urgent, timeout),
                descriptors,
            )
        }
        _ => {
            let poller = pair.choose(dice, &[Kind::Poller]);
            (epoll_wait(poller, timeout), [poller; 2])
        }
    }
}

pub(super) fn poll(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    pair.call(polling(pair, dice, 0).0).map(drop)
}

pub(super) fn wait(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let descriptor = pollable(pair, dice);
    let length = dice.pick(&[8, 30]);
    let (request, descriptors) = match dice.below(5) {
        0 if pair.is(descriptor, &[Kind::Counter]) => (addition(descriptor, dice), [descriptor; 2]),
        // Without blocking, a Unix socket loses its pending error to a partial read.
        0 if !Row::Variants
            .excuses(pair.is(descriptor, &[Kind::UnixStream]) && pair.poll(descriptor) & POLLERR != 0) =>
        {
            (request!(__NR_recvfrom, descriptor, room(length), length, MSG_WAITALL, 0, 0), [descriptor; 2])
        }
        1 if !pair.is(descriptor, &[Kind::Folder]) => {
            (request!(__NR_read, descriptor, room(length), length), [descriptor; 2])
        }
        _ => polling(pair, dice, FOR_EVER),
    };
    pair.wait(request, &descriptors)
}

pub(super) fn control(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let descriptor = pollable(pair, dice);
    let command = dice.pick(&[libc::FIONREAD, libc::FIONBIO, libc::FIONBIO, libc::FIOCLEX, libc::FIONCLEX]);
    call!(pair, __NR_ioctl, descriptor, command, ints(&[dice.pick(&[0, 0, 1])]))?;
    call!(pair, __NR_fcntl, descriptor, F_GETFD)?;
    call!(pair, __NR_fcntl, descriptor, F_GETFL).map(drop)
}
