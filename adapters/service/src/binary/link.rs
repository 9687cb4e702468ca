//! The pipes to one loader.
//!
//! A loader may be a copy of one that has already started. Its link then begins with the reports of that start, so that
//! its own kernel gets the same descriptors, files and waiting calls.

use std::{
    io::{self, BufRead as _, BufReader, PipeReader, PipeWriter, Write as _},
    os::fd::AsRawFd as _,
    process,
};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use wavetank_loader::protocol::{self, Inbox, Order, Report};
use wavetank_pipe::Subprocess;
use wavetank_process::{CrashCause, CrashInfo};

use crate::running::{Ended, crashed, ended, start_process};

/// A loader needs little memory, and to clear huge pages would take most of the time of its start.
const ENVIRONMENT: [(&str, &str); 2] = [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_ARENA_RESERVE", "32MiB")];

#[derive(Debug)]
pub(super) struct Link {
    peer: Peer,
    unsent: Vec<u8>,
    inbox: Inbox,
    /// All that was received, if this loader is to be copied.
    pub(super) recording: Option<Vec<u8>>,
    /// The copy has had the answers to the reports in the inbox.
    pub(super) is_replaying: bool,
}

#[derive(Debug)]
enum Peer {
    Started(Box<Subprocess>),
    Copied(Pid, PipeWriter, BufReader<PipeReader>),
}

impl Drop for Peer {
    fn drop(&mut self) {
        if let Self::Copied(child, ..) = *self {
            _ = kill_process(child, Signal::KILL);
            _ = waitpid(Some(child), WaitOptions::empty());
        }
    }
}

/// The loader reports every end of its guest. So any other end of its process is not the guest's fault.
fn without_blame(crash: CrashInfo) -> Ended {
    if crash.has_hung || crash.cause == CrashCause::Host {
        return crashed(crash);
    }
    ended(CrashCause::Unsupported, format!("wavetank's loader has failed: {}", crash.report))
}

fn lost_copy(error: io::Error) -> Ended {
    ended(CrashCause::Host, format!("a copy of the client has failed: {error}"))
}

impl Link {
    fn new(peer: Peer) -> Self {
        Self { peer, unsent: Vec::new(), inbox: Inbox::default(), recording: None, is_replaying: false }
    }

    pub(super) fn start() -> Result<Self, Ended> {
        // This path leads to our executable even if it has been replaced since.
        let subprocess =
            start_process(&format!("/proc/self/exe {}", wavetank_loader::ARGUMENT), &ENVIRONMENT)?;
        Ok(Self::new(Peer::Started(Box::new(subprocess))))
    }

    /// Copies an idle loader, which has sent these reports.
    pub(super) fn copy(&mut self, recording: &[u8], seed: u64) -> Result<Self, Ended> {
        let (their_input, input) = io::pipe().map_err(lost_copy)?;
        let (output, their_output) = io::pipe().map_err(lost_copy)?;
        let path = |number| format!("/proc/{}/fd/{number}", process::id());
        self.begin_input();
        self.send(&Order::Copy {
            input: path(their_input.as_raw_fd()),
            output: path(their_output.as_raw_fd()),
            seed,
        })?;
        // A cancelled run must not leave this answer for the next one.
        if let Peer::Started(subprocess) = &mut self.peer {
            subprocess.ignore_cancellation();
        }
        let Report::Copied(child) = self.receive()? else { unreachable!() };
        let child = child.and_then(|id| Pid::from_raw(id.cast_signed()));
        let child = child.ok_or_else(|| lost_copy(io::Error::other("it cannot be started")))?;
        wavetank_cores::attract(child.as_raw_nonzero());
        let mut copy = Self::new(Peer::Copied(child, input, BufReader::new(output)));
        copy.inbox.bytes = recording.to_vec();
        copy.is_replaying = true;
        Ok(copy)
    }

    pub(super) fn begin_input(&mut self) {
        if let Peer::Started(subprocess) = &mut self.peer {
            subprocess.begin_input();
        }
    }

    pub(super) fn queue(&mut self, order: &Order) {
        if !self.is_replaying {
            protocol::push(order, &mut self.unsent);
        }
    }

    pub(super) fn send(&mut self, order: &Order) -> Result<(), Ended> {
        self.queue(order);
        match &mut self.peer {
            Peer::Started(subprocess) => {
                subprocess.write(&self.unsent).map_err(|crash| without_blame(*crash))?;
            }
            Peer::Copied(_, input, _) => input.write_all(&self.unsent).map_err(lost_copy)?,
        }
        self.unsent.clear();
        Ok(())
    }

    pub(super) fn receive(&mut self) -> Result<Report, Ended> {
        loop {
            if let Some(report) = self.inbox.take() {
                self.is_replaying &= !self.inbox.is_empty();
                if let Some(recording) = &mut self.recording
                    && !matches!(report, Report::Used(_) | Report::AskLayout(_))
                {
                    protocol::push(&report, recording);
                }
                return Ok(report);
            }
            match &mut self.peer {
                Peer::Started(subprocess) => {
                    subprocess.read(&mut self.inbox.bytes).map_err(|crash| without_blame(*crash))?;
                }
                // A loader limits its own processor time, so this needs no timeout.
                Peer::Copied(_, _, output) => match output.fill_buf().map_err(lost_copy)? {
                    [] => return Err(lost_copy(io::ErrorKind::UnexpectedEof.into())),
                    bytes => {
                        self.inbox.bytes.extend_from_slice(bytes);
                        output.consume(output.buffer().len());
                    }
                },
            }
        }
    }
}
