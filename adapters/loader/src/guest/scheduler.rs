//! Chooses the next thread, and decides when the guest has finished an input.
//!
//! Threads switch only at traps. Each trap takes a little virtual time. A guest that never waits is stopped
//! after a fixed amount of that time, so that the rest of the cluster gets a turn.

use std::mem;

use linux_raw_sys::{errno::*, general::*};
use wavetank_linux::{EPOCH, Random, UPTIME};
use wavetank_process::lack::Lack;

use super::{
    Guest,
    call::{Call, MICROSECOND, MILLISECOND, SECOND},
    host,
    locks::{self, LOCK_CALL},
    processor::{R8, R9, R10, RAX, RDI, RDX, RSI},
    spins,
    threads::{Thread, Wait},
    traps::{TICK, TICK_MILLISECONDS, Trap},
    vdso,
};
use crate::protocol::{Ending, Function, Order, Report};

/// The virtual time charged for reading the clock, for a trap, and for yielding to other threads.
const READING_TIME: u64 = 25;
const TRAP_TIME: u64 = 250;
const YIELD_TIME: u64 = 10 * MICROSECOND;

/// How many times in a row a thread can read the clock without a trap.
const FREE_READINGS: u64 = 64;

/// A thread seems to poll if it takes this many locks without a trap.
const FREE_LOCKS: u64 = 20_000;
const TIME_OF_FREE_LOCKS: u64 = 100 * MICROSECOND;

/// How much virtual time a guest may use before the simulator's clock has to advance.
const MAX_WORK: u64 = 2 * MILLISECOND;
const MAX_WRITTEN_BYTES: u64 = 64 << 20;

/// A client may do this many times as much work as a server. Only a busy loop should reach that
/// limit, since reaching it changes the run.
const SPEED_OF_CLIENT: u64 = 32;

/// How often the stack of a guest is sampled before it counts as hung.
const STACK_SAMPLES: u64 = 50;

/// A guest that stays busy is suspended after each turn. The suspension grows by one timer slack
/// every `TURNS_PER_STEP` turns, up to `MAX_REST` times the slack.
const TURNS_PER_STEP: u64 = 32;
const MAX_REST: u64 = 8;

/// Waits up to `SHORT_WAIT` end without a simulator event, as long as the guest's clock stays
/// within `MAX_LEAD` of the simulator's.
const SHORT_WAIT: u64 = 100 * MICROSECOND;
const MAX_LEAD: u64 = 300 * MICROSECOND;

/// A later timer would never fire in a run.
const NEVER: u64 = 30 * 24 * 3_600 * SECOND;

/// At one in this many traps, another thread may get the processor.
const SWITCH_ODDS: usize = 8;

/// A thread is reported after it has been preempted this many times in the same spin loop, or has taken this many
/// locks without a system call.
const MANY_SPINS: u64 = 1_000;
const MANY_LOCKS: u64 = 100_000_000;

/// The scheduler's state during one instant of the simulator's clock.
#[derive(Default)]
pub(super) struct Turn {
    time: u64,
    random: Random,
    work: u64,
    ticks: u64,
    written_bytes: u64,
    /// How many turns in a row have used up their time.
    busy_turns: u64,
    gives_way: bool,
    /// The functions that were on the stack at each of the last ticks before the limit on computing.
    pub(super) lasting_stack: Option<Vec<Function>>,
}

impl Guest {
    pub(super) fn await_input(&mut self) {
        let Order::Run(time) = self.next_order() else { unreachable!() };
        self.now = self.now.max(time);
        self.link.used_room = 0;
        if self.turn.time < time {
            let busy_turns = if self.turn.work < MAX_WORK { 0 } else { self.turn.busy_turns + 1 };
            // The thread order is seeded from the time and not from earlier inputs, so that
            // removing an input changes little of the later schedule.
            let random = Random::new(self.launch.seed ^ time);
            self.turn = Turn { time, random, busy_turns, ..Turn::default() };
        }
    }

    pub(super) fn work_for(&mut self, time: u64) {
        if self.launch.is_client {
            self.turn.work += time / SPEED_OF_CLIENT;
        } else {
            self.now += time;
            self.turn.work += time;
        }
    }

    /// Ends the turn of a guest that keeps writing, since the simulator keeps all writes of a turn in memory.
    pub(super) fn count_written(&mut self, bytes: u64) {
        self.turn.written_bytes += bytes;
        if MAX_WRITTEN_BYTES < self.turn.written_bytes {
            self.turn.work = self.turn.work.max(MAX_WORK);
        }
    }

