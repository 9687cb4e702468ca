//! TCP streams arrive whole, once and in order, whatever the network does.
//!
//! The programs here act only when a forecast says that they can, so a missed wake-up stalls them.

use linux_raw_sys::{errno::*, general::*, net::*};

use super::wire::{CLIENT, Faults, MILLISECOND, SECOND, SERVER, Wire};
use crate::{
    dice::{Dice, NoteOnPanic, seeds},
    process::Process,
};

/// One end of a connection. It sends its bytes, reads until the end of the stream, and closes.
struct Program {
    server: u64,
    socket: i32,
    outgoing: Vec<u8>,
    written: usize,
    incoming: Vec<u8>,
    has_read_all: bool,
    has_written_all: bool,
    longest_nap: u64,
    /// It reads nothing before this time.
    naps_until: u64,
}

impl Program {
    fn new(wire: &mut Wire, dice: &mut Dice, server: u64, socket: i32) -> Self {
        for name in [SO_SNDBUF, SO_RCVBUF] {
            if dice.one_in(4) {
                wire.process(server).set(socket, SOL_SOCKET, name, dice.pick(&[0, 5_001, 1 << 20]));
            }
        }
        let length = dice.pick(&[0, 1, 4_096, 20_000, 100_000, 600_000]);
        Self {
            server,
            socket,
            outgoing: dice.bytes(length),
            written: 0,
            incoming: Vec::new(),
            has_read_all: false,
            has_written_all: false,
            longest_nap: dice.pick(&[0, 10 * MILLISECOND, 3 * SECOND]),
            naps_until: 0,
        }
    }

    fn is_done(&self) -> bool {
        self.has_read_all && self.has_written_all
    }

    /// Returns `false` if it has to wait.
    fn act(&mut self, process: &mut Process, dice: &mut Dice, now: u64) -> bool {
        if process.kernel.has_urgent_news() {
            process.take_news();
        }
        let forecast = &process.forecasts[&self.socket];
        let reads = forecast.is_readable && !self.has_read_all && self.naps_until <= now;
        let writes = forecast.is_writable && !self.has_written_all;
        if !reads && !writes {
            return false;
        }
        process.take_news();
        let most = dice.pick(&[1, 1_000, 4_096, 70_000]);
        if reads {
            let bytes = process.read(self.socket, most).expect("the socket is readable");
            self.has_read_all = bytes.is_empty();
            self.incoming.extend_from_slice(&bytes);
            self.naps_until = now + dice.number() % (self.longest_nap + 1);
        }
        if writes {
            self.write(process, most);
        }
        if self.is_done() {
            call!(process, __NR_close, self.socket).value();
        }
        true
    }

    fn write(&mut self, process: &mut Process, most: usize) {
        let rest = &self.outgoing[self.written..];
        let count =
            process.write(self.socket, &rest[..most.min(rest.len())]).expect("the socket is writable");
        self.written += count as usize;
        self.has_written_all = self.written == self.outgoing.len();
        if self.has_written_all && !self.has_read_all {
            call!(process, __NR_shutdown, self.socket, SHUT_WR).value();
        }
    }
}

fn connect(wire: &mut Wire, dice: &mut Dice, listener: i32) -> [Program; 2] {
    let caller = dice.pick(&[CLIENT, CLIENT, CLIENT, SERVER]);
    let near = wire.process(caller).dial(SERVER);
    wire.wait_until(|wire| wire.server.forecasts[&listener].is_readable);
    let far = call!(wire.server, __NR_accept4, listener, 0, 0, O_NONBLOCK).value();
    [Program::new(wire, dice, caller, near), Program::new(wire, dice, SERVER, far)]
}

fn run_to_the_end(wire: &mut Wire, dice: &mut Dice, programs: &mut [Program]) {
    while !programs.iter().all(Program::is_done) {
        let now = wire.now;
        let mut has_acted = false;
        for program in &mut *programs {
            has_acted |= program.act(wire.process(program.server), dice, now);
        }
        if !has_acted {
            let naps = programs.iter().map(|program| program.naps_until).filter(|end| now < *end);
            let next = naps.chain(wire.next_event()).min().expect("the programs wait for ever");
            assert!(next < 3_600 * SECOND, "the streams make no progress");
            wire.advance(next);
        }
    }
}

#[test]
fn streams_arrive_whole_and_leave_nothing_behind() {
    for seed in seeds(200) {
        let _note = NoteOnPanic(seed);
        let (wire, dice) = (&mut Wire::new(seed), &mut Dice(seed));
        wire.faults = Faults {
            loss_percent: dice.pick(&[0, 5, 40]),
            duplication_percent: dice.pick(&[0, 30]),
            most_delay: dice.pick(&[0, 20 * MILLISECOND, 2 * SECOND]),
        };
        let listener = wire.server.listener();
        let mut connections = (0..=dice.below(3)).map(|_| connect(wire, dice, listener)).collect::<Vec<_>>();
        run_to_the_end(wire, dice, connections.as_flattened_mut());
        for [near, far] in &connections {
            assert!(near.incoming == far.outgoing && far.incoming == near.outgoing, "a stream has changed");
        }

        wire.heal();
        assert!(wire.settle() < 5 * SECOND, "a connection ended only by a timeout");
        let accepted = call!(wire.server, __NR_accept4, listener, 0, 0, 0).outcome;
        assert_eq!(accepted, Err(EAGAIN.into()), "a duplicate has made a connection");
        call!(wire.server, __NR_close, listener).value();
        assert_eq!([wire.client.kernel.count_sockets(), wire.server.kernel.count_sockets()], [0, 0]);
    }
}
