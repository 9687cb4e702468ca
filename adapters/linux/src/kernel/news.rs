//! What the kernel tells the process without being asked.
//!
//! A call costs the process a round trip to the simulator. Most calls are plain reads and writes, so the
//! kernel forecasts their results. The process then returns immediately, and sends the call later.
//!
//! Invariant: a forecast stays true until the process next waits for the kernel.

use std::mem;

use linux_raw_sys::general::{O_APPEND, O_DIRECT, O_DSYNC, O_NONBLOCK};

use super::Kernel;
use crate::{
    call::{Memory, Outcome},
    descriptors::{Object, Open},
    device::Device,
    disk::MapChange,
    events::Event,
};

/// The maximum number of unread bytes that a forecast includes.
const MAX_PREVIEW: usize = 16 << 10;

/// The `room` that is forecast for a descriptor that has no buffer to fill.
const AMPLE_ROOM: usize = 1 << 24;

/// A notification that the process must apply before it resumes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum News {
    /// Replaces the forecast for a descriptor. A closed one gets the default.
    Descriptor(i32, Forecast),
    /// A memory-mapped file has changed.
    Map(MapChange),
    /// The calls that were [blocked](crate::Stop::Blocked) may succeed now.
    Retry,
    /// The call has used a path or a port, which this describes.
    Use(String),
}

/// What calls on a descriptor would do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Forecast {
    /// Whether `epoll` accepts it.
    pub is_pollable: bool,
    /// Whether `read` or `accept` would not have to wait.
    pub is_readable: bool,
    /// Whether `write` would not have to wait.
    pub is_writable: bool,
    /// Whether writes to it go to the server's log.
    pub is_log: bool,
    /// Calls of `write` succeed in full until they add up to this many bytes.
    pub room: usize,
    /// Calls of `read` return these bytes, and then fail with `EAGAIN`.
    pub unread: Option<Vec<u8>>,
    /// Which other calls have a known result.
    pub shortcut: Shortcut,
}

/// The part of a [`Forecast`] that depends on the kind of descriptor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Shortcut {
    /// Nothing.
    #[default]
    None,
    /// `File(end, map)`: `fsync` begins a sync, and `pwrite` succeeds in full up to the offset `end`. Unless
    /// `map` is 0, the file is mapped at that address, and the process must copy the bytes there.
    File(u64, u64),
    /// Small positive values for `TCP_NODELAY` and the keep-alive options are accepted. `close` succeeds.
    Tcp,
    /// `Loopback(room, reader)`: the same options as for `Tcp` are accepted, and calls of `write`
    /// succeed in full up to `room` bytes. The process must append the written bytes to the unread
    /// bytes of the descriptor `reader`.
    Loopback(usize, i32),
}

/// Whether calls on a socket can be forecast. The socket must have a single descriptor, since two
/// would consume the same bytes. It must also be non-blocking, since a forecast ends with `EAGAIN`.
fn is_predictable(socket: &Open) -> bool {
    socket.descriptors.len() == 1 && socket.flags & O_NONBLOCK != 0
}

impl Kernel {
    /// Whether an open file is readable, and whether it is writable.
    fn readiness(&self, open: &Open) -> [bool; 2] {
        match &open.object {
            Object::Event(Event::Netlink(unread)) => [!unread.is_empty(), true],
            Object::File(_) | Object::Device(_) | Object::Event(_) => [false; 2],
            Object::Pipe(end) => {
                [open.may_read() && end.is_readable(), open.may_write() && end.is_writable()]
            }
            Object::Socket => {
                [self.network.sockets[&open.id].is_readable(), self.network.is_writable(open.id)]
            }
        }
    }

    fn forecast(&self, open: &Open) -> Forecast {
        let [is_readable, is_writable] = self.readiness(open);
        let mut forecast = Forecast { is_readable, is_writable, ..Forecast::default() };
        forecast.is_pollable =
            matches!(open.object, Object::Pipe(_) | Object::Socket | Object::Event(Event::Netlink(_)));
        forecast.is_log = matches!(open.object, Object::Device(Device::Log));
        match &open.object {
            _ if !open.may_write() => (),
            Object::File(_) if self.disk.is_full => return forecast,
            Object::File(file) if file.has_plain_writes(&self.disk, open.flags) => forecast.room = AMPLE_ROOM,
            Object::Device(_) => forecast.room = AMPLE_ROOM,
            Object::Socket if is_predictable(open) => {
                forecast.room = self.network.certain_room(open.id);
                forecast.unread = self.preview(open);
            }
            _ => (),
        }
        Forecast { shortcut: self.shortcut(open).unwrap_or_default(), ..forecast }
    }

