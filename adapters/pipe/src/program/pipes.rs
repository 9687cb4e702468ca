//! Reads and writes a program's standard streams. Every wait has a timeout, and every line has a
//! maximum length.

use std::{
    io::{self, BufRead as _, ErrorKind, Read as _, Write as _},
    mem,
    process::{Child, ChildStderr, ChildStdin, ChildStdout},
    time::{Duration, Instant},
};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use wavetank_process::waiting;

use super::{errors::StandardError, logs::Printed, usage::Usage};

/// The maximum length of a line, in MiB.
pub(super) const MAX_LINE_MIB: usize = 64;

/// A wait is made of rounds of at most this length.
const ROUND: Duration = Duration::from_millis(50);

/// The most bytes that are read at once: what a pipe usually holds.
const CHUNK: usize = 1 << 16;

/// Why a line could not be written or read.
#[derive(Debug)]
pub(super) enum Broken {
    /// The program has closed its end, as it does when it exits.
    Closed,
    /// The program has taken too long.
    Silent,
    /// The answer is not wanted any more.
    Abandoned,
    /// The line is too long.
    Endless,
    Other(io::Error),
}

/// How long to wait for a program. Only the time in which it computes or sleeps counts, and not the time in which it
/// waits for a processor.
#[derive(Debug)]
pub(super) struct Wait {
    pub(super) left: Duration,
    pub(super) is_abandoned: fn() -> bool,
    /// The first round is not timed. Most answers need no other, and the clock is slow to read.
    pub(super) is_timed: bool,
    /// The time since the program's usage was last sampled, and its processor time then.
    pub(super) uncounted: Duration,
    pub(super) processor_time: Option<Duration>,
}

impl Wait {
    pub(super) fn at_most(left: Duration) -> Self {
        Self {
            left,
            is_abandoned: || false,
            is_timed: false,
            uncounted: Duration::ZERO,
            processor_time: None,
        }
    }
}

/// Our ends of the standard streams of a program.
#[derive(Debug)]
pub(super) struct Pipes {
    process: u32,
    input: Option<ChildStdin>,
    output: ChildStdout,
    /// `None` once the program has closed it.
    error: Option<ChildStderr>,
    chunk: Vec<u8>,
    /// What was read from standard output, and is part of no line yet.
    pub(super) unread: Vec<u8>,
    pub(super) errors: StandardError,
    /// The same bytes for a trace; `None` while none is kept.
    pub(super) printed: Option<Printed>,
}

impl Pipes {
    /// Takes the pipes of a process.
    pub(super) fn of(child: &mut Child) -> io::Result<Self> {
        let input = child.stdin.take().expect("it was asked for");
        // A program that does not read must not block us.
        rustix::io::ioctl_fionbio(&input, true)?;
        Ok(Self {
            process: child.id(),
            input: Some(input),
            output: child.stdout.take().expect("it was asked for"),
            error: child.stderr.take(),
            chunk: vec![0; CHUNK],
            unread: Vec::new(),
            errors: StandardError::default(),
            printed: None,
        })
    }

    /// Identifies the pipe of the answers.
    pub(super) fn output_metadata(&self) -> io::Result<std::fs::Metadata> {
        std::fs::File::from(std::os::fd::AsFd::as_fd(&self.output).try_clone_to_owned()?).metadata()
    }