    /// Lets other threads run, because the current one seems to be busy-waiting.
    pub(super) fn give_way(&mut self) {
        self.turn.gives_way = true;
        self.work_for(YIELD_TIME);
    }

    pub(super) fn schedule(&mut self) -> ! {
        loop {
            let next = self.threads.current + usize::from(mem::take(&mut self.turn.gives_way));
            self.end_waits();
            self.threads.current = next;
            let is_ready = |position: &usize| self.threads.all[*position].wait.is_none();
            let count = self.threads.all.len();
            let mut ready = (next..count).chain(0..next.min(count)).filter(is_ready);
            let chosen = match self.launch.is_client {
                true => ready.next(),
                false => ready.nth(self.turn.random.below(ready.clone().count().max(1))),
            };
            match chosen {
                Some(position) if self.turn.work < MAX_WORK => self.run_thread(position),
                Some(_) => self.rest(),
                None => self.await_timer(),
            }
        }
    }

    /// Ends the waits for which there is a result, a signal or a timeout.
    fn end_waits(&mut self) {
        self.threads.all.retain(|thread| thread.wait != Some(Wait::Ended));
        self.signals.fire_alarm(self.now);
        self.fire_timers();
        self.finish_transfers();
        self.update_signal_descriptors();
        for position in 0..self.threads.all.len() {
            let thread = &self.threads.all[position];
            // Skip idle threads early. Most threads of a server wait for a long time, and this loop
            // runs at every thread switch.
            let is_due = thread.deadline.is_some_and(|deadline| deadline <= self.now);
            if !is_due && self.link.completed.is_empty() && self.signals.pending_for(thread) == 0 {
                continue;
            }
            self.threads.current = position;
            self.finish_if_completed();
            self.deliver_pending();
            let Thread { wait: Some(wait), deadline: Some(deadline), .. } = *self.thread() else { continue };
            let outcome = match wait {
                _ if self.now < deadline => continue,
                Wait::Spin => Ok(self.thread().registers.general[RAX]),
                Wait::Kernel(call) => self.time_out(call),
                Wait::Futex { .. } => Err(ETIMEDOUT.into()),
                Wait::Transfers(call) => self.take_events(call),
                Wait::Signal { .. } => Err(EAGAIN.into()),
                _ => Ok(0),
            };
            self.thread().finish(outcome);
        }
    }

    /// Suspends a guest that has used up its turn. A busy loop would otherwise make runs very slow.
    fn rest(&mut self) {
        if self.turn.busy_turns == TURNS_PER_STEP {
            self.note_gap("full speed for a program that does not wait");
        }
        let length = self.launch.slack * MAX_REST.min(1 + self.turn.busy_turns / TURNS_PER_STEP);
        self.tell(&Report::Idle(Some(self.now + length), true));
        self.await_input();
    }

    fn await_timer(&mut self) {
        self.gaps.vital = None;
        let waits = self.threads.all.iter().filter_map(|thread| Some((thread.deadline?, thread.since)));
        let next = waits.chain(self.next_timed_signal().map(|due| (due, 0))).min();
        let timer = match next.filter(|(end, _)| *end < NEVER) {
            Some((end, since)) if end - since <= SHORT_WAIT && end <= self.turn.time + MAX_LEAD => {
                self.now = end;
                return;
            }
            // Round up to the timer slack, with a seeded phase. Without the phase, the timers of
            // all servers would fire at the same instants.
            Some((end, _)) => {
                let phase = self.launch.seed % self.launch.slack;
                Some((end + phase).next_multiple_of(self.launch.slack) - phase)
            }
            None => None,
        };
        let is_midway = |thread: &Thread| matches!(thread.wait, Some(Wait::Held | Wait::Sync | Wait::Spin));
        self.tell(&Report::Idle(timer, self.threads.all.iter().any(is_midway)));
        self.await_input();
    }

    /// Runs a thread until it waits, or until another one may get the processor.
    fn run_thread(&mut self, position: usize) {
        self.threads.current = position;
        loop {
            self.await_debugger_if_wanted();
            match self.run_to_trap() {
                Some(trap) => self.handle(trap),
                None => self.stop_spinning(),
            }
            let is_preempted = !self.launch.is_client && self.turn.random.below(SWITCH_ODDS) == 0;
            if self.thread().wait.is_some() {
                return;
            }
            self.deliver_pending();
            self.turn.gives_way |= MAX_WORK <= self.turn.work;
            if is_preempted || self.turn.gives_way {
                return;
            }
        }
    }

