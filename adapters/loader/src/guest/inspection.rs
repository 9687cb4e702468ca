//! Shows the guest to a person: the stacks of its threads, and what a debugger has to know.

use std::{mem, process};

use linux_raw_sys::general::{__NR_arch_prctl, ARCH_SET_FS};
use wavetank_linux::name_of_call;
use wavetank_process::service::{StackFrame, Thread};

use super::{Guest, call::Call, threads::Wait};
use crate::protocol::Report;

/// Locks and condition variables use the same system call, so only the library's functions tell them apart.
const LOCK_FUNCTIONS: [&str; 4] = ["mutex_lock", "mutex_timedlock", "rwlock", "lock_contended"];

#[derive(Default)]
pub(super) struct Inspection {
    pub(super) wants_debugger: bool,
    has_libraries: bool,
}

impl Inspection {
    /// The dynamic linker sets up thread-local storage after it has loaded the libraries, and before their code runs.
    pub(super) fn note(&mut self, call: Call) {
        self.has_libraries |= call.number == __NR_arch_prctl && call.flags(0) == ARCH_SET_FS;
    }
}

fn state_of(wait: Option<Wait>) -> String {
    match wait {
        Some(Wait::Kernel(call) | Wait::Transfers(call)) => return name_of_call(call.number).to_string(),
        None => "running",
        Some(Wait::Sleep(_)) => "sleep",
        Some(Wait::Futex { .. }) => "futex",
        Some(Wait::Sync) => "sync",
        Some(Wait::Signal { .. } | Wait::SignalDescriptor(_)) => "signal",
        Some(Wait::Spin) => Thread::SPINNING,
        Some(Wait::Held) => "preempted",
        Some(Wait::Ended) => "ended",
    }
    .to_owned()
}

impl Guest {
    pub(super) fn report_threads(&mut self) {
        let current = self.threads.current;
        let threads = (0..self.threads.all.len())
            .map(|position| {
                self.threads.current = position;
                self.describe_thread()
            })
            .collect();
        self.threads.current = current;
        self.link.send(&Report::Threads(threads));
    }

    fn describe_thread(&mut self) -> Thread {
        let frames = Vec::from_iter(self.stack(usize::MAX).iter().map(|frame| StackFrame {
            function: frame.function.name.clone(),
            location: format!("{:#x}", frame.offset),
            is_own: frame.function.is_own && !frame.function.is_in_runtime_file,
        }));
        let is_lock = |frame: &StackFrame| LOCK_FUNCTIONS.iter().any(|name| frame.function.contains(name));
        let now = self.now;
        let thread = self.thread();
        let name = String::from_utf8_lossy(&thread.name);
        Thread {
            name: format!("thread {} {}", thread.id, name.trim_end_matches('\0')).trim_end().to_owned(),
            state: state_of(thread.wait),
            waits_for_lock: matches!(thread.wait, Some(Wait::Futex { .. })) && frames.iter().any(is_lock),
            since: thread.wait.map_or(now, |_| thread.since),
            frames,
        }
    }

    pub(super) fn await_debugger_if_wanted(&mut self) {
        if self.inspection.has_libraries && mem::take(&mut self.inspection.wants_debugger) {
            // Unlike `ask`, this sends no dirty pages, and so leaves the run unchanged.
            self.link.send(&Report::Debuggable(process::id(), self.code.files()));
            self.next_order();
        }
    }
}
