//! `poll`, `select` and `epoll`. The process handles their timeouts itself.

use linux_raw_sys::{errno::*, general::*};

use crate::{
    call::{Call, Id, Outcome, Stop, ensure, int_of, words_of},
    descriptors::{MAX_DESCRIPTORS, Object, Open},
    device::Device,
    events::{ALWAYS, Event, Interest, Level, READABLE, WRITABLE},
    kernel::Kernel,
};

/// A `struct epoll_event` is packed: the events, and then the user's data.
const EVENT_BYTES: usize = size_of::<u32>() + size_of::<u64>();

/// The events for which `select` sets a bit in each of its sets.
const SELECTED: [u32; 3] = [READABLE | ALWAYS, WRITABLE | EPOLLERR, EPOLLPRI];

fn wait_unless_ready(count: usize, may_wait: u64) -> Outcome {
    if count == 0 && may_wait != 0 { Err(Stop::Blocked) } else { Ok(count as u64) }
}

pub(super) fn interests_of(open: &Open) -> &[Interest] {
    match &open.object {
        Object::Event(Event::Poller(interests)) => interests,
        _ => &[],
    }
}

impl Kernel {
    pub(super) fn level(&self, open: &Open) -> Level {
        match &open.object {
            Object::Device(Device::Log) => Level { events: WRITABLE, ..Level::default() },
            Object::File(_) | Object::Device(_) => Level { events: READABLE | WRITABLE, ..Level::default() },
            Object::Pipe(end) => end.level(),
            Object::Socket => self.network.sockets[&open.id].level(self.network.is_writable(open.id)),
            &Object::Event(Event::Counter { count, .. }) => {
                Level::new(&[(EPOLLIN, 0 < count), (EPOLLOUT, count < u64::MAX - 1)], 0)
            }
            Object::Event(Event::Netlink(unread)) => {
                Level::new(&[(READABLE, !unread.is_empty()), (WRITABLE, true)], 0)
            }
            Object::Event(Event::Timer(timer)) => {
                // Linux does not restart a periodic timer until it is read, so later expirations give no edge.
                Level::new(&[(EPOLLIN, 0 < timer.expirations)], 0)
            }
            Object::Event(Event::Poller(interests)) => {
                Level::new(&[(READABLE, interests.iter().any(|interest| self.due_events(interest) != 0))], 0)
            }
        }
    }

    pub(super) fn sample_edges(&mut self) {
        while let Some(id) = self.changed.pop().or_else(|| self.network.changed.pop()) {
            // The edges of an `epoll` are those of its entries.
            if let Some(open) = self.descriptors.open.get(&id).filter(|open| interests_of(open).is_empty()) {
                let level = self.level(open);
                self.descriptors.table.touch(open);
                self.programs.table.touch(open);
                open.blocks_readers.set(open.flags & O_NONBLOCK == 0 && level.events & !WRITABLE == 0);
                self.programs.wakeups += u64::from(self.descriptors.open[&id].edges.sample(level));
            }
        }
    }

    fn count_edges(&self, interest: &Interest) -> u64 {
        let Some(open) = self.descriptors.open.get(&interest.id) else { return 0 };
        let nested = interests_of(open).iter().map(|inner| self.count_edges(inner));
        open.edges.count(interest.events) + nested.sum::<u64>()
    }

    /// The events that `epoll_wait` would report for an entry.
    fn due_events(&self, interest: &Interest) -> u32 {
        if interest.events & EPOLLET != 0 && interest.reported == Some(self.count_edges(interest)) {
            return 0;
        }
        self.descriptors.open.get(&interest.id).map_or(0, |open| self.level(open).events & interest.events)
    }

    fn events_of(&mut self, descriptor: i32) -> Outcome<u32> {
        let id = self.descriptors.usable(descriptor)?.id;
        Ok(self.level(&self.descriptors.open[&id]).events)
    }

    pub(crate) fn poll(&mut self, call: &mut Call<'_>) -> Outcome {
        const ENTRY_BYTES: usize = size_of::<pollfd>();
        let length = call.flags(1) as usize;
        ensure(length <= MAX_DESCRIPTORS, EINVAL)?;
        let mut entries = call.read(call.args[0], length * ENTRY_BYTES)?;
        let mut ready = 0;
        // Closing a descriptor does not wake the threads that wait for it.
        let mut closed = 0;
        for entry in entries.as_chunks_mut::<ENTRY_BYTES>().0 {
            let descriptor = int_of(entry);
            let [_, _, _, _, low, high, returned @ ..] = entry;
            let wanted = u32::from(u16::from_le_bytes([*low, *high])) | ALWAYS;
            let events = match descriptor {
                ..0 => 0,
                _ => self.events_of(descriptor).map_or(POLLNVAL, |events| events & wanted),
            };
            *returned = (events as u16).to_le_bytes();
            ready += usize::from(events != 0);
            closed += usize::from(call.is_repeated && events == POLLNVAL);
        }
        wait_unless_ready(ready - closed, call.args[2])?;
        call.write(call.args[0], &entries)?;
        Ok(ready as u64)
    }

