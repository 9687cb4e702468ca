//! Runs one member of a real cluster. The member's process runs on a dedicated thread and is never
//! accessed from other threads.

use std::{
    collections::BTreeMap,
    fmt, io,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc::{Receiver, RecvTimeoutError, Sender, channel},
    },
    thread,
    time::Duration,
};

use raft_wal::disk::Disk;
use rustix::time::{ClockId, clock_gettime};
use wavetank_process::{
    Choose, Context, HaltReason, Input, Label, LocalTime, Outcome, Output, Process, Refusal, RequestId,
    disk::Request, raft_core::NodeId,
};

use crate::{
    disk,
    network::{For, Network},
};

/// The application code that hosts a process and serves its clients.
pub trait Service: Send + Sync + 'static {
    /// Called when the process responds to a request.
    fn answered(&self, id: RequestId, outcome: Outcome);

    /// Called when the process executes a [rarely reached branch](wavetank_process::branches), such
    /// as taking a snapshot.
    fn reached(&self, _branch: &'static str) {}

    /// Called when the process rejects an operator's request.
    fn refused(&self, reason: Refusal);

    /// Called when the process terminates, for example after a disk failure or a panic. The member
    /// must then shut down.
    fn ended(&self, reason: HaltReason);
}

/// A handle to a running process.
pub struct Node<P> {
    events: Sender<Event<P>>,
    /// How many messages wait for the process.
    messages: Arc<AtomicUsize>,
}

/// How many messages may wait. Further ones are lost.
const MAX_MESSAGES: usize = 10_000;

impl<P> fmt::Debug for Node<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Node")
    }
}

impl<P> Clone for Node<P> {
    fn clone(&self) -> Self {
        Self { events: self.events.clone(), messages: Arc::clone(&self.messages) }
    }
}

enum Event<P> {
    Input(Input),
    /// Calls this function with the process.
    Call(Box<dyn FnOnce(&mut P) + Send>),
}

impl<P: Process + 'static> Node<P> {
    /// Starts a process. The process first recovers any state that was previously written to
    /// `disk`.
    ///
    /// # Errors
    /// Returns an error if a thread cannot be spawned.
    pub fn start(
        disk: impl Disk + Send + 'static,
        network: Arc<Network>,
        service: Arc<dyn Service>,
        make: impl FnOnce() -> P + Send + 'static,
    ) -> io::Result<Self> {
        let (sender, events) = channel();
        let node = Self { events: sender, messages: Arc::default() };
        let disk = {
            let node = node.clone();
            disk::start(disk, move |id, result| node.input(Input::Disk { id, result }))
        };
        let messages = Arc::clone(&node.messages);
        let run = move || {
            let ending = Arc::clone(&service);
            let world = World { disk, network, service, messages, choices: System, refused: BTreeMap::new() };
            let run = std::panic::AssertUnwindSafe(|| world.run(make(), &events));
            let end = std::panic::catch_unwind(run)
                .unwrap_or_else(|_| HaltReason::Other("the process panicked".to_owned()));
            ending.ended(end);
        };
        thread::Builder::new().name("process".to_owned()).spawn(run)?;
        Ok(node)
    }

    /// Passes an input to the process.
    pub fn input(&self, input: Input) {
        if matches!(input, Input::Message { .. })
            && MAX_MESSAGES <= self.messages.fetch_add(1, Ordering::Relaxed)
        {
            self.messages.fetch_sub(1, Ordering::Relaxed);
            return;
        }
        let _ended = self.events.send(Event::Input(input));
    }

    /// Calls `look` with a reference to the process, between two inputs. Returns `None` if the
    /// process has terminated.
    pub fn look<T: Send + 'static>(&self, look: impl FnOnce(&P) -> T + Send + 'static) -> Option<T> {
        let (sender, seen) = channel();
        // If the process has terminated, the sender is dropped with the function.
        self.change(move |process| {
            let _gone = sender.send(look(process));
        });
        seen.recv().ok()
    }

    /// Calls `change` with a mutable reference to the process, between two inputs. Does not wait for it.
    pub fn change(&self, change: impl FnOnce(&mut P) + Send + 'static) {
        let _ended = self.events.send(Event::Call(Box::new(change)));
    }
}