    /// Returns `None` if the thread spins.
    fn run_to_trap(&mut self) -> Option<Trap> {
        let reading_time = if self.launch.is_client { 0 } else { READING_TIME + self.jitter(READING_TIME) };
        let clock = [self.now, FREE_READINGS, reading_time, EPOCH, UPTIME];
        _ = host::write_words(vdso::CLOCK, &clock);
        let trap = self.run_past_locks();
        let [now, readings_left] = host::read_words(vdso::CLOCK).unwrap_or([self.now, FREE_READINGS]);
        self.now = now;
        let has_polled_clock = readings_left == 0;
        self.work_for(if has_polled_clock { YIELD_TIME } else { TRAP_TIME });
        trap
    }

    /// If each reading took the same time, a loop that calibrates a clock might never see it change.
    fn jitter(&self, bound: u64) -> u64 {
        Random::new(self.launch.seed ^ self.now).number() % bound
    }

    /// Invariant: watching locks changes nothing unless a thread is held at one.
    fn run_past_locks(&mut self) -> Option<Trap> {
        let mut left = FREE_LOCKS;
        loop {
            _ = host::write_words(locks::COUNTER, &[left, self.holds.watch_locks().into()]);
            let Err(trap) = self.run_until_spin() else {
                self.thread().is_in_cycle = true;
                return None;
            };
            if trap.signal == SIGSYS && self.writes_facts() {
                left = host::read_word(locks::COUNTER).unwrap_or(0);
                continue;
            }
            if trap.signal != SIGSYS || self.thread().registers.general[RAX] != u64::from(LOCK_CALL) {
                return Some(trap);
            }
            left = host::read_word(locks::COUNTER).unwrap_or(0);
            if left == 0 {
                // Without another thread or an alarm, it cannot be waiting.
                if 1 < self.threads.all.len() || self.next_timed_signal().is_some() {
                    return None;
                }
                left = FREE_LOCKS;
                continue;
            }
            if self.is_held_before(Call::new(LOCK_CALL, &[])) {
                _ = self.wait(Wait::Held, None);
                return Some(trap);
            }
        }
    }

    fn trapped_call(&mut self) -> Call {
        let general = &self.thread().registers.general;
        let args = [RDI, RSI, RDX, R10, R8, R9].map(|register| general[register]);
        Call { number: general[RAX] as u32, args }.modernised()
    }

    /// Completes the trapped call if it reports facts. It takes no time and lets no other thread run, so that
    /// facts do not change a run.
    fn writes_facts(&mut self) -> bool {
        let Some(descriptor) = self.facts else { return false };
        let call = self.trapped_call();
        let [first, second, ..] = call.args;
        match call.number {
            __NR_write | __NR_writev if first == descriptor => {
                let outcome = self.forward_as(0, call);
                self.thread().finish(outcome);
                return true;
            }
            __NR_close if first == descriptor => self.facts = None,
            __NR_dup2 | __NR_dup3 if second == descriptor => self.facts = None,
            __NR_close_range if (first..=second).contains(&descriptor) => self.facts = None,
            __NR_execve => self.facts = None,
            _ => (),
        }
        false
    }

    /// Runs the current thread until it traps or is found to spin. Invariant: the timing of the
    /// host's ticks does not affect the run, unless the guest exceeds a limit.
    fn run_until_spin(&mut self) -> Result<(), Trap> {
        if mem::take(&mut self.thread().is_in_cycle)
            && spins::continues(self.traps, &mut self.thread().registers)?
        {
            return Ok(());
        }
        let mut ticks = 0_u64;
        loop {
            match spins::run(self.traps, &mut self.thread().registers, false) {
                Some(Trap { signal: TICK, .. }) | None => ticks += 1,
                Some(trap) => return Err(trap),
            }
            self.count_tick();
            // Search for a spin loop with exponential backoff: a search takes about as long as a
            // tick, and most long computations do end.
            if 4 <= ticks
                && ticks.is_power_of_two()
                && spins::search(self.traps, &mut self.thread().registers)?
            {
                return Ok(());
            }
        }
    }

