//! Linux and the model side by side, during one sequence. Both have the same folder, descriptors and
//! addresses, so they are given identical calls.

use std::{collections::BTreeMap, fmt::Debug, mem::offset_of, thread, time::Duration};

use linux_raw_sys::{errno::*, general::*, net::*};
use wavetank_linux::{Outcome, Stop};

use super::{
    differences::Row,
    host::Host,
    masks,
    status::{Seen, Status},
};
use crate::{
    dice::Dice,
    process::{Begun, Process},
    request::{Reply, Request, int_at, ints, room},
};

/// Why a sequence ends early.
pub(super) enum End {
    Differs(String),
    /// After an intended difference, the two are no longer in the same state.
    Excused,
}

pub(super) type Compared<T = ()> = Result<T, End>;

pub(super) fn same<T: PartialEq + Debug>(what: &str, real: &T, model: &T) -> Compared {
    if real == model {
        Ok(())
    } else {
        Err(End::Differs(format!("{what}\nLinux: {real:?}\nmodel: {model:?}")))
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    File,
    Folder,
    PipeReader,
    PipeWriter,
    Tcp,
    Udp,
    UnixStream,
    UnixDatagram,
    Poller,
    Counter,
    Timer,
}

pub(super) const EVENTS: &[Kind] = &[Kind::Poller, Kind::Counter, Kind::Timer];

pub(super) const ON_DISK: &[Kind] = &[Kind::File, Kind::Folder];
pub(super) const PIPES: &[Kind] = &[Kind::PipeReader, Kind::PipeWriter];
pub(super) const SOCKETS: &[Kind] = &[Kind::Tcp, Kind::Udp, Kind::UnixStream, Kind::UnixDatagram];

#[derive(Clone, Copy)]
pub(super) struct Map {
    pub(super) address: u64,
    pub(super) length: usize,
    pub(super) offset: usize,
    pub(super) is_writable: bool,
    /// On Linux.
    pub(super) inode: u64,
}

/// A call in which a second thread waits for these descriptors.
struct Waiting {
    request: Request,
    descriptors: Vec<i32>,
    in_model: Begun,
}

pub(super) struct Pair<'h> {
    pub(super) host: &'h mut Host,
    pub(super) model: Process,
    pub(super) open: BTreeMap<i32, Kind>,
    pub(super) maps: Vec<Map>,
    /// The kinds of sockets that this sequence creates.
    pub(super) protocols: &'static [Kind],
    /// Each call, the kind of descriptor in its first argument, and its result on Linux.
    pub(super) log: Vec<(Request, Option<Kind>, Outcome)>,
    /// The inodes on Linux of the sockets that have listened, connected, been accepted or been shut down.
    pub(super) used_sockets: Vec<u64>,
    waiting: Option<Waiting>,
    seen: Seen,
    pause: Duration,
}

impl<'h> Pair<'h> {
    pub(super) fn new(host: &'h mut Host, seed: u64, pause: Duration) -> Self {
        host.begin_sequence();
        let mut model = Process::new(1, seed);
        model.base = host.linux.base();
        if host.is_for_binaries {
            model.become_binary();
        }
        for name in host.top.split('/').skip(1) {
            call!(model, __NR_mkdirat, AT_FDCWD, name, S_IRWXU);
            call!(model, __NR_chdir, name).value();
        }
        while call!(model, __NR_openat, AT_FDCWD, "/dev/null").value() + 1 < host.descriptors.start {}
        let (open, maps, log, used_sockets, seen) = Default::default();
        Self { host, model, open, maps, protocols: SOCKETS, log, used_sockets, waiting: None, seen, pause }
    }

    pub(super) fn history(&self) -> String {
        self.log.iter().map(|(request, _, outcome)| format!("  {request:?} = {outcome:?}\n")).collect()
    }

    pub(super) fn is(&self, descriptor: i32, kinds: &[Kind]) -> bool {
        self.open.get(&descriptor).is_some_and(|kind| kinds.contains(kind))
    }

