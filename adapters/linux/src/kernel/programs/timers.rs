//! The calls of `timerfd`.

use linux_raw_sys::{errno::*, general::*};

use crate::{
    call::{Call, Outcome, ensure},
    descriptors::Object,
    events::{Event, Timer},
    kernel::{EPOCH, Kernel, UPTIME},
    status::{SECOND, timespec},
};

fn nanoseconds(seconds: u64, rest: u64) -> Outcome {
    ensure(0 <= seconds.cast_signed() && rest < SECOND, EINVAL)?;
    Ok(seconds.min(u32::MAX.into()) * SECOND + rest)
}

impl Kernel {
    /// The process's own clock, which may be ahead of the last input.
    fn time_of_process(&self) -> u64 {
        self.disk.now.cast_unsigned() - EPOCH
    }

    fn timer(&mut self, descriptor: i32) -> Outcome<&mut Timer> {
        match &mut self.descriptors.usable(descriptor)?.object {
            Object::Event(Event::Timer(timer)) => Ok(timer),
            _ => Err(EINVAL.into()),
        }
    }

    pub(crate) fn timerfd_create(&mut self, call: &Call<'_>) -> Outcome {
        let origin = match call.flags(0) {
            CLOCK_REALTIME => EPOCH,
            CLOCK_MONOTONIC | CLOCK_BOOTTIME => UPTIME,
            _ => return Err(EINVAL.into()),
        };
        self.add_event(Event::Timer(Timer { origin, ..Timer::default() }), call.flags(1))
    }

    pub(crate) fn timerfd_gettime(&mut self, call: &mut Call<'_>, address: u64) -> Outcome {
        let now = self.time_of_process();
        let timer = self.timer(call.int(0))?;
        timer.advance(now);
        let left = timer.due.map_or(0, |due| due as u64 - now);
        call.write_words(
            address,
            [timer.period, left].map(|time| timespec(time.cast_signed())).as_flattened(),
        )
    }

    pub(crate) fn timerfd_settime(&mut self, call: &mut Call<'_>) -> Outcome {
        let [period_seconds, period_rest, seconds, rest] = call.read_words(call.args[2])?;
        ensure(call.flags(1) & !(TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET) == 0, EINVAL)?;
        let period = nanoseconds(period_seconds, period_rest)?;
        let value = nanoseconds(seconds, rest)?;
        if call.args[3] != 0 {
            self.timerfd_gettime(call, call.args[3])?;
        }
        let now = self.time_of_process();
        let timer = self.timer(call.int(0))?;
        let is_absolute = call.flags(1) & TFD_TIMER_ABSTIME != 0;
        let due = i128::from(value) + if is_absolute { -i128::from(timer.origin) } else { now.into() };
        *timer = Timer { origin: timer.origin, due: (value != 0).then_some(due), period, expirations: 0 };
        // A timer that expires immediately gives a new edge, even if it was readable before.
        self.sample_edges();
        self.advance_timer_descriptors();
        Ok(0)
    }

    /// Fires each `timerfd` that is due. Returns the time of the next expiration.
    pub fn advance_timer_descriptors(&mut self) -> Option<u64> {
        let now = self.time_of_process();
        let mut next = None;
        self.programs.timers.retain(|id| self.descriptors.open.contains_key(id));
        for id in &self.programs.timers {
            let Object::Event(Event::Timer(timer)) = &mut self.descriptors.open[id].object else { continue };
            if timer.advance(now) {
                self.changed.push(*id);
            }
            next = next.into_iter().chain(timer.due.map(|due| due as u64)).min();
        }
        next
    }
}
