//! Tells a process which of its calls have a certain result, so that it need not wait for an answer.

use std::mem;

use linux_raw_sys::general::O_NONBLOCK;

use super::polling::interests_of;
use crate::{
    descriptors::{Object, Open},
    device::Device,
    events::{Event, WRITABLE},
    kernel::Kernel,
};

/// See [`Outlook::has_room`]. It is half of the smallest buffer.
pub const CERTAIN_ROOM: u64 = 2_048;

/// Looking at a larger `epoll` after each call would cost more than it saves.
const MAX_WATCHED_INTERESTS: usize = 64;

/// The kind of a *quiet* descriptor: one with no pending input, error or end of file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quiet {
    /// The descriptor is not quiet, or is not open.
    #[default]
    No,
    /// `epoll_wait` would find nothing.
    Poller,
    /// `accept` would fail with `EAGAIN`.
    Listener,
    /// `read` and `recv` would fail with `EAGAIN`.
    Socket,
    /// `read` would fail with `EAGAIN`.
    Pipe,
    /// `read` would wait.
    BlockingPipe,
    /// Only the result of `poll` is certain.
    Other,
}

/// What is certain about the next calls on a descriptor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// For reading.
    pub quiet: Quiet,
    /// Whether writes of [`CERTAIN_ROOM`] bytes in all succeed, and wake no thread of this server.
    pub has_room: bool,
}

impl Kernel {
    /// Returns the outlook of each descriptor for which it may have changed.
    pub fn take_outlooks(&mut self, mut take: impl FnMut(i32, Outlook)) {
        self.sample_edges();
        let mut touched = mem::take(&mut self.descriptors.table.touched);
        touched.sort_unstable();
        touched.dedup();
        touched.retain(|number| {
            let open =
                self.descriptors.table.entries[*number as usize].map(|it| &self.descriptors.open[&it.id]);
            take(
                *number,
                open.map(|open| Outlook { quiet: self.quiet(open), has_room: self.has_room(open) })
                    .unwrap_or_default(),
            );
            // An `epoll` changes with its entries, so it stays in the list.
            open.is_some_and(|open| matches!(open.object, Object::Event(Event::Poller(_))))
        });
        self.descriptors.table.touched = touched;
    }

    fn has_room(&self, open: &Open) -> bool {
        match open.object {
            _ if !open.may_write() => false,
            Object::Device(Device::Log) => true,
            // A client's output is read after each write.
            Object::Pipe(ref end) => {
                end.is_writable() && self.programs.client_streams.iter().any(|stream| stream.id == open.id)
            }
            Object::Socket => CERTAIN_ROOM < self.network.certain_room(open.id) as u64,
            _ => false,
        }
    }

    fn quiet(&self, open: &Open) -> Quiet {
        let is_blocking = open.flags & O_NONBLOCK == 0;
        match &open.object {
            Object::File(_) | Object::Device(_) => Quiet::No,
            _ if MAX_WATCHED_INTERESTS < interests_of(open).len() => Quiet::No,
            _ if !open.may_read() || self.level(open).events & !WRITABLE != 0 => Quiet::No,
            Object::Event(Event::Poller(_)) => Quiet::Poller,
            Object::Pipe(end) if end.awaits_writer() => Quiet::Other,
            Object::Pipe(_) if is_blocking => Quiet::BlockingPipe,
            Object::Pipe(_) => Quiet::Pipe,
            Object::Socket if !is_blocking && self.network.sockets[&open.id].is_listening() => {
                Quiet::Listener
            }
            Object::Socket if !is_blocking => Quiet::Socket,
            _ => Quiet::Other,
        }
    }
}
