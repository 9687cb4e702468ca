//! `exec`, and the child processes that a guest can have: those that never run.

use std::{ffi::OsString, os::unix::ffi::OsStringExt as _};
use wavetank_process::lack::Lack;

use linux_raw_sys::{errno::*, general::*};

use super::{
    Guest,
    call::{Call, Outcome, Stop, USER},
    code::Code,
    host::{self, HIGH, LOW},
    memory::Space,
    paths::read_path,
    signals::write_details,
    threads::{Thread, Wait},
    timers::Timers,
    transfers::Transfers,
    traps::Trap,
};
use crate::protocol::{Ending, Fork, Report};

const ADVICE: &str = "another process (fork). If it runs as a daemon, start it in the foreground\n  \
    if it is a start script that runs other commands, copy its last command into `command`\n  \
    if it can do without the child, set `fork: fails`. If the child only has to exist, set `fork: idle`\n  \
    a child that does real work cannot be simulated";

/// Reads an array such as `argv`.
fn read_texts(address: u64) -> Outcome<Vec<OsString>> {
    let entries = (address..).step_by(size_of::<u64>()).take_while(|_| address != 0).map(host::read_word);
    let read = |text| Ok(OsString::from_vec(host::read_long_text(text, usize::MAX)?));
    entries.take_while(|entry| *entry != Ok(0)).map(|entry| entry.and_then(read)).collect()
}

fn death_of(child: u32, signal: u32) -> Trap {
    let address = u64::from(child) | USER << u32::BITS;
    Trap { signal: SIGCHLD, errno: 0, code: CLD_KILLED as i32, address, value: signal.into() }
}

impl Guest {
    pub(super) fn fork(&mut self) -> Outcome {
        let warning = |fate| {
            Report::Lack(Lack::warning(format!(
                "a server's child process {fate}, so its work was not tested"
            )))
        };
        match self.launch.fork {
            // Client libraries run tools such as `ldconfig` and `uname`, and can do without them.
            _ if self.launch.is_client => self.refuse("another process", ENOSYS),
            Fork::Unsupported => self.unsupported(ADVICE),
            Fork::Fails => {
                self.link.send(&warning("could not start, because `fork` is set to `fails`"));
                self.refuse("another process", ENOSYS)
            }
            Fork::Idle => {
                self.link.send(&warning("never ran, because `fork` is set to `idle`"));
                self.link.send(&Report::Forked);
                let child = self.threads.next_id;
                self.threads.next_id += 1;
                self.threads.children.insert(child, None);
                Ok(child.into())
            }
        }
    }

    /// The signals that ask a process to end kill a child, and it ignores the others.
    pub(super) fn signal_child(&mut self, child: u32, signal: u32) {
        if matches!(signal, SIGKILL | SIGTERM | SIGINT | SIGQUIT | SIGHUP | SIGABRT)
            && self.threads.children[&child].is_none()
        {
            self.threads.children.insert(child, Some(signal));
            _ = self.queue_signal(0, None, death_of(child, signal));
            for thread in self.threads.all.iter_mut().filter(|thread| thread.wait == Some(Wait::Child)) {
                thread.repeat_call();
            }
        }
    }

    /// Returns a killed child with its signal. Any child will do unless `wanted` is positive.
    fn await_child(&mut self, wanted: i32, options: u32) -> Outcome<Option<(u32, u32)>> {
        let is_wanted = |child: u32| wanted <= 0 || child.cast_signed() == wanted;
        let children = || self.threads.children.iter().filter(|(child, _)| is_wanted(**child));
        children().next().ok_or(ECHILD)?;
        let killed = children().find_map(|(child, signal)| Some((*child, (*signal)?)));
        match killed {
            Some((child, _)) if options & WNOWAIT == 0 => _ = self.threads.children.remove(&child),
            None if options & WNOHANG == 0 => {
                self.note_gap("the end of an idle child, for which a thread waits");
                self.wait(Wait::Child, None)?;
            }
            _ => (),
        }
        Ok(killed)
    }

    pub(super) fn wait4(&mut self, call: Call) -> Outcome {
        let Some((child, signal)) = self.await_child(call.int(0), call.flags(2))? else { return Ok(0) };
        host::write_if_wanted(call.args[3], &[0; size_of::<rusage>() / size_of::<u64>()])?;
        if call.args[1] != 0 {
            host::write(call.args[1], &signal.to_le_bytes())?;
        }
        Ok(child.into())
    }

    pub(super) fn waitid(&mut self, call: Call) -> Outcome {
        let wanted = if call.flags(0) == P_PID { call.int(1) } else { 0 };
        let killed = self.await_child(wanted, call.flags(3))?;
        write_details(call.args[2], killed.map(|(child, signal)| death_of(child, signal)).unwrap_or_default())
    }

    pub(super) fn execve(&mut self, call: Call) -> Outcome {
        let mut arguments = read_texts(call.args[1])?;
        let environment = read_texts(call.args[2])?;
        self.call_on_path(Call::new(__NR_faccessat, &[AT_FDCWD as u64, call.args[0], X_OK.into()]))?;
        let executable = self.find_executable(read_path(call.args[0])?, &mut arguments)?;
        let Thread { mask, pending, .. } = *self.thread();
        let stack_limits = self.limits(RLIMIT_STACK)?;
        self.leave_program()?;
        self.link.send(&Report::Executed(executable.clone()));
        self.launch.executable = executable;
        self.launch.arguments = arguments;
        self.launch.environment = environment;
        if let Err(problem) = self.start(stack_limits) {
            self.end(Ending::NotRun(problem));
        }
        self.thread().id = self.launch.process_id;
        self.thread().mask = mask;
        self.thread().pending = pending;
        Err(Stop::NoReturn)
    }

    /// Gives up all that does not survive `exec`.
    fn leave_program(&mut self) -> Outcome<()> {
        let own = self.threads.current;
        for position in 0..self.threads.all.len() {
            self.threads.current = position;
            self.finish_if_completed();
            if let Some(Wait::Kernel(call)) = self.thread().wait {
                self.cancel(call);
            }
        }
        self.threads.current = own;
        for (descriptor, _) in self.open_descriptors().into_iter().filter(|(_, flags)| *flags != 0) {
            self.call_on_descriptor(Call::new(__NR_close, &[descriptor]))?;
        }
        for range in [LOW, HIGH] {
            self.munmap(range.start, range.end - range.start)?;
        }
        self.threads.all.clear();
        self.threads.current = 0;
        self.signals.forget_handlers();
        self.timers = Timers::default();
        self.code = Code::default();
        self.space = Space::default();
        self.transfers = Transfers::default();
        Ok(())
    }
}
