//! Pipes within the process.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use linux_raw_sys::{
    errno::*,
    general::{EPOLLERR, EPOLLHUP, PIPE_BUF},
};

use crate::{
    call::{Id, Outcome, ensure, front},
    events::{Level, READABLE, WRITABLE},
};

const CAPACITY: usize = 1 << 16;

/// A write of at most this many bytes is never split.
const ATOMIC_BYTES: usize = PIPE_BUF as usize;

/// One end of a pipe.
#[derive(Debug)]
pub(crate) struct PipeEnd {
    /// Only the two ends share this.
    unread: Rc<RefCell<VecDeque<u8>>>,
    pub(crate) other: Id,
}

impl PipeEnd {
    pub(crate) fn pair([first, second]: [Id; 2]) -> [Self; 2] {
        let unread = Rc::default();
        [Self { unread: Rc::clone(&unread), other: second }, Self { unread, other: first }]
    }

    fn is_other_open(&self) -> bool {
        1 < Rc::strong_count(&self.unread)
    }

    pub(crate) fn is_readable(&self) -> bool {
        !self.unread.borrow().is_empty() || !self.is_other_open()
    }

    pub(crate) fn is_writable(&self) -> bool {
        self.admit(ATOMIC_BYTES) != Err(EAGAIN.into())
    }

    pub(crate) fn level(&self, is_reader: bool) -> Level {
        let unread = self.unread.borrow().len() as u64;
        if is_reader {
            Level::new(&[(READABLE, 0 < unread), (EPOLLHUP, !self.is_other_open())], unread)
        } else {
            Level::new(
                &[(WRITABLE, unread as usize + ATOMIC_BYTES <= CAPACITY), (EPOLLERR, !self.is_other_open())],
                0,
            )
        }
    }

    pub(crate) fn read(&self, most: usize) -> Outcome<Vec<u8>> {
        ensure(most == 0 || self.is_readable(), EAGAIN)?;
        let bytes = front(&self.unread.borrow(), most);
        self.unread.borrow_mut().drain(..bytes.len());
        Ok(bytes)
    }

    /// Returns how many bytes of a write fit.
    pub(crate) fn admit(&self, wanted: usize) -> Outcome<usize> {
        ensure(wanted == 0 || self.is_other_open(), EPIPE)?;
        let room = CAPACITY - self.unread.borrow().len();
        ensure(wanted.min(ATOMIC_BYTES) <= room, EAGAIN)?;
        Ok(wanted.min(room))
    }

    pub(crate) fn write(&self, bytes: &[u8]) {
        self.unread.borrow_mut().extend(bytes);
    }
}