    pub(super) fn has_called(&self, numbers: &[u32]) -> bool {
        self.log.iter().any(|(earlier, ..)| numbers.contains(&earlier.number))
    }

    /// Usually chooses a descriptor of these kinds, and sometimes another or a closed one.
    pub(super) fn choose(&self, dice: &mut Dice, kinds: &[Kind]) -> i32 {
        let suitable = self.open.iter().filter(|(_, kind)| kinds.contains(kind)).collect::<Vec<_>>();
        if dice.one_in(12) || suitable.is_empty() { self.choose_any(dice) } else { *dice.pick(&suitable).0 }
    }

    pub(super) fn choose_any(&self, dice: &mut Dice) -> i32 {
        self.host.descriptors.start + dice.below(self.open.len() + 1) as i32
    }

    /// Performs a call on both, compares the replies, and returns that of Linux.
    pub(super) fn call(&mut self, request: Request) -> Compared<Reply> {
        self.compare_waiting()?;
        if Row::Blocking.excuses(self.disturbs_waiting(&request)) {
            self.stop_waiting();
        }
        let [mut real, mut model] = self.both_atomically(&request);
        if matches!(request.number, __NR_fstat | __NR_newfstatat)
            && real.outcome.is_ok()
            && model.outcome.is_ok()
        {
            let statuses = [&real, &model].map(|reply| Status::decode(reply.buffers.last().unwrap()));
            let has_path = request.number == __NR_newfstatat && real.buffers[0] != [0];
            let is_on_disk = has_path || request.int(0) == AT_FDCWD || self.is(request.int(0), ON_DISK);
            self.seen.compare(statuses, is_on_disk, self.host.has_fine_times).map_err(End::Differs)?;
            return Ok(real);
        }
        masks::apply(&request, &mut real, &self.host.ports);
        masks::apply(&request, &mut model, &self.host.ports);
        if real != model && Row::Ports.excuses(self.may_be_time_wait(&request, &real)) {
            return Err(End::Excused);
        }
        if real != model && Row::Events.excuses(self.misuses_event(&request)) {
            return if real.outcome.is_err() && model.outcome.is_err() {
                Ok(real)
            } else {
                Err(End::Excused)
            };
        }
        same("the last reply", &real, &model)?;
        self.track_descriptors(&request, &real)?;
        Ok(real)
    }

    /// Begins a call in the second thread, instead of the one in which it waits.
    pub(super) fn wait(&mut self, request: Request, descriptors: &[i32]) -> Compared {
        self.compare_waiting()?;
        self.stop_waiting();
        self.log.push((request.clone(), None, Err(Stop::Blocked)));
        self.host.waiter.begin(request.clone());
        let mut waiting =
            Waiting { in_model: self.model.begin(&request), request, descriptors: descriptors.to_vec() };
        if !self.has_returned(&mut waiting)? {
            self.waiting = Some(waiting);
        }
        Ok(())
    }

    /// The waiting call must return in the model exactly when it returns on Linux.
    fn has_returned(&mut self, Waiting { request, in_model, .. }: &mut Waiting) -> Compared<bool> {
        let mut real = self.host.waiter.settle(request);
        let mut model =
            Some(self.model.attempt(in_model)).filter(|reply| reply.outcome != Err(Stop::Blocked));
        if real.is_none() && model.is_some() {
            self.host.waiter.interrupt(&mut self.host.linux);
        }
        real.iter_mut().chain(&mut model).for_each(|reply| masks::apply(request, reply, &self.host.ports));
        same(&format!("the waiting {request:?}"), &real, &model).map(|()| real.is_some())
    }

    fn compare_waiting(&mut self) -> Compared {
        let Some(mut waiting) = self.waiting.take() else { return Ok(()) };
        if self.has_returned(&mut waiting)? {
            self.host.woken += 1;
        } else {
            self.waiting = Some(waiting);
        }
        Ok(())
    }

