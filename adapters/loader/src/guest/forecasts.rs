//! Recognises the reads and polls that will find no input, and the writes that will succeed. They are most of an event
//! loop's calls, and are answered without a round trip to the simulator.

use linux_raw_sys::{
    general::*,
    net::{MSG_DONTWAIT, MSG_NOSIGNAL},
};
use wavetank_linux::{CERTAIN_ROOM, Quiet};

use super::{Guest, call::Call, host};

pub(super) enum Forecast {
    Waits,
    /// It returns 0.
    FindsNoEvent,
    /// It fails with `EAGAIN`.
    WouldBlock,
    /// It writes its whole buffer.
    Writes,
}

impl Guest {
    fn is(&self, descriptor: i32, kind: Quiet) -> bool {
        self.link.outlooks.get(descriptor as usize).map_or(Quiet::No as u8, |(quiet, _)| *quiet) == kind as u8
    }

    fn fits(&self, call: Call) -> bool {
        let [_, buffer, length, ..] = call.args;
        let has_room = matches!(self.link.outlooks.get(call.int(0) as usize), Some((_, true)));
        has_room
            && length <= CERTAIN_ROOM - self.link.used_room
            && host::read(buffer, length as usize).is_ok()
    }

    fn polls_only_quiet_input(&self, call: Call) -> bool {
        let mut entries = (call.args[0]..).step_by(size_of::<pollfd>()).take(call.flags(1) as usize);
        entries.all(|address| {
            let Ok(entry) = host::read_word(address) else { return false };
            let events = u32::from((entry >> u32::BITS) as u16);
            events & (POLLOUT | POLLWRNORM) == 0 && !self.is(entry as i32, Quiet::No)
        })
    }

    /// Predicts the result of a call, which must be in the form in which it would be forwarded.
    pub(super) fn forecast(&self, call: Call) -> Option<Forecast> {
        let is = |kind| self.is(call.int(0), kind);
        let has_room = 0 < call.int(2);
        let has_only = |flags: u32| call.flags(3) & !flags == 0;
        Some(match call.number {
            __NR_epoll_wait if has_room && is(Quiet::Poller) && call.args[3] == 0 => Forecast::FindsNoEvent,
            __NR_epoll_wait if has_room && is(Quiet::Poller) => Forecast::Waits,
            __NR_poll if call.args[2] != 0 && self.polls_only_quiet_input(call) => Forecast::Waits,
            __NR_read if has_room && is(Quiet::BlockingPipe) => Forecast::Waits,
            __NR_read if has_room && (is(Quiet::Socket) || is(Quiet::Pipe)) => Forecast::WouldBlock,
            __NR_recvfrom if has_room && is(Quiet::Socket) && has_only(MSG_DONTWAIT) => Forecast::WouldBlock,
            __NR_accept4 if is(Quiet::Listener) && has_only(O_CLOEXEC | O_NONBLOCK) => Forecast::WouldBlock,
            __NR_write if self.fits(call) => Forecast::Writes,
            __NR_sendto
                if is(Quiet::Socket)
                    && call.args[4] == 0
                    && has_only(MSG_DONTWAIT | MSG_NOSIGNAL)
                    && self.fits(call) =>
            {
                Forecast::Writes
            }
            _ => return None,
        })
    }
}
