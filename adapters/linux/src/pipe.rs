//! Pipes and named pipes within the process.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use linux_raw_sys::{
    errno::*,
    general::{EPOLLERR, EPOLLHUP, O_ACCMODE, O_RDONLY, O_WRONLY, PIPE_BUF},
};

use crate::{
    call::{Id, Outcome, ensure, front},
    events::{Level, READABLE, WRITABLE},
};

const CAPACITY: usize = 1 << 16;

/// A write of at most this many bytes is never split.
const ATOMIC_BYTES: usize = PIPE_BUF as usize;

#[derive(Debug, Default)]
struct Pipe {
    unread: VecDeque<u8>,
    /// The id and the access mode of each open end.
    ends: Vec<(Id, u32)>,
    has_had_writer: bool,
}

/// One end of a pipe.
#[derive(Debug)]
pub(crate) struct PipeEnd {
    pipe: Rc<RefCell<Pipe>>,
    pub(crate) id: Id,
    mode: u32,
    /// The id of the pipe's first end.
    pub(crate) inode: Id,
    /// The node of a named pipe.
    pub(crate) node: Option<u64>,
}

impl Drop for PipeEnd {
    fn drop(&mut self) {
        self.pipe.borrow_mut().ends.retain(|end| *end != (self.id, self.mode));
    }
}

impl PipeEnd {
    pub(crate) fn new(id: Id, flags: u32) -> Self {
        Self { pipe: Rc::default(), id, mode: flags & O_ACCMODE, inode: id, node: None }.registered()
    }

    /// Opens another end of the same pipe.
    pub(crate) fn join(&self, id: Id, flags: u32) -> Self {
        Self { pipe: Rc::clone(&self.pipe), id, mode: flags & O_ACCMODE, ..*self }.registered()
    }

    fn registered(self) -> Self {
        self.pipe.borrow_mut().ends.push((self.id, self.mode));
        self.pipe.borrow_mut().has_had_writer |= self.mode != O_RDONLY;
        self
    }

    pub(crate) fn mark_others(&self, changed: &mut Vec<Id>) {
        changed.extend(self.pipe.borrow().ends.iter().map(|(id, _)| *id).filter(|id| *id != self.id));
    }

    pub(crate) fn has_reader(&self) -> bool {
        self.pipe.borrow().ends.iter().any(|(_, mode)| *mode != O_WRONLY)
    }

    pub(crate) fn awaits_writer(&self) -> bool {
        !self.pipe.borrow().has_had_writer
    }

    fn has_ended(&self) -> bool {
        !self.awaits_writer() && self.pipe.borrow().ends.iter().all(|(_, mode)| *mode == O_RDONLY)
    }

    pub(crate) fn unread(&self) -> u64 {
        self.pipe.borrow().unread.len() as u64
    }

    pub(crate) fn is_readable(&self) -> bool {
        0 < self.unread() || self.has_ended() || !self.has_reader()
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.admit(ATOMIC_BYTES) != Err(EAGAIN.into())
    }

    pub(crate) fn level(&self) -> Level {
        let readable = if self.mode == O_WRONLY { 0 } else { self.unread() };
        let has_room = self.mode != O_RDONLY && self.unread() as usize + ATOMIC_BYTES <= CAPACITY;
        Level::new(
            &[
                (READABLE, 0 < readable),
                (WRITABLE, has_room),
                (EPOLLHUP, self.has_ended()),
                (EPOLLERR, !self.has_reader()),
            ],
            readable,
        )
    }

    pub(crate) fn read(&self, most: usize) -> Outcome<Vec<u8>> {
        ensure(most == 0 || self.is_readable(), EAGAIN)?;
        let unread = &mut self.pipe.borrow_mut().unread;
        let bytes = front(unread, most);
        unread.drain(..bytes.len());
        Ok(bytes)
    }

    /// Returns how many bytes of a write fit.
    pub(crate) fn admit(&self, wanted: usize) -> Outcome<usize> {
        ensure(wanted == 0 || self.has_reader() && !self.has_ended(), EPIPE)?;
        let room = CAPACITY - self.unread() as usize;
        ensure(wanted.min(ATOMIC_BYTES) <= room, EAGAIN)?;
        Ok(wanted.min(room))
    }

    pub(crate) fn write(&self, bytes: &[u8]) {
        self.pipe.borrow_mut().unread.extend(bytes);
    }
}