    /// Whether a call may close a descriptor for which the second thread waits, or make it non-blocking.
    fn disturbs_waiting(&self, request: &Request) -> bool {
        let is_awaited =
            |nth| self.waiting.as_ref().is_some_and(|it| it.descriptors.contains(&request.int(nth)));
        match request.number {
            __NR_close => is_awaited(0),
            __NR_dup2 | __NR_dup3 => is_awaited(1),
            __NR_fcntl => request.int(1) == F_SETFL.cast_signed(),
            number => number == __NR_ioctl,
        }
    }

    pub(super) fn stop_waiting(&mut self) {
        if self.waiting.take().is_some_and(|waiting| self.host.waiter.settle(&waiting.request).is_none()) {
            self.host.waiter.interrupt(&mut self.host.linux);
        }
    }

    /// Whether a call treats an `epoll`, `eventfd` or `timerfd` as a file.
    fn misuses_event(&self, request: &Request) -> bool {
        let is_meant = match request.number {
            __NR_read | __NR_close | __NR_dup | __NR_dup2 | __NR_dup3 => true,
            __NR_epoll_ctl | __NR_epoll_wait | __NR_timerfd_settime | __NR_timerfd_gettime => true,
            __NR_write => request.int(2) as usize <= size_of::<u64>(),
            __NR_fcntl => request.int(1).cast_unsigned() <= F_SETFL,
            _ => false,
        };
        self.is(request.int(0), EVENTS) && !is_meant
    }

    /// Whether a closed connection may be the reason why Linux refuses an address.
    fn may_be_time_wait(&self, request: &Request, real: &Reply) -> bool {
        self.is(request.int(0), &[Kind::Tcp])
            && matches!(real.outcome, Err(Stop::Error(EADDRINUSE | EADDRNOTAVAIL)))
            && self.has_called(&[__NR_listen])
            && self.has_called(&[__NR_connect])
            && self.has_called(&[__NR_close, __NR_shutdown, __NR_dup2, __NR_dup3])
    }

    /// Returns the replies of Linux and of the model, for the caller to compare.
    pub(super) fn both(&mut self, request: &Request) -> [Reply; 2] {
        let replies = [self.on_linux(request), self.model.perform(request)];
        // A timer of one nanosecond has expired by now.
        self.model.kernel.set_time(2 * self.log.len() as u64 + 1);
        replies
    }

    /// Like [`both`](Self::both), but a waiting `epoll_wait` sees only the final result of the call.
    ///
    /// A TCP `shutdown` wakes a poller twice: immediately, and at the delayed ACK of its FIN, which `TCP_QUICKACK`
    /// does not flush. A thread that polled in between would get two edges, where the model gives one. So
    /// `epoll_wait` is interrupted before each TCP call, and restarted after the pause. Its events stay queued.
    fn both_atomically(&mut self, request: &Request) -> [Reply; 2] {
        let polling = self.waiting.as_ref().map(|it| &it.request).filter(|it| it.number == __NR_epoll_wait);
        let wakes_twice = Row::Events.excuses(self.is(request.int(0), &[Kind::Tcp]));
        let Some(polling) = polling.filter(|_| wakes_twice).cloned() else { return self.both(request) };
        self.host.waiter.interrupt(&mut self.host.linux);
        let replies = self.both(request);
        self.host.waiter.begin(polling);
        replies
    }

    /// Performs Linux's half of a call. The caller performs the model's.
    pub(super) fn on_linux(&mut self, request: &Request) -> Reply {
        let reply = self.without_waiting(request);
        if !self.pause.is_zero() && self.open.values().any(|kind| matches!(kind, Kind::Tcp | Kind::Udp)) {
            #[expect(clippy::disallowed_methods, reason = "this waits for the real Linux")]
            thread::sleep(self.pause);
        }
        // Even a timer that is due only expires in an interrupt.
        if request.number == __NR_timerfd_settime {
            #[expect(clippy::disallowed_methods, reason = "this waits for the real Linux")]
            thread::sleep(self.pause + Duration::from_micros(20));
        }
        let tally = self.host.tally.entry(request.number).or_default();
        tally.calls += 1;
        tally.successes += u64::from(reply.outcome.is_ok());
        self.log.push((request.clone(), self.open.get(&request.int(0)).copied(), reply.outcome.clone()));
        self.model.kernel.set_time(2 * self.log.len() as u64);
        reply
    }