    fn count_tick(&mut self) {
        self.enforce_memory_limit();
        self.turn.ticks += 1;
        let repeats_hang = self.repeats_hang();
        if self.launch.max_computation < (self.turn.ticks + STACK_SAMPLES) * TICK_MILLISECONDS {
            self.sample_stack();
        }
        if repeats_hang || self.launch.max_computation < self.turn.ticks * TICK_MILLISECONDS {
            let could_run = |it: &&Thread| {
                it.deadline.is_some() || matches!(it.wait, None | Some(Wait::Held | Wait::Sync))
            };
            let starves_another = 1 < self.threads.all.iter().filter(could_run).count();
            self.end(if starves_another { Ending::Starved } else { Ending::Hung });
        }
        self.link.send(&Report::Computing);
        self.link.flush();
    }

    /// Samples the stack early in a long computation. Returns whether that has just matched an earlier hang.
    fn repeats_hang(&mut self) -> bool {
        let last_tick = self.launch.max_repeated_hang / TICK_MILLISECONDS;
        let is_sampled = (last_tick.saturating_sub(STACK_SAMPLES)..=last_tick).contains(&self.turn.ticks);
        if self.launch.earlier_hangs.is_empty() || !is_sampled {
            return false;
        }
        self.sample_stack();
        if self.turn.ticks < last_tick {
            return false;
        }
        let lasting = self.turn.lasting_stack.iter().flatten().map(|function| &function.name);
        let repeats = self.launch.earlier_hangs.iter().any(|hang| hang.iter().eq(lasting.clone()));
        if !repeats {
            self.turn.lasting_stack = None;
        }
        repeats
    }

    /// A tick may come in any function that an endless loop calls. Only the loop's own is on the stack each time.
    fn sample_stack(&mut self) {
        let sample = Vec::from_iter(self.stack(usize::MAX).iter().map(|frame| frame.function.clone()));
        let lasting = self.turn.lasting_stack.get_or_insert_with(|| sample.clone());
        lasting.retain(|function| sample.iter().any(|other| other.name == function.name));
    }

    fn stop_spinning(&mut self) {
        self.thread().spins += 1;
        let is_any_delayed =
            self.threads.all.iter().any(|thread| matches!(thread.wait, Some(Wait::Held | Wait::Sync)));
        let many = if self.thread().is_in_cycle { MANY_SPINS } else { MANY_LOCKS / FREE_LOCKS };
        if self.thread().spins == many && !is_any_delayed {
            let stack = self.stack(1);
            let place = stack.last().map_or("", |frame| &frame.function.name);
            self.link
                .send(&Report::Lack(Lack::warning("a thread seems to spin for ever").with_detail(place)));
        }
        // Many locks may also be real work, so they take only about the time that they would on Linux.
        if !self.thread().is_in_cycle {
            self.work_for(TIME_OF_FREE_LOCKS);
            return self.give_way();
        }
        let pause = (SHORT_WAIT * self.thread().spins).min(self.launch.slack);
        _ = self.wait(Wait::Spin, Some(pause));
    }

    fn handle(&mut self, trap: Trap) {
        self.thread().spins = 0;
        match trap.signal {
            SIGSYS if self.thread().wait == Some(Wait::Held) => (),
            SIGSYS => {
                self.shorten_call();
                let call = self.trapped_call();
                self.views.allow_results(&call.args);
                self.gaps.count_call(call);
                if matches!(call.number, __NR_clock_gettime | __NR_gettimeofday | __NR_time) {
                    self.work_for(self.jitter(TRAP_TIME));
                }
                let outcome = if self.is_held_before(call) {
                    self.wait(Wait::Held, None)
                } else {
                    self.report_stack(call);
                    self.inspection.note(call);
                    self.answer(call)
                };
                if self.launch.traces_calls {
                    self.trace(call, outcome);
                }
                self.thread().finish(outcome);
                self.update_signal_descriptors();
            }
            SIGSEGV if trap.code == SI_KERNEL as i32 && self.emulate() => {
                self.work_for(self.jitter(TRAP_TIME));
            }
            SIGSEGV if self.views.allow_store(trap.address) => (),
            SIGSEGV if self.views.is_past_end_of_file(trap.address) => {
                self.deliver(Trap { signal: SIGBUS, code: BUS_ADRERR as i32, ..trap });
            }
            _ => self.deliver(trap),
        }
    }
}
