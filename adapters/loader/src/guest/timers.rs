//! POSIX timers: see timer_create(2). Those for processor time never expire, since computing takes no time.

use linux_raw_sys::{errno::*, general::*};
use litemap::LiteMap;

use super::{
    Guest,
    call::{Call, Outcome, ensure},
    clocks::{read_time, write_time},
    host,
    traps::Trap,
};
use crate::protocol::ThreadId;

/// A `struct itimerspec` has the period, and then at this offset the time.
const VALUE: u64 = size_of::<timespec>() as u64;

#[derive(Default)]
pub(super) struct Timers {
    all: LiteMap<u32, Timer>,
    next_id: u32,
}

#[derive(Clone, Copy, Default)]
struct Timer {
    clock: u32,
    /// 0 if it sends none.
    signal: u32,
    thread: Option<ThreadId>,
    value: u64,
    /// It is negative if the first expiration was before the start of the run.
    due: Option<i128>,
    period: u64,
    /// How many further expirations its last signal stands for.
    overruns: u64,
}

impl Timer {
    fn expiry(&self) -> Option<i128> {
        let counts_work = matches!(self.clock, CLOCK_PROCESS_CPUTIME_ID | CLOCK_THREAD_CPUTIME_ID);
        self.due.filter(|_| !counts_work && 0 <= self.clock.cast_signed())
    }
}

impl Guest {
    /// Returns when a timer or the alarm next sends a signal.
    pub(super) fn next_timed_signal(&self) -> Option<u64> {
        let sending = self.timers.all.values().filter(|timer| timer.signal != 0);
        sending.filter_map(Timer::expiry).map(|due| due.max(0) as u64).chain(self.signals.alarm).min()
    }

    pub(super) fn fire_timers(&mut self) {
        let now = i128::from(self.now);
        let mut signals = Vec::new();
        for (id, timer) in self.timers.all.iter_mut() {
            let Some(due) = timer.expiry().filter(|due| *due <= now) else { continue };
            let missed = ((now - due) as u64).checked_div(timer.period);
            timer.due = missed.map(|missed| due + i128::from((missed + 1) * timer.period));
            // A timer has at most one signal pending.
            let earlier = if self.signals.withdraw_of_timer(*id) { timer.overruns + 1 } else { 0 };
            timer.overruns = (earlier + missed.unwrap_or(0)).min(i32::MAX as u64);
            let Timer { signal, value, .. } = *timer;
            let address = u64::from(*id) | timer.overruns << u32::BITS;
            signals.push((timer.thread, Trap { signal, errno: 0, code: SI_TIMER, address, value }));
        }
        for (thread, trap) in signals {
            // The thread may have ended.
            _ = self.queue_signal(0, thread, trap);
        }
    }

    pub(super) fn timer_create(&mut self, clock: u32, event_at: u64, id_at: u64) -> Outcome {
        self.clock(clock)?;
        let id = self.timers.next_id;
        let mut timer = Timer { clock, signal: SIGALRM, value: id.into(), ..Timer::default() };
        if event_at != 0 {
            let [value, signal_and_manner, thread] = host::read_words(event_at)?;
            let manner = (signal_and_manner >> u32::BITS) as u32;
            timer.value = value;
            timer.signal = signal_and_manner as u32;
            ensure(manner == SIGEV_NONE || (1..=_NSIG).contains(&timer.signal), EINVAL)?;
            match manner {
                SIGEV_NONE => timer.signal = 0,
                SIGEV_THREAD_ID => {
                    timer.thread = Some(self.threads.with_id(thread as u32).or(Err(EINVAL))?.id);
                }
                _ => ensure(matches!(manner, SIGEV_SIGNAL | SIGEV_THREAD), EINVAL)?,
            }
        }
        host::write(id_at, &id.to_le_bytes())?;
        self.timers.all.insert(id, timer);
        self.timers.next_id += 1;
        Ok(0)
    }

    pub(super) fn call_on_timer(&mut self, call: Call) -> Outcome {
        self.fire_timers();
        let id = call.flags(0);
        let timer = *self.timers.all.get(&id).ok_or(EINVAL)?;
        match call.number {
            __NR_timer_getoverrun => Ok(timer.overruns),
            __NR_timer_gettime => self.write_setting(timer, call.args[1]),
            __NR_timer_settime => {
                let period = read_time(call.args[2], 1)?.ok_or(EINVAL)?;
                let time = read_time(call.args[2] + VALUE, 1)?.filter(|time| *time != 0);
                let origin = if call.flags(1) & TIMER_ABSTIME == 0 { 0 } else { self.clock(timer.clock)? };
                let due = time.map(|time| i128::from(self.now + time) - i128::from(origin));
                self.timers.all.insert(id, Timer { due, period, overruns: 0, ..timer });
                if call.args[3] == 0 { Ok(0) } else { self.write_setting(timer, call.args[3]) }
            }
            _ => {
                self.timers.all.remove(&id);
                Ok(0)
            }
        }
    }

    fn write_setting(&self, timer: Timer, address: u64) -> Outcome {
        write_time(address, timer.period, 1)?;
        // 0 would mean that it is not armed.
        let left = timer.due.map_or(0, |due| (due - i128::from(self.now)).max(1));
        write_time(address + VALUE, left as u64, 1)
    }
}
