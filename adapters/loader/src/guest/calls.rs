//! Answers or prepares system calls. [`wavetank_linux::CALLS`] says how far each is supported.

use linux_raw_sys::{errno::*, general::*};
use wavetank_linux::{Scope, Support, name_of_call};

use super::{
    Guest,
    call::{Call, Outcome, Stop},
    clocks::{read_time, write_time},
    host,
    threads::{ANY_HANDLER, Wait},
};
use crate::protocol::{Ending, Report};

impl Guest {
    /// Adds a line to the trace, much as `strace` would.
    pub(super) fn trace(&mut self, call: Call, outcome: Outcome) {
        let mut args = call.args.map(|number| format!("{number:#x}"));
        for &(_, nth) in call.paths() {
            args[nth] = format!("\"{}\"", host::read_text(call.args[nth]).unwrap_or_default().escape_ascii());
        }
        let result = match outcome {
            Ok(result) => result.to_string(),
            Err(Stop::Error(errno)) => std::io::Error::from_raw_os_error(errno.cast_signed()).to_string(),
            Err(Stop::NoReturn) => "…".to_owned(),
        };
        let line =
            format!("[{}] {}({}) = {result}", self.thread().id, name_of_call(call.number), args.join(", "));
        self.link.send(&Report::Traced(line));
    }

    pub(super) fn answer(&mut self, call: Call) -> Outcome {
        let [first, second, third, ..] = call.args;
        if call.number == __NR_read {
            self.release_announced_buffers(first);
        }
        match call.number {
            __NR_clock_gettime => write_time(second, self.clock(call.flags(0))?, 1),
            __NR_clock_getres => self.clock(call.flags(0)).and_then(|_| write_time(second, 1, 1)),
            __NR_gettimeofday => self.gettimeofday(call),
            __NR_time => self.time(first),
            __NR_clock_nanosleep => self.clock_nanosleep(call),

            __NR_futex => self.futex(call),
            __NR_sched_yield => {
                self.give_way();
                Ok(0)
            }
            __NR_clone => self.clone(call.args),
            __NR_clone3 => self.clone3(first),
            __NR_exit => self.exit_thread(first as u8),
            __NR_exit_group => self.end(Ending::Exited(first as u8)),
            __NR_gettid => Ok(self.thread().id.into()),
            __NR_set_tid_address => {
                self.thread().cleared_at_exit = first;
                Ok(self.thread().id.into())
            }
            __NR_set_robust_list => {
                self.thread().robust_list = first;
                Ok(0)
            }
            __NR_prctl => self.prctl(call),
            __NR_arch_prctl => self.arch_prctl(call),
            __NR_fork | __NR_vfork => self.fork(),
            __NR_execve => self.execve(call),
            __NR_wait4 => self.wait4(call),
            __NR_waitid => self.waitid(call),

            __NR_io_setup => self.io_setup(call.flags(0), second),
            __NR_io_destroy => self.io_destroy(call),
            __NR_io_submit => self.io_submit(first, second, third),
            __NR_io_getevents | __NR_io_pgetevents => self.io_getevents(call),
            // Linux cannot cancel a transfer of a file either.
            __NR_io_cancel => Err(EINVAL.into()),

            __NR_signalfd4 => self.signalfd(call),
            __NR_rt_sigqueueinfo => self.sigqueue(call.flags(0), None, call.flags(1), third),
            __NR_rt_tgsigqueueinfo => {
                self.sigqueue(call.flags(0), Some(call.flags(1)), call.flags(2), call.args[3])
            }
            __NR_rt_sigaction => self.signals.sigaction(call),
            __NR_rt_sigprocmask => self.sigprocmask(call),
            __NR_rt_sigpending => self.sigpending(first),
            __NR_rt_sigreturn => self.sigreturn(),
            __NR_sigaltstack => self.sigaltstack(call),
            __NR_pause => self.wait(ANY_HANDLER, None),
            __NR_rt_sigsuspend => self.mask_during_call(first).and_then(|()| self.wait(ANY_HANDLER, None)),
            __NR_rt_sigtimedwait => self.wait(
                Wait::Signal { set: host::read_word(first)?, details_at: second },
                read_time(third, 1)?,
            ),
            __NR_kill => self.kill(call.flags(0), None, call.flags(1)),
            __NR_tgkill => self.kill(call.flags(0), Some(call.flags(1)), call.flags(2)),
            __NR_alarm => self.alarm(call.flags(0)),
            __NR_setitimer => self.itimer(call.flags(0), second, third),
            __NR_getitimer => self.itimer(call.flags(0), 0, second),
            __NR_timer_create => self.timer_create(call.flags(0), second, third),
            __NR_timer_settime | __NR_timer_gettime | __NR_timer_getoverrun | __NR_timer_delete => {
                self.call_on_timer(call)
            }

            __NR_brk => self.space.brk(first),
            __NR_mmap => self.mmap(call),
            __NR_munmap => self.munmap(first, second),
            __NR_mremap => self.mremap(call),
            __NR_mprotect => self.mprotect(first, second, call.flags(2)),
            __NR_madvise => self.madvise(first, second, call.flags(2)),

            __NR_poll | __NR_ppoll | __NR_select | __NR_pselect6 => self.poll(call),
            __NR_epoll_wait | __NR_epoll_pwait | __NR_epoll_pwait2 => self.poll(call),
            // These are hints, leases, seals and the sizes of pipes.
            __NR_fcntl if F_LINUX_SPECIFIC_BASE <= call.flags(1) && call.flags(1) != F_DUPFD_CLOEXEC => {
                self.refuse(&format!("command {} of fcntl", call.flags(1)), EINVAL)
            }
            __NR_read | __NR_readv | __NR_pread64 | __NR_preadv | __NR_lseek | __NR_fstat
            | __NR_getdents64 | __NR_close | __NR_dup | __NR_dup2 | __NR_dup3 | __NR_fcntl => {
                self.call_on_descriptor(call)
            }
            __NR_close_range => self.close_range(call),
            __NR_fchdir => self.change_folder(call),
            __NR_getcwd => self.getcwd(call),
            __NR_write => self.write(call),
            // These are too frequent for a search of the table.
            __NR_writev | __NR_sendto | __NR_recvfrom | __NR_accept4 => self.forward(call),
            _ if !call.paths().is_empty() => self.call_on_path(call),

            number => match wavetank_linux::support(number, Scope::Loader) {
                Some(Support::Refused(errno)) => self.refuse(&name_of_call(number), errno),
                _ => self.describe(call),
            },
        }
    }
}