    fn preview(&self, socket: &Open) -> Option<Vec<u8>> {
        let is_complete = is_predictable(socket) && !self.network.holds_up_local_writer(socket.id);
        self.network.sockets[&socket.id].preview(MAX_PREVIEW).filter(|_| is_complete)
    }

    fn shortcut(&self, open: &Open) -> Option<Shortcut> {
        match &open.object {
            Object::File(file) if open.may_write() && open.flags & (O_APPEND | O_DSYNC | O_DIRECT) == 0 => {
                self.disk.plain_range(file.node).map(|(end, map)| Shortcut::File(end, map))
            }
            Object::Socket if self.network.sockets[&open.id].is_tcp() => self.shortcut_of_tcp(open),
            _ => None,
        }
    }

    fn shortcut_of_tcp(&self, writer: &Open) -> Option<Shortcut> {
        let local = self.network.local_peer(writer.id);
        let Some((reader, room)) =
            local.and_then(|(peer, room)| Some((self.descriptors.open.get(&peer)?, room)))
        else {
            return Some(Shortcut::Tcp);
        };
        self.preview(writer)?;
        self.preview(reader)?;
        Some(Shortcut::Loopback(room, reader.descriptors[0]))
    }

    /// Adds the open files whose shortcuts depend on something that has changed.
    fn spread_changes(&mut self) {
        for file in mem::take(&mut self.disk.remapped) {
            self.changed.extend(
                self.descriptors.open.values().filter(|open| open.node() == Some(file)).map(|open| open.id),
            );
        }
        self.changed.dedup();
        let peers =
            self.changed.iter().filter_map(|id| Some(self.network.local_peer(*id)?.0)).collect::<Vec<_>>();
        self.changed.extend(peers);
    }

    /// Performs a call whose result the process has taken from a forecast.
    pub fn call_as_forecast(&mut self, number: u64, args: [u64; 6], memory: &mut dyn Memory) -> Outcome {
        let id = self.descriptors.descriptor(args[0] as i32)?.id;
        let [was_readable, was_writable] = self.descriptors.open[&id].known_readiness;
        let earlier = self.disk.map_changes.len();
        let outcome = self.perform(number, args, memory);
        self.disk.forget_own_fill(earlier);
        let Some(open) = self.descriptors.open.get(&id) else { return outcome };
        // The forecast of a descriptor that has changed for another reason is out of date.
        let may_have_more = self.changed.contains(&id);
        let [is_readable, is_writable] = self.readiness(open);
        self.descriptors.open[&id].known_readiness =
            [was_readable && is_readable && !may_have_more, was_writable && is_writable];
        outcome
    }

    /// Returns `true` if the news may wake a thread. Other news can wait until the process runs anyway.
    pub fn has_urgent_news(&self) -> bool {
        let has_become_ready =
            |open: &Open| self.readiness(open).iter().zip(open.known_readiness).any(|(is, was)| *is && !was);
        self.changed.iter().filter_map(|id| self.descriptors.open.get(id)).any(|open| has_become_ready(open))
    }

    /// Takes the news. The process needs them with each result and each input.
    pub fn take_news(&mut self) -> Vec<News> {
        let mut news = mem::take(&mut self.news);
        let has_released = mem::take(&mut self.disk.locks.has_released);
        if self.has_blocked && (has_released || self.has_urgent_news()) {
            self.has_blocked = false;
            news.push(News::Retry);
        }
        self.disk.reload_stale_maps();
        news.extend(self.disk.map_changes.drain(..).map(News::Map));
        self.spread_changes();
        let mut told = Vec::new();
        for id in mem::take(&mut self.changed) {
            let Some(open) = self.descriptors.open.get(&id).filter(|_| !told.contains(&id)) else { continue };
            let forecast = self.forecast(open);
            news.extend(open.descriptors.iter().map(|number| News::Descriptor(*number, forecast.clone())));
            self.descriptors.open[&id].known_readiness = [forecast.is_readable, forecast.is_writable];
            told.push(id);
        }
        news
    }

    pub(super) fn report_closed(&mut self, number: i32) {
        self.news.push(News::Descriptor(number, Forecast::default()));
    }

    pub(super) fn report_use(&mut self, words: String) {
        if self.settings.reports_uses {
            self.news.push(News::Use(words));
        }
    }
}
