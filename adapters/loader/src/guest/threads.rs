//! The guest's threads: how they begin, wait and end.

use linux_raw_sys::{errno::*, general::*};
use litemap::LiteMap;

use super::{
    Guest,
    call::{Call, Outcome, Stop, ensure},
    host,
    processor::{RAX, RIP, RSP, Registers},
};
use crate::protocol::{Ending, ThreadId};

/// The number of threads is limited because the scheduler scans all of them at every switch.
const MAX_THREADS: usize = 4_096;

pub(super) const NAME_BYTES: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    /// The remaining time is stored at this address after a signal.
    Sleep(u64),
    Futex {
        address: u64,
        bits: u32,
    },
    /// The simulated Linux will complete this call.
    Kernel(Call),
    Sync,
    /// The thread waits for a signal in `set`, or until any signal handler runs.
    Signal {
        set: u64,
        details_at: u64,
    },
    /// It reads a `signalfd` for this set.
    SignalDescriptor(u64),
    /// It has made this call of `io_getevents` or `io_destroy`.
    Transfers(Call),
    /// It waits for the end of a child.
    Child,
    /// It was stopped in a loop without system calls.
    Spin,
    Held,
    Ended,
}

pub(super) const ANY_HANDLER: Wait = Wait::Signal { set: 0, details_at: 0 };

pub(super) struct Thread {
    pub(super) id: ThreadId,
    pub(super) registers: Box<Registers>,
    pub(super) wait: Option<Wait>,
    pub(super) since: u64,
    pub(super) deadline: Option<u64>,
    /// How often in a row it was found in the same spin.
    pub(super) spins: u64,
    /// Whether that spin repeats its states, as opposed to taking many locks.
    pub(super) is_in_cycle: bool,
    pub(super) changes_files: bool,
    pub(super) name: [u8; NAME_BYTES],
    pub(super) cleared_at_exit: u64,
    /// The address of the list of the robust mutexes that it holds.
    pub(super) robust_list: u64,
    /// Sets of signals.
    pub(super) pending: u64,
    pub(super) mask: u64,
    /// The mask to restore after a call such as `ppoll`.
    pub(super) usual_mask: Option<u64>,
    /// Empty if it has none.
    pub(super) signal_stack: std::ops::Range<u64>,
}

#[derive(Default)]
pub(super) struct Threads {
    pub(super) all: Vec<Thread>,
    pub(super) current: usize,
    pub(super) next_id: u32,
    /// The ids of the child processes, which never run, each with the signal that has killed it.
    pub(super) children: LiteMap<u32, Option<u32>>,
}

impl Thread {
    /// Makes the current system call return this outcome. Does nothing for `Stop::NoReturn`.
    pub(super) fn finish(&mut self, outcome: Outcome) {
        self.registers.general[RAX] = match outcome {
            Ok(result) => result,
            Err(Stop::Error(errno)) => u64::from(errno).wrapping_neg(),
            Err(Stop::NoReturn) => return,
        };
        // After `EINTR`, keep the call's temporary mask: the interrupting signal is delivered under it.
        if outcome != Err(EINTR.into()) {
            self.mask = self.usual_mask.take().unwrap_or(self.mask);
        }
        self.wake();
    }

    /// Rewinds the thread, so that it restarts the current system call.
    pub(super) fn repeat_call(&mut self) {
        const SYSCALL_BYTES: u64 = 2;
        self.registers.general[RIP] -= SYSCALL_BYTES;
        self.wake();
    }

    pub(super) fn rename(&mut self, mut name: Vec<u8>) {
        name.resize(NAME_BYTES - 1, 0);
        self.name[..name.len()].copy_from_slice(&name);
    }

    pub(super) fn wake(&mut self) {
        self.wait = None;
        self.deadline = None;
    }
}

