//! The calls that create, duplicate, lock and close descriptors.

use linux_raw_sys::{errno::*, general::*};

use super::Kernel;
use crate::{
    call::{Call, Id, Outcome, Stop, ensure, is_within_offsets, pair, unsupported},
    descriptors::{Descriptor, Object},
    disk::{Lock, Owner},
    pipe::PipeEnd,
};

/// The flags that `F_SETFL` changes.
const CHANGEABLE: u32 = O_APPEND | O_NONBLOCK | O_DIRECT | O_NOATIME;

impl Kernel {
    /// Assigns the unused descriptor `number` to a newly opened file, and returns it.
    pub(super) fn add(&mut self, number: i32, id: Id, flags: u32, object: Object) -> u64 {
        self.descriptors.add(number, id, flags, object);
        self.changed.push(id);
        number as u64
    }

    /// Finds two unused descriptors, and stores them at this address.
    pub(super) fn free_pair(&self, call: &mut Call<'_>, address: u64) -> Outcome<[i32; 2]> {
        let first = self.descriptors.free(0)?;
        let second = self.descriptors.free(first as usize + 1)?;
        call.write_words(address, &[pair(first as u32, second as u32)])?;
        Ok([first, second])
    }

    pub(super) fn pipe(&mut self, call: &mut Call<'_>, flags: u32) -> Outcome {
        ensure(flags & !(O_CLOEXEC | O_NONBLOCK) == 0, EINVAL)?;
        let numbers = self.free_pair(call, call.args[0])?;
        let ids = [self.network.next_private_id(), self.network.next_private_id()];
        let reader = PipeEnd::new(ids[0], O_RDONLY);
        let writer = reader.join(ids[1], O_WRONLY);
        self.add(numbers[0], ids[0], flags | O_RDONLY, Object::Pipe(reader));
        self.add(numbers[1], ids[1], flags | O_WRONLY, Object::Pipe(writer));
        Ok(0)
    }

    pub(super) fn close(&mut self, number: i32) -> Outcome {
        // As POSIX demands, closing any descriptor of a file releases the locks of the process.
        if let Some(node) = self.descriptors.usable(number).ok().and_then(|open| open.node()) {
            self.disk.locks.release(node, Owner::Process, Lock::WHOLE_FILE);
        }
        let id = self.descriptors.remove(number)?;
        self.report_closed(number);
        self.release_if_unused(id);
        Ok(0)
    }

    pub(super) fn release_if_unused(&mut self, id: Id) {
        let open = &self.descriptors.open[&id];
        if open.is_shared_with_child || !open.descriptors.is_empty() {
            return;
        }
        let open = self.descriptors.open.remove(&id).expect("it is open");
        match open.object {
            Object::File(file) => self.disk.close(file.node, open.id),
            Object::Pipe(end) => end.mark_others(&mut self.changed),
            Object::Socket => self.network.close(open.id),
            Object::Device(_) | Object::Event(_) => (),
        }
    }

    /// Duplicates a descriptor to the lowest free number from `least` on.
    pub(super) fn duplicate(&mut self, old: i32, least: usize, closes_on_exec: bool) -> Outcome {
        let id = self.descriptors.descriptor(old)?.id;
        ensure(least < self.descriptors.limit(), EINVAL)?;
        let new = self.descriptors.free(least)?;
        self.descriptors.insert(new, Descriptor { id, closes_on_exec });
        Ok(new as u64)
    }

    pub(super) fn duplicate_to(&mut self, old: i32, new: i32, flags: u32) -> Outcome {
        ensure(flags & !O_CLOEXEC == 0 && old != new, EINVAL)?;
        ensure((new as usize) < self.descriptors.limit(), EBADF)?;
        self.descriptors.descriptor(old)?;
        if self.descriptors.descriptor(new).is_ok() {
            self.close(new)?;
        }
        self.duplicate(old, new as usize, flags != 0)
    }

    pub(super) fn dup2(&mut self, old: i32, new: i32) -> Outcome {
        if old == new {
            self.descriptors.descriptor(old).map(|_| old as u64)
        } else {
            self.duplicate_to(old, new, 0)
        }
    }