    /// Returns [`Stop::Blocked`] where Linux would wait.
    fn without_waiting(&mut self, request: &Request) -> Reply {
        let may_wait = match request.number {
            __NR_read | __NR_readv | __NR_write | __NR_writev | __NR_accept4 | __NR_connect => true,
            __NR_sendfile => true,
            __NR_sendto | __NR_recvfrom | __NR_sendmmsg | __NR_recvmmsg => {
                request.int(3).cast_unsigned() & MSG_DONTWAIT == 0
            }
            __NR_sendmsg | __NR_recvmsg => request.int(2).cast_unsigned() & MSG_DONTWAIT == 0,
            _ => false,
        };
        let (linux, descriptor) = (&mut self.host.linux, request.int(0));
        let flags = may_wait.then(|| call!(linux, __NR_fcntl, descriptor, F_GETFL).outcome.ok()).flatten();
        let Some(flags) = flags.filter(|flags| *flags as u32 & O_NONBLOCK == 0) else {
            return linux.perform(request);
        };
        call!(linux, __NR_fcntl, descriptor, F_SETFL, flags as u32 | O_NONBLOCK);
        let mut reply = linux.perform(request);
        call!(linux, __NR_fcntl, descriptor, F_SETFL, flags);
        if matches!(reply.outcome, Err(Stop::Error(EAGAIN | EINPROGRESS | EALREADY))) {
            // A socket that is shut for reading may report that only for a caller that would wait.
            let is_read = matches!(
                request.number,
                __NR_read | __NR_readv | __NR_recvfrom | __NR_recvmsg | __NR_recvmmsg | __NR_accept4
            );
            if is_read && self.poll(descriptor) & POLLRDHUP != 0 {
                return self.host.linux.perform(request);
            }
            reply.outcome = Err(Stop::Blocked);
        }
        reply
    }

    fn track_descriptors(&mut self, request: &Request, reply: &Reply) -> Compared {
        let used = match (request.number, &reply.outcome) {
            (__NR_accept4, Ok(accepted)) => self.real_status(*accepted as i32),
            (__NR_listen | __NR_connect | __NR_shutdown, _) => self.real_status(request.int(0)),
            _ => None,
        };
        self.used_sockets.extend(used.map(|status| status.inode));
        let Ok(value) = reply.outcome else { return Ok(()) };
        let (old, new) = (request.int(0), value as i32);
        match request.number {
            __NR_close => _ = self.open.remove(&old),
            __NR_dup | __NR_dup2 | __NR_dup3 | __NR_accept4 => self.add(new, self.open[&old])?,
            __NR_fcntl if matches!(request.int(1).cast_unsigned(), F_DUPFD | F_DUPFD_CLOEXEC) => {
                self.add(new, self.open[&old])?;
            }
            __NR_openat => {
                let is_folder = self.real_status(new).is_some_and(|status| status.is_folder());
                self.add(new, if is_folder { Kind::Folder } else { Kind::File })?;
            }
            __NR_pipe2 => {
                reply.ends().into_iter().zip(PIPES).try_for_each(|(end, kind)| self.add(end, *kind))?;
            }
            __NR_epoll_create1 => self.add(new, Kind::Poller)?,
            __NR_eventfd2 => self.add(new, Kind::Counter)?,
            __NR_timerfd_create => self.add(new, Kind::Timer)?,
            __NR_socket => self.add_socket(new, request)?,
            __NR_socketpair => reply.ends().into_iter().try_for_each(|end| self.add_socket(end, request))?,
            _ => (),
        }
        Ok(())
    }