/// What the outputs of a process need: its disk, the network and the service around it.
struct World {
    disk: Sender<(raft_wal::disk::RequestId, Request)>,
    network: Arc<Network>,
    service: Arc<dyn Service>,
    messages: Arc<AtomicUsize>,
    choices: System,
    /// Why the last message of each member was refused. The next ones may be refused for the same
    /// reason, which is logged only once.
    refused: BTreeMap<NodeId, String>,
}

/// Random numbers from the system's generator.
struct System;

impl Choose for System {
    fn choose(&mut self, _label: Label, bound: u64) -> u64 {
        getrandom::u64().expect("the system has random numbers") % bound
    }
}

/// How long the computer has been running, including the time while it was suspended. A leader's
/// lease ends during that time, but an [`std::time::Instant`] stands still on Linux.
fn since_boot() -> Duration {
    #[cfg(target_os = "linux")]
    let clock = ClockId::Boottime;
    #[cfg(not(target_os = "linux"))]
    let clock = ClockId::Monotonic;
    Duration::try_from(clock_gettime(clock)).expect("time does not begin before the machine does")
}

impl World {
    /// Runs a process until it halts. Returns the reason.
    fn run<P: Process>(mut self, mut process: P, events: &Receiver<Event<P>>) -> HaltReason {
        let start = since_boot();
        let now = || LocalTime(u64::try_from((since_boot() - start).as_nanos()).unwrap_or(u64::MAX));
        let mut outputs = Vec::new();
        let mut input = Some(Input::Start);
        loop {
            if let Some(input) = input {
                process.handle(input, &mut Context::new(now(), &mut outputs, &mut self.choices));
                for output in outputs.drain(..) {
                    if let Some(reason) = self.carry_out(output) {
                        return reason;
                    }
                }
            }
            let wait =
                process.deadline().map(|deadline| Duration::from_nanos(deadline.0.saturating_sub(now().0)));
            let event = match wait {
                Some(wait) => events.recv_timeout(wait),
                None => events.recv().map_err(|_| RecvTimeoutError::Disconnected),
            };
            input = match event {
                Ok(Event::Input(input)) => {
                    if matches!(input, Input::Message { .. }) {
                        self.messages.fetch_sub(1, Ordering::Relaxed);
                    }
                    Some(input)
                }
                Ok(Event::Call(call)) => {
                    call(&mut process);
                    // Frequent calls of `look` must not keep the process from its timers.
                    process.deadline().is_some_and(|deadline| deadline <= now()).then_some(Input::Timer)
                }
                Err(RecvTimeoutError::Timeout) => Some(Input::Timer),
                Err(RecvTimeoutError::Disconnected) => {
                    return HaltReason::Other("the process was stopped".to_owned());
                }
            };
        }
    }

    /// Carries out an output of the process. If the process halts, returns the reason.
    fn carry_out(&mut self, output: Output) -> Option<HaltReason> {
        match output {
            Output::Send { to, bytes } => self.network.send(to, For::Process, bytes),
            Output::SendTyped { .. } => {
                return Some(HaltReason::Other("a message without an encoding cannot be sent".to_owned()));
            }
            Output::Disk { id, request } => {
                if self.disk.send((id, request)).is_err() {
                    return Some(HaltReason::Other("the disk thread exited".to_owned()));
                }
            }
            Output::Reply { id, outcome } => self.service.answered(id, outcome),
            Output::ControlRefused { reason } => self.service.refused(reason),
            Output::MessageRefused { from, reason, is_impossible: _ } => {
                if self.refused.get(&from) != Some(&reason) {
                    log::warn!("rejected a message from {from}: {reason}");
                    self.refused.insert(from, reason);
                }
            }
            Output::Halt { reason } => return Some(reason),
            Output::Reached { branch } => self.service.reached(branch),
            // Blocking code uses real files here.
            Output::File(_) => (),
        }
        None
    }
}
