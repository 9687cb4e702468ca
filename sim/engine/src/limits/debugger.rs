//! Breaks into a debugger just before a given event of a run.

use std::{
    cell::Cell,
    env,
    io::{self, Write as _},
    process,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use wavetank_process::raft_core::NodeId;

/// The environment variable that specifies the event to break at.
pub const BREAK: &str = "WAVETANK_BREAK";

/// Whether a run waits until a debugger is attached.
static WAITS: AtomicBool = AtomicBool::new(false);

/// Whether a run waits for a debugger, for as long as that takes.
pub(crate) fn is_awaited() -> bool {
    WAITS.load(Ordering::Relaxed)
}

thread_local! {
    /// The event before which the run on this thread stops.
    static NEXT: Cell<Option<u64>> = const { Cell::new(None) };
    /// A breakpoint in a service's process: the server, and the event at whose input it stops.
    static OF_SERVER: Cell<Option<(NodeId, u64)>> = const { Cell::new(None) };
}

/// The reason a run could not stop at the requested event.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BreakError {
    /// The environment variable does not contain a number.
    #[error("the environment variable {BREAK} is {value:?}; expected an event number, such as {BREAK}=812")]
    NoNumber {
        /// The value of the variable.
        value: String,
    },
    /// The run has no such event.
    #[error("{BREAK}={event}: the run never reaches event {event}; its last event is {last}")]
    NoEvent {
        /// The requested event.
        event: u64,
        /// The last event of the run.
        last: u64,
    },
    /// Breakpoints are not supported on this CPU architecture.
    #[error("{BREAK} is only supported on x86-64 and AArch64")]
    NoTrap,
}

/// The event before which a run will stop, if any.
#[derive(Debug)]
#[must_use = "call `assert_reached` to check that the run reached the breakpoint"]
pub struct Breakpoint(Option<u64>);

impl Breakpoint {
    /// Sets a breakpoint for the next run on this thread, at the event given by the environment
    /// variable.
    pub fn from_environment() -> Result<Self, BreakError> {
        let value = env::var_os(BREAK).map(|value| value.to_string_lossy().into_owned());
        let event = value.map(|value| value.trim().parse().map_err(|_| BreakError::NoNumber { value }));
        let event = event.transpose()?;
        if event.is_some() && !CAN_TRAP {
            return Err(BreakError::NoTrap);
        }
        NEXT.set(event);
        Ok(Self(event))
    }

    /// Clears the simulator's own breakpoint, and returns its event.
    pub fn take_event(&self) -> Option<u64> {
        NEXT.take()
    }

    /// Returns an error if the run ended without reaching the breakpoint. `last` is the run's last
    /// event.
    pub fn assert_reached(self, last: u64) -> Result<(), BreakError> {
        match (self.0, NEXT.take()) {
            (Some(event), Some(_)) => Err(BreakError::NoEvent { event, last }),
            _ => Ok(()),
        }
    }
}

/// Calls `play`, in which the process of a service waits for a debugger at the input of an event.
pub fn with_stop_of<T>(input: Option<(NodeId, u64)>, play: impl FnOnce() -> T) -> T {
    let set = |input: Option<_>| {
        OF_SERVER.set(input);
        WAITS.store(input.is_some(), Ordering::Relaxed);
        wavetank_process::waiting::set_debugged(input.is_some());
    };
    set(input);
    let result = play();
    set(None);
    result
}

pub(crate) fn stops(server: NodeId, event: u64) -> bool {
    OF_SERVER.get() == Some((server, event)) && OF_SERVER.take().is_some()
}

/// Called before every event.
pub(crate) fn pass(event: u64) {
    if NEXT.get() == Some(event) {
        NEXT.set(None);
        stop(event);
    }
}

/// Gives control to a debugger, or waits until one is attached.
#[cold]
fn stop(event: u64) {
    if trap() {
        return;
    }
    let process = process::id();
    // Test runners hide what is printed, but not what is written directly.
    _ = writeln!(
        io::stderr(),
        "process {process} is waiting for a debugger before event {event}; attach one and continue:\n  \
         gdb -p {process}\n  lldb -p {process}"
    );
    WAITS.store(true, Ordering::Relaxed);
    while !trap() {
        wait();
    }
    WAITS.store(false, Ordering::Relaxed);
}

#[expect(clippy::disallowed_methods, reason = "a person is waited for, and the run stands still")]
fn wait() {
    thread::sleep(Duration::from_millis(100));
}

const CAN_TRAP: bool = cfg!(any(target_arch = "x86_64", target_arch = "aarch64"));

/// Stops here if a debugger is attached. Returns whether one is.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
fn trap() -> bool {
    use dbg_breakpoint::{DebuggerPresence, breakpoint_if_debugging};
    matches!(breakpoint_if_debugging(), Some(DebuggerPresence::Detected))
}

#[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
fn trap() -> bool {
    CAN_TRAP
}
