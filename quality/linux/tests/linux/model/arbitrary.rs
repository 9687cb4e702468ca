//! No argument and no message makes a kernel panic.

use linux_raw_sys::{general::*, net::*};
use wavetank_linux::{CALLS, Kernel, Scope, refuse, render};

use super::wire::{CLIENT, SECOND, SERVER, Wire, address_of};
use crate::{
    dice::{Dice, NoteOnPanic, seeds},
    request::{Arg, PAGE, Request, ints, unix_address},
};

const MAP: u64 = 1 << 16;
const LAST_PAGE: u64 = (PAGE as u64).wrapping_neg();
const EDGES: [u64; 11] = [
    16,
    512,
    PAGE as u64,
    MAP,
    u32::MAX as u64,
    1 << 40,
    LAST_PAGE / 2 - PAGE as u64 / 2,
    u64::MAX / 2,
    1 << 63,
    LAST_PAGE,
    u64::MAX,
];

fn number(dice: &mut Dice) -> u64 {
    match dice.below(4) {
        0 => dice.pick(&EDGES),
        1 => dice.below(3) as u64,
        _ => dice.below(13) as u64,
    }
}

fn argument(dice: &mut Dice) -> Arg {
    match dice.below(16) {
        0 => dice
            .pick(&["", "/", "..", "file", "a", "a/b", "/etc/hosts", "/dev/stdout", "/proc/self/exe"])
            .into(),
        1 => dice
            .pick(&[address_of(CLIENT), address_of(SERVER), address_of(99), unix_address("fourteen bytes")])
            .into(),
        2 => Arg::Fields((0..7).map(|_| argument(dice)).collect()),
        3 => dice.bytes(PAGE).into(),
        4 => AT_FDCWD.into(),
        _ => number(dice).into(),
    }
}

/// Returns a client that has something of each kind open, and valid calls on them to start from.
fn busy_client() -> (Wire, Vec<Request>) {
    let (mut wire, near, _) = Wire::connected();
    let client = &mut wire.client;
    let file = call!(client, __NR_openat, AT_FDCWD, "file", O_CREAT | O_RDWR, 0o600).value();
    let valid = vec![
        request!(__NR_pwrite64, file, "bytes", 5, 0),
        request!(__NR_mmap, MAP, PAGE, PROT_READ, MAP_SHARED, file, 0),
        request!(__NR_mremap, MAP, PAGE, PAGE, MREMAP_MAYMOVE, 2 * MAP),
        request!(__NR_mmap, MAP, PAGE, PROT_READ, MAP_SHARED, file, 0),
        request!(__NR_fallocate, file, FALLOC_FL_ZERO_RANGE, 0, 1),
        request!(__NR_fcntl, file, F_SETLK, vec![0; size_of::<flock>()]),
        request!(__NR_setsockopt, near, SOL_SOCKET, SO_LINGER, ints(&[1, 0]), size_of::<linger>()),
        request!(__NR_openat, AT_FDCWD, "/", O_RDONLY),
        request!(__NR_openat, AT_FDCWD, "/etc/hosts", O_RDONLY),
        request!(__NR_pipe2, ints(&[0, 0]), 0),
        request!(__NR_socketpair, AF_UNIX, SOCK_DGRAM, 0, ints(&[0, 0])),
    ];
    for request in &valid {
        client.perform(request).value();
    }
    client.listener();
    client.bound(SOCK_DGRAM);
    (wire, valid)
}

/// Does all that a run does after an input.
fn pass_time(kernel: &mut Kernel, now: u64) {
    kernel.set_time(now);
    kernel.fire_timers();
    kernel.take_news();
    kernel.take_messages();
    kernel.deadline();
    kernel.last_messages();
}

#[test]
fn arbitrary_arguments_cause_no_panic() {
    for seed in seeds(100) {
        let _note = NoteOnPanic(seed);
        let dice = &mut Dice(seed);
        let (mut wire, valid) = busy_client();
        let kernel = &mut wire.client.kernel;
        for second in 1..300 {
            let mut request = dice.pick(&valid);
            let is_new = !dice.one_in(4);
            if is_new {
                request = request!(
                    dice.pick(&Vec::from_iter(CALLS.iter().filter(|call| call.2 == Scope::All))).1,
                    0,
                    0,
                    0,
                    0,
                    0,
                    0
                );
            }
            for arg in &mut request.args {
                if is_new || dice.one_in(3) {
                    *arg = argument(dice);
                }
            }
            let (mut registers, mut image) = request.lay_out(PAGE as u64);
            // Many random bytes are only slow.
            if request.number == __NR_getrandom {
                registers[1] %= PAGE as u64;
            }
            _ = kernel.call(request.number.into(), registers, &mut image);
            _ = kernel.store(dice.pick(&EDGES) & LAST_PAGE, &[second as u8; PAGE]);
            pass_time(kernel, second * SECOND);
        }
        kernel.end_process();
    }
}

/// Damages a real message, which gets further than random bytes do.
fn damage(dice: &mut Dice, message: &mut Vec<u8>) {
    const HEADER_BYTES: usize = 50;
    let place = dice.below(message.len().min(2 * HEADER_BYTES));
    match dice.below(8) {
        0 => message.truncate(place),
        1 => *message = dice.bytes(place),
        2 => message[0] = dice.below(9) as u8,
        3 | 4 => {
            message[place..].iter_mut().zip(number(dice).to_le_bytes()).for_each(|(old, new)| *old = new);
        }
        _ => (),
    }
}

#[test]
fn arbitrary_messages_cause_no_panic() {
    for seed in seeds(100) {
        let _note = NoteOnPanic(seed);
        let dice = &mut Dice(seed);
        let (mut wire, _) = busy_client();
        let datagrams = wire.server.socket(SOCK_DGRAM);
        wire.server.connect(datagrams, CLIENT).unwrap();
        wire.server.dial(CLIENT);
        let mut messages = wire.server.kernel.take_messages();
        for second in 1..200 {
            let mut message = dice.pick(&messages[messages.len().saturating_sub(6)..]);
            damage(dice, &mut message.bytes);
            render(&message.bytes);
            refuse(&message.bytes);
            let (process, peer) = (wire.process(message.to), CLIENT + SERVER - message.to);
            process.kernel.set_time(second * SECOND);
            process.kernel.receive(peer, &message.bytes);
            process.kernel.fire_timers();
            process.take_news();
            let descriptor = 3 + dice.below(6) as i32;
            match dice.below(12) {
                0 => _ = process.dial(peer),
                1 => _ = call!(process, dice.pick(&[__NR_close, __NR_shutdown]), descriptor, SHUT_WR),
                2 | 3 => _ = call!(process, __NR_accept4, descriptor, 0, 0, O_NONBLOCK),
                4 | 5 => _ = process.read(descriptor, PAGE),
                _ => _ = process.write(descriptor, &[1; PAGE]),
            }
            messages.append(&mut process.kernel.take_messages());
        }
        wire.client.kernel.end_process();
        wire.server.kernel.end_process();
    }
}
