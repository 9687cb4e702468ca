//! A call that blocks is told when to try again.

use std::mem;

use linux_raw_sys::{general::*, net::*};
use wavetank_linux::Stop;

use super::wire::{ADDRESS_BYTES, CLIENT, MILLISECOND, SECOND, SERVER, TCP, Wire, address_of};
use crate::{
    dice::{Dice, NoteOnPanic, seeds},
    process::Process,
    request::{PAGE, Request, ints, room, unix_address, words},
};

#[derive(Clone, Copy)]
enum Kind {
    Pipe,
    UnixStream,
    UnixDatagram,
    File,
    Udp,
    UnixListener,
    Tcp,
}

const OTHER_THAN_TCP: [Kind; 6] =
    [Kind::Pipe, Kind::UnixStream, Kind::UnixDatagram, Kind::File, Kind::Udp, Kind::UnixListener];

/// Opens two blocking descriptors whose calls affect each other, here or on the other server.
fn open_two(process: &mut Process, kind: Kind) -> [i32; 2] {
    let descriptors = match kind {
        Kind::Pipe => call!(process, __NR_pipe2, ints(&[0, 0]), 0).ends(),
        Kind::UnixStream => call!(process, __NR_socketpair, AF_UNIX, SOCK_STREAM, 0, ints(&[0, 0])).ends(),
        Kind::UnixDatagram => call!(process, __NR_socketpair, AF_UNIX, SOCK_DGRAM, 0, ints(&[0, 0])).ends(),
        Kind::File => {
            [(); 2].map(|()| call!(process, __NR_openat, AT_FDCWD, "file", O_CREAT | O_RDWR, 0o600).value())
        }
        Kind::Udp => [process.bound(SOCK_DGRAM), process.socket(SOCK_DGRAM)],
        Kind::UnixListener => {
            let sockets = [(); 2].map(|()| call!(process, __NR_socket, AF_UNIX, SOCK_STREAM, 0).value());
            call!(process, __NR_bind, sockets[0], unix_address("s"), unix_address("s").len()).value();
            call!(process, __NR_listen, sockets[0], 1).value();
            sockets
        }
        Kind::Tcp => {
            let socket = process.socket(SOCK_STREAM);
            process.set(socket, TCP, TCP_USER_TIMEOUT, 1_000);
            [process.listener(), socket]
        }
    };
    for descriptor in descriptors {
        call!(process, __NR_fcntl, descriptor, F_SETFL, 0).value();
    }
    descriptors
}

fn choose_request(dice: &mut Dice, descriptor: i32) -> Request {
    // As on Linux, the writer of a pipe is woken only for a whole page.
    let length = PAGE * dice.pick(&[1, 3, 25]);
    match dice.below(24) {
        0 => request!(__NR_shutdown, descriptor, dice.below(3)),
        1 => request!(__NR_close, descriptor),
        2 => request!(__NR_flock, descriptor, dice.pick(&[LOCK_SH, LOCK_EX, LOCK_UN])),
        3 => request!(__NR_fcntl, descriptor, F_OFD_SETLKW, words(&[dice.below(3) as i64, 0, 0, 0])),
        4 => request!(__NR_setsockopt, descriptor, SOL_SOCKET, SO_SNDBUF, ints(&[length as i32]), 4),
        5 => request!(__NR_connect, descriptor, unix_address("s"), unix_address("s").len()),
        6..10 => request!(__NR_connect, descriptor, address_of(dice.pick(&[CLIENT, SERVER])), ADDRESS_BYTES),
        10..13 => request!(__NR_accept4, descriptor, 0, 0, 0),
        13..17 => request!(__NR_read, descriptor, room(length), length),
        _ => request!(__NR_write, descriptor, room(length), length),
    }
}

/// Repeats the client's blocked call. Returns it if it still blocks.
fn repeat(process: &mut Process, blocked: Request) -> Option<Request> {
    let was_told = mem::take(&mut process.may_retry);
    let outcome = process.perform(&blocked).outcome;
    let still_blocks = outcome == Err(Stop::Blocked);
    assert!(was_told || still_blocks, "nothing woke {blocked:?}, which returns {outcome:?}");
    still_blocks.then_some(blocked)
}

#[test]
fn no_wake_up_is_missed() {
    for seed in seeds(300) {
        let _note = NoteOnPanic(seed);
        let (wire, dice) = (&mut Wire::new(seed), &mut Dice(seed));
        wire.faults.loss_percent = dice.pick(&[0, 0, 60]);
        let kind = if dice.one_in(2) { Kind::Tcp } else { dice.pick(&OTHER_THAN_TCP) };
        let [one, other] = open_two(&mut wire.client, kind);
        open_two(&mut wire.server, kind);
        let accepted = one.max(other) + 1;
        let mut blocked = None::<Request>;
        for _ in 0..100 {
            let descriptor = dice.pick(&[one, other, accepted]);
            let request = choose_request(dice, descriptor);
            match (dice.below(3), &blocked) {
                (0, _) => _ = wire.server.call(request),
                (_, None) => {
                    wire.client.may_retry = false;
                    blocked =
                        (wire.client.perform(&request).outcome == Err(Stop::Blocked)).then_some(request);
                }
                // As on Linux, closing a descriptor does not wake the threads that wait for it.
                (_, Some(blocked)) if request.number == __NR_close && blocked.int(0) == descriptor => (),
                _ => _ = wire.client.call(request),
            }
            if let Some(next) = wire.next_event() {
                wire.advance(next);
            }
            blocked = blocked.and_then(|blocked| repeat(&mut wire.client, blocked));
        }
    }
}

#[test]
fn a_blocked_read_is_woken_by_data_and_not_by_an_acknowledgement() {
    let (mut wire, near, far) = Wire::connected();
    call!(wire.client, __NR_fcntl, near, F_SETFL, 0).value();
    wire.client.write(near, b"question").unwrap();
    assert_eq!(wire.client.read(near, 9), Err(Stop::Blocked));
    wire.wait(SECOND);
    assert!(!wire.client.may_retry);
    wire.server.write(far, b"answer").unwrap();
    assert_eq!(wire.wait_until(|wire| wire.client.may_retry), MILLISECOND);
    assert_eq!(wire.client.read(near, 9), Ok(b"answer".to_vec()));
}

#[test]
fn a_blocked_lock_is_woken_however_the_obstacle_goes() {
    for (number, how) in [(__NR_flock, LOCK_UN), (__NR_flock, LOCK_SH), (__NR_close, 0)] {
        let mut process = Process::new(CLIENT, 0);
        let [holder, waiter] = open_two(&mut process, Kind::File);
        call!(process, __NR_flock, holder, LOCK_EX).value();
        let lock = request!(__NR_flock, waiter, LOCK_SH);
        assert_eq!(process.perform(&lock).outcome, Err(Stop::Blocked));
        assert!(!process.may_retry);
        call!(process, number, holder, how).value();
        assert!(repeat(&mut process, lock).is_none());
    }
}