    fn add_socket(&mut self, socket: i32, request: &Request) -> Compared {
        let is_stream = request.int(1).cast_unsigned() & SOCK_STREAM != 0;
        if request.int(0).cast_unsigned() == AF_UNIX {
            return self.add(socket, if is_stream { Kind::UnixStream } else { Kind::UnixDatagram });
        }
        // Even if it listens without an address, only loopback can reach it.
        call!(self.host.linux, __NR_setsockopt, socket, SOL_SOCKET, SO_BINDTODEVICE, "lo", "lo".len())
            .value();
        self.add(socket, if is_stream { Kind::Tcp } else { Kind::Udp })
    }

    fn add(&mut self, descriptor: i32, kind: Kind) -> Compared {
        assert!(self.host.descriptors.contains(&descriptor), "the sequence has too many descriptors");
        self.open.insert(descriptor, kind);
        if self.model.is_binary {
            return Ok(());
        }
        same(
            "is_pollable",
            &self.host.is_pollable(descriptor),
            &self.model.forecasts[&descriptor].is_pollable,
        )
    }

    /// Asks only Linux about a descriptor, or about `AT_FDCWD`.
    pub(super) fn real_status(&mut self, descriptor: i32) -> Option<Status> {
        let reply =
            call!(self.host.linux, __NR_newfstatat, descriptor, "", room(size_of::<stat>()), AT_EMPTY_PATH);
        reply.outcome.is_ok().then(|| Status::decode(&reply.buffers[1]))
    }

    /// The events that Linux has for a descriptor.
    pub(super) fn poll(&mut self, descriptor: i32) -> u32 {
        let wanted = (POLLIN | POLLOUT | POLLRDHUP).cast_signed();
        let reply = call!(self.host.linux, __NR_poll, ints(&[descriptor, wanted]), 1, 0);
        int_at(&reply.buffers[0], offset_of!(pollfd, events)).cast_unsigned() >> u16::BITS
    }

    fn compare_forecasts(&mut self) -> Compared {
        for (descriptor, kind) in self.open.clone().into_iter().filter(|(_, kind)| !ON_DISK.contains(kind)) {
            let events = self.poll(descriptor);
            let is_readable = kind != Kind::PipeWriter && events & (POLLIN | POLLHUP | POLLERR) != 0;
            let is_writable = kind != Kind::PipeReader && events & (POLLOUT | POLLERR) != 0;
            let forecast = &self.model.forecasts[&descriptor];
            let told = (descriptor, forecast.is_readable, forecast.is_writable);
            same("(descriptor, readable, writable)", &(descriptor, is_readable, is_writable), &told)?;
        }
        Ok(())
    }

    fn compare_levels(&mut self) -> Compared {
        self.compare_waiting()?;
        let wanted = (POLLIN | POLLOUT | POLLRDHUP).cast_signed();
        let entries = Vec::from_iter(self.open.keys().flat_map(|descriptor| [*descriptor, wanted]));
        let poll = request!(__NR_poll, ints(&entries), self.open.len(), 0);
        same("a poll of all descriptors", &self.host.linux.perform(&poll), &self.model.perform(&poll))
    }

    /// Compares what the process knows of its descriptors and maps with what it would find on Linux.
    pub(super) fn compare_news(&mut self) -> Compared {
        if self.model.is_binary { self.compare_levels() } else { self.compare_forecasts() }?;
        for map in &self.maps {
            let (real, model) =
                (self.host.accessible(map.address, map.length), &self.model.maps[&map.address]);
            same("the accessible bytes of a map", &real.len(), &model.len())?;
            if real != *model {
                let offset = real.iter().zip(model).take_while(|(real, model)| real == model).count();
                same(&format!("byte {offset} of the map at {}", map.address), &real[offset], &model[offset])?;
            }
        }
        Ok(())
    }
}

impl Drop for Pair<'_> {
    fn drop(&mut self) {
        self.stop_waiting();
        for map in &self.maps {
            call!(self.host.linux, __NR_munmap, map.address, map.length);
        }
        self.host.end_sequence();
    }
}