    pub(crate) fn select(&mut self, call: &mut Call<'_>) -> Outcome {
        const BITS: usize = u64::BITS as usize;
        let end = usize::try_from(call.int(0)).or(Err(EINVAL))?.min(MAX_DESCRIPTORS);
        let addresses = [call.args[1], call.args[2], call.args[3]];
        let if_closed = ensure(call.is_repeated, EBADF).map(|()| 0);
        let mut results = Vec::new();
        let mut ready = 0;
        for (address, wanted) in addresses.into_iter().zip(SELECTED).filter(|(address, _)| *address != 0) {
            let given = words_of(&call.read(address, end.div_ceil(BITS) * size_of::<u64>())?);
            let mut result = vec![0; given.len()];
            for descriptor in 0..end {
                let bit = 1 << (descriptor % BITS);
                if given[descriptor / BITS] & bit != 0
                    && self.events_of(descriptor as i32).or(if_closed.clone())? & wanted != 0
                {
                    result[descriptor / BITS] |= bit;
                    ready += 1;
                }
            }
            results.push((address, result));
        }
        let count = wait_unless_ready(ready, call.args[4])?;
        for (address, result) in results {
            call.write_words(address, &result)?;
        }
        Ok(count)
    }

    pub(crate) fn epoll_create(&mut self, flags: u32) -> Outcome {
        ensure(flags & !O_CLOEXEC == 0, EINVAL)?;
        self.add_event(Event::Poller(Vec::new()), flags)
    }

    fn interests(&mut self, descriptor: i32) -> Outcome<&mut Vec<Interest>> {
        match &mut self.descriptors.usable(descriptor)?.object {
            Object::Event(Event::Poller(interests)) => Ok(interests),
            _ => Err(EINVAL.into()),
        }
    }

    fn leads_to(&self, start: Id, goal: Id) -> bool {
        let interests = self.descriptors.open.get(&start).map_or(&[][..], |open| interests_of(open));
        start == goal || interests.iter().any(|interest| self.leads_to(interest.id, goal))
    }

    pub(crate) fn epoll_ctl(&mut self, call: &mut Call<'_>) -> Outcome {
        let poller = self.descriptors.usable(call.int(0))?.id;
        let descriptor = call.int(2);
        let Open { id, ref object, .. } = *self.descriptors.usable(descriptor)?;
        let is_always_ready = matches!(object, Object::File(_) | Object::Device(_));
        ensure(!is_always_ready || matches!(object, Object::Device(Device::Log)), EPERM)?;
        ensure(id != poller, EINVAL)?;
        let is_loop = self.leads_to(id, poller);
        let interests = self.interests(call.int(0))?;
        let position = interests.iter().position(|old| old.id == id && old.descriptor == descriptor);
        if call.flags(1) == EPOLL_CTL_DEL {
            interests.remove(position.ok_or(ENOENT)?);
            return Ok(0);
        }
        let given = call.read(call.args[3], EVENT_BYTES)?;
        let events = int_of(&given).cast_unsigned() | ALWAYS;
        let data = words_of(&given[size_of::<u32>()..])[0];
        let interest = Interest { id, descriptor, events, data, reported: None };
        match call.flags(1) {
            EPOLL_CTL_ADD if is_loop => return Err(ELOOP.into()),
            EPOLL_CTL_ADD if position.is_some() => return Err(EEXIST.into()),
            EPOLL_CTL_ADD => interests.push(interest),
            EPOLL_CTL_MOD => interests[position.ok_or(ENOENT)?] = interest,
            _ => return Err(EINVAL.into()),
        }
        Ok(0)
    }

    pub(crate) fn epoll_wait(&mut self, call: &mut Call<'_>) -> Outcome {
        ensure(0 < call.int(2), EINVAL)?;
        let room = call.int(2) as usize * EVENT_BYTES;
        let mut interests = std::mem::take(self.interests(call.int(0))?);
        let mut bytes = Vec::new();
        let mut visited = 0;
        for interest in &mut interests {
            if bytes.len() == room {
                break;
            }
            visited += 1;
            let events = self.due_events(interest);
            if events == 0 {
                continue;
            }
            bytes.extend_from_slice(&events.to_le_bytes());
            bytes.extend_from_slice(&interest.data.to_le_bytes());
            interest.reported = Some(self.count_edges(interest));
            if interest.events & EPOLLONESHOT != 0 {
                interest.events = 0;
            }
        }
        // The entries for which there was no room come first next time.
        interests.rotate_left(visited);
        if !bytes.is_empty() {
            interests.retain(|interest| self.descriptors.open.contains_key(&interest.id));
        }
        *self.interests(call.int(0))? = interests;
        call.write(call.args[1], &bytes)?;
        wait_unless_ready(bytes.len() / EVENT_BYTES, call.args[3])
    }
}
