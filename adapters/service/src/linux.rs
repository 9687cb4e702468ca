//! Connects a [`Kernel`] to the simulator's disk and network.

use std::ops::Range;

use wavetank_linux::{Channel, Kernel, Message, Remark, Settings};
use wavetank_process::{
    Boot, Context, Label, Output, Service,
    fs::simulated,
    lack::Lack,
    raft_core::NodeId,
    service::{Clue, Dial, Instruction, Notice, Remains},
    service_branches,
};

use crate::{
    messages::{ServiceEvent, ServiceInput},
    parts::lossy,
    start::MAX_MEMORY,
};

/// One in `DUPLICATE_ODDS` datagrams is duplicated. The network does not duplicate the
/// messages of a service, because for TCP that would only use up events.
const DUPLICATES: Label = Label(11);
const DUPLICATE_ODDS: u64 = 16;

const NO_ADDRESS_REUSE: &str =
    "a server listens without SO_REUSEADDR. On a real Linux, it may be unable to restart for a minute";
const UNFINISHED_FACT: &str =
    "a Raft fact lacks the end of its line, so it may be late or lost. Write whole lines";
const DATA_IN_TMP: &str =
    "a server reads what it left in /tmp before a restart. Many systems clear that folder when they boot";

/// Has a server's files and sockets. It outlives a service that exits as expected.
pub(crate) struct Linux {
    pub(crate) kernel: Kernel,
    syncing: Vec<SyncingCall>,
}

/// What had happened to the disk before a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Mark {
    operations: u64,
    calls_without_space: u64,
}

/// A call that returns when its syncs have ended.
struct SyncingCall {
    /// The child's number for the call, or `None` if that child has exited.
    ticket: Option<u64>,
    syncs: Range<u64>,
    unfinished: u64,
    result: u64,
}

fn addressed(Message { to, bytes }: Message) -> Option<(NodeId, Vec<u8>)> {
    Some((NodeId::new(to)?, bytes))
}

impl Linux {
    /// Takes the complete lines of the first channel that has any.
    pub(crate) fn take_reported_lines(&mut self) -> Option<ServiceEvent> {
        let mut take =
            |channel| Some(lossy(&self.kernel.take_lines(channel))).filter(|lines| !lines.is_empty());
        take(Channel::Assertions)
            .map(ServiceEvent::Assertions)
            .or_else(|| take(Channel::RaftFacts).map(ServiceEvent::Facts))
    }

    /// Boots on the simulated files of the current thread.
    pub(crate) fn new(settings: Settings) -> Self {
        let files = simulated::current().expect("a process only runs with simulated files");
        Self { kernel: Kernel::new(settings, files), syncing: Vec::new() }
    }

    /// Returns `true` if a call has begun syncs after the earlier ones. Its result then waits for their end.
    pub(crate) fn await_syncs(&mut self, earlier: u64, ticket: u64, result: u64) -> bool {
        let unfinished = self.kernel.syncs() - earlier;
        if 0 < unfinished {
            let syncs = earlier + 1..self.kernel.syncs() + 1;
            self.syncing.push(SyncingCall { ticket: Some(ticket), syncs, unfinished, result });
        }
        0 < unfinished
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark {
            operations: simulated::count_operations(),
            calls_without_space: self.kernel.calls_without_space(),
        }
    }

    /// Comes after each call. If that has used the disk, returns the number of bytes that were sent.
    pub(crate) fn emit_effects(&mut self, before: Mark, context: &mut Context<'_>) -> Option<usize> {
        let after = self.mark();
        // What was sent before a file operation leaves even if a crash interrupts the operation.
        let sent = if before.operations < after.operations {
            self.send_after(before.operations, context)
        } else {
            0
        };
        if before.calls_without_space < after.calls_without_space {
            context.emit(Output::Reached { branch: service_branches::NO_SPACE });
        }
        (before != after).then_some(sent)
    }

    /// Sends messages after this many of the file operations. Returns the number of bytes.
    fn send_after(&mut self, operations: u64, context: &mut Context<'_>) -> usize {
        let mut sent = 0;
        for message in self.kernel.take_messages() {
            let is_duplicated =
                message.is_datagram() && context.choose(DUPLICATES, DUPLICATE_ODDS) == DUPLICATE_ODDS - 1;
            let Some((to, bytes)) = addressed(message) else { continue };
            sent += bytes.len();
            let send = Output::Send { to, bytes: bytes.into() };
            if is_duplicated {
                context.emit_after(
                    operations,
                    Output::Reached { branch: service_branches::DATAGRAM_DUPLICATED },
                );
                context.emit_after(operations, send.clone());
            }
            context.emit_after(operations, send);
        }
        sent
    }