    pub(super) fn fcntl(&mut self, call: &mut Call<'_>) -> Outcome {
        let number = call.int(0);
        let command = call.flags(1);
        let argument = call.flags(2);
        let descriptor = self.descriptors.descriptor(number)?;
        match command {
            F_DUPFD | F_DUPFD_CLOEXEC => {
                self.duplicate(number, argument as usize, command == F_DUPFD_CLOEXEC)
            }
            F_GETFD => Ok(descriptor.closes_on_exec.into()),
            F_SETFD => {
                descriptor.closes_on_exec = argument & FD_CLOEXEC != 0;
                Ok(0)
            }
            F_GETFL => Ok(self.descriptors.any(number)?.flags.into()),
            F_SETFL => {
                let open = self.descriptors.usable(number)?;
                open.flags = open.flags & !CHANGEABLE | argument & CHANGEABLE;
                Ok(0)
            }
            F_GETLK | F_SETLK | F_SETLKW => self.lock_bytes(call, Owner::Process),
            F_OFD_GETLK | F_OFD_SETLK | F_OFD_SETLKW => {
                let owner = Owner::OpenFile(descriptor.id);
                self.lock_bytes(call, owner)
            }
            _ => unsupported(&format!("command {command} of fcntl")),
        }
    }

    pub(super) fn flock(&mut self, number: i32, how: u32) -> Outcome {
        let kind = how & !LOCK_NB;
        ensure(matches!(kind, LOCK_SH | LOCK_EX | LOCK_UN), EINVAL)?;
        let open = self.descriptors.usable(number)?;
        let node = open.node().ok_or(EINVAL)?;
        let owner = Owner::Flock(open.id);
        // As flock(2) says, a conversion gives up the old lock first.
        self.disk.locks.release(node, owner, Lock::WHOLE_FILE);
        if kind == LOCK_UN {
            return Ok(0);
        }
        self.take_lock(
            Lock { node, owner, bytes: Lock::WHOLE_FILE, is_exclusive: kind == LOCK_EX },
            how == kind,
        )
    }

    fn take_lock(&mut self, lock: Lock, waits: bool) -> Outcome {
        if self.disk.locks.obstacle(&lock).is_some() {
            return Err(if waits { Stop::Blocked } else { EAGAIN.into() });
        }
        self.disk.locks.take(lock);
        Ok(0)
    }

    /// Answers the commands of `fcntl` that take a `struct flock`.
    fn lock_bytes(&mut self, call: &mut Call<'_>, owner: Owner) -> Outcome {
        let open = &*self.descriptors.usable(call.int(0))?;
        let Object::File(file) = &open.object else { return Err(EINVAL.into()) };
        let [head, distance, length, process] = call.read_words(call.args[2])?;
        ensure(owner == Owner::Process || process as u32 == 0, EINVAL)?;
        let kind = u32::from(head as u16);
        let whence = head as u32 >> u16::BITS;
        let start = file.position(&self.disk, distance.cast_signed(), whence)?;
        let end = if length == 0 {
            u64::MAX
        } else {
            start.checked_add_signed(length.cast_signed()).ok_or(EINVAL)?
        };
        ensure(length.cast_signed() <= 0 || is_within_offsets(start, length - 1), EOVERFLOW)?;
        let lock = Lock {
            node: file.node,
            owner,
            bytes: start.min(end)..start.max(end),
            is_exclusive: kind == F_WRLCK,
        };
        match (call.flags(1), kind) {
            (F_GETLK | F_OFD_GETLK, F_RDLCK | F_WRLCK) => self.report_obstacle(call, &lock),
            (F_GETLK | F_OFD_GETLK, _) => Err(EINVAL.into()),
            (command, F_RDLCK | F_WRLCK) => {
                ensure(if lock.is_exclusive { open.may_write() } else { open.may_read() }, EBADF)?;
                self.take_lock(lock, matches!(command, F_SETLKW | F_OFD_SETLKW))
            }
            (_, F_UNLCK) => {
                self.disk.locks.release(lock.node, owner, lock.bytes);
                Ok(0)
            }
            _ => Err(EINVAL.into()),
        }
    }

    fn report_obstacle(&self, call: &mut Call<'_>, wanted: &Lock) -> Outcome {
        let Some(Lock { owner, bytes, is_exclusive, .. }) = self.disk.locks.obstacle(wanted) else {
            return call.write(call.args[2], &(F_UNLCK as u16).to_le_bytes());
        };
        let kind = if *is_exclusive { F_WRLCK } else { F_RDLCK };
        let length = if bytes.end == u64::MAX { 0 } else { bytes.end - bytes.start };
        let process = if *owner == Owner::Process { self.process_id.into() } else { u32::MAX.into() };
        call.write_words(call.args[2], &[kind.into(), bytes.start, length, process])
    }
}