    pub(super) fn write(&mut self, mut bytes: &[u8], wait: &mut Wait) -> Result<(), Broken> {
        while !bytes.is_empty() {
            match self.input.as_mut().ok_or(Broken::Closed)?.write(bytes) {
                Ok(count) => bytes = &bytes[count..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => self.wait_for(PollFlags::OUT, wait)?,
                Err(error) if error.kind() == ErrorKind::BrokenPipe => return Err(Broken::Closed),
                Err(error) => return Err(Broken::Other(error)),
            }
        }
        Ok(())
    }

    /// Replaces `line` by the next line of standard output. The last one needs no line break.
    pub(super) fn read_line(&mut self, line: &mut Vec<u8>, wait: &mut Wait) -> Result<(), Broken> {
        let mut searched = 0;
        let length = loop {
            let mut unsearched = &self.unread[searched..];
            let skipped = unsearched.skip_until(b'\n').map_err(Broken::Other)?;
            searched += skipped;
            if self.unread[..searched].ends_with(b"\n") {
                break searched;
            }
            if MAX_LINE_MIB << 20 < searched {
                return Err(Broken::Endless);
            }
            match self.read_more(wait) {
                Err(Broken::Closed) if 0 < searched => break searched,
                read => read?,
            }
        };
        line.clear();
        line.extend_from_slice(&self.unread[..length]);
        self.unread.drain(..length);
        Ok(())
    }

    /// Adds at least one byte of standard output to [`unread`](Self::unread).
    pub(super) fn read_more(&mut self, wait: &mut Wait) -> Result<(), Broken> {
        self.wait_for(PollFlags::IN, wait)?;
        let count = self.output.read(&mut self.chunk).map_err(Broken::Other)?;
        self.unread.extend_from_slice(&self.chunk[..count]);
        if count == 0 { Err(Broken::Closed) } else { Ok(()) }
    }

    /// Closes standard input. A program then ends by itself.
    pub(super) fn close_input(&mut self) {
        self.input = None;
    }

    /// Reads standard error until the program closes it, for this time at most.
    pub(super) fn read_last_errors(&mut self, time: Duration) {
        let began = Instant::now();
        while self.error.is_some() && began.elapsed() < time {
            _ = self.round(PollFlags::empty(), ROUND);
        }
    }

    /// Reads standard error until it has this text. Returns `false` if that does not come.
    pub(super) fn read_errors_until(&mut self, text: &str, wait: &mut Wait) -> bool {
        while !self.errors.kept().contains(text) {
            if self.error.is_none() || self.timed_round(PollFlags::empty(), wait).is_err() {
                return false;
            }
        }
        true
    }

    /// Reads what standard error holds now.
    pub(super) fn read_waiting_errors(&mut self) {
        _ = self.round(PollFlags::empty(), Duration::ZERO);
    }

    /// Waits until standard output can be read (`IN`), or standard input be written (`OUT`).
    fn wait_for(&mut self, wanted: PollFlags, wait: &mut Wait) -> Result<(), Broken> {
        while !self.timed_round(wanted, wait)? {
            if (wait.is_abandoned)() {
                return Err(Broken::Abandoned);
            }
        }
        Ok(())
    }

    fn timed_round(&mut self, wanted: PollFlags, wait: &mut Wait) -> Result<bool, Broken> {
        if ROUND <= wait.uncounted {
            self.count_time(wanted, wait).map_err(Broken::Other)?;
        }
        if wait.left.is_zero() {
            return Err(Broken::Silent);
        }
        let began = mem::replace(&mut wait.is_timed, true).then(Instant::now);
        let mut round = || self.round(wanted, ROUND).map_err(Broken::Other);
        // The watchdog counts real time, so on a busy host it would end the search before `wait` has run out.
        let is_ready = if began.is_some() { waiting::unwatched(round) } else { round() }?;
        // The time for which this process was stopped, as in a debugger, does not count.
        wait.uncounted += began.map_or(Duration::ZERO, |began| began.elapsed().min(2 * ROUND));
        Ok(is_ready)
    }

    fn count_time(&mut self, wanted: PollFlags, wait: &mut Wait) -> io::Result<()> {
        let Usage { processor_time, is_runnable } = Usage::of(self.process);
        let before = wait.processor_time.replace(processor_time).unwrap_or(processor_time);
        let elapsed = mem::take(&mut wait.uncounted);
        // A program that has answered already is waiting for us.
        let is_working = is_runnable || self.round(wanted, Duration::ZERO)?;
        let used = if is_working { processor_time.saturating_sub(before).min(elapsed) } else { elapsed };
        wait.left = wait.left.saturating_sub(used);
        Ok(())
    }

    /// Waits for one round, and returns whether the wanted pipe is ready. Standard error is read
    /// meanwhile, because the program would block if that pipe were full.
    fn round(&mut self, wanted: PollFlags, length: Duration) -> io::Result<bool> {
        let awaited = match wanted {
            PollFlags::IN => Some(PollFd::new(&self.output, wanted)),
            PollFlags::OUT => self.input.as_ref().map(|input| PollFd::new(input, wanted)),
            _ => None,
        };
        let is_awaited = awaited.is_some();
        let error = self.error.as_ref().map(|error| PollFd::new(error, PollFlags::IN));
        let pipes: &mut [PollFd<'_>] = match (awaited, error) {
            (Some(awaited), Some(error)) => &mut [awaited, error],
            (Some(only), None) | (None, Some(only)) => &mut [only],
            (None, None) => &mut [],
        };
        let timeout = Timespec::try_from(length).expect("a round is short");
        match poll(pipes, Some(&timeout)) {
            Ok(_) | Err(rustix::io::Errno::INTR) => (),
            Err(error) => return Err(error.into()),
        }
        let has_news = |pipe: &PollFd<'_>| !pipe.revents().is_empty();
        let is_ready = is_awaited && pipes.first().is_some_and(has_news);
        let has_errors = pipes.last().is_some_and(has_news);
        if let Some(error) = self.error.as_mut().filter(|_| has_errors) {
            match error.read(&mut self.chunk) {
                Ok(count @ 1..) => {
                    self.errors.add(&self.chunk[..count]);
                    if let Some(printed) = &mut self.printed {
                        printed.add(&self.chunk[..count]);
                    }
                }
                Ok(0) | Err(_) => self.error = None,
            }
        }
        Ok(is_ready)
    }
}