    pub(crate) fn boot(boot: &Boot, declared: &Service, seed: u64) -> Self {
        let server = boot.id.number();
        let mut linux = Self::new(Settings {
            server,
            boots: boot.incarnation,
            seed,
            memory: *MAX_MEMORY,
            reports_uses: false,
        });
        linux.kernel.set_log_files(&declared.log_files);
        linux
    }

    /// Handles a message from another server.
    pub(crate) fn receive(&mut self, from: NodeId, message: &[u8], now: u64) {
        self.kernel.set_time(now);
        self.kernel.receive(from.number(), message);
    }

    pub(crate) fn fire_timers(&mut self, now: u64) {
        self.kernel.set_time(now);
        self.kernel.fire_timers();
    }

    /// Sends the messages that are due.
    pub(crate) fn send(&mut self, context: &mut Context<'_>) {
        self.send_after(u64::MAX, context);
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        self.kernel.deadline()
    }

    /// The service has exited, and will start again.
    pub(crate) fn end_process(&mut self) {
        self.kernel.end_process();
        self.syncing.iter_mut().for_each(|call| call.ticket = None);
    }

    /// A digest of what was written to files. Messages and replies are in the run's hash anyway.
    pub(crate) fn digest(&self) -> u64 {
        self.kernel.digest()
    }

    /// Whether a thread waits for a sync while the others continue.
    pub(crate) fn is_syncing(&self) -> bool {
        self.syncing.iter().any(|call| call.ticket.is_some())
    }

    /// Whether the whole process waits for the sync with this number.
    pub(crate) fn waits_for_sync(&self, sync: u64) -> bool {
        !self.syncing.iter().any(|call| call.syncs.contains(&sync))
    }

    /// A sync has ended for which only one thread waits. Returns the input that wakes it.
    pub(crate) fn end_sync(&mut self, sync: u64) -> Option<ServiceInput<'static>> {
        let position = self.syncing.iter().position(|call| call.syncs.contains(&sync))?;
        self.syncing[position].unfinished -= 1;
        let call = (self.syncing[position].unfinished == 0).then(|| self.syncing.remove(position))?;
        Some(ServiceInput::Synced { ticket: call.ticket?, result: call.result })
    }

    /// Takes an instruction that concerns the kernel, before the service starts.
    pub(crate) fn prepare(&mut self, instruction: Instruction) {
        match instruction {
            Instruction::CutSegments => self.kernel.cut_segments(),
            Instruction::WatchDamage { path, bytes, counter } => {
                self.kernel.watch_damage(&path, bytes, counter);
            }
            _ => (),
        }
    }

    pub(crate) fn take_notices(&mut self) -> Vec<Notice> {
        let notice = |remark| match remark {
            Remark::ShortRead => Notice::Counted(service_branches::SHORT_READ),
            Remark::DamageRead(counter) => Notice::Counted(counter),
            Remark::AssertionsOpened => Notice::Counted(service_branches::ASSERTIONS_OPENED),
            Remark::FactsOpened => Notice::Counted(service_branches::FACTS_OPENED),
            Remark::LogFileWritten => Notice::Counted(service_branches::LOG_FILE_WRITTEN),
            Remark::NoAddressReuse => Notice::Lack(Lack::warning(NO_ADDRESS_REUSE)),
            Remark::ReliesOnTemporaryFile => Notice::Lack(Lack::warning(DATA_IN_TMP)),
            Remark::Listens(address) => Notice::Clue(Clue::Listens(address)),
            Remark::Dials { address, server, is_of_client } => {
                Notice::Clue(Clue::Dials(Dial { address, server, is_of_client }))
            }
        };
        let is_late = self.kernel.has_unfinished_line(Channel::RaftFacts);
        let doubt = is_late.then(|| Notice::Lack(Lack::doubt(UNFINISHED_FACT)));
        self.kernel.take_remarks().into_iter().map(notice).chain(doubt).collect()
    }

    /// Returns the path and the text of the last write of text to a file, unless the process has logged since.
    pub(crate) fn take_last_text(&mut self) -> Option<(String, String)> {
        self.kernel.take_last_text()
    }

    pub(crate) fn remains(&self) -> Option<Remains> {
        let last_messages = self.kernel.last_messages().into_iter().filter_map(addressed).collect();
        Some(Remains { last_messages, answer: wavetank_linux::refuse })
    }
}
