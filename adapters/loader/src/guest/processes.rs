//! `exec`, and the child processes that a guest can have: those that never run.

use linux_raw_sys::{errno::*, general::*};

use super::{
    Guest,
    call::{Call, Outcome, Stop, ensure},
    code::Code,
    host::{self, HIGH, LOW},
    memory::Space,
    paths::read_path,
    threads::{ANY_HANDLER, Thread, Wait},
    transfers::Transfers,
};
use crate::protocol::{Ending, Fork, Report};

const ADVICE: &str = "another process (fork). If it runs as a daemon, start it in the foreground\n  \
    if it can do without the child, set `fork: fails`. If the child only has to exist, set `fork: idle`\n  \
    a child that does real work cannot be simulated";

/// Reads an array such as `argv`.
fn read_texts(address: u64) -> Outcome<Vec<String>> {
    let entries = (address..).step_by(size_of::<u64>()).take_while(|_| address != 0).map(host::read_word);
    let read = |text| Ok(String::from_utf8_lossy(&host::read_long_text(text, usize::MAX)?).into_owned());
    entries.take_while(|entry| *entry != Ok(0)).map(|entry| entry.and_then(read)).collect()
}

impl Guest {
    pub(super) fn fork(&mut self) -> Outcome {
        let warning =
            |fate| Report::Warning(format!("a server's child process {fate}, so its work was not tested"));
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
                self.threads.children.push(child);
                Ok(child.into())
            }
        }
    }

    pub(super) fn await_child(&mut self, options: u32) -> Outcome {
        ensure(!self.threads.children.is_empty(), ECHILD)?;
        if options & WNOHANG != 0 {
            return Ok(0);
        }
        self.note_gap("the end of an idle child, for which a thread waits");
        self.wait(ANY_HANDLER, None)
    }

    pub(super) fn execve(&mut self, call: Call) -> Outcome {
        let mut arguments = read_texts(call.args[1])?;
        let environment = read_texts(call.args[2])?;
        self.call_on_path(Call::new(__NR_faccessat, &[AT_FDCWD as u64, call.args[0], X_OK.into()]))?;
        let executable = self.find_executable(read_path(call.args[0])?, &mut arguments)?;
        let Thread { mask, pending, .. } = *self.thread();
        self.leave_program()?;
        self.link.send(&Report::Executed(executable.clone()));
        self.launch.executable = executable;
        self.launch.arguments = arguments;
        self.launch.environment = environment;
        if let Err(problem) = self.start() {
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
        self.code = Code::default();
        self.space = Space::default();
        self.transfers = Transfers::default();
        Ok(())
    }
}
