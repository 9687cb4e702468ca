//! The descriptors that only signal events: `eventfd`, `timerfd`, `epoll` and netlink.

use std::mem;

use linux_raw_sys::{errno::*, general::*};

use crate::call::{Id, Outcome, ensure};

pub(crate) const COUNT_BYTES: usize = size_of::<u64>();

/// These events are reported even if they were not asked for.
pub(crate) const ALWAYS: u32 = EPOLLERR | EPOLLHUP;
pub(crate) const READABLE: u32 = EPOLLIN | EPOLLRDNORM;
pub(crate) const WRITABLE: u32 = EPOLLOUT | EPOLLWRNORM;

#[derive(Debug)]
pub(crate) enum Event {
    Counter {
        count: u64,
        is_semaphore: bool,
    },
    Timer(Timer),
    Poller(Vec<Interest>),
    /// Holds the reply that has not been read yet.
    Netlink(Vec<u8>),
}

/// A `timerfd`. Its times are nanoseconds since the start of the run.
#[derive(Debug, Default)]
pub(crate) struct Timer {
    /// The value of the timer's clock at the start of the run.
    pub(crate) origin: u64,
    /// It is negative if the first expiration was before the start of the run.
    pub(crate) due: Option<i128>,
    pub(crate) period: u64,
    pub(crate) expirations: u64,
}

/// An entry of an `epoll`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Interest {
    pub(crate) id: Id,
    pub(crate) descriptor: i32,
    /// 0 after an event with `EPOLLONESHOT`.
    pub(crate) events: u32,
    pub(crate) data: u64,
    /// The [count of edges](Edges::count) when it was last reported.
    pub(crate) reported: Option<u64>,
}

/// What `poll` sees of an open file.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Level {
    pub(crate) events: u32,
    /// How much is waiting to be read: bytes, datagrams or pending connections.
    pub(crate) unread: u64,
    /// How often a socket has been shut down from either end. Each time wakes all who wait for it.
    pub(crate) shutdowns: u64,
}

/// Counts the changes at which Linux would wake an edge-triggered `epoll`.
#[derive(Debug, Default)]
pub(crate) struct Edges {
    last: Level,
    pub(crate) for_readers: u64,
    pub(crate) for_writers: u64,
    for_all: u64,
    /// The sum of these at the last sample.
    sampled: u64,
}

impl Level {
    /// `conditions` pairs each event flag with whether it is set.
    pub(crate) fn new(conditions: &[(u32, bool)], unread: u64) -> Self {
        let applying = conditions.iter().filter(|(_, applies)| *applies);
        Self { events: applying.fold(0, |all, (event, _)| all | event), unread, shutdowns: 0 }
    }
}

impl Edges {
    /// Returns `true` if there has been an edge since the last sample.
    pub(crate) fn sample(&mut self, level: Level) -> bool {
        let new = level.events & !self.last.events;
        self.for_readers += u64::from(new & READABLE != 0 || self.last.unread < level.unread);
        self.for_writers += u64::from(new & WRITABLE != 0);
        self.for_all += u64::from(new & (ALWAYS | EPOLLRDHUP) != 0 || self.last.shutdowns < level.shutdowns);
        self.last = level;
        let count = self.count(READABLE | WRITABLE);
        mem::replace(&mut self.sampled, count) != count
    }

    pub(crate) fn count(&self, wanted: u32) -> u64 {
        let if_wanted = |events: u32, count| if wanted & events == 0 { 0 } else { count };
        self.for_all + if_wanted(READABLE, self.for_readers) + if_wanted(WRITABLE, self.for_writers)
    }
}

impl Timer {
    /// Returns `true` if it has expired.
    pub(crate) fn advance(&mut self, now: u64) -> bool {
        let now = i128::from(now);
        let Some(due) = self.due.filter(|due| *due <= now) else { return false };
        let count = 1 + ((now - due) as u64).checked_div(self.period).unwrap_or(0);
        self.expirations += count;
        self.due = (self.period != 0).then(|| due + i128::from(count * self.period));
        true
    }
}

impl Event {
    pub(crate) fn read(&mut self, most: usize) -> Outcome<Vec<u8>> {
        ensure(COUNT_BYTES <= most, EINVAL)?;
        let taken = match self {
            Self::Counter { count: count @ 1.., is_semaphore: true } => {
                *count -= 1;
                1
            }
            Self::Counter { count, .. } => mem::take(count),
            Self::Timer(timer) => mem::take(&mut timer.expirations),
            Self::Netlink(unread) => return ensure(!unread.is_empty(), EAGAIN).map(|()| mem::take(unread)),
            Self::Poller(_) => return Err(EINVAL.into()),
        };
        ensure(taken != 0, EAGAIN)?;
        Ok(taken.to_le_bytes().into())
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> Outcome {
        let Self::Counter { count, .. } = self else { return Err(EINVAL.into()) };
        let added = u64::from_le_bytes(*bytes.first_chunk().ok_or(EINVAL)?);
        ensure(added < u64::MAX, EINVAL)?;
        ensure(added < u64::MAX - *count, EAGAIN)?;
        *count += added;
        Ok(COUNT_BYTES as u64)
    }
}