impl Threads {
    pub(super) fn add(&mut self, registers: Box<Registers>) -> &mut Thread {
        self.all.push(Thread {
            id: self.next_id,
            registers,
            wait: None,
            since: 0,
            deadline: None,
            spins: 0,
            is_in_cycle: false,
            changes_files: false,
            name: [0; NAME_BYTES],
            cleared_at_exit: 0,
            robust_list: 0,
            pending: 0,
            mask: 0,
            usual_mask: None,
            signal_stack: 0..0,
        });
        self.next_id += 1;
        self.all.last_mut().expect("it was added")
    }

    pub(super) fn with_id(&mut self, id: ThreadId) -> Outcome<&mut Thread> {
        Ok(self.all.iter_mut().find(|thread| thread.id == id).ok_or(ESRCH)?)
    }
}

impl Guest {
    pub(super) fn thread(&mut self) -> &mut Thread {
        &mut self.threads.all[self.threads.current]
    }

    /// A thread has the name of the executable until it gets its own.
    pub(super) fn name_of_thread(&self, id: ThreadId) -> Vec<u8> {
        let thread = self.threads.all.iter().find(|thread| thread.id == id);
        let own = thread.map(|thread| &thread.name[..]).filter(|name| name[0] != 0);
        let name = own.unwrap_or(self.launch.executable.rsplit('/').next().unwrap_or_default().as_bytes());
        name.iter().copied().take_while(|byte| *byte != 0).take(NAME_BYTES - 1).collect()
    }

    /// Lets the current thread wait, for at most this many nanoseconds.
    pub(super) fn wait(&mut self, wait: Wait, timeout: Option<u64>) -> Outcome {
        if timeout == Some(0) {
            self.give_way();
        }
        let now = self.now;
        let thread = self.thread();
        thread.wait = Some(wait);
        thread.since = now;
        thread.deadline = timeout.map(|timeout| now + timeout);
        Err(Stop::NoReturn)
    }

    pub(super) fn clone3(&mut self, address: u64) -> Outcome {
        let [flags, _, child_id_at, parent_id_at, _, stack, size, thread_pointer] =
            host::read_words(address)?;
        self.clone([flags, stack.wrapping_add(size), parent_id_at, child_id_at, thread_pointer, 0])
    }

    pub(super) fn clone(
        &mut self,
        [flags, stack, parent_id_at, child_id_at, thread_pointer, _]: [u64; 6],
    ) -> Outcome {
        let has = |flag: u32| flags & u64::from(flag) != 0;
        if !(has(CLONE_THREAD) && has(CLONE_FILES)) {
            return self.fork();
        }
        if MAX_THREADS <= self.threads.all.len() {
            self.unsupported(&format!("more than {MAX_THREADS} threads"));
        }
        ensure(stack != 0, EINVAL)?;
        let Thread { mask, name, ref registers, .. } = *self.thread();
        let mut registers = registers.clone();
        registers.general[RAX] = 0;
        registers.general[RSP] = stack;
        if has(CLONE_SETTLS) {
            registers.thread_pointer = thread_pointer;
        }
        let new = self.threads.add(registers);
        new.mask = mask;
        new.name = name;
        if has(CLONE_CHILD_CLEARTID) {
            new.cleared_at_exit = child_id_at;
        }
        for (flag, address) in [(CLONE_PARENT_SETTID, parent_id_at), (CLONE_CHILD_SETTID, child_id_at)] {
            if has(flag) {
                // Linux ignores an invalid address too.
                _ = host::write(address, &new.id.to_le_bytes());
            }
        }
        Ok(new.id.into())
    }

    pub(super) fn exit_thread(&mut self, code: u8) -> Outcome {
        if self.threads.all.len() == 1 {
            self.end(Ending::Exited(code));
        }
        let list = self.thread().robust_list;
        if host::read_word(list).is_ok_and(|first| first != list) {
            self.unsupported("a robust mutex whose owner has ended");
        }
        let address = self.thread().cleared_at_exit;
        if host::write(address, &0_u32.to_le_bytes()).is_ok() {
            self.wake_futex(address, u32::MAX, 1);
        }
        self.wait(Wait::Ended, None)
    }
}
